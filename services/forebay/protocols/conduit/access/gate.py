"""Binds each session to one authenticated sender, so that no other sender can use, move or end it.

A session owns its network address and its peer ID. Until the session expires, another sender can take over that address
or ID, which ends the session, in two cases:

- It has stronger credentials. The shared key ranks above a device key, which ranks above a source address alone.
- It is the same device, and has a new key.
"""

from collections.abc import Callable, Hashable, Sequence

from forebay.protocols.conduit.access.keyring import Keyring, claimed_id
from forebay.protocols.conduit.authenticator import Authenticator
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.session.peer import Peer, PeerState
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.session.session_manager import SessionManager
from forebay.protocols.conduit.wire.authentication import Rejection
from forebay.protocols.conduit.wire.messages import (
    Accept,
    Close,
    CloseReason,
    Hello,
    KeepAlive,
    Message,
    Open,
    Ping,
    Scout,
)

MAX_HANDSHAKES = 4
"""Maximum number of source addresses from which one device with a key may have handshakes in progress."""
DEVICE_MESSAGES = frozenset({Scout, Hello, Open, Accept, Close, KeepAlive, Ping})
"""The session messages that a device may send.

PONG is excluded. A node uses PONGs to learn which peer is at a configured address, so a device could send one to
impersonate that peer.
"""


class Gate:
    """Access control that keeps one sender from using or taking over another sender's session.

    A sender is a `Device`, or None for a node that has the shared keys.
    """

    def __init__(self, sessions: SessionManager, authenticator: Authenticator, wake: Callable[[], None]) -> None:
        self._sessions = sessions
        self._peers = sessions.peers
        self._keyring = Keyring(authenticator)
        self._wake = wake

    def replace(self, devices: Sequence[Device], widen: Callable[[Peer, Device, Device], bool]) -> None:
        """Replace the list of devices that may connect, and end the sessions of those that lose access.

        A session ends if its device was removed or may have lost a permission.

        If a device has only gained permissions, `widen` is called with its session, the old `Device` and the new one.
        The session ends if that call returns False.
        """
        widened = self._keyring.replace(devices)
        for peer in self._peers:
            if (device := peer.device) is None:
                continue
            account = self._keyring.account(device)
            if device.key:
                current = account.device if account else None
            else:
                current = None if self._keyring.is_reserved(peer.peer_id) else self._keyring.at(peer.address)
            if current is None:
                self._end(peer, f"device {device.name} or its key was removed", CloseReason.BAD_AUTHENTICATION)
            elif current is not device or (account in widened and not widen(peer, widened[account], device)):
                self._end(peer, f"the rights of device {device.name} have changed", CloseReason.OK)

    def verify(self, datagram: bytes, source: Hashable) -> tuple[Hashable, Device | None, bytes | Rejection]:
        """Authenticate a datagram.

        Return its source address, the device that sent it (if any), and either its content or the reason for rejecting
        it.
        """
        peer = self._peers.by_address(source)
        device, content = self._keyring.verify(datagram, source, peer.device if peer else None)
        return source, device, content

    def enter(self, source: Hashable, sender: Device | None) -> bool:
        """Return whether an authenticated sender may use the network address `source`.

        If another sender has a session at that address, the result is False unless `sender` may take over the address,
        for example because it has stronger credentials. A takeover ends the other session.
        """
        peer = self._peers.by_address(source)
        if peer is not None and peer.device is sender:
            return True
        if peer is not None and not self._displace(peer, sender):
            return self._refuse(source, sender, "use the address of another peer's session")
        if sender and sender.key:
            self._limit_handshakes(source, sender)
        return True

    def admits(self, message: Message, source: Hashable, sender: Device | None) -> bool:
        """Return whether a sender may send a session message, judging by its type and its claimed peer ID.

        If the sender may take over that ID from another sender's session, that session is ended.
        """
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
        """End the session `peer` if `sender` may take over its address or ID, and return True if so.

        A takeover is allowed in three cases:

        - `sender` has a stronger proof of identity than the session's owner.
        - `sender` is the same device with a new key.
        - The session has already expired.
        """
        owner = peer.device
        has_new_key = owner and sender and owner.key and sender.key and owner.name == sender.name
        if not (peer.expired or has_new_key or _strength(sender) > _strength(owner)):
            return False
        self._end(peer, "a peer with another key has taken its address or its ID", None)
        return True

    def _limit_handshakes(self, source: Hashable, device: Device) -> None:
        """Record a device's source address, and limit the addresses from which it can open sessions.

        Beyond `MAX_HANDSHAKES` addresses, the oldest unfinished handshake is ended. This keeps one device from filling
        the peer table.
        """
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
    """Rank how strongly a sender has proved its identity.

    The rank is 0 for a device that is known only by its source address, 1 for a device with its own key, and 2 for a
    node with the shared keys.
    """
    return 2 if sender is None else int(bool(sender.key))
