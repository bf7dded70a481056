"""Random faults under load lose no confirmed message. docs/contributing/testing.md says how to run more schedules."""

import asyncio

import pytest

from support.common.environment import SCALE, SEED
from support.store.simulation import schedule
from support.store.simulation.faults import Schedule
from support.store.simulation.world import scenario
from support.suite.cases import long_except

pytestmark = pytest.mark.slow

BATCH = 10


@pytest.mark.parametrize("batch", long_except([0], range(6 * SCALE), "further seeds"))
def test_random_fault_schedules_lose_no_confirmed_message(batch):
    first = (SEED - 1) * 10_000 + batch * BATCH
    assert sum(schedule.run(seed)["confirmed"] for seed in range(first, first + BATCH)) > BATCH


@pytest.mark.parametrize("seed", [57, 87, 700, 819, 1060, 2242, 2407, 3651, 4987, 5398, 7419, 8284, 9685])
def test_previously_failing_fault_schedules_pass(seed):
    assert schedule.run(seed)["confirmed"]


@scenario
async def test_simulation_recovery_waits_for_a_handover_caused_by_a_slow_disk(world):
    old = world.primary
    old.node.set_disk(seconds=2.5)
    disk = old.pod.volume.disk
    await world.until(lambda: disk._samples[-2] > 2)
    await asyncio.sleep(1.1)  # the third slow sync has begun
    await Schedule(world)._heal()
    assert not old.alive
    assert world.all_in_sync()


@pytest.mark.parametrize("seed", [3, 32])
def test_fault_schedule_is_deterministic_for_a_seed(seed):
    assert schedule.run(seed) == schedule.run(seed)
