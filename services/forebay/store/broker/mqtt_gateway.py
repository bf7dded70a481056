"""What gRPC and AMQP publishers need from the MQTT server, which their layers cannot import."""

from typing import Protocol

from forebay.pb.store.v1 import store_pb2 as pb


class MqttGateway(Protocol):
    """Methods raise `ServiceError`."""

    @property
    def is_open(self) -> bool:
        """Whether a retained message may be published without `open`."""
        ...

    async def open(self) -> None:
        """Wait until the retained messages are available."""
        ...

    def check_retained(self, message: pb.Message) -> None:
        """Check that a message is of a kind that can be retained."""
        ...

    def check_origin(self, origin: pb.MqttOrigin) -> None:
        """Check that a forwarded origin is one that an MQTT client could have had."""
        ...
