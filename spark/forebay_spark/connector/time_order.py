"""Chooses where a size-limited batch ends, so that it has the earliest messages of all queues.

All queues and priority levels then advance to the same receive time, so a watermark does not drop any of their rows as
late.
"""

import heapq
from collections.abc import Mapping
from typing import NamedTuple, Protocol


class Prefix(NamedTuple):
    """Describes the first few unread messages in one priority level of a queue.

    It has their count, their end position, and the receive time of the last one.
    """

    rows: int = 0
    end: int = 0
    """The queue position that follows the last of these messages."""
    time: int = 0
    """The time at which the Store received the last of these messages, in microseconds since the epoch."""


class Lane(Protocol):
    """The interface for looking ahead at the unread messages in one priority level of one queue.

    The messages are in queue order, which is also the order of their receive times.
    """

    def prefix(self, rows: int) -> Prefix:
        """Return the count, end position and last receive time of the first `rows` unread messages.

        If there are fewer messages, the result covers all of them.
        """


def cut_by_time[K](lanes: Mapping[K, Lane], max_rows: int) -> dict[K, Prefix]:
    """Select the earliest `max_rows` messages overall, and return the part of each lane that is selected.

    A lane is one priority level of one queue. Looking up a message's receive time can take a call to a Store, so the
    lanes advance by many messages at a time. The step size shrinks as the batch fills.

    The lane whose next step ends at the earliest time advances first. Each other lane may have almost a whole step of
    even earlier messages, so the step is taken only if those would still fit into the batch.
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
