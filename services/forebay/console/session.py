"""Holds the clients of one service, and turns failed calls into problems."""

import json
from collections.abc import AsyncIterable, Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any, Protocol, Self, TypeVar

from forebay.console.source import ConsoleError, Endpoint, Problem, Ref
from forebay.runtime.closing import Closing
from forebay.runtime.errors import (
    DeadlineExceededError,
    ForebayError,
    PermissionDeniedError,
    ServiceError,
    UnavailableError,
)
from forebay.runtime.monitoring.status_page import Health

T = TypeVar("T")
DENIED = "AccessDenied"


class Client(Protocol):
    """A client class of `forebay.client`."""

    @classmethod
    def connect(cls, address: str, tls: Path | None = None) -> Self:
        """Create a client."""

    async def close(self) -> None:
        """Close its connections."""


C = TypeVar("C", bound=Client)
Factory = Callable[[str, Path | None], Any]


class Session(Closing):
    """The connections to one service."""

    def __init__(self, service: Ref, endpoint: Endpoint, factories: Mapping[type, Factory] | None = None) -> None:
        """`factories` replace the `connect` of client classes."""
        self._factories = factories or {}
        self.service = service
        self.endpoint = endpoint
        self.errors: list[ServiceError] = []
        """The failures that `attempt` has caught."""
        self._clients: dict[type, Any] = {}

    def client(self, kind: type[C]) -> C:
        """Return the client of a class."""
        if kind not in self._clients:
            connect = self._factories.get(kind, kind.connect)
            self._clients[kind] = connect(self.endpoint.address, self.endpoint.tls)
        client: C = self._clients[kind]
        return client

    async def attempt(self, call: Awaitable[T]) -> T | None:
        """Await a call. If it fails although the service is reachable, record the error and return None."""
        try:
            return await call
        except (UnavailableError, DeadlineExceededError):
            raise
        except ServiceError as error:
            self.errors.append(error)
            return None

    def take_problems(self) -> list[Problem]:
        """Return and forget the recorded errors. All denials become one problem."""
        errors, self.errors = self.errors, []
        denied = [each for each in errors if is_denial(each)]
        others = [self.explain(each) for each in errors if not is_denial(each)]
        return [self._denial(denied), *others] if denied else others

    def explain(self, error: ForebayError) -> Problem:
        """Describe a failed call."""
        if isinstance(error, ServiceError) and is_denial(error):
            return self._denial([error])
        return describe(self.service, error)

    def _denial(self, errors: list[ServiceError]) -> Problem:
        methods = sorted({each.facts["method"].rpartition(".")[2] for each in errors})
        principal = self.endpoint.principal or "*"
        return Problem(
            self.service,
            Health.WARNING,
            DENIED,
            f"{self.endpoint.principal or 'the console'} may not call {', '.join(methods)}",
            f"Add this rule to spec.access of the {self.service.kind}:",
            f"- principal: {json.dumps(principal)}\n  methods: [{', '.join(methods)}]",
        )

    async def close(self) -> None:
        """Close all clients."""
        for client in self._clients.values():
            await client.close()


def is_denial(error: ServiceError) -> bool:
    """Return whether an access rule would have allowed the call."""
    return isinstance(error, PermissionDeniedError) and "method" in error.facts


def describe(ref: Ref | None, error: ForebayError) -> Problem:
    """Convert an error to a problem."""
    message = str(error)
    if isinstance(error, ServiceError):
        details = [f"{field}: {text}" for field, text in error.violations if text not in message]
        message = "; ".join([message, *details])
    return Problem(ref, Health.FAILED, "Failed", message, error.remedy if isinstance(error, ConsoleError) else "")


async def first(entries: AsyncIterable[T], count: int) -> list[T]:
    """Return at most `count` entries of a paged listing."""
    found: list[T] = []
    async for entry in entries:
        found.append(entry)
        if len(found) == count:
            break
    return found
