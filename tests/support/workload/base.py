"""What the workloads share: a plan of bursts that each meet a fault, and the faults of a service and its Redis."""

import asyncio
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, nullcontext, suppress
from pathlib import Path
from random import Random
from typing import ClassVar, NamedTuple

from forebay.spill import SpillError
from forebay_spark.compaction.stats import CompactionStats
from support.common.eventually import eventually
from support.common.harness import ServiceHarness
from support.peers.valkey import Valkey, run_valkey
from support.spill.failover import Replicated, run_replicated
from support.spill.packing import NO_LIMITS, compaction_task, run_compaction

ROUNDS = 4
DEADLINE_SECONDS = 120.0
"""For each step, on a busy machine."""
RESTARTS = ("restart", "kill", "start_without_redis")
REDIS_FAULTS = ("restart_redis", "stop_redis", "fill_redis", "flush_redis")
FAILOVER = "fail_over"
"""Unlike those faults, a planned failover excuses no loss."""


class Round(NamedTuple):
    """A burst of messages, and the fault that begins `delay` seconds into it."""

    count: int
    size: int
    fault: str
    delay: float
    packing: bool = False
    """Whether compactions pack the backlogs again and again during the round."""


class Workload:
    """Runs one plan. A fault is a method, and lasts until the burst has been sent."""

    bursts: ClassVar[tuple[tuple[int, int], ...]]
    """Counts and sizes of messages."""
    faults: ClassVar[tuple[str, ...]]
    """Those that are special to the service."""
    lasting: ClassVar[frozenset[str]]
    """Degradations that may outlast the faults, because they report the past."""
    fixed_plan: ClassVar[tuple[Round, ...]]
    """The plan for CI. Unlike that of a seed, it does not change when a fault is added."""
    server: ServiceHarness

    def __init__(
        self, directory: Path, redis: Valkey, stack: AsyncExitStack, replicated: Replicated | None = None
    ) -> None:
        self.directory = directory
        self.redis = redis
        self.replicated = replicated
        self.redis_url = (replicated or redis).url
        self.stack = stack
        self.redis_is_down = False
        self._earlier_reports = []

    async def start(self) -> None:
        """Start the service and its participants."""
        raise NotImplementedError

    async def burst(self, step: Round) -> None:
        """Send messages. This must finish despite the fault."""
        raise NotImplementedError

    async def check_round(self, step: Round) -> None:
        """Assert that the burst's messages are delivered or reported, once Redis works again."""

    async def check_end(self) -> str:
        """Assert that nothing is missing and that the space has returned. Return a summary."""
        raise NotImplementedError

    @classmethod
    def make_plan(cls, seed: int) -> list[Round]:
        random = Random(seed)
        faults = [
            random.choice(random.choice([RESTARTS, (*REDIS_FAULTS, FAILOVER), cls.faults])) for _ in range(ROUNDS)
        ]
        plan = [Round(*random.choice(cls.bursts), fault, random.choice([0, 0.02, 0.2])) for fault in faults]
        return [step._replace(packing=random.random() < 0.5) for step in plan]

    @classmethod
    def failover_plan(cls) -> list[Round]:
        """Return a plan with a burst after a promotion, and one during it."""
        return [Round(*cls.bursts[2], FAILOVER, 0), Round(*cls.bursts[1], FAILOVER, 0.02, packing=True)]

    @classmethod
    async def run(cls, plan: list[Round]) -> str:
        async with AsyncExitStack() as stack:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="workload-")))
            options = ("--maxmemory-policy", "volatile-lru")
            if failovers := sum(step.fault == FAILOVER for step in plan):
                replicated = await stack.enter_async_context(run_replicated(*options, replicas=min(failovers, 2)))
                workload = cls(directory, replicated.master, stack, replicated)
            else:
                workload = cls(directory, await stack.enter_async_context(run_valkey(*options)), stack)
            try:
                return await workload._run(plan)
            except Exception as error:
                error.add_note(workload.server.log_text()[-3000:])
                raise

    async def _run(self, plan: list[Round]) -> str:
        await self.start()
        for step in plan:
            async with self._packing() if step.packing else nullcontext():
                await self._run_round(step)
        summary = await self.check_end()
        if all(step.fault == FAILOVER for step in plan):
            assert not self.server.logged("Redis lost data"), "a planned failover has lost data"
        await until(self._assert_healthy)
        exceptions = [line for line in self.server.log_text().splitlines() if "Traceback" in line]
        assert not exceptions, f"the service has logged an exception: {exceptions[0]}"
        return summary

    async def _run_round(self, step: Round) -> None:
        self._earlier_reports = await self.server.degradations()
        async with deadline(f"the burst of {step}"), asyncio.TaskGroup() as tasks:
            if step.fault == FAILOVER and not step.delay:
                # A short burst would be over before the promotion, after which the old master discards writes.
                await self.fail_over()
                await self.burst(step)
            else:
                tasks.create_task(self.burst(step))
                await asyncio.sleep(step.delay)
                await getattr(self, step.fault)()
        await self._restore_redis()
        async with deadline(f"the check of {step}"):
            await self.check_round(step)

    async def run_compaction(self, limits=NO_LIMITS, owners=()) -> CompactionStats:
        kind, name = self.server.kind, self.server.name
        uid = self.server.uids[f"{kind}/{name}"]
        return await run_compaction(compaction_task(self.redis_url, kind.lower(), uid, limits), owners)

    @asynccontextmanager
    async def _packing(self) -> AsyncIterator[None]:
        """Run one compaction after another. They fail while Redis is down."""
        ended = asyncio.Event()

        async def repeat() -> None:
            while not ended.is_set():
                with suppress(SpillError):
                    await self.run_compaction()
                await asyncio.sleep(0.1)

        task = asyncio.create_task(repeat())
        try:
            yield
        finally:
            ended.set()
            await task

    async def reasons(self) -> set[str]:
        return {each.reason for each in await self.server.degradations()}

    async def assert_reported(self, reason: str) -> None:
        assert reason in await self.reasons(), f"the status does not show {reason}"

    async def new_reasons(self) -> set[str]:
        """Return the reasons whose message has changed in this round. An earlier report excuses no later loss."""
        return {each.reason for each in await self.server.degradations() if each not in self._earlier_reports}

    async def assert_newly_reported(self, reason: str) -> None:
        assert reason in await self.new_reasons(), f"the status does not show {reason} for this round"

    async def _assert_healthy(self) -> None:
        unexpected = [each for each in await self.server.degradations() if each.reason not in self.lasting]
        assert not unexpected, f"the status still shows {unexpected}"

    async def assert_redis_is_empty(self) -> None:
        keys = await self.redis.command("KEYS", "forebay:*}:[BDRLX]*")
        assert not keys, f"Redis still holds {keys}"

    async def _restore_redis(self) -> None:
        if self.redis_is_down:
            await until(lambda: self.assert_reported("SpillUnavailable"))
            await self.redis.start()
            self.redis_is_down = False
        await self.redis.command("CONFIG", "SET", "maxmemory", 0)
        if self.replicated:
            await self.replicated.rejoin()

    # Faults

    async def restart(self) -> None:
        await self.server.stop()
        await self.server.start()

    async def kill(self) -> None:
        await self.server.kill()
        await self.server.start()

    async def start_without_redis(self) -> None:
        await self.stop_redis()
        await self.kill()

    async def restart_redis(self) -> None:
        await self.redis.kill()
        await self.redis.start()

    async def stop_redis(self) -> None:
        await self.redis.kill()
        self.redis_is_down = True

    async def fail_over(self) -> None:
        await self.replicated.fail_over()
        self.redis = self.replicated.master

    async def fill_redis(self) -> None:
        await self.redis.command("CONFIG", "SET", "maxmemory", 1)

    async def flush_redis(self) -> None:
        await self.redis.command("FLUSHALL")


async def until(check: Callable[[], Awaitable[None]]) -> None:
    """Repeat a check until its assertions hold."""

    async def passes() -> bool:
        await check()
        return True

    await eventually(passes, within=0.75 * DEADLINE_SECONDS, every=0.2)


@asynccontextmanager
async def deadline(subject: str) -> AsyncIterator[None]:
    try:
        async with asyncio.timeout(DEADLINE_SECONDS):
            yield
    except TimeoutError:
        raise AssertionError(f"{subject} has made no progress") from None


def numbered(number: int, size: int) -> bytes:
    return number.to_bytes(4).ljust(size, b".")


def number_of(body: bytes) -> int:
    return int.from_bytes(body[:4])
