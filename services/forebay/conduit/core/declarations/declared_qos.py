"""Quality of service as declarations tell it: a property that is absent says nothing, and contradicts nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from forebay.conduit.core.wire.properties import (
    Durability,
    PropertyId,
    number_property,
    property_value,
    read_qos,
)

if TYPE_CHECKING:
    from forebay.conduit.core.wire.messages import Properties


class DeclaredQos(NamedTuple):
    """What was told about the quality of a resource, a publisher or a subscriber; None: nothing."""

    reliable: bool | None = None
    durability: Durability | None = None


UNSPECIFIED_QOS = DeclaredQos()


def read_declared_qos(properties: Properties) -> DeclaredQos | None:
    """What properties tell; None when one of them has a value that is none of the known."""
    quality = read_qos(properties)
    if quality is None:
        return None
    return DeclaredQos(
        None if property_value(properties, PropertyId.RELIABILITY) is None else quality.reliable,
        None if property_value(properties, PropertyId.DURABILITY) is None else quality.durability,
    )


def declared_qos_properties(qos: DeclaredQos) -> Properties:
    """Properties that tell it."""
    found = []
    if qos.reliable is not None:
        found.append(number_property(PropertyId.RELIABILITY, int(qos.reliable)))
    if qos.durability is not None:
        found.append(number_property(PropertyId.DURABILITY, qos.durability))
    return tuple(found)


def qos_conflict(first: DeclaredQos, second: DeclaredQos) -> bool:
    """Whether both tell one thing, and differ in it."""
    return any(one is not None and other is not None and one != other for one, other in zip(first, second, strict=True))


def merge_qos(first: DeclaredQos, second: DeclaredQos) -> DeclaredQos:
    """What both tell; where they differ, what the first tells."""
    return DeclaredQos(
        second.reliable if first.reliable is None else first.reliable,
        second.durability if first.durability is None else first.durability,
    )
