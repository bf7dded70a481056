"""Quality of service (QoS) as stated in a declaration.

An omitted property is unspecified and conflicts with nothing.
"""

from typing import NamedTuple

from forebay.protocols.conduit.wire.messages import Properties
from forebay.protocols.conduit.wire.properties import (
    Durability,
    PropertyId,
    number_property,
    property_value,
    read_qos,
)


class DeclaredQos(NamedTuple):
    """The declared QoS of a resource, publisher or subscriber. None means unspecified."""

    reliable: bool | None = None
    durability: Durability | None = None


UNSPECIFIED_QOS = DeclaredQos()


def read_declared_qos(properties: Properties) -> DeclaredQos | None:
    """Return the QoS that the properties state, or None if a value is invalid."""
    quality = read_qos(properties)
    if quality is None:
        return None
    return DeclaredQos(
        None if property_value(properties, PropertyId.RELIABILITY) is None else quality.reliable,
        None if property_value(properties, PropertyId.DURABILITY) is None else quality.durability,
    )


def declared_qos_properties(qos: DeclaredQos) -> Properties:
    """Return the properties for the specified QoS values."""
    found = []
    if qos.reliable is not None:
        found.append(number_property(PropertyId.RELIABILITY, int(qos.reliable)))
    if qos.durability is not None:
        found.append(number_property(PropertyId.DURABILITY, qos.durability))
    return tuple(found)


def qos_conflict(first: DeclaredQos, second: DeclaredQos) -> bool:
    """Return whether both specify the same property with different values."""
    return any(one is not None and other is not None and one != other for one, other in zip(first, second, strict=True))


def merge_qos(first: DeclaredQos, second: DeclaredQos) -> DeclaredQos:
    """Combine two sets of quality of service (QoS) settings.

    Each value comes from `first`, or from `second` if `first` leaves it unspecified.
    """
    return DeclaredQos(
        second.reliable if first.reliable is None else first.reliable,
        second.durability if first.durability is None else first.durability,
    )
