"""Conversions of message fields that publishers, consumers and replays share."""

from io import BytesIO
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.arguments import Seconds, as_seconds

MAX_DELAY_SECONDS = 3650 * 86_400
TOPIC_EXCHANGE = "amq.topic"
_PAYLOAD_FORMAT = b"\x01"
_USER_PROPERTY = b"\x26"


class MqttProperties(NamedTuple):
    """The MQTT 5 properties that no other field of a message holds completely."""

    payload_is_text: bool
    """The Payload Format Indicator."""
    user_properties: list[tuple[str, str]]
    """In order, and with repeated names."""


def read_mqtt_properties(encoded: bytes) -> MqttProperties:
    """Decode `MqttOrigin.properties`, which the Store has validated."""
    stream = BytesIO(encoded)

    def read_value() -> bytes:
        return stream.read(int.from_bytes(stream.read(2)))

    is_text = False
    pairs = []
    while kind := stream.read(1):
        if kind == _PAYLOAD_FORMAT:
            is_text = any(stream.read(1))
        elif kind == _USER_PROPERTY:
            pairs.append((read_value().decode(), read_value().decode()))
        else:
            read_value()
    return MqttProperties(is_text, pairs)


def mark_forwarded(message: pb.Message) -> None:
    """Prepare a delivered message to be published again: it keeps its MQTT sender, and replaces no retained message."""
    message.retain = False
    if message.HasField("mqtt"):
        message.mqtt.forwarded = True


def as_delay_ms(delay: Seconds | None) -> int:
    """Return a delay in milliseconds, which is 0 only for no delay. Raises `TypeError` or `ArgumentError`."""
    seconds = 0 if delay is None else as_seconds("delay", delay, 0, MAX_DELAY_SECONDS)
    return max(round(seconds * 1000), int(seconds > 0))


def exchange_of(message: pb.Message | pb.Death) -> str:
    """Return the name of the exchange that routed a message."""
    return message.exchange if message.HasField("exchange") else TOPIC_EXCHANGE


def original_message(letter: pb.Message, to: str) -> pb.Message:
    """Return a dead letter as it was before its last death, or for the address `to` on `amq.topic` if that is given."""
    message = pb.Message()
    message.CopyFrom(letter)
    for name in ("exchange", "delay_ms", "ttl_ms", "deaths", "taken_ms", "publisher", "number"):
        message.ClearField(name)
    mark_forwarded(message)
    message.address = to
    if letter.deaths:
        death = letter.deaths[0]
        message.address = to or death.address
        if not to and death.HasField("exchange"):
            message.exchange = death.exchange
        if death.HasField("original_ttl_ms"):
            message.ttl_ms = death.original_ttl_ms
    return message
