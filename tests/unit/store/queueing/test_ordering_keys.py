"""A queue with an ordering key delivers each key in order, and lets no key hold up another."""

import pytest

from forebay.common.backoff import BackoffSettings
from forebay.common.errors import FailedPreconditionError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing import queue_process
from forebay.store.queueing.accounting.memory_usage import QueueMemory
from forebay.store.queueing.dead_letters import stored_rejections
from forebay.store.queueing.delivery import key_order, ordering_keys, parked_messages, stall
from forebay.store.queueing.delivery.consumers import Consumer
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.store.hub import (
    CONFIRMED,
    REFUSED,
    REJECT,
    REQUEUE,
    queue,
)
from support.store.ordered_queues import Queues, jobs

FULL = {"max_length": 0, "overflow": "reject-publish"}


@pytest.fixture
async def queues():
    queues = Queues(PowerLossDisk(), FakeClock())
    yield queues
    await queues.close()


@pytest.fixture(params=["cached", "on disk"])
def anywhere(request, monkeypatch):
    if request.param == "on disk":
        monkeypatch.setattr(parked_messages, "CACHE_BYTES", 0)


@pytest.mark.quick("cached-True", "on disk-True")
@pytest.mark.usefixtures("anywhere")
@pytest.mark.parametrize("transient", [False, True])
async def test_key_goes_on_when_its_message_is_acknowledged(queues, transient):
    await queues.open(jobs())
    worker = queues.worker()
    await queues.send("a1 a2 b1 a3 b2 c1", transient=transient)
    await worker.expect("a1 b1 c1")
    status = queues.status("jobs")
    assert (status.messages, status.ready, status.waiting_for_key, status.unacked) == (6, 3, 3, 3)
    worker.finish("b1")
    await worker.expect("b2")
    worker.finish("a1")
    await worker.expect("a2")
    assert [each.deliveries for each in worker.received] == [0] * 5


async def test_message_without_the_header_waits_for_no_other(queues):
    await queues.open(jobs(ordering_key="header:account"))
    await queues.send("a1 b1", headers={"account": "7"})
    await queues.send("a2 a3")
    await queues.worker().expect("a1 a2 a3")


def test_long_keys_stay_distinct_in_bounded_memory():
    read_key = ordering_keys.key_reader("header:k")
    keys = {read_key(pb.Message(headers={"k": "x" * 10_000 + end}).SerializeToString()) for end in "ab"}
    assert len(keys) == 2
    assert max(map(len, keys)) < 300


async def test_busy_worker_gets_nothing_while_another_is_idle(queues):
    await queues.open(jobs())
    slow, fast = queues.worker(), queues.worker()
    await queues.send("a1")
    await slow.expect("a1")
    await queues.send("b1 b2 b3 b4")
    for name in ("b1", "b2", "b3", "b4"):
        await fast.expect(name)
        fast.finish(name)


@pytest.mark.quick("spec1-start1")
@pytest.mark.parametrize(
    ("spec", "start"),
    [
        ({"redelivery_delay_ms": 1000, "max_redelivery_delay_ms": 1000}, {}),
        ({"requeue_delay_ms": 1000}, {}),
        ({}, {"backoff": True}),
    ],
)
async def test_retry_delay_holds_up_only_its_key(queues, spec, start):
    await queues.open(jobs(**spec))
    worker = queues.worker(**start)
    await queues.send("a1 a2")
    await worker.expect("a1")
    for name in ("b1", "c1", "d1"):
        worker.finish("a1", REQUEUE)
        await queues.send(name)
        await worker.expect(name)
        assert queues.blocked() == [("key.a", 1, pb.BLOCKED_CAUSE_DELAYED)]
        await queues.pass_time(10)
        await worker.expect("a1")
    worker.finish("a1")
    await worker.expect("a2")


@pytest.mark.slow
async def test_queue_whose_messages_all_wait_for_a_retry_is_not_stalled(queues):
    await queues.open(jobs(requeue_delay_ms=3_600_000))
    worker = queues.worker()
    await queues.send("a1 a2")
    await worker.expect("a1")
    worker.finish("a1", REQUEUE)
    for _ in range(10):
        await queues.pass_time(stall.SAMPLE_SECONDS)
        queues.jobs.live.dispatcher.check_progress()
    assert not queues.status("jobs").stall


async def test_lost_consumer_is_replaced_in_order(queues):
    await queues.open(jobs())
    first = queues.worker()
    await queues.send("a1 a2")
    await first.expect("a1")
    first.close()
    assert queues.blocked() == [("key.a", 1, pb.BLOCKED_CAUSE_READY)]
    await queues.worker().expect("a1")


@pytest.mark.quick("True")
@pytest.mark.parametrize("clean", [False, True])
async def test_restart_continues_each_key_with_its_first_message(queues, clean):
    await queues.open(jobs())
    worker = queues.worker()
    await queues.send("a1 a2 a3 b1 b2")
    await worker.expect("a1 b1")
    await worker.settle_safely(worker.number("a1"))
    await queues.restart(clean=clean)
    await queues.worker().expect("a2 b1")


@pytest.mark.slow
@pytest.mark.parametrize("targets", [[], [queue("failed", **FULL)]], ids=["no target", "full target"])
@pytest.mark.parametrize(
    ("disposition", "reason"), [(REJECT, pb.DEATH_REASON_REJECTED), (REQUEUE, pb.DEATH_REASON_DELIVERY_LIMIT)]
)
async def test_key_goes_on_while_its_dead_letter_waits(queues, targets, disposition, reason):
    await queues.open(jobs(dead_letter_address="failed", delivery_limit=1), *targets)
    worker = queues.worker()
    await queues.send("a1 a2 a3 a4")
    for name in ("a1", "a2"):
        await worker.expect(name)
        worker.finish(name, disposition)
    await worker.expect("a3")
    worker.finish("a3")
    await worker.expect("a4")
    await queues.apply(jobs(dead_letter_address="failed"), *targets)
    await queues.send("b1")
    await queues.restart(clean=False)
    await queues.worker().expect("a4 b1")
    assert await queues.repair_target(2) == [(b"a1", reason), (b"a2", reason)]


@pytest.mark.quick("behind a long line")
@pytest.mark.parametrize("disposition", [REJECT, REQUEUE], ids=["mark lost", "behind a long line"])
async def test_waiting_dead_letter_is_not_delivered_after_a_restart(queues, monkeypatch, disposition):
    monkeypatch.setattr(stored_rejections, "MAX_PASSED", 1)
    monkeypatch.setattr(stored_rejections, "REMOVE_MESSAGES", 1)
    await queues.open(jobs(dead_letter_address="failed", delivery_limit=1))
    worker = queues.worker()
    await queues.send("a1 a2 a3 b1 b2")
    await worker.expect("a1 b1")
    worker.finish("b1", disposition)
    await worker.expect("b2")
    await queues.apply(jobs(dead_letter_address="failed"))
    monkeypatch.setitem(stored_rejections.MARKS, pb.DEATH_REASON_REJECTED, b"lost")
    await queues.restart(clean=True)
    await queues.worker().expect("a1 b2")


@pytest.mark.slow
@pytest.mark.parametrize("target", ["crashed", "full", "missing"])
@pytest.mark.parametrize("before", ["", "header:other"], ids=["set", "changed"])
async def test_waiting_dead_letter_gets_no_turn_under_a_new_key(queues, monkeypatch, target, before):
    monkeypatch.setattr(queue_process, "RESTART", BackoffSettings(first=600, max_delay=600))
    targets = {"crashed": [queue("failed")], "full": [queue("failed", **FULL)], "missing": []}[target]
    await queues.open(jobs(ordering_key=before, dead_letter_address="failed"), *targets)
    if target == "crashed":
        queues.hub.queue("failed").live.crash(RuntimeError("disk error"))
    worker = queues.worker()
    await queues.send("a1")
    await worker.expect("a1")
    worker.finish("a1", REJECT)
    await queues.pass_time(100)
    await queues.apply(jobs(dead_letter_address="failed"), *targets)
    await queues.send("a2")
    await worker.expect("a2")


async def test_key_goes_on_at_the_delivery_limit(queues):
    await queues.open(jobs(delivery_limit=1))
    worker = queues.worker()
    await queues.send("a1 a2")
    await worker.expect("a1")
    worker.finish("a1", REQUEUE)
    await worker.expect("a2")


@pytest.mark.usefixtures("anywhere")
async def test_waiting_messages_expire_behind_a_blocked_one(queues):
    await queues.open(jobs(dead_letter_address="failed"), queue("failed"))
    worker = queues.worker()
    await queues.send("a1 a2")
    await queues.send("a3 a4", ttl_ms=1000)
    await queues.send("a5")
    await worker.expect("a1")
    await queues.pass_time(2)
    await queues.until(lambda: queues.status("failed").ready == 2)
    assert await queues.contents("failed") == [b"a3", b"a4"]
    for name, following in (("a1", "a2"), ("a2", "a5")):
        worker.finish(name)
        await worker.expect(following)


async def test_expired_message_is_not_delivered_when_its_turn_comes(queues):
    await queues.open(jobs())
    worker = queues.worker()
    await queues.send("a1")
    await queues.send("a2 a3", ttl_ms=1000)
    await queues.send("a4")
    await worker.expect("a1")
    queues.clock.advance(2)
    worker.finish("a1")
    await worker.expect("a4")


@pytest.mark.usefixtures("anywhere")
async def test_length_limit_drops_the_oldest_waiting_messages(queues):
    await queues.open(jobs(max_length=2))
    worker = queues.worker()
    for name in ("a1", "a2", "a3", "a4", "a5"):
        await queues.send(name)
    await queues.until(lambda: queues.status("jobs").counters.dropped == 2)
    assert await queues.contents("jobs") == [b"a1", b"a4", b"a5"]
    await worker.expect("a1")


async def test_dropped_message_whose_dead_letter_waits_is_not_delivered_after_later_ones(queues):
    await queues.open(jobs(max_length=2, dead_letter_address="failed"), queue("failed", **FULL))
    worker = queues.worker()
    for name in ("a1", "a2", "a3", "a4"):
        await queues.send(name)
    await queues.until(lambda: queues.status("jobs").dead_letter_problem)
    await worker.expect("a1")
    worker.finish("a1")
    await worker.expect("a3")
    await worker.settle_safely(worker.number("a3"))
    await queues.restart(clean=False)
    await queues.worker().expect("a4")
    assert await queues.repair_target(1) == [(b"a2", pb.DEATH_REASON_MAXLEN)]


async def test_idle_consumer_does_not_let_waiting_messages_pass_the_length_limit(queues):
    await queues.open(jobs(max_length=2, overflow="reject-publish"))
    queues.worker()
    outcomes = [(await queues.send(f"a{number}"))[0] for number in range(5)]
    assert outcomes == [CONFIRMED] * 3 + [REFUSED] * 2


@pytest.mark.usefixtures("anywhere")
async def test_purge_removes_waiting_messages_and_frees_their_keys(queues):
    await queues.open(jobs(requeue_delay_ms=60_000))
    worker = queues.worker()
    await queues.send("a1 a2 b1 b2")
    await worker.expect("a1 b1")
    worker.finish("b1", REQUEUE)
    assert await queues.jobs.purge() == 3
    await queues.send("a3 b3")
    await worker.expect("b3")


@pytest.mark.quick("False")
@pytest.mark.parametrize("paged_out", [False, True])
async def test_new_key_waits_for_the_deliveries_in_flight(queues, paged_out):
    await queues.open(jobs(ordering_key=""))
    early = queues.worker(credit=2)
    await queues.send("a1 a2 a3 b1")
    await early.expect("a1 a2")
    if paged_out:
        queues.jobs.live.shrink()
    await queues.apply(jobs())
    worker = queues.worker()
    await worker.expect("b1")
    early.finish("a1", REQUEUE)
    await worker.expect("")
    early.finish("a2")
    await worker.expect("a1")
    worker.finish("a1")
    await worker.expect("a3")


async def test_removing_the_key_delivers_the_waiting_messages_in_order(queues):
    await queues.open(jobs())
    worker = queues.worker()
    await queues.send("a1 b1 a2 b2 a3")
    await worker.expect("a1 b1")
    await queues.apply(jobs(ordering_key=""))
    await worker.expect("a2 b2 a3")
    assert queues.jobs.live.core.backing is queues.jobs.backing


async def test_quorum_queue_orders_a_backlog_of_both_priorities(queues):
    quorum = {"max_priority": 1, "high_priority": 5}
    await queues.open(jobs(ordering_key="", **quorum))
    await queues.send("a1 a2", priority=9)
    await queues.send("a3 b1")
    await queues.apply(jobs(**quorum))
    await queues.send("a4", priority=9)
    worker = queues.worker()
    await worker.expect("a1 b1")
    for name, following in (("a1", "a2"), ("a2", "a3"), ("a3", "a4")):
        worker.finish(name)
        await worker.expect(following)


@pytest.mark.slow
async def test_blocked_key_with_100_000_messages_holds_up_no_other(queues):
    queues.checked = False
    await queues.open(jobs())
    worker = queues.worker()
    for _ in range(20):
        await queues.publish("key.a", *[bytes(200)] * 5000)
    await queues.send("b1")
    assert (await worker.bodies(2))[1] == b"b1"
    live = queues.jobs.live
    assert live.core.backing.inner.insides()[0].ram_count == 2
    assert 5_000_000 < QueueMemory.of(live).held <= queues.hub.memory.queues.used()
    assert queues.blocked() == [("key.a", 99_999, pb.BLOCKED_CAUSE_UNACKED)]
    assert not queues.status("jobs").delivery_problem


async def test_memory_bound_stops_the_lines_from_growing_and_blames_only_a_stuck_key(queues):
    await queues.open(jobs())
    worker = queues.worker()
    await queues.send(" ".join(f"a{number}" for number in range(50)))
    await worker.expect("a0")
    queues.jobs.live.limit_deliveries(True)
    other = queues.worker()
    await queues.send("a50 b1")
    await other.expect("")
    assert not queues.problems()
    await queues.pass_time(60)
    assert queues.status("jobs").blocked_key_seconds == pytest.approx(60)
    assert queues.status("jobs").delivery_problem.startswith("49 messages wait for their ordering keys")
    assert ("DeliveriesLimited", "jobs") in queues.problems()
    worker.finish("a0")
    await other.expect("a1")
    assert not queues.problems()
    queues.jobs.live.limit_deliveries(False)
    await worker.expect("b1")


@pytest.mark.parametrize(("each", "delayed"), [(2, ""), (50, ""), (2, "d1 e1 f1 g1 h1")])
async def test_memory_bound_does_not_slow_the_deliveries_from_the_lines(queues, each, delayed):
    await queues.open(jobs(requeue_delay_ms=60_000))
    worker = queues.worker()
    await queues.send(" ".join([*delayed.split(), *(f"{key}{number}" for number in range(each) for key in "abc")]))
    await worker.expect(f"{delayed} a0 b0 c0")
    for name in delayed.split():
        worker.finish(name, REQUEUE)
    queues.jobs.live.limit_deliveries(True)
    for key in "abc":
        worker.finish(f"{key}0")
        await worker.expect(f"{key}1")


@pytest.fixture
def short_reading(monkeypatch):
    monkeypatch.setattr(key_order, "READ_AHEAD", 6)


BACKLOG = " ".join(f"{key}{number}" for number in range(20) for key in "abc")


@pytest.mark.usefixtures("short_reading")
async def test_backlog_that_keeps_most_handlers_busy_is_not_parked(queues):
    await queues.open(jobs())
    await queues.send(f"{BACKLOG} d0")
    worker = queues.worker(credit=5, prefetch=5)
    for number in range(15):
        await worker.expect(f"a{number} b{number} c{number}")
        await queues.pass_time(0.5)
        assert queues.status("jobs").waiting_for_key <= 6
        worker.session.allow(3)
        worker.settle(worker.number(f"a{number}"), 3)


@pytest.mark.quick("idle handlers")
@pytest.mark.usefixtures("short_reading")
@pytest.mark.parametrize(("handlers", "seconds"), [(6, 0), (5, 11)], ids=["idle handlers", "unmoved keys"])
async def test_queue_reads_past_a_long_backlog_if_that_helps(queues, handlers, seconds):
    await queues.open(jobs())
    await queues.send(f"{BACKLOG} d0")
    worker = queues.worker(credit=handlers, prefetch=handlers)
    await queues.pass_time(seconds)
    await worker.expect("a0 b0 c0 d0")


@pytest.mark.usefixtures("short_reading")
async def test_slow_keys_that_keep_moving_hold_up_no_key_for_which_a_handler_is_idle(queues):
    await queues.open(jobs())
    await queues.send(f"{BACKLOG} d0")
    worker = queues.worker(credit=4, prefetch=4)
    for number in range(2):
        await worker.expect(f"a{number} b{number} c{number}")
        await queues.pass_time(4)
        worker.session.allow(3)
        worker.settle(worker.number(f"a{number}"), 3)
    await queues.pass_time(4)
    await worker.expect("a2 b2 c2 d0")


@pytest.mark.usefixtures("short_reading")
async def test_client_that_polls_finds_a_key_behind_a_long_backlog(queues):
    await queues.open(jobs())
    await queues.send(f"{BACKLOG} d0")
    await queues.worker(credit=3, prefetch=3).expect("a0 b0 c0")
    holder = Consumer("", credit=1)
    await queues.jobs.deliver_one(holder)
    assert pb.Message.FromString(holder.batch[0].contents[0]).body == b"d0"


@pytest.mark.quick(
    "dead letter-purged", "no dead letters-rejected", "waiting dead letter-dropped", "waiting dead letter-expired"
)
@pytest.mark.parametrize("way", ["expired", "dropped", "purged", "rejected"])
@pytest.mark.parametrize("target", [None, {}, FULL], ids=["no dead letters", "dead letter", "waiting dead letter"])
async def test_key_goes_on_however_its_retried_message_leaves(queues, way, target):
    spec = {} if target is None else {"dead_letter_address": "failed"}
    targets = [] if target is None else [queue("failed", **target)]
    await queues.open(jobs(requeue_delay_ms=1000, max_length=1, **spec), *targets)
    first = queues.worker(credit=1 + (way == "rejected"))
    await queues.send("a1", ttl_ms=500 if way == "expired" else 60_000)
    await first.expect("a1")
    first.finish("a1", REQUEUE)
    if way == "purged":
        await queues.jobs.purge()
    await queues.pass_time(2)
    if way == "rejected":
        await first.expect("a1")
        first.finish("a1", REJECT)
    await queues.send("a2")
    await queues.worker().expect("a2")


async def test_keys_that_have_been_blocked_longest_are_listed_first(queues):
    await queues.open(jobs())
    queues.worker(consumer="billing")
    await queues.send("b1 b2 c1")
    await queues.pass_time(5)
    await queues.send("a1 a2 a3")
    listed = [(each.key, each.waiting, each.seconds, each.consumer) for each in queues.jobs.describe().blocked_keys]
    assert listed == [("key.b", 1, pytest.approx(5), "billing"), ("key.a", 2, 0, "billing")]


async def test_clients_that_cannot_keep_the_order_are_refused(queues):
    await queues.open(jobs(ordering_key=""))
    earlier = queues.worker(no_ack=True)
    await queues.apply(jobs())
    assert earlier.session.failure.reason == "ORDERING_KEY"
    with pytest.raises(FailedPreconditionError, match="consume with acknowledgements"):
        queues.worker(no_ack=True)
    with pytest.raises(FailedPreconditionError, match="consume with acknowledgements"):
        await queues.jobs.get(1)
    with pytest.raises(FailedPreconditionError, match="bind another queue"):
        await queues.jobs.claim("archive")


@pytest.mark.slow
async def test_key_of_a_claimed_queue_is_reported_until_the_claim_ends(queues):
    await queues.open(jobs(ordering_key=""))
    await queues.jobs.claim("archive")
    await queues.apply(jobs())
    assert "is not in effect, because a reader with a claim" in queues.status("jobs").delivery_problem
    await queues.jobs.release()
    await queues.send("a1 a2 b1")
    await queues.worker().expect("a1 b1")
    assert not queues.problems()


async def test_key_from_a_policy_on_a_queue_with_priorities_is_reported(queues):
    await queues.open(jobs(max_priority=3))
    assert "is not in effect, because a message with a higher priority" in queues.status("jobs").delivery_problem
    assert ("DeliveriesLimited", "jobs") in queues.problems()
