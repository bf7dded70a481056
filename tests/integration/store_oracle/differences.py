"""The allowed differences between a Store and RabbitMQ 4.2, in the words of the manual. Any other is a bug.

None may lose, withhold or misroute a message, or stall an application. Code that avoids one in the comparison
names it.
"""

from enum import StrEnum


class Difference(StrEnum):
    """A test checks that docs/store/amqp.md has the same list."""

    SET_ASIDE = (
        "A dead letter that a target does not take is [set aside](queues.md#dead-letters-that-are-set-aside) instead "
        "of being dropped."
    )
    LENIENT = (
        "What RabbitMQ allows for one type of queue works for both, such as `at-least-once`, `reject-publish-dlx`, "
        "deleting with `if-empty`, and `basic.get` beside a single active consumer."
    )
    DEFAULT_EXCHANGE = "A passive declaration of the default exchange succeeds."
    TRANSIENT_EXCHANGE = (
        "An exchange that is not durable ends with a restart if it was only ever bound to temporary queues."
    )
    EXPIRY = "Messages expire anywhere in a queue, not only at its head."
    ZERO_TTL = "A message with a TTL of 0 that is requeued within a second can be delivered again."
    FULL_REQUEUE = "A full classic queue offers a requeued message to its consumers before it drops any."
    REJECTION_ORDER = (
        "Messages that are rejected together are dead-lettered in the order of delivery, and enter their target "
        "together, before it sorts them by priority."
    )
    NEW_LIMIT = (
        "A queue with `reject-publish` drops nothing that it already has, when a policy limits it or after a restart."
    )
    REDELIVERED = "After a clean restart, `redelivered` is exact also in a classic queue."
    QUORUM_LIMIT = "A quorum queue with `reject-publish` refuses messages exactly while it is at its limit."
    QUORUM_REQUEUE = "A quorum queue redelivers requeued messages in their original order, not in that of their return."
    QUORUM_CYCLE = (
        "A quorum queue's cycle of two high-priority messages and one normal one is not restarted by a purge, nor "
        "advanced by a message that goes to the back."
    )
    QUORUM_BACK = (
        "A message at the [back](#requeued-messages) counts as delayed until its turn, and `drop-head` drops it first."
    )
    QUORUM_LETTERS = "A dead letter of a quorum queue is a new message to its target: its delivery count starts again."
    DURABLE_LETTERS = (
        "A transient dead letter of a quorum queue stays durable, so it outlasts a restart also in a classic queue."
    )
    QUORUM_CONSUMERS = "A channel that only holds messages of a quorum queue does not count as its consumer."
    DELIVERY_LIMIT = (
        "When a channel closes, [only its oldest delivery](queues.md#prefetch-and-the-delivery-limit) counts towards "
        "the delivery limit."
    )
    TURNS = (
        "Consumers with equal priorities may take turns in another order, and a burst is divided among them in "
        "consecutive parts."
    )
    REVOCATION = "[Revoking a permission](users.md#changes-and-revocation) takes effect at once, also on open channels."
    DELAYED = (
        "A message that `x-delay` holds back is not also returned as unroutable, or copied to the alternate exchange."
    )
    HASH = "A consistent-hash exchange may assign a key to another queue than RabbitMQ did."
    SIZE_LIMIT = "`x-max-length-bytes` is approximate if the properties of messages vary in size."
    BLIND_COPIES = "`x-death` keeps the routing key of a message with `BCC` that is dead-lettered more than once."
    NO_PRIORITIES = "A queue with `x-max-priority: 0` has no priorities, rather than those of 0 and 1."
    RAISED_PREFETCH = (
        "A higher prefetch that no new consumer takes within 5 seconds also applies to the channel's consumers of "
        "quorum queues, so that scheduled tasks do not block a Celery worker."
    )
    ONE_METHOD = "A connection handles one synchronous method at a time, on all of its channels."


def unless(_: Difference, would_show: bool) -> bool:
    """Return whether an operation can be compared, given whether it would show an allowed difference."""
    return not would_show
