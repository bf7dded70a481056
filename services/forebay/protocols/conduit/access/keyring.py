"""Finds the device that has sent a datagram, without trying the key of every device.

A signed datagram does not say which device's key has signed it. So a few candidates are looked up, and the signature
(MAC) is checked with each candidate's key. The candidates come from:
- the session at the datagram's source address;
- the stream ID, a header field that the sender chooses at startup and that begins with a hash of its peer ID;
- the peer ID in the datagram's first message, if that is a session message.
"""

from collections import deque
from collections.abc import Hashable, Iterator, Sequence
from copy import copy
from ipaddress import IPv6Address, ip_address

from forebay.protocols.conduit.authenticator import TAG_SIZE, Authenticator, sender_tag
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.session.identity import read_peer_id
from forebay.protocols.conduit.session.paths import host
from forebay.protocols.conduit.wire.authentication import (
    OVERHEAD,
    UNKNOWN_KEY,
    WRONG_HASH,
    DatagramVerifier,
    Rejection,
    is_signed,
    key_id_of,
    sender_of,
)
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS
from forebay.protocols.conduit.wire.header import ACCEPT, CLOSE, ID_MASK, KEEPALIVE, OPEN, SCOUT
from forebay.protocols.conduit.wire.messages import Accept, Close, KeepAlive, Message, Open, Scout

MAX_STREAMS = 64
"""Maximum number of recent restarts of one device for which replayed datagrams can be detected.

Each time that a device starts, it begins a new stream of timestamps, which is remembered for the allowed clock skew.
The limit is per device, so a device that restarts too often locks out only itself.
"""
MAX_CLAIM_BYTES = 1024
"""Number of bytes at the start of a signed datagram's content to search for the sender's peer ID.

The search happens before the datagram is verified.
"""
UNKNOWN_SENDER = Rejection("it is from an unknown sender, which names no listed device and has no shared key")
"""The rejection for a signed datagram that names no known device and matches no shared key.

This reason appears in the log. The metric instead counts the datagram under the reason for which the check against the
shared keys failed.
"""
_NAMING = frozenset({SCOUT, OPEN, ACCEPT, CLOSE, KEEPALIVE})


class Account:
    """The authentication state that the node keeps for one device.

    It includes the replay detection state and the device's latest source addresses.
    """

    __slots__ = ("addresses", "device", "verifier")

    def __init__(self, device: Device, verifier: DatagramVerifier) -> None:
        self.device = device
        self.verifier = verifier
        self.addresses: deque[Hashable] = deque()
        """The device's latest source addresses, including that of its session. Empty for a device without a key."""


class Keyring:
    """The devices that may connect to a node, indexed so that the sender of a datagram can be found.

    When the list is updated, an existing `Device` object is changed in place. It is replaced by a new object only if
    the device's key changes or it loses a permission.
    """

    def __init__(self, authenticator: Authenticator) -> None:
        self._authenticator = authenticator
        self._accounts: dict[tuple[str, bytes], Account] = {}
        self._by_peer_id: dict[bytes, list[Account]] = {}
        self._by_tag: dict[bytes, list[Account]] = {}
        self._keyless: list[Device] = []

    def replace(self, devices: Sequence[Device]) -> dict[Account, Device]:
        """Replace the list of devices that may connect, and return those whose permissions changed without a loss.

        The result maps each such device's `Account` to a copy of the device from before the change. A device whose name
        and key are unchanged keeps its state for detecting replayed datagrams.
        """
        widened: dict[Account, Device] = {}
        before, self._accounts = self._accounts, {}
        self._by_peer_id = {}
        self._by_tag = {}
        self._keyless = []
        for device in devices:
            identity = device.name, device.key
            account = before.get(identity) or Account(device, self._authenticator.new_verifier(MAX_STREAMS))
            if not device.has_rights_of(account.device):
                account.device = device
            elif account.device != device:
                widened[account] = copy(account.device)
                account.device.publish = device.publish
                account.device.subscribe = device.subscribe
            account.device.networks = device.networks
            self._accounts[identity] = account
            if device.key:
                self._by_peer_id.setdefault(device.peer_id, []).append(account)
                self._by_tag.setdefault(sender_tag(device.peer_id), []).append(account)
            else:
                self._keyless.append(account.device)
        return widened

    def account(self, device: Device) -> Account | None:
        """Return the stored state of the device with this name and key, or None if it has been removed."""
        return self._accounts.get((device.name, device.key))

    def is_reserved(self, peer_id: bytes) -> bool:
        """Return whether this peer ID is reserved for one of the devices that authenticate with their own key."""
        return peer_id in self._by_peer_id

    def verify(
        self, datagram: bytes, source: Hashable, expected: Device | None
    ) -> tuple[Device | None, bytes | Rejection]:
        """Authenticate a datagram, and return its sender with its content or the reason for rejection.

        The sender is a device, or None if the datagram was checked against the shared keys. `expected` is the device
        that has a session at the source address.
        """
        if not is_signed(datagram):
            device = expected if expected and not expected.key else self.at(source)
            return (device, datagram) if device else (None, self._authenticator.verify(datagram))
        names_device = False
        for account in self._candidates(datagram, expected):
            names_device = True
            content = self._authenticator.verify_with(account.verifier, account.device.key, datagram)
            if content is None:
                continue
            if not isinstance(content, Rejection):
                account.device.key_id = key_id_of(datagram)
            return account.device, content
        content = self._authenticator.verify(datagram)
        is_unknown = not names_device and (content is WRONG_HASH or content is UNKNOWN_KEY)
        return None, UNKNOWN_SENDER if is_unknown else content

    def at(self, source: Hashable) -> Device | None:
        """Identify a device by its source address.

        Return the first device that has no key and whose permitted IP networks contain `source`, or None.
        """
        if not self._keyless:
            return None
        try:
            address = ip_address(str(host(source)))
        except ValueError:
            return None
        if isinstance(address, IPv6Address):
            address = address.ipv4_mapped or address
        return next(
            (device for device in self._keyless if any(address in network for network in device.networks)), None
        )

    def _candidates(self, datagram: bytes, expected: Device | None) -> Iterator[Account]:
        if expected and expected.key and (account := self.account(expected)):
            yield account
        tag = sender_of(datagram)[:TAG_SIZE]
        yield from self._by_peer_id.get(named_peer(datagram), ()) or self._by_tag.get(tag, ())


def named_peer(signed: bytes) -> bytes:
    """Return the peer ID that a signed datagram claims for its sender, without checking the signature.

    The ID is read from the first message. The result is empty if that message has no peer ID.
    """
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
