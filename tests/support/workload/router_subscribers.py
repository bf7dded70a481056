"""Named subscribers with generated stubs, alone and in a pool, whose Router is killed or stopped in each round.

Run it with `python -m support.workload.router_subscribers FIRST COUNT`. It checks that:

- No message comes again once its acknowledgement has reached the sender.
- Any other direct message comes again only after a crash, and with `redelivered`.
- No load-balanced message is handed out twice.
- Every message is delivered, or reported to its sender. After a graceful stop, none fails.
- The subscribers get new messages soon, and one at the other Router is served throughout.
"""

import asyncio
import logging
import os
import sys
import tempfile
from collections import Counter
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from random import Random
from typing import NamedTuple

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import grpc
import uvloop

from forebay.client.router import Dropped, DroppedError, OutcomeUnknown, OutcomeUnknownError, Process
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.runtime import DrainSettings
from support.common import processes
from support.common.network_namespace import isolate_network
from support.router.server import RouterProcess
from support.workload.base import deadline, number_of, numbered, until
from support.workload.seeds import run_seeds

PREFETCH = 2000
RECOVERY_SECONDS = 45.0
"""The manual allows about ten seconds. The rest is for a busy machine."""
PROBE = "probe"


class DefaultRouter(RouterProcess):
    """Gives subscribers the real time to acknowledge during a stop, instead of the shorter one of other tests."""

    drain_seconds = DrainSettings.calls


class Round(NamedTuple):
    fault: str
    """`kill` or `stop`."""
    is_restarted_at_once: bool
    direct: int
    jobs: int
    unacknowledged: float
    """The share of the messages that the subscribers are still working on at the fault."""
    is_in_order: bool
    """Whether those are the last messages."""
    seed: int


def make_plan(seed):
    random = Random(seed)
    return [
        Round(
            fault,
            is_restarted_at_once=random.random() < 0.5,
            direct=random.choice([10, 500, 1500]),
            jobs=random.choice([6, 60]),
            unacknowledged=random.choice([0.1, 0.5, 0.9]),
            is_in_order=random.random() < 0.5,
            seed=random.getrandbits(32),
        )
        for fault in random.sample(["kill", "stop"], 2)
    ]


class Subscriber:
    """Acknowledges at once, except the numbers in `slow`. When its stream fails, it tries the Routers in turn."""

    def __init__(self, stubs, slow, **start):
        self.stubs = stubs
        """The first is the one to try next."""
        self.deliveries = []
        self.acknowledged = set()
        self._slow = slow
        self._start = pb.SubscribeRequest(start=pb.Subscription(prefetch=PREFETCH, **start))
        self._open = {}
        self._requests = asyncio.Queue()

    async def run(self):
        while True:
            self._open, self._requests = {}, asyncio.Queue()
            self._requests.put_nowait(self._start)
            stream = self.stubs[0].Subscribe()
            writing = asyncio.create_task(self._write(stream))
            try:
                with suppress(grpc.RpcError):
                    await self._read(stream)
            finally:
                writing.cancel()
            self.stubs.reverse()
            await asyncio.sleep(0.1)

    async def _read(self, stream):
        async for response in stream:
            self.deliveries += [each for each in response.deliveries if each.message.name != PROBE]
            self._open |= {each.id: each.message for each in response.deliveries}
            self.acknowledge()

    async def _write(self, stream):
        with suppress(grpc.RpcError, asyncio.InvalidStateError):
            while True:
                await stream.write(await self._requests.get())

    def acknowledge(self):
        for delivery_id, message in list(self._open.items()):
            if number_of(message.body) not in self._slow:
                del self._open[delivery_id]
                self.acknowledged.add(number_of(message.body))
                self._requests.put_nowait(pb.SubscribeRequest(acks=[pb.Ack(id=delivery_id)]))

    def numbers(self):
        return [number_of(each.message.body) for each in self.deliveries]


class Run:
    """One round, with a new domain. The sender and a bystander are at the Router that survives."""

    def __init__(self, step):
        self.step = step
        self.direct = range(1, 1 + step.direct)
        self.jobs = range(self.direct.stop, self.direct.stop + step.jobs)
        self.slow = {*self._choose_slow(self.direct), *self._choose_slow(self.jobs)}
        self.failures = {}
        """By number."""
        self._numbers = {}

    def _choose_slow(self, numbers):
        count = max(1, int(len(numbers) * self.step.unacknowledged))
        return numbers[-count:] if self.step.is_in_order else Random(self.step.seed).sample(numbers, count)

    async def start(self, stack):
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="workload-")))
        routers = [DefaultRouter(directory / name, name, domain="east") for name in ("east-0", "east-1")]
        for router, peer in zip(routers, reversed(routers), strict=True):
            router.directory.mkdir()
            router.spec["peers"] = [peer.address]
            stack.push_async_callback(router.kill)
            await router.start()
        self.failing, surviving = routers
        stubs = [RouterServiceStub(await stack.enter_async_context(each.open_channel())) for each in routers]
        self.billing = Subscriber(list(stubs), self.slow, name="billing")
        self.pool = [Subscriber(list(stubs), self.slow, name=name, groups=["pool"]) for name in ("one", "two")]
        bystander = Subscriber(stubs[::-1], (), name="bystander")
        for subscriber in self.billing, *self.pool, bystander:
            stack.callback(asyncio.create_task(subscriber.run()).cancel)

        async def are_known():
            assert len((await stubs[1].ListThreads(pb.ListThreadsRequest())).threads) == 4

        await until(are_known)
        process = await stack.enter_async_context(Process.connect(surviving.address, "shop"))
        self.shop = await process.thread("shop", on_event=self._on_event)
        self.prober = await process.thread("prober")

    def _on_event(self, _, event):
        if isinstance(event, Dropped | OutcomeUnknown):
            self.failures[self._numbers[event.original_marker]] = event.name

    async def _send_job(self, number):
        try:
            await self.shop.send_confirmed("pool", "job", numbered(number, 4), balanced=True)
        except (DroppedError, OutcomeUnknownError) as error:
            self.failures[number] = str(error)

    async def _probe(self, *names):
        """Return when the subscribers have acknowledged a new message. The receipts of earlier ones arrive first."""
        await asyncio.gather(*(self.prober.send_confirmed(name, PROBE, numbered(0, 4)) for name in names))

    async def _keep_probing(self, name):
        while True:
            async with asyncio.timeout(RECOVERY_SECONDS):
                await self._probe(name)
            await asyncio.sleep(0.2)

    async def play(self):
        step, subscribers = self.step, [self.billing, *self.pool]
        self._numbers = {self.shop.send("billing", "charge", numbered(number, 4)): number for number in self.direct}
        jobs = [asyncio.create_task(self._send_job(number)) for number in self.jobs]

        async def are_delivered():
            assert len(self.billing.deliveries) == step.direct
            assert self.slow.intersection(number for each in self.pool for number in each.numbers())

        await until(are_delivered)
        self.acknowledged = set(self.billing.acknowledged)
        await self._probe("billing", "one", "two")
        bystander = asyncio.create_task(self._keep_probing("bystander"))
        if step.fault == "kill":
            await self.failing.kill()
            self.slow.clear()
        else:
            self.failing.terminate()
            self.slow.clear()
            for subscriber in subscribers:
                subscriber.acknowledge()
            await self.failing.ended()
        if step.is_restarted_at_once:
            await self.failing.start()
        try:
            async with asyncio.timeout(RECOVERY_SECONDS):
                await self.shop.send_confirmed("billing", PROBE, numbered(0, 4))
                await asyncio.gather(*jobs)
        except TimeoutError:
            raise AssertionError(f"the subscribers have not recovered within {RECOVERY_SECONDS:g} s") from None
        assert bystander.cancel(), f"the subscriber at the surviving Router was not served: {bystander.exception()!r}"

    def problems(self):
        direct = Counter(self.billing.numbers())
        jobs = Counter(number for each in self.pool for number in each.numbers())
        copies = self.billing.deliveries[self.step.direct :]
        found = {
            "acknowledged messages came again": [each for each in self.acknowledged if direct[each] > 1],
            "copies had no mark": [each for each in copies if not getattr(each, "redelivered", False)],
            "jobs were handed out twice": [number for number, count in jobs.items() if count > 1],
            "jobs vanished": [each for each in self.jobs if each not in jobs and each not in self.failures],
            "direct messages failed": [each for each in self.direct if each in self.failures],
            "direct messages were never finished": set(self.direct) - self.billing.acknowledged,
            "messages failed or came again in a graceful stop": self.step.fault == "stop" and [*self.failures, *copies],
        }
        return [f"{len(cases)} {problem}" for problem, cases in found.items() if cases]


async def run(plan):
    for step in plan:
        async with deadline(str(step)), AsyncExitStack() as stack:
            current = Run(step)
            await current.start(stack)
            await current.play()
            assert not current.problems(), f"{step}: {current.problems()}"
    return f"{sum(step.direct + step.jobs for step in plan)} messages"


if __name__ == "__main__":
    first, count = map(int, sys.argv[1:])
    with suppress(PermissionError):
        isolate_network()
    logging.disable(logging.WARNING)
    processes.PRELOADED[:] = [RouterProcess.__module__]
    sys.exit(uvloop.run(run_seeds(make_plan, run, first, count)))
