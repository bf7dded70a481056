"""The bounded queue of a subscriber's unread samples, and its overflow policies."""

from __future__ import annotations

import sys
import time
from bisect import bisect_left
from collections import deque
from enum import Enum
from itertools import accumulate
from math import inf
from typing import TYPE_CHECKING

from forebay.protocols.conduit.subscribers import BufferedHandler

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.protocols.conduit.subscribers import Delivery

BURST_SAMPLES = 131_072
"""Samples by which a default queue may exceed its limit: the largest batch, and the largest window of a peer."""
STALL_SECONDS = 1.0
"""Once its stream has read nothing for this long, a queue takes only as many further samples as its limit."""


class Slow(Enum):
    """Policy for samples that arrive while the queue is full."""

    END = "end"
    """Take no further samples, and end the stream once the queue has been read."""
    DROP = "drop"
    """Drop and count the oldest samples."""
    HOLD = "hold"
    """Refuse the samples, so that their senders keep them."""


class SubscriberQueue(BufferedHandler):
    """Deliveries in arrival order. It is the handler of its subscriber in the core."""

    def __init__(
        self,
        limit: int,
        slow: Slow,
        max_bytes: float = inf,
        burst: int = 0,
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        """`limit` is the capacity in samples. The queue is also full once it holds `max_bytes`.

        It takes `burst` samples more while it is being read.
        """
        self.wake: Callable[[], None] = _noop
        """Called when there is something to read."""
        self.on_overrun: Callable[[], None] = _noop
        """Called, within a delivery, when `overrun` becomes true."""
        self.overrun = False
        """With END, whether the queue has overflowed."""
        self.missed = 0
        """With DROP, the samples dropped since the last `take_missed`."""
        self.samples = 0
        """Number of queued samples."""
        self.taken = 0
        """Number of samples taken so far, including the dropped ones."""
        self._limit = limit
        self._burst = burst
        self._now = now
        self._unread_since = 0.0
        """The time of the last read, or at which the queue stopped being empty."""
        self._granted = 0
        """The queued samples that were taken before the stream stalled, and so count as a burst."""
        self._free_bytes = self._max_bytes = max_bytes
        self._slow = slow
        self._waiting: deque[Delivery] = deque()

    @property
    def may_overflow(self) -> bool:
        """Whether it has no room for a burst, and would not refuse one."""
        has_room = self._burst and self.samples < self._limit and self._free_bytes >= self._max_bytes / 2
        return self._slow is not Slow.HOLD and not has_room

    @property
    def has_ended(self) -> bool:
        """Whether the queue takes nothing more."""
        return self.overrun

    def capacity(self, payloads: list[bytes]) -> int:
        """Return how many leading samples fit. A queue that has ended limits nobody."""
        if self.overrun:
            return len(payloads)
        fitting = payloads[: self._room()]
        if sum(map(len, fitting)) < self._free_bytes:
            return len(fitting)
        # The sample that reaches the limit of bytes is still accepted.
        offsets = list(accumulate(map(len, fitting), initial=0))
        return bisect_left(offsets, self._free_bytes)

    def __call__(self, delivery: Delivery) -> int:
        """See `put`."""
        return self.put(delivery)

    def put(self, delivery: Delivery) -> int:
        """Queue a delivery and return how many samples were accepted."""
        if self.overrun:
            return 0
        over = len(delivery.payloads) - self._room()
        while self._free_bytes <= 0 and self._slow is Slow.DROP:
            self._drop(1)
            over -= 1
        if self._free_bytes <= 0:
            over = len(delivery.payloads)
        taken = self._handle_overflow(delivery, over) if over > 0 else self._add(delivery)
        self.taken += taken
        return taken

    def drain(self, samples: int, nbytes: int) -> list[Delivery]:
        """Remove the oldest deliveries, up to about `samples` and `nbytes`, but at least one sample."""
        taken: list[Delivery] = []
        self._unread_since = self._now()
        while self._waiting and samples > 0 and nbytes > 0:
            if taken and len(self._waiting[0].payloads[0]) > nbytes:
                break
            delivery = self._waiting.popleft()
            part = _fitting(delivery.payloads, samples, nbytes)
            if part < len(delivery.payloads):
                self._waiting.appendleft(delivery._replace(payloads=delivery.payloads[part:]))
                delivery = delivery._replace(payloads=delivery.payloads[:part])
            taken.append(delivery)
            self.samples -= part
            samples -= part
            size = sum(map(len, delivery.payloads))
            self._free_bytes += size
            nbytes -= size + len(delivery.uri)
        self._granted = self.samples
        return taken

    @property
    def next_size(self) -> int:
        """Bytes of the oldest sample and its URI; 0 if there is none."""
        return len(self._waiting[0].payloads[0]) + len(self._waiting[0].uri.encode()) if self._waiting else 0

    def take_missed(self) -> int:
        """Return and reset the number of dropped samples."""
        missed, self.missed = self.missed, 0
        return missed

    def lift_limits(self) -> None:
        """Make room for the samples that the node still holds when it stops."""
        self._limit = sys.maxsize
        self._free_bytes = inf

    def _room(self) -> int:
        burst = min(self._burst, self._granted) if self._burst and self._is_stalled() else self._burst
        return max(0, self._limit + burst - self.samples)

    def _is_stalled(self) -> bool:
        return self.samples > 0 and self._now() - self._unread_since >= STALL_SECONDS

    def _add(self, delivery: Delivery) -> int:
        if delivery.payloads:
            if not self.samples:
                self._unread_since = self._now()
            self.samples += len(delivery.payloads)
            if self._burst and not self._is_stalled():
                self._granted = self.samples
            self._free_bytes -= sum(map(len, delivery.payloads))
            self._waiting.append(delivery)
            self.wake()
        return len(delivery.payloads)

    def _handle_overflow(self, delivery: Delivery, over: int) -> int:
        match self._slow:
            case Slow.HOLD:
                return self._add(delivery._replace(payloads=delivery.payloads[:-over]))
            case Slow.DROP:
                whole = len(delivery.payloads)
                self._drop(min(over, self.samples))
                self.missed += max(0, whole - self._limit)
                self._add(delivery._replace(payloads=delivery.payloads[-self._limit :]))
                return whole
            case Slow.END:
                self.overrun = True
                self.wake()
                self.on_overrun()
                return self._add(delivery._replace(payloads=delivery.payloads[:-over]))

    def _drop(self, count: int) -> None:
        """Drop the oldest `count` samples."""
        self.missed += count
        self.samples -= count
        while count:
            oldest = self._waiting.popleft()
            self._free_bytes += sum(map(len, oldest.payloads[:count]))
            if len(oldest.payloads) > count:
                self._waiting.appendleft(oldest._replace(payloads=oldest.payloads[count:]))
                return
            count -= len(oldest.payloads)


class GuardedQueue(BufferedHandler):
    """A subscriber's queue that takes samples only while `admits` returns True."""

    def __init__(self, queue: SubscriberQueue, admits: Callable[[], bool]) -> None:
        self._queue = queue
        self._admits = admits

    @property
    def may_overflow(self) -> bool:
        """See `SubscriberQueue.may_overflow`."""
        return self._queue.may_overflow

    @property
    def has_ended(self) -> bool:
        """See `SubscriberQueue.has_ended`."""
        return self._queue.has_ended

    def capacity(self, payloads: list[bytes]) -> int:
        """See `SubscriberQueue.capacity`."""
        return self._queue.capacity(payloads) if self._admits() else 0

    def __call__(self, delivery: Delivery) -> int:
        """See `SubscriberQueue.put`."""
        return self._queue.put(delivery) if self._admits() else 0


def _fitting(payloads: list[bytes], samples: int, nbytes: int) -> int:
    """Return how many leading payloads fit the limits, but at least one."""
    if len(payloads) <= samples and sum(map(len, payloads)) <= nbytes:
        return len(payloads)
    for position, payload in enumerate(payloads[:samples]):
        nbytes -= len(payload)
        if nbytes < 0:
            return max(1, position)
    return min(samples, len(payloads))


def _noop() -> None:
    """Do nothing; the default `wake` callback."""
