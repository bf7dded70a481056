"""One operator process: its parts, and the order in which they start and end."""

import asyncio
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any

import structlog

from forebay.runtime import Address, BackoffSettings, Supervisor, SystemClock
from forebay.runtime.metrics import make_registry
from forebay.runtime.signals import Signals
from forebay_operator.errors import KubeError, LeadershipLostError
from forebay_operator.handlers import watch
from forebay_operator.health import HealthServer, Heartbeat
from forebay_operator.kube import Kind, KubeClient, connect
from forebay_operator.kube.kinds import RESOURCES
from forebay_operator.leadership import leadership
from forebay_operator.metrics import Metrics, NamespaceCollector, QueueCollector, RunCollector
from forebay_operator.pods import PodClients
from forebay_operator.queue import WorkQueue
from forebay_operator.reconcile import Reconciler, make_context
from forebay_operator.settings import Settings
from forebay_operator.workers import Workers

RESTART = BackoffSettings(first=1.0, longest=15.0)
CRD_POLL_SECONDS = 2.0
"""Between two looks whether the API server knows our kinds."""

log = structlog.stdlib.get_logger(__name__)


class Application:
    """An operator at work."""

    def __init__(self, settings: Settings, namespace: str, kube: KubeClient, pods: PodClients) -> None:
        """`namespace` is the operator's own."""
        self.registry = make_registry()
        self.heartbeats: dict[str, Heartbeat] = {}
        """What has to be heard of while the operator works."""
        self._settings = settings
        self._kube = kube
        queue = WorkQueue(SystemClock(), Random())  # noqa: S311 spreads tries, guards nothing
        self.registry.register(QueueCollector(queue, kube))
        self._workers = Workers(queue, Metrics(self.registry))
        context = make_context(kube, pods, settings, namespace, self._workers.put, lambda: datetime.now(UTC))
        self._reconciler = Reconciler(context)
        self.registry.register(RunCollector(self._reconciler.compactions.counts))
        self.registry.register(NamespaceCollector(self._reconciler.namespaces))

    async def run(self) -> None:
        """Work until cancelled. Raises `TaskCrashedError` when the workers can't go on."""
        tasks = Supervisor()
        log.info("operator started", namespaces=self._settings.namespaces, cluster_wide=self._settings.cluster_wide)
        try:
            tasks.spawn("workers", self._work)
            tasks.spawn("watches", self._watch, RESTART)
            tasks.spawn("observe", self._reconciler.observe, RESTART)
            tasks.spawn("verify", self._reconciler.verify, RESTART)
            tasks.spawn("namespaces", self._reconciler.namespaces.monitor, RESTART)
            raise await tasks.crashed()
        finally:
            await tasks.close()

    async def _work(self) -> None:
        await self._workers.run(self._reconciler.reconcile)

    async def _watch(self) -> None:
        """Follow all kinds, once the API server knows them, and restart when kinds or namespaces come or go."""
        while problem := await self._watch_problem():
            log.warning("cannot start watches yet", problem=problem)
            await asyncio.sleep(CRD_POLL_SECONDS)
        heartbeat = self.heartbeats.setdefault("watches", Heartbeat(SystemClock()))
        kinds, namespaces = self._reconciler.optional_kinds, self._reconciler.namespaces
        await kinds.detect()
        await namespaces.probe_all()
        changed = self._reconciler.watches_changed
        while True:
            changed.clear()
            scope = None if self._settings.cluster_wide else namespaces.accessible
            await until(changed, watch(scope, self._handle_event, heartbeat.beat, kinds.watched))

    async def _watch_problem(self) -> str:
        """Why kinds can't be followed; empty when they can."""
        try:
            missing = [kind.plural for kind in RESOURCES if not await self._kube.serves(kind)]
        except KubeError as error:
            return str(error)
        return f"missing CRDs: {', '.join(missing)}; install the chart's CRDs" if missing else ""

    def _handle_event(self, kind: Kind, body: dict[str, Any], deleted: bool) -> None:
        self._reconciler.handle_event(kind, body, deleted=deleted)


async def operate(settings: Settings, namespace: str, http: Address) -> None:
    """Run an operator until a signal ends it.

    Raises `LeadershipLostError` when another took over, `AddressError`, `SettingsFileError` and `TaskCrashedError`.
    """
    clock = SystemClock()
    heartbeat = Heartbeat(clock)
    async with Signals() as signals, connected(heartbeat) as (kube, pods):
        application = Application(settings, namespace, kube, pods)
        application.heartbeats["API server"] = heartbeat
        server = HealthServer(application.heartbeats, application.registry)
        await server.start(http)
        try:
            work = lead(application, kube, namespace) if settings.leader_election else application.run()
            await until(signals.stop, work)
        finally:
            await server.stop()


@asynccontextmanager
async def connected(heartbeat: Heartbeat) -> AsyncIterator[tuple[KubeClient, PodClients]]:
    """The clients of the API server and of pods."""
    with TemporaryDirectory(prefix="forebay-") as directory:
        kube, pods = KubeClient(await connect(), heartbeat.beat), PodClients(Path(directory))
        try:
            yield kube, pods
        finally:
            await pods.close()
            await kube.close()


async def lead(application: Application, kube: KubeClient, namespace: str) -> None:
    """Wait to be the leader, then work. Raises `LeadershipLostError`."""
    lease = leadership(kube, namespace, SystemClock())
    try:
        await lease.acquire()
        # A process that stood still may go on in the middle of a pass, long after another took over.
        kube.may_write = lambda: lease.held
        await until(lease.lost, application.run())
        raise LeadershipLostError("lost leadership to another operator; restarting as a standby")
    finally:
        await lease.release()


async def until(event: asyncio.Event, work: Coroutine[Any, Any, None]) -> None:
    """Work until the event is set; what the work raises."""
    waiting, working = asyncio.ensure_future(event.wait()), asyncio.ensure_future(work)
    try:
        await asyncio.wait({waiting, working}, return_when=asyncio.FIRST_COMPLETED)
        if working.done():
            working.result()
    finally:
        for task in (waiting, working):
            task.cancel()
        await asyncio.gather(waiting, working, return_exceptions=True)
