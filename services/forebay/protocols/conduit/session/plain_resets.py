"""Remembers which devices that run the zhe C library were sent a CLOSE to force a new session.

When this node restarts, such a device may still have its old session with it. The device would treat a new handshake
from the same address or ID as part of that session, and would not send its declarations again. So this node must close
the old session before it opens a new one.
"""

from collections.abc import Hashable
from math import inf

from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.session.settings import SessionSettings

REMEMBERED_SECONDS = 60.0
"""Seconds for which a node remembers that it has told a zhe device to start a new session.

This is longer than a slow device in client mode keeps repeating its OPEN message.
"""


class PlainResets:
    """Remembers, by address, when a peer was last sent a CLOSE message that forces it to start a new session.

    This covers devices that run the zhe C library, and any peer whose session was closed because of an error.
    """

    def __init__(self, settings: SessionSettings) -> None:
        self._settings = settings
        self._resets: dict[Hashable, tuple[float, bool]] = {}

    def record(self, address: Hashable, now: float, *, client: bool) -> None:
        """Record that the peer at `address` was sent a CLOSE, after which it must start a new session.

        `client` means that the peer runs the zhe C library in client mode, in which it connects only to a broker.
        """
        self._resets.pop(address, None)
        self._resets[address] = now, client
        if len(self._resets) > self._settings.max_peers:
            del self._resets[next(iter(self._resets))]

    def in_progress(self, address: Hashable, now: float) -> bool:
        """Return whether a CLOSE to this address was recorded less than `open_interval` seconds ago.

        Datagrams from the closed session may then still arrive.
        """
        return self._age(address, now) < self._settings.open_interval

    def is_client(self, address: Hashable, now: float) -> bool:
        """Return whether the device at this address was recently seen in the client mode of the zhe library.

        In that mode, its discovery messages ask only for a broker.
        """
        return self._age(address, now) < REMEMBERED_SECONDS and self._resets[address][1]

    def is_needed(self, opening: Peer, now: float) -> bool:
        """Return whether a device that runs the zhe C library must be sent a CLOSE to end an earlier session.

        Call this when the device has answered this node's OPEN with an ACCEPT. That does not prove that the session is
        new, because zhe also accepts an OPEN as part of a session that it already has. It then addresses the ACCEPT to
        the peer ID of that session, whoever sent the OPEN.

        If the device has sent a HELLO, it had no session with this node's address. It may still have one with this
        node's ID, if the node keeps its ID across restarts. A CLOSE is then needed too, unless one was sent recently.

        The result is always False if the setting `extended` is off.
        """
        if not self._settings.extended:
            return False
        reused_id = self._settings.incarnation != 0
        return not opening.greeted or (reused_id and self._age(opening.address, now) >= REMEMBERED_SECONDS)

    def _age(self, address: Hashable, now: float) -> float:
        return now - self._resets[address][0] if address in self._resets else inf
