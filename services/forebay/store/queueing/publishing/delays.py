"""The header `x-delay`, with the behavior of RabbitMQ's delayed-message plugin."""

from forebay.api.queue_settings import MAX_DELAY_MS
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.properties import Properties

HEADER = "x-delay"


def requested_ms(message: pb.Message) -> int:
    """Return the delay that a message asks of a delayed exchange; 0 unless it is a positive number within the limit."""
    if HEADER not in message.headers:
        return 0
    try:
        value = float(message.headers[HEADER])
    except ValueError:
        return 0
    return int(value) if 0 < value <= MAX_DELAY_MS else 0


def mark_elapsed(message: pb.Message) -> None:
    """Negate the header, so that no further exchange delays the message."""
    if delay_ms := requested_ms(message):
        message.headers[HEADER] = str(-delay_ms)
        if message.amqp_properties:
            properties = Properties.decode(message.amqp_properties)
            properties.change_headers({HEADER: -delay_ms})
            message.amqp_properties = properties.encode()
