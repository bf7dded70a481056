"""The output queue to one process or link, with watermarks for flow control."""

import math
import time
from collections import deque
from typing import TYPE_CHECKING, Protocol

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.settings import OutletLimits

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable


class OverflowStore(Protocol):
    """Storage for the parcels that exceed an outlet's memory limit."""

    outlet: "Outlet"
    """The outlet that the parcels return to."""

    @property
    def is_congested(self) -> bool:
        """Whether parcels arrive faster than a working storage takes them."""
        ...

    def put(self, parcel: pb.Parcel) -> bool:
        """Queue a parcel. Return False if it is refused."""
        ...

    def wake(self) -> None:
        """Signal that the outlet has capacity again."""
        ...

    def close(self) -> None:
        """Discard everything, because the outlet is closed."""
        ...


Waiter = tuple[str, str]
"""A paused sender, and the recipient on whose behalf it got xoff."""

MAX_RECEIPTS = 10_000
"""Receipts per gRPC message."""
MAX_UNREAD_RECEIPTS = 5 * MAX_RECEIPTS
"""Queued receipts at which the router stops reading from a process that sends but does not read."""


class Outlet:
    """Queues parcels, signals, receipts and crash notices for one process or link.

    It accepts everything; the switch checks `full` and `at_limit`.
    """

    def __init__(self, name: str, limits: OutletLimits) -> None:
        """`name` is that of the process or the router at the other end."""
        self.name = name
        self.nbytes = 0
        """Size of the queued messages."""
        self.wake: Callable[[], None] = lambda: None
        """Called when there is something to send."""
        self.release: Callable[[Outlet, Iterable[Waiter]], None] = lambda *_: None
        """Called with the outlet and its waiters when it falls below the low watermark."""
        self.monotonic: Callable[[], float] = time.monotonic
        """The clock of `Parcel.queued_ms`."""
        self.limits = limits
        """Changed by `set_limits`."""
        self.overflow: OverflowStore | None = None
        """Created the first time that the outlet reaches its limit."""
        self.spilling = False
        """Whether the overflow holds parcels, so that new ones must queue behind them."""
        self.crashes_since = -math.inf
        """Monotonic time of the earliest crash for which it gets a late notice."""
        self._parcels: deque[pb.Parcel] = deque()
        self._signals: dict[tuple[str, str, pb.SignalKind, str, int], pb.Signal] = {}
        """In order. One copy of each signal suffices, because waiting senders repeat theirs."""
        self._receipts: list[pb.Receipt] = []
        self._obituaries: list[pb.Obituary] = []
        self._waiters: dict[Waiter, None] = {}
        self._high = False
        """Whether the outlet has been full since it was last below the low watermark."""

    @property
    def full(self) -> bool:
        """Whether senders must pause."""
        return self.nbytes >= self.limits.high

    @property
    def at_limit(self) -> bool:
        """Whether the memory limit is reached."""
        return self.nbytes >= self.limits.limit

    @property
    def backlogged(self) -> bool:
        """Whether so many receipts are queued that the router must stop reading from the process."""
        return len(self._receipts) >= MAX_UNREAD_RECEIPTS

    @property
    def has_control(self) -> bool:
        """Whether anything other than parcels is queued."""
        return bool(self._receipts or self._signals or self._obituaries)

    @property
    def is_empty(self) -> bool:
        """Whether nothing is queued."""
        return not (self._has_parcels() or self._receipts or self._signals or self._obituaries)

    def set_limits(self, limits: OutletLimits) -> None:
        """Apply other limits to what is already queued."""
        self.limits = limits
        self._high = self._high or self.full
        if self.nbytes < limits.low:
            self._on_low()

    def parcel(self, parcel: pb.Parcel) -> None:
        """Queue a parcel."""
        self._parcels.append(parcel)
        self._added(len(parcel.messages))

    def _added(self, nbytes: int) -> None:
        self.nbytes += nbytes
        self._high = self._high or self.full
        self.wake()

    def signal(self, signal: pb.Signal) -> None:
        """Queue a signal."""
        key = (signal.sender, signal.recipient, signal.kind, signal.probe.origin, signal.probe.wait)
        self._signals.pop(key, None)
        self._signals[key] = signal
        self.wake()

    def receipt(self, receipt: pb.Receipt) -> None:
        """Queue a receipt."""
        self._receipts.append(receipt)
        self.wake()

    def obituary(self, obituary: pb.Obituary) -> None:
        """Queue a crash notice."""
        self._obituaries.append(obituary)
        self.wake()

    def wait(self, sender: str, recipient: str) -> None:
        """Register a sender to be released when the outlet falls below the low watermark."""
        self._waiters[sender, recipient] = None

    def take(self) -> pb.Freight | None:
        """Return the contents of the next gRPC message, or None."""
        freight = pb.Freight()
        return freight if self.fill(freight) else None

    def fill(self, freight: pb.Freight) -> bool:
        """Move the contents of the next gRPC message into `freight`, and return whether there were any.

        Empty fields are skipped: most messages are small, and accessing a protobuf field costs as much as filling it.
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
        """Refill from the overflow or, if there is none, release the waiting senders."""
        if self.spilling and self.overflow:
            self.overflow.wake()
        elif self._high:
            waiters, self._high = list(self._waiters), False
            self._waiters.clear()
            self.release(self, waiters)

    def end_spilling(self) -> None:
        """Record that the overflow is empty."""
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

    def adopt(self, other: "Outlet") -> None:
        """Take over the contents of the outlet that this one replaces."""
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
            self.overflow.outlet = self
        self.wake()

    def close(self) -> list[Waiter]:
        """Discard the queued parcels, and return the waiting senders."""
        self._parcels.clear()
        self.nbytes = 0
        if self.overflow:
            self.overflow.close()
            self.overflow, self.spilling = None, False
        waiters, self._waiters = list(self._waiters), {}
        return waiters
