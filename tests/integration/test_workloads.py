"""Workloads of the whole system, and of each service but the Store, which has its own; see `support.workload`."""

import os
import subprocess
import sys

import pytest

from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.common.processes import die_with_parent
from support.suite.cases import long_except
from support.workload.system import bulk, plan
from support.workload.system.archive import ArchiveWithoutJvm
from support.workload.system.ordering import OrderingKeys
from support.workload.system.resends import Resends

SYSTEM_SEEDS = (1, 7, 12, 15, 28)
"""Together they have every feature and action that needs no JVM. The rollout includes a handover."""
FAILED_SEEDS = (15, 95)
"""Seeds that have failed before, which every run of CI repeats."""


def run_workload(module, *arguments):
    command = [sys.executable, "-m", module, *map(str, arguments)]
    result = subprocess.run(
        command, cwd=CHECKOUT / "tests", capture_output=True, text=True, check=False, preexec_fn=die_with_parent
    )
    assert result.returncode == 0, result.stdout + result.stderr[-4000:]


@pytest.mark.external
@pytest.mark.parametrize("service", ["announcer", "conduit", "outfeed", "router"])
def test_a_service_with_default_settings_works_through_bursts_and_faults(service):
    if os.geteuid():
        missing("mounting a tmpfs needs root")
    run_workload("support.workload", service)


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("seed", long_except(FAILED_SEEDS, sorted({*SYSTEM_SEEDS, *FAILED_SEEDS}), "a further seed"))
def test_an_installation_accounts_for_every_message_while_it_is_administered(seed):
    run_workload("support.workload.system", seed, 1)


def test_the_system_seeds_cover_every_feature_and_action_without_a_jvm():
    plans = [plan.make_plan(seed) for seed in SYSTEM_SEEDS]
    features = {feature for each in plans for feature in each.features}
    actions = {step.action for each in plans for step in each.steps}
    occasional = (ArchiveWithoutJvm, bulk.Camera, bulk.Flood, OrderingKeys, Resends)
    assert features == {*plan.COMMON_FEATURES, *plan.STORE_FEATURES, *plan.SHOVEL_FEATURES, *occasional}
    assert actions == {*plan.CHANGES, *plan.OUTAGES, "kill_redis", "kill_primary", "roll_out"}
