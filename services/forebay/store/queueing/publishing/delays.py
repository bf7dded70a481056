"""The header `x-delay`, with the behavior of RabbitMQ's delayed-message plugin."""

from forebay.api.queue_settings import MAX_DELAY_MS
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.properties import Properties

HEADER = "x-delay"


def requested_ms(message: pb.Message) -> int:
    """Return the delay in milliseconds that a message's `x-delay` header requests.

    The result is 0 unless the header is a positive number of at most `MAX_DELAY_MS`.
    """
    if HEADER not in message.headers:
        return 0
    try:
        value = float(message.headers[HEADER])
    except ValueError:
        return 0
    return int(value) if 0 < value <= MAX_DELAY_MS else 0


def mark_elapsed(message: pb.Message) -> None:
    """Negate a message's `x-delay` header once the delay is over, so that no exchange delays the message again."""
    if delay_ms := requested_ms(message):
        message.headers[HEADER] = str(-delay_ms)
        if message.amqp_properties:
            properties = Properties.decode(message.amqp_properties)
            properties.change_headers({HEADER: -delay_ms})
            message.amqp_properties = properties.encode()
