"""Settings for peer discovery and sessions."""

from collections.abc import Hashable
from dataclasses import dataclass
from math import ceil, inf
from random import Random

from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.session.identity import INCARNATION_BITS
from forebay.protocols.conduit.wire.extras import NO_EXTRAS, Extras
from forebay.protocols.conduit.wire.messages import LEASE_UNIT, MAX_PEER_ID, Properties, Role

KEEPALIVES_PER_LEASE = 4


@dataclass(frozen=True)
class SessionSettings:
    """Discovery and session settings of a node. Times are in seconds."""

    peer_id: bytes
    """This node's ID, 1 to 16 bytes.

    Peers must be able to notice a restart. So either use a new ID for each start, or increase `incarnation`.
    """
    incarnation: int = 0
    """A number from 0 to 2^32 - 1 that increases with each start of a node with this ID."""
    lease: float = 5.0
    """Seconds for which peers consider this node alive after its last datagram. 0 means forever."""
    role: Role = Role.PEER
    """The role that this node advertises."""
    seeks: Role = Role.PEER | Role.BROKER
    """The roles that this node's discovery messages (SCOUT) look for in other nodes."""
    scout_interval: float = 3.0
    """Time between SCOUTs; infinity disables scouting."""
    scout_count: int = 0
    """Number of SCOUTs to send; 0 is unlimited."""
    static_peers: tuple[Hashable, ...] = ()
    """The addresses of configured peers, to which discovery messages are sent by unicast.

    They are contacted in addition to the multicast group.
    """
    open_interval: float = 1.0
    """Time between OPENs to a peer that does not reply."""
    open_tries: int = 5
    """Number of unanswered OPENs after which a peer is dropped."""
    max_peers: int = 256
    """Maximum number of peers. Further ones are refused."""
    locators: tuple[str, ...] = ()
    """Addresses advertised in HELLO and OPEN."""
    properties: Properties = ((12, b"\x02\x03"),)
    """Additional properties to send in the handshake messages OPEN and ACCEPT.

    The default is what the zhe C library sends.
    """
    extras: Extras = NO_EXTRAS
    """Extensions offered to other Forebay nodes."""
    extended: bool = True
    """Whether to identify each session by a number in the handshake messages, which is a Forebay extension.

    A peer can then recognize a delayed duplicate of an OPEN message, which would otherwise end the current session.
    """
    resume_period: float = 0.0
    """Seconds for which a session is kept after its lease has expired, so that it can still resume.

    This applies only to sessions with Forebay nodes. 0 disables resumption.
    """
    group: str = ""
    """Name of this node's multicast group, or empty."""
    all_declarations: bool = True
    """Whether to ask peers to announce all of their resources, publishers and subscribers.

    If False, peers outside the multicast group announce only the ones that concern this node.
    """
    contacted_only: bool = False
    """Whether to ignore datagrams from nodes that this node has not contacted; see `SessionManager.admits`."""

    def __post_init__(self) -> None:
        if not 1 <= len(self.peer_id) <= MAX_PEER_ID:
            raise SettingError(f"peer_id is {len(self.peer_id)} bytes long: must be between 1 and {MAX_PEER_ID}")
        if not 0 <= self.incarnation < 1 << INCARNATION_BITS:
            raise SettingError(
                f"incarnation is {self.incarnation}: must be between 0 and {(1 << INCARNATION_BITS) - 1}"
            )
        if self.lease < 0:
            raise SettingError(f"lease is {self.lease}: must be positive, or 0 for no expiry")
        if not 0 <= self.resume_period < inf:
            raise SettingError(
                f"resume_period is {self.resume_period}: must be finite and positive, or 0 to disable it"
            )
        for name in ("scout_interval", "open_interval", "open_tries", "max_peers"):
            if getattr(self, name) <= 0:
                raise SettingError(f"{name} is {getattr(self, name)}: must be greater than 0")

    def first_session(self, random: Random) -> int:
        """Return the starting value from which this node's session numbers count up.

        The high bits are `incarnation`, which identifies this start of the node. The low bits are random, but within
        the lower half of their range, to leave room for counting.
        """
        return self.incarnation << INCARNATION_BITS | random.getrandbits(INCARNATION_BITS - 1)

    @property
    def lease_units(self) -> int:
        """The `lease` setting as it is sent to peers: in units of `LEASE_UNIT` seconds, rounded up."""
        return ceil(self.lease / LEASE_UNIT - 1e-9)

    @property
    def keepalive_interval(self) -> float:
        """Seconds after which a peer that has been sent nothing is sent a keepalive; infinity if `lease` is 0."""
        return self.lease_units * LEASE_UNIT / KEEPALIVES_PER_LEASE or inf


def lease_seconds(units: int) -> float:
    """Convert a session timeout (lease) from the units of `LEASE_UNIT` used in messages to seconds.

    A lease of 0 never expires, and gives infinity.
    """
    return units * LEASE_UNIT or inf
