"""Allow and deny lists that decide which torrents are tracked."""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING

from forebay.announcer.errors import AccessListError

if TYPE_CHECKING:
    from collections.abc import Iterable

INFO_HASH_BYTES = 20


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


def read_info_hashes(text: str) -> frozenset[bytes]:
    """Parse one hexadecimal info hash per line, ignoring blank lines and `#` comments. Raises `AccessListError`."""
    found = set()
    for number, line in enumerate(text.splitlines(), 1):
        word = line.partition("#")[0].strip()
        if word:
            found.add(_read(number, word))
    return frozenset(found)


def _read(number: int, word: str) -> bytes:
    info_hash = from_hex(word)
    if info_hash is None:
        raise AccessListError(f"line {number}: invalid info hash {word!r}: must be 40 hexadecimal digits")
    return info_hash


def from_hex(text: str) -> bytes | None:
    """Decode 40 hexadecimal digits. Returns None for any other text."""
    if len(text) != 2 * INFO_HASH_BYTES or not text.isascii() or not text.isalnum():
        return None
    try:
        return bytes.fromhex(text)
    except ValueError:
        return None
