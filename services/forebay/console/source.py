"""The interface through which the console finds resources and reaches their services."""

from collections.abc import Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from forebay.api.kinds import RESOURCE_KINDS
from forebay.common.errors import ForebayError
from forebay.runtime.monitoring.status_page import Health

SEPARATOR = ":"
"""The character that joins a service's name to the name of an object in it, as in `node:subscription`.

Resource names cannot contain it.
"""


class ConsoleError(ForebayError):
    """A failure to show to the user, with an optional remedy."""

    def __init__(self, message: str, remedy: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.remedy = remedy


class Ref(NamedTuple):
    """Identifies a resource or a part of a service, such as a queue, that has a page in the console."""

    kind: str
    namespace: str
    name: str

    def sibling(self, kind: str, name: str) -> Ref:
        """Return a reference to another resource in the same namespace."""
        return Ref(kind, self.namespace, name)

    def part(self, kind: str, name: str) -> Ref:
        """Return a reference to a part of this service, such as a queue.

        A part's name is unique only within its service.
        """
        return self.sibling(kind, f"{self.name}{SEPARATOR}{name}")


class Problem(NamedTuple):
    """A warning or an error that the console shows, with the affected resource and a suggested remedy."""

    ref: Ref | None
    """The affected resource; None if it is the console itself."""
    health: Health
    reason: str
    message: str
    remedy: str = ""
    snippet: str = ""
    """A command or a piece of a manifest that the user can copy to fix the problem."""


class Pod(NamedTuple):
    """A pod of a resource."""

    name: str
    phase: str
    ready: bool
    restarts: int


@dataclass(frozen=True)
class Resource:
    """A Forebay resource as its manifest declares it, with its status and pods. Its spec may be invalid."""

    ref: Ref
    spec: Mapping[str, Any]
    status: Mapping[str, Any] = field(default_factory=dict)
    """The resource's status as the operator wrote it.

    Without an operator it is empty, except for a Compaction whose runs `forebay up` reports.
    """
    problems: Sequence[Problem] = ()
    pods: Sequence[Pod] = ()

    @property
    def parent(self) -> Ref:
        """The resource that this one refers to, such as a StoreQueue's Store or a Compaction's target.

        It may not exist.
        """
        parent = RESOURCE_KINDS[self.ref.kind].parent_of(self.spec)
        return Ref(parent.kind, parent.namespace or self.ref.namespace, parent.name)

    def value(self, *path: str) -> object:
        """Return the value at a path in the spec, or None."""
        value: object = self.spec
        for key in path:
            value = value.get(key) if isinstance(value, Mapping) else None
        return value

    def text(self, *path: str) -> str:
        """Return the string at a path in the spec, or an empty string if there is none."""
        return value if isinstance(value := self.value(*path), str) else ""


class Endpoint(NamedTuple):
    """The address of a service, and the credentials to call it with."""

    address: str
    tls: Path | None = None
    principal: str = ""
    """The name in the client certificate."""


class Source(Protocol):
    """An installation: the services of `forebay up`, or a namespace of a cluster."""

    title: str
    interval: float
    """Seconds between two listings of the resources. It is also the delay between attempts to connect to a service."""

    async def resources(self) -> Sequence[Resource]:
        """Return all resources. Raises `ConsoleError`."""

    def connect(self, service: Ref) -> AbstractAsyncContextManager[Endpoint]:
        """Return a context manager that yields an endpoint for a service. Raises `ConsoleError`."""

    def diagnose(self, service: Ref) -> str:
        """Return the remedy for an unreachable service."""
