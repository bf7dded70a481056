"""Cuts a bounded batch at one time of receipt in all queues and priority levels, so that a watermark drops nothing."""

import heapq
from collections.abc import Mapping
from typing import NamedTuple, Protocol, TypeVar

K = TypeVar("K")


class Prefix(NamedTuple):
    """The first rows of a lane."""

    rows: int = 0
    end: int = 0
    """The position after the last of them."""
    time: int = 0
    """The time of receipt of the last of them, in microseconds since the epoch."""


class Lane(Protocol):
    """Unread messages in the order of their positions, which is also that of their receipt."""

    def prefix(self, rows: int) -> Prefix:
        """Describe that many messages, or all if there are fewer."""


def cut_by_time(lanes: Mapping[K, Lane], max_rows: int) -> dict[K, Prefix]:
    """Return each lane's part of the earliest `max_rows` messages.

    Looking at a message can cost a call to a Store, so the lanes advance in large steps, which are then halved. The
    lane whose step ends first can take it as long as a shorter step in every other lane would still fit into the batch.
    """
    keys = list(lanes)
    taken = dict.fromkeys(keys, Prefix())
    remaining = max_rows
    steps: list[tuple[int, int, Prefix]] = []

    def offer_step(index: int, size: int) -> None:
        before = taken[keys[index]].rows
        prefix = lanes[keys[index]].prefix(before + size)
        if prefix.rows > before:
            heapq.heappush(steps, (prefix.time, index, prefix))

    unfinished = list(range(len(keys)))
    while remaining and unfinished:
        size = remaining if len(unfinished) == 1 else max(remaining // (2 * len(unfinished)), 1)
        steps.clear()
        for index in unfinished:
            offer_step(index, size)
        while steps and remaining > (size - 1) * len(steps):
            _, index, prefix = heapq.heappop(steps)
            remaining -= prefix.rows - taken[keys[index]].rows
            taken[keys[index]] = prefix
            if remaining:
                offer_step(index, size)
        unfinished = [index for _, index, _ in steps]
    return taken
