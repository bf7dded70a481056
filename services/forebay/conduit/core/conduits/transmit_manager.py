"""Sender side of all conduits: the multicast conduits, and one unicast conduit per peer."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import TYPE_CHECKING

from forebay.conduit.core.conduits.publisher import ConduitWriter
from forebay.conduit.core.conduits.transmit import TransmitConduit
from forebay.conduit.core.errors import UnknownPeerError
from forebay.conduit.core.wire.authentication import OVERHEAD
from forebay.conduit.core.wire.extras import LONG_NUMBER_BITS

if TYPE_CHECKING:
    from random import Random

    from forebay.conduit.core.conduits.settings import ConduitSettings
    from forebay.conduit.core.conduits.transmit import OutgoingDatagram
    from forebay.conduit.core.session.peer import Peer
    from forebay.conduit.core.settings import NodeSettings
    from forebay.conduit.core.wire.messages import AckNack


class TransmitManager:
    """The outgoing conduits by ID: 0 or greater for multicast, -index - 1 for the peer in slot `index`.

    On the wire, every unicast conduit has the number after the last multicast conduit.
    """

    def __init__(self, settings: NodeSettings, random: Random) -> None:
        self.unicast_number = len(settings.multicast)
        """Wire number of the unicast conduits."""
        self._settings = settings
        self._random = random
        self._multicast = [self._new_writer(number, each, None) for number, each in enumerate(settings.multicast)]
        self._unicast: dict[int, ConduitWriter] = {}
        self._busy: dict[ConduitWriter, float] = {}
        """Active writers with their cached due times. A node may have hundreds, of which few change."""
        self._changed: dict[ConduitWriter, None] = {}
        """Active writers whose cached due time is stale."""

    def find(self, conduit: int) -> ConduitWriter | None:
        """Return the writer of a conduit, or None."""
        if conduit < 0:
            return self._unicast.get(-conduit - 1)
        return self._multicast[conduit] if conduit < self.unicast_number else None

    def writer(self, conduit: int) -> ConduitWriter:
        """Return the writer of a conduit and mark it as active. Raises `UnknownPeerError`."""
        writer = self.find(conduit)
        if writer is None:
            target = f"conduit {conduit}" if conduit >= 0 else f"peer in slot {-conduit - 1}"
            raise UnknownPeerError(f"{target} does not exist: specify an existing conduit or peer")
        return self.use(writer)

    def has(self, writer: ConduitWriter) -> bool:
        """Return whether a writer's conduit still exists. A unicast conduit is removed with its session."""
        peer = writer.conduit.peer
        return writer in self._multicast if peer is None else self._unicast.get(peer) is writer

    def use(self, writer: ConduitWriter) -> ConduitWriter:
        """Mark a writer as active, just before or after using it."""
        if self.has(writer):
            self._busy.setdefault(writer, inf)
            self._changed[writer] = None
        return writer

    def to(self, peer: Peer) -> list[ConduitWriter]:
        """Return the writers of all conduits that reach an established peer."""
        return [*map(self.use, self._multicast), self.use(self._unicast[peer.index])]

    def busy(self) -> list[ConduitWriter]:
        """Return the writers that have unsent or unacknowledged data."""
        return list(self._busy)

    def join(self, peer: Peer, now: float) -> None:
        """Add a peer to the multicast conduits, create its unicast conduit, and queue a SYNCH for each."""
        settings = self._settings.unicast_by_peer.get(peer.peer_id, self._settings.unicast)
        if peer.long_conduit == self.unicast_number:
            settings = replace(settings, number_bits=LONG_NUMBER_BITS)
        writer = self._unicast[peer.index] = self._new_writer(self.unicast_number, settings, peer.index)
        for each in (*self._multicast, writer):
            each.conduit.join(peer.index, now, peer.extras.largest_sample)
            self.use(each)

    def leave(self, peer: Peer) -> None:
        """Remove a peer from all conduits."""
        writer = self._unicast.pop(peer.index, None)
        if writer:
            writer.abandon()
            self._forget(writer)
        for each in self._multicast:
            each.conduit.leave(peer.index)
            self.use(each)

    def acknowledge(self, peer: Peer, message: AckNack, now: float) -> list[OutgoingDatagram]:
        """Process an ACKNACK and return the datagrams to send. One for an unknown conduit is ignored."""
        writer = self._writer_by_wire_id(peer, message.conduit)
        if writer is None:
            return []
        answer = writer.conduit.acknowledge(peer.index, message.number, message.mask, now)
        self.use(writer)
        return answer

    def housekeep(self, now: float) -> list[OutgoingDatagram]:
        """Resume blocked writes and return the datagrams that are due."""
        found: list[OutgoingDatagram] = []
        for writer, due in list(self._busy.items()):
            if due > now and writer not in self._changed:
                continue
            # Clear the flag first: an acknowledgement may arrive during this pass.
            self._changed.pop(writer, None)
            writer.resume(now)
            found += writer.conduit.housekeep(now)
            self._refresh_due(writer)
        return found

    def due(self) -> float:
        """Return the time at which `housekeep` next has work."""
        while self._changed:
            writer, _ = self._changed.popitem()
            self._refresh_due(writer)
        return min(list(self._busy.values()), default=inf)

    def _refresh_due(self, writer: ConduitWriter) -> None:
        if writer.blocked or not writer.conduit.idle:
            self._busy[writer] = writer.due
        else:
            self._forget(writer)

    def _forget(self, writer: ConduitWriter) -> None:
        self._busy.pop(writer, None)
        self._changed.pop(writer, None)

    def _writer_by_wire_id(self, peer: Peer, conduit: int) -> ConduitWriter | None:
        return self._unicast.get(peer.index) if conduit == self.unicast_number else self.find(conduit)

    def _new_writer(self, number: int, settings: ConduitSettings, peer: int | None) -> ConduitWriter:
        """Create a conduit with a random first sequence number, so that late datagrams of an old session do not fit."""
        if self._settings.authentication:
            settings = replace(settings, mtu=settings.mtu - OVERHEAD)
        first = self._random.getrandbits(settings.number_bits)
        shared, largest = self._settings.group is not None, self._settings.largest_sample
        return ConduitWriter(TransmitConduit(number, settings, first, peer=peer, shared=shared, largest=largest))
