"""Defines `QueueSpec`, the effective settings with which the Store runs a queue."""

from dataclasses import dataclass, field
from math import inf
from typing import Any, Literal

from forebay.common.qualified_names import split
from forebay.store.backing.level_order import LevelOrder
from forebay.store.queueing.kinds import QueueRules, choose_rules
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Binding

Overflow = Literal["drop-head", "reject-publish", "reject-publish-dead-letter"]
FRONT_REDELIVERIES = 20
"""Number of times that a quorum queue requeues a message at the front before it sends it to the back.

It applies only to some queues without a delivery limit; see `QueueSpec.front_redeliveries`. By default, RabbitMQ 4
keeps the order for this many redeliveries, and then drops the message.
"""


def default_overflow(stated: dict[str, Any], *, rabbitmq: bool) -> Overflow:
    """Return what a full queue does if neither its own settings, `stated`, nor a policy has an overflow behavior.

    It refuses messages, unless it has RabbitMQ's rules and a length limit of its own, which means `drop-head` there.
    """
    return "drop-head" if rabbitmq and ("max_length" in stated or "max_bytes" in stated) else "reject-publish"


@dataclass(frozen=True)
class QueueSpec:
    """Settings of one queue. Times are in milliseconds. 0 disables a limit unless noted otherwise."""

    name: str
    """The queue's name, qualified with its virtual host as `HOST::NAME`.

    In the default virtual host, the prefix is normally omitted.
    """
    uid: str
    """The queue's unique ID. A queue that is deleted and created again under the same name gets a new one."""
    resource_uid: str = ""
    """The Kubernetes UID of the queue's StoreQueue resource, or empty if the queue has none.

    It can differ from `uid`, which identifies the queue's data on disk.
    """
    durable: bool = True
    bindings: tuple[str, ...] = ()
    """Address patterns: `*` matches one word and `#` zero or more."""
    ttl_ms: int | None = None
    """The queue's message TTL in milliseconds. It is None for no limit, and 0 to deliver immediately or not at all."""
    expires_ms: int | None = None
    """Idle time after which the queue is emptied; None for never."""
    max_length: int | None = None
    """Maximum number of messages; None for no limit."""
    max_bytes: int | None = None
    """Maximum total size of the queue's messages, in bytes; None for no limit."""
    overflow: Overflow = "drop-head"
    """The default is RabbitMQ's. `default_overflow` also covers Forebay's rules and policies."""
    count_unacked: bool = False
    """Whether unacknowledged messages count toward the queue's length and size limits."""
    max_priority: int = 0
    delivery_limit: int = 0
    lifts_delivery_limit: bool = False
    """Whether a queue argument or a policy turns the delivery limit off explicitly, by setting it to -1."""
    single_active_consumer: bool = False
    implementation: str = "variable"
    """Name of the backing queue implementation."""
    ack_timeout_ms: int = 0
    redelivery_delay_ms: int = 0
    """Delay after the first failed delivery; 0 for none."""
    max_redelivery_delay_ms: int = 0
    resource_name: str = ""
    """Name of the StoreQueue, if it differs from `name`."""
    exchange_bindings: tuple[Binding, ...] = ()
    dead_letter_exchange: str | None = None
    dead_letter_key: str | None = None
    """Routing key of the dead letters; None to keep each message's own."""
    dead_letter_strategy: Literal["at-most-once", "at-least-once"] | None = None
    """The dead-letter strategy, or None for the default of the queue's kind; see `retains_dead_letters`."""
    requeue_delay_ms: int = 0
    """Milliseconds before a message that a consumer explicitly requeues is delivered again.

    Unlike a redelivery delay, this delay is recorded on disk for each message, so it survives a restart.
    """
    ordering_key: str = ""
    """Which part of a message is its ordering key: `address`, or `header:` followed by a header's name.

    It is empty if the queue has no ordering key. See `setting_values.OrderingKey`.
    """
    deduplication_window_ms: int = 0
    """Milliseconds for which the queue remembers a message ID, and treats messages with that ID as duplicates."""
    pause: bool = False
    """Whether the queue delivers no messages."""
    always_persistent: bool = False
    """Whether the queue stores transient messages durably too."""
    persistent_by_default: bool = False
    """Whether `always_persistent` is only the default of a durable StoreQueue, which stays a classic queue."""
    temporary: bool = False
    """Whether the queue is temporary: it has no data directory, and is not part of the other queues' commits."""
    internal: bool = False
    """Whether the Store itself owns the queue."""
    delays: bool = False
    """Whether this is the Store's queue of delayed messages.

    It keeps each message for the message's `delay_ms`, and then routes it to its target queues.
    """
    sets_aside: bool = False
    """Whether this is an internal queue that stores the dead letters which no target queue accepted."""
    holds_failed_jobs: bool = False
    """Whether this is the internal queue that stores the failed jobs of one other queue."""
    stated: dict[str, Any] = field(default_factory=dict, hash=False)
    """The settings that the queue's declaration or StoreQueue gives explicitly, by `QueueSpec` attribute name.

    Values that come from policies or defaults are not included. Neither is a StoreQueue field that has the
    default that Kubernetes fills in.
    """
    declared: bool = False
    """Whether a client has declared the queue. It is false for a StoreQueue and for the Store's own queues."""
    has_forebay_rules: bool = False
    """Whether a declared queue has the rules of a StoreQueue, rather than RabbitMQ's."""
    auto_delete: bool = False
    keeps_former_rules: bool = False
    """Whether a client declared the queue before release 0.5.0.

    Such a queue keeps behaving as it did then; `rules` has the differences.
    """
    delete_after_ms: int | None = None
    """Idle time after which a declared queue is deleted; None for never."""
    policy: str = ""
    operator_policy: str = ""
    inherits: bool = False
    """Whether the queue gets settings from a policy or from the Store's queue defaults."""
    while_claimed: dict[str, Any] = field(default_factory=dict, hash=False)
    """The settings that are overridden while a reader has claimed exclusive use of the queue, by attribute name.

    They replace values from a policy, such as a TTL, that would drop messages before the reader has read them.
    """
    high_priority: int = 0
    """The lowest message priority that counts as high, in a queue that has only a normal and a high priority.

    It is 0 for any other queue.
    """
    rules: QueueRules = field(init=False, repr=False, compare=False)
    """The behavior of the queue's kind, which follows from the other attributes."""

    def __post_init__(self) -> None:
        rabbitmq, quorum = self.has_rabbitmq_rules, self.always_persistent
        rules = choose_rules(rabbitmq=rabbitmq, quorum=quorum, former=self.keeps_former_rules)
        object.__setattr__(self, "rules", rules)

    @property
    def has_rabbitmq_rules(self) -> bool:
        """Whether the queue behaves like one of RabbitMQ's."""
        return self.declared and not self.has_forebay_rules

    @property
    def serves_protocol(self) -> bool:
        """Whether the Store has created the queue for its own purposes.

        Examples are the internal queues, and those for direct reply-to, MQTT shared subscriptions and refused MQTT
        messages.
        """
        name = split(self.name)[1]
        return self.internal or (self.declared and name.startswith("amq.") and not name.startswith("amq.gen-"))

    @property
    def keeps_failed_jobs(self) -> bool:
        """Whether the queue itself keeps the messages that are rejected or reach the delivery limit."""
        return self.durable and not (self.has_dead_letter_target or self.auto_delete or self.serves_protocol)

    @property
    def is_quorum(self) -> bool:
        """Whether AMQP clients see a quorum queue."""
        return self.always_persistent and not self.persistent_by_default

    @property
    def level_order(self) -> LevelOrder:
        """The rule that chooses the priority level to deliver or drop from next."""
        if self.rules.drops_lowest_priority:
            return LevelOrder.DROP_LOWEST
        return LevelOrder.QUORUM if self.high_priority else LevelOrder.CLASSIC

    @property
    def front_redeliveries(self) -> float:
        """How many times a requeued message returns to the front of the queue before it goes to the back.

        It is infinite if requeued messages always return to the front.
        """
        asks_for_order = self.ordering_key or self.single_active_consumer
        if self.delivery_limit or asks_for_order or not self.rules.sends_requeued_back:
            return inf
        if self.lifts_delivery_limit:
            return 0
        # A limit that is too high to be reached asks for the order too.
        return inf if "delivery_limit" in self.stated else FRONT_REDELIVERIES

    @property
    def dead_letter_target(self) -> tuple[str | None, str | None]:
        """The exchange and routing key of the queue's dead letters."""
        return self.dead_letter_exchange, self.dead_letter_key

    @property
    def retains_dead_letters(self) -> bool:
        """Whether the queue keeps each dead letter until all of its target queues accept it (at-least-once).

        If false, a refusal by one target queue does not keep the dead letter from the others.
        """
        strategy = self.dead_letter_strategy
        return strategy == "at-least-once" if strategy else self.rules.retains_dead_letters

    @property
    def has_dead_letter_address(self) -> bool:
        """Whether all dead letters go to the default virtual host's `amq.topic` exchange with one fixed routing key.

        Such dead letters need not name an exchange.
        """
        return self.dead_letter_exchange == TOPIC_EXCHANGE and bool(self.dead_letter_key)

    @property
    def sets_letters_aside(self) -> bool:
        """Whether the dead letters other than failed jobs are set aside: it has Forebay's rules, and no target."""
        return not (self.has_dead_letter_target or self.rules.drops_dead_ends)

    @property
    def has_dead_letter_target(self) -> bool:
        """Whether the queue forwards the messages that it would otherwise discard."""
        return self.delays or self.dead_letter_exchange is not None
