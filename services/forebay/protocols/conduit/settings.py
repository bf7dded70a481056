"""Settings of the protocol core of a node."""

from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field, replace

from forebay.protocols.conduit.authenticator import Authentication
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.reliability.settings import HEADER_BYTES, ConduitSettings
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.wire.authentication import OVERHEAD
from forebay.protocols.conduit.wire.extras import Extra
from forebay.protocols.conduit.wire.locators import Locator

MAX_CONDUITS = 255
DECLARATION_BYTES = 48
"""Maximum size of a declaration, excluding its URI."""


@dataclass(frozen=True)
class NodeSettings:
    """Session, conduit and declaration settings of a node."""

    session: SessionSettings
    multicast: tuple[ConduitSettings, ...] = (ConduitSettings(), ConduitSettings())
    """The settings of the channels that send a sample to all its subscribers, by channel number.

    If the node has no multicast group, these channels send a separate copy to each subscribing peer.
    """
    unicast: ConduitSettings = field(default_factory=lambda: ConduitSettings(window_bytes=65536))
    """Settings of each peer's unicast conduit."""
    unicast_by_peer: Mapping[bytes, ConduitSettings] = field(default_factory=dict)
    """Channel settings for individual peers, by peer ID. They replace `unicast` for sending to those peers."""
    authentication: Authentication | None = None
    """The keys and settings for signing datagrams, or None to disable authentication.

    If set, datagrams without a valid signature are rejected, except those from devices that have no key.
    """
    loopback_only: bool = False
    """Whether datagrams are refused unless they come from a loopback address."""
    reassembly_bytes: int = 8 << 20
    """Maximum bytes of memory for reassembling one peer's fragmented samples. No such sample may be larger."""
    reassembly_seconds: float = 10.0
    """Seconds to wait for the next fragment of an unreliable sample before giving the sample up.

    The fragments of a reliable sample are awaited until the session ends.
    """
    conduits_in: int = 16
    """Maximum incoming conduits per peer. Messages on higher-numbered conduits are ignored."""
    group: Hashable = None
    """Multicast address. If None, multicast conduits send one copy to each subscriber."""
    declarations: DeclarationSettings = field(default_factory=DeclarationSettings)
    offload_replies: bool = False
    """Whether acknowledgements, retransmissions and PONGs are queued for the node's timer thread to send.

    If False, the code that receives datagrams sends these replies itself.
    """

    def __post_init__(self) -> None:
        conduits = [*self.multicast, self.unicast, *self.unicast_by_peer.values()]
        if len({conduit.number_bits for conduit in conduits}) != 1:
            raise SettingError("number_bits differs between conduits: use the same value for all conduits of a node")
        if not 1 <= len(self.multicast) <= MAX_CONDUITS:
            raise SettingError(f"multicast has {len(self.multicast)} conduits: must have between 1 and {MAX_CONDUITS}")
        header, mtu = HEADER_BYTES + self._auth_overhead, min(conduit.mtu for conduit in conduits)
        if mtu <= header:
            raise SettingError(f"mtu is {mtu}: must be greater than {header} bytes")
        if self.reassembly_bytes < self.largest_sample:
            minimum = f"largest_sample ({self.largest_sample})"
            raise SettingError(f"reassembly_bytes is {self.reassembly_bytes}: must be at least {minimum}")
        if self.reassembly_seconds <= 0:
            raise SettingError(f"reassembly_seconds is {self.reassembly_seconds}: must be greater than 0")

    @property
    def max_uri(self) -> int:
        """Maximum length of a URI that this node can declare.

        It is the configured limit, lowered if necessary so that a declaration fits into one datagram.
        """
        smallest = min(conduit.mtu for conduit in (self.unicast, *self.unicast_by_peer.values()))
        return max(1, min(self.declarations.max_uri, smallest - DECLARATION_BYTES - self._auth_overhead))

    @property
    def offering(self) -> SessionSettings:
        """The session settings, completed with the multicast group and the extensions that this node supports.

        This is what the node advertises to its peers.
        """
        extras = self.session.extras
        offered = extras.offered & ~(Extra.AUTHENTICATION | Extra.RESUMPTION)
        if self.authentication:
            offered |= Extra.AUTHENTICATION
        if self.session.resume_period and self.session.extended:
            offered |= Extra.RESUMPTION
        group, locators = "" if self.group is None else str(self.group), self.session.locators
        if isinstance(self.group, tuple):
            group = str(Locator("udp", *self.group))
            # zhe counts a peer's acknowledgements of multicast samples only if the peer names the group.
            locators = tuple(dict.fromkeys((*locators, group)))
        return replace(self.session, extras=extras._replace(offered=offered), group=group, locators=locators)

    @property
    def largest_sample(self) -> int:
        """Maximum size of a fragmented sample that this node accepts; 0 if fragmentation is disabled."""
        extras = self.session.extras
        return extras.largest_sample if Extra.FRAGMENTS in extras.offered else 0

    @property
    def _auth_overhead(self) -> int:
        return OVERHEAD if self.authentication else 0

    @property
    def number_bits(self) -> int:
        """Number of bits in a sequence number, as configured for the node's unicast channels."""
        return self.unicast.number_bits
