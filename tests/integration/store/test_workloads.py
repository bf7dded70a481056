"""A few seeded workloads against Stores with little memory and disk; see `support.store.workload`."""

import os
import subprocess
import sys

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.common.processes import die_with_parent
from support.store.workload.audit import Audit
from support.store.workload.plan import make_plan
from support.store.workload.run import PROBE
from support.suite.cases import long_except

pytestmark = pytest.mark.slow
SEEDS = (13, 19, 22, 25, 28)
"""A second tenant, a full volume with retries, slow syncs with large messages, a mirror, and a kill with fan-out."""
FAILED_SEEDS = (13, 34)
"""Seeds whose failure has no test of its own, which every run of CI repeats.

Seed 13 once stalled under load. Seed 34 exceeds the smallest memory limit if the idle program grows.
"""
FIXED_SEEDS = (
    # test_failed_call_frees_its_data_without_a_garbage_collection
    # test_mirror_takes_the_response_for_a_client_that_has_left
    50,
)
"""Seeds that found a fault. They are long, because the named tests cover it."""


def test_workload_plan_is_deterministic_for_a_seed():
    assert make_plan(1) == make_plan(1)
    assert make_plan(1).publishers != make_plan(2).publishers


@pytest.mark.parametrize(
    "seed", long_except(FAILED_SEEDS, sorted({*SEEDS, *FAILED_SEEDS, *FIXED_SEEDS}), "a further seed")
)
def test_a_store_stays_within_its_limits_and_recovers(seed):
    if os.geteuid():
        missing("mounting a tmpfs needs root")
    command = [sys.executable, "-m", "support.store.workload", str(seed), "1"]
    result = subprocess.run(
        command, cwd=CHECKOUT / "tests", capture_output=True, text=True, check=False, preexec_fn=die_with_parent
    )
    assert result.returncode == 0, result.stdout + result.stderr[-4000:]


def test_the_audit_notices_a_lost_or_changed_message():
    plan, request = make_plan(0), pb.PublishRequest()
    audit = Audit(plan)
    audit.confirm("q0", audit.fill(request, PROBE, 2))
    audit.acknowledge(audit.receive("q0", request.messages[0]))
    assert audit.owed() == {"q0": {1}}
    with pytest.raises(AssertionError, match="must have 1"):
        audit.check_status([pb.QueueStatus()])
    request.messages[1].body = request.messages[1].body[:-1] + b"?"
    with pytest.raises(AssertionError, match="another body"):
        audit.receive("q0", request.messages[1])
