"""Selects a random run of peers in constant time."""

from collections.abc import Callable

Random = Callable[[], float]
"""Returns a number in [0, 1), like `random.random`."""
Spans = list[tuple[int, int]]
"""Half-open index ranges."""


def draw(low: int, high: int, own: int, count: int, random: Random) -> Spans:
    """Select up to `count` indexes from [`low`, `high`), excluding `own`, which may lie outside that range.

    The range is treated as a ring, and the result is a contiguous run with a random start. Averaged over all callers,
    every index is equally likely.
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
