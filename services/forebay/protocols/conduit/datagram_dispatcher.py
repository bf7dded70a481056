"""Turns outgoing messages into addressed, and optionally authenticated, datagrams."""

from collections.abc import Hashable, Iterable, Sequence
from typing import NamedTuple

from forebay.protocols.conduit.authenticator import Authenticator
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.reliability.transmit import OutgoingDatagram
from forebay.protocols.conduit.session.peer import Peer, PeerTable
from forebay.protocols.conduit.session.session_manager import AddressedMessage, Audience
from forebay.protocols.conduit.wire.encoder import conduit_marker, encode
from forebay.protocols.conduit.wire.messages import Acknowledgement


class AddressedDatagram(NamedTuple):
    """A datagram and its destination, ready for a transport."""

    address: Hashable
    datagram: bytes
    unreliable: bool = False
    """Whether it holds unreliable samples."""
    repeated: bool = False
    """Whether it is a retransmission."""


def group_into_bursts(batch: Sequence[AddressedDatagram]) -> list[tuple[Hashable, list[bytes]]]:
    """Group consecutive datagrams for the same address, to send each group in one system call.

    A datagram with unreliable samples always forms a group of its own. Unreliable samples have no flow control, so
    sending them faster would overrun the receiver.
    """
    bursts: list[tuple[Hashable, list[bytes]]] = []
    may_share = False
    for address, datagram, unreliable, _ in batch:
        if unreliable or not may_share or address != bursts[-1][0]:
            bursts.append((address, []))
        bursts[-1][1].append(datagram)
        may_share = not unreliable
    return bursts


class DatagramDispatcher:
    """Prepares outgoing datagrams for sending: looks up their addresses, and signs them if required.

    It also records when each peer, and the multicast group, was last sent a datagram.
    """

    def __init__(self, peers: PeerTable, group: Hashable, authenticator: Authenticator | None = None) -> None:
        """Create a dispatcher. `group` is the multicast address, or None without multicast."""
        self._peers = peers
        self._group = group
        self._authenticator = authenticator

    def addressed(
        self, addressed: Iterable[AddressedMessage], now: float, device: Device | None = None
    ) -> list[AddressedDatagram]:
        """Encode session messages as datagrams, one for each message, and pair them with their destinations.

        `device` is the receiving device, which need not have a session.
        """
        found: list[AddressedDatagram] = []
        last, datagram = None, b""
        for message, to, receiver in addressed:
            if message is not last:
                encode(out := bytearray(), message)
                last, datagram = message, bytes(out)
            if to is not Audience.GROUP:
                found.append(self._to(self._peers.by_address(to), to, receiver, datagram, now, device))
            elif self._group is not None:
                found.append(self._to_group(datagram, now))
        return found

    def outgoing(self, outgoing: Sequence[OutgoingDatagram], now: float) -> list[AddressedDatagram]:
        """Look up the destination address of each channel's outgoing datagram, and sign it if required."""
        found: list[AddressedDatagram] = []
        for index, datagram, unreliable, repeated in outgoing:
            if index is None:
                found.append(self._to_group(datagram, now, unreliable=unreliable, repeated=repeated))
            elif (peer := self._peers.at(index)) is not None:
                peer.sent = now
                signed = self._signed(datagram, peer.peer_id, peer.device)
                found.append(AddressedDatagram(peer.address, signed, unreliable, repeated))
        return found

    def answers(self, peer: Peer, answers: Iterable[Acknowledgement], now: float) -> list[AddressedDatagram]:
        """Encode acknowledgements for a peer."""
        found = []
        for answer in answers:
            out = bytearray(conduit_marker(answer.conduit))
            encode(out, answer)
            found.append(self._to(peer, peer.address, peer.peer_id, bytes(out), now))
        return found

    def _to(
        self,
        peer: Peer | None,
        address: Hashable,
        receiver: bytes,
        datagram: bytes,
        now: float,
        device: Device | None = None,
    ) -> AddressedDatagram:
        if peer:
            peer.sent = now
            device = device or peer.device
        return AddressedDatagram(address, self._signed(datagram, receiver, device))

    def _to_group(
        self, datagram: bytes, now: float, *, unreliable: bool = False, repeated: bool = False
    ) -> AddressedDatagram:
        self._peers.group_sent = now
        return AddressedDatagram(self._group, self._signed(datagram, b""), unreliable, repeated)

    def _signed(self, datagram: bytes, receiver: bytes, device: Device | None = None) -> bytes:
        if self._authenticator is None:
            return datagram
        if device is None:
            return self._authenticator.sign(datagram, receiver)
        return self._authenticator.sign_with(device.key_id, device.key, datagram, receiver) if device.key else datagram
