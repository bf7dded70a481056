"""Message and declaration types, as tuples that mirror the wire format.

Sequence numbers are wrapped and leases are in units of 100 ms. A numbered message names the conduit that carries it. A
resource ID is 0 or greater; a selection ID is the complement of its number (`~number`), so it is negative.

zhe knows every declaration except liveliness tokens, but answers UNSUPPORTED to selections, bindings and subscription
modes other than push. It resets the session on any `ExtensionMessage`. The protocol names most of those messages, but
leaves the bodies of QUERY and CONDUIT_CLOSE undefined and has no REPLY.
"""

from __future__ import annotations

from enum import IntEnum, IntFlag
from typing import NamedTuple, TypeAlias

VERSION = 1
"""Protocol version sent in OPEN."""
LEASE_UNIT = 0.1
"""Seconds per lease unit."""
MAX_PEER_ID = 16
"""Maximum length of a peer ID in bytes. The minimum is 1."""
MAX_NACK_BITS = 32
"""Number of significant bits in an ACKNACK mask."""
MAX_HELD_RANGES = 32
"""Maximum number of ranges in a SACK."""
MAX_DISCARDED_RANGES = 32
"""Maximum number of ranges in a DISCARD."""

Properties: TypeAlias = tuple[tuple[int, bytes], ...]
"""Pairs of ID and value. Even IDs belong to the protocol, odd IDs to vendors."""


class Role(IntFlag):
    """Node roles: the bits of the SCOUT and HELLO mask."""

    BROKER = 1
    DURABILITY = 2
    PEER = 4
    CLIENT = 8


class CloseReason(IntEnum):
    """Reason for closing or refusing a session. Codes 64 to 254 are vendor-specific."""

    OK = 0
    BAD_AUTHENTICATION = 1
    PROTOCOL = 2
    NO_RESOURCES = 3
    NUMBER_LENGTH = 4
    PARAMETER = 5
    INCOMPATIBLE_DECLARATION = 6
    ERROR = 255


class SubscriptionMode(IntEnum):
    """Delivery mode of a subscription."""

    PUSH = 1
    PULL = 2
    PERIODIC_PUSH = 3
    PERIODIC_PULL = 4
    PUSH_AND_PULL = 5


PERIODIC = frozenset({SubscriptionMode.PERIODIC_PUSH, SubscriptionMode.PERIODIC_PULL})
"""Modes that require a `Period`."""


class ResultStatus(IntEnum):
    """Outcome of a declaration transaction."""

    OK = 0
    NO_SPACE = 1
    CONFLICT = 2
    TRANSACTION_SIZE = 3
    AGAIN = 4
    INVALID = 5
    UNSUPPORTED = 6
    OTHER = 7
    FORBIDDEN = 64
    """It is outside the rights of the device. Forebay extension; releases before 0.10.0 read it as OTHER."""


class Period(NamedTuple):
    """Schedule of a periodic subscription: it is open for `duration`, starting at each origin + n * period."""

    origin: int
    """Milliseconds."""
    period: int
    """Milliseconds."""
    duration: int
    """Milliseconds; less than the period."""


class ResourceDeclaration(NamedTuple):
    """Binds a resource id to a URI or a pattern."""

    rid: int
    uri: str
    properties: Properties = ()


class PublisherDeclaration(NamedTuple):
    """The sender publishes this resource or selection."""

    rid: int
    properties: Properties = ()


class SubscriberDeclaration(NamedTuple):
    """The sender subscribes to this resource or selection."""

    rid: int
    mode: int = SubscriptionMode.PUSH
    """A `SubscriptionMode`."""
    period: Period | None = None
    """Only for the periodic modes. None is encoded as zeros."""
    properties: Properties = ()


class SelectionDeclaration(NamedTuple):
    """Binds a selection id to a query."""

    sid: int
    query: str
    globally: bool = False
    """The id is valid for all nodes."""
    properties: Properties = ()


class BindingDeclaration(NamedTuple):
    """Binds an additional ID to a selection."""

    old: int
    new: int
    globally: bool = False
    """The new id is valid for all nodes."""


class Commit(NamedTuple):
    """Ends a transaction, which succeeds or fails as a whole. It is the last declaration of its message."""

    commit_id: int
    """0 to 255."""


class Result(NamedTuple):
    """Reply to a `Commit`."""

    commit_id: int
    status: int
    """A `ResultStatus`, 0 to 254."""
    rid: int | None = None
    """The resource or selection that failed. Present unless the status is OK."""


class ForgetResource(NamedTuple):
    """Withdraws the sender's declaration of a resource."""

    rid: int


class ForgetPublisher(NamedTuple):
    """Withdraws a publisher."""

    rid: int


class ForgetSubscriber(NamedTuple):
    """Withdraws a subscription."""

    rid: int


class ForgetSelection(NamedTuple):
    """Withdraws a selection."""

    sid: int


class TokenDeclaration(NamedTuple):
    """Declares a liveliness token, which lasts no longer than the sender's session. Forebay extension."""

    token: int
    """ID chosen by the sender."""
    uri: str


class ForgetToken(NamedTuple):
    """Withdraws a liveliness token. Forebay extension."""

    token: int


Declaration: TypeAlias = (
    ResourceDeclaration
    | PublisherDeclaration
    | SubscriberDeclaration
    | SelectionDeclaration
    | BindingDeclaration
    | Commit
    | Result
    | ForgetResource
    | ForgetPublisher
    | ForgetSubscriber
    | ForgetSelection
    | TokenDeclaration
    | ForgetToken
)


class Scout(NamedTuple):
    """Discovery request."""

    mask: int
    """Roles sought, as `Role` bits."""
    properties: Properties = ()


class Hello(NamedTuple):
    """Reply to a SCOUT."""

    mask: int
    """The sender's roles, as bits of `Role`."""
    locators: tuple[str, ...] = ()
    """Addresses of the sender in addition to the datagram's source."""
    properties: Properties = ()


class Open(NamedTuple):
    """Request to open a session."""

    version: int
    peer_id: bytes
    """The sender's ID, 1 to 16 bytes."""
    lease: int
    """Time that the sender counts as alive after its last datagram, in units of 100 ms; 0 never expires."""
    locators: tuple[str, ...] = ()
    properties: Properties = ()


class Accept(NamedTuple):
    """Reply to an OPEN that establishes the session."""

    opener: bytes
    """Peer ID of the node that sent the OPEN."""
    accepter: bytes
    """Peer id of the sender."""
    lease: int
    """The sender's lease, in units of 100 ms; 0 never expires."""
    properties: Properties = ()


class Close(NamedTuple):
    """Closes or refuses a session."""

    peer_id: bytes
    """The sender's ID."""
    reason: int
    """A `CloseReason` or a vendor's code."""


class KeepAlive(NamedTuple):
    """Renews the lease of a sender that is otherwise idle."""

    peer_id: bytes


class Synch(NamedTuple):
    """The sender's position on one channel of a conduit."""

    conduit: int
    reliable: bool
    s: bool
    """Requests an immediate acknowledgement."""
    number: int
    """Sequence number of the next sample to be sent."""
    unacked: int | None = None
    """Number of preceding samples that can be retransmitted; None means none."""


class AckNack(NamedTuple):
    """Cumulative acknowledgement of a reliable channel, with an optional retransmission request."""

    conduit: int
    number: int
    """First sequence number not received."""
    mask: int | None = None
    """If present, requests `number`, and number + 1 + i for each set bit i."""


class SelectiveAck(NamedTuple):
    """SACK: a cumulative acknowledgement that also lists the later samples that have arrived. Forebay extension."""

    conduit: int
    number: int
    """First sequence number not delivered. The other fields are offsets from it."""
    paused: bool = False
    """A subscriber refuses the sample `number`, so the sender must hold back new ones."""
    announced: int = 0
    """In a reply to a SYNCH, the end of the samples known to be sent. Those that are not held are lost."""
    held: tuple[tuple[int, int], ...] = ()
    """Ascending ranges, each excluding its end, of the samples that the receiver has buffered."""


class DiscardAck(NamedTuple):
    """DISCARD: an acknowledgement, and the samples before it that no subscriber took. Forebay extension."""

    ack: AckNack | SelectiveAck
    ranges: tuple[tuple[int, int], ...]
    """Ascending ranges, each excluding its end, as negative offsets from the number of the acknowledgement."""
    is_loss: bool = False
    """Whether the samples were for a subscriber that is closing, so that they are lost if all others are too."""

    @property
    def conduit(self) -> int:
        """The conduit of the acknowledgement."""
        return self.ack.conduit


class Data(NamedTuple):
    """SDATA: one sample of a declared resource or selection."""

    conduit: int
    reliable: bool
    s: bool
    number: int
    rid: int
    """The resource or selection that matched."""
    prid: int | None
    """The resource that was written, if it differs from `rid`; 0 ends the reply to a PULL."""
    payload: bytes


class WriteData(NamedTuple):
    """WDATA: one sample of a resource identified by its URI."""

    conduit: int
    reliable: bool
    s: bool
    number: int
    uri: str
    payload: bytes


class Declare(NamedTuple):
    """A list of declarations, always sent on the reliable channel."""

    conduit: int
    s: bool
    committed: bool
    """Not part of a transaction: the receiver closes the session if it cannot accept a declaration."""
    number: int
    declarations: tuple[Declaration, ...]

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True


class Ping(NamedTuple):
    """Requests a PONG, to measure the round-trip time."""

    hash: int
    """Below 2^16."""


class Pong(NamedTuple):
    """Reply to a PING."""

    hash: int


class BatchData(NamedTuple):
    """BDATA: several samples of one resource or selection under one sequence number."""

    conduit: int
    reliable: bool
    s: bool
    number: int
    rid: int
    prids: tuple[int, ...] | None
    """The resource of each sample, if they differ from `rid`."""
    payloads: tuple[bytes, ...]


class Pull(NamedTuple):
    """Requests the samples that are buffered for a pull subscriber."""

    conduit: int
    s: bool
    final: bool
    """This is the subscriber's last pull."""
    number: int
    rid: int
    limit: int | None = None
    """Maximum number of samples."""

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True


class Query(NamedTuple):
    """A query to the handlers of matching resources."""

    conduit: int
    s: bool
    number: int
    query: int
    """ID chosen by the requester."""
    uri: str
    """A resource or a pattern."""
    payload: bytes
    """Opaque argument for the handlers."""

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True


class Reply(NamedTuple):
    """One reply to a query."""

    conduit: int
    s: bool
    final: bool
    """Ends this node's replies. The payload of a final reply is empty or an error message."""
    number: int
    query: int
    """ID chosen by the requester."""
    uri: str
    """The resource; empty in the final reply."""
    payload: bytes

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True


class ConduitClose(NamedTuple):
    """The sender's last message on this conduit."""

    conduit: int
    s: bool
    number: int

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True


class Migrate(NamedTuple):
    """Moves traffic from another conduit to this one."""

    conduit: int
    number: int
    old: int
    """The previous conduit."""
    rid: int | None
    """The resource or selection that moves. If None, all of them move and the old conduit is closed."""
    reliable_next: int
    """Next sequence number of the old conduit's reliable channel."""
    unreliable_next: int
    """Next sequence number of the old conduit's unreliable channel."""

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True

    @property
    def s(self) -> bool:
        """Always False: MIGRATE uses this bit for the I flag."""
        return False


MIN_RUN_CHUNK_BYTES = 64
"""Limits the number of fragments that a datagram can make its receiver handle."""


class FragmentRun(NamedTuple):
    """Consecutive reliable fragments of one sample, under one header. Each still has its own sequence number."""

    base: int
    total: int
    """These two are as in `Fragment`."""
    chunk_size: int
    """Payload size of each fragment. The last may be smaller."""
    chunks: Data | WriteData
    """The sample's message, with the number of the run's first fragment, and the payloads of all."""

    @property
    def conduit(self) -> int:
        """The conduit that carries the run."""
        return self.chunks.conduit

    @property
    def reliable(self) -> bool:
        """Whether it is on the reliable channel, as a valid run is."""
        return self.chunks.reliable

    @property
    def s(self) -> bool:
        """Whether it requests an acknowledgement."""
        return self.chunks.s

    @property
    def number(self) -> int:
        """The sequence number of its first fragment."""
        return self.chunks.number

    @property
    def length(self) -> int:
        """The number of fragments in the run."""
        return -(-len(self.chunks.payload) // self.chunk_size)

    def fragment(self, index: int, mask: int) -> Fragment:
        """Return one fragment of the run. Sequence numbers wrap at `mask`."""
        start = index * self.chunk_size
        payload = self.chunks.payload[start : start + self.chunk_size]
        chunk = self.chunks._replace(number=(self.number + index) & mask, payload=payload)
        return Fragment(self.base, self.total, chunk)


class Fragment(NamedTuple):
    """Part of a sample that is too large for one datagram. Each fragment has its own sequence number."""

    base: int
    """Sequence number of the first fragment. The others follow consecutively."""
    total: int
    """Number of fragments, at least 2."""
    chunk: Data | WriteData
    """The sample's message, with this fragment's part of the payload."""

    @property
    def conduit(self) -> int:
        """The conduit that carries the fragment."""
        return self.chunk.conduit

    @property
    def reliable(self) -> bool:
        """Whether the fragment is sent on the reliable channel."""
        return self.chunk.reliable

    @property
    def s(self) -> bool:
        """Whether an immediate acknowledgement is requested."""
        return self.chunk.s

    @property
    def number(self) -> int:
        """The fragment's own sequence number."""
        return self.chunk.number


ExtensionMessage: TypeAlias = BatchData | Pull | Query | Reply | ConduitClose | Migrate | Fragment
"""Messages that require negotiated extras."""
SessionMessage: TypeAlias = Scout | Hello | Open | Accept | Close | KeepAlive | Ping | Pong
"""Messages that do not belong to a conduit."""
NumberedMessage: TypeAlias = Data | WriteData | Declare | ExtensionMessage
"""Messages with a sequence number. Each has `conduit`, `reliable`, `s` and `number`."""
Acknowledgement: TypeAlias = AckNack | SelectiveAck | DiscardAck
Message: TypeAlias = SessionMessage | Synch | Acknowledgement | NumberedMessage | FragmentRun


class Malformed(NamedTuple):
    """A decoding error."""

    offset: int
    """Offset in the datagram of the malformed message."""
    reason: str
    """Description of the error, including the offending value."""
