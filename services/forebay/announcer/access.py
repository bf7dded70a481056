"""Allow and deny lists that decide which torrents are tracked."""

from collections.abc import Iterable
from enum import StrEnum


class AccessMode(StrEnum):
    """The meaning of an access list."""

    OFF = "off"
    """All torrents are tracked."""
    ALLOW = "allow"
    """Only listed torrents are tracked."""
    DENY = "deny"
    """All torrents except the listed ones are tracked."""


class AccessList:
    """A set of 20-byte info hashes that are allowed or denied."""

    def __init__(self, mode: AccessMode = AccessMode.OFF, info_hashes: Iterable[bytes] = ()) -> None:
        self.mode = mode
        self._listed = frozenset(info_hashes if mode is not AccessMode.OFF else ())
        self._allow_listed = mode is AccessMode.ALLOW

    def permits(self, info_hash: bytes) -> bool:
        """Return whether a torrent is tracked."""
        return (info_hash in self._listed) is self._allow_listed
