"""The output queue to one process or link, with watermarks for flow control."""

import math
import time
from collections import deque
from collections.abc import Callable, Iterable
from typing import Protocol

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.settings import OutputQueueLimits


class OverflowStore(Protocol):
    """Storage for the messages that exceed the memory limit of an output queue."""

    output_queue: OutputQueue
    """The output queue that the stored messages return to."""

    @property
    def is_congested(self) -> bool:
        """Whether the storage works, but messages arrive faster than it can write them."""
        ...

    def put(self, parcel: pb.Parcel) -> bool:
        """Queue a batch of messages. Return False if it is refused."""
        ...

    def wake(self) -> None:
        """Tell the overflow storage that its output queue has room again, so that it can move messages back."""
        ...

    def close(self) -> None:
        """Discard all stored messages, because the output queue that they were waiting for is closed."""
        ...


Waiter = tuple[str, str]
"""A pair of addresses: a paused sender, and the recipient that it is waiting to send to."""

MAX_RECEIPTS = 10_000
"""Maximum number of delivery receipts (acknowledgements and failure reports) in one gRPC message."""
MAX_UNREAD_RECEIPTS = 5 * MAX_RECEIPTS
"""Number of delivery receipts queued for a client process at which the router stops reading from it.

This limits the memory used for a client that keeps sending but does not read the responses.
"""


class OutputQueue:
    """The router's queue of outgoing traffic to one client process or linked router.

    It holds messages, flow control signals, delivery receipts and crash notices. It never refuses anything itself, so
    the caller must check `full` and `at_limit` before adding messages.
    """

    def __init__(self, name: str, limits: OutputQueueLimits) -> None:
        """Create an empty output queue to the process or router called `name`."""
        self.name = name
        self.nbytes = 0
        """Size of the queued messages."""
        self.wake: Callable[[], None] = lambda: None
        """Called when there is something to send."""
        self.release: Callable[[OutputQueue, Iterable[Waiter]], None] = lambda *_: None
        """Called with the queue and its paused senders when it falls below the low watermark."""
        self.monotonic: Callable[[], float] = time.monotonic
        """A function that returns the monotonic time. It is used to measure how long a message has been queued."""
        self.limits = limits
        """The size limits of the queue. Change them with `set_limits`."""
        self.overflow: OverflowStore | None = None
        """Storage in Redis for excess messages, or None.

        It is created when the queue reaches its memory limit, if the router has a usable Spill.
        """
        self.spilling = False
        """Whether the overflow storage holds messages, so that new ones must queue behind them."""
        self.wants_obituaries = True
        """Whether this queue receives the notices that a client process has crashed.

        It is False for an idle `Subscribe` stream, which does not need them.
        """
        self.crashes_since = -math.inf
        """The monotonic time before which process crashes are of no interest to this queue's receiver.

        A crash notice that is resent after a link outage is queued here only if the crash was not earlier than this.
        """
        self._parcels: deque[pb.Parcel] = deque()
        self._signals: dict[tuple[str, str, pb.SignalKind, str, int], pb.Signal] = {}
        """The queued flow control signals, in order, keyed so that a repeated signal replaces the queued one.

        Paused senders repeat their signals, and forwarding one of each is enough.
        """
        self._receipts: list[pb.Receipt] = []
        self._obituaries: list[pb.Obituary] = []
        self._waiters: dict[Waiter, None] = {}
        self._high = False
        """Whether the queue has reached its high watermark, and has not fallen below its low watermark since."""

    @property
    def full(self) -> bool:
        """Whether the queue has reached its high watermark, so that its senders must pause."""
        return self.nbytes >= self.limits.high

    @property
    def at_limit(self) -> bool:
        """Whether the memory limit is reached."""
        return self.nbytes >= self.limits.limit

    @property
    def backlogged(self) -> bool:
        """Whether the router must stop reading from the client process.

        It must when the process has left too many delivery receipts unread.
        """
        return len(self._receipts) >= MAX_UNREAD_RECEIPTS

    @property
    def has_control(self) -> bool:
        """Whether the queue has control traffic: flow control signals, delivery receipts or crash notices."""
        return bool(self._receipts or self._signals or self._obituaries)

    @property
    def is_empty(self) -> bool:
        """Whether nothing is queued."""
        return not (self._has_parcels() or self._receipts or self._signals or self._obituaries)

    def set_limits(self, limits: OutputQueueLimits) -> None:
        """Change the size limits, and apply them to what is already queued."""
        self.limits = limits
        self._high = self._high or self.full
        if self.nbytes < limits.low:
            self._on_low()

    def parcel(self, parcel: pb.Parcel) -> None:
        """Queue a batch of messages."""
        self._parcels.append(parcel)
        self._added(len(parcel.messages))

    def _added(self, nbytes: int) -> None:
        self.nbytes += nbytes
        self._high = self._high or self.full
        self.wake()

    def signal(self, signal: pb.Signal) -> None:
        """Queue a flow control signal, such as pause or resume.

        It replaces an equivalent signal that is still queued.
        """
        key = (signal.sender, signal.recipient, signal.kind, signal.probe.origin, signal.probe.wait)
        self._signals.pop(key, None)
        self._signals[key] = signal
        self.wake()

    def receipt(self, receipt: pb.Receipt) -> None:
        """Queue a delivery receipt, which tells a sender whether its messages have arrived or failed."""
        self._receipts.append(receipt)
        self.wake()

    def obituary(self, obituary: pb.Obituary) -> None:
        """Queue a crash notice."""
        self._obituaries.append(obituary)
        self.wake()

    def wait(self, sender: str, recipient: str) -> None:
        """Register a paused sender, to be resumed when the queue falls below the low watermark."""
        self._waiters[sender, recipient] = None

    def take(self) -> pb.Freight | None:
        """Return the contents of the next gRPC message, or None."""
        freight = pb.Freight()
        return freight if self.fill(freight) else None

    def fill(self, freight: pb.Freight) -> bool:
        """Move the next portion of queued data into `freight`, and return whether there was any.

        `freight` is the payload of one gRPC message. Its fields are accessed only when there is data for them. Most
        messages are small, and for those, merely accessing a protobuf field costs as much as filling it.
        """
        parcels = self._has_parcels()
        if parcels:
            taken = self._next_parcels()
            for parcel in taken:
                if queued_ms := parcel.queued_ms:
                    waited_ms = max(0, int(self.monotonic() * 1000) - queued_ms)
                    parcel.timeout_ms, parcel.queued_ms = max(parcel.timeout_ms - waited_ms, -1) or -1, 0
            freight.parcels.extend(taken)
        if self._receipts:
            freight.receipts.extend(self._receipts[:MAX_RECEIPTS])
            del self._receipts[:MAX_RECEIPTS]
        elif not (parcels or self._signals or self._obituaries):
            return False
        if self._signals:
            freight.signals.extend(self._signals.values())
            self._signals = {}
        if self._obituaries:
            freight.obituaries.extend(self._obituaries)
            self._obituaries = []
        if parcels and self.nbytes < self.limits.low:
            self._on_low()
        return True

    def _on_low(self) -> None:
        """Refill the queue from its overflow storage or, if that is empty, resume the paused senders."""
        if self.spilling and self.overflow:
            self.overflow.wake()
        elif self._high:
            waiters, self._high = list(self._waiters), False
            self._waiters.clear()
            self.release(self, waiters)

    def end_spilling(self) -> None:
        """Record that no spilled messages remain in Redis, so that new messages are queued in memory again."""
        self.spilling = False
        if self.nbytes < self.limits.low:
            self._on_low()

    def _has_parcels(self) -> bool:
        return bool(self._parcels)

    def _next_parcels(self) -> list[pb.Parcel]:
        nbytes, limit = 0, self.limits.response
        found: list[pb.Parcel] = []
        parcels = self._parcels
        while parcels and (not found or nbytes + len(parcels[0].messages) <= limit):
            parcel = parcels.popleft()
            nbytes += len(parcel.messages)
            found.append(parcel)
        self.nbytes -= nbytes
        return found

    def adopt(self, other: OutputQueue) -> None:
        """Take over the contents and overflow storage of the output queue `other`, which this one replaces."""
        self._parcels.extend(other._parcels)
        self._signals |= other._signals
        self._receipts += other._receipts
        self._obituaries += other._obituaries
        self.crashes_since = other.crashes_since
        self._waiters |= other._waiters
        self.nbytes += other.nbytes
        self._high = other._high
        self.overflow, self.spilling, other.overflow = other.overflow, other.spilling, None
        if self.overflow:
            self.overflow.output_queue = self
        self.wake()

    def close(self) -> list[Waiter]:
        """Close the queue and discard its messages. Return the senders that were paused because it was full."""
        self._parcels.clear()
        self.nbytes = 0
        if self.overflow:
            self.overflow.close()
            self.overflow, self.spilling = None, False
        waiters, self._waiters = list(self._waiters), {}
        return waiters
