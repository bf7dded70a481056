"""Finds the device that has sent a datagram, at a cost that does not depend on the number of devices.

A datagram does not name its key's owner. The owner is therefore guessed from the session at the source address, from
the sender's stream ID, or from the peer ID in a session message. Only the MAC decides.
"""

from __future__ import annotations

from collections import deque
from ipaddress import IPv6Address, ip_address
from typing import TYPE_CHECKING

from forebay.protocols.conduit.session.identity import read_peer_id
from forebay.protocols.conduit.session.paths import host
from forebay.protocols.conduit.wire.authentication import OVERHEAD, Rejection, is_signed, key_id_of, sender_of
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS
from forebay.protocols.conduit.wire.header import ACCEPT, CLOSE, ID_MASK, KEEPALIVE, OPEN, SCOUT
from forebay.protocols.conduit.wire.messages import Accept, Close, KeepAlive, Open, Scout

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Sequence

    from forebay.protocols.conduit.authenticator import Authenticator
    from forebay.protocols.conduit.device import Device
    from forebay.protocols.conduit.wire.authentication import DatagramVerifier
    from forebay.protocols.conduit.wire.messages import Message

MAX_STREAMS = 64
"""Starts of one device within the clock tolerance. Each device has its own limit, so that none can lock out another."""
MAX_CLAIM_BYTES = 1024
"""The part of an unverified datagram that is searched for a peer ID."""
_NAMING = frozenset({SCOUT, OPEN, ACCEPT, CLOSE, KEEPALIVE})


class Account:
    """What the node remembers about a device between its datagrams."""

    __slots__ = ("addresses", "device", "sender", "verifier")

    def __init__(self, device: Device, verifier: DatagramVerifier) -> None:
        self.device = device
        self.verifier = verifier
        self.sender = b""
        """The constant part of its latest stream ID."""
        self.addresses: deque[Hashable] = deque()
        """Its latest addresses, including that of its session."""


class Keyring:
    """The devices of a node. A `Device` object stays the same for as long as its key and its rights do."""

    def __init__(self, authenticator: Authenticator) -> None:
        self._authenticator = authenticator
        self._accounts: dict[tuple[str, bytes], Account] = {}
        self._by_peer_id: dict[bytes, list[Account]] = {}
        self._by_sender: dict[bytes, Account] = {}
        self._keyless: list[Device] = []

    def replace(self, devices: Sequence[Device]) -> None:
        """Replace the devices. A key that stays keeps its replay detection."""
        before, self._accounts = self._accounts, {}
        self._by_peer_id, self._by_sender, self._keyless = {}, {}, []
        for device in devices:
            identity = device.name, device.key
            account = before.get(identity) or Account(device, self._authenticator.new_verifier(MAX_STREAMS))
            if account.device != device:
                account.device = device
            account.device.networks = device.networks
            self._accounts[identity] = account
            if device.key:
                self._by_peer_id.setdefault(device.peer_id, []).append(account)
                self._by_sender[account.sender] = account
            else:
                self._keyless.append(account.device)

    def account(self, device: Device) -> Account | None:
        """Return the account with a device's name and key; None if it has been removed."""
        return self._accounts.get((device.name, device.key))

    def is_reserved(self, peer_id: bytes) -> bool:
        """Return whether a peer ID belongs to a device with a key."""
        return peer_id in self._by_peer_id

    def verify(
        self, datagram: bytes, source: Hashable, expected: Device | None
    ) -> tuple[Device | None, bytes | Rejection]:
        """Return the sender, or None for a holder of the shared keys, and the content or the reason for rejecting it.

        `expected` is the device that has a session at the source address.
        """
        if not is_signed(datagram):
            device = expected if expected and not expected.key else self.at(source)
            return (device, datagram) if device else (None, self._authenticator.verify(datagram))
        for account in self._candidates(datagram, expected):
            content = self._authenticator.verify_with(account.verifier, account.device.key, datagram)
            if content is None:
                continue
            if not isinstance(content, Rejection):
                account.device.key_id = key_id_of(datagram)
                self._note_sender(account, sender_of(datagram))
            return account.device, content
        return None, self._authenticator.verify(datagram)

    def at(self, source: Hashable) -> Device | None:
        """Return the first device without a key whose networks contain an address."""
        if not self._keyless:
            return None
        try:
            address = ip_address(str(host(source)))
        except ValueError:
            return None
        if isinstance(address, IPv6Address):
            address = address.ipv4_mapped or address
        return next((each for each in self._keyless if any(address in network for network in each.networks)), None)

    def _candidates(self, datagram: bytes, expected: Device | None) -> Iterator[Account]:
        if expected and expected.key and (account := self.account(expected)):
            yield account
        if account := self._by_sender.get(sender_of(datagram)):
            yield account
        yield from self._by_peer_id.get(named_peer(datagram), ())

    def _note_sender(self, account: Account, sender: bytes) -> None:
        if sender == account.sender:
            return
        if self._by_sender.get(account.sender) is account:
            del self._by_sender[account.sender]
        account.sender = sender
        self._by_sender.setdefault(sender, account)


def named_peer(signed: bytes) -> bytes:
    """Return the peer ID that an unverified datagram begins with; empty if it has none."""
    content = signed[OVERHEAD : OVERHEAD + MAX_CLAIM_BYTES]
    if not content or content[0] & ID_MASK not in _NAMING:
        return b""
    messages, _ = decode(content, LONG_NUMBER_BITS)
    return (claimed_id(messages[0]) or b"") if messages else b""


def claimed_id(message: Message) -> bytes | None:
    """Return the peer ID that a message gives for its sender, if any."""
    match message:
        case Scout():
            return read_peer_id(message.properties)
        case Accept():
            return message.accepter
        case Open() | Close() | KeepAlive():
            return message.peer_id
        case _:
            return None
