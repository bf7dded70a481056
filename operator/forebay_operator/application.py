"""The operator process: wires its components together and orders their startup and shutdown."""

import asyncio
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any

import structlog

from forebay.common.backoff import BackoffSettings
from forebay.common.clock import SystemClock
from forebay.common.network.address import Address
from forebay.runtime import Supervisor
from forebay.runtime.monitoring.metrics import make_registry
from forebay.runtime.signals import Signals
from forebay_operator.crd_check import CrdCheck
from forebay_operator.errors import KubeError, LeadershipLostError
from forebay_operator.handlers import watch
from forebay_operator.health import API_SERVER, HealthServer, Heartbeat, warn_until_answered
from forebay_operator.kube import Kind, KubeClient, connect
from forebay_operator.kube.continuity import Continuity
from forebay_operator.kube.index import ALL_NAMESPACES
from forebay_operator.kube.kinds import RESOURCES
from forebay_operator.leadership import leadership
from forebay_operator.metrics import (
    ArchiveCollector,
    BackupCollector,
    CrdCollector,
    Metrics,
    NamespaceCollector,
    QueueCollector,
    ReadinessCollector,
    RunCollector,
    SecretWatchCollector,
)
from forebay_operator.pods import PodClients
from forebay_operator.queue import WorkQueue
from forebay_operator.reconcile import Reconciler, make_context
from forebay_operator.settings import Settings
from forebay_operator.workers import Workers

RESTART = BackoffSettings(first=1.0, max_delay=15.0)
CRD_POLL_SECONDS = 2.0

log = structlog.stdlib.get_logger(__name__)


class Application:
    """The operator's workers, watches and timers."""

    def __init__(self, settings: Settings, namespace: str, kube: KubeClient, pods: PodClients) -> None:
        """Create the components. `namespace` is the namespace that the operator runs in."""
        self.registry = make_registry()
        self.heartbeats: dict[str, Heartbeat] = {}
        """The heartbeats that /healthz checks, by name."""
        self._settings = settings
        self._kube = kube
        queue = WorkQueue(SystemClock(), Random())  # noqa: S311 retry jitter
        self.registry.register(QueueCollector(queue, kube))
        self._workers = Workers(queue, Metrics(self.registry))
        context = make_context(kube, pods, settings, namespace, self._workers.put, lambda: datetime.now(UTC))
        self._reconciler = Reconciler(context)
        self._child_statuses = context.child_statuses
        self._index = context.index
        self._continuity = Continuity(kube)
        self._secret_watch = context.secret_watch
        self.registry.register(RunCollector(self._reconciler.compactions.counts))
        self.registry.register(BackupCollector(self._reconciler.backups.health))
        self.registry.register(ArchiveCollector(self._reconciler.compactions.archives))
        self.registry.register(NamespaceCollector(self._reconciler.namespaces))
        self.registry.register(SecretWatchCollector(context.secret_watch))
        self._crds = CrdCheck(kube)
        self.registry.register(CrdCollector(self._crds))
        self._readiness = ReadinessCollector(context.known)
        self.registry.register(self._readiness)

    async def run(self) -> None:
        """Run until cancelled. Raises `TaskCrashedError` if the workers crash."""
        tasks = Supervisor()
        scope = self._settings.model_dump(include={"namespaces", "cluster_wide", "all_namespaces"}, by_alias=False)
        log.info("operator started", **scope)
        try:
            tasks.spawn("workers", self._work)
            tasks.spawn("statuses", self._child_statuses.run)
            tasks.spawn("index", self._reconciler.check_index, RESTART)
            tasks.spawn("watches", self._watch, RESTART)
            tasks.spawn("observe", self._reconciler.observe, RESTART)
            tasks.spawn("poll Secrets", self._reconciler.secret_polls.run, RESTART)
            tasks.spawn("verify", self._reconciler.verify, RESTART)
            tasks.spawn("namespaces", self._reconciler.namespaces.monitor, RESTART)
            tasks.spawn("CRDs", self._crds.run, RESTART)
            raise await tasks.crashed()
        finally:
            await tasks.close()

    async def _work(self) -> None:
        await self._workers.run(self._reconciler.reconcile)

    async def _watch(self) -> None:
        """Wait for the CRDs, then watch all kinds.

        The watches restart when the set of kinds or namespaces changes, and when they may have missed changes.
        """
        while problem := await self._watch_problem():
            log.warning("cannot watch the API server yet", problem=problem)
            self._index.doubt()
            await asyncio.sleep(CRD_POLL_SECONDS)
        heartbeat = self.heartbeats.setdefault("watches", Heartbeat(SystemClock()))
        kinds, namespaces = self._reconciler.optional_kinds, self._reconciler.namespaces
        await kinds.detect()
        await namespaces.probe_all()
        changed = self._reconciler.watches_changed
        while True:
            changed.clear()
            self._index.doubt()
            self._continuity = Continuity(self._kube)
            scope = None if self._settings.watches_cluster else namespaces.accessible
            work = [watch(scope, self._handle_event, heartbeat.beat, kinds.watched), self._watch_secrets()]
            if scope is None or scope:
                work.append(self._continuity.wait_for_break(scope[0] if scope else ALL_NAMESPACES))
            await until(changed, *work)

    async def _watch_secrets(self) -> None:
        """Watch the Secrets in the namespaces that the operator manages, until cancelled.

        The `clusterWide` setting gives no access to Secrets. Unless `allNamespaces` is set, the operator therefore
        watches only the namespaces in which it has a Role.
        """
        namespaces = self._reconciler.namespaces

        async def is_accessible(namespace: str) -> bool:
            await namespaces.probe(namespace)
            return namespace not in namespaces.denied

        scope = [ALL_NAMESPACES] if self._settings.all_namespaces else namespaces.accessible
        await self._secret_watch.run(scope, is_accessible)

    async def _watch_problem(self) -> str:
        """Return why the watches cannot start, or an empty string."""
        try:
            missing = [kind.plural for kind in RESOURCES if not await self._kube.serves(kind)]
        except KubeError as error:
            return str(error)
        return f"missing CRDs: {', '.join(missing)}; install the chart's CRDs" if missing else ""

    def _handle_event(self, kind: Kind, body: dict[str, Any], deleted: bool) -> None:
        self._continuity.handle_event(kind, body)
        self._reconciler.handle_event(kind, body, deleted=deleted)
        if self._settings.manages(body["metadata"]["namespace"]):
            self._readiness.handle_event(body, deleted=deleted)


async def operate(settings: Settings, namespace: str, http: Address) -> None:
    """Run the operator until it receives a stop signal.

    Raises `LeadershipLostError`, `AddressError`, `SettingsFileError` or `TaskCrashedError`.
    """
    clock = SystemClock()
    heartbeat = Heartbeat(clock)
    async with Signals() as signals, connected(heartbeat, len(settings.namespaces) or 1) as (kube, pods):
        application = Application(settings, namespace, kube, pods)
        application.heartbeats[API_SERVER] = heartbeat
        server = HealthServer(application.heartbeats, application.registry)
        await server.start(http)
        warning = asyncio.create_task(warn_until_answered(heartbeat, kube))
        try:
            work = lead(application, kube, namespace) if settings.leader_election else application.run()
            await until(signals.stop, work)
        finally:
            warning.cancel()
            await server.stop()


@asynccontextmanager
async def connected(heartbeat: Heartbeat, watches: int) -> AsyncIterator[tuple[KubeClient, PodClients]]:
    """Open the clients for the API server and for service pods."""
    with TemporaryDirectory(prefix="forebay-") as directory:
        kube, pods = KubeClient(await connect(watches), heartbeat.beat), PodClients(Path(directory))
        try:
            yield kube, pods
        finally:
            await pods.close()
            await kube.close()


async def lead(application: Application, kube: KubeClient, namespace: str) -> None:
    """Acquire the leader Lease, then run the application. Raises `LeadershipLostError`."""
    lease = leadership(kube, namespace, SystemClock())
    try:
        await lease.acquire()
        # A stalled process may resume in the middle of a reconcile, long after another one took over.
        kube.may_write = lambda: lease.held
        await until(lease.lost, application.run())
        raise LeadershipLostError("lost leadership to another operator; restarting as a standby")
    finally:
        await lease.release()


async def until(event: asyncio.Event, *work: Coroutine[Any, Any, None]) -> None:
    """Run the `work` coroutines concurrently until one of them finishes or `event` is set.

    The remaining coroutines are then cancelled. If the finished coroutine raised an exception, it is raised here.
    """
    tasks = [asyncio.ensure_future(part) for part in (event.wait(), *work)]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
