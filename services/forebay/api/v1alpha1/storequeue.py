"""The StoreQueue resource: a queue of a Store, with its bindings, limits and dead-letter policy."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from forebay.api.model import Items, Model
from forebay.api.queue_settings import DEFAULT_MAX_REDELIVERY_MS, DEFAULT_REDELIVERY_MS
from forebay.api.rules import (
    AtLeastOne,
    Distinct,
    Immutable,
    MatchesUnless,
    NotAbove,
    RequiredWhen,
    RequiresDefault,
    RequiresFlag,
    Rule,
    Transition,
)
from forebay.api.setting_values import MAX_NAME_BYTES, OrderingKey
from forebay.api.v1alpha1.metadata import BLANKS, Resource, StoreReference
from forebay.api.v1alpha1.storeexchange import ExchangeBinding, ShortText, UnreservedName, VirtualHostName
from forebay.api.values import Duration, Flag, Integer, Size, Text
from forebay.common.qualified_names import DEFAULT_HOST, qualify

ADDRESS_WORD = rf"[^{BLANKS}.*#]+"
BINDING_WORD = rf"({ADDRESS_WORD}|\*|#)"
ADDRESS = Text(rf"^{ADDRESS_WORD}(\.{ADDRESS_WORD})*$", "dot-separated words without '*' or '#', e.g. orders.eu.new")
Address = Annotated[str, ADDRESS]
"""The address that a message is published to."""
Binding = Annotated[
    str,
    Text(
        rf"^{BINDING_WORD}(\.{BINDING_WORD})*$",
        "dot-separated words, e.g. orders.eu.new, orders.*.new or orders.# ('*' matches one word, '#' any number). "
        "An MQTT filter belongs in mqttTopics",
    ),
]
"""A routing key pattern that binds a queue to the topic exchange, such as `orders.#`."""
_LEVEL = r"([^/+#*\x00-\x1f]*|\+)"
MQTT_FILTER = Text(
    rf"^(({_LEVEL}/)+({_LEVEL}|#)|[^/+#*\x00-\x1f]+|\+|#)$",
    "an MQTT topic or filter without '*', e.g. plant/oven-1/temp, plant/+/temp or spBv1.0/#",
    max_length=MAX_NAME_BYTES,
)
QueueReference = Annotated[
    str, Text(rf"^[^{BLANKS},/]+$", "a queue name without spaces, ',' or '/', e.g. orders or billing::orders")
]
"""A queue's name, optionally with its virtual host as `HOST::NAME`.

It cannot contain spaces, commas or slashes, because the options of Spark jobs use those as separators.
"""
Implementation = Annotated[
    str,
    Text(r"^[a-z]([-a-z0-9]*[a-z0-9])?$", "lower-case letters, digits and '-', starting with a letter", max_length=63),
]
OrderingKeySource = Annotated[str, Text(OrderingKey.PATTERN, OrderingKey.EXPECTED, max_length=MAX_NAME_BYTES)]
DeduplicationWindow = Annotated[timedelta, Duration("1ms", "30d")]


class Overflow(StrEnum):
    """Action taken when a queue is full."""

    DROP_HEAD = "DropHead"
    """Drop the oldest message of the lowest priority, and dead-letter it if `deadLetter` is set."""
    REJECT_PUBLISH = "RejectPublish"
    """The new message is refused."""
    REJECT_PUBLISH_DEAD_LETTER = "RejectPublishDeadLetter"
    """The new message is refused and dead-lettered."""


class DeadLetterStrategy(StrEnum):
    """What happens to a dead letter whose target is missing or full."""

    AT_LEAST_ONCE = "AtLeastOnce"
    """A dead letter stays in its original queue until all target queues have accepted it."""
    AT_MOST_ONCE = "AtMostOnce"
    """The dead letter goes at once to the target queues that are available.

    If a target is missing or full, the dead letter is moved to a holding queue, from which an administrator can resend
    it.
    """


class DeadLetterAddress(Model):
    """Destination of dead-lettered messages."""

    rules: ClassVar[tuple[Rule, ...]] = (
        AtLeastOne(("address", "exchange")),
        MatchesUnless("address", ADDRESS.pattern, ADDRESS.expected, "exchange"),
    )

    address: ShortText | None = None
    """Routing key with which dead letters are published. The Store's queues that are bound to this key receive them.

    If you set `exchange` and omit this field, each dead letter keeps its own routing key.
    """
    exchange: ShortText | None = None
    """Exchange of the same virtual host for dead letters. `""` is the default exchange. Default: `amq.topic`."""


class Redelivery(Model):
    """Exponential back-off between the deliveries of a message."""

    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("delay", "maxDelay"),)

    delay: Annotated[timedelta, Duration("10ms", "1d")] = timedelta(milliseconds=DEFAULT_REDELIVERY_MS)
    """Delay after the first failed delivery. It doubles with each further failure."""
    max_delay: Annotated[timedelta, Duration("10ms", "1d")] = timedelta(milliseconds=DEFAULT_MAX_REDELIVERY_MS)
    """Maximum delay. Set it to `delay` for a constant delay."""


class StoreQueueSpec(Model):
    """Desired state of a StoreQueue."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Distinct("bindings"),
        RequiresFlag("alwaysPersistent", "durable"),
        RequiredWhen("deadLetter", "overflow", (Overflow.REJECT_PUBLISH_DEAD_LETTER,)),
        RequiresDefault("orderingKey", "maxPriority", 0, "a higher priority would overtake messages of its key"),
        RequiresDefault("orderingKey", "implementation", "variable", "only that keeps waiting messages on disk"),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (
        Immutable("storeRef", "its messages are stored in that Store"),
        Immutable("queueName", "its messages are stored under that name"),
        Immutable("virtualHost", "its messages are stored in that virtual host"),
        Immutable("durable", "durable and transient queues are stored differently"),
        Immutable("maxPriority", "each priority is stored separately"),
        Immutable("implementation", "each implementation has its own storage format"),
    )

    store_ref: StoreReference
    """Store that hosts the queue."""
    queue_name: UnreservedName | None = None
    """Name that clients use. Default: `metadata.name`."""
    virtual_host: VirtualHostName = DEFAULT_HOST
    """Virtual host of the queue: `/`, or one of the Store's `virtualHosts`."""
    durable: Flag = True
    """Whether messages survive a restart."""
    always_persistent: Flag | None = None
    """Whether every message is stored durably, whatever its delivery mode, as in a quorum queue of RabbitMQ.

    Default: the value of `durable`. With `false`, a restart loses transient messages, unless a client has declared the
    queue with `x-queue-type: quorum`. Only an explicit `true` makes the queue a quorum queue for policies.
    """
    bindings: Items[Binding] = ()
    """Routing key patterns whose messages the queue receives, e.g. `orders.#`.

    Each is a binding to the exchange `amq.topic` of the queue's virtual host.

    `*` matches one word and `#` any number of words. Without `bindings`, `mqttTopics`, `exchangeBindings` and
    `queueName`, the queue is bound to its own name.
    """
    mqtt_topics: Items[Annotated[str, MQTT_FILTER]] | None = None
    """MQTT topics and filters whose messages the queue receives, as devices write them, e.g. `plant/+/temp`.

    Each is converted to a binding to `amq.topic`, here `plant.*.temp`.
    """
    exchange_bindings: Items[ExchangeBinding] = ()
    """Bindings through which the queue receives messages from exchanges that you name, such as `amq.direct`."""
    ttl: Annotated[timedelta, Duration("0s", "3650d")] | None = None
    """Time to live of a message in the queue.

    If the message has its own TTL, the shorter one applies. With `0s`, a message expires unless it can be delivered
    immediately. No limit if omitted.
    """
    expires: Annotated[timedelta, Duration("1ms", "3650d")] | None = None
    """Time without a consumer or a Get call after which the queue's messages are deleted. No limit if omitted."""
    max_length: Annotated[int, Integer(0, 10**12, "messages")] | None = None
    """Maximum number of messages. No limit if omitted; 0 allows no backlog at all."""
    max_length_bytes: Annotated[int, Size("0B", "64TiB")] | None = None
    """Maximum total size of all messages. No limit if omitted."""
    overflow: Overflow | None = None
    """Action when the queue is full. Default: a policy's value, or else `RejectPublish`.

    `RejectPublish` refuses the new message. `RejectPublishDeadLetter` refuses and dead-letters it. `DropHead` drops the
    oldest message of the lowest priority, and dead-letters it if `deadLetter` is set. A policy that refuses overrides
    `DropHead`.
    """
    count_unacknowledged: Flag = False
    """Whether unacknowledged messages count towards the length limits, in addition to ready ones."""
    max_priority: Annotated[int, Integer(0, 255, "")] = 0
    """Highest priority level. Higher message priorities are treated as this value. 0 disables priorities."""
    dead_letter: DeadLetterAddress | None = None
    """Destination of messages that expire, are rejected, overflow or exceed `deliveryLimit`.

    If omitted, a durable queue keeps the rejected messages and those that exceed `deliveryLimit` as its failed jobs,
    and the others are discarded.
    """
    dead_letter_strategy: DeadLetterStrategy | None = None
    """What happens to a dead letter whose target is missing or full. If omitted, `AtLeastOnce`.

    With `AtLeastOnce`, the dead letter waits until all targets take it. With `AtMostOnce`, it is moved to the queue
    `amq.set-aside`, from which an administrator can resend it.
    """
    delivery_limit: Annotated[int, Integer(1, 65_535, "deliveries")] | None = None
    """Maximum number of deliveries of a message, after which it is dead-lettered instead of redelivered.

    No limit if omitted.
    """
    ack_timeout: Annotated[timedelta, Duration("1ms", "3650d")] | None = None
    """Time that a consumer has to acknowledge, requeue or reject its oldest delivery.

    After that time, the consumer is disconnected and its messages return to the queue. A Python worker instead ends
    only the late job. Default: no timeout.
    """
    redelivery: Redelivery | None = None
    """Growing delay before a message is delivered again, after it was requeued or its consumer failed.

    If omitted, the message is redelivered immediately, unless its consumer asks for a back-off, as Python workers do.
    """
    requeue_delay: Annotated[timedelta, Duration("0s", "3650d")] | None = None
    """Fixed delay before a message that a consumer requeues is delivered again.

    For such messages, it replaces the delay in `redelivery`. The delay continues across a restart.
    """
    single_active_consumer: Flag = False
    """Whether one consumer at a time receives all messages, in order. Another takes over when it disconnects."""
    ordering_key: OrderingKeySource | None = None
    """Source of each message's ordering key: `address` for its routing key, or `header:NAME` for a header.

    If omitted, messages have no ordering key.

    Messages with the same key are handled one after another, and different keys in parallel.
    """
    deduplication_window: DeduplicationWindow | None = None
    """Time for which a queue remembers message IDs. A second message with the same ID is confirmed, but not stored.

    Default: IDs are not compared.
    """
    pause: Flag | None = None
    """Whether to stop delivering messages, while still accepting them. A policy can pause the queue too."""
    implementation: Implementation = "variable"
    """Storage backend of the queue: the name of an entry point in the group `forebay.backing_queues`."""


class StoreQueue(Resource):
    """A queue of a Store, with the routing keys that it receives, its limits and its handling of failed messages."""

    parents: ClassVar[dict[str, str]] = {"storeRef": "Store"}

    kind: Literal["StoreQueue"] = "StoreQueue"
    """Kind of the resource."""
    spec: StoreQueueSpec
    """Desired state of the resource."""

    @property
    def qualified_name(self) -> str:
        """The queue's name together with its virtual host. This combination is unique within the Store."""
        return qualify(self.spec.virtual_host, self.spec.queue_name or self.metadata.name)

    @property
    def topic_bindings(self) -> tuple[str, ...]:
        """The routing key patterns that the queue is bound to, apart from those for `spec.mqttTopics`.

        They are `spec.bindings`. If the spec sets no route and no `queueName`, the only pattern is the resource's name.
        """
        spec = self.spec
        is_stated = spec.bindings or spec.mqtt_topics or spec.exchange_bindings or spec.queue_name
        return spec.bindings if is_stated else (self.metadata.name,)
