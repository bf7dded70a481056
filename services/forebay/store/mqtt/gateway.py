"""Validates messages from gRPC and AMQP publishers that use MQTT features.

These are retained messages, and forwarded messages that carry the details of their original MQTT sender.
"""

from forebay.common.qualified_names import split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.topics import swap_separators
from forebay.store.broker.arguments import invalid
from forebay.store.mqtt.server import MqttServer
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.fields import P, Reader, with_length
from forebay.store.mqtt.wire.packets import FORWARDED, MAX_CLIENT_ID_BYTES
from forebay.store.mqtt.wire.topics import MAX_BYTES, MAX_LEVELS, check_topic, is_topic
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE


class Gateway:
    """Gives gRPC and AMQP publishers access to the MQTT server. It implements `MqttGateway`."""

    def __init__(self, server: MqttServer) -> None:
        self._server = server

    @property
    def is_open(self) -> bool:
        """Whether the MQTT server is ready for retained messages. If not, await `open` before publishing one."""
        return self._server.ready.is_set()

    async def open(self) -> None:
        """Wait until the MQTT server has recovered its state, and can accept retained messages."""
        await self._server.open()

    def check_retained(self, message: pb.Message) -> None:
        """Raise an error if a message cannot be an MQTT retained message.

        It must go to the topic exchange, have a routing key that is a valid topic, and have no delay.
        """
        if message.HasField("exchange") and split(message.exchange)[1] != TOPIC_EXCHANGE:
            raise invalid("exchange", message.exchange, f"{TOPIC_EXCHANGE} for a retained message")
        if not is_topic(swap_separators(message.address)):
            limits = f"1 to {MAX_BYTES} bytes in at most {MAX_LEVELS} words, without + and #"
            raise invalid("address", message.address, f"{limits}, for a retained message")
        if message.delay_ms:
            raise invalid("delay", message.delay_ms, "none for a retained message")

    def check_origin(self, origin: pb.MqttOrigin) -> None:
        """Validate the MQTT sender details and properties of a forwarded message; see `MqttGateway`.

        A message with invalid properties would break a subscriber's connection every time that it is delivered.
        """
        if origin.qos > 2:
            raise invalid("messages.mqtt.qos", origin.qos, "0, 1 or 2")
        if len(longest := max(origin.user, origin.device, origin.client_id, key=len)) > MAX_CLIENT_ID_BYTES:
            raise invalid("messages.mqtt", longest[:20], f"names of at most {MAX_CLIENT_ID_BYTES} characters")
        try:
            properties = Reader(with_length(origin.properties)).properties(FORWARDED) if origin.properties else {}
            if P.RESPONSE_TOPIC in properties:
                check_topic(properties[P.RESPONSE_TOPIC])
        except MqttError as error:
            expected = f"those of a delivered message ({error})"
            raise invalid("messages.mqtt.properties", origin.properties[:20], expected) from None
