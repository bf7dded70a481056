"""The bounded queue of a subscriber's unread samples, and its overflow policies."""

import sys
import time
from bisect import bisect_left
from collections import deque
from collections.abc import Callable
from enum import Enum
from itertools import accumulate
from math import inf

from forebay.protocols.conduit.subscribers import BufferedHandler, Delivery

STALL_SECONDS = 30.0
"""Seconds for which a full queue may go unread under the policy `Slow.PACE`."""


class Slow(Enum):
    """Policy for samples that arrive while the queue is full."""

    PACE = "pace"
    """Act as `HOLD` while the client reads, and as `END` once it has read nothing from a full queue for too long."""
    END = "end"
    """Stop accepting samples.

    The subscriber's stream ends once the client has read the samples already in the queue.
    """
    DROP = "drop"
    """Drop and count the oldest samples."""
    HOLD = "hold"
    """Refuse the samples that do not fit.

    Their senders keep them and offer them again later, which applies backpressure.
    """


class SubscriberQueue(BufferedHandler):
    """A bounded queue of one subscriber's unread deliveries, in arrival order.

    The protocol core calls it as the subscriber's handler.
    """

    def __init__(
        self, limit: int, slow: Slow, max_bytes: float = inf, now: Callable[[], float] = time.monotonic
    ) -> None:
        """Create a queue that is full at `limit` samples or at `max_bytes` bytes. `slow` is the overflow policy."""
        self.slow = slow
        self.wake: Callable[[], None] = _noop
        """Called when there is something to read."""
        self.on_overrun: Callable[[], None] = _noop
        """A callback for when an overflow ends the subscription.

        It runs synchronously, inside the call that delivers the excess samples.
        """
        self.overrun = False
        """Whether an overflow has ended the subscription."""
        self.missed = 0
        """Number of samples dropped since the last `take_missed`, by `Slow.DROP` or because they were unreliable."""
        self.is_behind = False
        """Whether the queue has been full since it was last empty."""
        self.samples = 0
        """Number of queued samples."""
        self.taken = 0
        """Number of samples accepted so far, including those that were dropped later."""
        self._limit = limit
        self._now = now
        self._stalled_since = 0.0
        """The time of the client's last progress or of the last accepted sample, whichever is later."""
        self._free_bytes = max_bytes
        self._waiting: deque[Delivery] = deque()

    @property
    def may_overflow(self) -> bool:
        """Whether a burst of incoming samples could overflow the queue, instead of making their senders wait."""
        return self.slow in (Slow.END, Slow.DROP)

    @property
    def has_ended(self) -> bool:
        """Whether the queue has overflowed, and accepts no more samples."""
        return self.overrun

    def capacity(self, payloads: list[bytes]) -> int:
        """Return how many of these payloads, counted from the first, fit into the queue.

        After an overflow has ended the subscription, this reports that all payloads fit, so that no publisher waits for
        it.
        """
        if self.overrun:
            return len(payloads)
        fitting = payloads[: self._room()]
        if sum(map(len, fitting)) < self._free_bytes:
            return len(fitting)
        # The sample that reaches the limit of bytes is still accepted.
        offsets = list(accumulate(map(len, fitting), initial=0))
        return bisect_left(offsets, self._free_bytes)

    def __call__(self, delivery: Delivery) -> int:
        """Queue a delivery and return how many samples were accepted."""
        return self.put(delivery)

    def put(self, delivery: Delivery) -> int:
        """Queue a delivery and return how many samples were accepted."""
        if self.overrun:
            return 0
        over = len(delivery.payloads) - self._room()
        while self._free_bytes <= 0 and self.slow is Slow.DROP:
            self._drop(1)
            over -= 1
        if self._free_bytes <= 0:
            over = len(delivery.payloads)
        taken = self._handle_overflow(delivery, over) if over > 0 else self._add(delivery)
        self.taken += taken
        return taken

    def drain(self, samples: int, nbytes: int, per_delivery: int = sys.maxsize) -> list[Delivery]:
        """Remove and return the oldest queued samples, grouped in batches.

        The result has at most `samples` samples and about `nbytes` bytes. The first sample is included even if it is
        larger. No batch has more than `per_delivery` samples.
        """
        taken: list[Delivery] = []
        self.record_progress()
        while self._waiting and samples > 0 and nbytes > 0:
            if taken and len(self._waiting[0].payloads[0]) > nbytes:
                break
            delivery = self._waiting.popleft()
            part = _fitting(delivery.payloads, samples, nbytes)
            if part < len(delivery.payloads):
                self._waiting.appendleft(delivery._replace(payloads=delivery.payloads[part:]))
                delivery = delivery._replace(payloads=delivery.payloads[:part])
            pieces = _split(delivery, per_delivery) if part > per_delivery else (delivery,)
            taken += pieces
            self.samples -= part
            samples -= part
            size = sum(map(len, delivery.payloads))
            self._free_bytes += size
            nbytes -= size + len(pieces) * len(delivery.uri)
        if not self.samples:
            self.is_behind = False
        return taken

    def record_progress(self) -> None:
        """Record that the client is reading, which restarts the time limit of `Slow.PACE`."""
        self._stalled_since = self._now()

    def record_missed(self, count: int) -> None:
        """Count unreliable samples that the queue has refused. Their senders do not offer them again."""
        self.missed += count
        self.wake()

    @property
    def next_size(self) -> int:
        """Bytes of the oldest sample and its URI; 0 if there is none."""
        return len(self._waiting[0].payloads[0]) + len(self._waiting[0].uri.encode()) if self._waiting else 0

    def take_missed(self) -> int:
        """Return and reset the number of dropped samples."""
        missed, self.missed = self.missed, 0
        return missed

    def lift_limits(self) -> None:
        """Remove the queue's size limits, so that it accepts all samples that are still pending when the node stops."""
        self._limit = sys.maxsize
        self._free_bytes = inf

    def _room(self) -> int:
        return max(0, self._limit - self.samples)

    def _add(self, delivery: Delivery) -> int:
        if delivery.payloads:
            self._stalled_since = self._now()
            self.samples += len(delivery.payloads)
            self._free_bytes -= sum(map(len, delivery.payloads))
            self.is_behind |= self.samples >= self._limit or self._free_bytes <= 0
            self._waiting.append(delivery)
            self.wake()
        return len(delivery.payloads)

    def _handle_overflow(self, delivery: Delivery, over: int) -> int:
        if self.slow is Slow.DROP:
            whole = len(delivery.payloads)
            self._drop(min(over, self.samples))
            self.missed += max(0, whole - self._limit)
            self._add(delivery._replace(payloads=delivery.payloads[-self._limit :]))
            return whole
        taken = self._add(delivery._replace(payloads=delivery.payloads[:-over]))
        # Senders repeat refused samples, so the time limit needs no timer.
        if self.slow is Slow.END or (self.slow is Slow.PACE and self._now() - self._stalled_since >= STALL_SECONDS):
            self.overrun = True
            self.wake()
            self.on_overrun()
        return taken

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
    """Lets a subscriber's queue accept samples only while the `admits` callback returns True."""

    def __init__(self, queue: SubscriberQueue, admits: Callable[[], bool]) -> None:
        self._queue = queue
        self._admits = admits

    @property
    def may_overflow(self) -> bool:
        """Whether a burst could overflow the underlying queue."""
        return self._queue.may_overflow

    @property
    def has_ended(self) -> bool:
        """Whether the underlying queue has overflowed, and accepts no more samples."""
        return self._queue.has_ended

    def capacity(self, payloads: list[bytes]) -> int:
        """Return how many of these samples, from the first, fit into the subscriber's queue.

        Return 0 while the `admits` callback returns False.
        """
        return self._queue.capacity(payloads) if self._admits() else 0

    def __call__(self, delivery: Delivery) -> int:
        """Add a batch of samples to the subscriber's queue, and return how many were accepted.

        None is accepted while the `admits` callback returns False.
        """
        return self._queue.put(delivery) if self._admits() else 0

    def record_missed(self, count: int) -> None:
        """Count unreliable samples that the guard or the queue has refused."""
        self._queue.record_missed(count)


def _fitting(payloads: list[bytes], samples: int, nbytes: int) -> int:
    """Return how many payloads, from the first, fit within the count `samples` and the size `nbytes`.

    The first payload counts even if it is too large.
    """
    if len(payloads) <= samples and sum(map(len, payloads)) <= nbytes:
        return len(payloads)
    for position, payload in enumerate(payloads[:samples]):
        nbytes -= len(payload)
        if nbytes < 0:
            return max(1, position)
    return min(samples, len(payloads))


def _split(delivery: Delivery, size: int) -> list[Delivery]:
    payloads = delivery.payloads
    return [delivery._replace(payloads=payloads[start : start + size]) for start in range(0, len(payloads), size)]


def _noop() -> None:
    """Do nothing; the default `wake` callback."""
