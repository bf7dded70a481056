"""The types of the protocol's messages and declarations, as tuples that mirror the wire format.

Sequence numbers wrap around as on the wire, and leases are in units of 100 ms. Each message with a sequence number also
has a field for its channel (conduit). A resource ID, which stands for a URI, is 0 or greater. A selection ID, which
stands for a URI pattern, is stored as `~number` and is therefore negative.

The zhe C library supports only part of the protocol. It does not know liveliness tokens. It answers UNSUPPORTED to
selections, to bindings (aliases for IDs), and to subscription modes other than push. It ends the session if it gets any
`ExtensionMessage`.

The protocol specification names most extension messages. However, it does not define the content of QUERY and
CONDUIT_CLOSE, and has no REPLY message, so Forebay defines those itself.
"""

from enum import IntEnum, IntFlag
from typing import NamedTuple

VERSION = 1
"""Protocol version sent in OPEN."""
LEASE_UNIT = 0.1
"""Seconds per lease unit."""
MAX_PEER_ID = 16
"""Maximum length of a peer ID in bytes. The minimum is 1."""
MAX_NACK_BITS = 32
"""Number of significant bits in the retransmission bitmap of an acknowledgement (ACKNACK)."""
MAX_HELD_RANGES = 32
"""Maximum number of ranges of received samples in a selective acknowledgement (SACK)."""
MAX_DISCARDED_RANGES = 32
"""Maximum number of ranges of discarded samples in a DISCARD message."""

type Properties = tuple[tuple[int, bytes], ...]
"""The optional fields of a message or declaration, as pairs of property ID and value.

The protocol defines the even IDs, and vendors define the odd ones.
"""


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
    """The declaring device has no permission for this declaration.

    This status is a Forebay extension.
    """


class Period(NamedTuple):
    """The schedule of a periodic subscription, in milliseconds.

    Samples are delivered during time windows of length `duration`. The first window starts at `origin`, and another one
    starts every `period`.
    """

    origin: int
    """Milliseconds from the declaration of a periodic subscription until its first delivery window opens."""
    period: int
    """Time between the starts of two windows, in milliseconds."""
    duration: int
    """Milliseconds for which samples may be delivered in each period. 0 means for the whole period."""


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
    """The delivery mode, as a `SubscriptionMode`."""
    period: Period | None = None
    """The schedule of a periodic mode. None is encoded as zeros."""
    properties: Properties = ()


class SelectionDeclaration(NamedTuple):
    """Declares a selection: a numeric ID, `sid`, that stands for the URI pattern `query`."""

    sid: int
    query: str
    globally: bool = False
    """Whether the ID is valid for all nodes."""
    properties: Properties = ()


class BindingDeclaration(NamedTuple):
    """Declares `new` as an additional numeric ID for the URI or pattern that the ID `old` stands for."""

    old: int
    new: int
    globally: bool = False
    """Whether the new ID is valid for all nodes."""


class Commit(NamedTuple):
    """Ends a transaction, which succeeds or fails as a whole. It is the last declaration of its message."""

    commit_id: int
    """The ID of the transaction, 0 to 255."""


class Result(NamedTuple):
    """Reply to a `Commit`."""

    commit_id: int
    status: int
    """The outcome of the transaction, as a `ResultStatus` from 0 to 254."""
    rid: int | None = None
    """The ID of the resource or URI pattern whose declaration failed, or None if the status is OK."""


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


type Declaration = (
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
    """The roles of the nodes that the sender is looking for, as bits of `Role`."""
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
    """The peer ID of the node that wants to open the session, 1 to 16 bytes."""
    lease: int
    """The session timeout: for how long peers consider the sender alive after its last datagram.

    The unit is 100 ms. 0 means that the session never times out.
    """
    locators: tuple[str, ...] = ()
    properties: Properties = ()


class Accept(NamedTuple):
    """Reply to an OPEN that establishes the session."""

    opener: bytes
    """Peer ID of the node that sent the OPEN."""
    accepter: bytes
    """Peer id of the sender."""
    lease: int
    """The session timeout: for how long peers consider the sender alive after its last datagram.

    The unit is 100 ms. 0 means that the session never times out.
    """
    properties: Properties = ()


class Close(NamedTuple):
    """Closes or refuses a session."""

    peer_id: bytes
    """The sender's ID."""
    reason: int
    """Why the session is closed: a `CloseReason` or a vendor's code."""


class KeepAlive(NamedTuple):
    """KEEPALIVE: tells peers that an idle sender is still alive, so that its session does not time out."""

    peer_id: bytes


class Synch(NamedTuple):
    """SYNCH: tells the receiver the sender's next sequence number, and how many samples can be retransmitted."""

    conduit: int
    reliable: bool
    s: bool
    """Requests an immediate acknowledgement."""
    number: int
    """Sequence number of the next sample to be sent."""
    unacked: int | None = None
    """Number of samples directly before `number` that the sender still has, and so can retransmit.

    None means the same as 0.
    """


class AckNack(NamedTuple):
    """Cumulative acknowledgement of a reliable channel, with an optional retransmission request."""

    conduit: int
    number: int
    """First sequence number not received."""
    mask: int | None = None
    """The samples that the receiver asks to have retransmitted, or None if it asks for none.

    Any value requests the sequence number `number`. Each set bit i also requests `number + 1 + i`.
    """


class SelectiveAck(NamedTuple):
    """SACK: a cumulative acknowledgement that also lists the later samples that have arrived. Forebay extension."""

    conduit: int
    number: int
    """The sequence number of the first sample that has not been delivered to subscribers.

    The fields `announced` and `held` are offsets from this number.
    """
    paused: bool = False
    """Whether the sender must pause.

    It must while a subscriber is refusing the sample with the sequence number `number`.
    """
    announced: int = 0
    """Number of samples, counted from `number`, that the receiver knows to have been sent.

    It is set only in a reply to the sender's status message (SYNCH). The sender treats those of the samples that the
    receiver has not acknowledged as lost.
    """
    held: tuple[tuple[int, int], ...] = ()
    """The samples that the receiver has buffered, as ascending (start, end) ranges that exclude the end.

    The values are offsets from the sequence number `number`. Unless the sender is paused, a range from 0 has the
    samples that a subscriber is storing.
    """


class DiscardAck(NamedTuple):
    """An acknowledgement that also lists the acknowledged samples which no subscriber received.

    This DISCARD message is a Forebay extension.
    """

    ack: AckNack | SelectiveAck
    ranges: tuple[tuple[int, int], ...]
    """The ranges of discarded samples, in ascending order, as (start, end) pairs that exclude the end.

    The values are offsets from the sequence number in `ack`. They count backward from it, so none is positive.
    """
    is_loss: bool = False
    """Whether the samples were discarded because their subscriber is shutting down.

    The sender counts them as lost if that is true of all their subscribers.
    """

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
    """The numeric ID that the sample is sent under. It stands for a URI or a URI pattern.

    If `prid` is None, this is the published resource. Otherwise it is the ID that the receiver has subscribed to.
    """
    prid: int | None
    """The ID of the resource that was published, or None if that is `rid`.

    The special value 0 marks the end of the samples that are sent in reply to a PULL, or of a replayed history.
    """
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
    """Whether the declarations take effect at once, rather than as part of a transaction.

    If the receiver then refuses one of them, it may close the session.
    """
    number: int
    declarations: tuple[Declaration, ...]

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True


class Ping(NamedTuple):
    """Requests a PONG, to measure the round-trip time."""

    hash: int
    """A number below 2^16 that the PONG repeats."""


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
    """For each sample, the ID of the resource that was published; None if that is `rid` for all samples."""
    payloads: tuple[bytes, ...]


class Pull(NamedTuple):
    """Requests the samples that are buffered for a pull subscriber."""

    conduit: int
    s: bool
    final: bool
    """Whether the subscriber will pull no more. The publishing node then discards the samples buffered for it."""
    number: int
    rid: int
    limit: int | None = None
    """Maximum number of samples."""

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True


class Query(NamedTuple):
    """QUERY: a request that the receiver passes to its query handlers which match `uri`."""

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
    """Whether this is the sending node's last message for the query.

    Such a message carries no result. Its payload is empty or an error message.
    """
    number: int
    query: int
    """ID chosen by the requester."""
    uri: str
    """The URI of the resource that this reply is about. It is empty in the final reply."""
    payload: bytes

    @property
    def reliable(self) -> bool:
        """Always True, because a reply to a query is always sent on the reliable channel."""
        return True


class ConduitClose(NamedTuple):
    """CONDUIT_CLOSE: tells the receiver that the sender will send nothing more on this channel (conduit)."""

    conduit: int
    s: bool
    number: int

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True


class Migrate(NamedTuple):
    """MIGRATE: the sender moves its samples from the channel `old` to the channel `conduit`."""

    conduit: int
    number: int
    old: int
    """The number of the channel that the sender's samples are moving away from."""
    rid: int | None
    """The ID of the resource or URI pattern whose samples move to the new channel.

    If it is None, all samples move, and the old channel is closed.
    """
    reliable_next: int
    """The sequence number that the next reliable message on the old channel would have had.

    The receiver accepts the move only after it has received all messages before that number.
    """
    unreliable_next: int
    """The sequence number that the next unreliable message on the old channel would have had."""

    @property
    def reliable(self) -> bool:
        """Always True: this message is only sent reliably."""
        return True

    @property
    def s(self) -> bool:
        """Whether the message requests an immediate acknowledgement, which is always False.

        In a MIGRATE message, the header bit for that request has another meaning.
        """
        return False


MIN_RUN_CHUNK_BYTES = 64
"""Minimum fragment size in a multi-fragment message. It limits the work that one datagram can cause."""


class FragmentRun(NamedTuple):
    """Consecutive reliable fragments of one sample, under one header. Each still has its own sequence number."""

    base: int
    total: int
    """Number of fragments in the whole sample."""
    chunk_size: int
    """Payload size of each fragment. The last may be smaller."""
    chunks: Data | WriteData
    """A sample message that carries this run of fragments.

    Its sequence number is that of the run's first fragment. Its payload is the concatenation of the fragments'
    payloads.
    """

    @property
    def conduit(self) -> int:
        """The conduit that carries the run."""
        return self.chunks.conduit

    @property
    def reliable(self) -> bool:
        """Whether the fragments are sent reliably. A message with several unreliable fragments is invalid."""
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
        """The number of fragments that this message contains."""
        return -(-len(self.chunks.payload) // self.chunk_size)

    def fragment(self, index: int, mask: int) -> Fragment:
        """Return this message's fragment at `index` as a separate `Fragment`. Sequence numbers wrap at `mask`."""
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
    """A sample message whose payload is just this fragment's piece of the whole sample."""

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


type ExtensionMessage = BatchData | Pull | Query | Reply | ConduitClose | Migrate | Fragment
"""The message types that have one sequence number and require a negotiated protocol extension."""
type SessionMessage = Scout | Hello | Open | Accept | Close | KeepAlive | Ping | Pong
"""The message types that manage a session, and so have no channel."""
type NumberedMessage = Data | WriteData | Declare | ExtensionMessage
"""Messages with a sequence number. Each has `conduit`, `reliable`, `s` and `number`."""
Acknowledgement = AckNack | SelectiveAck | DiscardAck
type Message = SessionMessage | Synch | Acknowledgement | NumberedMessage | FragmentRun


class Malformed(NamedTuple):
    """A decoding error."""

    offset: int
    """Offset in the datagram of the malformed message."""
    reason: str
    """Description of the error, including the offending value."""
