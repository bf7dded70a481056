"""Every message as a tuple, as it lies on the wire: numbers are not extended, leases are in units of 100 ms.

A numbered message says which conduit carries it. The id of a resource is 0 or more; the id of a selection is the
complement of its number (`~number`), so always below 0.
"""

from __future__ import annotations

from enum import IntEnum, IntFlag
from typing import NamedTuple, TypeAlias

VERSION = 1
"""Of the protocol, as OPEN tells it."""
LEASE_UNIT = 0.1
"""Seconds that one unit of a lease is."""
MAX_PEER_ID = 16
"""Octets of the longest peer id; the shortest has 1."""
MAX_NACK_BITS = 32
"""Bits of an ACKNACK's mask that are looked at."""

Properties: TypeAlias = tuple[tuple[int, bytes], ...]
"""Ids and values; even ids are the protocol's, odd ones a vendor's."""


class Role(IntFlag):
    """What a node is: bits of the mask of SCOUT and HELLO."""

    BROKER = 1
    DURABILITY = 2
    PEER = 4
    CLIENT = 8


class CloseReason(IntEnum):
    """Why a session ends or was refused; 64 to 254 are a vendor's own."""

    OK = 0
    BAD_AUTHENTICATION = 1
    PROTOCOL = 2
    NO_RESOURCES = 3
    NUMBER_LENGTH = 4
    PARAMETER = 5
    INCOMPATIBLE_DECLARATION = 6
    ERROR = 255


class SubscriptionMode(IntEnum):
    """How a subscriber gets its samples."""

    PUSH = 1
    PULL = 2
    PERIODIC_PUSH = 3
    PERIODIC_PULL = 4
    PUSH_AND_PULL = 5


PERIODIC = frozenset({SubscriptionMode.PERIODIC_PUSH, SubscriptionMode.PERIODIC_PULL})
"""Modes that a period goes with."""


class ResultStatus(IntEnum):
    """What became of a transaction."""

    OK = 0
    NO_SPACE = 1
    CONFLICT = 2
    TRANSACTION_SIZE = 3
    AGAIN = 4
    INVALID = 5
    UNSUPPORTED = 6
    OTHER = 7


class Period(NamedTuple):
    """When a periodic subscription gets or may pull samples: from origin + n * period on, for a duration."""

    origin: int
    """Milliseconds."""
    period: int
    """Milliseconds."""
    duration: int
    """Milliseconds, below the period."""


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
    """The sender wants samples of this resource or selection."""

    rid: int
    mode: int = SubscriptionMode.PUSH
    """A `SubscriptionMode`."""
    period: Period | None = None
    """With the periodic modes, and with them alone; absent it is sent as zeros."""
    properties: Properties = ()


class SelectionDeclaration(NamedTuple):
    """Binds a selection id to a query."""

    sid: int
    query: str
    globally: bool = False
    """The id is valid for all nodes."""
    properties: Properties = ()


class BindingDeclaration(NamedTuple):
    """Gives a selection another id."""

    old: int
    new: int
    globally: bool = False
    """The new id is valid for all nodes."""


class Commit(NamedTuple):
    """Ends a transaction: all since the last one succeed, or none; the last of its list."""

    commit_id: int
    """0 to 255."""


class Result(NamedTuple):
    """Answer to a commit."""

    commit_id: int
    status: int
    """A `ResultStatus`, 0 to 254."""
    rid: int | None = None
    """The resource or selection that failed; with every status but OK."""


class ForgetResource(NamedTuple):
    """As far as the sender is concerned the resource may go."""

    rid: int


class ForgetPublisher(NamedTuple):
    """The sender publishes this no more."""

    rid: int


class ForgetSubscriber(NamedTuple):
    """The sender wants this no more."""

    rid: int


class ForgetSelection(NamedTuple):
    """The sender uses this selection no more."""

    sid: int


class TokenDeclaration(NamedTuple):
    """A liveliness token: lives as long as the sender's session does. For our own nodes alone."""

    token: int
    """The sender's own id of it."""
    uri: str


class ForgetToken(NamedTuple):
    """The token lives no more. For our own nodes alone."""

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
    """Who is there? Sent to all."""

    mask: int
    """Of which roles, as bits of `Role`."""
    properties: Properties = ()


class Hello(NamedTuple):
    """Answer to a SCOUT."""

    mask: int
    """The sender's roles, as bits of `Role`."""
    locators: tuple[str, ...] = ()
    """Where it is reached beside its source address."""
    properties: Properties = ()


class Open(NamedTuple):
    """Asks for a session."""

    version: int
    peer_id: bytes
    """Of the sender; 1 to 16 octets."""
    lease: int
    """How long it counts as alive after its last datagram, in 100 ms; 0 for ever."""
    locators: tuple[str, ...] = ()
    properties: Properties = ()


class Accept(NamedTuple):
    """Answer to an OPEN: the session is established."""

    opener: bytes
    """Peer id of who sent the OPEN."""
    accepter: bytes
    """Peer id of the sender."""
    lease: int
    """The sender's, in 100 ms; 0 for ever."""
    properties: Properties = ()


class Close(NamedTuple):
    """Ends a session, or refuses one."""

    peer_id: bytes
    """Of the sender."""
    reason: int
    """A `CloseReason` or a vendor's code."""


class KeepAlive(NamedTuple):
    """Renews the sender's lease when it had nothing else to say."""

    peer_id: bytes


class Synch(NamedTuple):
    """Where a channel of a conduit stands at its sender."""

    conduit: int
    reliable: bool
    s: bool
    """Acknowledge at once."""
    number: int
    """Of the next sample to be sent."""
    unacked: int | None = None
    """So many before it can be sent again; none when absent."""


class AckNack(NamedTuple):
    """What came over a reliable channel, and what is missed."""

    conduit: int
    number: int
    """The first that was not received: all before it were."""
    mask: int | None = None
    """Absent: nothing is asked for. Else `number` is, and number + 1 + i for each bit i."""


class Data(NamedTuple):
    """SDATA: one sample of a resource or selection that was declared."""

    conduit: int
    reliable: bool
    s: bool
    number: int
    rid: int
    """The resource or selection that matched."""
    prid: int | None
    """The resource that was written, where it is another one; 0 ends the answer to a PULL."""
    payload: bytes


class WriteData(NamedTuple):
    """WDATA: one sample of a resource that is named by its URI."""

    conduit: int
    reliable: bool
    s: bool
    number: int
    uri: str
    payload: bytes


class Declare(NamedTuple):
    """Declarations; always of the reliable channel."""

    conduit: int
    s: bool
    committed: bool
    """No transaction: the receiver closes the session if it can't take one of them."""
    number: int
    declarations: tuple[Declaration, ...]

    @property
    def reliable(self) -> bool:
        """Always."""
        return True


class Ping(NamedTuple):
    """Asks for a PONG, to measure the round trip."""

    hash: int
    """Below 2^16."""


class Pong(NamedTuple):
    """Answer to a PING."""

    hash: int


class BatchData(NamedTuple):
    """BDATA: samples of one resource or selection under one number."""

    conduit: int
    reliable: bool
    s: bool
    number: int
    rid: int
    prids: tuple[int, ...] | None
    """The resource of each sample, where they are others."""
    payloads: tuple[bytes, ...]


class Pull(NamedTuple):
    """Asks for samples that are kept for a subscriber that pulls."""

    conduit: int
    s: bool
    final: bool
    """It will pull no more."""
    number: int
    rid: int
    limit: int | None = None
    """At most so many."""

    @property
    def reliable(self) -> bool:
        """Always."""
        return True


class Query(NamedTuple):
    """Asks whoever answers for matching resources; the protocol names it, and leaves its body open."""

    conduit: int
    s: bool
    number: int
    query: int
    """The asker's own id of it."""
    uri: str
    """A resource or a pattern."""
    payload: bytes
    """For those who answer."""

    @property
    def reliable(self) -> bool:
        """Always."""
        return True


class Reply(NamedTuple):
    """One answer to a query."""

    conduit: int
    s: bool
    final: bool
    """The last one of this node; it holds no answer itself, its payload is empty or says why there is none."""
    number: int
    query: int
    """The asker's id of it."""
    uri: str
    """The resource; empty in the final one."""
    payload: bytes

    @property
    def reliable(self) -> bool:
        """Always."""
        return True


class ConduitClose(NamedTuple):
    """The sender's last message on this conduit."""

    conduit: int
    s: bool
    number: int

    @property
    def reliable(self) -> bool:
        """Always."""
        return True


class Migrate(NamedTuple):
    """What went over another conduit comes over this one from now on."""

    conduit: int
    number: int
    old: int
    """The conduit that it comes from."""
    rid: int | None
    """The resource or selection that moves; all of them when absent, and the old conduit is then closed."""
    reliable_next: int
    """The number after the last one that went over the old conduit's reliable channel."""
    unreliable_next: int
    """The same of its unreliable channel."""

    @property
    def reliable(self) -> bool:
        """Always."""
        return True

    @property
    def s(self) -> bool:
        """Never: its bit has another meaning here."""
        return False


class Fragment(NamedTuple):
    """A piece of a sample too large for one datagram; each piece is a message of its own number."""

    base: int
    """Number of the first piece; the others follow it without a gap."""
    total: int
    """In all, at least 2."""
    chunk: Data | WriteData
    """The sample, with this piece of its payload."""

    @property
    def conduit(self) -> int:
        """The conduit that carries it."""
        return self.chunk.conduit

    @property
    def reliable(self) -> bool:
        """Whether it goes over the reliable channel."""
        return self.chunk.reliable

    @property
    def s(self) -> bool:
        """Acknowledge at once."""
        return self.chunk.s

    @property
    def number(self) -> int:
        """Its own."""
        return self.chunk.number


ExtensionMessage: TypeAlias = BatchData | Pull | Query | Reply | ConduitClose | Migrate | Fragment
"""For peers alone with whom the extras were agreed."""
SessionMessage: TypeAlias = Scout | Hello | Open | Accept | Close | KeepAlive | Ping | Pong
"""Belongs to no conduit."""
NumberedMessage: TypeAlias = Data | WriteData | Declare | ExtensionMessage
"""Has a number of a channel of a conduit; each has `conduit`, `reliable`, `s` and `number`."""
Message: TypeAlias = SessionMessage | Synch | AckNack | NumberedMessage


class Malformed(NamedTuple):
    """Why the rest of a datagram could not be read."""

    offset: int
    """Where in the datagram the message begins that is at fault."""
    reason: str
    """For people: what is wrong, with the value."""
