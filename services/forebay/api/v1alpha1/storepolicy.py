"""The StorePolicy resource: settings for all queues and exchanges of a Store whose names match a pattern."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from forebay.api.model import Model
from forebay.api.queue_settings import POLICY_SETTINGS
from forebay.api.rules import AllowedWhen, AtMostOne, ClusterRule, Immutable, Rule, Transition
from forebay.api.v1alpha1.metadata import Resource, StoreReference
from forebay.api.v1alpha1.storeexchange import AmqpName, ShortText, VirtualHostName
from forebay.api.v1alpha1.storequeue import (
    DeadLetterAddress,
    DeadLetterStrategy,
    DeduplicationWindow,
    OrderingKeySource,
    Overflow,
    Redelivery,
)
from forebay.api.values import Duration, Flag, Integer, RegularExpression, Size
from forebay.common.qualified_names import DEFAULT_HOST

MIN_PRIORITY = -(2**31)


class PolicyTarget(StrEnum):
    """The kinds of objects, such as queues or exchanges, to which a StorePolicy applies."""

    ALL = "All"
    QUEUES = "Queues"
    CLASSIC_QUEUES = "ClassicQueues"
    QUORUM_QUEUES = "QuorumQueues"
    EXCHANGES = "Exchanges"

    def includes(self, other: PolicyTarget) -> bool:
        """Return whether a policy with this target applies to every kind of object that the target `other` covers."""
        if self is PolicyTarget.QUEUES:
            return other not in (PolicyTarget.ALL, PolicyTarget.EXCHANGES)
        return self in (other, PolicyTarget.ALL)


_WITH_QUEUES = tuple(target for target in PolicyTarget if target is not PolicyTarget.EXCHANGES)
_QUEUE_FIELDS = (*dict.fromkeys(setting.field.partition(".")[0] for setting in POLICY_SETTINGS), "deadLetterKey")


class StorePolicySpec(Model):
    """Desired state of a StorePolicy."""

    rules: ClassVar[tuple[Rule, ...]] = (
        AtMostOne(("deadLetter", "deadLetterKey")),
        AllowedWhen("alternateExchange", "applyTo", (PolicyTarget.ALL, PolicyTarget.EXCHANGES)),
        *(AllowedWhen(field, "applyTo", _WITH_QUEUES) for field in _QUEUE_FIELDS),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (
        Immutable("storeRef", "its pattern refers to the names in that Store"),
        # A Store that restarted with an invalid pattern would run its queues without the policy.
        *(
            ClusterRule(f"!has(self.{field}) || ''.find(self.{field}) == ''", field, "must be in RE2 syntax")
            for field in ("pattern", "exclude")
        ),
    )

    store_ref: StoreReference
    """Store to which the policy applies."""
    policy_name: AmqpName | None = None
    """Name of the policy, as shown in resource statuses and in the management API. Default: `metadata.name`."""
    virtual_host: VirtualHostName = DEFAULT_HOST
    """Virtual host of the queues and exchanges: `/`, or one of the Store's `virtualHosts`."""
    pattern: Annotated[str, RegularExpression()]
    """Regular expression for the names to which the policy applies.

    It matches anywhere in a name unless it is anchored with `^` and `$`.
    """
    exclude: Annotated[str, RegularExpression()] | None = None
    """Regular expression for the names that the policy skips although they match `pattern`. If empty, none."""
    apply_to: PolicyTarget = PolicyTarget.ALL
    """Kinds of objects to which the policy applies, such as queues or exchanges.

    A StoreQueue counts as a quorum queue only if it states `alwaysPersistent: true`.
    """
    priority: Annotated[int, Integer(MIN_PRIORITY, 2**31 - 1, "")] = 0
    """If several policies match, only the one with the highest priority applies.

    In a tie, the first by name applies.
    """
    operator: Flag = False
    """Whether this is what RabbitMQ calls an operator policy, which sets upper bounds on queue limits.

    It applies in addition to the ordinary policy that matches a queue.
    """
    ttl: Annotated[timedelta, Duration("0s", "3650d")] | None = None
    """Time to live of a message in the queue. A change applies only to the messages that arrive afterward."""
    expires: Annotated[timedelta, Duration("1ms", "3650d")] | None = None
    """Time after which an unused queue expires.

    A queue that a client declared is deleted, and a StoreQueue is emptied.
    """
    max_length: Annotated[int, Integer(0, 10**12, "messages")] | None = None
    """Maximum number of messages in each queue."""
    max_length_bytes: Annotated[int, Size("0B", "64TiB")] | None = None
    """Maximum total size of the messages in each queue."""
    overflow: Overflow | None = None
    """Action when a queue is full, as in a StoreQueue.

    `DropHead` applies only if neither the queue nor its other policy refuses. If nothing sets the action, it is
    `RejectPublish`, or `DropHead` for a queue that a client has declared with a length limit.
    """
    dead_letter: DeadLetterAddress | None = None
    """Destination of messages that expire, are rejected, overflow or exceed the delivery limit."""
    dead_letter_key: ShortText | None = None
    """Routing key of dead letters. It applies only to queues whose dead-letter exchange is set outside this policy."""
    dead_letter_strategy: DeadLetterStrategy | None = None
    """What happens to a dead letter whose target is missing or full, as in a StoreQueue."""
    delivery_limit: Annotated[int, Integer(0, 65_535, "deliveries")] | None = None
    """Maximum number of deliveries of a message.

    0 turns off the default limit that the Store's `queueDefaults.quorumDeliveryLimit` sets.
    """
    ack_timeout: Annotated[timedelta, Duration("1ms", "3650d")] | None = None
    """Time that a consumer has to acknowledge, requeue or reject its oldest delivery."""
    redelivery: Redelivery | None = None
    """Growing delay before a message is delivered again, after it was requeued or its consumer failed."""
    requeue_delay: Annotated[timedelta, Duration("0s", "3650d")] | None = None
    """Fixed delay before a message that a consumer requeues is delivered again.

    For such messages, it replaces the delay in `redelivery`.
    """
    ordering_key: OrderingKeySource | None = None
    """Source of each message's ordering key: `address` for its routing key, or `header:NAME` for a header."""
    deduplication_window: DeduplicationWindow | None = None
    """Time for which a queue remembers message IDs. A second message with the same ID is confirmed, but not stored."""
    pause: Flag | None = None
    """Whether to stop delivering messages, while still accepting them. A queue cannot override `true`."""
    alternate_exchange: ShortText | None = None
    """Exchange that receives the messages that match no binding of an exchange."""


class StorePolicy(Resource):
    """Settings for the present and future queues and exchanges of a Store whose names match a pattern."""

    parents: ClassVar[dict[str, str]] = {"storeRef": "Store"}

    kind: Literal["StorePolicy"] = "StorePolicy"
    """Kind of the resource."""
    spec: StorePolicySpec
    """Desired state of the resource."""

    @property
    def policy_name(self) -> str:
        """The policy's name as shown in statuses: `spec.policyName`, or else the resource's name."""
        return self.spec.policy_name or self.metadata.name
