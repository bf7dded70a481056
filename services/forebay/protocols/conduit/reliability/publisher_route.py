"""Tracks which outgoing channels carry a publisher's samples, and whether they are acknowledged."""

from collections import deque
from collections.abc import Sequence
from math import inf
from typing import NamedTuple

from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.reliability.fan_out import FanOut
from forebay.protocols.conduit.reliability.publisher import Publisher, Write
from forebay.protocols.conduit.reliability.transmit import TransmitConduit
from forebay.protocols.conduit.reliability.waiters import Obstacle
from forebay.protocols.conduit.reliability.writer import ConduitWriter

MAX_HELD = 1024
"""Maximum number of writes that are queued for a publisher which cannot send yet.

For example, the publisher may be waiting for its resource ID. Further writes raise an error.
"""


class HeldWrite(NamedTuple):
    """A write that is queued because its publisher cannot send yet.

    The publisher may be waiting for one of these:

    - The peers agree on the numeric ID of its resource.
    - A new subscriber receives earlier declarations or retained samples.
    - A local subscriber makes room in its queue.
    - Its earlier samples are acknowledged, so that it can move to other channels.
    """

    write: Write
    samples: Sequence[bytes]


class WriteCapacity(NamedTuple):
    """How many samples and bytes a publisher can write without waiting. Each sample's size includes `HEADER_BYTES`."""

    samples: int = 0
    nbytes: int = 0
    largest: int = 0
    """Maximum payload size, in bytes, of a single sample that fits into this capacity."""


class PublisherRoute:
    """The channels that a publisher currently sends on, and the writes that wait while it changes them.

    Samples on different channels can overtake each other. So before a publisher moves a subscriber to another channel,
    it waits until that subscriber has acknowledged everything on the old channel. This keeps samples in order and
    avoids duplicates.
    """

    __slots__ = ("_marks", "_subscriptions", "fan_out", "former", "held", "joined_at", "key", "last")

    def __init__(self) -> None:
        self.fan_out: FanOut | None = None
        """The object that writes the publisher's samples to its current outgoing channels, if it has any."""
        self.former: dict[Barrier, int] = {}
        """Tracks samples that are still unacknowledged on channels which the publisher no longer uses.

        Each key is a `Barrier` that tells when those samples are acknowledged. Its value is the index of the first
        sample that the publisher wrote after it left those channels.
        """
        self.key: object = None
        """A snapshot of the subscribers and other inputs from which the current channels were chosen.

        The channels are chosen again when a new snapshot differs from this one.
        """
        self.held: deque[HeldWrite] = deque()
        self.last: Write | None = None
        """The publisher's latest write on its current channels."""
        self.joined_at = 0
        """The index of the first sample that the newest subscriber receives."""
        self._subscriptions: frozenset[int] = frozenset()
        self._marks: dict[ConduitWriter, int] = {}

    @property
    def waiting(self) -> Write | None:
        """The publisher's latest write if some of its samples are still waiting, or else None.

        They wait either for the publisher to become ready to send, or for space in a transmit window.
        """
        write = self.held[-1].write if self.held else self.last
        return write if write and write.pending else None

    def suspended_conduits(self) -> list[TransmitConduit]:
        """Return the publisher's current and former channels that have a receiver with a suspended session."""
        conduits = [writer.conduit for writer in self.fan_out.writers] if self.fan_out else []
        conduits += [conduit for barrier in self.former for conduit in barrier.conduits]
        return [conduit for conduit in conduits if conduit.suspended_members]

    def note_subscribers(self, subscriptions: frozenset[int], position: int) -> None:
        """Record which subscriptions currently receive the publisher's samples.

        `position` is the index of the publisher's next sample. If any subscription is new, `joined_at` is set to
        `position`.
        """
        if subscriptions is not self._subscriptions:
            if not subscriptions <= self._subscriptions:
                self.joined_at = position
            self._subscriptions = subscriptions

    def used(self, write: Write | None) -> None:
        """Record that the publisher has written to its current channels. A given `write` becomes its latest write."""
        self.last = write or self.last
        if self._marks:
            self._marks.clear()

    def switch(self, new: FanOut, key: object) -> bool:
        """Switch the publisher to the outgoing channels of `new`, and return whether that was done.

        The switch is refused while a subscribing peer has unacknowledged samples on a channel that would no longer be
        used. Nothing changes in that case.
        """
        old = self.fan_out
        if old:
            # New subscribers count too: a member of a group takes the samples that are on their way to others.
            peers = set(new.origin.peers)
            unused = set(old.writers).difference(new.writers)
            if not all(self._acknowledged(writer, peers) for writer in unused):
                return False
            # A peer that has unsubscribed and returned may still be receiving samples on a channel from before.
            returning = peers.difference(old.origin.peers)
            used = {writer.conduit for writer in new.writers}
            if returning and any(barrier.awaits(returning, used) for barrier in self.former):
                return False
            if old.origin.publisher:
                self._retire(old.origin.publisher, unused)
        self.fan_out, self.key = new, key
        self._marks.clear()
        return True

    def _retire(self, publisher: Publisher, writers: set[ConduitWriter]) -> None:
        is_waiting = self.last is not None and self.last.pending
        carrying = [writer for writer in writers if is_waiting or writer.conduit.origins.includes(publisher)]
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
    """Tracks the acknowledgement of the samples that a publisher had written when the receipt was created."""

    __slots__ = ("_lost_before", "_lost_waiting", "_peers", "_positions", "_publisher", "_route", "_since", "_waiting")

    def __init__(self, publisher: Publisher, route: PublisherRoute, since: int | None = None) -> None:
        """Create a receipt, which tells when all that the publisher has written so far is acknowledged.

        The receipt waits for the peers that currently subscribe. It also waits for two kinds of former subscribers:

        - Peers that were sent samples from the index `since` onward. Only their acknowledgements tell which of those
          samples they received before they unsubscribed.
        - Peers that are shutting down, because they may yet report samples as lost.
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
        """Whether the wait for these published samples is over.

        It is over once every subscribing peer has acknowledged them or lost its session.
        """
        return self.obstacle() is None

    def obstacle(self) -> Obstacle | None:
        """Return an object to wait on until the tracked samples are acknowledged or lost.

        Return None if they already are.
        """
        if write := self._pending_write():
            return write.obstacle()
        for conduit, end in self._locate():
            if conduit.window.base < end and conduit.members:
                return Obstacle(conduit.waiters, end)
        return next(filter(None, (barrier.obstacle() for barrier in self._former())), None)

    def connected_obstacle(self) -> Obstacle | None:
        """Return an object to wait on until the connected peers acknowledge the tracked samples.

        Return None if they already have. Peers that are temporarily unreachable (suspended) are ignored.
        """
        if write := self._pending_write():
            return write.obstacle()
        for conduit, end in self._locate():
            if obstacle := conduit.connected_obstacle(end):
                return obstacle
        return next(filter(None, (barrier.connected_obstacle() for barrier in self._former())), None)

    def _pending_write(self) -> Write | None:
        """Return the write that must enter a transmit window before all tracked samples are in one, if any."""
        if self._positions is None and self._waiting and self._waiting.unmatched and not self._waiting.pending:
            # A held write that has lost its subscribers ends at once, ahead of the writes that wait for the window.
            self._waiting = self._route.last
        return self._waiting if self._waiting and self._waiting.pending else None

    def _former(self) -> list[Barrier]:
        former = self._route.former.items()
        return [barrier for barrier, end in former if end > self._since or barrier.has_closing_receiver]

    @property
    def lost(self) -> bool:
        """Whether a subscriber closed, or lost its session, before it had acknowledged the samples."""
        forfeited = ((span, end) for conduit, end in self._locate() for span in conduit.origins.forfeited)
        return self._lost_waiting or any(
            peer in self._peers and first < end <= stop for (peer, first, stop), end in forfeited
        )

    def _locate(self) -> list[tuple[TransmitConduit, int]]:
        """Find where the tracked samples end on each outgoing channel.

        Return pairs of a channel and the sequence number after the last such sample. There are none while some of
        the samples are still waiting to enter a transmit window.
        """
        if self._positions is None:
            self._lost_waiting = self._publisher.lost > self._lost_before
            if self._pending_write() is None:
                fan_out = self._route.fan_out
                self._peers = fan_out.origin.peers if fan_out else ()
                self._positions = (
                    [(writer.conduit, writer.conduit.end) for writer in fan_out.writers] if fan_out else []
                )
        return self._positions or []
