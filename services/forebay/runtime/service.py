"""The interface that a service implements to be run by a `Host`."""

from __future__ import annotations

from abc import abstractmethod
from typing import TYPE_CHECKING, NamedTuple, Protocol

if TYPE_CHECKING:  # Spark workers reach this module through `Degradation`, and need neither aiohttp nor the models.
    from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence

    import grpc
    from aiohttp.typedefs import Handler
    from prometheus_client.metrics_core import Metric

    from forebay.api.v1alpha1 import AccessRule
    from forebay.runtime.config.changes import Identity, Plan
    from forebay.runtime.config.document import ConfigDocument
    from forebay.runtime.config.revisions import ResourceResult
    from forebay.runtime.grpc.handlers import Handler as RpcHandler
    from forebay.runtime.tasks import Supervisor
    from forebay.util.spill_usage import SpillUsage

GRACE_SECONDS = 10.0
"""Time for which a peer or an endpoint may fail before that is a degradation. A restart or failover is quicker."""
LISTED_BACKLOGS = 5
"""Number of the largest backlogs that a status names."""


class SpillBacklog(NamedTuple):
    """What a service keeps in its Spill for one receiver."""

    name: str
    """The receiver's type and name, e.g. `peer east`."""
    memory_bytes: int


class Degradation(NamedTuple):
    """A problem that reduces a service's function but does not affect its readiness."""

    reason: str
    """Machine-readable cause, e.g. `SpillUnavailable`."""
    message: str
    """The problem, its effect and the remedy."""
    kind: str = ""
    """Kind of the affected resource, e.g. `Spill`; empty for the service itself."""
    name: str = ""
    """Name of that resource, in the service's namespace."""


class Service(Protocol):
    """A Forebay service. All methods are called on the event loop.

    The host calls `register`, `start` and `apply`, and then reports readiness. It calls `apply` again for each newer
    configuration, and `quiesce` and `drain` at shutdown. Subclasses may omit the methods that have a default here.
    """

    name: str
    """The NAME in `forebay serve NAME`."""
    watched: Collection[str] = ()
    """Methods that the operator calls to read the service's status, as `package.Service/Method`."""
    fixed_window: bool = False
    """Keeps gRPC from growing its receive window, which buffers 4 MB for each stream that the service does not read."""

    def register(self, server: grpc.aio.Server) -> Sequence[str]:
        """Add the servicers, and return the full names of their gRPC services for health checks and reflection.

        Their methods are not called until the service is ready.
        """
        ...

    async def start(self, tasks: Supervisor) -> None:
        """Recover state from disk and start working. Spawn long-lived tasks in `tasks`.

        Do not wait for Redis or a peer: report an unavailable dependency as a degradation.
        """
        ...

    async def apply(self, document: ConfigDocument) -> Sequence[ResourceResult]:
        """Apply a configuration, changing only what differs, and return one result per resource, in order.

        An invalid resource is reported in its result and does not affect the others.
        """
        ...

    async def drain(self) -> None:
        """Finish or hand back in-flight work, and flush it. Called after all gRPC calls have ended.

        It is also called if `start` failed or was interrupted.
        """
        ...

    def quiesce(self) -> None:
        """Begin shutting down: refuse new work, and end long streams, with UNAVAILABLE if they have work left."""

    async def flush_streams(self, deadline: float) -> None:
        """After `quiesce`, wait briefly for the last responses that no client will acknowledge.

        The server then stops, and waits until clients have received what it has written by then. Later responses can
        be lost with their connection. Calls are cancelled at `deadline`, a time of the event loop.
        """
        return

    def collect(self) -> Iterable[Metric]:
        """Return a consistent snapshot of the service's metrics."""
        return ()

    def degradations(self) -> Sequence[Degradation]:
        """Return the current degradations."""
        return ()

    def warnings(self) -> Sequence[Degradation]:
        """Return what may need attention but also occurs in a healthy service, and so must not fail a health check."""
        return ()

    def spill_backlogs(self) -> Sequence[SpillBacklog]:
        """Return the backlogs that take the most memory in the service's Spill, the largest first."""
        return ()

    def packable_bytes(self) -> int:
        """Return the size of the entries that a compaction could still pack, in the backlog that has the most."""
        return 0

    def spill_usage(self) -> SpillUsage | None:
        """Return the memory of the service's Spill; None without one."""
        return None

    def access(self) -> Sequence[AccessRule]:
        """Return the access rules. An empty list allows every certificate from our CA."""
        return ()

    def is_unlisted_client(self, principal: str) -> bool:
        """Return whether a certificate name is that of a client which is not, or no longer, in `spec.clients`."""
        return False

    def memory_limit(self) -> int:
        """Return the bytes that a process with only this service may use; 0 for no limit."""
        return 0

    def stream_limit(self) -> int | None:
        """Return the number of clients' streams that fit in memory; None if memory is no limit."""
        return None

    def pages(self) -> Mapping[str, Handler]:
        """Return additional GET handlers for the HTTP port, by path."""
        return {}


class ResourceService(Service):
    """A service that runs one resource of its configuration, and can predict the effect of a new one."""

    resource: Identity
    on_data_changed: Callable[[], Awaitable[None]] | None = None
    """Set by the host."""

    async def data_changed(self) -> None:
        """Have the current configuration applied again, to update the results that depend on stored data."""
        if self.on_data_changed:
            await self.on_data_changed()

    def ready(self) -> bool:
        """Return whether the started service should get traffic."""
        return True

    async def route(self, call: grpc.HandlerCallDetails, handler: RpcHandler) -> RpcHandler:
        """Return the handler for a call. Like the registered one, it runs only if the caller is authorized."""
        return handler

    @abstractmethod
    async def plan(self, document: ConfigDocument) -> Plan:
        """Return the results that `apply` would give, and its effect on stored data. Works before `start` too."""
