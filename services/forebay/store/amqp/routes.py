"""Decodes `basic.publish` frames, checks the client's permissions, and finds the destination queues.

The result is cached, so later messages with an identical frame skip this work.
"""

from dataclasses import dataclass

from forebay.common.qualified_names import qualify
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import Principal
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.frames import decode_method
from forebay.store.broker.session import Session
from forebay.store.queueing.publishing.topology import ExchangeSpec, Topology

MAX_ROUTES = 4096
"""Maximum number of cached routes. The cache is cleared when it is full."""
_Key = tuple[bytes, Principal, str]


@dataclass(slots=True)
class Route:
    """The decoded and authorized fields of a `basic.publish` method, with the queues that it routes to."""

    exchange: ExchangeSpec
    mandatory: bool
    fields: bytes
    """The `address` and `exchange` fields of the published messages, serialized as protobuf."""
    targets: tuple[str, ...] | None
    """The names of the destination queues, or None if each message must be routed separately.

    That is necessary if an exchange on the route looks at more than the routing key, or can delay messages.
    """
    version: int
    """The version of the exchanges and bindings from which `targets` was computed."""


class Routes:
    """A cache of decoded `basic.publish` frames, with their destination queues and permission checks.

    All connections share the cache, so idle connections use no memory for it. A cached permission cannot become stale:
    a user that loses a permission is disconnected, and gets different cache entries when it logs in again.
    """

    def __init__(self, topology: Topology) -> None:
        self._topology = topology
        self._version = topology.version
        self._known: dict[_Key, Route] = {}

    def find(self, method: bytes, session: Session, virtual_host: str) -> Route:
        """Return the exchange, routing key and destination queues of a `basic.publish` frame's payload.

        Raises `AmqpError` or `ServiceError`.
        """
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
