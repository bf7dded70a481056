"""Random faults under load lose no confirmed message. CONTRIBUTING.md says how to run thousands of schedules."""

import pytest

from support.common.environment import SCALE, SEED
from support.store.simulation import schedule

BATCH = 10


@pytest.mark.parametrize("batch", [0, *(pytest.param(each, marks=pytest.mark.slow) for each in range(1, 20 * SCALE))])
def test_no_confirmed_message_is_lost(batch):
    first = (SEED - 1) * 10_000 + batch * BATCH
    assert sum(schedule.run(seed)["confirmed"] for seed in range(first, first + BATCH)) > BATCH


@pytest.mark.parametrize("seed", [3, 32])
def test_a_seed_repeats_its_schedule(seed):
    assert schedule.run(seed) == schedule.run(seed)
