"""The StoreExchange resource: an exchange of a Store, which routes messages to queues and other exchanges."""

from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.rules import AllowedWhen, AtMostOne, Immutable, Rule, Transition
from forebay.api.v1alpha1.metadata import Resource, StoreReference
from forebay.api.values import Flag, Text, TextMap, UnreservedText
from forebay.common.qualified_names import DEFAULT_HOST, qualify

CONTROLS = r"\x00-\x1f\x7f"
RESERVED_PREFIX = "amq."
VirtualHostName = Annotated[str, Text(rf"^[^{CONTROLS}:]+$", "a name without ':', e.g. / or billing", 255)]
ShortText = Annotated[str, Text(rf"^[^{CONTROLS}]*$", "text without control characters", 255)]
AmqpName = Annotated[str, Text(rf"^[^{CONTROLS}]+$", "a name without control characters", 255)]
UnreservedName = Annotated[
    str,
    UnreservedText(
        rf"^[^{CONTROLS}]+$",
        f"a name without control characters that does not start with '{RESERVED_PREFIX}'",
        255,
        prefix=RESERVED_PREFIX,
    ),
]


class ExchangeType(StrEnum):
    """Routing algorithm of an exchange."""

    DIRECT = "direct"
    FANOUT = "fanout"
    TOPIC = "topic"
    HEADERS = "headers"
    CONSISTENT_HASH = "x-consistent-hash"


class HashProperty(StrEnum):
    """A message property that a consistent-hash exchange can hash instead of the routing key."""

    CORRELATION_ID = "correlation_id"
    MESSAGE_ID = "message_id"
    TIMESTAMP = "timestamp"


class HeaderMatch(StrEnum):
    """Whether a message must match all of a binding's headers, or any one of them."""

    ALL = "all"
    ANY = "any"


class ExchangeBinding(Model):
    """A binding to an exchange of the same virtual host."""

    exchange: AmqpName
    """Name of the source exchange, e.g. `amq.direct`."""
    routing_key: ShortText = ""
    """Routing key for a `direct` exchange, a pattern for `topic`, or a weight (default 1) for `x-consistent-hash`."""
    headers: Annotated[dict[str, str], TextMap()] = Field(default_factory=dict)
    """Header values that a message must have to match this binding. Used by a `headers` exchange."""
    match: HeaderMatch = HeaderMatch.ALL
    """Whether a message must have `all` of `headers`, or `any` of them."""


class StoreExchangeSpec(Model):
    """Desired state of a StoreExchange."""

    rules: ClassVar[tuple[Rule, ...]] = (
        AtMostOne(("hashHeader", "hashProperty")),
        *(AllowedWhen(field, "type", (ExchangeType.CONSISTENT_HASH,)) for field in ("hashHeader", "hashProperty")),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (Immutable("storeRef", "its bindings are stored in that Store"),)

    store_ref: StoreReference
    """Store that hosts the exchange."""
    exchange_name: UnreservedName | None = None
    """Name that clients use. Default: `metadata.name`."""
    virtual_host: VirtualHostName = DEFAULT_HOST
    """Virtual host of the exchange: `/`, or one of the Store's `virtualHosts`."""
    type: ExchangeType = ExchangeType.DIRECT
    """`direct` routes by routing key, `topic` by pattern, `headers` by headers, and `fanout` to all bindings.

    `x-consistent-hash` selects one binding by a hash of the routing key.
    """
    hash_header: AmqpName | None = None
    """Header to hash instead of the routing key."""
    hash_property: HashProperty | None = None
    """Message property that an `x-consistent-hash` exchange hashes instead of the routing key."""
    delayed: Flag = False
    """Whether the exchange delays each message by the number of milliseconds in its `x-delay` header.

    This corresponds to RabbitMQ's exchange type `x-delayed-message`.
    """
    internal: Flag = False
    """Whether the exchange refuses publishers, and only receives messages from other exchanges."""
    alternate_exchange: AmqpName | None = None
    """Exchange that receives the messages that match no binding."""
    exchange_bindings: Items[ExchangeBinding] = ()
    """Bindings through which this exchange receives messages from other exchanges."""


class StoreExchange(Resource):
    """An exchange of a Store, which routes published messages to queues."""

    parents: ClassVar[dict[str, str]] = {"storeRef": "Store"}

    kind: Literal["StoreExchange"] = "StoreExchange"
    """Kind of the resource."""
    spec: StoreExchangeSpec
    """Desired state of the resource."""

    @property
    def qualified_name(self) -> str:
        """The exchange's name together with its virtual host. This combination is unique within the Store."""
        return qualify(self.spec.virtual_host, self.spec.exchange_name or self.metadata.name)
