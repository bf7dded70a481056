"""Buffers messages for unknown endpoints during a grace period, in which their clients may reconnect.

- After the router restarts, messages for any unknown endpoint are buffered. Dropping them would report failures to
  senders whose recipients are alive and about to reconnect.
- After the connection to a client or to a peer router is lost, messages for the endpoints behind it are buffered for
  the same reason.
- Messages for an endpoint that is known to have ended are not buffered.
- A broadcast that does not fit would be lost, because broadcasts are never retransmitted. Their senders are therefore
  paused before the buffer is full.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from forebay.common.clock import Clock
from forebay.pb.router.v1 import router_pb2 as pb

RESTART_FACTOR = 4
"""The number of grace periods for which a restarted router waits for its clients to reconnect.

The same wait applies to the clients of a router that is stopping or was lost. It is longer than usual because clients
back off after repeated failures. A client can wait up to 3.6 s for gRPC to reconnect, and 2 s more before it registers
with the router.
"""
MAX_STARTUP_SECONDS = 120.0
"""Seconds after a router starts within which the first client to reconnect restarts the grace period.

The grace period is the time for which messages to unknown recipients are buffered. It is restarted because a new router
may be unreachable for a while, until readiness probes and DNS catch up.
"""
BROADCAST_SHARE = 0.7
"""The fill level of the buffer, from 0 to 1, above which it accepts no more broadcasts.

The remaining space is left for acknowledgements and for messages to individual endpoints.
"""
PAUSE_SHARE = 0.4
"""The fill level of the buffer, from 0 to 1, above which broadcast senders are paused.

They stay paused until the router stops waiting for clients to reconnect after its restart, or until the fill level is
no longer above this.
"""
RECEIPT_BYTES = 256
"""Approximate bytes of memory that one buffered delivery receipt counts toward the buffer's size limit."""


@dataclass(slots=True)
class Held:
    """The messages and delivery receipts that are buffered for one recipient until it reconnects."""

    parcels: list[pb.Parcel] = field(default_factory=list)
    receipts: list[pb.Receipt] = field(default_factory=list)


@dataclass(slots=True)
class RecentBroadcast:
    """A broadcast that is buffered for the group members that have not yet reconnected after a router restart."""

    parcel: pb.Parcel
    was_forwarded: bool


class UnknownRecipientBuffer:
    """Buffers messages and acknowledgements for unknown recipients that may connect soon.

    A recipient is identified by its endpoint name, or by `@domain` if a whole domain is unreachable.

    `start` and `open` begin the general grace period. That happens at startup, and when a link to a peer router is
    added or goes down. `expect` begins a grace period only for the given endpoints, such as those of a client that has
    lost its connection. For these endpoints, it overrides the general one.
    """

    def __init__(self, clock: Clock, grace: float, max_bytes: int) -> None:
        """Create an empty buffer. `grace` is in seconds, and `max_bytes` limits the size of the held messages."""
        self.is_recovering = False
        """Whether this router has restarted and its clients are known to be reconnecting.

        During this time, its tables of group members and routes are incomplete, as is its list of endpoints.
        """
        self._clock = clock
        self._grace = grace
        self._max_bytes = max_bytes
        self._until = self._startup_ends = clock.monotonic()
        self._expected: dict[str, float] = {}
        """The monotonic end time of the grace period, for each endpoint name that has its own grace period.

        For these names, it overrides the general grace period.
        """
        self._nbytes = 0
        self._held: dict[str, Held] = {}
        self._broadcasts: dict[str, list[RecentBroadcast]] = {}

    def configure(self, grace: float, max_bytes: int) -> None:
        """Change the length of the grace period and the buffer's size limit.

        A grace period that has already begun still ends at its original time.
        """
        self._grace, self._max_bytes = grace, max_bytes

    def start(self) -> None:
        """Begin buffering messages for unknown recipients when the router starts.

        The grace period is longer than usual, because the router may have restarted and its former clients need time to
        reconnect.
        """
        self._startup_ends = self._clock.monotonic() + MAX_STARTUP_SECONDS
        self.open(RESTART_FACTOR)

    def process_returned(self) -> None:
        """Restart the startup grace period when the first client process reconnects.

        That shows that the router is now reachable for the other clients too. This does nothing once
        `MAX_STARTUP_SECONDS` have passed since `start`.
        """
        now = self._clock.monotonic()
        if now < self._startup_ends:
            self._startup_ends = now
            self.open(RESTART_FACTOR)
            self.is_recovering = self.is_open

    def open(self, periods: int = 1) -> None:
        """Buffer messages to unknown recipients for at least `periods` times the grace period from now.

        This does not affect endpoints that have their own grace period, and affects domains only if `is_recovering`.
        """
        self._until = max(self._until, self._clock.monotonic() + periods * self._grace)

    def expect(self, names: Iterable[str], periods: int = 1, delay: float = 0.0) -> None:
        """Buffer messages for these Router threads for a while, because they are expected to reconnect.

        The wait lasts `periods` grace periods plus `delay` seconds.
        """
        self._expected.update(dict.fromkeys(names, self._clock.monotonic() + delay + periods * self._grace))

    def ended(self, names: Iterable[str]) -> None:
        """Stop buffering messages for these Router threads, because they are known to have ended."""
        self.expect(names, 0)

    def expects(self, name: str) -> bool:
        """Return whether an individual deadline for reconnecting is recorded for the endpoint `name`.

        That normally means that the endpoint is expected to reconnect. However, `ended` also records a deadline, and a
        deadline that has passed stays recorded until `expired` removes it.
        """
        return name in self._expected

    def awaits(self, name: str) -> bool:
        """Return whether messages for the unknown recipient `name` should be buffered.

        They are buffered during the recipient's grace period, which is the time that it has to reconnect. Messages for
        an unreachable domain are buffered only while this router is recovering from a restart.
        """
        if name.startswith("@"):
            return self.is_recovering and self.is_open
        return self._clock.monotonic() < self._expected.get(name, self._until)

    @property
    def is_open(self) -> bool:
        """Whether the general grace period, in which messages to unknown recipients are buffered, is in progress."""
        return self._clock.monotonic() < self._until

    def hold(self, name: str, parcel: pb.Parcel) -> bool:
        """Buffer a batch of messages for an unknown recipient that may reconnect.

        Return False if the time for reconnecting is over, or if the buffer is full.
        """
        if not (self.awaits(name) and self._reserve(len(parcel.messages))):
            return False
        self._held.setdefault(name, Held()).parcels.append(parcel)
        return True

    def hold_receipt(self, name: str, receipt: pb.Receipt) -> None:
        """Buffer an acknowledgement (receipt) for the disconnected endpoint `name`, the message's sender.

        It is buffered only during the endpoint's grace period, and only if there is room. It is worth keeping because a
        recipient reports only once that it has handled a message.
        """
        if self.awaits(name) and self._reserve(RECEIPT_BYTES):
            self._held.setdefault(name, Held()).receipts.append(receipt)

    def keep_broadcast(self, group: str, parcel: pb.Parcel, *, was_forwarded: bool) -> bool:
        """Buffer a broadcast for the group members that have yet to reconnect after a router restart.

        Return False if the buffer has no room for broadcasts.
        """
        if self._nbytes > BROADCAST_SHARE * self._max_bytes or not self._reserve(len(parcel.messages)):
            return False
        self._broadcasts.setdefault(group, []).append(RecentBroadcast(parcel, was_forwarded))
        return True

    def pauses(self, group: str) -> bool:
        """Return whether the senders of broadcasts to a group must pause.

        They must when the buffer that keeps broadcasts for the group's disconnected members is filling up.
        """
        return group in self._broadcasts and self._nbytes > PAUSE_SHARE * self._max_bytes

    def _reserve(self, nbytes: int) -> bool:
        fits = self._nbytes + nbytes <= self._max_bytes
        if fits:
            self._nbytes += nbytes
        return fits

    def broadcasts(self, group: str) -> list[RecentBroadcast]:
        """Return the broadcasts to `group` buffered for members reconnecting after a router restart."""
        return self._broadcasts.get(group, [])

    def with_receipts(self) -> list[str]:
        """Return the names of the unknown Router threads for which delivery receipts are buffered."""
        return [name for name, held in self._held.items() if held.receipts and not name.startswith("@")]

    def claim(self, name: str) -> Held:
        """Remove and return the messages and delivery receipts that are buffered for a recipient.

        This also forgets the recipient's own grace period, if it has one.
        """
        self._expected.pop(name, None)
        return self._remove(name)

    def _remove(self, name: str) -> Held:
        held = self._held.pop(name, None) or Held()
        self._nbytes -= sum(len(parcel.messages) for parcel in held.parcels) + RECEIPT_BYTES * len(held.receipts)
        return held

    def expired(self) -> list[pb.Parcel]:
        """Remove and return the buffered messages whose grace period has ended without reaching a recipient."""
        parcels = [
            parcel for name in list(self._held) if not self.awaits(name) for parcel in self._remove(name).parcels
        ]
        if not self.is_open:
            self.is_recovering = False
            self._expected = {name: until for name, until in self._expected.items() if self.awaits(name)}
            broadcasts = [broadcast for recent in self._broadcasts.values() for broadcast in recent]
            self._broadcasts.clear()
            self._nbytes -= sum(len(recent.parcel.messages) for recent in broadcasts)
            parcels += [recent.parcel for recent in broadcasts if not recent.was_forwarded]
        return parcels
