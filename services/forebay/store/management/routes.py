"""The routes of the management API, and the requests that they answer."""

from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Any, NamedTuple

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.runtime.errors import invalid_field
from forebay.store.broker.session import Session
from forebay.util.qualified_names import qualify, split

DEFAULT_EXCHANGE = "amq.default"
"""Stands for the empty name in a path."""
Json = dict[str, Any]


class Request(NamedTuple):
    """The request of a user who has logged in."""

    session: Session
    path: Mapping[str, str]
    """The decoded variables of the route's path."""
    query: Mapping[str, str]
    body: Json
    headers: Mapping[str, str]

    def name(self, variable: str = "name") -> str:
        """Return the qualified name of a queue or exchange in the path."""
        name = self.path[variable]
        return qualify(self.path["host"], "" if name == DEFAULT_EXCHANGE else name)

    def covers(self, host: str) -> bool:
        """Return whether a listing includes a virtual host."""
        principal = self.session.principal
        return self.path.get("host", host) == host and (principal.may_enter(host) or principal.may_monitor(host))

    def shows(self, name: str) -> bool:
        """Return whether a listing includes a queue or exchange."""
        return self.covers(split(name)[0]) and self.session.principal.may_see(name)

    def counts(self, name: str) -> bool:
        """Return whether totals include a queue or exchange."""
        host = split(name)[0]
        return self.shows(name) or (self.covers(host) and self.session.principal.may_monitor(host))


class Reply(NamedTuple):
    """A response with another status than 200."""

    status: HTTPStatus
    value: object = None
    location: str = ""


class Route(NamedTuple):
    """An operation. `{host}` in its path is a virtual host that the user must be able to enter or monitor."""

    method: str
    path: str
    """Below `/api/`."""
    answer: Callable[[Request], Awaitable[object]]
    """Returns a `Reply` or the JSON value of the response, or raises `ServiceError`."""
    tag: UserTag = UserTag.MANAGEMENT
    """The one that RabbitMQ requires."""


def flag(values: Mapping[str, object], name: str, *, default: bool = False) -> bool:
    """Return a Boolean of a body or query. rabbitmqadmin sends them as strings."""
    value = values.get(name)
    if value is None:
        return default
    if str(value).lower() not in ("true", "false"):
        raise invalid_field(name, f"is {value!r:.80}: use true or false")
    return str(value).lower() == "true"
