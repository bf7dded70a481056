"""The routes of the management API, and the requests that they answer."""

from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Any, NamedTuple

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.common.errors import invalid_field
from forebay.common.qualified_names import qualify, split
from forebay.store.broker.session import Session

DEFAULT_EXCHANGE = "amq.default"
"""The name that stands for the default exchange, whose own name is empty, in a URL path."""
Json = dict[str, Any]


class Request(NamedTuple):
    """An HTTP request to the management API, together with the session of its authenticated user."""

    session: Session
    path: Mapping[str, str]
    """The decoded variables of the route's path."""
    query: Mapping[str, str]
    body: Json
    headers: Mapping[str, str]

    def name(self, variable: str = "name") -> str:
        """Return the queue or exchange name in the URL path's variable `variable`, qualified by its virtual host."""
        name = self.path[variable]
        return qualify(self.path["host"], "" if name == DEFAULT_EXCHANGE else name)

    def covers(self, host: str) -> bool:
        """Return whether the request includes the virtual host `host`, and the user may access or monitor that host.

        A request whose path names no virtual host includes all of them.
        """
        principal = self.session.principal
        return self.path.get("host", host) == host and (principal.may_enter(host) or principal.may_monitor(host))

    def shows(self, name: str) -> bool:
        """Return whether a queue or exchange is within the request's scope, and its user may see it."""
        return self.covers(split(name)[0]) and self.session.principal.may_see(name)

    def counts(self, name: str) -> bool:
        """Return whether a queue or exchange is included in the totals that are reported for this request.

        It is if the user may see it, or may monitor its virtual host. The request must also ask about that host.
        """
        host = split(name)[0]
        return self.shows(name) or (self.covers(host) and self.session.principal.may_monitor(host))


class Reply(NamedTuple):
    """A management API response that is sent as it is, without applying the query's `sort`, `page` or `columns`."""

    status: HTTPStatus
    value: object = None
    location: str = ""


class Route(NamedTuple):
    """One endpoint of the management API: its HTTP method, path, handler and required user tag.

    The path may contain `{host}`, which stands for a virtual host. The user must then have permission to access or
    monitor that host.
    """

    method: str
    path: str
    """The route's path, relative to `/api/`."""
    answer: Callable[[Request], Awaitable[object]]
    """The handler, which returns a `Reply` or the JSON value of the response, or raises `ServiceError`."""
    tag: UserTag = UserTag.MANAGEMENT
    """The RabbitMQ user tag that this route requires. It applies only to users whose spec sets `rabbitmqTags`."""


def flag(values: Mapping[str, object], name: str, *, default: bool = False) -> bool:
    """Return the Boolean field `name` of a request's body or query, or `default` if it is absent.

    The text "true" or "false" is accepted too, because rabbitmqadmin sends strings.
    """
    value = values.get(name)
    if value is None:
        return default
    if str(value).lower() not in ("true", "false"):
        raise invalid_field(name, f"is {value!r:.80}: use true or false")
    return str(value).lower() == "true"
