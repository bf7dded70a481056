"""The routes that list AMQP channels, and the channel of each consumer."""

from collections import defaultdict
from collections.abc import AsyncIterator

from forebay.common.turns import in_turns
from forebay.store.listeners.client import ChannelStatus
from forebay.store.listeners.connections import Connection, Connections
from forebay.store.management.node import NODE
from forebay.store.management.routes import Json, Request, Route

ConsumerKey = tuple[str, str, str]
"""Identifies a consumer by the client's address, the queue and the consumer tag."""


class ChannelReports:
    """Serves the routes that list AMQP channels. A user who may see a connection also sees its channels."""

    def __init__(self, connections: Connections) -> None:
        self._connections = connections

    def routes(self) -> list[Route]:
        """Return the routes."""
        paths = "channels", "vhosts/{host}/channels", "connections/{name}/channels"
        return [Route("GET", path, self._list) for path in paths]

    async def of_consumers(self, request: Request) -> dict[ConsumerKey, list[Json]]:
        """Return the `channel_details` of each AMQP consumer, by client address, queue and consumer tag.

        Each value is a list, because two channels of one connection may use the same consumer tag.
        """
        found = defaultdict[ConsumerKey, list[Json]](list)
        async for connection, channel in self._channels(request):
            for queue, tag in channel.consumers:
                found[connection.peer, queue, tag].append(_identity(connection, channel) | _origin(connection))
        return found

    async def _list(self, request: Request) -> list[Json]:
        return [
            {
                **_identity(connection, channel),
                "vhost": connection.virtual_host,
                "connection_details": {"name": connection.peer, **_origin(connection)},
                "state": "running",
                "consumer_count": len(channel.consumers),
                "prefetch_count": channel.prefetch,
                "confirm": channel.confirm,
                "transactional": channel.transactional,
                "messages_unacknowledged": channel.unacked,
                "messages_unconfirmed": channel.unconfirmed,
            }
            async for connection, channel in self._channels(request)
            if request.path.get("name") in (None, connection.peer)
        ]

    async def _channels(self, request: Request) -> AsyncIterator[tuple[Connection, ChannelStatus]]:
        async for connection in in_turns(self._connections.visible_to(request.session.principal)):
            for channel in connection.channels() if request.covers(connection.virtual_host) else ():
                yield connection, channel


def without_channel(peer: str) -> Json:
    """Return the `channel_details` of a consumer that has no visible channel. Clients require all of these keys."""
    return {"connection_name": peer, "node": NODE, "name": "", "number": 0, "user": "", "peer_host": "", "peer_port": 0}


def _identity(connection: Connection, channel: ChannelStatus) -> Json:
    user = connection.user.name if connection.user else ""
    return {"name": f"{connection.peer} ({channel.number})", "number": channel.number, "node": NODE, "user": user}


def _origin(connection: Connection) -> Json:
    address = connection.address
    return {"connection_name": connection.peer, "peer_host": address.host, "peer_port": address.port}
