"""The input queue of a Router thread, with three priorities: events, urgent and regular messages."""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

IN_FLIGHT_MESSAGES = 500_000
IN_FLIGHT_BYTES = 64 << 20
"""The extra bytes of broadcasts that a full queue accepts if the router can buffer broadcasts for it.

This leaves room for the broadcasts that are already in transit when the process asks the router to start buffering.
"""


@dataclass(frozen=True)
class QueueLimits:
    """The limits of a Router thread's input queue. They apply to messages, and not to queued events."""

    high: int = 4096
    """Number of queued messages at which senders are paused.

    Messages that are already on their way are still accepted.
    """
    low: int = 2048
    """Number of queued messages below which paused senders resume."""
    group_messages: int = 65_536
    """The queue length at which further multicast messages for this Router thread are dropped.

    This limit is needed because a full queue does not pause the senders of multicasts. If the router can buffer
    multicasts, it is asked to do so at this length instead, and the queue accepts `IN_FLIGHT_MESSAGES` more.
    """
    group_bytes: int = 64 * 1024 * 1024
    """Total size in bytes of the queued multicast messages at which new multicast messages are dropped.

    If the router can buffer multicasts, it is asked to do so at this size instead, and the queue accepts
    `IN_FLIGHT_BYTES` more.
    """
    high_bytes: int = 64 * 1024 * 1024
    """Size of the queued messages from other processes at which senders are paused. They resume below half of it."""

    def __post_init__(self) -> None:
        if not 0 < self.low <= self.high:
            raise ValueError(f"low is {self.low} and high is {self.high}: they must satisfy 0 < low <= high")
        for field in ("group_messages", "group_bytes", "high_bytes"):
            if getattr(self, field) < 1:
                raise ValueError(f"{field} is {getattr(self, field)}: use at least 1")


class _Batches:
    """Estimates the total size of the messages in a queue.

    It records the size of each batch that is added, and infers from the queue's length which batches remain. Removing a
    message is the hot path, and needs no bookkeeping this way.
    """

    __slots__ = ("_batches", "_count", "_nbytes")

    def __init__(self) -> None:
        self._batches: deque[tuple[int, int]] = deque()
        """The message count and the size in bytes of each batch that may still be in the queue, oldest first."""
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


class ThreadQueue[I, M]:
    """An endpoint's input queue, with high and low watermarks for pausing and resuming its senders.

    It holds events, of type `I`, and messages, of type `M`. Events are taken first, then urgent messages, and then
    regular messages.
    """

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
        """Whether the queue has reached its limit in messages or bytes, so that its senders must pause."""
        length = len(self._urgent) + len(self._regular)
        return self._direct.size(length) >= self._limits.high_bytes or length >= self._high

    @property
    def low(self) -> bool:
        """Whether the queue has fallen below its low watermarks, so that paused senders may resume."""
        length = len(self._urgent) + len(self._regular)
        return length < self._low and 2 * self._direct.size(length) < self._limits.high_bytes

    @property
    def fill(self) -> float:
        """How full the queue is, by message count or by bytes, whichever is higher. At 1.0, senders are paused."""
        return max(len(self) / self._high, self._direct.size(len(self)) / self._limits.high_bytes)

    @property
    def broadcast_fill(self) -> float:
        """How full the queue is, measured against the limits for multicast messages.

        1.0 means that a limit is reached.
        """
        length = len(self)
        by_count = length / self._limits.group_messages
        return max(by_count, self._groups.size(length) / self._limits.group_bytes)

    def put_internal(self, item: I) -> None:
        """Queue an event, such as the report of a dropped message. Events are handled before messages."""
        self.internal.append(item)

    def put(self, message: M, *, urgent: bool) -> bool:
        """Add a message to the end of the urgent or the regular messages.

        Return whether the queue has reached its limit in messages. The limit in bytes is not checked.
        """
        (self._urgent if urgent else self._regular).append(message)
        return len(self._urgent) + len(self._regular) >= self._high

    def extend(self, messages: Sequence[M], *, urgent: bool, nbytes: int = 0) -> None:
        """Add several messages to the queue, in order.

        `nbytes` is their size, which counts toward the queue's limit `high_bytes`.
        """
        if nbytes:
            self._direct.add(len(messages), nbytes)
        (self._urgent if urgent else self._regular).extend(messages)

    def put_back(self, messages: Sequence[M]) -> None:
        """Put messages back at the front of the queue, in the given order, so that they are handled next."""
        self._urgent.extendleft(reversed(messages))

    def offer(self, messages: Sequence[M], nbytes: int, *, urgent: bool, router_holds: bool = False) -> int:
        """Queue as many multicast messages as the limits allow, and return how many did not fit.

        `nbytes` is their approximate total size. `router_holds` means that the router can buffer broadcasts for this
        endpoint. The limits are then higher, to leave room for the messages that arrive before the router starts to
        buffer.
        """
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

    def upcoming(self) -> Iterator[M]:
        """Iterate over the next messages that have one priority, without removing them."""
        return iter(self._urgent or self._regular)

    def skip(self, count: int) -> None:
        """Remove the first `count` messages of `upcoming`."""
        queue = self._urgent or self._regular
        for _ in range(count):
            queue.popleft()

    def remove(self, is_chosen: Callable[[M], bool]) -> list[M]:
        """Remove and return the queued messages for which `is_chosen` returns True.

        This is safe while a blocking handler takes messages from the queue in another OS thread.
        """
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
