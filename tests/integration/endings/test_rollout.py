"""Callers and pool workers, in Python and with stubs, through rollouts of themselves and of two Routers."""

import asyncio
from collections import Counter
from contextlib import AsyncExitStack
from itertools import count, cycle

import grpc
import pytest

from forebay.client.router import Crashed, Process
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.runtime import DrainSettings
from forebay.runtime.host import cancel_and_wait
from support.common.eventually import eventually
from support.router.server import RouterProcess

pytestmark = pytest.mark.slow

JOB_SECONDS = 0.03
RETRY_SECONDS = 0.05
TIMEOUT = 120
BURST = 3
RETRIED = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED)
"""gRPC cancels a call that arrives as its server stops. If a retry repeats a job, the test fails."""


class Router(RouterProcess):
    drain_seconds = DrainSettings().calls


class Replica:
    """One run of a caller or a worker, which tries the Routers in turn."""

    def __init__(self, program, name, routers):
        self.name = name
        self.routers = routers
        self.is_ready = False
        self.stopping = asyncio.Event()
        self.task = asyncio.create_task(program(self))

    def connect(self):
        return Process.connect([router.address for router in self.routers], self.name)

    async def stop(self):
        self.stopping.set()
        await self.task


class Deployment:
    def __init__(self, directory, stack):
        self.routers = []
        self.recipient = "pool"
        self.sent, self.handled, self.events = [], [], []
        self._directory = directory
        self._stack = stack
        self._replicas = []
        self._numbers = count()

    async def start_routers(self, number):
        self.routers = [Router(self._directory / str(each), f"east-{each}") for each in range(number)]
        for router in self.routers:
            router.directory.mkdir()
            router.spec["peers"] = [other.address for other in self.routers if other is not router]
            self._stack.push_async_callback(router.close)
            await router.start()
        await eventually(self._are_linked)

    async def _are_linked(self):
        views = [await router.view() for router in self.routers]
        return len(views) == 1 or all(any(link.up for link in view.links) for view in views)

    async def start(self, program, at, name=""):
        replica = Replica(program, name or f"replica-{next(self._numbers)}", self.routers[at:] + self.routers[:at])
        self._replicas.append(replica)
        self._stack.push_async_callback(cancel_and_wait, replica.task)
        await self._until(lambda: replica.is_ready)
        return replica

    async def _until(self, condition):
        def failures():
            return [each.task.exception() for each in self._replicas if each.task.done() and each.task.exception()]

        await eventually(lambda: condition() or failures())
        for failure in failures():
            raise failure

    async def work_a_while(self):
        goal = len(self.handled) + 20
        await self._until(lambda: len(self.handled) >= goal)

    async def roll_out_routers(self):
        for router in self.routers:
            await self.work_a_while()
            await router.stop()
            await router.start()
            await eventually(self._are_linked)
        await self.work_a_while()

    def check(self):
        assert [event for event in self.events if not isinstance(event, Crashed)] == []
        assert Counter(self.handled) == Counter(self.sent)

    def _job(self):
        self.sent.append(b"%d" % next(self._numbers))
        return self.sent[-1]

    async def _work(self, job):
        await asyncio.sleep(JOB_SECONDS)
        self.handled.append(job)

    async def python_worker(self, replica):
        async def work(thread, message):
            await self._work(message.body)
            thread.reply(message, "done", message.body)

        async with replica.connect() as process:
            thread = await process.thread(replica.name, work, on_error="reject")
            thread.join("pool")
            await process.synchronize(thread)
            replica.is_ready = True
            await replica.stopping.wait()

    async def stub_worker(self, replica):
        for router in cycle(replica.routers):
            async with router.open_channel() as channel:
                stream = RouterServiceStub(channel).Subscribe()
                try:
                    return await self._serve(stream, replica)
                except grpc.RpcError, asyncio.InvalidStateError:
                    assert await stream.code() in RETRIED, await stream.details()
            await asyncio.sleep(RETRY_SECONDS)
        return None

    async def _serve(self, stream, replica):
        writing = asyncio.Lock()

        async def write(**fields):
            async with writing:
                await stream.write(pb.SubscribeRequest(**fields))

        async def drain():
            await replica.stopping.wait()
            await write(drain=True)

        name = replica.name if replica.name == self.recipient else ""
        await write(start=pb.Subscription(name=name, groups=["pool"], prefetch=2))
        draining = asyncio.create_task(drain())
        try:
            while (response := await stream.read()) is not grpc.aio.EOF:
                replica.is_ready = True
                for delivery in response.deliveries:
                    await self._work(delivery.message.body)
                    await write(acks=[pb.Ack(id=delivery.id, reply=delivery.message)])
        finally:
            await cancel_and_wait(draining)

    async def python_caller(self, replica):
        balanced = self.recipient == "pool"

        async def ask(job):
            reply = await shop.request(self.recipient, "job", job, balanced=balanced, timeout=TIMEOUT)
            assert reply.body == job

        async with replica.connect() as process:
            shop = await process.thread(replica.name, on_event=lambda _, event: self.events.append(event))
            while not replica.stopping.is_set():
                await asyncio.gather(*(ask(self._job()) for _ in range(BURST)))
                replica.is_ready = True
                for _ in range(BURST):
                    shop.send(self.recipient, "job", self._job(), balanced=balanced)
            await process.flush()

    async def stub_caller(self, replica):
        distribution = pb.DISTRIBUTION_ONE_MEMBER if self.recipient == "pool" else None

        async def ask(job):
            message = pb.Message(name="job", body=job)
            request = pb.RequestRequest(recipient=self.recipient, distribution=distribution, message=message)
            for stub in cycle(stubs):
                call = stub.Request(request, timeout=TIMEOUT)
                if await call.code() not in RETRIED:
                    break
                await asyncio.sleep(RETRY_SECONDS)
            assert (await call).message.body == job

        async with AsyncExitStack() as stack:
            channels = [await stack.enter_async_context(router.open_channel()) for router in replica.routers]
            stubs = list(map(RouterServiceStub, channels))
            while not replica.stopping.is_set():
                await asyncio.gather(*(ask(self._job()) for _ in range(BURST)))
                replica.is_ready = True


@pytest.fixture
async def deployment(tmp_path):
    async with AsyncExitStack() as stack:
        yield Deployment(tmp_path, stack)


def placed(*programs):
    return [(program, at) for program in programs for at in (0, 1)]


async def test_rollout_of_callers_workers_and_routers_answers_each_job_once(deployment):
    await deployment.start_routers(2)
    worker_kinds = placed(deployment.python_worker, deployment.stub_worker)
    caller_kinds = placed(deployment.python_caller, deployment.stub_caller)
    workers = [await deployment.start(*kind) for kind in worker_kinds]
    callers = [await deployment.start(*kind) for kind in caller_kinds]

    for index, kind in enumerate(caller_kinds):
        await callers[index].stop()
        callers[index] = await deployment.start(*kind, name=callers[index].name)
    await deployment.roll_out_routers()
    for index, kind in enumerate(worker_kinds):
        successor = await deployment.start(*kind)
        await workers[index].stop()
        workers[index] = successor
    await deployment.roll_out_routers()
    for replica in [*callers, *workers]:
        await replica.stop()

    deployment.check()


@pytest.mark.parametrize("routers", [2, pytest.param(1, marks=pytest.mark.long("a further topology"))])
@pytest.mark.parametrize(
    ("worker", "recipient"),
    [
        ("stub_worker", "pool"),
        ("stub_worker", "billing"),
        pytest.param("python_worker", "pool", marks=pytest.mark.long("a further worker")),
    ],
)
async def test_jobs_wait_for_the_only_worker_while_its_router_restarts(deployment, worker, recipient, routers):
    await deployment.start_routers(routers)
    deployment.recipient = recipient
    only = await deployment.start(getattr(deployment, worker), 0, name="billing")
    callers = [await deployment.start(*kind) for kind in placed(deployment.python_caller, deployment.stub_caller)]

    await deployment.roll_out_routers()
    for replica in [*callers, only]:
        await replica.stop()

    deployment.check()
