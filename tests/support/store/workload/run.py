"""Runs one workload, and checks that the Store stays within its limits, reports the truth, and recovers by itself."""

import asyncio
import shutil
import tempfile
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from math import inf
from pathlib import Path

import aiohttp
from grpc.aio import AioRpcError

from forebay.pb.store.v1 import store_pb2 as pb
from support.common.eventually import eventually
from support.store.mqtt_pair import MqttPair
from support.store.workload.audit import Audit
from support.store.workload.clients import STALL_SECONDS, Clients, Publishing, cancel
from support.store.workload.cluster import Replica, WorkloadCluster
from support.store.workload.plan import DEAD, MIB, NEIGHBOR, Fault, Plan, Publishers
from support.store.workload.tenants import Tenant

CALL_SECONDS = 10.0
LEAK_LIMIT = 20_000
FLOOD_SECONDS = 3.0
UNREPORTED_BYTES = 12 * MIB
"""Disk usage that the status may omit: small files, partly used pages, and sampling delay."""
RETAINED_BYTES = 48 * MIB
"""Disk usage allowed for a drained Store, such as the files that it is still appending to."""
PROBE = Publishers("q0", 100, 1, 1, 1, "none", transient=False, priorities=1)


async def run(plan: Plan) -> str:
    """Run a workload, and return a summary. Raises `AssertionError` if an invariant does not hold."""
    started = time.process_time()
    with tempfile.TemporaryDirectory(prefix="workload-") as directory:
        cluster = WorkloadCluster(plan, Path(directory))
        workload = Workload(plan, cluster)
        async with cluster.running():
            try:
                await workload.run()
            except ExceptionGroup as group:
                error = group.exceptions[0]
                error.add_note(workload.describe())
                raise error from None
            cpu = f"{cluster.cpu_seconds():.1f} + {time.process_time() - started:.1f} CPU-seconds (Store + clients)"
    peak, limit = max(each.peak for each in cluster.replicas) // MIB, plan.store["memory"]["limit"] // MIB
    blocked = f", blocked by {'+'.join(sorted(workload.blocked))}" if workload.blocked else ""
    return f"{workload.audit.confirmed} confirmed, {workload.mqtt_summary()}, {peak} of {limit} MiB, {cpu}{blocked}"


class Workload:
    """The phases of a workload."""

    def __init__(self, plan: Plan, cluster: WorkloadCluster) -> None:
        self._plan, self._cluster = plan, cluster
        self.audit = Audit(plan)
        self.blocked: set[str] = set()
        self._clients = Clients(plan, cluster, self.audit)
        self._pairs = [MqttPair(qos, lambda: cluster.endpoint.mqtt_port) for qos in (1, 2)]
        self._group = asyncio.TaskGroup()
        self._phase = "starting"
        self._queues: Sequence[pb.QueueStatus] = ()

    async def run(self) -> None:
        try:
            async with self._group:
                watching = self._group.create_task(self._cluster.watch(self.audit.primary_changed))
                for pair in self._pairs:
                    await self._until(pair.subscribe)
                pairs = [self._group.create_task(pair.run()) for pair in self._pairs]
                consumers = await (self._load_beside_neighbor() if self._plan.leaks else self._load())
                await self._recover(consumers)
                await self._audit()
                self._phase = "waiting for the MQTT subscribers"
                for pair in self._pairs:
                    await eventually(pair.finish, within=STALL_SECONDS)
                await cancel(pairs)
                self._cluster.check()
                watching.cancel()
        finally:
            await self._clients.disconnect()

    def mqtt_summary(self) -> str:
        to_sessions = sum(len(pair.confirmed) for pair in self._pairs)
        return f"MQTT {self._clients.mqtt_confirmed} to queues and {to_sessions} to sessions"

    def describe(self) -> str:
        """Return diagnostics for a failure."""
        lines = [f"while {self._phase}, after {self.audit.sent} messages and {self.audit.deliveries} deliveries"]
        lines += [f"{count} x {error}" for error, count in self._clients.errors.most_common(3)]
        lines += [
            f"queue {each.name}: {each.ready} ready, {each.unacked} unacknowledged, {each.delayed} delayed, "
            f"{each.dead_letters_pending} pending dead letters, {each.consumers} consumers"
            for each in self._queues[:5]
        ]
        for number, replica in enumerate(self._cluster.replicas):
            lines.append(f"replica {number}: {replica.peak // MIB} MiB at most, {replica.used // MIB} MiB on disk")
            lines += [f"  {line:.400}" for line in replica.running.tail(4).splitlines()]
        return "\n".join(lines)

    async def _load(self) -> list[asyncio.Task]:
        """Publish while the faults happen, and return the consumers, which are still running."""
        self._phase = "publishing"
        consumers = self._start_consumers(late=False)
        publishing = self._group.create_task(self._publish())
        total = sum(each.count for each in self._plan.publishers)
        for fault in self._plan.faults:
            while self.audit.sent < fault.at * total and not publishing.done():  # noqa: ASYNC110
                await asyncio.sleep(0.01)
            await self._inject(fault)
        await publishing
        self._phase = "starting the late consumers"
        if late := self._start_consumers(late=True):
            await asyncio.sleep(1)
        return consumers + late

    async def _load_beside_neighbor(self) -> list[asyncio.Task]:
        """Like `_load`, while a second tenant holds all that it can get. The first must not notice."""
        neighbor = Tenant(self._cluster, NEIGHBOR, NEIGHBOR)
        async with neighbor, Tenant(self._cluster, "guest", "/") as own:
            for kind in self._plan.leaks:
                self._phase = f"leaking {kind}"
                leaking = self._group.create_task(neighbor.take(kind, LEAK_LIMIT))
                while (await asyncio.wait([leaking], timeout=0.2))[1]:
                    await self._probe()
                assert NEIGHBOR in leaking.result(), f"the neighbor was not stopped by name: {leaking.result()}"
                refusal = await own.take(kind, 3)
                assert not refusal, f"the well-behaved tenant was refused: {refusal}"
            await own.delete_backlog()
            consumers = await self._load()
        assert not self.blocked, f"the well-behaved tenant was blocked: {self.blocked}"
        async with neighbor:
            await self._until(neighbor.delete_backlog)
        return consumers

    async def _publish(self) -> None:
        for publishers in self._plan.publishers:
            if reason := await Publishing(self._clients, publishers).run():
                self.blocked.add(reason.partition(":")[0])

    def _start_consumers(self, *, late: bool) -> list[asyncio.Task]:
        running = []
        for index, each in enumerate(self._plan.consumers):
            if each.late == late:
                prefix, consume = f"consumer {index} ", self._clients.consume
                calls = (
                    consume(number, f"{prefix}{number % each.connections}", each.queue, each.prefetch, each.behavior)
                    for number in range(each.count)
                )
                tasks = list(map(self._group.create_task, calls))
                running += tasks
                if self._plan.floods(each):
                    self._group.create_task(self._end_flood(tasks, prefix))
        return running

    async def _end_flood(self, consumers: list[asyncio.Task], prefix: str) -> None:
        """Withdraw consumers that take all connections or streams. Until then, the Store may refuse others."""
        await asyncio.sleep(FLOOD_SECONDS)
        await cancel(consumers)
        await self._clients.disconnect(prefix)

    async def _inject(self, fault: Fault) -> None:
        cluster = self._cluster
        match fault.kind:
            case "kill":
                await cluster.restart(cluster.primary)
            case "kill mirror":
                await cluster.restart(cluster.mirror)
            case "purge":
                await self._until(self._purge)
            case "fill" | "fill one":
                for replica in cluster.replicas if fault.kind == "fill" else [cluster.replicas[self._plan.seed % 2]]:
                    replica.fill_volume()
            case "slow syncs":
                await self._delay_syncs(cluster.replicas, 0.5, asyncio.sleep(2))
            case "stall":
                await self._delay_syncs([cluster.primary], inf, Publishing(self._clients, PROBE, "probe").run())

    async def _delay_syncs(self, replicas: list[Replica], seconds: float, during: Awaitable[object]) -> None:
        for replica in replicas:
            replica.delay_syncs(seconds)
        await during
        for replica in replicas:
            replica.delay_syncs(0)

    async def _purge(self) -> None:
        try:
            await self._clients.stub("admin").Purge(pb.PurgeRequest(queue="q0"), timeout=STALL_SECONDS)
        finally:
            self.audit.purged("q0")

    async def _recover(self, consumers: list[asyncio.Task]) -> None:
        """Drain the queues with ordinary consumers: first beside the others and on a full volume, then alone."""
        self._phase = "checking the status under load"
        await self._until(self._check_ready_replicas)
        await self._until(self._check_counts)
        await self._until(self._check_volume)
        self._phase = "draining beside the other consumers"
        workers = self._start_workers()
        await self._drain(lambda queue: queue.ready)
        self._phase = "draining"
        await cancel(consumers)
        await self._clients.disconnect("consumer")
        await self._drain(lambda queue: queue.ready + queue.unacked)
        self._phase = "waiting for the alarms to clear and the space to return"
        for replica in self._cluster.replicas:
            replica.free_volume()
        await self._until(self._check_recovered)
        await self._until(self._check_volume)
        await cancel(workers)

    async def _audit(self) -> None:
        """End the redelivery delays, consume the rest, and look for lost messages."""
        self._phase = "consuming the delayed messages"
        workers = self._start_workers()
        if [spec.pop("redelivery") for spec in self._cluster.primary.queues.values() if "redelivery" in spec]:
            for replica in self._cluster.replicas:
                await replica.applied()
        await self._until(self._probe)
        await self._drain(lambda queue: queue.ready + queue.unacked + queue.delayed + queue.dead_letters_pending)
        await cancel(workers)
        lost = {queue: (len(ids), sorted(ids)[:5]) for queue, ids in self.audit.owed().items()}
        assert not lost, f"confirmed messages are lost (count and first IDs by queue): {lost}"
        damaged = [each.name for each in self._queues if each.counters.lost or each.counters.index_damage]
        assert not damaged, f"queues report lost messages: {damaged}"

    def _start_workers(self) -> list[asyncio.Task]:
        plan = self._plan
        return [
            self._group.create_task(self._clients.consume(number, f"worker {number}", queue, plan.prefetch))
            for queue in (*plan.queues, DEAD)
            for number in range(plan.workers)
        ]

    async def _drain(self, left: Callable[[pb.QueueStatus], int]) -> None:
        """Wait until no queue has anything left, for as long as messages are delivered."""
        deliveries, progress_at = -1, 0.0
        while True:
            await self._until(self._list_queues)
            if not (remaining := {each.name: left(each) for each in self._queues if left(each)}):
                return
            if deliveries != self.audit.deliveries:
                deliveries, progress_at = self.audit.deliveries, time.monotonic()
            assert time.monotonic() - progress_at < STALL_SECONDS, f"consumers make no progress; left: {remaining}"
            await asyncio.sleep(0.15)

    async def _until(self, check: Callable[[], Awaitable[None]]) -> None:
        async def passes() -> bool:
            try:
                await check()
            except AioRpcError as error:
                raise AssertionError(f"{check.__name__}: {error.code().name}: {error.details()}") from None
            except ConnectionError as error:
                raise AssertionError(f"{check.__name__}: {error}") from None
            return True

        await eventually(passes, within=STALL_SECONDS, every=0.2)

    async def _list_queues(self) -> None:
        response = await self._clients.stub("admin").ListQueues(pb.ListQueuesRequest(), timeout=CALL_SECONDS)
        self._queues = [each for each in response.queues if not each.internal]
        stopped = {each.name: each.reason for each in response.queues if each.state != pb.QUEUE_STATE_RUNNING}
        assert not stopped, f"queues are not running: {stopped}"

    async def _status(self, connection: str = "admin", address: str = "") -> pb.GetStoreResponse:
        return await self._clients.stub(connection, address).GetStore(pb.GetStoreRequest(), timeout=CALL_SECONDS)

    async def _check_ready_replicas(self) -> None:
        """Assert that a new client can call each replica that is ready."""
        await self._clients.disconnect("new")
        for replica in self._cluster.replicas:
            if await _is_ready(replica):
                await self._status("new", replica.address)

    async def _check_counts(self) -> None:
        # Consumers are running, so only a status that no delivery overlaps can be compared.
        deliveries = self.audit.deliveries
        await self._list_queues()
        if deliveries == self.audit.deliveries:
            self.audit.check_status(self._queues)

    async def _check_volume(self) -> None:
        status, primary = await self._status(), self._cluster.primary
        reported, used = status.live_bytes + status.garbage_bytes + status.index_bytes, primary.used
        problem = f"the status reports {reported // MIB} MiB on disk, and the volume has {used // MIB} MiB"
        assert abs(reported - used) <= UNREPORTED_BYTES, problem
        free = shutil.disk_usage(primary.volume).free
        problem = f"the status reports {status.disk_free // MIB} MiB free, and the volume has {free // MIB} MiB"
        assert abs(status.disk_free - free) <= UNREPORTED_BYTES, problem

    async def _check_recovered(self) -> None:
        status = await self._status()
        await self._list_queues()
        live = self.audit.unsettled_bytes() if any(each.delayed for each in self._queues) else 0
        # Delayed messages are live data, which may keep an alarm raised.
        assert live > 8 * MIB or not status.alarms, f"an alarm does not clear: {status.alarms[0].message}"
        for number, replica in enumerate(self._cluster.replicas):
            assert await _is_ready(replica), f"replica {number} is not ready"
            retained = replica.used
            assert retained <= RETAINED_BYTES + 3 * live, (
                f"replica {number} keeps {retained // MIB} MiB for {live} bytes"
            )

    async def _probe(self) -> None:
        publishing = Publishing(self._clients, PROBE, "probe")
        reason = await publishing.run()
        assert publishing.confirmed, f"the Store confirms no message: {reason}"


async def _is_ready(replica: Replica) -> bool:
    with suppress(aiohttp.ClientError, TimeoutError):
        return (await asyncio.wait_for(replica.page("readyz"), CALL_SECONDS))[0] == 200
    return False
