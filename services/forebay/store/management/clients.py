"""The routes that list and close connections, and that read users and their permissions."""

from collections.abc import Awaitable, Callable
from functools import partial
from http import HTTPStatus

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.common.errors import NotFoundError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.user import User
from forebay.store.listeners.connections import Connection, Connections
from forebay.store.management.node import NODE
from forebay.store.management.routes import Json, Reply, Request, Route
from forebay.store.tenancy import repairs


class ClientReports:
    """Serves the routes for connections, users and permissions. The name of a connection is its client's address."""

    def __init__(self, connections: Connections) -> None:
        self._connections = connections

    def routes(self) -> list[Route]:
        """Return the routes."""
        of_users: dict[str, Callable[[Request], Awaitable[object]]] = {
            "users": self.users,
            "users/{user}": partial(_single, self.users),
            "users/{user}/permissions": self.permissions,
            "permissions": self.permissions,
            "permissions/{host}/{user}": partial(_single, self.permissions),
            "vhosts/{host}/permissions": self.permissions,
            "topic-permissions": self.topic_permissions,
        }
        return [
            Route("GET", "connections", self.connections),
            Route("GET", "vhosts/{host}/connections", self.connections),
            Route("GET", "connections/username/{user}", self.connections),
            Route("GET", "connections/{name}", partial(_single, self.connections)),
            Route("DELETE", "connections/username/{user}", self._close),
            Route("DELETE", "connections/{name}", self._close),
            Route("GET", "whoami", self._whoami),
            Route("GET", "user-limits", self._limits),
            Route("GET", "user-limits/{user}", self._limits),
            *(Route("GET", path, answer, UserTag.ADMINISTRATOR) for path, answer in of_users.items()),
        ]

    async def connections(self, request: Request) -> list[Json]:
        """Describe the connections that the request's user may see, in the requested virtual hosts."""
        return [
            _describe(conn)
            for conn in self._connections.visible_to(request.session.principal)
            if request.covers(conn.virtual_host) and request.path.get("name") in (None, conn.peer)
            if request.path.get("user") in (None, conn.user and conn.user.name)
        ]

    async def users(self, request: Request) -> list[Json]:
        """Describe the calling user, and the users of the virtual hosts that the caller administers.

        An administrator of the whole Store sees all users. If the request's path names a user, only that user is
        described. The descriptions include no credentials.
        """
        return [_describe_user(user) for user in self._users() if _is_shown(request, user)]

    async def permissions(self, request: Request) -> list[Json]:
        """Describe the caller's own permissions, and those of other users in the virtual hosts that it administers."""
        return [
            {"user": user.name, "vhost": host, **user.hosts[host].model_dump(include={"configure", "write", "read"})}
            for user in self._users()
            for host in _shown_hosts(request, user)
        ]

    async def topic_permissions(self, request: Request) -> list[Json]:
        """Describe the caller's routing key restrictions, and those of others in virtual hosts it administers."""
        return [
            {"user": user.name, "vhost": host, "exchange": topic.exchange, "write": topic.write, "read": topic.read}
            for user in self._users()
            for host in _shown_hosts(request, user)
            for topic in user.hosts[host].topics
        ]

    async def _limits(self, request: Request) -> list[Json]:
        return [{"user": user["name"], "value": user["limits"]} for user in await self.users(request) if user["limits"]]

    async def _whoami(self, request: Request) -> Json:
        return _describe_user(self._connections.authenticator.without_credentials(request.session.principal.name))

    async def _close(self, request: Request) -> Reply:
        reason = request.headers.get("X-Reason", "").encode(errors="replace").decode()
        selection = pb.CloseConnectionsRequest(
            connection=request.path.get("name", ""), user=request.path.get("user", ""), reason=reason
        )
        repairs.close_connections(request.session, self._connections, selection)
        return Reply(HTTPStatus.NO_CONTENT)

    def _users(self) -> list[User]:
        return sorted(self._connections.authenticator.users.by_name.values(), key=lambda user: user.name)


async def _single(listing: Callable[[Request], Awaitable[list[Json]]], request: Request) -> Json:
    if found := await listing(request):
        return found[0]
    raise NotFoundError(f"{request.path.get('name') or request.path['user']!r} does not exist, or is not visible")


def _is_shown(request: Request, user: User) -> bool:
    is_named = request.path.get("user") in (None, user.name)
    return (is_named and request.session.principal.administers_store) or bool(_shown_hosts(request, user))


def _shown_hosts(request: Request, user: User) -> list[str]:
    caller = request.session.principal
    hosts = filter(request.covers, user.hosts) if request.path.get("user") in (None, user.name) else ()
    return [host for host in hosts if user is caller or caller.may_administer(host)]


def _describe_user(user: User) -> Json:
    limits = {"max-connections": user.login.limits.max_connections, "max-channels": user.login.limits.max_channels}
    stated = {name: limit for name, limit in limits.items() if limit is not None}
    return {"name": user.name, "tags": list(user.spec.tags), "limits": stated}


def _describe(connection: Connection) -> Json:
    status = connection.status()
    return {
        "name": status.peer,
        "vhost": status.virtual_host,
        "user": status.user,
        "node": NODE,
        "type": "network",
        "protocol": status.protocol,
        "state": "blocked" if status.blocked else "running",
        "peer_host": connection.address.host,
        "peer_port": connection.address.port,
        "ssl": status.tls,
        "channels": status.channels,
        "connected_at": status.since.ToMilliseconds(),
        "user_provided_name": status.name,
        "client_properties": {"connection_name": status.name, "product": status.client, "platform": status.platform},
    }
