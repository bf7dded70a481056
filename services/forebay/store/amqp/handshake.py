"""The opening of an AMQP connection: login, limits and virtual host."""

from functools import cache
from typing import Any

from forebay.common.errors import ServiceError
from forebay.store.amqp.link import Link
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import Reader, long_string
from forebay.store.amqp_codec.frames import FRAME_MAX, MIN_FRAME_MAX, Method, method_frame
from forebay.store.broker.broker import Broker
from forebay.store.broker.session import Session
from forebay.store.product import PRODUCT, RABBITMQ_VERSION

CHANNEL_MAX = 2047
HEARTBEAT_SECONDS = 60
CLIENT_CAPABILITIES = ("consumer_cancel_notify", "connection.blocked")
CAPABILITIES = (
    *CLIENT_CAPABILITIES,
    *("publisher_confirms", "exchange_exchange_bindings", "basic.nack", "consumer_priorities"),
    *("authentication_failure_close", "per_consumer_qos", "direct_reply_to"),
)
SERVER_PROPERTIES = {
    # Clients choose their behavior by these two. Celery, for example, shares its prefetch only with RabbitMQ 3.
    "product": "RabbitMQ",
    "version": RABBITMQ_VERSION,
    **PRODUCT,
    "platform": f"Forebay {PRODUCT['product_version']}",
    "information": f"This is Forebay, which is compatible with RabbitMQ {RABBITMQ_VERSION}",
    "capabilities": dict.fromkeys(CAPABILITIES, True),
}


@cache
def start_frame(has_certificate: bool) -> bytes:
    """Return the encoded `connection.start` frame, with EXTERNAL login if the client has a certificate.

    The frame is too large to encode again for each connection.
    """
    mechanisms = b"PLAIN AMQPLAIN EXTERNAL" if has_certificate else b"PLAIN AMQPLAIN"
    return method_frame(0, Method.CONNECTION_START, 0, 9, SERVER_PROPERTIES, mechanisms, b"en_US")


class Handshake:
    """Runs the opening handshake of an AMQP connection, up to `connection.open`.

    It also keeps the negotiated settings, such as the heartbeat interval.
    """

    def __init__(self, link: Link, broker: Broker) -> None:
        self.expected: Method | None = Method.CONNECTION_START_OK
        """The method that the client must send next, or None once the connection is open."""
        self.channel_max = self.heartbeat = 0
        self.name = self.client = self.platform = ""
        self._link = link
        self._broker = broker

    def start(self) -> None:
        """Send `connection.start` in reply to the client's protocol header."""
        self._link.reply(start_frame(self._link.client.has_certificate))

    async def handle(self, method: Method, values: list[Any]) -> None:
        """Handle the client's next handshake method. Raises `AmqpError`."""
        if method is not self.expected:
            raise AmqpError(Code.COMMAND_INVALID, f"{method.label} is not expected on channel 0 now")
        if method is Method.CONNECTION_START_OK:
            await self._log_in(*values[:3])
        elif method is Method.CONNECTION_TUNE_OK:
            self._tune(*values)
        else:
            self._open(values[0])

    async def _log_in(self, properties: dict[str, Any], mechanism: str, response: bytes) -> None:
        link = self._link
        product, release, self.name, self.platform = (
            str(properties.get(key) or "")[:255] for key in ("product", "version", "connection_name", "platform")
        )
        self.client = f"{product} {release}".strip()
        if isinstance(capabilities := properties.get("capabilities"), dict):
            link.capabilities = frozenset(filter(capabilities.get, CLIENT_CAPABILITIES))
        try:
            user = await link.client.login(*_credentials(mechanism, response))
            link.session = Session(self._broker, user, link.client.peer)
        except ServiceError as error:
            raise AmqpError(Code.ACCESS_REFUSED, error.message) from None
        self.expected = Method.CONNECTION_TUNE_OK
        link.send(0, Method.CONNECTION_TUNE, CHANNEL_MAX, FRAME_MAX, HEARTBEAT_SECONDS)

    def _tune(self, channel_max: int, frame_max: int, heartbeat: int) -> None:
        if frame_max and not MIN_FRAME_MAX <= frame_max <= FRAME_MAX:
            raise AmqpError(Code.NOT_ALLOWED, f"frame_max is {frame_max}: use {MIN_FRAME_MAX} to {FRAME_MAX}")
        self.channel_max = min(channel_max or CHANNEL_MAX, CHANNEL_MAX)
        self.heartbeat = heartbeat
        self._link.frame_max = frame_max or FRAME_MAX
        self.expected = Method.CONNECTION_OPEN

    def _open(self, virtual_host: str) -> None:
        try:
            self._link.client.opened(virtual_host)
        except ServiceError as error:
            raise AmqpError(Code.NOT_ALLOWED, error.message) from None
        self._link.virtual_host = virtual_host
        self.expected = None
        self._link.send(0, Method.CONNECTION_OPEN_OK, "")


def _credentials(mechanism: str, response: bytes) -> tuple[str, bytes | None]:
    if mechanism == "PLAIN" and len(parts := response.split(b"\0")) == 3:
        return parts[1].decode(errors="replace"), parts[2]
    if mechanism == "AMQPLAIN":
        table = Reader(long_string(response)).table()
        return str(table.get("LOGIN", "")), str(table.get("PASSWORD", "")).encode()
    if mechanism == "EXTERNAL":
        return "", None
    raise AmqpError(Code.ACCESS_REFUSED, f"the {mechanism!r:.40} login is malformed or unsupported: use PLAIN")
