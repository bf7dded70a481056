"""Events that report changes to local and remote declarations."""

from enum import Enum
from typing import NamedTuple

from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos


class DeclarationChange(Enum):
    """Kind of change to a declaration."""

    DECLARED = "declared"
    FORGOTTEN = "forgotten"
    CONFLICT = "conflict"
    """The declaration conflicts with an earlier one, which stays in effect."""
    REFUSED = "refused"
    """The declaration, such as a resource or a subscriber, was rejected by this node or by a peer."""


class DeclarationKind(Enum):
    """Kind of declaration."""

    RESOURCE = "resource"
    PUBLISHER = "publisher"
    SUBSCRIBER = "subscriber"
    SELECTION = "selection"
    LIVELINESS = "liveliness"
    """A liveliness token, which announces that its owner is present. The event's `rid` is the token's number."""


class ResourceSpec(NamedTuple):
    """What a numeric resource ID stands for: a URI, its quality of service, and its subscriber limit."""

    uri: str
    """The resource's URI; empty if the ID is undefined."""
    qos: DeclaredQos
    """The declared quality of service."""
    unicast: bool = False
    """Whether the resource allows at most one subscriber."""


class DeclarationEvent(NamedTuple):
    """A change of one declaration."""

    change: DeclarationChange
    kind: DeclarationKind
    peer_id: bytes
    """The declaring peer; empty for this node."""
    rid: int
    uri: str = ""
    reason: str = ""
    """For CONFLICT and REFUSED, the cause."""
    first: ResourceSpec | None = None
    """For CONFLICT, the definition that stays in effect."""
    second: ResourceSpec | None = None
    """If two definitions of a resource conflict, the later one; otherwise None."""
