"""Runs a plan, and checks the ledger and the status after each step."""

import asyncio
import tempfile
from collections.abc import Coroutine, Iterable
from contextlib import AsyncExitStack, suppress
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import psutil

from forebay.client import Store
from forebay.client.shovel import ShovelClient
from support.common.eventually import eventually
from support.workload.system import volumes
from support.workload.system.administrator import Administrator
from support.workload.system.archive import Archive
from support.workload.system.feature import Traffic, depth, running
from support.workload.system.installation import PATIENCE, Installation, until
from support.workload.system.ledger import Ledger
from support.workload.system.plan import CRASHES, DISCONNECTING, FAILOVERS, Plan, Step

ABOUT_THE_MACHINE = {"DiskSlow", "MirrorSlow"}
"""Degradations that are true on a busy machine."""
RESENT_BATCHES = 2
"""How often in one step a Shovel may send a batch again because it was paused, Redis failed or a call timed out."""


async def run(plan: Plan) -> str:
    with tempfile.TemporaryDirectory(prefix="workload-", ignore_cleanup_errors=True) as directory:
        site = _installation(plan, Path(directory))
        workload = SystemWorkload(plan, site, Ledger())
        before = _cpu_seconds()
        try:
            return f"{await workload.run()}; {_cpu_seconds() - before:.0f} CPU-seconds"
        except Exception as error:  # noqa: BLE001 - raised again without its groups
            cause = _first(error)
            cause.add_note(workload.describe_failure())
            raise cause from None
        finally:
            await site.close()


def _installation(plan: Plan, directory: Path) -> Installation:
    if not plan.has_mirrors:
        return Installation(directory)
    # Imported here, because it needs internal modules that other releases lack.
    from support.workload.system.mirrors import MirroredInstallation

    return MirroredInstallation(directory, Random(f"{plan.seed} service"))


class SystemWorkload:
    def __init__(self, plan: Plan, site: Installation, ledger: Ledger) -> None:
        self._plan = plan
        self._site = site
        self._ledger = ledger
        self._traffic = Traffic()
        self._features = [kind(site, ledger, self._traffic, self._random(kind.__name__)) for kind in plan.features]
        archive = next((each for each in self._features if isinstance(each, Archive)), None)
        self._administrator = Administrator(site, archive, self._random("administrator"))
        self._lasting = set(ABOUT_THE_MACHINE)
        self._stage = "the installation"

    async def run(self) -> str:
        for feature in self._features:
            await feature.install()
        await self._site.import_definitions()
        await self._site.start()
        replicas = [volume for name in self._site.names("Store") for volume in self._site.volumes(name)]
        baselines = {volume: volumes.used_bytes(volume) for volume in replicas}
        for number, step in enumerate(self._plan.steps, 1):
            self._stage = f"step {number}"
            self._ledger.step = number
            try:
                # Each wait has its own limit and message. This one is for a call that never returns.
                async with asyncio.timeout(4 * PATIENCE):
                    await self._run_step(step)
            except TimeoutError:
                raise AssertionError("a client or a command makes no progress") from None
        self._stage = "the final checks"
        for volume, baseline in baselines.items():
            await until(partial(asyncio.to_thread, volumes.assert_freed, volume, baseline))
        await self._site.compare_replicas()
        await self._site.stop()
        exceptions = self._site.log_lines("Traceback")
        assert not exceptions, f"a service has logged an exception: {exceptions[0]}"
        return self._ledger.summary()

    def describe_failure(self) -> str:
        log = [line[:400] for line in self._site.log_lines('"warning"', '"error"', "Error")[-8:]]
        return "\n".join([f"in {self._stage}; not arrived so far:", *self._ledger.problems(), "log:", *log])

    async def _run_step(self, step: Step) -> None:
        self._traffic.count, self._traffic.size = step.count, step.size
        self._traffic.paced = self._traffic.may_disconnect = False
        self._traffic.meets_crash = step.action == "kill_primary" if self._plan.has_mirrors else step.action in CRASHES
        self._allow_repeats(step)
        await _together(each.prepare() for each in self._features)
        async with AsyncExitStack() as consumers:
            if step.live_consumers:
                await consumers.enter_async_context(running(*(each.consume() for each in self._features)))
            await self._send_and_act(step)
            if not step.live_consumers:
                await _together(each.check_backlog() for each in self._features)
                await consumers.enter_async_context(running(*(each.consume() for each in self._features)))
            await _together(each.finish() for each in self._features)
            await until(self._assert_settled)
        for feature in self._features:
            for name in set(feature.destinations).difference(feature.unordered):
                self._ledger.assert_ordered(name)
        await self._administrator.follow_up()

    async def _send_and_act(self, step: Step) -> None:
        act = getattr(self._administrator, step.action)
        self._traffic.paced = step.during_burst
        # A failover takes longer than a burst, and each of its phases must meet traffic.
        self._traffic.sustained = step.action in FAILOVERS
        under_way = self._ledger.confirmed + step.count // 2
        async with asyncio.TaskGroup() as tasks:
            sending = [tasks.create_task(each.send()) for each in self._features]
            if step.during_burst:
                await eventually(lambda: self._ledger.confirmed >= under_way, within=PATIENCE)
            else:
                await asyncio.wait(sending)
                await _together(each.rest() for each in self._features)
            self._traffic.may_disconnect = step.action in DISCONNECTING
            await act()
            self._traffic.sustained = False

    def _allow_repeats(self, step: Step) -> None:
        """Allow only the duplicates that the guarantees do: of an interrupted delivery, move or confirm."""
        is_crash = step.action in CRASHES
        deliveries = step.interruptions if step.live_consumers else 0
        confirms = int(is_crash and step.during_burst)
        for feature in self._features:
            moves = step.interruptions + RESENT_BATCHES if feature.repeats else 0
            for name in set(feature.destinations).difference(feature.exactly_once):
                resent = 0 if name in feature.deduplicated else confirms
                self._ledger.allow_repeats(name, self._ledger.step, deliveries + resent + moves)
                self._ledger.allow_repeats(name, self._ledger.step - 1, int(is_crash))
        if step.action == "restore":
            self._lasting.add("Restored")

    async def _assert_settled(self) -> None:
        """Assert that every message has arrived, and that the status says so."""
        self._ledger.assert_balanced()
        for name in self._site.names("Shovel"):
            async with ShovelClient.connect(self._site.address(name, "Shovel")) as shovel:
                assert not (backlog := (await shovel.status()).backlog), f"Shovel {name} shows a backlog of {backlog}"
        for name in self._site.names("Store"):
            async with Store.connect(self._site.address(name)) as store:
                waiting = {each.name: depth(each) for each in await store.queues() if depth(each)}
                if name == "main":
                    waiting |= {each.client_id: owed async for each in store.sessions() if (owed := _owed(each))}
            assert not waiting, f"every message has arrived, but Store {name} shows {waiting}"
        problems = await self._site.problems()
        unexpected = {reason: message for reason, message in problems.items() if reason not in self._lasting}
        assert not unexpected, f"the status still shows {unexpected}"

    def _random(self, purpose: str) -> Random:
        return Random(f"{self._plan.seed} {purpose}")


async def _together(coroutines: Iterable[Coroutine[Any, Any, None]]) -> None:
    async with asyncio.TaskGroup() as tasks:
        for each in coroutines:
            tasks.create_task(each)


def _first(error: Exception) -> Exception:
    return _first(error.exceptions[0]) if isinstance(error, ExceptionGroup) else error


def _owed(session: Any) -> int:
    return session.pending + session.in_flight


def _cpu_seconds() -> float:
    """Return the time of this process and its descendants, except those whose parent has not waited for them."""
    total = 0.0
    for process in (psutil.Process(), *psutil.Process().children(recursive=True)):
        with suppress(psutil.NoSuchProcess):
            total += sum(process.cpu_times()[:4])
    return total
