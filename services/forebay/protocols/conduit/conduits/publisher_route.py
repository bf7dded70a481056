"""The conduits that carry a publisher's samples, and receipts for what it has written to them."""

from __future__ import annotations

from collections import deque
from math import inf
from typing import TYPE_CHECKING, NamedTuple

from forebay.protocols.conduit.conduits.barrier import Barrier
from forebay.protocols.conduit.conduits.waiters import Obstacle

if TYPE_CHECKING:
    from collections.abc import Sequence

    from forebay.protocols.conduit.conduits.fan_out import FanOut
    from forebay.protocols.conduit.conduits.publisher import Publisher, Write
    from forebay.protocols.conduit.conduits.transmit import TransmitConduit
    from forebay.protocols.conduit.conduits.writer import ConduitWriter

MAX_HELD = 1024
"""Maximum writes waiting for a publisher's route. Further writes raise an error."""


class HeldWrite(NamedTuple):
    """A write that is waiting for its publisher's route."""

    write: Write
    samples: Sequence[bytes]


class WriteCapacity(NamedTuple):
    """What a publisher can write without waiting. Each sample counts with `HEADER_BYTES`."""

    samples: int = 0
    nbytes: int = 0
    largest: int = 0
    """Maximum payload size."""


class PublisherRoute:
    """The conduits that a publisher currently uses, and the writes held while they change.

    There is no ordering between conduits. To deliver samples once and in order, a publisher therefore moves a
    subscriber to another conduit only after it has acknowledged everything sent on the previous one.
    """

    __slots__ = ("_marks", "_subscriptions", "fan_out", "former", "held", "joined_at", "key", "last")

    def __init__(self) -> None:
        self.fan_out: FanOut | None = None
        """The writers last used."""
        self.former: dict[Barrier, int] = {}
        """The samples in flight to peers that no longer subscribe, and the position at which they end."""
        self.key: object = None
        """What `fan_out` was derived from."""
        self.held: deque[HeldWrite] = deque()
        self.last: Write | None = None
        """The latest write to `fan_out`."""
        self.joined_at = 0
        """The position of the first sample that the newest subscriber gets."""
        self._subscriptions: frozenset[int] = frozenset()
        self._marks: dict[ConduitWriter, int] = {}

    @property
    def waiting(self) -> Write | None:
        """The latest write, if it still waits for the route or for window space."""
        write = self.held[-1].write if self.held else self.last
        return write if write and write.pending else None

    def suspended_conduits(self) -> list[TransmitConduit]:
        """Return the conduits that may hold samples for a suspended peer."""
        conduits = [each.conduit for each in self.fan_out.writers] if self.fan_out else []
        conduits += [conduit for each in self.former for conduit in each.conduits]
        return [each for each in conduits if each.suspended_members]

    def note_subscribers(self, subscriptions: frozenset[int], position: int) -> None:
        """Record the subscriptions that get the samples from a position onwards."""
        if subscriptions is not self._subscriptions:
            if not subscriptions <= self._subscriptions:
                self.joined_at = position
            self._subscriptions = subscriptions

    def used(self, write: Write | None) -> None:
        """Record a write on the current conduits."""
        self.last = write or self.last
        if self._marks:
            self._marks.clear()

    def switch(self, new: FanOut, key: object) -> bool:
        """Switch to `new` and return True, unless a subscriber that moves has not acknowledged earlier samples."""
        old = self.fan_out
        if old:
            staying = set(old.origin.peers).intersection(new.origin.peers)
            unused = set(old.writers).difference(new.writers)
            if not all(self._acknowledged(writer, staying) for writer in unused):
                return False
            if old.origin.publisher:
                self._retire(old.origin.publisher, unused)
        self.fan_out, self.key = new, key
        self._marks.clear()
        return True

    def _retire(self, publisher: Publisher, writers: set[ConduitWriter]) -> None:
        is_waiting = self.last is not None and self.last.pending
        carrying = [each for each in writers if is_waiting or each.conduit.origins.includes(publisher)]
        self.former[Barrier(carrying)] = publisher.position
        self.former = {barrier: end for barrier, end in self.former.items() if not barrier.passed()}

    def _acknowledged(self, old: ConduitWriter, peers: set[int]) -> bool:
        members = old.conduit.members
        moving = [peer for peer in members if peer in peers]
        if not moving:
            return True
        if self.last is not None and self.last.pending:
            return False
        if old not in self._marks:
            old.conduit.flush()
            self._marks[old] = old.conduit.end
        return all(members.acked(peer) >= self._marks[old] for peer in moving)


class Receipt:
    """The outcome of the samples that a publisher has written when the receipt is created."""

    __slots__ = ("_lost_before", "_lost_waiting", "_peers", "_positions", "_publisher", "_route", "_since", "_waiting")

    def __init__(self, publisher: Publisher, route: PublisherRoute, since: int | None = None) -> None:
        """From the position `since`, it also waits for former subscribers, who alone know what they took.

        It always waits for those that are closing, whose samples may be lost.
        """
        self._since = inf if since is None else since
        self._publisher = publisher
        self._route = route
        self._waiting = route.waiting
        self._lost_before = publisher.lost
        self._lost_waiting = False
        self._peers: tuple[int, ...] = ()
        self._positions: list[tuple[TransmitConduit, int]] | None = None
        self._locate()

    @property
    def settled(self) -> bool:
        """Whether every subscriber has acknowledged the samples or lost its session."""
        return self.obstacle() is None

    def obstacle(self) -> Obstacle | None:
        """Return what to wait for next, or None if the receipt is settled."""
        positions = self._locate()
        if positions is None:
            return self._waiting.obstacle() if self._waiting else None
        for conduit, end in positions:
            if conduit.window.base < end and conduit.members:
                return Obstacle(conduit.waiters, end)
        return next(filter(None, (each.obstacle() for each in self._former())), None)

    def connected_obstacle(self) -> Obstacle | None:
        """Like `obstacle`, but do not wait for the acknowledgements of suspended peers."""
        positions = self._locate()
        if positions is None:
            return self._waiting.obstacle() if self._waiting else None
        for conduit, end in positions:
            if obstacle := conduit.connected_obstacle(end):
                return obstacle
        return next(filter(None, (each.connected_obstacle() for each in self._former())), None)

    def _former(self) -> list[Barrier]:
        former = self._route.former.items()
        return [barrier for barrier, end in former if end > self._since or barrier.has_closing_receiver]

    @property
    def lost(self) -> bool:
        """Whether a subscriber closed, or lost its session, before it had acknowledged the samples."""
        forfeited = ((span, end) for conduit, end in self._locate() or () for span in conduit.origins.forfeited)
        return self._lost_waiting or any(
            peer in self._peers and first < end <= stop for (peer, first, stop), end in forfeited
        )

    def _locate(self) -> list[tuple[TransmitConduit, int]] | None:
        """Return where the samples end on each conduit, or None while some of them are not in a window yet."""
        if self._positions is None:
            self._lost_waiting = self._publisher.lost > self._lost_before
            if self._waiting is None or not self._waiting.pending:
                fan_out = self._route.fan_out
                self._peers = fan_out.origin.peers if fan_out else ()
                self._positions = [(each.conduit, each.conduit.end) for each in fan_out.writers] if fan_out else []
        return self._positions
