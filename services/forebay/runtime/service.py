"""The interface that a service implements to be run by a `Host`."""

from abc import abstractmethod
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from typing import NamedTuple, Protocol

lazy import grpc
lazy from aiohttp.typedefs import Handler
lazy from prometheus_client.metrics_core import Metric

lazy from forebay.api.access.policy import OPEN, Policy
lazy from forebay.api.access.series import ClientSeries
lazy from forebay.api.spill_usage import SpillUsage
lazy from forebay.runtime.config.changes import Identity, Plan
lazy from forebay.runtime.config.document import ConfigDocument
lazy from forebay.runtime.config.revisions import ResourceResult
lazy from forebay.runtime.grpc.handlers import Handler as RpcHandler
lazy from forebay.runtime.tasks import Supervisor

GRACE_SECONDS = 10.0
"""Seconds for which a remote peer or endpoint may fail before the service reports itself as degraded.

A restart or a failover of the remote side takes less time than this, and so is not reported.
"""
LISTED_BACKLOGS = 5
"""Maximum number of message backlogs that a service lists in its status. The largest ones are listed."""


class SpillBacklog(NamedTuple):
    """The backlog that a service keeps in its Spill (Redis) for one receiver, such as a peer."""

    name: str
    """The type and name of the receiver that the backlog is kept for, such as `peer east` for a peer named east."""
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
    """Name of the affected resource, in the service's namespace."""


class Service(Protocol):
    """The interface that a Forebay server implements to be run by a `Host`.

    All methods are called on the event loop. At startup, the host calls `register`, `start` and `apply`, and then
    reports readiness. It calls `apply` again for each newer configuration. At shutdown, it calls `quiesce` and then
    `drain`. Subclasses may omit the methods that have a default implementation.
    """

    name: str
    """The NAME in `forebay serve NAME`."""
    watched: Collection[str] = ()
    """Methods that the operator calls to read the service's status, as `package.Service/Method`."""
    fixed_window: bool = False
    """Whether to keep gRPC's HTTP/2 receive window at a fixed size.

    Otherwise gRPC enlarges the window, and can then buffer 4 MB for each stream that the service is not reading.
    """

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
        """Shut the service down: finish or requeue its work in progress, and flush its data.

        The host calls this after all gRPC calls have ended. It also calls it if `start` failed or was interrupted.
        """
        ...

    def quiesce(self) -> None:
        """Begin shutting down: refuse new work, and end the long-running gRPC streams.

        A stream that still has unfinished work is ended with the status UNAVAILABLE.
        """

    async def flush_streams(self, deadline: float) -> None:
        """During shutdown, wait briefly until the final responses of the gRPC streams have been written.

        This concerns responses that clients do not acknowledge. It is called after `quiesce` and before the gRPC server
        stops. The stopping server waits until clients have received the responses that were already written. A response
        that is written later can be lost when its connection closes.

        `deadline` is the event loop time at which the remaining calls are cancelled.
        """
        return

    def collect(self) -> Iterable[Metric]:
        """Return a consistent snapshot of the service's metrics."""
        return ()

    def degradations(self) -> Sequence[Degradation]:
        """Return the current degradations."""
        return ()

    def warnings(self) -> Sequence[Degradation]:
        """Return the service's current warnings.

        A warning may need attention, but can also occur in a healthy service. It must therefore not fail a health
        check.
        """
        return ()

    def spill_backlogs(self) -> Sequence[SpillBacklog]:
        """Return the backlogs that take the most memory in the service's Spill, the largest first."""
        return ()

    def packable_bytes(self) -> int:
        """Return the largest number of bytes that a compaction job could still compress in any one Redis backlog.

        The backlogs of durable subscriptions are left out.
        """
        return 0

    def spill_usage(self) -> SpillUsage | None:
        """Return the memory usage of the service's Spill (Redis), or None if it has no Spill."""
        return None

    def access(self) -> Policy:
        """Return who may call which gRPC methods. By default, every caller with a trusted certificate may."""
        return OPEN

    def client_series(self) -> ClientSeries:
        """Return which certificates of the operator are valid for the service's clients."""
        return {}

    def memory_limit(self) -> int:
        """Return the memory limit in bytes for a process that runs only this service, or 0 for no limit."""
        return 0

    def stream_limit(self) -> int | None:
        """Return the maximum number of client gRPC streams that the service has memory for.

        None means that memory does not limit their number.
        """
        return None

    def pages(self) -> Mapping[str, Handler]:
        """Return additional GET handlers for the HTTP port, by path."""
        return {}


class ResourceService(Service):
    """A service that is defined by one resource in its configuration, such as a Store.

    It can predict the effect of a new configuration before that is applied.
    """

    resource: Identity
    on_data_changed: Callable[[], Awaitable[None]] | None = None
    """A callback that makes the service apply its current configuration again.

    The `Host` sets it, and the service calls it after its stored data has changed.
    """

    async def data_changed(self) -> None:
        """Report that the service's stored data has changed, so that the current configuration is applied again.

        This refreshes the reported results of the resources whose validity depends on stored data.
        """
        if self.on_data_changed:
            await self.on_data_changed()

    def ready(self) -> bool:
        """Return whether the started service should get traffic."""
        return True

    async def route(self, call: grpc.HandlerCallDetails, handler: RpcHandler) -> RpcHandler:
        """Choose the handler for an incoming gRPC call. The default returns the registered `handler`.

        A subclass may return a different handler, which also runs only if the caller is authorized.
        """
        return handler

    @abstractmethod
    async def plan(self, document: ConfigDocument) -> Plan:
        """Predict the effect of a configuration without applying it.

        The plan has the result for each resource, and the effect on stored data. This also works before `start`.
        """
