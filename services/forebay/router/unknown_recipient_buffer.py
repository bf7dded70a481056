"""Buffers messages to unknown threads during a grace period, while processes may still be attaching.

- After a restart, messages for any thread wait. Dropping them would fail senders whose recipients are still alive.
- After the loss of a peer or of a process's connection, messages for its threads wait for the same reason.
- Nothing waits for a thread that is known to have ended.
- Broadcasts are not retransmitted, so their senders are paused before the buffer is full.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.runtime.clock import Clock

RESTART_FACTOR = 4
"""Grace periods that it takes until all processes are back after a restart.

A client that has failed for a while waits up to 3.6 s for gRPC to connect, and 2 s more before it attaches.
"""
MAX_STARTUP_SECONDS = 120.0
"""Time that readiness probes and DNS may take to make a new router reachable."""
BROADCAST_SHARE = 0.7
"""Fill of the buffer above which it keeps no more broadcasts, so that they leave room for receipts."""
PAUSE_SHARE = 0.4
"""Fill above which the senders of broadcasts are paused until the recovery ends."""
RECEIPT_BYTES = 256
"""Approximate memory of a receipt."""


@dataclass(slots=True)
class Held:
    """What waits for one recipient."""

    parcels: list[pb.Parcel] = field(default_factory=list)
    receipts: list[pb.Receipt] = field(default_factory=list)


@dataclass(slots=True)
class RecentBroadcast:
    """A broadcast that members may have missed because they had not returned yet."""

    parcel: pb.Parcel
    was_forwarded: bool


class UnknownRecipientBuffer:
    """Holds parcels and receipts for a grace period, by thread name or, for another domain, by `@domain`.

    `start` and `open` begin it for all names: at startup, and when a peer comes or goes. `expect` begins it for the
    threads of a process that has lost its connection.
    """

    def __init__(self, clock: Clock, grace: float, max_bytes: int) -> None:
        """`grace` is in seconds. `max_bytes` limits the total size of held messages."""
        self.is_recovering = False
        """Whether processes are known to be returning after a restart. Groups and routes are then incomplete too."""
        self._clock = clock
        self._grace = grace
        self._max_bytes = max_bytes
        self._until = self._startup_ends = clock.monotonic()
        self._expected: dict[str, float] = {}
        """The end of the grace period for individual names, which replaces the general one."""
        self._nbytes = 0
        self._held: dict[str, Held] = {}
        self._broadcasts: dict[str, list[RecentBroadcast]] = {}

    def configure(self, grace: float, max_bytes: int) -> None:
        """Change the limits. A grace period in progress keeps its end."""
        self._grace, self._max_bytes = grace, max_bytes

    def start(self) -> None:
        """Start the grace period of a router that may have been restarted."""
        self._startup_ends = self._clock.monotonic() + MAX_STARTUP_SECONDS
        self.open(RESTART_FACTOR)

    def process_returned(self) -> None:
        """Start that period again for the first process that returns, because only now can the others follow."""
        now = self._clock.monotonic()
        if now < self._startup_ends:
            self._startup_ends = now
            self.open(RESTART_FACTOR)
            self.is_recovering = self.is_open

    def open(self, periods: int = 1) -> None:
        """Start or extend the grace period."""
        self._until = max(self._until, self._clock.monotonic() + periods * self._grace)

    def expect(self, names: Iterable[str], periods: int = 1, delay: float = 0.0) -> None:
        """Start the grace period for some threads only, and lengthen it by `delay` seconds."""
        self._expected.update(dict.fromkeys(names, self._clock.monotonic() + delay + periods * self._grace))

    def ended(self, names: Iterable[str]) -> None:
        """Hold nothing for threads that are known to have ended."""
        self.expect(names, 0)

    def expects(self, name: str) -> bool:
        """Return whether a thread has a grace period of its own."""
        return name in self._expected

    def awaits(self, name: str) -> bool:
        """Return whether a recipient may still appear."""
        if name.startswith("@"):
            return self.is_recovering and self.is_open
        return self._clock.monotonic() < self._expected.get(name, self._until)

    @property
    def is_open(self) -> bool:
        """Whether the grace period is in progress."""
        return self._clock.monotonic() < self._until

    def hold(self, name: str, parcel: pb.Parcel) -> bool:
        """Hold a parcel for a recipient. Return False if the grace period is over or the buffer is full."""
        if not (self.awaits(name) and self._reserve(len(parcel.messages))):
            return False
        self._held.setdefault(name, Held()).parcels.append(parcel)
        return True

    def hold_receipt(self, name: str, receipt: pb.Receipt) -> None:
        """Hold a receipt for its sender if possible. Nobody repeats the report that a message was handled."""
        if self.awaits(name) and self._reserve(RECEIPT_BYTES):
            self._held.setdefault(name, Held()).receipts.append(receipt)

    def keep_broadcast(self, group: str, parcel: pb.Parcel, *, was_forwarded: bool) -> bool:
        """Keep a broadcast until the recovery ends. Return False if the buffer is full."""
        if self._nbytes > BROADCAST_SHARE * self._max_bytes or not self._reserve(len(parcel.messages)):
            return False
        self._broadcasts.setdefault(group, []).append(RecentBroadcast(parcel, was_forwarded))
        return True

    def pauses(self, group: str) -> bool:
        """Return whether a group's senders must wait, because members that return would miss further broadcasts."""
        return group in self._broadcasts and self._nbytes > PAUSE_SHARE * self._max_bytes

    def _reserve(self, nbytes: int) -> bool:
        fits = self._nbytes + nbytes <= self._max_bytes
        if fits:
            self._nbytes += nbytes
        return fits

    def broadcasts(self, group: str) -> list[RecentBroadcast]:
        """Return the broadcasts to a group since the recovery began."""
        return self._broadcasts.get(group, [])

    def with_receipts(self) -> list[str]:
        """Return the names of the threads for which receipts are held."""
        return [name for name, held in self._held.items() if held.receipts and not name.startswith("@")]

    def claim(self, name: str) -> Held:
        """Remove and return what waits for a recipient that has now appeared."""
        self._expected.pop(name, None)
        return self._remove(name)

    def _remove(self, name: str) -> Held:
        held = self._held.pop(name, None) or Held()
        self._nbytes -= sum(len(parcel.messages) for parcel in held.parcels) + RECEIPT_BYTES * len(held.receipts)
        return held

    def expired(self) -> list[pb.Parcel]:
        """Remove and return the parcels that have reached nobody by the end of their grace period."""
        parcels = [
            parcel for name in list(self._held) if not self.awaits(name) for parcel in self._remove(name).parcels
        ]
        if not self.is_open:
            self.is_recovering = False
            self._expected = {name: until for name, until in self._expected.items() if self.awaits(name)}
            broadcasts = [each for recent in self._broadcasts.values() for each in recent]
            self._broadcasts.clear()
            self._nbytes -= sum(len(each.parcel.messages) for each in broadcasts)
            parcels += [each.parcel for each in broadcasts if not each.was_forwarded]
        return parcels
