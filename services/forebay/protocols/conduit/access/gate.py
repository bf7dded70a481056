"""Binds each session to one identity, so that nobody can use, move or end the session of another.

An address and a peer ID each belong to the session that has them. A sender gets them from that session only if it has
a stronger proof of its identity, or if it is the same device with another key.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.access.keyring import Keyring, claimed_id
from forebay.protocols.conduit.session.peer import PeerState
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.wire.messages import Accept, Close, CloseReason, Hello, KeepAlive, Open, Ping, Scout

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Sequence

    from forebay.protocols.conduit.authenticator import Authenticator
    from forebay.protocols.conduit.device import Device
    from forebay.protocols.conduit.session.peer import Peer
    from forebay.protocols.conduit.session.session_manager import SessionManager
    from forebay.protocols.conduit.wire.authentication import Rejection
    from forebay.protocols.conduit.wire.messages import Message

MAX_HANDSHAKES = 4
"""Addresses at which one device with a key can be opening a session."""
DEVICE_MESSAGES = frozenset({Scout, Hello, Open, Accept, Close, KeepAlive, Ping})
"""The session messages that are handled for a device. With a PONG, it could pose as a configured peer."""


class Gate:
    """Decides who may use which session. A sender is a device, or None for a holder of the shared keys."""

    def __init__(self, sessions: SessionManager, authenticator: Authenticator, wake: Callable[[], None]) -> None:
        self._sessions = sessions
        self._peers = sessions.peers
        self._keyring = Keyring(authenticator)
        self._wake = wake

    def replace(self, devices: Sequence[Device]) -> None:
        """Replace the devices, and end each session that would not be opened in the same way now."""
        self._keyring.replace(devices)
        for peer in self._peers:
            if (device := peer.device) is None:
                continue
            if device.key:
                account = self._keyring.account(device)
                current = account.device if account else None
            else:
                current = None if self._keyring.is_reserved(peer.peer_id) else self._keyring.at(peer.address)
            if current is None:
                self._end(peer, f"device {device.name} or its key was removed", CloseReason.BAD_AUTHENTICATION)
            elif current is not device:
                self._end(peer, f"the rights of device {device.name} have changed", CloseReason.OK)

    def verify(self, datagram: bytes, source: Hashable) -> tuple[Hashable, Device | None, bytes | Rejection]:
        """Return the source and the sender of a datagram, and its content or the reason for rejecting it."""
        peer = self._peers.by_address(source)
        device, content = self._keyring.verify(datagram, source, peer.device if peer else None)
        return source, device, content

    def enter(self, source: Hashable, sender: Device | None) -> bool:
        """Return whether a sender may use an address."""
        peer = self._peers.by_address(source)
        if peer is not None and peer.device is sender:
            return True
        if peer is not None and not self._displace(peer, sender):
            return self._refuse(source, sender, "use the address of another peer's session")
        if sender and sender.key:
            self._limit_handshakes(source, sender)
        return True

    def admits(self, message: Message, source: Hashable, sender: Device | None) -> bool:
        """Return whether a sender may send a session message."""
        if sender and type(message) not in DEVICE_MESSAGES:
            return False
        peer_id = claimed_id(message)
        if peer_id is None:
            return True
        if sender and not self._may_use(sender, peer_id):
            return self._refuse(source, sender, f"use the peer ID {peer_id[:16].hex()}")
        peer = self._peers.by_id(peer_id)
        if peer is None or peer.device is sender or self._displace(peer, sender):
            return True
        return self._refuse(source, sender, f"use the peer ID {peer_id.hex()} of another peer's session")

    def _may_use(self, device: Device, peer_id: bytes) -> bool:
        if peer_id == self._sessions.settings.peer_id:
            return False
        return peer_id == device.peer_id if device.key else not self._keyring.is_reserved(peer_id)

    def _displace(self, peer: Peer, sender: Device | None) -> bool:
        """End the session of another identity if the sender takes precedence, and return whether it has ended."""
        owner = peer.device
        has_new_key = owner and sender and owner.key and sender.key and owner.name == sender.name
        if not (peer.expired or has_new_key or _strength(sender) > _strength(owner)):
            return False
        self._end(peer, "a peer with another key has taken its address or its ID", None)
        return True

    def _limit_handshakes(self, source: Hashable, device: Device) -> None:
        """Keep one device from filling the table of peers with sessions that never open."""
        account = self._keyring.account(device)
        if account is None or source in account.addresses:
            return
        account.addresses.append(source)
        while len(account.addresses) > MAX_HANDSHAKES:
            peer = self._peers.by_address(account.addresses.popleft())
            if peer is None or peer.device is not device:
                continue
            if peer is self._peers.by_id(device.peer_id) and peer.state is PeerState.ESTABLISHED:
                # The device can turn its session into a handshake again.
                account.addresses.append(peer.address)
            else:
                self._end(peer, "the device has moved on to other addresses", None)

    def _end(self, peer: Peer, reason: str, close_reason: CloseReason | None) -> None:
        with self._sessions.lock:
            peer.expire(reason, close_reason)
            self._peers.detach(peer)
        self._wake()

    def _refuse(self, source: Hashable, sender: Device | None, action: str) -> bool:
        cause = f"device {sender.name if sender else ''} may not {action}"
        self._sessions.problems.record(ProblemKind.ACCESS_DENIED, source, b"", cause)
        return False


def _strength(sender: Device | None) -> int:
    """Rank the proofs of an identity: a source address, a device's key, and a shared key."""
    return 2 if sender is None else int(bool(sender.key))
