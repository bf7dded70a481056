"""The input queue of a thread, with three priorities: internal events, urgent messages and regular messages."""

from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Generic, TypeVar

I = TypeVar("I")  # noqa: E741
M = TypeVar("M")

IN_FLIGHT_MESSAGES = 500_000
IN_FLIGHT_BYTES = 64 << 20
"""What a queue accepts beyond its limits, because it was on its way before the router was asked to hold it."""


@dataclass(frozen=True)
class QueueLimits:
    """Watermarks of a thread's queue. Events do not count."""

    high: int = 4096
    """Length at which senders are paused. The queue still accepts messages that are in flight."""
    low: int = 2048
    """Length below which senders resume."""
    group_messages: int = 65_536
    """Length at which messages to the thread's groups are dropped, because they do not pause their senders."""
    group_bytes: int = 64 * 1024 * 1024
    """Size of the queued group messages at which further ones are dropped."""
    high_bytes: int = 64 * 1024 * 1024
    """Size of the queued messages from other processes at which senders are paused. They resume below half of it."""

    def __post_init__(self) -> None:
        if not 0 < self.low <= self.high:
            raise ValueError(f"low is {self.low} and high is {self.high}: they must satisfy 0 < low <= high")
        for field in ("group_messages", "group_bytes", "high_bytes"):
            if getattr(self, field) < 1:
                raise ValueError(f"{field} is {getattr(self, field)}: use at least 1")


class _Batches:
    """Estimates the size of a queue from its length, so that taking a message, which is the hot path, costs nothing."""

    __slots__ = ("_batches", "_count", "_nbytes")

    def __init__(self) -> None:
        self._batches: deque[tuple[int, int]] = deque()
        """Count and size of each batch that may still be queued, oldest first."""
        self._count = self._nbytes = 0

    def add(self, count: int, nbytes: int) -> None:
        self._batches.append((count, nbytes))
        self._count += count
        self._nbytes += nbytes

    def size(self, length: int) -> int:
        batches = self._batches
        while batches and self._count - batches[0][0] >= length:
            count, nbytes = batches.popleft()
            self._count -= count
            self._nbytes -= nbytes
        return self._nbytes


class ThreadQueue(Generic[I, M]):
    """A queue with watermarks. `I` is the type of internal events, and `M` that of messages."""

    __slots__ = (
        "_direct",
        "_groups",
        "_high",
        "_limits",
        "_low",
        "_regular",
        "_urgent",
        "internal",
    )

    def __init__(self, limits: QueueLimits) -> None:
        self._high, self._low = limits.high, limits.low
        self.internal: deque[I] = deque()
        """Events, which are handled before any message."""
        self._urgent: deque[M] = deque()
        self._regular: deque[M] = deque()
        self._limits = limits
        self._direct, self._groups = _Batches(), _Batches()

    def __len__(self) -> int:
        """Return the number of messages, not counting events."""
        return len(self._urgent) + len(self._regular)

    @property
    def full(self) -> bool:
        """Whether senders must pause."""
        length = len(self._urgent) + len(self._regular)
        return self._direct.size(length) >= self._limits.high_bytes or length >= self._high

    @property
    def low(self) -> bool:
        """Whether paused senders may resume."""
        length = len(self._urgent) + len(self._regular)
        return length < self._low and 2 * self._direct.size(length) < self._limits.high_bytes

    @property
    def fill(self) -> float:
        """The queue's contents as a fraction of the limits at which senders pause."""
        return max(len(self) / self._high, self._direct.size(len(self)) / self._limits.high_bytes)

    @property
    def broadcast_fill(self) -> float:
        """The queue's contents as a fraction of its limits for group messages."""
        length = len(self)
        by_count = length / self._limits.group_messages
        return max(by_count, self._groups.size(length) / self._limits.group_bytes)

    def put_internal(self, item: I) -> None:
        """Add an event."""
        self.internal.append(item)

    def put(self, message: M, *, urgent: bool) -> bool:
        """Add a message, and return whether the queue is now full."""
        (self._urgent if urgent else self._regular).append(message)
        return len(self._urgent) + len(self._regular) >= self._high

    def extend(self, messages: Sequence[M], *, urgent: bool, nbytes: int = 0) -> None:
        """Add messages in their order. `nbytes` counts towards `high_bytes`."""
        if nbytes:
            self._direct.add(len(messages), nbytes)
        (self._urgent if urgent else self._regular).extend(messages)

    def put_back(self, messages: Sequence[M]) -> None:
        """Return messages that were taken, so that they are taken next, in their order."""
        self._urgent.extendleft(reversed(messages))

    def offer(self, messages: Sequence[M], nbytes: int, *, urgent: bool, router_holds: bool = False) -> int:
        """Add group messages of about `nbytes` as far as the limits allow, and return the number that did not fit."""
        length = len(self)
        max_messages = self._limits.group_messages + (IN_FLIGHT_MESSAGES if router_holds else 0)
        max_bytes = self._limits.group_bytes + (IN_FLIGHT_BYTES if router_holds else 0)
        capacity = max_messages - length if self._groups.size(length) < max_bytes else 0
        if accepted := messages[: max(0, capacity)]:
            self.extend(accepted, urgent=urgent)
            self._groups.add(len(accepted), nbytes)
        return len(messages) - len(accepted)

    def take_internal(self) -> I | None:
        """Remove and return the next event, if any."""
        return self.internal.popleft() if self.internal else None

    def take(self) -> M | None:
        """Remove and return the next message, if any."""
        if self._urgent:
            return self._urgent.popleft()
        return self._regular.popleft() if self._regular else None

    def remove(self, is_chosen: Callable[[M], bool]) -> list[M]:
        """Remove and return some messages. A blocking handler may be taking messages at the same time."""
        removed = []
        for queue in (self._urgent, self._regular):
            for message in filter(is_chosen, list(queue)):
                with suppress(ValueError):
                    queue.remove(message)
                    removed.append(message)
        return removed

    def messages(self) -> list[M]:
        """Return all messages, in delivery order."""
        return [*self._urgent, *self._regular]

    def clear(self) -> list[M]:
        """Remove and return all messages, in delivery order."""
        left = self.messages()
        self._urgent.clear()
        self._regular.clear()
        return left
