"""A worker's jobs return to it after a broken stream or a start, and to nobody else."""

import pytest

from forebay.common.errors import InvalidArgumentError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.jobs import MAX_NAMED_JOBS
from forebay.store.grpc.servicer import check_start
from forebay.store.queueing.delivery.consumers import Consumer
from forebay.store.queueing.delivery.isolation import ISOLATION_SECONDS
from forebay.store.queueing.delivery.reservations import RESERVATION_SECONDS
from forebay.store.queueing.delivery.unowned import FIRST_WORKER_SECONDS
from support.store import worker_fleet
from support.store.hub import REQUEUE
from support.store.ordered_queues import jobs
from support.store.worker_fleet import BREAKS

fleet = worker_fleet.fleet


@pytest.mark.slow
@pytest.mark.parametrize("how", BREAKS)
@pytest.mark.parametrize("spec", [{}, {"delivery_limit": 1}, {"ordering_key": "", "max_priority": 2}], ids=str)
async def test_jobs_return_to_their_workers_in_whatever_order_those_reconnect(fleet, how, spec):
    first = await fleet.begin("a1 b1 c1 d1", 2, **spec)
    second, idle = await fleet.add(2), await fleet.add()
    for _ in range(2):
        await fleet.interrupt(how)
        await fleet.reconnect(idle, second, first)
    await fleet.run(2 * RESERVATION_SECONDS)
    assert (first.names, second.names, idle.names) == ("a1 b1", "c1 d1", "")
    for job in first.running + second.running:
        assert not job.lost
        job.ack()
    await fleet.run()
    assert fleet.status("jobs").counters.acked == 4


@pytest.mark.quick("True-restart")
@pytest.mark.parametrize("how", BREAKS)
@pytest.mark.parametrize("is_paged_out", [False, True])
async def test_returned_job_counts_toward_the_prefetch_and_uses_no_attempt(fleet, how, is_paged_out):
    await fleet.open(jobs())
    await fleet.send("a1 b1")
    worker = await fleet.add(1, backoff=False)
    await fleet.interrupt(how)
    if is_paged_out:
        fleet.jobs.live.shrink()
    await fleet.reconnect(worker)
    await fleet.run(RESERVATION_SECONDS)
    worker.finish("a1", has_failed=True)
    await fleet.run()
    assert [(run.body, run.deliveries) for run in worker.runs] == [(b"a1", 0), (b"a1", 1)]


@pytest.mark.quick("restart")
@pytest.mark.parametrize("how", ["cut", "restart", "crash"])
async def test_job_is_lost_before_another_worker_gets_it_and_keeps_its_key_until_then(fleet, how):
    gone = await fleet.begin("a1 a2")
    await fleet.interrupt(how)
    other = await fleet.add()
    await fleet.send("b1")
    await fleet.run(RESERVATION_SECONDS / 2)
    assert not gone.runs[0].lost
    await fleet.run(RESERVATION_SECONDS / 2 - 0.5)
    assert gone.runs[0].lost
    assert other.names == "b1"
    await fleet.run(0.5)
    assert (other.names, other.runs[1].deliveries) == ("b1 a1", 1)


async def test_job_that_kills_its_workers_uses_up_its_attempts(fleet):
    await fleet.open(jobs(delivery_limit=2))
    await fleet.send("a1")
    for _ in range(2):
        worker = await fleet.add(resuming=True)
        worker.cut()
        await fleet.reconnect(worker)
        worker.cut()
        await fleet.run(RESERVATION_SECONDS)
    assert fleet.status("jobs").counters.delivery_limited == 1


async def test_reserved_message_does_not_expire_even_if_it_is_paged_out(fleet):
    worker = await fleet.begin("a1", ttl_ms=1000)
    worker.cut()
    fleet.jobs.live.shrink()
    await fleet.run(2)
    await fleet.reconnect(worker)
    assert (fleet.left, worker.tracker.expects_jobs) == (1, False)


@pytest.mark.slow
async def test_worker_keeps_a_result_until_it_is_durable(fleet):
    worker = await fleet.begin("a1")
    before = fleet.snapshot()
    worker.finish("a1")
    worker.cut()
    worker.connect()
    await fleet.interrupt("crash", before)
    await fleet.reconnect(worker)
    assert (worker.names, fleet.left) == ("a1", 0)


async def test_clean_close_reserves_nothing(fleet):
    worker = await fleet.begin("a1")
    worker.session.leave(last_seen=1)
    assert (await fleet.add()).names == "a1"


@pytest.mark.slow
@pytest.mark.parametrize("spec", [{}, {"redelivery_delay_ms": 60_000, "max_redelivery_delay_ms": 60_000}], ids=str)
async def test_late_worker_gets_its_job_back_if_nobody_has_had_it(fleet, spec):
    worker = await fleet.begin("a1", **spec)
    worker.cut()
    await fleet.run(2 * RESERVATION_SECONDS)
    await fleet.reconnect(worker)
    assert not worker.runs[0].lost
    worker.finish("a1")
    other = await fleet.add(priority=1)
    await fleet.run(60)
    assert (worker.names, other.names, fleet.left) == ("a1", "", 0)


@pytest.mark.quick("0-nothing", "0-long cut", "5-restart")
@pytest.mark.parametrize("then", ["nothing", "cut", "long cut", "restart", "crash"])
@pytest.mark.parametrize("limit", [0, 5])
async def test_late_result_frees_no_key_that_another_worker_is_running(fleet, then, limit):
    late = await fleet.begin("a1 a2 b1", 1, delivery_limit=limit)
    other = await fleet.add()
    late.cut()
    await fleet.run(RESERVATION_SECONDS)
    assert other.names == "b1 a1"
    late.finish("a1")
    if then != "nothing":
        await fleet.interrupt(then.removeprefix("long "))
    await fleet.run(RESERVATION_SECONDS if then == "long cut" else 0)
    await fleet.reconnect(late)
    assert fleet.left == 3
    assert not late.tracker.expects_jobs


@pytest.mark.quick("2-0-True-crash", "5-1-False-restart")
@pytest.mark.parametrize("how", ["restart", "crash"])
@pytest.mark.parametrize("late_is_first", [True, False])
@pytest.mark.parametrize(("limit", "failures"), [(1, 0), (2, 0), (3, 0), (5, 1)])
async def test_late_worker_does_not_win_a_job_back_whose_next_delivery_was_not_counted(
    fleet, how, late_is_first, limit, failures
):
    late = await fleet.begin("b1 a1 a2", delivery_limit=limit)
    for _ in range(failures):
        late.finish("a1", has_failed=True)
        await fleet.run(2)
    other = await fleet.add()
    late.cut()
    await fleet.run(RESERVATION_SECONDS)
    await fleet.run(ISOLATION_SECONDS)
    assert other.names == "b1 a1"
    late.finish("a1")
    await fleet.interrupt(how)
    await fleet.reconnect(*([late, other] if late_is_first else [other, late]))
    await fleet.run(2 * RESERVATION_SECONDS)
    assert "a2" not in late.names + other.names
    assert not any(job.lost for job in other.running)
    other.finish("a1")
    await fleet.run()
    assert (late.names + other.names).count("a2") == 1


async def test_job_goes_to_its_next_worker_only_once_a_crash_cannot_undo_that(fleet):
    late = await fleet.begin("a1 a2")
    other = await fleet.add()
    late.cut()
    fleet.jobs.live.dispatcher.reservations.expire(fleet.clock.monotonic() + RESERVATION_SECONDS)
    fleet.jobs.live.dispatcher.serve()
    other.exchange()
    assert other.names == ""
    await fleet.run()
    assert other.names == "a1"


async def test_results_that_follow_a_contested_job_still_settle_their_messages(fleet):
    worker = await fleet.begin("a1 b1 a2 a3", 1, delivery_limit=2)
    holder = await fleet.add(1)
    before = fleet.snapshot()
    for name in ("a1", "a2", "a3"):
        worker.finish(name)
        fleet.jobs.live.dispatcher.serve()
        worker.exchange()
    fleet.workers.remove(holder)
    await fleet.interrupt("crash", before)
    await fleet.reconnect(worker)
    other = await fleet.add()
    await fleet.run(RESERVATION_SECONDS)
    await fleet.run()
    assert (sorted(f"{worker.names} {other.names}".split()), fleet.left) == (["a1", "a2", "a3", "b1"], 1)


@pytest.mark.quick("False-restart", "True-crash")
@pytest.mark.parametrize("how", ["restart", "crash"])
@pytest.mark.parametrize("is_hung", [False, True])
async def test_ack_timeout_pauses_while_a_contested_job_cannot_be_settled(fleet, how, is_hung):
    worker = await fleet.begin("a1", delivery_limit=1, ack_timeout_ms=10_000)
    await fleet.run(7)
    await fleet.interrupt(how)
    await fleet.reconnect(worker)
    await fleet.run(1)
    if not is_hung:
        worker.finish("a1")
    await fleet.run(RESERVATION_SECONDS - 1)
    assert not worker.session.failure
    await fleet.run(3)
    counters = fleet.status("jobs").counters
    assert (counters.acked, counters.delivery_limited) == ((0, 1) if is_hung else (1, 0))


async def test_contested_job_is_lost_if_its_message_is_purged(fleet):
    worker = await fleet.begin("a1 b1", delivery_limit=1)
    await fleet.interrupt("restart")
    worker.finish("b1")
    await fleet.reconnect(worker)
    await fleet.jobs.purge()
    await fleet.run(RESERVATION_SECONDS)
    assert worker.runs[0].lost
    assert not worker.tracker.expects_jobs


@pytest.mark.quick("position-cut", "taken_ms-cut")
@pytest.mark.parametrize("how", ["cut", "restart"])
@pytest.mark.parametrize("field", ["position", "taken_ms", "checksum"])
async def test_result_never_settles_another_message(fleet, how, field):
    worker = await fleet.begin("a1")
    await fleet.interrupt(how)
    worker.finish("a1")
    worker.connect(lambda start: setattr(start.jobs[0], field, 7))
    await fleet.run(RESERVATION_SECONDS)
    assert (worker.names, fleet.left) == ("a1 a1", 1)


async def test_result_never_settles_a_restored_message(fleet):
    worker = await fleet.begin("a1")
    backup = fleet.snapshot()
    worker.finish("a1")
    await fleet.restore(backup)
    await fleet.reconnect(worker)
    await fleet.run(RESERVATION_SECONDS)
    assert (worker.names, fleet.left) == ("a1 a1", 1)


async def revert_to_snapshot(fleet, *, is_stopped, **spec):
    """Return a worker with the result of a2, after a volume snapshot has undone the confirmed acknowledgement of a1."""
    await fleet.open(jobs(**spec))
    (await fleet.add()).session.leave(last_seen=0)  # The first worker gives the queue its incarnation.
    fleet.workers.clear()
    await fleet.send("a1 a2")
    if is_stopped:
        await fleet.close()
    snapshot = fleet.snapshot()
    if is_stopped:
        await fleet.reopen()
    worker = await fleet.add()
    await fleet.run(RESERVATION_SECONDS)
    worker.finish("a1")
    await fleet.run()
    await fleet.interrupt("crash", snapshot)
    worker.finish("a2")
    return worker


@pytest.mark.slow
@pytest.mark.parametrize("is_stopped", [False, True], ids=["running", "stopped"])
@pytest.mark.parametrize("limit", [0, 1])
async def test_key_runs_again_in_order_after_a_volume_snapshot_is_restored(fleet, is_stopped, limit):
    worker = await revert_to_snapshot(fleet, is_stopped=is_stopped, delivery_limit=limit)
    await fleet.reconnect(worker)
    await fleet.run(RESERVATION_SECONDS)
    worker.finish("a1")
    await fleet.run()
    assert (worker.names, fleet.left) == ("a1 a2 a1 a2", 1)


@pytest.mark.quick("0-running", "5.0-stopped")
@pytest.mark.parametrize("is_stopped", [False, True], ids=["running", "stopped"])
@pytest.mark.parametrize("absence", [0, RESERVATION_SECONDS])
async def test_worker_that_has_missed_the_loss_of_its_result_does_not_settle_the_next_delivery(
    fleet, is_stopped, absence
):
    deaf = await revert_to_snapshot(fleet, is_stopped=is_stopped)
    fleet.workers.remove(deaf)
    other = await fleet.add(1)
    deaf.connect()
    await fleet.run(RESERVATION_SECONDS)
    other.session.stop_deliveries()
    other.finish("a1")
    await fleet.run()
    while deaf.session.take():
        pass
    deaf.cut()
    await fleet.run(absence)
    fleet.workers.append(deaf)
    await fleet.reconnect(deaf)
    assert (deaf.names, fleet.left) == ("a1 a2 a2", 1)


async def test_result_never_settles_a_new_message_at_its_position_after_a_volume_snapshot_is_restored(fleet):
    worker = await fleet.begin("b1")
    snapshot = fleet.snapshot()
    await fleet.send("a1")
    await fleet.run(1)
    await fleet.interrupt("crash", snapshot)
    worker.finish("a1")
    await fleet.send("a1")
    await fleet.reconnect(worker)
    assert (worker.names, fleet.left) == ("b1 a1 a1", 2)


@pytest.mark.quick("False")
@pytest.mark.parametrize("first_returns", [True, False])
async def test_key_ends_in_order_after_a_crash_has_lost_an_acknowledgement(fleet, first_returns):
    first = await fleet.begin("a1 a2")
    second = await fleet.add(priority=1)
    before = fleet.snapshot()
    first.finish("a1")
    first.cut()
    await fleet.run()
    await fleet.interrupt("crash", before)
    second.finish("a2")
    await fleet.reconnect(second, *[first] * first_returns)
    await fleet.run(RESERVATION_SECONDS)
    while second.running:
        second.running[0]._complete()
        await fleet.run()
    assert (second.names, fleet.left) == ("a2" if first_returns else "a2 a1 a2", 0)


@pytest.mark.quick("crash")
@pytest.mark.parametrize("how", BREAKS)
async def test_reconnecting_does_not_extend_the_ack_timeout(fleet, how):
    worker = await fleet.begin("a1", ack_timeout_ms=60_000)
    for _ in range(2):
        await fleet.run(29)
        await fleet.interrupt(how)
        await fleet.reconnect(worker)
    assert not worker.session.failure
    await fleet.run(2)
    assert worker.session.failure.reason == "ACK_TIMEOUT"


@pytest.mark.quick("strict order-restart")
@pytest.mark.parametrize("how", ["cut", "restart"])
@pytest.mark.parametrize(
    ("spec", "start"),
    [({}, {"backoff": False}), ({"single_active_consumer": True}, {}), ({"ordering_key": ""}, {})],
    ids=["strict order", "single active consumer", "only worker"],
)
async def test_reserved_message_keeps_its_place_where_the_order_matters(fleet, how, spec, start):
    await fleet.begin("a1 b1", 1, **spec)
    await fleet.interrupt(how)
    successor = await fleet.add(1, **start)
    await fleet.run(RESERVATION_SECONDS)
    assert successor.names == "a1"


async def test_new_single_active_consumer_waits_for_the_returned_job_of_the_former(fleet):
    former = await fleet.begin("a1 b1", 1, single_active_consumer=True)
    active = await fleet.add()
    former.cut()
    await fleet.reconnect(former)
    await fleet.run(2 * RESERVATION_SECONDS)
    assert active.names == ""
    former.finish("a1")
    await fleet.run()
    assert active.names == "b1"


@pytest.mark.parametrize("client", ["consume", "get", "poll", "purge", "claim"])
async def test_other_clients_do_not_wait_after_a_start(fleet, client):
    await fleet.begin("a1", ordering_key="")
    await fleet.interrupt("restart")
    worker = await fleet.add()
    assert worker.names == ""
    match client:
        case "consume":
            await fleet.worker().expect("a1")
        case "get":
            assert (await fleet.jobs.get(1)).deliveries[0].deliveries == 1
        case "poll":
            await fleet.jobs.deliver_one(holder := Consumer("poller"))
            assert holder.batch
        case "purge":
            assert await fleet.jobs.purge() == 1
        case "claim":
            worker.cut()
            await fleet.jobs.claim("archive")
            assert fleet.status("jobs").ready == 1


@pytest.mark.slow
async def test_worker_that_arrives_long_after_the_start_does_not_wait(fleet):
    await fleet.begin("a1")
    await fleet.interrupt("crash")
    await fleet.run(FIRST_WORKER_SECONDS)
    assert (await fleet.add()).names == "a1"


@pytest.mark.quick("crash")
@pytest.mark.parametrize("how", ["restart", "crash"])
async def test_worker_without_credit_settles_a_job_behind_those_of_others(fleet, how):
    await fleet.begin("a1 a2 b1", 1)
    stopping = await fleet.add()
    await fleet.interrupt(how)
    stopping.start["credit"] = 0
    stopping.finish("b1")
    await fleet.reconnect(stopping)
    assert fleet.left == 2


async def test_delayed_stream_does_not_replace_a_later_one(fleet):
    worker = await fleet.begin("a1")
    with pytest.raises(UnavailableError, match="has opened stream 1"):
        worker.connect(lambda start: setattr(start, "stream", 1))
    assert not worker.session.failure


@pytest.mark.parametrize(
    ("options", "size", "count", "field"),
    [({"no_ack": True}, 16, 0, "worker"), ({}, 3, 0, "worker.id"), ({}, 16, MAX_NAMED_JOBS + 1, "worker.jobs")],
)
def test_invalid_start_of_a_worker_names_the_field(options, size, count, field):
    worker = pb.WorkerStart(id=bytes(size), jobs=[pb.JobName()] * count)
    with pytest.raises(InvalidArgumentError, match=f"start.{field}"):
        check_start(pb.ConsumeRequest(start=pb.ConsumeStart(worker=worker, **options)))


@pytest.mark.parametrize(
    ("spec", "delay_ms"),
    [({}, 0), ({}, 60_000), ({"redelivery_delay_ms": 60_000, "max_redelivery_delay_ms": 60_000}, 0)],
    ids=["backoff", "requeue delay", "redelivery delay"],
)
async def test_message_that_expires_while_it_waits_for_a_retry_ends_the_turn_of_its_key(fleet, spec, delay_ms):
    await fleet.open(jobs(**spec))
    await fleet.send("a1", ttl_ms=500)
    await fleet.send("b1 a2 b2")
    consumer = fleet.worker(backoff=True)
    await consumer.expect("a1 b1")
    consumer.session.settle([pb.Settlement(first=1, count=2, disposition=REQUEUE, delay_ms=delay_ms)])
    await fleet.run(0.6)
    assert (fleet.status("jobs").counters.expired, fleet.status("jobs").delayed) == (1, 1)
    await consumer.expect("a2")


@pytest.mark.slow
async def test_retry_that_expires_while_it_yields_to_ready_messages_ends_the_turn_of_its_key(fleet):
    await fleet.open(jobs())
    await fleet.send("a1", ttl_ms=100_000)
    worker = await fleet.add(1)
    worker.finish("a1", has_failed=True)
    await fleet.run(1)
    await fleet.send("a2 b1 c1 d1")
    await fleet.run(90)
    worker.finish("a1", has_failed=True)
    await fleet.run(5)
    assert (fleet.status("jobs").counters.expired, fleet.status("jobs").delayed) == (0, 1)
    await fleet.run(6)
    assert (fleet.status("jobs").counters.expired, fleet.status("jobs").delayed) == (1, 0)
    worker.finish("b1")
    await fleet.run()
    assert worker.names == "a1 a1 b1 a2"


async def test_message_that_expires_while_it_is_held_back_as_oversized_ends_the_turn_of_its_key(fleet):
    await fleet.open(jobs())
    await fleet.send("a1", ttl_ms=500)
    await fleet.send("b1 a2 b2")
    worker = fleet.worker()
    await worker.expect("a1 b1")
    live = fleet.jobs.live
    (consumer,) = live.dispatcher.consumers.all()
    for run in live.core.backing.held(consumer.outstanding.take_all()):
        for at in range(len(run)):
            live.dispatcher.redelivery.too_large(run.part(at, at + 1), hold_back=True)
    await fleet.run(0.6)
    assert (fleet.status("jobs").counters.expired, fleet.status("jobs").delayed) == (1, 1)
    await worker.expect("a2")
