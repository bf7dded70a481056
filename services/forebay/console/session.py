"""Holds the console's gRPC clients for one service, and converts failed calls to problems for display."""

import json
from collections.abc import AsyncIterable, Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any, Protocol, Self

from forebay.common.closing import Closing
from forebay.common.errors import (
    DeadlineExceededError,
    ForebayError,
    PermissionDeniedError,
    ServiceError,
    UnavailableError,
)
from forebay.console.source import ConsoleError, Endpoint, Problem, Ref
from forebay.runtime.monitoring.status_page import Health

DENIED = "AccessDenied"


class Client(Protocol):
    """The interface that the console needs from the gRPC client classes of `forebay.client`."""

    @classmethod
    def connect(cls, address: str, tls: Path | None = None) -> Self:
        """Create a gRPC client for the service at `address`."""

    async def close(self) -> None:
        """Close the client's connections to the service."""


Factory = Callable[[str, Path | None], Any]


class Session(Closing):
    """The gRPC clients through which the console calls one service, and the errors of their calls."""

    def __init__(self, service: Ref, endpoint: Endpoint, factories: Mapping[type, Factory] | None = None) -> None:
        """Create a session for a service.

        `factories` maps a client class to a function that creates the client. That function is used instead of the
        class's `connect` method.
        """
        self._factories = factories or {}
        self.service = service
        self.endpoint = endpoint
        self.errors: list[ServiceError] = []
        """The errors of failed service calls. `attempt` adds them, and `take_problems` removes them for display."""
        self._clients: dict[type, Any] = {}

    def client[C: Client](self, kind: type[C]) -> C:
        """Return this session's gRPC client of the class `kind`. The client is created on first use."""
        if kind not in self._clients:
            connect = self._factories.get(kind, kind.connect)
            self._clients[kind] = connect(self.endpoint.address, self.endpoint.tls)
        client: C = self._clients[kind]
        return client

    async def attempt[T](self, call: Awaitable[T]) -> T | None:
        """Await a call to the service, and return its result. After a `ServiceError`, record it and return None.

        `UnavailableError` and `DeadlineExceededError` are raised instead, because they suggest that the service is
        unreachable.
        """
        try:
            return await call
        except UnavailableError, DeadlineExceededError:
            raise
        except ServiceError as error:
            self.errors.append(error)
            return None

    def take_problems(self) -> list[Problem]:
        """Return the errors of recent service calls as `Problem` objects for display, and forget them.

        All errors that are due to a missing access rule are combined into one.
        """
        errors, self.errors = self.errors, []
        denied = [error for error in errors if is_denial(error)]
        others = [self.explain(error) for error in errors if not is_denial(error)]
        return [self._denial(denied), *others] if denied else others

    def explain(self, error: ForebayError) -> Problem:
        """Convert the error of a failed service call to a `Problem` for display.

        If the call was denied for lack of an access rule, the problem suggests a rule to add.
        """
        if isinstance(error, ServiceError) and is_denial(error):
            return self._denial([error])
        return describe(self.service, error)

    def _denial(self, errors: list[ServiceError]) -> Problem:
        methods = sorted({error.facts["method"].rpartition(".")[2] for error in errors})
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
    """Return whether a call was denied for lack of an access rule."""
    return isinstance(error, PermissionDeniedError) and "method" in error.facts


def describe(ref: Ref | None, error: ForebayError) -> Problem:
    """Convert an exception to a `Problem` that the console shows for the resource `ref`."""
    message = str(error)
    if isinstance(error, ServiceError):
        details = [f"{field}: {text}" for field, text in error.violations if text not in message]
        message = "; ".join([message, *details])
    return Problem(ref, Health.FAILED, "Failed", message, error.remedy if isinstance(error, ConsoleError) else "")


async def first[T](entries: AsyncIterable[T], count: int) -> list[T]:
    """Return at most `count` entries of a paged listing."""
    found: list[T] = []
    async for entry in entries:
        found.append(entry)
        if len(found) == count:
            break
    return found
