"""The interface through which gRPC and AMQP publishers use the MQTT server.

It is defined here because the code of those protocols may not import the MQTT server.
"""

from typing import Protocol

from forebay.pb.store.v1 import store_pb2 as pb


class MqttGateway(Protocol):
    """The operations of the MQTT server that other protocols use. Methods raise `ServiceError`."""

    @property
    def is_open(self) -> bool:
        """Whether the MQTT server is ready for retained messages. If not, await `open` before publishing one."""
        ...

    async def open(self) -> None:
        """Wait until the retained messages are available."""
        ...

    def check_retained(self, message: pb.Message) -> None:
        """Check that a message is of a kind that can be retained."""
        ...

    def check_origin(self, origin: pb.MqttOrigin) -> None:
        """Validate the MQTT details of a forwarded message, such as its QoS, client ID and properties."""
        ...
