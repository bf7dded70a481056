"""The StoreImport resource: queues, exchanges and bindings that a Store declares once, on behalf of applications."""

from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from forebay.api.model import Items, Model
from forebay.api.rules import Immutable, Transition
from forebay.api.v1alpha1.metadata import Reference, Resource
from forebay.api.v1alpha1.storeexchange import AmqpName, ShortText, UnreservedName, VirtualHostName
from forebay.api.values import Flag, PlainText
from forebay.common.qualified_names import DEFAULT_HOST

MAX_ARGUMENTS_LENGTH = 8192
# Text, because kubectl removes the null values of an object, and a headers binding gives them a meaning.
Arguments = Annotated[str, PlainText(MAX_ARGUMENTS_LENGTH)]


class ImportedQueue(Model):
    """The declaration of a queue."""

    name: UnreservedName
    """Name that clients use."""
    durable: Flag = True
    """Whether the queue survives a restart."""
    auto_delete: Flag = False
    """Whether the queue is deleted when its last consumer leaves."""
    arguments: Arguments = "{}"
    """Arguments of the declaration: a JSON object, as text."""


class ImportedExchange(Model):
    """The declaration of an exchange."""

    name: UnreservedName
    """Name that clients use."""
    type: AmqpName = "direct"
    """`direct`, `fanout`, `topic`, `headers`, `x-consistent-hash` or `x-delayed-message`."""
    durable: Flag = True
    """Whether the exchange always survives a restart.

    If false, it survives only if it has a binding to a durable queue or another exchange.
    """
    auto_delete: Flag = False
    """Whether the exchange is deleted when its last binding is removed."""
    internal: Flag = False
    """Whether the exchange receives messages only from other exchanges."""
    arguments: Arguments = "{}"
    """Arguments of the declaration: a JSON object, as text."""


class DestinationType(StrEnum):
    """The kind of object to which a binding leads."""

    QUEUE = "queue"
    EXCHANGE = "exchange"


class ImportedBinding(Model):
    """The declaration of a binding."""

    source: AmqpName
    """Name of the exchange from which the binding routes messages."""
    destination: AmqpName
    """Name of the queue or exchange to which the binding routes messages."""
    destination_type: DestinationType = DestinationType.QUEUE
    """Kind of the destination."""
    routing_key: ShortText = ""
    """Routing key of the binding. It is a pattern for a `topic` exchange, and a weight for `x-consistent-hash`."""
    arguments: Arguments = "{}"
    """Arguments of the declaration: a JSON object, as text."""


class StoreImportSpec(Model):
    """Desired state of a StoreImport."""

    transitions: ClassVar[tuple[Transition, ...]] = (Immutable("storeRef", "its objects are declared in that Store"),)

    store_ref: Reference
    """Store in which to declare the objects."""
    virtual_host: VirtualHostName = DEFAULT_HOST
    """Virtual host of the objects: `/`, or one of the Store's `virtualHosts`."""
    exchanges: Items[ImportedExchange] = ()
    """Exchanges to declare."""
    queues: Items[ImportedQueue] = ()
    """Queues to declare."""
    bindings: Items[ImportedBinding] = ()
    """Bindings to declare. Each is declared once its source and its destination exist."""


class StoreImport(Resource):
    """Queues, exchanges and bindings that a Store declares once. Clients can then change or delete them."""

    parents: ClassVar[dict[str, str]] = {"storeRef": "Store"}

    kind: Literal["StoreImport"] = "StoreImport"
    """Kind of the resource."""
    spec: StoreImportSpec
    """Desired state of the resource."""
