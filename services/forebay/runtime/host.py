"""Runs services in a process: start-up, configuration, signal handling and graceful shutdown."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from typing import Any

import structlog
from grpc_health.v1.health_pb2_grpc import add_HealthServicer_to_server
from grpc_reflection.v1alpha import reflection
from prometheus_client.metrics_core import Metric
from structlog.contextvars import bound_contextvars

from forebay.common.clock import SystemClock
from forebay.common.errors import DrainTimeoutError
from forebay.common.network.address import parse_address
from forebay.common.security.certificates import CertificateDirectory
from forebay.pb.config.v1 import config_pb2
from forebay.pb.config.v1.config_pb2_grpc import add_ConfigServiceServicer_to_server
from forebay.runtime.config.applier import Configuration
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.config.servicer import ConfigServicer
from forebay.runtime.grpc.accepts import AcceptingServer
from forebay.runtime.grpc.connections import (
    connection_limit,
    raise_open_file_limit,
)
from forebay.runtime.grpc.health import Health
from forebay.runtime.grpc.incoming_requests import IncomingRequests
from forebay.runtime.grpc.interceptor import CallGuard, Interceptor
from forebay.runtime.grpc.metrics import RpcMetrics
from forebay.runtime.grpc.open_calls import OpenCalls
from forebay.runtime.grpc.overload import Overload
from forebay.runtime.grpc.refusals import Refusals
from forebay.runtime.grpc.server import GrpcSettings, bind, make_server
from forebay.runtime.grpc.socket_context import GrpcServerInfo, SocketService
from forebay.runtime.grpc.stream_monitor import StreamMonitor
from forebay.runtime.grpc.wrong_service import WrongService
from forebay.runtime.memory import resident_bytes, set_program_bytes
from forebay.runtime.monitoring.host_metrics import host_metrics
from forebay.runtime.monitoring.metrics import LoopCollector, make_registry
from forebay.runtime.monitoring.server import MonitoringServer
from forebay.runtime.monitoring.tracing import make_tracing
from forebay.runtime.problem_log import log_problems
from forebay.runtime.python_gc import collect_regularly, freeze_after_startup
from forebay.runtime.security.access import HEALTH, Authorizer
from forebay.runtime.security.peer_certificates import CertificateChecker
from forebay.runtime.service import ResourceService, Service
from forebay.runtime.signals import Reload, Signals
from forebay.runtime.state import Phase, ServiceState
from forebay.runtime.tasks import Supervisor

CONFIG_SERVICE = config_pb2.DESCRIPTOR.services_by_name["ConfigService"].full_name

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True)
class DrainSettings:
    """Timeouts of a graceful shutdown, in seconds."""

    endpoints: float = 0.0
    """Seconds between reporting NOT_SERVING and starting to refuse calls at shutdown.

    The delay gives load balancers time to stop sending traffic. In a cluster, 3 to 5 seconds are suitable.
    """
    calls: float = 10.0
    """Seconds that gRPC calls in progress get to finish at shutdown before they are cancelled."""
    total: float = 25.0
    """Limit for the whole shutdown. A pod's terminationGracePeriodSeconds must be longer."""


@dataclass(frozen=True)
class HostSettings:
    """Process-level settings for running a service."""

    grpc: GrpcSettings = field(default_factory=GrpcSettings)
    http: str = "127.0.0.1:0"
    """Address of the plain HTTP port for metrics and probes."""
    drain: DrainSettings = field(default_factory=DrainSettings)
    operator: str = ""
    """A glob pattern for the name in the operator's client certificate.

    Matching clients may change the service's configuration. If it is empty, no TLS client may.
    """
    traces: str = ""
    """OTLP endpoint, e.g. `http://collector:4317`. Empty disables tracing."""


class Host:
    """Runs one service on the current event loop, possibly beside others. Call `start`, and later `stop`, once each."""

    def __init__(
        self, service: Service, settings: HostSettings | None = None, document: ConfigDocument | None = None
    ) -> None:
        """`document` is the initial configuration. Raises `SettingsError` or `CertificateError` for bad settings."""
        self.service = service
        self.settings = settings or HostSettings()
        self.tasks = Supervisor()
        self.configuration = Configuration(self._apply, service if isinstance(service, ResourceService) else None)
        if isinstance(service, ResourceService):
            service.on_data_changed = self.configuration.reapply
        self.grpc_port = 0
        """The bound gRPC port, which `start` sets."""
        self.http_port = 0
        """The bound HTTP port, which `start` sets."""
        tls = self.settings.grpc.tls
        self.state = ServiceState(service, CertificateDirectory(tls) if tls else None)
        self._document = document
        self._started = False
        self._registry = make_registry()
        self._tracing = make_tracing(self.settings.traces, service.name)
        self._monitoring = MonitoringServer(self.state, self._registry, service.pages())
        self._health = Health()
        self.owns_process = False
        """Whether this is the only service in its process.

        If so, the memory of the whole process counts against the service's memory limit.
        """
        raise_open_file_limit()
        limit = self.settings.grpc.concurrent_calls
        self._calls = OpenCalls(limit, service.stream_limit, connection_limit(), service.watched)
        self._refusals = Refusals(SystemClock())
        guard = self._call_guard = self._guard()
        self._monitor = StreamMonitor(guard, service.memory_limit)
        self.state.runtime_degradations = lambda: [*self._refusals.degradations(), *self._monitor.degradations()]
        route = service.route if isinstance(service, ResourceService) else None
        self._interceptor = Interceptor(guard, route)
        self._server = make_server(self.settings.grpc, [self._interceptor], fixed_window=service.fixed_window)
        server: object = self._server
        if isinstance(server, AcceptingServer):
            guard.overload = Overload(self.settings.grpc.pending_calls, server)

    async def _apply(self, document: ConfigDocument) -> Sequence[ResourceResult]:
        # The rules apply from the start of a change, which may take long or fail.
        asyncio.get_running_loop().call_soon(self._monitor.check_access)
        try:
            return await self.service.apply(document)
        finally:
            self._monitor.check_access()

    def _guard(self) -> CallGuard:
        tls = self.settings.grpc.tls
        authorizer = Authorizer(self.service.access, self.settings.operator, self.service.watched)
        authorizer.requires_login = self.settings.grpc.requires_login
        authorizer.trusts_loopback = self.settings.grpc.trusts_loopback
        return CallGuard(
            calls=self._calls,
            admit=self.state.admit,
            authorizer=authorizer,
            deadlines=self.settings.grpc.deadlines,
            metrics=RpcMetrics(self._registry),
            tracing=self._tracing,
            certificates=CertificateChecker(tls, self.service.client_series),
            refusals=self._refusals,
            incoming=IncomingRequests(self._refusals.record),
        )

    async def start(self) -> None:
        """Listen, start the service, apply its configuration and report readiness.

        Call `stop` even if this fails.
        """
        with bound_contextvars(service=self.service.name):
            self._registry.register(LoopCollector(self._collect))
            self.http_port = await self._monitoring.start(parse_address(self.settings.http))
            names = await self._listen()
            self._started = True
            self.tasks.spawn("certificate monitor", self._monitor.watch_certificates)
            self.tasks.spawn("refused connections", partial(self._monitor.close_refused, self.grpc_port))
            self.tasks.spawn("problem log", partial(log_problems, self.state))
            if self.owns_process:
                set_program_bytes(resident_bytes())
                self.tasks.spawn("memory monitor", partial(self._monitor.watch_memory, self.grpc_port))
                limit = self.settings.grpc.memory_limit
                self.tasks.spawn("request monitor", partial(self._monitor.watch_requests, limit))
            await self.service.start(self.tasks)
            if self._document is not None:
                await self.configuration.apply(self._document)
            self.state.phase = Phase.READY
            await self._health.serve(names)
            log.info("ready", grpc_port=self.grpc_port, http_port=self.http_port)

    def _collect(self) -> Iterable[Metric]:
        own = host_metrics(self.state, self.configuration.revisions, self._calls.stream_limit)
        return chain(own, self._refusals.collect(), self.service.collect())

    async def _listen(self) -> list[str]:
        """Start the gRPC server, and return the full names of its gRPC services, except health and reflection.

        Until the service is ready, the server answers only health checks.
        """
        names = [*self.service.register(self._server), CONFIG_SERVICE]
        self._interceptor.wrong_service = WrongService(names).handler_for
        add_ConfigServiceServicer_to_server(ConfigServicer(self.configuration, self.state), self._server)
        add_HealthServicer_to_server(self._health, self._server)
        if self.settings.grpc.reflection:
            shown = [*names, HEALTH, reflection.SERVICE_NAME]
            reflection.enable_server_reflection(shown, self._server)
        await self._health.register(names)
        self.grpc_port = bind(self._server, self.settings.grpc, self.state.certificates)
        if isinstance(self.service, SocketService):
            grace = self.settings.drain.calls
            self.service.listening(GrpcServerInfo(self.settings.grpc, self.grpc_port, self._call_guard, grace))
        await self._server.start()
        return names

    async def stop(self) -> None:
        """Report NOT_SERVING, wait for load balancers, end calls, drain the service and close everything.

        Raises `DrainTimeoutError` if draining takes too long. Everything is closed in that case too.
        """
        drain = self.settings.drain
        with bound_contextvars(service=self.service.name):
            try:
                await self._drain_in_time(drain)
            except Exception:
                # Log it here: `serve` raises only the first failure, and none if it is cancelled.
                log.exception("drain failed")
                raise
            finally:
                if self.owns_process:
                    set_program_bytes(0)
                await self._close()

    async def _drain_in_time(self, drain: DrainSettings) -> None:
        try:
            async with asyncio.timeout(drain.total) as scope:
                await self._drain(drain)
        except TimeoutError as error:
            if not scope.expired():
                raise
            raise DrainTimeoutError(f"{self.service.name} did not shut down within {drain.total:g} s") from error

    async def _drain(self, drain: DrainSettings) -> None:
        self.state.phase = Phase.DRAINING
        await self._health.enter_graceful_shutdown()
        log.info("draining")
        grace = await self._quiesce(drain) if self._started else drain.calls
        self._health.end_watches()
        await self._stop_server(grace)
        await self._calls.wait_idle()
        log.info("calls ended")
        if self._started:
            await self.service.drain()
            log.info("drained")

    async def _quiesce(self, drain: DrainSettings) -> float:
        """Begin the shutdown: give load balancers time to stop sending traffic, then tell the service to end its calls.

        Returns the seconds that running calls still have to finish.
        """
        await asyncio.sleep(drain.endpoints)
        loop = asyncio.get_running_loop()
        deadline = loop.time() + drain.calls
        self.service.quiesce()
        await self.service.flush_streams(deadline)
        return max(0.0, deadline - loop.time())

    async def _stop_server(self, grace: float) -> None:
        """Stop the gRPC server, giving running calls `grace` seconds to finish.

        gRPC does not report whether it had to cut off a client. A warning is therefore logged if the server has not
        stopped by the end of that time.
        """
        warning = asyncio.get_running_loop().call_later(grace, _warn_of_open_connections)
        try:
            await self._server.stop(grace)
        finally:
            warning.cancel()

    async def _close(self) -> None:
        await self._server.stop(0)
        await self.tasks.close()
        await self._monitoring.stop()
        await asyncio.to_thread(self._tracing.close)
        log.info("stopped")


def _warn_of_open_connections() -> None:
    log.warning(
        "the grace period has ended, so clients that are still connected may miss their last responses",
        remedy="look for a stuck client or a slow link, or raise --drain-calls",
    )


async def run(
    service: Service,
    settings: HostSettings | None = None,
    document: ConfigDocument | None = None,
    reload: Reload | None = None,
) -> None:
    """Run one service until SIGTERM or SIGINT; see `serve`."""
    await serve([Host(service, settings, document)], reload)


async def serve(
    hosts: Sequence[Host], reload: Reload | None = None, on_stop: Callable[[float], None] | None = None
) -> None:
    """Run services together until SIGTERM or SIGINT, then drain them all. SIGHUP calls `reload`.

    `on_stop` is called with the drain timeout when the shutdown begins, for whatever reason.
    Raises any start-up error, `TaskCrashedError` if a service fails later, or `DrainTimeoutError`.
    """
    for host in hosts:
        host.owns_process = len(hosts) == 1
    async with Signals(reload) as signals:
        running = asyncio.ensure_future(run_until_crash(hosts))
        stop_requested = asyncio.ensure_future(signals.stop.wait())
        try:
            await asyncio.wait({running, stop_requested}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            if on_stop:
                on_stop(max((host.settings.drain.total for host in hosts), default=0.0))
            failures = await cancel_and_wait(running, stop_requested)
            failures += await asyncio.gather(*(host.stop() for host in hosts), return_exceptions=True)
        for failure in failures:
            if isinstance(failure, Exception):
                raise failure


async def run_until_crash(hosts: Sequence[Host]) -> None:
    """Start the services in order, then wait until one crashes and raise its error."""
    starting = asyncio.ensure_future(start_all(hosts))
    collecting = asyncio.ensure_future(collect_regularly(asyncio.sleep))
    crashes = {asyncio.ensure_future(host.tasks.crashed()) for host in hosts}
    try:
        done, _ = await asyncio.wait({starting, *crashes}, return_when=asyncio.FIRST_COMPLETED)
        if starting in done:
            await starting
            await asyncio.wait(crashes, return_when=asyncio.FIRST_COMPLETED)
        raise next(crash.result() for crash in crashes if crash.done())
    finally:
        await cancel_and_wait(starting, collecting, *crashes)


async def start_all(hosts: Sequence[Host]) -> None:
    """Start the services in order, then tune the garbage collector."""
    with freeze_after_startup():
        for host in hosts:
            await host.start()


async def cancel_and_wait(*tasks: asyncio.Future[Any]) -> list[Any]:
    """Cancel tasks, wait for them, and return their results or exceptions."""
    for task in tasks:
        task.cancel()
    return await asyncio.gather(*tasks, return_exceptions=True)
