"""A Router with direct messages, load-balanced requests and broadcasts, a slow member, and workers that die."""

import asyncio
import math
import time
from collections import Counter
from contextlib import asynccontextmanager, suppress
from functools import partial

from forebay.client.router import Crashed, DroppedError, OutcomeUnknownError, Process
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.protocols.router.skal import DROP_DISCONNECTED, DROP_FULL
from forebay.router.attachment import LINK_CLOSED, NO_HEARTBEAT
from support.common.processes import Forked
from support.router.server import RouterProcess
from support.workload.base import REDIS_FAULTS, RESTARTS, ROUNDS, Round, Workload, number_of, numbered, until

REQUESTS = 40
PROBE = "probe"
MARKER = "marker"
VIEWERS = ("fast", "slow", "sibling")
"""The last is a fast thread in the process of the slow one."""
BACKLOG_FAULTS = ("restart_with_backlog", "kill_with_backlog", "disconnect_with_backlog")
WORKER_FAULTS = ("kill_worker", "freeze_worker", "kill_worker_during_restart")
ROUTER_RESTARTS = (*RESTARTS, "long_restart", "kill_worker_during_restart")
"""Those in the middle of a burst, which may lose the broadcasts that are on their way."""
OVERFLOWING = {"count": 200, "size": 500_000}
"""More than the queue of a thread holds."""
STALL_SECONDS = 1.0
NOTICE_SECONDS = 10.0
"""Time for which a crash notice may follow its cause."""
LONG_OUTAGE_SECONDS = 6.0


class Recorder:
    """Records the numbers of the messages that it handles. It stalls while `open` is cleared."""

    def __init__(self):
        self.numbers = []
        self.marker = None
        self.open = asyncio.Event()
        self.open.set()

    async def __call__(self, thread, message):
        await self.open.wait()
        if message.name == PROBE:
            thread.reply(message, PROBE)
        elif message.name == MARKER:
            self.marker = number_of(message.body)
        else:
            self.numbers.append(number_of(message.body))


def _run_stuck_worker(address, name):
    async def main():
        async with Process.connect(address, name) as process:
            thread = await process.thread(name, lambda *_: None)
            thread.join("viewers")
            thread.join("workers")
            await asyncio.Event().wait()

    asyncio.run(main())


class RouterWorkload(Workload):
    bursts = ((10, 10), (20_000, 100), tuple(OVERFLOWING.values()), (3, 12_000_000))
    faults = (*WORKER_FAULTS, *BACKLOG_FAULTS, "long_restart", "drain_subscriber")
    fixed_plan = (
        Round(200, 500_000, "kill_with_backlog", 0, packing=True),
        Round(10, 10, "drain_subscriber", 0),
        Round(10, 10, "kill_worker_during_restart", 0),
        Round(20_000, 100, "long_restart", 0.02),
    )
    lasting = frozenset({"GroupMessagesLost", "SpillDataLost"})

    @classmethod
    def make_plan(cls, seed):
        plan = super().make_plan(seed)
        return [step._replace(**OVERFLOWING) if step.fault in BACKLOG_FAULTS else step for step in plan]

    async def start(self):
        self.server = RouterProcess(self.directory, "main", self.redis_url)
        self.stack.push_async_callback(self.server.close)
        await self.server.start()
        self.sent = 0
        self.reported = []
        self.crashes = []
        """This round's crash notices for live processes. An overloaded machine causes them, and then losses."""
        self.expected_crash = None
        self.stalled_rounds = 0
        self.stalled_at = -math.inf
        """When this event loop, which all live processes share, was last delayed."""
        self.stack.callback(asyncio.create_task(self._watch_loop()).cancel)
        self.earlier_drops = {}
        """By the router's process ID."""
        self.is_sent = asyncio.Event()
        self.recorders = {name: Recorder() for name in ("direct", "fast", "slow", "worker")}
        self.processes = {name: await self._attach(name) for name in (*self.recorders, "sender")}
        for name, recorder in self.recorders.items():
            thread = await self.processes[name].thread(name, recorder, on_event=self._on_event)
            if name != "direct":
                thread.join("workers" if name == "worker" else "viewers")
        self.recorders["sibling"] = Recorder()
        (await self.processes["slow"].thread("sibling", self.recorders["sibling"])).join("viewers")
        self.sender = await self.processes["sender"].thread("sender", on_event=self._on_event)
        await self._wait_until_settled()

    async def _attach(self, name):
        return await self.stack.enter_async_context(Process.connect(self.server.address, name))

    async def _watch_loop(self):
        while True:
            before = time.monotonic()
            await asyncio.sleep(STALL_SECONDS / 4)
            if time.monotonic() - before > STALL_SECONDS:
                self.stalled_at = time.monotonic()

    def _on_event(self, thread, event):
        if not isinstance(event, Crashed):
            self.reported.append(event)
        elif event.process in self.processes and (event.process, event.reason) != self.expected_crash:
            self.crashes.append(event)

    async def _wait_until_settled(self):
        for name in self.recorders:
            await self._request(name, may_fail=False)

        async def is_settled():
            assert "SpillUnavailable" not in await self.reasons(), "the router has not returned to Redis"
            # It follows the burst, and so lets the members notice what they have missed.
            self.sender.multicast("viewers", MARKER, numbered(self.sent, 4))
            assert all(self.recorders[name].marker == self.sent for name in VIEWERS), "broadcasts are stuck"

        await until(is_settled)

    async def _request(self, recipient, *, may_fail, balanced=False):
        try:
            await self.sender.request(recipient, PROBE, timeout=600, balanced=balanced)
        except (DroppedError, OutcomeUnknownError) as error:
            if not may_fail:
                self.reported.append(error)

    async def burst(self, step):
        self.round_began = time.monotonic()
        self.recorders["slow"].open.clear()
        may_fail = step.fault in WORKER_FAULTS
        async with asyncio.TaskGroup() as requests:
            for index in range(step.count):
                body = numbered(self.sent, step.size)
                self.sent += 1
                self.sender.send("direct", "m", body)
                self.sender.multicast("viewers", "m", body)
                if index % max(1, step.count // REQUESTS) == 0:
                    requests.create_task(self._request("workers", may_fail=may_fail, balanced=True))
                    await self.sender.drain()
        await self.processes["sender"].flush()
        self.is_sent.set()

    async def check_round(self, step):
        self.recorders["slow"].open.set()
        await self._wait_until_settled()
        await until(partial(self._assert_delivered, step))
        for name, recorder in self.recorders.items():
            assert recorder.numbers == sorted(set(recorder.numbers)), f"{name} got duplicates, or the wrong order"
        await until(self._assert_space_returns)
        silent = [event for event in self.crashes if event.reason == NO_HEARTBEAT]
        has_stalled = self.stalled_at > self.round_began - NOTICE_SECONDS
        assert has_stalled or not silent, f"a process that sent its heartbeats was declared dead: {silent}"
        self.stalled_rounds += bool(self.crashes)
        self.earlier_drops[self.server.pid] = await self._dropped()
        self.expected_crash = None
        self.crashes.clear()
        self.reported.clear()
        self.is_sent.clear()

    def _missing(self, name, step):
        return len(set(range(self.sent - step.count, self.sent)).difference(self.recorders[name].numbers))

    async def _dropped(self):
        samples = [each for each in await self.server.scrape() if each.name == "forebay_router_dropped_total"]
        return Counter({each.labels["notice"]: each.value for each in samples})

    async def _assert_delivered(self, step):
        assert self.crashes or not self.reported, f"messages between live processes failed: {self.reported[0]}"
        assert self._missing("direct", step) <= len(self.reported), "direct messages are missing without a report"
        missing = {name: self._missing(name, step) for name in VIEWERS}
        if self.crashes or not any(missing.values()):
            return
        assert step.fault in (*ROUTER_RESTARTS, *REDIS_FAULTS), f"broadcasts are missing: {missing}"
        if step.fault in REDIS_FAULTS and not missing["fast"] and "SpillDataLost" in await self.new_reasons():
            return
        drops = await self._dropped() - self.earlier_drops.get(self.server.pid, Counter())
        counted = drops[DROP_DISCONNECTED] + (drops[DROP_FULL] if "redis" in step.fault else 0)
        # What a whole process misses is counted once.
        lost = missing["fast"] + max(missing["slow"], missing["sibling"])
        assert lost <= counted, f"broadcasts are missing: {missing}; the router counts {drops}"
        await self.assert_reported("GroupMessagesLost")

    async def _assert_space_returns(self):
        for name in ("waiting_bytes", "spilled_bytes", "stalled"):
            value = await self.server.metric(f"forebay_router_{name}")
            assert not value, f"{name} is still {value}"

    async def check_end(self):
        assert self.stalled_rounds < ROUNDS, "live processes have lost their connections in every round"
        await until(self.assert_redis_is_empty)
        return f"{self.sent} messages, {self.stalled_rounds} rounds with a stalled process"

    async def long_restart(self):
        """Stay down until the clients wait their longest between attempts."""
        await self.server.stop()
        await asyncio.sleep(LONG_OUTAGE_SECONDS)
        await self.server.start()

    async def restart_with_backlog(self):
        await self._wait_for_backlog()
        await self.restart()

    async def kill_with_backlog(self):
        await self._wait_for_backlog()
        await self.kill()

    async def disconnect_with_backlog(self):
        await self._wait_for_backlog()
        self.expected_crash = ("slow", LINK_CLOSED)
        self.processes["slow"]._stream.cut()

    async def _wait_for_backlog(self):
        """Wait until every broadcast is at its member or in Redis."""

        async def is_stored():
            assert not await self.server.metric("forebay_router_waiting_bytes"), "the backlog stays in memory"

        await self.is_sent.wait()
        for name in ("fast", "slow"):
            await self.sender.send_confirmed(name, MARKER, numbered(0, 4), handled=False)
        await until(is_stored)

    async def drain_subscriber(self):
        """Let a worker on the simple API take a request and leave, as in a rolling replacement."""
        async with self.server.open_channel() as channel, asyncio.TaskGroup() as requests:
            stream = RouterServiceStub(channel).Subscribe()
            await stream.write(pb.SubscribeRequest(start=pb.Subscription(groups=["workers"])))
            await stream.read()
            first = requests.create_task(stream.read())

            async def has_request():
                for _ in range(REQUESTS):
                    requests.create_task(self._request("workers", may_fail=False, balanced=True))
                assert first.done(), "a new worker gets no requests"

            await until(has_request)
            await stream.write(pb.SubscribeRequest(drain=True))
            response = first.result()
            while isinstance(response, pb.SubscribeResponse):
                acks = [pb.Ack(id=each.id, reply=pb.Message(name=PROBE)) for each in response.deliveries]
                await stream.write(pb.SubscribeRequest(acks=acks))
                response = await stream.read()

    async def kill_worker(self):
        async with self._stuck_worker() as worker:
            worker.kill()

    async def freeze_worker(self):
        async with self._stuck_worker() as worker:
            worker.freeze()

    async def kill_worker_during_restart(self):
        async with self._stuck_worker() as worker:
            await self.server.stop()
            worker.kill()
            await self.server.start()

    @asynccontextmanager
    async def _stuck_worker(self):
        """Yield a process that holds requests, and then wait until they have ended."""
        name = f"doomed{self.sent}"
        worker = await asyncio.to_thread(
            Forked, partial(_run_stuck_worker, self.server.address, name), self.directory / name
        )
        self.stack.callback(worker.kill)

        async def has_attached():
            assert await self.server.metric("forebay_router_threads") > len(self.recorders) + 1, "no worker has come"

        await until(has_attached)
        async with asyncio.TaskGroup() as requests:
            requests.create_task(self._request(name, may_fail=True))
            for _ in range(REQUESTS):
                requests.create_task(self._request("workers", may_fail=True, balanced=True))
            # The receipt of the second message covers the request, which is sent only after the first.
            for _ in range(2):
                with suppress(DroppedError, OutcomeUnknownError):
                    await self.sender.send_confirmed(name, "m", handled=False)
            yield worker
