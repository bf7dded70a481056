"""A short manifest keeps every confirmed job, although its queue fills and some jobs fail, hang or kill their worker.

The queue has limits, but no `overflow`, `alwaysPersistent` or `deadLetter`. Half of the jobs are published with pika's
defaults. In the end, a handler has finished each healthy job, and exactly the others are failed jobs.
"""

import asyncio
import sys
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pika
from pika.exceptions import NackError

from forebay.client import NotStoredError, Selector
from support.common.eventually import eventually
from support.common.processes import die_with_parent
from support.store.pods import StorePods

WORKER = Path(__file__).with_name("job_worker.py")
SECONDS = 240
LEASE_SECONDS = 15.0
FAULTS = ("roll out workers", "kill primary", "roll out pods")


@dataclass(frozen=True)
class BadJobsPlan:
    """Each fault happens after an equal share of the jobs is confirmed."""

    seed: int
    handlers: tuple[str, ...]
    max_length: int
    bad: dict[int, str]
    """The kind of each job that never succeeds, by its number."""
    faults: tuple[str, ...]
    jobs: int = 150

    def body(self, number: int) -> bytes:
        return f"{self.bad.get(number, 'healthy')} {number}".encode()


def make_bad_jobs_plan(seed: int) -> BadJobsPlan:
    random = Random(seed)
    kinds = ["fails", "hangs", "crashes", *random.choices(["fails", "hangs", "crashes"], k=2)]
    return BadJobsPlan(
        seed,
        handlers=tuple(random.choices(["async", "thread"], k=random.choice([1, 2, 3]))),
        max_length=random.choice([5, 20]),
        bad=dict(zip(random.sample(range(BadJobsPlan.jobs), len(kinds)), kinds, strict=True)),
        faults=tuple(random.sample(FAULTS, 2)),
    )


async def run_bad_jobs(plan: BadJobsPlan) -> str:
    """Run a workload, and return a summary. Raises `AssertionError` if a confirmed job is not where it belongs."""
    with TemporaryDirectory(prefix="bad-jobs-") as directory:
        pods = StorePods(Path(directory), 2, LEASE_SECONDS)
        pods.enable_amqp()
        pods.queue("jobs", maxLength=plan.max_length, deliveryLimit=3, ackTimeout="3s")
        async with AsyncExitStack() as stack:
            stack.push_async_callback(pods.close)
            await pods.start()
            await pods.wait_in_sync()
            workload = BadJobsWorkload(plan, pods, Path(directory))
            stack.push_async_callback(workload.stop_workers)
            await workload.run()
    return f"{plan.jobs} jobs, {workload.refusals} refusals, {workload.starts} starts of workers"


class BadJobsWorkload:
    def __init__(self, plan: BadJobsPlan, pods: StorePods, directory: Path) -> None:
        self._plan, self._pods = plan, pods
        self._finished, self._log = directory / "finished", directory / "workers.log"
        self._supervisors: list[asyncio.Task] = []
        self._workers: dict[int, asyncio.subprocess.Process] = {}
        self.refusals = self.starts = 0

    async def run(self) -> None:
        plan = self._plan
        for number in range(plan.max_length):
            assert await self._publish(number)
        assert not await self._publish(plan.max_length), "the full queue has confirmed a further job"
        await self._roll_out_pods()  # No job has run yet, so all of them must survive it.
        self._supervisors = [asyncio.create_task(self._supervise(*each)) for each in enumerate(plan.handlers)]
        share = plan.jobs // (len(plan.faults) + 1)
        faults = {share * (at + 1): fault for at, fault in enumerate(plan.faults)}
        for number in range(plan.max_length, plan.jobs):
            await eventually(lambda number=number: self._publish(number), within=SECONDS, every=0.1)
            if number in faults:
                await getattr(self, "_" + faults[number].replace(" ", "_"))()
        await self._check()

    async def _publish(self, number: int) -> bool:
        """Return whether a job was confirmed."""
        body = self._plan.body(number)
        try:
            if number % 2:
                await asyncio.to_thread(_publish_with_pika, self._pods.primary.amqp_url, body)
            else:
                async with self._pods.primary.client() as store:
                    await store.publish("jobs", body)
        except NackError, NotStoredError:
            self.refusals += 1
            return False
        return True

    async def _supervise(self, slot: int, handler: str) -> None:
        """Keep a worker running, as a Deployment does."""
        address = list(self._pods.pods.values())[slot].address
        while True:
            self.starts += 1
            with self._log.open("ab") as log:
                command = sys.executable, "-P", WORKER, address, handler, self._finished
                self._workers[slot] = await asyncio.create_subprocess_exec(
                    *command, stderr=log, preexec_fn=die_with_parent
                )
            await self._workers[slot].wait()

    async def stop_workers(self) -> None:
        for supervisor in self._supervisors:
            supervisor.cancel()
        await asyncio.gather(*self._supervisors, return_exceptions=True)
        for worker in self._workers.values():
            with suppress(ProcessLookupError):
                worker.kill()
            await worker.wait()

    async def _roll_out_workers(self) -> None:
        for worker in list(self._workers.values()):
            with suppress(ProcessLookupError):
                worker.terminate()
            await worker.wait()

    async def _roll_out_pods(self) -> None:
        await self._pods.roll_out()
        await self._pods.opened()

    async def _kill_primary(self) -> None:
        await self._pods.kill_primary()
        await self._pods.opened()

    async def _check(self) -> None:
        async def is_empty() -> bool:
            return not (await store.queue("jobs")).status.messages

        plan = self._plan
        async with self._pods.primary.client() as store:
            await eventually(is_empty, within=SECONDS, every=0.5)
            failed = sorted([each.message.body async for each in store.browse("jobs", select=Selector(failed=True))])
        assert failed == sorted(map(plan.body, plan.bad)), f"these jobs have failed: {failed}"
        healthy = {plan.body(number) for number in range(plan.jobs) if number not in plan.bad}
        missing = healthy - set(self._finished.read_bytes().splitlines())
        assert not missing, f"no handler has finished these confirmed jobs: {sorted(missing)}"


def _publish_with_pika(url: str, body: bytes) -> None:
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish("", "jobs", body)
