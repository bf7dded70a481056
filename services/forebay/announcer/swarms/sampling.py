"""Selects a random contiguous range of peers from a list in constant time."""

from collections.abc import Callable

Random = Callable[[], float]
"""Returns a number in [0, 1), like `random.random`."""
Spans = list[tuple[int, int]]
"""Half-open index ranges."""


def draw(low: int, high: int, own: int, count: int, random: Random) -> Spans:
    """Choose up to `count` consecutive indexes from [`low`, `high`), starting at a random position.

    The choice wraps around from the end of the range to its start. It never includes `own`, the index of the peer that
    is asking, which may lie outside the range. Averaged over all asking peers, every index is equally likely to be
    chosen.
    """
    others = size = high - low
    if low <= own < high:
        others -= 1
        start = own + 1
        if count < others:
            start += int(random() * (others - count + 1))
        if start >= high:
            start -= size
    else:
        start = low + int(random() * size)
    end = start + (count if count < others else others)
    if end <= start:
        return []
    return [(start, end)] if end <= high else [(start, high), (low, end - size)]
