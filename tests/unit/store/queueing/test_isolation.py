"""A consumer's death, or its timeout, is charged only to the job that caused it."""

import pytest
from structlog.testing import capture_logs

from forebay.store.queueing.delivery.consumers import Consumer
from forebay.store.queueing.delivery.dispatcher import REPORT_SECONDS
from forebay.store.queueing.delivery.isolation import ISOLATION_SECONDS
from forebay.store.queueing.delivery.reservations import RESERVATION_SECONDS
from forebay.store.queueing.delivery.stall import STUCK
from support.store import worker_fleet
from support.store.ordered_queues import jobs

fleet = worker_fleet.fleet


def running(worker):
    return " ".join(job.body.decode() for job in worker.running)


def counters(fleet):
    return fleet.status("jobs").counters


async def kill(fleet, worker):
    worker.cut()
    fleet.workers.remove(worker)
    await fleet.run(RESERVATION_SECONDS)


async def finish(fleet, worker, names):
    for name in names.split():
        worker.finish(name)
        await fleet.run()


@pytest.mark.quick("{'ordering_key': ''}-1")
@pytest.mark.parametrize("limit", [1, 3])
@pytest.mark.parametrize(
    "spec",
    [{}, {"ordering_key": ""}, {"single_active_consumer": True}, {"ordering_key": "", "max_priority": 2}],
    ids=str,
)
async def test_only_the_job_that_kills_its_worker_reaches_the_limit(fleet, spec, limit):
    worker = await fleet.begin("a1 b1 x1 c1 d1 e1 f1", 4, delivery_limit=limit, **spec)
    done, deaths = [], 0
    while len(done) < 6 or not counters(fleet).delivery_limited:
        assert deaths <= limit + 1
        if "x1" in running(worker):
            deaths += 1
            await kill(fleet, worker)
            worker = await fleet.add(4)
        else:
            done += (names := running(worker)).split()
            assert names
            await finish(fleet, worker, names)
    assert (done, deaths) == (["a1", "b1", "c1", "d1", "e1", "f1"], limit + 1)
    assert counters(fleet).delivery_limited == 1


async def test_worker_is_fully_used_again_once_the_suspects_are_done(fleet):
    await kill(fleet, await fleet.begin("a1 b1 c1 d1 e1", 2, delivery_limit=3))
    worker = await fleet.add(3)
    for name in ("a1", "b1"):
        assert running(worker) == name
        fleet.jobs.live.shrink()
        await finish(fleet, worker, name)
    assert running(worker) == "c1 d1 e1"


async def test_jobs_that_are_fetched_behind_a_suspect_keep_their_attempts(fleet):
    dead = await fleet.begin("a1 b1 c1", 3, delivery_limit=5)
    for _ in range(2):
        dead.finish("c1", has_failed=True)
        await fleet.run(3)  # longer than the retry's delay
    assert running(dead) == "a1 b1 c1"
    await kill(fleet, dead)
    worker = await fleet.add(3)
    earlier = {}
    for name in "a1", "b1", "c1":
        earlier[name] = worker.running[0].deliveries
        await finish(fleet, worker, name)
    assert earlier == {"a1": 1, "b1": 1, "c1": 2}


async def with_busy_workers(fleet, count, **fields):
    """Let a worker die with a1 and b1, and return others that each have a job, and room for two more."""
    await fleet.open(jobs(delivery_limit=3, ordering_key=""))
    await fleet.send("a1 b1", **fields)
    dead = await fleet.add(2)
    others = [await fleet.add(3) for _ in range(count)]
    await fleet.send(" ".join(f"l{number}" for number in range(count)))
    await fleet.run()
    await kill(fleet, dead)
    return others


async def test_one_busy_worker_is_drained_for_the_suspects_while_the_other_goes_on(fleet):
    workers = await with_busy_workers(fleet, 2)
    await fleet.send("c1 d1 e1")
    await fleet.run()
    drained, other = sorted(workers, key=lambda worker: len(worker.running))
    assert (len(drained.running), len(other.running), fleet.status("jobs").delayed) == (1, 3, 2)
    for expected in ("a1", "b1", "e1"):
        await finish(fleet, drained, running(drained))
        assert running(drained) == expected


async def test_suspects_run_beside_a_job_that_never_ends(fleet):
    [worker] = await with_busy_workers(fleet, 1)
    await fleet.run(ISOLATION_SECONDS - 1)
    assert running(worker) == "l0"
    await fleet.run(1)
    assert (running(worker), fleet.status("jobs").delayed) == ("l0 a1 b1", 0)


async def test_suspects_do_not_expire_while_they_wait(fleet):
    [worker] = await with_busy_workers(fleet, 1, ttl_ms=15_000)
    await fleet.run(6)
    assert running(worker) == "l0 a1 b1"


async def test_purge_removes_waiting_suspects(fleet):
    [worker] = await with_busy_workers(fleet, 1)
    assert await fleet.jobs.purge() == 2
    await fleet.send("c1")
    await fleet.run()
    assert running(worker) == "l0 c1"


@pytest.mark.parametrize("how", ["restart", "crash"])
async def test_waiting_suspects_survive_a_start_without_being_charged(fleet, how):
    [worker] = await with_busy_workers(fleet, 1)
    await fleet.interrupt(how)
    await fleet.reconnect(worker)
    await fleet.run(RESERVATION_SECONDS)
    assert [(job.body, job.deliveries) for job in worker.running[1:]] == [(b"a1", 1), (b"b1", 1)]


async def test_suspect_stays_alone_across_a_reconnect(fleet):
    await kill(fleet, await fleet.begin("a1 b1", delivery_limit=3))
    worker = await fleet.add()
    await fleet.interrupt("cut")
    await fleet.reconnect(worker)
    assert running(worker) == "a1"


@pytest.mark.slow
async def test_job_that_kills_slowly_is_found_by_longer_isolations(fleet):
    worker = await fleet.begin("x1 a1", delivery_limit=1)
    for expected in ("x1 a1", "x1 a1", "x1"):
        await kill(fleet, worker)
        await fleet.run(10 * ISOLATION_SECONDS)  # The time without a worker does not count.
        worker = await fleet.add()
        await fleet.run(3 * ISOLATION_SECONDS)
        assert (running(worker), counters(fleet).delivery_limited) == (expected, 0)
    await kill(fleet, worker)
    assert (running(await fleet.add()), counters(fleet).delivery_limited) == ("a1", 1)


async def test_consumer_that_waits_for_a_full_batch_gets_it(fleet):
    await fleet.open(jobs(delivery_limit=1, ordering_key=""))
    await fleet.send("a1 b1 c1")
    dead = fleet.worker()
    await dead.expect("a1 b1 c1")
    dead.close()
    batcher = fleet.worker()
    await batcher.expect("a1")
    await fleet.run(ISOLATION_SECONDS)
    await batcher.expect("b1 c1")


@pytest.mark.parametrize("declared", [False, True])
async def test_amqp_consumer_of_a_declared_queue_is_charged_for_its_oldest_delivery(fleet, declared):
    await fleet.open(jobs(delivery_limit=1, ordering_key="", declared=declared))
    await fleet.send("a1 b1")
    fleet.jobs.attach(consumer := Consumer("amqp", credit=10))
    fleet.jobs.want(consumer)
    consumer.batch = []
    fleet.jobs.leave(consumer, None)
    assert counters(fleet).delivery_limited == declared


async def with_timeout(fleet, names, **spec):
    await fleet.open(jobs(ack_timeout_ms=100_000, **spec))
    await fleet.send(names, message_id="invoice-7")
    return await fleet.add(2, ends_late_jobs=True)


@pytest.mark.slow
async def test_worker_that_reports_a_late_job_keeps_its_others(fleet):
    worker = await with_timeout(fleet, "x1 a1", delivery_limit=1)
    await fleet.run(100 + REPORT_SECONDS - 1)
    with capture_logs() as logs:
        worker.runs[0]._time_out()
        await fleet.run(REPORT_SECONDS)
    [line] = [line for line in logs if line["event"] == "acknowledgement timed out"]
    assert (line["queue"], line["position"], line["message_id"]) == ("jobs", worker.runs[0].position, "invoice-7")
    await finish(fleet, worker, "a1")
    assert (counters(fleet).timed_out, counters(fleet).delivery_limited, counters(fleet).acked) == (1, 1, 1)


@pytest.mark.slow
async def test_worker_that_never_reports_counts_as_dead_and_its_queue_as_stalled(fleet):
    blocked = await with_timeout(fleet, "x1 a1", delivery_limit=1)
    await fleet.run(100 + REPORT_SECONDS)
    assert blocked.session.failure.reason == "ACK_TIMEOUT"
    assert (fleet.status("jobs").stall, counters(fleet).delivery_limited) == (STUCK, 0)
    await fleet.add(2, ends_late_jobs=True)
    assert not fleet.status("jobs").stall
    await fleet.run(100 + REPORT_SECONDS)
    assert (counters(fleet).delivery_limited, running(await fleet.add())) == (1, "a1")


async def test_queue_is_stalled_while_every_job_times_out(fleet):
    worker = await with_timeout(fleet, "a1 b1 c1 d1 e1 f1 g1 h1", delivery_limit=1)
    for _ in range(3):
        assert not fleet.status("jobs").stall
        worker.running[0]._time_out()
        await fleet.run()
    assert fleet.status("jobs").stall == STUCK
    await finish(fleet, worker, "d1")
    assert not fleet.status("jobs").stall


async def test_queue_is_not_stalled_after_its_worker_has_stopped_normally(fleet):
    worker = await with_timeout(fleet, "x1 a1 b1", delivery_limit=3)
    worker.runs[0]._time_out()
    await fleet.run()
    worker.session.leave(0)
    assert not fleet.status("jobs").stall


@pytest.mark.quick("False")
@pytest.mark.parametrize("hangs", [False, True])
async def test_timeout_starts_again_for_a_consumer_that_the_isolation_has_held_up(fleet, hangs):
    await fleet.open(jobs(delivery_limit=1, ordering_key="", ack_timeout_ms=5000))
    await fleet.send("a1 b1 c1")
    dead = fleet.worker()
    await dead.expect("a1 b1 c1")
    dead.close()
    batcher = await fleet.add(3)
    await fleet.run(5)
    await fleet.run(4)
    assert (running(batcher), counters(fleet).timed_out) == ("a1 b1 c1", 0)
    if not hangs:
        await finish(fleet, batcher, "a1 b1 c1")
    await fleet.run(1)
    assert (counters(fleet).timed_out, counters(fleet).delivery_limited) == (hangs, hangs)


@pytest.mark.quick("1-death")
@pytest.mark.parametrize("cause", ["death", "timeout"])
@pytest.mark.parametrize("delay", [None, 1])
async def test_interrupted_first_delivery_uses_no_attempt(fleet, cause, delay):
    worker = await fleet.begin("x1 a1", delivery_limit=2, ack_timeout_ms=100_000)
    await (kill(fleet, worker) if cause == "death" else fleet.run(100))
    worker = await fleet.add(backoff=False)
    await finish(fleet, worker, "x1")
    for dead_letters in (0, 1):
        [job] = worker.running
        assert (job.body, job.deliveries) == (b"a1", 1)
        job.requeue(delay=delay)
        job._complete()
        await fleet.run(1)
        assert counters(fleet).delivery_limited == dead_letters
    assert not fleet.jobs.live.dispatcher.redelivery.isolation.excused


@pytest.mark.parametrize("reconnects", [False, True])
async def test_death_is_not_charged_to_a_job_beside_an_abandoned_handler(fleet, reconnects):
    worker = await with_timeout(fleet, "x1 a1", delivery_limit=1)
    worker.runs[0]._time_out()
    await fleet.run()
    if reconnects:
        await fleet.interrupt("cut")
        await fleet.reconnect(worker)
    await kill(fleet, worker)
    worker = await fleet.add()
    assert (running(worker), counters(fleet).delivery_limited) == ("a1", 1)
    await kill(fleet, worker)
    assert counters(fleet).delivery_limited == 2


async def test_another_worker_is_drained_as_soon_as_the_first_has_left(fleet):
    workers = await with_busy_workers(fleet, 2)
    isolation = fleet.jobs.live.dispatcher.redelivery.isolation
    [drained] = [worker for worker in workers if worker.session._consumer in isolation._drained]
    [other] = [worker for worker in workers if worker is not drained]
    drained.cut()
    assert isolation._drained == {other.session._consumer}
