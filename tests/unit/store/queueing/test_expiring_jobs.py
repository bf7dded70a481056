"""A reservation leaves other consumers half of the time of a message that would expire during it."""

import pytest

from support.store.worker_fleet import fleet as fleet


@pytest.mark.parametrize("spec", [{}, {"single_active_consumer": True}, {"delivery_limit": 2}], ids=str)
@pytest.mark.quick("{}")
async def test_job_is_lost_and_then_moves_at_half_of_its_remaining_time(fleet, spec):
    gone = await fleet.begin("a1", ttl_ms=10_000, **spec)
    other = await fleet.add()
    await fleet.run(6)
    fleet.jobs.live.shrink()
    gone.cut()
    await fleet.run(1.4)
    assert not gone.runs[0].lost
    await fleet.run(0.5)
    assert (gone.runs[0].lost, other.names) == (True, "")
    await fleet.run(0.2)
    assert other.names == "a1"


@pytest.mark.quick("1.2")
@pytest.mark.parametrize("remaining", [-0.5, 0.5, 1.2])
async def test_worker_that_reconnects_at_once_never_loses_a_job(fleet, remaining):
    worker = await fleet.begin("a1", ttl_ms=5000)
    other = await fleet.add()
    await fleet.run(5 - remaining)
    worker.cut()
    await fleet.run(0.4)
    assert not worker.runs[0].lost
    await fleet.reconnect(worker)
    assert (worker.runs[0].lost, other.names) == (False, "")


async def test_worker_keeps_its_other_jobs(fleet):
    worker = await fleet.begin("a1")
    await fleet.send("b1", ttl_ms=4000)
    await fleet.send("c1", ttl_ms=60_000)
    await fleet.run()
    worker.cut()
    await fleet.run(3)
    assert (await fleet.add()).names == "b1"
    assert [job.lost for job in worker.runs] == [False, True, False]
    await fleet.reconnect(worker)
    assert [job.lost for job in worker.runs] == [False, True, False]


@pytest.mark.slow
async def test_worker_gets_back_what_no_other_has_taken(fleet):
    worker = await fleet.begin("a1 b1", ttl_ms=4000)
    other = await fleet.add(1)
    worker.cut()
    await fleet.run(3)
    await fleet.reconnect(worker)
    assert (worker.names, other.names) == ("a1 b1", "a1")
    assert [job.lost for job in worker.runs] == [True, False]


SPECS = {
    "last attempt": {"delivery_limit": 1},
    "late retry": {"redelivery_delay_ms": 3000, "max_redelivery_delay_ms": 3000},
}


@pytest.mark.slow
@pytest.mark.parametrize("case", [*SPECS, "expired", "busy consumer", "older worker"])
async def test_reservation_stays_whole_unless_another_consumer_may_take_the_message(fleet, case):
    worker = await fleet.begin("a1", 1, ttl_ms=4000, **SPECS.get(case, {}))
    other = await fleet.add(1)
    if case == "expired":
        await fleet.run(6)
    elif case == "busy consumer":
        await fleet.send("b1")
    elif case == "older worker":
        worker.cut()
        worker.connect(lambda start: start.ClearField("yields_expiring"))
    worker.cut()
    await fleet.run(3)
    await fleet.run(1.5)
    await fleet.reconnect(worker)
    assert "a1" not in other.names
    assert not worker.runs[0].lost
    assert not worker.tracker.expects_jobs
