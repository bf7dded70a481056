"""Five workers on a Store with two mirrors must run each keyed job once and in order, whatever is interrupted.

Each worker connects through a proxy that is cut every few seconds, and that picks any running pod, as a Service does.
The workers log in without TLS, so that they follow no referral past their proxies.
"""

import asyncio
import shutil
from collections import defaultdict
from contextlib import AsyncExitStack
from dataclasses import dataclass
from io import BytesIO
from itertools import count
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from forebay.backup.reader import ArchiveReader
from forebay.backup.restore import restore
from forebay.client import Delivery, Store, make_message
from forebay.client.backup import BackupClient
from forebay.store.queueing.delivery.reservations import RESERVATION_SECONDS
from support.common.eventually import eventually
from support.common.link_model import duplex
from support.common.lossy_proxy import TcpProxy
from support.store.pods import StorePods
from support.store.server import StoreServer

WORKERS, CONCURRENCY, KEYS = 5, 4, 60
DIRECT_WORKERS = 3
FAULTS = ("roll out workers", "roll out pods", "kill primary")
SECONDS = 240
LEASE_SECONDS = 15.0


@dataclass(frozen=True)
class WorkersPlan:
    """Each fault happens during an equal share of the jobs. A `restore` returns the queue to its first backlog."""

    seed: int
    faults: tuple[str, ...]
    jobs: int = 1000


def make_workers_plan(seed: int) -> WorkersPlan:
    return WorkersPlan(seed, tuple(Random(seed).choices([*FAULTS, "restore"], k=4)))


async def run_workers(plan: WorkersPlan, server: type[StoreServer] = StoreServer) -> str:
    """Run a workload, and return a summary. Raises `AssertionError` if a job is missed, repeated or out of order."""
    with TemporaryDirectory(prefix="workers-") as directory:
        pods = StorePods(Path(directory), 2, LEASE_SECONDS, server)
        pods.user("worker", "secret")
        pods.queue("jobs", bindings=["jobs.*"], orderingKey="address", deliveryLimit=1)
        async with AsyncExitStack() as stack:
            stack.push_async_callback(pods.close)
            await pods.start()
            await pods.wait_in_sync()
            workload = WorkersWorkload(plan, pods, stack)
            await workload.run()
    return f"{plan.jobs} jobs on {WORKERS} workers, {workload.cuts} cuts"


class WorkersWorkload:
    def __init__(self, plan: WorkersPlan, pods: StorePods, stack: AsyncExitStack) -> None:
        self._plan, self._pods, self._stack = plan, pods, stack
        self._random = random = Random(plan.seed)
        self._keys = [f"jobs.{random.randrange(KEYS)}" for _ in range(plan.jobs)]
        self._lengths = random.choices([0, 0.05, 0.5, 4], [50, 30, 18, 2], k=plan.jobs)
        self._events: dict[str, list[tuple[str, int]]] = defaultdict(list)
        self._started = 0
        self._allowed = 0
        """Jobs beyond this many last until the next fault, so that a slow machine has jobs left for every fault."""
        self._proxies: list[TcpProxy] = []
        self._spared: list[TcpProxy] = []
        """Those that are not cut for now."""
        self._pinned_port = 0
        """If set, all new connections lead there."""
        self._workers: list[AsyncExitStack] = []
        self._backup = BytesIO()
        self.cuts = 0

    async def run(self) -> None:
        await self._publish()
        for _ in range(WORKERS):
            forward, backward = duplex()
            proxy = TcpProxy(("127.0.0.1", self._pods.primary.grpc_port), forward=forward, backward=backward)
            self._proxies.append(await self._stack.enter_async_context(proxy))
            self._workers.append(await self._start_worker(proxy.address))
        self._stack.callback(asyncio.create_task(self._route_and_cut()).cancel)
        share = self._plan.jobs // (len(self._plan.faults) + 1)
        for fault in self._plan.faults:
            self._allowed += share
            await eventually(lambda: self._started > self._allowed - share + 2 * WORKERS, within=SECONDS)
            await getattr(self, "_" + fault.replace(" ", "_"))()
        await self._finish_and_check()

    async def _publish(self) -> None:
        async def receive(response) -> None:
            self._backup.write(response.data)

        async with self._pods.primary.client() as store, BackupClient.connect(self._pods.primary.address) as backups:
            await store.publish_many(make_message(key, str(number)) for number, key in enumerate(self._keys))
            await backups.backup(receive)

    async def _start_worker(self, address: str) -> AsyncExitStack:
        is_stopping = asyncio.Event()

        async def handle(job: Delivery) -> None:
            number = int(job.body)
            self._events[job.address].append(("start", number))
            turn = self._started = self._started + 1
            await asyncio.sleep(self._lengths[number])
            await eventually(lambda: turn <= self._allowed or is_stopping.is_set(), within=SECONDS, every=0.2)
            self._events[job.address].append(("end", number))

        stack = await self._stack.enter_async_context(AsyncExitStack())
        store = await stack.enter_async_context(Store.connect(address, username="worker", password="secret"))
        await stack.enter_async_context(store.worker("jobs", handle, concurrency=CONCURRENCY))
        stack.callback(is_stopping.set)
        return stack

    async def _route_and_cut(self) -> None:
        for tick in count(1):
            await asyncio.sleep(0.1)
            running = [pod for pod in self._pods.pods.values() if pod.is_running]
            for proxy in self._proxies if running else ():
                proxy.target = "127.0.0.1", self._pinned_port or self._random.choice(running).grpc_port
            proxy = self._proxies[tick // 6 % WORKERS]
            if tick % 6 == 0 and proxy not in self._spared:  # Each worker is cut every three seconds.
                proxy.cut()
                self.cuts += 1

    async def _roll_out_workers(self) -> None:
        for at, proxy in enumerate(self._proxies):
            old, self._workers[at] = self._workers[at], await self._start_worker(proxy.address)
            await old.aclose()

    async def _roll_out_pods(self) -> None:
        await self._pods.roll_out()

    async def _kill_primary(self) -> None:
        await self._pods.kill_primary()

    async def _silence_primary(self) -> None:
        """Lose the primary's node: no packet is answered, no socket closes, and the proxies still lead there."""
        name, pod = self._pods.holder, self._pods.primary
        await eventually(lambda: self._started >= self._allowed + WORKERS * CONCURRENCY, within=SECONDS)
        # A cut would tell a worker what it must learn from a mirror.
        self._spared = self._proxies[:DIRECT_WORKERS]
        self._pinned_port = pod.grpc_port
        for proxy in self._spared:
            proxy.target = "127.0.0.1", pod.grpc_port
            proxy.cut()
        await asyncio.sleep(4)  # So would the loss of a ping, which gRPC sends after it has received data.
        await self._pods.wait_in_sync()  # Only such a mirror takes over, and a busy machine can delay both.
        self._pinned_port = 0
        pod.freeze()
        await self._pods.wait_for_failover(name)
        await asyncio.sleep(1.5 * RESERVATION_SECONDS)
        # All workers are busy. A further one would now get the jobs of those that have not returned.
        started = self._started
        spare = await self._start_worker(self._pods.primary.address)
        await eventually(lambda: self._started > started, within=SECONDS)
        await spare.aclose()
        self._spared = []
        await pod.kill()
        await self._pods.rejoin(pod)

    async def _restore(self) -> None:
        """Lose all pods while jobs run. Their results must not settle the restored messages."""
        pods = list(self._pods.pods.values())
        for pod in pods:
            await pod.kill()
            shutil.rmtree(pod.data)
        self._allowed = self._plan.jobs
        await eventually(lambda: sum(map(len, self._events.values())) == 2 * self._started, within=SECONDS)
        self._check_order()
        self._events.clear()
        self._started = self._allowed = 0
        self._pods.api.objects.clear()
        restore(ArchiveReader(BytesIO(self._backup.getvalue())), pods[0].data)
        for pod in pods:
            await self._pods.ensure_running(pod)
        await self._pods.wait_in_sync()

    async def _finish_and_check(self) -> None:
        async def is_empty() -> bool:
            return not (await store.queue("jobs")).status.messages

        self._allowed = 2 * self._plan.jobs
        await self._pods.opened()
        async with self._pods.primary.client() as store:
            await eventually(is_empty, within=SECONDS, every=0.5)
        self._check_order()
        assert self._started == self._plan.jobs, f"{self._started} of {self._plan.jobs} jobs have run"

    def _check_order(self) -> None:
        for key, events in self._events.items():
            numbers = [number for number, each in enumerate(self._keys) if each == key]
            expected = [(event, number) for number in numbers for event in ("start", "end")]
            assert events == expected[: len(events)], f"the jobs of {key} are {numbers}, and ran as {events}"
