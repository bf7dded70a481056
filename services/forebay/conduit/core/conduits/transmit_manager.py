"""All conduits that a node sends on: those to all peers, and one to each peer."""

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
    """Conduits by id: 0 and more are those to all peers, -index - 1 is the one to the peer of that index.

    On the wire, the conduit to one peer has the number after those to all.
    """

    def __init__(self, settings: NodeSettings, random: Random) -> None:
        self.unicast_number = len(settings.multicast)
        """Of the conduit to one peer, on the wire."""
        self._settings = settings
        self._random = random
        self._multicast = [self._new_writer(number, each, None) for number, each in enumerate(settings.multicast)]
        self._unicast: dict[int, ConduitWriter] = {}
        self._busy: dict[ConduitWriter, float] = {}
        """Each with when it was due when that was last looked at: a node may have hundreds, and few that change."""
        self._changed: dict[ConduitWriter, None] = {}
        """Those of them that something has happened to since."""

    def find(self, conduit: int) -> ConduitWriter | None:
        """The conduit of that id."""
        if conduit < 0:
            return self._unicast.get(-conduit - 1)
        return self._multicast[conduit] if conduit < self.unicast_number else None

    def writer(self, conduit: int) -> ConduitWriter:
        """The conduit of that id; the caller is about to use it. Raises `UnknownPeerError`."""
        writer = self.find(conduit)
        if writer is None:
            target = f"conduit {conduit}" if conduit >= 0 else f"peer in slot {-conduit - 1}"
            raise UnknownPeerError(f"{target} does not exist: specify an existing conduit or peer")
        return self.use(writer)

    def has(self, writer: ConduitWriter) -> bool:
        """Whether that conduit is still there: the one to a peer goes with its session."""
        peer = writer.conduit.peer
        return writer in self._multicast if peer is None else self._unicast.get(peer) is writer

    def use(self, writer: ConduitWriter) -> ConduitWriter:
        """The caller is about to use this one, or has just done so."""
        if self.has(writer):
            self._busy.setdefault(writer, inf)
            self._changed[writer] = None
        return writer

    def to(self, peer: Peer) -> list[ConduitWriter]:
        """All whose samples that peer gets; it has a session."""
        return [*map(self.use, self._multicast), self.use(self._unicast[peer.index])]

    def busy(self) -> list[ConduitWriter]:
        """Those that have something to send, or wait for acknowledgement."""
        return list(self._busy)

    def join(self, peer: Peer, now: float) -> None:
        """The peer gets what is sent to all from now on, and a conduit of its own; it is told where they begin."""
        settings = self._settings.unicast_by_peer.get(peer.peer_id, self._settings.unicast)
        if peer.long_conduit == self.unicast_number:
            settings = replace(settings, number_bits=LONG_NUMBER_BITS)
        writer = self._unicast[peer.index] = self._new_writer(self.unicast_number, settings, peer.index)
        for each in (*self._multicast, writer):
            each.conduit.join(peer.index, now, peer.extras.largest_sample)
            self.use(each)

    def leave(self, peer: Peer) -> None:
        """The peer gets nothing any more."""
        writer = self._unicast.pop(peer.index, None)
        if writer:
            writer.abandon()
            self._forget(writer)
        for each in self._multicast:
            each.conduit.leave(peer.index)
            self.use(each)

    def acknowledge(self, peer: Peer, message: AckNack, now: float) -> list[OutgoingDatagram]:
        """What to answer to an ACKNACK; nothing when it is about a conduit that does not exist."""
        writer = self._writer_by_wire_id(peer, message.conduit)
        if writer is None:
            return []
        answer = writer.conduit.acknowledge(peer.index, message.number, message.mask, now)
        self.use(writer)
        return answer

    def housekeep(self, now: float) -> list[OutgoingDatagram]:
        """Send what is due, and let those write on who waited for room."""
        found: list[OutgoingDatagram] = []
        for writer, due in list(self._busy.items()):
            if due > now and writer not in self._changed:
                continue
            # First of all: an acknowledgement may come meanwhile.
            self._changed.pop(writer, None)
            writer.resume(now)
            found += writer.conduit.housekeep(now)
            self._refresh_due(writer)
        return found

    def due(self) -> float:
        """When `housekeep` has something to do."""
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
        """Numbers begin anywhere, so that datagrams of an earlier session that are late fit nowhere."""
        if self._settings.authentication:
            settings = replace(settings, mtu=settings.mtu - OVERHEAD)
        first = self._random.getrandbits(settings.number_bits)
        shared, largest = self._settings.group is not None, self._settings.largest_sample
        return ConduitWriter(TransmitConduit(number, settings, first, peer=peer, shared=shared, largest=largest))
