"""Builds dead letters and detects dead-letter cycles."""

from collections.abc import Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.copy_keys import copies_of, record_copies, visible_copies

REJECTED = pb.DEATH_REASON_REJECTED
EXPIRED = pb.DEATH_REASON_EXPIRED
MAXLEN = pb.DEATH_REASON_MAXLEN
DELIVERY_LIMIT = pb.DEATH_REASON_DELIVERY_LIMIT

Reason = pb.DeathReason


def make_dead_letter(
    content: bytes, queue: str, reason: Reason, address: str | None, now_ms: int, exchange: str | None = None
) -> pb.Message:
    """Build the dead letter for a stored message.

    It is readdressed to `exchange` and, unless that is None, to `address`. Its TTL moves into the `deaths` history.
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
    others = [each for each in message.deaths if (each.queue, each.reason) != (queue, reason)]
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
    """Return a stored message without its delay."""
    message = pb.Message.FromString(content)
    message.ClearField("delay_ms")
    return message


def _death(message: pb.Message, queue: str, reason: Reason, now_ms: int) -> pb.Death:
    """Return the new history entry for this queue and reason, which continues an earlier one."""
    death = pb.Death(address=message.address, copies=visible_copies(message))
    if message.HasField("exchange"):
        death.exchange = message.exchange
    if message.HasField("ttl_ms"):
        death.original_ttl_ms = message.ttl_ms
    earlier = next((each for each in message.deaths if (each.queue, each.reason) == (queue, reason)), None)
    if earlier and (first := _origin(earlier.first if earlier.HasField("first") else earlier)) != death:
        death.first.CopyFrom(first)
    death.queue = queue
    death.reason = reason
    death.count = earlier.count + 1 if earlier else 1
    death.first_ms = earlier.first_ms if earlier else now_ms
    death.last_ms = now_ms
    return death


def _origin(death: pb.Death) -> pb.Death:
    """Return only the fields that say how the message had reached the queue."""
    origin = pb.Death()
    origin.CopyFrom(death)
    for name in ("queue", "reason", "count", "first_ms", "last_ms", "refused_by"):
        origin.ClearField(name)
    return origin


def would_cycle(deaths: Sequence[pb.Death], queue: str) -> bool:
    """Return whether a dead letter would return to a queue that it left, with no rejection in between."""
    for index, death in enumerate(deaths):
        if death.queue == queue:
            return all(each.reason != REJECTED for each in deaths[: index + 1])
    return False


def origin(content: bytes) -> tuple[bytes, int]:
    """Return the publisher name and sequence number of a stored message."""
    message = pb.Message.FromString(content)
    return message.publisher.encode(), message.number
