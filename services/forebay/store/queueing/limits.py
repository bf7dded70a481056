"""Queue length limits: how many messages still fit, and how many must be dropped."""

from collections.abc import Iterable
from typing import NamedTuple

from forebay.common.plurals import Count
from forebay.store.queueing.spec import QueueSpec


class QueueDepth(NamedTuple):
    """The current message counts and sizes of a queue."""

    ready: int
    """Ready messages, including those that await their commit."""
    ready_bytes: int
    unacked: int
    """Unacknowledged messages."""
    unacked_bytes: int
    letters: int = 0
    """Number of dead letters that stay in this queue because no target queue matches them.

    They count toward its length limit.
    """
    letter_bytes: int = 0
    overhead: float = 0
    """Estimated bytes per message, such as headers, to leave out when applying the queue's size limit."""


def has_limit(spec: QueueSpec) -> bool:
    """Return whether the queue has a length or size limit."""
    return spec.max_length is not None or spec.max_bytes is not None


def without_demand(depth: QueueDepth, demand: int) -> QueueDepth:
    """Return the message counts and sizes that the queue will have once consumers take `demand` messages.

    The taken messages are assumed to have the average size of the ready ones.
    """
    if not (taken := min(demand, depth.ready)):
        return depth
    size = depth.ready_bytes * taken // depth.ready
    return depth._replace(
        ready=depth.ready - taken,
        ready_bytes=depth.ready_bytes - size,
        unacked=depth.unacked + taken,
        unacked_bytes=depth.unacked_bytes + size,
    )


def count_fitting(spec: QueueSpec, depth: QueueDepth, sizes: Iterable[int]) -> int:
    """Return how many new messages with these `sizes`, taken in order, fit within the queue's length limits."""
    count, size_bytes = _counted(spec, depth)
    number = 0
    for size in sizes:
        count += 1
        size_bytes += size - round(depth.overhead)
        if _over(spec, count, size_bytes):
            break
        number += 1
    return number


def excess(spec: QueueSpec, depth: QueueDepth, largest: int) -> int:
    """Return a lower bound on the number of ready messages to drop; 0 if the queue is within its limits.

    Call it again after dropping them. `largest` is an upper bound on the size of any message.
    """
    too_many, excess_bytes = overshoot(spec, depth)
    if too_many <= 0 and excess_bytes <= 0:
        return 0
    return min(depth.ready, max(too_many, excess_bytes // max(largest, 1), 1))


def overshoot(spec: QueueSpec, depth: QueueDepth) -> tuple[int, int]:
    """Return by how many messages and bytes a queue exceeds its length limit and its size limit.

    A value is 0 or negative if that limit is not exceeded.
    """
    count, size_bytes = _counted(spec, depth)
    too_many = count - spec.max_length if spec.max_length is not None else 0
    return too_many, size_bytes - spec.max_bytes if spec.max_bytes is not None else 0


def is_half_full(spec: QueueSpec, depth: QueueDepth) -> bool:
    """Return whether a queue has reached more than half of its maximum length or maximum size."""
    count, size_bytes = _counted(spec, depth)
    return _over(spec, 2 * count, 2 * size_bytes)


def refusal_reason(spec: QueueSpec, letters: int = 0) -> str:
    """Return the reason and remedy for refusing a message because the queue is full."""
    limits = [
        f"{Count(limit, unit)}"
        for limit, unit in ((spec.max_length, "message"), (spec.max_bytes, "byte"))
        if limit is not None
    ]
    remedy = f"give its {Count(letters, 'dead letter')} a target," if letters else "consume from it"
    return f"queue {spec.name} is full ({' and '.join(limits)}): {remedy} or raise its limit"


def oversize_reason(spec: QueueSpec, size: int) -> str:
    """Return the reason and remedy for refusing a message that would not fit even in the empty queue."""
    return f"its {size} bytes exceed the {spec.max_bytes} of queue {spec.name}: split it, or raise spec.maxLengthBytes"


def _counted(spec: QueueSpec, depth: QueueDepth) -> tuple[int, int]:
    """Return the message count and size that the limits apply to."""
    count = depth.ready + depth.letters
    size_bytes = depth.ready_bytes + depth.letter_bytes
    if spec.count_unacked:
        count += depth.unacked
        size_bytes += depth.unacked_bytes
    return count, size_bytes - round(count * depth.overhead)


def _over(spec: QueueSpec, count: int, size_bytes: int) -> bool:
    too_many = spec.max_length is not None and count > spec.max_length
    return too_many or (spec.max_bytes is not None and size_bytes > spec.max_bytes)
