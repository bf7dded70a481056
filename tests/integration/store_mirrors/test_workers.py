"""Several workers on a Store with mirrors; see `support.store.workload.workers`."""

import shutil
import subprocess
import sys

import pytest

from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.kube.pod_network import missing_network_prerequisites
from support.store.long_reservations import LongReservationServer
from support.store.workload.workers import FAULTS, WorkersPlan, run_workers

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.long("a further plan, with outages in real time")
async def test_each_of_1000_keyed_jobs_runs_once_and_in_order_through_cuts_rollouts_and_a_killed_primary():
    await run_workers(WorkersPlan(1, FAULTS), LongReservationServer)


async def test_workers_that_stay_up_run_every_restored_job():
    await run_workers(WorkersPlan(2, ("restore",), jobs=100), LongReservationServer)


@pytest.mark.long("an outage in real time, with the real reservation")
def test_no_key_runs_on_two_workers_while_the_primary_answers_no_packet():
    if reason := missing_network_prerequisites():
        missing(reason)
    if not shutil.which("nft"):
        missing("needs nft")
    command = [sys.executable, "-m", "integration.store_mirrors.lost_node"]
    done = subprocess.run(command, cwd=CHECKOUT / "tests", capture_output=True, text=True, check=False, timeout=800)
    assert done.returncode == 0, done.stderr
