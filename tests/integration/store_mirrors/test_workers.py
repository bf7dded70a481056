"""Several workers on a Store with mirrors; see `support.store.workload.workers`."""

import pytest

from support.store.long_reservations import LongReservationServer
from support.store.workload.workers import FAULTS, WorkersPlan, run_workers

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.long("a further plan, with outages in real time")
async def test_each_of_1000_keyed_jobs_runs_once_and_in_order_through_cuts_rollouts_and_a_killed_primary():
    await run_workers(WorkersPlan(1, FAULTS), LongReservationServer)


async def test_workers_that_stay_up_run_every_restored_job():
    await run_workers(WorkersPlan(2, ("restore",), jobs=100), LongReservationServer)


@pytest.mark.long("an outage in real time, with the real reservation")
async def test_no_key_runs_on_two_workers_while_the_primary_answers_no_packet():
    await run_workers(WorkersPlan(3, ("silence primary",)))
