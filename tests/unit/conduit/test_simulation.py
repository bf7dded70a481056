"""`deliver` keeps its promises under random faults. docs/contributing/testing.md says how to run more seeds."""

import pytest

from support.conduit.simulation import planted_faults
from support.conduit.simulation.branches import counted_branches
from support.conduit.simulation.scenarios import SCENARIOS
from support.conduit.simulation.world import simulate

SEEDS = 500
SEEDS_PER_TEST = 50
FAILED_SEEDS = (1874, 2519, 3761, 7538, 7606)
PLANTED_FAULTS = {
    planted_faults.loss_does_not_void_an_attempt: 0,
    planted_faults.several_resends_count_as_one: 69,
    planted_faults.repetition_skips_the_first_untaken_sample: 0,
    planted_faults.repetition_is_not_counted: 0,
    planted_faults.discards_are_ignored: 14,
    planted_faults.any_subscriber_confirms_a_durable_call: 14,
    planted_faults.suspended_peer_counts_as_having_acknowledged: 0,
    planted_faults.confirmation_in_the_stream_covers_later_batches: 9,
    planted_faults.peer_is_acknowledged_before_redis_has_its_samples: 0,
    planted_faults.client_is_confirmed_before_redis_has_its_samples: 0,
    planted_faults.arrival_report_omits_discards: 43,
    planted_faults.blocked_writes_are_not_reported_as_lost: 3,
}
"""Each fault with the seed to try first. If the timing of the product changes, another seed may have to catch it."""


def check(seed):
    result = simulate(seed)
    assert not result.violations, "\n".join([f"seed {seed}", *result.log])
    assert result.confirmed_calls


@pytest.mark.quick("4", "5", "8", "14", "17", "18", "19", "21")
@pytest.mark.parametrize("seed", range(len(SCENARIOS)))
def test_each_scenario_keeps_the_promises_of_deliver(seed):
    check(seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", FAILED_SEEDS)
def test_seed_that_has_found_a_fault_passes(seed):
    check(seed)


@pytest.mark.slow
def test_counting_the_branches_leaves_a_run_unchanged():
    with counted_branches() as branches:
        counted = simulate(0)
    assert counted == simulate(0)
    assert 0 == min(branches.values()) < max(branches.values())


@pytest.mark.slow
@pytest.mark.long("further seeds")
@pytest.mark.parametrize("first", range(0, SEEDS, SEEDS_PER_TEST))
def test_further_seeds_keep_the_promises_of_deliver(first):
    for seed in range(first, first + SEEDS_PER_TEST):
        check(seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [3, 10, 25])
def test_seed_repeats_exactly(seed):
    assert simulate(seed) == simulate(seed)


@pytest.mark.slow
@pytest.mark.parametrize("plant", PLANTED_FAULTS)
def test_simulation_catches_a_planted_fault(plant):
    with plant():
        seeds = PLANTED_FAULTS[plant], *range(SEEDS)
        violations = next(filter(None, (simulate(seed).violations for seed in seeds)), None)
    assert violations
    assert violations[0].startswith(("confirmed", "acknowledged", "counted", "wrong", "more copies"))
