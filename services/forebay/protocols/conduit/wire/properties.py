"""Properties: optional ID and value pairs on sessions and declarations, including quality of service (QoS)."""

from enum import IntEnum
from typing import NamedTuple

from forebay.protocols.conduit.wire.messages import Properties
from forebay.protocols.conduit.wire.reader import Reader, UnreadableError
from forebay.protocols.conduit.wire.vle import vle

ID_LIMIT = 1 << 32
"""Properties with this ID or a higher one are ignored."""


class PropertyId(IntEnum):
    """IDs of the standard properties."""

    VENDOR = 0
    """The code of the sender's vendor, as assigned for the DDS interoperability wire protocol (DDSI)."""
    CONDUITS = 2
    """Number of conduits that the sender supports; default 1."""
    NUMBER_BITS = 4
    """Sequence number width; default 14."""
    RELIABILITY = 6
    """Whether a resource is reliable: 1, the default, or 0."""
    DURABILITY = 8
    """How long a resource's samples are retained, as a `Durability`."""
    COMMIT_MODE = 10
    """Number of further declarations that the sender can handle while it is committing a transaction.

    The protocol defines this property, but Forebay does not use it.
    """
    AUTHENTICATION = 12
    CLIENT_HASH = 14


class Durability(IntEnum):
    """How long a resource's samples are retained for late subscribers."""

    VOLATILE = 0
    TRANSIENT = 1
    PERSISTENT = 2


DEFAULT_NUMBER_BITS = 14
"""The sequence number width that applies if OPEN omits the property."""


class Qos(NamedTuple):
    """Quality of service of a resource, a publisher or a subscriber."""

    reliable: bool = True
    durability: Durability = Durability.VOLATILE


DEFAULT_QOS = Qos()
_DURABILITIES = frozenset(Durability)


def read_properties(reader: Reader) -> Properties:
    """Read a list of properties, preserving their order."""
    found = []
    for _ in range(reader.count("the count of properties")):
        key = reader.low_bits("the id of a property", 64)
        value = reader.octets("the value of a property")
        if key < ID_LIMIT:
            found.append((key, value))
    return tuple(found)


def write_properties(out: bytearray, properties: Properties) -> None:
    """Append a non-empty list of properties."""
    out += vle(len(properties))
    for key, value in properties:
        out += vle(key)
        out += vle(len(value))
        out += value


def property_value(properties: Properties, key: int) -> bytes | None:
    """Return the first value with this ID, or None."""
    return next((value for found, value in properties if found == key), None)


def property_number(properties: Properties, key: int, default: int) -> int | None:
    """Return the integer at the start of a property's value, `default` if it is absent, or None if it is invalid."""
    value = property_value(properties, key)
    if value is None:
        return default
    try:
        return Reader(value, 0).vle("the value")
    except UnreadableError:
        return None


def number_property(key: int, number: int) -> tuple[int, bytes]:
    """Build a property with an integer value."""
    return key, vle(number)


def read_qos(properties: Properties, default: Qos = DEFAULT_QOS) -> Qos | None:
    """Return the QoS in the properties, filled in from `default`, or None if a value is invalid."""
    reliable = property_number(properties, PropertyId.RELIABILITY, int(default.reliable))
    durability = property_number(properties, PropertyId.DURABILITY, default.durability)
    if reliable not in (0, 1) or durability not in _DURABILITIES:
        return None
    return Qos(bool(reliable), Durability(durability))
