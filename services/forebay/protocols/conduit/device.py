"""A device's identity and rights."""

from dataclasses import dataclass, field
from functools import cached_property
from ipaddress import IPv4Network, IPv6Network

from forebay.protocols.conduit.uri.pattern import Pattern, compile_pattern, matches
from forebay.protocols.conduit.uri.syntax import literal_prefix, uri_error

MAX_CACHED = 256
"""Maximum number of URIs that one permission caches as allowed.

The cache needs a limit, because a device can send samples with any number of different URIs.
"""
MAX_LENGTH = 4096
"""Maximum length of a URI that a device's permissions can allow.

It equals the highest value that the setting `limits.uriLength` accepts.
"""


@dataclass(frozen=True)
class Right:
    """A device's permission either to publish or to subscribe, as a list of allowed URI patterns.

    An invalid or empty URI is never allowed.
    """

    patterns: tuple[str, ...] = ()
    _allowed: set[str] = field(default_factory=set, init=False, repr=False, compare=False)

    def covers(self, uri: str) -> bool:
        """Return whether this permission includes `uri`.

        If `uri` is a pattern, one permitted pattern must include every URI that it matches.
        """
        if uri in self._allowed:
            return True
        if not (
            uri.startswith(self._prefixes) and _is_valid(uri) and any(pattern.covers(uri) for pattern in self._compiled)
        ):
            return False
        if len(self._allowed) >= MAX_CACHED:
            self._allowed.clear()
        self._allowed.add(uri)
        return True

    def includes(self, other: Right) -> bool:
        """Return whether this permission allows every URI that the permission `other` allows.

        The check is conservative: it may return False if a pattern of `other` is covered only by several patterns
        together.
        """
        return all(pattern in self.patterns or self.covers(pattern) for pattern in other.patterns)

    def overlaps(self, uri: str) -> bool:
        """Return whether this permission allows at least one URI that the URI or pattern `uri` matches."""
        return _is_valid(uri) and any(pattern.intersects(compile_pattern(uri)) for pattern in self._compiled)

    def narrow(self, uri: str) -> str:
        """Return the part of the subscription pattern `uri` that this permission allows, as a pattern.

        For example, a permission for `/plant/a/**` narrows `/plant/**` to `/plant/a/**`. `uri` is returned unchanged
        unless exactly one allowed pattern overlaps it, and that pattern lies entirely within it.
        """
        overlapping = [pattern for pattern in self.patterns if matches(pattern, uri)]
        return overlapping[0] if len(overlapping) == 1 and compile_pattern(uri).covers(overlapping[0]) else uri

    @cached_property
    def _compiled(self) -> tuple[Pattern, ...]:
        return tuple(map(Pattern, self.patterns))

    @cached_property
    def _prefixes(self) -> tuple[str, ...]:
        return tuple(map(literal_prefix, self.patterns))


def _is_valid(uri: str) -> bool:
    return uri_error(uri, MAX_LENGTH) is None


@dataclass(slots=True)
class Device:
    """A device that may connect to a node: its name, its credentials and its permissions.

    A device authenticates either with its own key, or by connecting from one of its `networks`.
    """

    name: str
    publish: Right = field(default_factory=Right)
    subscribe: Right = field(default_factory=Right)
    key: bytes = field(default=b"", repr=False)
    networks: tuple[IPv4Network | IPv6Network, ...] = field(default=(), compare=False)
    """The IP networks from which the device may connect without a key.

    If they are changed, an existing session continues as long as its address is in one of the new networks.
    """
    key_id: int = field(default=0, compare=False)
    """The ID of the key with which the device last signed a datagram. The node signs its replies with that ID."""

    @property
    def peer_id(self) -> bytes:
        """The peer ID that this device must use if it authenticates with a key. It is the device's name as bytes."""
        return self.name.encode()

    def has_rights_of(self, other: Device) -> bool:
        """Return whether this device may publish and subscribe to everything that the device `other` may.

        The check is conservative, and may return False if it cannot prove that.
        """
        return self.publish.includes(other.publish) and self.subscribe.includes(other.subscribe)

    def may_know(self, uri: str) -> bool:
        """Return whether a URI or pattern overlaps anything that the device may publish or subscribe to."""
        return self.publish.overlaps(uri) or self.subscribe.overlaps(uri)
