"""A device's identity and rights."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING

from forebay.protocols.conduit.uri.pattern import Pattern, compile_pattern
from forebay.protocols.conduit.uri.syntax import uri_error

if TYPE_CHECKING:
    from ipaddress import IPv4Network, IPv6Network

MAX_CACHED = 256
"""Allowed URIs that one right remembers. A device can send any number of distinct ones."""
MAX_LENGTH = 4096
"""The longest URI that any node can be configured to accept."""


@dataclass(frozen=True)
class Right:
    """The patterns that a device may publish, or subscribe to. An invalid or empty URI is outside of every right."""

    patterns: tuple[str, ...] = ()
    _allowed: set[str] = field(default_factory=set, init=False, repr=False, compare=False)

    def covers(self, uri: str) -> bool:
        """Return whether a URI, or everything that a pattern matches, lies within one of the patterns."""
        if uri in self._allowed:
            return True
        if not (_is_valid(uri) and any(each.covers(uri) for each in self._compiled)):
            return False
        if len(self._allowed) >= MAX_CACHED:
            self._allowed.clear()
        self._allowed.add(uri)
        return True

    def overlaps(self, uri: str) -> bool:
        """Return whether some URI matches both `uri` and one of the patterns."""
        return _is_valid(uri) and any(each.intersects(compile_pattern(uri)) for each in self._compiled)

    @cached_property
    def _compiled(self) -> tuple[Pattern, ...]:
        return tuple(map(Pattern, self.patterns))


def _is_valid(uri: str) -> bool:
    return uri_error(uri, MAX_LENGTH) is None


@dataclass(slots=True)
class Device:
    """A name with one key, or with the networks from which it may connect without a key. A session has at most one."""

    name: str
    publish: Right = field(default_factory=Right)
    subscribe: Right = field(default_factory=Right)
    key: bytes = field(default=b"", repr=False)
    networks: tuple[IPv4Network | IPv6Network, ...] = field(default=(), compare=False)
    """They can change without ending the sessions at the addresses that remain."""
    key_id: int = field(default=0, compare=False)
    """The number that the device last gave its key. The node uses it in turn."""

    @property
    def peer_id(self) -> bytes:
        """The only peer ID that a device with a key may use."""
        return self.name.encode()

    def may_know(self, uri: str) -> bool:
        """Return whether a URI or pattern concerns any of the device's rights."""
        return self.publish.overlaps(uri) or self.subscribe.overlaps(uri)
