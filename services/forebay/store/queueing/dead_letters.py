"""Builds dead letters and detects dead-letter cycles."""

from collections.abc import Iterable, Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.copy_keys import copies_of, record_copies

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
    copies = copies_of(message) if address is None else ()
    message.retain = False
    if message.mqtt.retain:
        message.mqtt.retain = False
    death = _death(message.deaths, queue, reason, now_ms)
    death.ClearField("refused_by")
    death.count += 1
    death.last_ms = now_ms
    death.address = message.address
    death.ClearField("original_ttl_ms")
    if message.HasField("ttl_ms"):
        death.original_ttl_ms = message.ttl_ms
        message.ClearField("ttl_ms")
    others = [each for each in message.deaths if (each.queue, each.reason) != (queue, reason)]
    death.ClearField("exchange")
    if message.HasField("exchange"):
        death.exchange = message.exchange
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


def _death(deaths: Iterable[pb.Death], queue: str, reason: Reason, now_ms: int) -> pb.Death:
    """Return a copy of the history entry for this queue and reason, or a new entry."""
    death = pb.Death(queue=queue, reason=reason, first_ms=now_ms)
    for each in deaths:
        if (each.queue, each.reason) == (queue, reason):
            death.CopyFrom(each)
    return death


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
