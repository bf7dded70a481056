"""Negotiation of the protocol extensions ("extras") that Forebay nodes use with each other.

A node advertises its extras in a property of OPEN and ACCEPT, so they are negotiated per session. The property ID is
odd (vendor-specific), so zhe ignores it, and a peer that omits it gets the plain protocol. The value starts with a
magic octet and a version, because other vendors may use the same ID. Four variable-length integers follow: the extras
as a bit mask, the sequence number width, the maximum reassembled sample size, and the number of multicast conduits.
Anything after them is reserved for later releases and ignored.

Long sequence numbers need the unicast conduit to have the same number on both nodes. They apply to that conduit and,
with selective acknowledgements, to all conduits of nodes that share no multicast group. Other conduits use the width
that all peers share, which OPEN carries in a standard property.
"""

from __future__ import annotations

from enum import IntFlag
from typing import TYPE_CHECKING, Final, NamedTuple

from forebay.protocols.conduit.wire.messages import (
    BatchData,
    BindingDeclaration,
    ConduitClose,
    Data,
    Declare,
    DiscardAck,
    ForgetSelection,
    ForgetToken,
    Fragment,
    FragmentRun,
    Migrate,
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

if TYPE_CHECKING:
    from forebay.protocols.conduit.wire.messages import Declaration, Message, Properties

DURABLE: Final = 121
"""Subscriber property without a value: a durable subscription stores the samples before they are acknowledged."""
EXTRAS: Final = 123
"""Session property: the extras that the sender offers."""
HISTORY: Final = 125
"""Subscriber property: the number of recent samples per resource that it requests on subscribing."""
UNICAST: Final = 127
"""Resource property without a value: the resource allows at most one subscriber."""
LONG_NUMBER_BITS: Final = 28
"""Sequence number width that Forebay nodes prefer."""

_MAGIC = b"\xfb\x01"
_NUMBER_BITS = frozenset({DEFAULT_NUMBER_BITS, LONG_NUMBER_BITS})


class Extra(IntFlag):
    """A negotiable protocol extension."""

    FRAGMENTS = 1
    """Samples larger than a datagram."""
    AUTHENTICATION = 2
    """Datagrams with a MAC."""
    HISTORY = 4
    """Replay of recent samples to late subscribers."""
    LIVELINESS = 8
    """Liveliness tokens."""
    QUERIES = 16
    """Selections, bindings, queries, pulls, batches, and closing or migrating conduits."""
    SELECTIVE_ACKS = 32
    """SACK messages and growing windows, on conduits to a single peer."""
    RESUMPTION = 64
    """Sessions that outlast an outage and follow an address change."""
    DISCARDS = 128
    """Acknowledgements that list the samples which no subscriber took."""
    FRAGMENT_RUNS = 256
    """Large TCP frames with many fragments under one header."""
    LOSSES = 512
    """Acknowledgements that list the samples which a closing node has not taken."""


_KNOWN = Extra(sum(Extra))


class Extras(NamedTuple):
    """The extensions that a node offers, or that two nodes negotiated."""

    offered: Extra = Extra(0)
    number_bits: int = DEFAULT_NUMBER_BITS
    """Sequence number width: 14 or 28."""
    largest_sample: int = 0
    """Maximum size in bytes of a fragmented sample. After negotiation, the peer's limit."""
    conduits: int = 0
    """Number of multicast conduits (after negotiation, the peer's), or 0 if not advertised.

    It is also the wire number of the unicast conduit.
    """


NO_EXTRAS: Final = Extras()
"""The negotiation result for a peer that supports no extensions."""


def extras_property(extras: Extras) -> tuple[int, bytes]:
    """Return the property that advertises `extras`."""
    return EXTRAS, _MAGIC + b"".join(map(vle, extras))


def read_extras(properties: Properties) -> Extras:
    """Return the extras that a peer offers, or `NO_EXTRAS` if the property is missing, invalid or another vendor's."""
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
    """Negotiate: return the common extensions, the narrower sequence number width and the peer's size limit."""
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
    """Return whether the properties limit a resource to one subscriber."""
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
    """Return the extras that a peer must have negotiated to receive `message`.

    zhe closes the session on an extension message, and may crash on a selection ID. It answers UNSUPPORTED to a
    subscription mode other than push, and closes the session if that subscription was already committed.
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
