"""Decodes, authorizes and routes `basic.publish`, once for all messages that repeat its bytes."""

from dataclasses import dataclass

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import Principal
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.frames import decode_method
from forebay.store.broker.session import Session
from forebay.store.queueing.publishing.topology import ExchangeSpec, Topology
from forebay.util.qualified_names import qualify

MAX_ROUTES = 4096
"""The cache is cleared when it reaches this size."""
_Key = tuple[bytes, Principal, str]


@dataclass(slots=True)
class Route:
    """A permitted `basic.publish`."""

    exchange: ExchangeSpec
    mandatory: bool
    fields: bytes
    """The serialized `address` and `exchange` of its messages."""
    targets: tuple[str, ...] | None
    """Their queues; None if those depend on the headers."""
    version: int
    """Of the topology for which `targets` holds."""


class Routes:
    """Shared by all connections, so that idle ones hold nothing.

    Permissions can be cached, because a user that loses one also loses its connections, and is another principal.
    """

    def __init__(self, topology: Topology) -> None:
        self._topology = topology
        self._version = topology.version
        self._known: dict[_Key, Route] = {}

    def find(self, method: bytes, session: Session, virtual_host: str) -> Route:
        """Return the route for the payload of a method frame. Raises `AmqpError` or `ServiceError`."""
        if self._version != self._topology.version or len(self._known) >= MAX_ROUTES:
            self._version = self._topology.version
            self._known = {}
        key = method, session.principal, virtual_host
        route = self._known.get(key)
        if route is None:
            route = self._known[key] = self._resolve(method, session, virtual_host)
        return route

    def _resolve(self, method: bytes, session: Session, virtual_host: str) -> Route:
        name, key, mandatory, immediate = decode_method(method)[1]
        if immediate:
            raise AmqpError(Code.NOT_IMPLEMENTED, "immediate=true")  # py-amqp compares the whole text
        exchange = session.check_publish(qualify(virtual_host, name), key)
        fields = pb.Message(address=key, exchange=exchange.name).SerializeToString()
        targets = self._topology.fixed_route(exchange.name, key)
        return Route(exchange, mandatory, fields, targets, self._topology.version)
