"""A Router with direct messages, load-balanced requests and broadcasts, a slow member, and workers that die."""

import asyncio
from functools import partial

from forebay.client.router import Crashed, DroppedError, OutcomeUnknownError, Process
from support.common.processes import Forked
from support.router.server import RouterProcess
from support.workload.base import REDIS_FAULTS, RESTARTS, Workload, number_of, numbered, until

REQUESTS = 40
PROBE = "probe"


class Recorder:
    """Records the numbers of the messages that it handles. It stalls while `open` is cleared."""

    def __init__(self):
        self.numbers = []
        self.open = asyncio.Event()
        self.open.set()

    async def __call__(self, thread, message):
        await self.open.wait()
        if message.name == PROBE:
            thread.reply(message, PROBE)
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
    bursts = ((10, 10), (20_000, 100), (200, 500_000), (3, 12_000_000))
    faults = ("kill_worker", "freeze_worker", "long_restart")
    lasting = frozenset({"GroupMessagesLost", "SpillDataLost"})

    async def start(self):
        self.server = RouterProcess(self.directory, "main", self.redis.url)
        self.stack.push_async_callback(self.server.close)
        await self.server.start()
        self.sent = 0
        self.reported = []
        self.was_stalled = False
        """Whether a live process has missed its heartbeats, as on an overloaded machine. Losses are then expected."""
        self.recorders = {name: Recorder() for name in ("direct", "fast", "slow", "worker")}
        for name, recorder in self.recorders.items():
            thread = await (await self._attach(name)).thread(name, recorder)
            if name != "direct":
                thread.join("workers" if name == "worker" else "viewers")
        self.process = await self._attach("sender")
        self.sender = await self.process.thread("sender", on_event=self._on_event)
        await self._wait_until_settled()

    async def _attach(self, name):
        return await self.stack.enter_async_context(Process.connect(self.server.address, name))

    def _on_event(self, thread, event):
        if not isinstance(event, Crashed):
            self.reported.append(event)
        elif event.process in self.recorders:
            self.was_stalled = True

    async def _wait_until_settled(self):
        for name in self.recorders:
            await self._request(name, may_fail=False)

        async def redis_is_used():
            assert "SpillUnavailable" not in await self.reasons(), "the router has not returned to Redis"

        await until(redis_is_used)

    async def _request(self, recipient, *, may_fail, balanced=False):
        try:
            await self.sender.request(recipient, PROBE, timeout=600, balanced=balanced)
        except (DroppedError, OutcomeUnknownError):
            await asyncio.sleep(0.1)  # The notice of a crash follows.
            if not (may_fail or self.was_stalled):
                raise

    async def burst(self, step):
        self.recorders["slow"].open.clear()
        may_fail = step.fault.endswith("worker")
        async with asyncio.TaskGroup() as requests:
            for index in range(step.count):
                body = numbered(self.sent, step.size)
                self.sent += 1
                self.sender.send("direct", "m", body)
                self.sender.multicast("viewers", "m", body)
                if index % max(1, step.count // REQUESTS) == 0:
                    requests.create_task(self._request("workers", may_fail=may_fail, balanced=True))
                    await self.sender.drain()
        await self.process.flush()

    async def check_round(self, step):
        self.recorders["slow"].open.set()
        await self._wait_until_settled()
        await until(partial(self._assert_delivered, step))
        for name, recorder in self.recorders.items():
            assert recorder.numbers == sorted(set(recorder.numbers)), f"{name} got duplicates, or the wrong order"
        await until(self._assert_space_returns)

    async def _assert_delivered(self, step):
        assert self.was_stalled or not self.reported, f"messages between live processes failed: {self.reported[0]}"
        arrived = len(self.recorders["direct"].numbers)
        assert arrived + len(self.reported) >= self.sent, f"{arrived} of {self.sent} direct messages have arrived"
        if self.was_stalled or step.fault in (*RESTARTS, "long_restart"):
            return  # Broadcasts end with the router that holds them.
        for name in ("fast", "slow"):
            missing = set(range(self.sent - step.count, self.sent)).difference(self.recorders[name].numbers)
            is_reported = step.fault in REDIS_FAULTS and self.lasting & await self.reasons()
            assert is_reported or not missing, f"{name} has missed {len(missing)} broadcasts"

    async def _assert_space_returns(self):
        for name in ("waiting_bytes", "spilled_bytes", "stalled"):
            value = await self.server.metric(f"forebay_router_{name}")
            assert not value, f"{name} is still {value}"

    async def check_end(self):
        await until(self.assert_redis_is_empty)
        return f"{self.sent} messages" + (", with a stalled process" if self.was_stalled else "")

    async def long_restart(self):
        """Stay down until the clients wait their longest between attempts."""
        await self.server.stop()
        await asyncio.sleep(6)
        await self.server.start()

    async def kill_worker(self):
        await self._lose_worker(Forked.kill)

    async def freeze_worker(self):
        await self._lose_worker(Forked.freeze)

    async def _lose_worker(self, end):
        name = f"doomed{self.sent}"
        worker = await asyncio.to_thread(
            Forked, partial(_run_stuck_worker, self.server.address, name), self.directory / name
        )
        self.stack.callback(worker.kill)

        async def has_attached():
            assert await self.server.metric("forebay_router_threads") > len(self.recorders) + 1, "no worker has come"

        await until(has_attached)
        requests = asyncio.gather(
            self._request(name, may_fail=True),
            *(self._request("workers", may_fail=True, balanced=True) for _ in range(REQUESTS)),
        )
        await asyncio.sleep(0.2)
        end(worker)
        await requests
