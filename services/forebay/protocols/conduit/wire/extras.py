"""Negotiation of the protocol extensions ("extras") that Forebay nodes use with each other.

A node lists its extensions in a property of the handshake messages OPEN and ACCEPT, so they are negotiated for each
session. The property has an odd ID, which marks it as vendor-specific, so the zhe C library ignores it. A peer that
omits the property gets the protocol without extensions.

The property's value starts with a magic byte and a version, because other vendors may use the same ID. Four
variable-length integers follow: the extensions as a bit mask, the number of bits in a sequence number, the maximum size
of a fragmented sample, and the number of multicast channels. Further bytes are reserved and ignored.

Two nodes can agree on 28-bit sequence numbers only if they have the same number of multicast channels. They then use 28
bits on their unicast channel. If they also use selective acknowledgements and do not communicate through a multicast
group, they use 28 bits on all channels. Any other channel uses the size that is common to all peers, which a standard
property of OPEN states.
"""

from enum import IntFlag
from typing import Final, NamedTuple

from forebay.protocols.conduit.wire.messages import (
    BatchData,
    BindingDeclaration,
    ConduitClose,
    Data,
    Declaration,
    Declare,
    DiscardAck,
    ForgetSelection,
    ForgetToken,
    Fragment,
    FragmentRun,
    Message,
    Migrate,
    Properties,
    Pull,
    Query,
    Reply,
    SelectionDeclaration,
    SelectiveAck,
    SubscriberDeclaration,
    SubscriptionMode,
    TokenDeclaration,
)
from forebay.protocols.conduit.wire.properties import DEFAULT_NUMBER_BITS, property_number, property_value
from forebay.protocols.conduit.wire.reader import Reader, UnreadableError
from forebay.protocols.conduit.wire.vle import vle

DURABLE: Final = 121
"""The ID of the property that marks a declared subscriber as durable.

Such a subscriber stores samples before they are acknowledged. The property has no value.
"""
EXTRAS: Final = 123
"""The ID of the handshake property that lists the protocol extensions which the sender offers."""
HISTORY: Final = 125
"""The ID of the property with which a new subscriber asks for past samples.

Its value is how many recent samples to send for each resource.
"""
UNICAST: Final = 127
"""The ID of the property that limits a declared resource to one subscriber. The property has no value."""
LONG_NUMBER_BITS: Final = 28
"""Sequence number width that Forebay nodes prefer."""

_MAGIC = b"\xfb\x01"
_NUMBER_BITS = frozenset({DEFAULT_NUMBER_BITS, LONG_NUMBER_BITS})


class Extra(IntFlag):
    """A negotiable protocol extension."""

    FRAGMENTS = 1
    """Support for samples that are larger than a datagram, which are sent in fragments."""
    AUTHENTICATION = 2
    """Support for datagrams that are signed with a message authentication code (MAC)."""
    HISTORY = 4
    """Replay of recent samples to late subscribers."""
    LIVELINESS = 8
    """Liveliness tokens."""
    QUERIES = 16
    """Support for queries and several related features.

    These are numeric IDs for URI patterns (selections), additional IDs (bindings), pull requests, batches of samples,
    and closing or switching channels.
    """
    SELECTIVE_ACKS = 32
    """Support for selective acknowledgements (SACK), and for transmit windows that grow.

    Both apply only to channels that lead to a single peer.
    """
    RESUMPTION = 64
    """Support for resuming a session after an outage, even if the peer's address has changed."""
    DISCARDS = 128
    """Support for telling a sender, in acknowledgements, which of its samples no subscriber received."""
    FRAGMENT_RUNS = 256
    """Support for sending many fragments of a large sample in one TCP frame, with a single header."""
    LOSSES = 512
    """Support for telling a sender, in acknowledgements, which samples the receiver dropped at shutdown."""


_KNOWN = Extra(sum(Extra))


class Extras(NamedTuple):
    """The extensions that a node offers, or that two nodes negotiated."""

    offered: Extra = Extra(0)
    number_bits: int = DEFAULT_NUMBER_BITS
    """Number of bits in a sequence number that the node offers, or that was negotiated: 14 or 28."""
    largest_sample: int = 0
    """Maximum size in bytes of a fragmented sample. After negotiation, the peer's limit."""
    conduits: int = 0
    """How many multicast channels a node has, or 0 if it has not stated that.

    After negotiation, this is the peer's value. The value is also the channel number of that node's unicast channel,
    which comes after its multicast channels.
    """


NO_EXTRAS: Final = Extras()
"""The negotiation result for a peer that supports no extensions."""


def extras_property(extras: Extras) -> tuple[int, bytes]:
    """Return the property that advertises `extras`."""
    return EXTRAS, _MAGIC + b"".join(map(vle, extras))


def read_extras(properties: Properties) -> Extras:
    """Return the protocol extensions that a peer offers in the properties of its handshake message.

    Return `NO_EXTRAS` if the property that lists them is missing or invalid, or has another vendor's format.
    """
    value = property_value(properties, EXTRAS)
    if value is None or not value.startswith(_MAGIC):
        return NO_EXTRAS
    reader = Reader(value[len(_MAGIC) :], 0)
    try:
        offered, bits, largest, conduits = (reader.vle(name) for name in Extras._fields)
    except UnreadableError:
        return NO_EXTRAS
    return Extras(Extra(offered & _KNOWN), bits, largest, conduits) if bits in _NUMBER_BITS else NO_EXTRAS


def agreed(ours: Extras, theirs: Extras) -> Extras:
    """Return the protocol extensions that this node (`ours`) and a peer (`theirs`) can use together.

    The result has the extensions that both offer and, if both support fragments, the peer's limit on the sample size.
    Its sequence numbers have the smaller of the two widths, or the default width if the nodes have different numbers of
    multicast channels.
    """
    both = ours.offered & theirs.offered
    largest = theirs.largest_sample if Extra.FRAGMENTS in both else 0
    alike = ours.conduits == theirs.conduits
    bits = min(ours.number_bits, theirs.number_bits) if alike else DEFAULT_NUMBER_BITS
    return Extras(both, bits, largest, theirs.conduits) if both or bits != DEFAULT_NUMBER_BITS else NO_EXTRAS


def history_property(samples: int) -> tuple[int, bytes]:
    """Return the property that requests the most recent `samples` of each resource."""
    return HISTORY, vle(samples)


def read_history(properties: Properties) -> int:
    """Return the number of recent samples that a subscriber requests."""
    return property_number(properties, HISTORY, 0) or 0


def durable_property() -> tuple[int, bytes]:
    """Return the property that marks a subscriber as a durable subscription."""
    return DURABLE, b""


def is_durable(properties: Properties) -> bool:
    """Return whether a subscriber is a durable subscription."""
    return property_value(properties, DURABLE) is not None


def unicast_property() -> tuple[int, bytes]:
    """Return the property that limits a resource to one subscriber."""
    return UNICAST, b""


def is_unicast(properties: Properties) -> bool:
    """Return whether the properties of a resource declaration say that it may have only one subscriber."""
    return property_value(properties, UNICAST) is not None


_EXTENSION_MESSAGES: dict[type, Extra] = {
    BatchData: Extra.QUERIES,
    Pull: Extra.QUERIES,
    Query: Extra.QUERIES,
    Reply: Extra.QUERIES,
    ConduitClose: Extra.QUERIES,
    Migrate: Extra.QUERIES,
    Fragment: Extra.FRAGMENTS,
    FragmentRun: Extra.FRAGMENT_RUNS,
    SelectiveAck: Extra.SELECTIVE_ACKS,
    DiscardAck: Extra.DISCARDS,
}
_EXTENSION_DECLARATIONS: dict[type, Extra] = {
    SelectionDeclaration: Extra.QUERIES,
    BindingDeclaration: Extra.QUERIES,
    ForgetSelection: Extra.QUERIES,
    TokenDeclaration: Extra.LIVELINESS,
    ForgetToken: Extra.LIVELINESS,
}


def needed_for(message: Message) -> Extra:
    """Return the protocol extensions that a peer must support before it may be sent `message`.

    This protects programs that use the zhe C library. Such a program closes the session if it gets an extension
    message, and may crash if it gets the ID of a selection (a URI pattern). It also supports only push subscriptions.
    It refuses another mode with UNSUPPORTED within a transaction, and closes the session outside of one.
    """
    if isinstance(message, Data):
        return _needed_for_ids(message.rid, message.prid or 0)
    if isinstance(message, Declare):
        needed = Extra(0)
        for declaration in message.declarations:
            needed |= _needed_for_declaration(declaration, committed=message.committed)
        return needed
    return _EXTENSION_MESSAGES.get(type(message), Extra(0))


def _needed_for_declaration(declaration: Declaration, *, committed: bool) -> Extra:
    needed = _EXTENSION_DECLARATIONS.get(type(declaration), Extra(0))
    if isinstance(declaration, SubscriberDeclaration) and committed and declaration.mode != SubscriptionMode.PUSH:
        needed |= Extra.QUERIES
    rid: int | None = getattr(declaration, "rid", None)
    return needed | _needed_for_ids(rid or 0)


def _needed_for_ids(*ids: int) -> Extra:
    return Extra.QUERIES if min(ids) < 0 else Extra(0)
