"""Workloads of the whole system, and of each service but the Store, which has its own; see `support.workload`."""

import os
import subprocess
import sys
from itertools import product

import pytest

from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.common.processes import die_with_parent
from support.suite.cases import long_except
from support.workload.conduit_apps import plan as conduit_plan
from support.workload.conduit_apps.ledger import Batch, Ledger
from support.workload.redis_operations import plan as redis_plan
from support.workload.system import bulk, plan
from support.workload.system.archive import ArchiveWithoutJvm
from support.workload.system.ordering import OrderingKeys
from support.workload.system.resends import Resends

pytestmark = pytest.mark.slow
SYSTEM_SEEDS = (1, 7, 12, 15, 28)
"""Together they have every feature and action that needs no JVM. The rollout includes a handover."""
FAILED_SEEDS = (15,)
"""Seeds whose failure has no test of its own, which every run of CI repeats. Seed 15 once timed out under load."""
FIXED_SEEDS = (
    95,  # test_abort_of_a_handler_that_cannot_be_sent_is_no_error
)
"""Seeds that found a fault. They are long, because the named test covers it."""
CONDUIT_SEEDS = (17, 2, 9, 69)
"""Every run of CI has the first."""
FIXED_CONDUIT_SEEDS = (
    42,  # test_stub_behind_a_slow_link_gets_its_whole_queue
    61,  # test_publish_stream_that_begins_during_a_shutdown_is_unavailable
    86,  # the same test
)
REDIS_SEEDS = (13, 3, 6, 7)
"""Together they have every operation. Every run of CI has the first."""


def run_workload(module, *arguments):
    command = [sys.executable, "-m", module, *map(str, arguments)]
    result = subprocess.run(
        command, cwd=CHECKOUT / "tests", capture_output=True, text=True, check=False, preexec_fn=die_with_parent
    )
    assert result.returncode == 0, result.stdout + result.stderr[-4000:]


@pytest.mark.parametrize("service", ["announcer", "conduit", "outfeed", "router"])
def test_a_service_with_default_settings_works_through_bursts_and_faults(service):
    if os.geteuid():
        missing("mounting a tmpfs needs root")
    run_workload("support.workload", service)


@pytest.mark.long("failovers in real time")
@pytest.mark.parametrize("service", ["announcer", "conduit", "outfeed", "router"])
def test_a_service_loses_nothing_in_planned_failovers_of_its_spill(service):
    if os.geteuid():
        missing("mounting a tmpfs needs root")
    run_workload("support.workload", service, "failovers")


@pytest.mark.timeout(900)
@pytest.mark.parametrize("seed", long_except(REDIS_SEEDS[:1], REDIS_SEEDS, "a further seed"))
def test_a_spill_keeps_confirmed_samples_and_resumes_through_redis_operations(seed):
    run_workload("support.workload.redis_operations", seed, 1)


def test_the_seeds_of_a_spill_cover_every_redis_operation():
    plans = [redis_plan.make_plan(seed) for seed in REDIS_SEEDS]
    for deployment, operations in redis_plan.OPERATIONS.items():
        assert {step.operation for each in plans for step in each.steps[deployment]} == set(operations)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", long_except(CONDUIT_SEEDS[:1], CONDUIT_SEEDS + FIXED_CONDUIT_SEEDS, "a further seed"))
def test_conduit_applications_handle_or_count_every_confirmed_sample(seed):
    run_workload("support.workload.conduit_apps", seed, 1)


@pytest.mark.parametrize("seed", long_except([1], range(1, 5), "a further seed"))
def test_router_subscribers_get_no_acknowledged_work_again_after_a_crash(seed):
    run_workload("support.workload.router_subscribers", seed, 1)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", long_except((0,), (0, 1, 2, 3), "a further seed"))
def test_conduit_serves_healthy_receivers_while_devices_and_gateways_crash(seed):
    run_workload("support.workload.conduit_crashes", seed, 1)


def test_the_first_conduit_seed_covers_every_sender_slow_option_and_exit():
    flows = [flow for step in conduit_plan.make_plan(CONDUIT_SEEDS[0]) for flow in step.flows]
    readers = [reader for flow in flows for reader in flow.readers]
    senders = {(flow.client, flow.method) for flow in flows}
    assert senders == {*product(conduit_plan.CLIENTS, conduit_plan.METHODS), ("shovel", "deliver")}
    assert {each.slow for each in readers if each.client != "device"} == set(conduit_plan.SLOW_OPTIONS)
    for client, exits in conduit_plan.EXITS.items():
        assert {visit.exit for each in readers if each.client == client for visit in each.visits} == set(exits)


def test_conduit_ledger_accepts_a_count_only_at_its_own_gap():
    ledger = Ledger(6, subscribers=1)
    ledger.batches += [Batch(range(3), unmatched=3), Batch(range(3, 6))]
    [inbox] = ledger.inboxes
    inbox.handled += [1, 3, 5]
    inbox.report("unread", 10)
    with pytest.raises(AssertionError, match="from 4 to 4"):
        ledger.assert_complete()
    inbox.report("missed", 1, behind=1)
    ledger.assert_complete()


@pytest.mark.timeout(1200)
@pytest.mark.parametrize(
    "seed", long_except(FAILED_SEEDS, sorted({*SYSTEM_SEEDS, *FAILED_SEEDS, *FIXED_SEEDS}), "a further seed")
)
def test_an_installation_accounts_for_every_message_while_it_is_administered(seed):
    run_workload("support.workload.system", seed, 1)


def test_the_system_seeds_cover_every_feature_and_action_without_a_jvm():
    plans = [plan.make_plan(seed) for seed in SYSTEM_SEEDS]
    features = {feature for each in plans for feature in each.features}
    actions = {step.action for each in plans for step in each.steps}
    occasional = (ArchiveWithoutJvm, bulk.Camera, bulk.Flood, OrderingKeys, Resends)
    assert features == {*plan.COMMON_FEATURES, *plan.STORE_FEATURES, *plan.SHOVEL_FEATURES, *occasional}
    assert actions == {*plan.CHANGES, *plan.OUTAGES, "kill_redis", "kill_primary", "roll_out"}
