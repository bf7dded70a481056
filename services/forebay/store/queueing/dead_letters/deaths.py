"""Builds dead letters and detects dead-letter cycles."""

from collections.abc import Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import copies_of, record_copies, visible_copies

REJECTED = pb.DEATH_REASON_REJECTED
EXPIRED = pb.DEATH_REASON_EXPIRED
MAXLEN = pb.DEATH_REASON_MAXLEN
DELIVERY_LIMIT = pb.DEATH_REASON_DELIVERY_LIMIT

Reason = pb.DeathReason


def make_dead_letter(
    content: bytes, queue: str, reason: Reason, address: str | None, now_ms: int, exchange: str | None = None
) -> pb.Message:
    """Build the dead letter for a stored message.

    Its exchange is set to `exchange`. Its routing key is set to `address`, or kept if `address` is None. Its TTL is
    cleared, and recorded in its dead-letter history (`deaths`).
    """
    message = pb.Message.FromString(content)
    message.ClearField("publisher")
    message.ClearField("number")
    message.ClearField("held")
    message.ClearField("only_queue")  # A Store before 0.5.0 has kept it.
    copies = copies_of(message) if address is None else ()
    message.retain = False
    if message.mqtt.retain:
        message.mqtt.retain = False
    death = _death(message, queue, reason, now_ms)
    others = [entry for entry in message.deaths if (entry.queue, entry.reason) != (queue, reason)]
    message.ClearField("ttl_ms")
    message.ClearField("exchange")
    message.MergeFrom(pb.Message(exchange=exchange))
    if address is not None:
        message.address = address
    record_copies(message, copies)
    history = pb.Message(deaths=[death, *others])
    message.ClearField("deaths")
    message.MergeFrom(history)
    return message


def end_delay(content: bytes) -> pb.Message:
    """Parse a stored message whose delay is over, and return it with its `delay_ms` field cleared."""
    message = pb.Message.FromString(content)
    message.ClearField("delay_ms")
    return message


def _death(message: pb.Message, queue: str, reason: Reason, now_ms: int) -> pb.Death:
    """Build the entry for a message's dead-letter history, for this queue and reason.

    If the history already has such an entry, the new one increments its count.
    """
    death = pb.Death(address=message.address, copies=visible_copies(message))
    if message.HasField("exchange"):
        death.exchange = message.exchange
    if message.HasField("ttl_ms"):
        death.original_ttl_ms = message.ttl_ms
    earlier = next((entry for entry in message.deaths if (entry.queue, entry.reason) == (queue, reason)), None)
    if earlier and (first := _origin(earlier.first if earlier.HasField("first") else earlier)) != death:
        death.first.CopyFrom(first)
    death.queue = queue
    death.reason = reason
    death.count = earlier.count + 1 if earlier else 1
    death.first_ms = earlier.first_ms if earlier else now_ms
    death.last_ms = now_ms
    if earlier and earlier.error:
        death.error, death.consumer = earlier.error, earlier.consumer
    return death


def _origin(death: pb.Death) -> pb.Death:
    """Return a copy of a dead-letter history entry with only the message's route and original TTL.

    The queue, reason, count, times, refusals and error are cleared.
    """
    origin = pb.Death()
    origin.CopyFrom(death)
    for name in ("queue", "reason", "count", "first_ms", "last_ms", "refused_by", "error", "consumer"):
        origin.ClearField(name)
    return origin


def would_cycle(deaths: Sequence[pb.Death], queue: str) -> bool:
    """Return whether sending a dead letter to `queue` would form a dead-letter cycle.

    That is so if its history (`deaths`) shows that it was dead-lettered from `queue`, and that no consumer rejected it
    there or since.
    """
    for index, death in enumerate(deaths):
        if death.queue == queue:
            return all(entry.reason != REJECTED for entry in deaths[: index + 1])
    return False


def origin(content: bytes) -> tuple[bytes, int]:
    """Return the publisher name and sequence number of a stored message."""
    message = pb.Message.FromString(content)
    return message.publisher.encode(), message.number
