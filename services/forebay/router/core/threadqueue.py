"""The input queue of a thread, with three priorities: internal events, urgent messages and regular messages."""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

I = TypeVar("I")  # noqa: E741
M = TypeVar("M")


@dataclass(frozen=True)
class QueueLimits:
    """Watermarks of a thread's queue, in messages. Events do not count."""

    high: int = 4096
    """Length at which senders are paused. The queue still accepts messages that are in flight."""
    low: int = 2048
    """Length below which senders resume."""

    def __post_init__(self) -> None:
        if not 0 < self.low <= self.high:
            raise ValueError(f"low is {self.low} and high is {self.high}: they must satisfy 0 < low <= high")


class ThreadQueue(Generic[I, M]):
    """An unbounded queue with watermarks. `I` is the type of internal events, and `M` that of messages."""

    __slots__ = ("_high", "_low", "_regular", "_urgent", "internal")

    def __init__(self, limits: QueueLimits) -> None:
        self._high, self._low = limits.high, limits.low
        self.internal: deque[I] = deque()
        """Events, which are handled before any message."""
        self._urgent: deque[M] = deque()
        self._regular: deque[M] = deque()

    def __len__(self) -> int:
        """Return the number of messages, not counting events."""
        return len(self._urgent) + len(self._regular)

    @property
    def full(self) -> bool:
        """Whether senders must pause."""
        return len(self._urgent) + len(self._regular) >= self._high

    @property
    def low(self) -> bool:
        """Whether paused senders may resume."""
        return len(self._urgent) + len(self._regular) < self._low

    def put_internal(self, item: I) -> None:
        """Add an event."""
        self.internal.append(item)

    def put(self, message: M, *, urgent: bool) -> None:
        """Add a message."""
        (self._urgent if urgent else self._regular).append(message)

    def extend(self, messages: Sequence[M], *, urgent: bool) -> None:
        """Add messages in their order."""
        (self._urgent if urgent else self._regular).extend(messages)

    def take_internal(self) -> I | None:
        """Remove and return the next event, if any."""
        return self.internal.popleft() if self.internal else None

    def take(self) -> M | None:
        """Remove and return the next message, if any."""
        if self._urgent:
            return self._urgent.popleft()
        return self._regular.popleft() if self._regular else None

    def clear(self) -> list[M]:
        """Remove and return all messages, in delivery order."""
        left = [*self._urgent, *self._regular]
        self._urgent.clear()
        self._regular.clear()
        return left
