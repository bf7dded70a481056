"""A message stays in its queue until its dead letter is durable at every target."""

from dataclasses import replace

import pytest

from forebay.api.v1alpha1 import StoreSpec
from forebay.store.backing.index_pager import MAX_COUNTED
from forebay.store.backing.run import Span
from forebay.store.queueing.accounting.memory_usage import QueueMemory
from forebay.store.queueing.dead_letters import deaths
from support.common.eventually import eventually
from support.store.hub import CONFIRMED, REFUSED, REJECT, REQUEUE, RecordingConsumer, queue

pytestmark = pytest.mark.slow

BODIES = [b"%d" % number for number in range(12)]
SOURCE = queue("q", dead_letter_address="dead")
FULL = {"max_length": 5, "overflow": "reject-publish"}


async def reject_all(queues):
    await queues.publish("q", *BODIES)
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(len(BODIES))
    tap.settle(1, len(BODIES), REJECT)
    return tap


async def test_messages_that_expired_during_a_stop_reach_all_targets(timed):
    await timed.open(SOURCE, queue("dead"), queue("slow", bindings=("dead",), max_priority=20))
    await timed.publish("q", *BODIES, ttl_ms=1000)
    await timed.close()
    timed.clock.advance(2)
    await timed.reopen()
    await timed.until(lambda: timed.status("dead").ready == timed.status("slow").ready == len(BODIES))


async def test_dead_letters_reach_a_full_target_in_order_and_other_targets_once(queues):
    await queues.open(SOURCE, queue("dead", **FULL), queue("audit", bindings=("dead",)))
    tap = await reject_all(queues)
    await queues.until(lambda: queues.status("q").dead_letters_pending == 7)
    assert queues.problems() == {("DeadLettersBlocked", "q")}
    assert queues.status("q").counters.dead_lettered == 5
    assert await RecordingConsumer(queues.hub, "dead").bodies(len(BODIES)) == BODIES
    await tap.until(lambda: len(tap.settled) == len(BODIES))
    assert await queues.contents("audit") == BODIES
    assert not queues.problems()


async def test_dead_letters_wait_for_a_detached_target_without_blocking_the_consumer(queues):
    await queues.open(SOURCE, queue("dead"))
    await queues.apply(SOURCE)
    tap = await reject_all(queues)
    tap.session.leave()
    await tap.until(lambda: tap.session.idle)
    assert (len(tap.deferred), tap.settled) == (len(BODIES), [])
    await queues.apply(SOURCE, queue("dead"))
    await queues.until(lambda: not queues.status("q").dead_letters_pending)
    assert await queues.contents("dead") == BODIES


@pytest.mark.parametrize(("ttl_ms", "count"), [(0, 3), (1000, 12_000)])
async def test_pending_dead_letters_survive_power_loss_while_the_target_is_missing(volatile, ttl_ms, count):
    await volatile.open(SOURCE)
    assert set(await volatile.publish("q", *[b"x"] * count, ttl_ms=ttl_ms)) == {CONFIRMED}
    await volatile.restart(clean=False)
    await volatile.pass_time(3)
    await volatile.until(lambda: "no queue is bound" in volatile.status("q").dead_letter_problem)
    await volatile.apply(SOURCE, queue("dead"))

    async def all_arrived():
        await volatile.pass_time(0.1)
        return volatile.status("dead").ready == count

    await eventually(all_arrived)


async def test_dead_letter_target_that_forwards_its_overflow_loses_no_message(queues):
    relay = queue("dead", max_length=5, overflow="reject-publish-dead-letter", dead_letter_address="last")
    await queues.open(SOURCE, relay)
    tap = await reject_all(queues)
    await tap.until(lambda: tap.deferred)
    await queues.apply(SOURCE, relay, queue("last"))
    await tap.until(lambda: tap.settled)
    assert await queues.contents("dead") + await queues.contents("last") == BODIES


async def test_two_full_queues_that_target_each_other_do_not_deadlock(queues):
    await queues.open(queue("a", dead_letter_address="b", **FULL), queue("b", dead_letter_address="a", **FULL))
    for name in "ab":
        await queues.publish(name, *[name.encode()] * 5)
    for name in "ab":
        tap = RecordingConsumer(queues.hub, name, credit=5)
        tap.settle(1, 5, REJECT)
        await tap.until(lambda tap=tap: tap.deferred or tap.settled)
    await queues.until(lambda: not any(queues.status(name).dead_letters_pending for name in "ab"))
    assert (await queues.contents("a"), await queues.contents("b")) == ([b"b"] * 5, [b"a"] * 5)


async def test_dead_letters_are_synced_even_with_fsync_disabled(volatile):
    volatile.store = StoreSpec.model_validate({"fsync": {"mode": "none"}})
    await volatile.open(SOURCE, queue("dead"))
    tap = await reject_all(volatile)
    await tap.until(lambda: tap.settled)
    await volatile.restart(clean=False)
    assert await volatile.contents("dead") == BODIES


async def test_purge_removes_pending_dead_letters(timed):
    await timed.open(SOURCE)
    tap = await reject_all(timed)
    await tap.until(lambda: tap.deferred)
    assert await timed.hub.queue("q").purge() == len(BODIES)
    assert (await timed.contents("q"), timed.problems()) == ([], set())


async def test_dead_letters_without_a_target_fill_a_queue_that_rejects_publishes(queues):
    await queues.open(replace(SOURCE, max_length=len(BODIES) + 1, overflow="reject-publish"))
    tap = await reject_all(queues)
    await tap.until(lambda: tap.deferred)
    tap.close()
    assert await queues.publish("q", b"a", b"b") == [CONFIRMED, REFUSED]


@pytest.mark.parametrize(
    ("size", "fields"), [(1, {}), (1, {"transient": True, "priority": 1}), (5000, {"transient": True})]
)
async def test_waiting_dead_letters_take_no_memory_and_are_not_read_again(timed, monkeypatch, size, fields):
    source = replace(SOURCE, max_priority=fields.get("priority", 0))
    bodies = [b"%*d" % (size, number) for number in range(1000)]
    await timed.open(source)
    await timed.publish("q", b"live")
    await timed.publish("q", *bodies, ttl_ms=0, **fields)
    await timed.pass_time(1)
    live = timed.hub.queue("q").live
    await timed.until(lambda: live.dead_letters.unrouted.count == len(bodies))
    assert QueueMemory.of(live).held < 1000
    assert live.dead_letters.retry_in() is None
    with monkeypatch.context() as patch:
        patch.delattr(deaths, "make_dead_letter")
        await timed.apply(source, queue("unrelated"))
        await timed.pass_time(60)
    assert not live.failed
    assert await RecordingConsumer(timed.hub, "q").bodies(1) == [b"live"]
    await timed.apply(source, queue("dead"))
    assert await RecordingConsumer(timed.hub, "dead").bodies(len(bodies)) == bodies


async def test_scattered_dead_letters_stay_apart_from_paged_out_messages(timed):
    await timed.open(SOURCE)
    for number in range(40):
        await timed.publish("q", b"live %d" % number)
        await timed.publish("q", b"dead %d" % number, ttl_ms=1000)
    live = timed.hub.queue("q").live
    live.shrink()
    await timed.pass_time(2)
    await timed.until(lambda: live.dead_letters.unrouted.count == 40)
    live.shrink()
    assert len(await timed.contents("q")) == 80
    assert await RecordingConsumer(timed.hub, "q").bodies(40) == [b"live %d" % number for number in range(40)]
    assert await timed.hub.queue("q").purge() == 40


async def test_dead_letter_finds_its_new_target_among_many_routing_keys(queues):
    source = queue("q", bindings=("#",), dead_letter_exchange="", ttl_ms=0)
    await queues.open(source)
    for number in range(80):
        await queues.publish(f"key{number}", b"%d" % number)
    await queues.until(lambda: queues.hub.queue("q").live.dead_letters.unrouted.count == 80)
    await queues.apply(source, queue("key79"))
    assert await RecordingConsumer(queues.hub, "key79").bodies(1) == [b"79"]


@pytest.mark.parametrize("max_priority", [0, 2])
async def test_rejected_messages_without_a_target_stay_rejected_after_a_power_loss(volatile, max_priority):
    source = replace(SOURCE, max_priority=max_priority)
    await volatile.open(source)
    await volatile.publish("q", *BODIES, priority=1)
    tap = RecordingConsumer(volatile.hub, "q")
    await tap.deliveries(len(BODIES))
    tap.settle(3, 8, REJECT)
    await tap.until(lambda: tap.deferred)
    await volatile.publish("q", b"later", priority=1)
    for _ in range(2):
        await volatile.restart(clean=False)
        assert (volatile.status("q").ready, volatile.status("q").dead_letters_pending) == (5, 8)
    await volatile.apply(source, queue("dead"))
    assert await RecordingConsumer(volatile.hub, "dead").bodies(8) == BODIES[2:10]
    assert await RecordingConsumer(volatile.hub, "q").bodies(5) == [*BODIES[:2], *BODIES[10:], b"later"]


async def test_message_with_the_highest_delivery_count_is_not_taken_for_rejected(volatile):
    await volatile.open(SOURCE)
    await volatile.publish("q", b"requeued", b"rejected")
    tap = RecordingConsumer(volatile.hub, "q")
    await tap.deliveries(2)
    volatile.hub.queue("q").live.core.backing.set_deliveries(Span(0, 0, 1), MAX_COUNTED, on_disk_only=False)
    tap.settle(1, 1, REQUEUE)
    await tap.deliveries(1)
    tap.settle(2, 1, REJECT)
    await tap.until(lambda: tap.deferred)
    await volatile.restart(clean=True)
    assert (volatile.status("q").ready, volatile.status("q").dead_letters_pending) == (1, 1)


async def test_waiting_dead_letters_outlast_their_target_while_they_cannot_be_set_aside(queues):
    await queues.open(SOURCE)
    await queues.publish("q", *BODIES, ttl_ms=1)  # Rejected messages would become failed jobs instead.
    await queues.until(lambda: queues.status("q").dead_letters_pending == len(BODIES))
    await queues.apply(queue("q"))
    await queues.until(lambda: "has no dead-letter target" in queues.status("q").dead_letter_problem)
    await queues.apply(SOURCE, queue("dead"))
    await queues.until(lambda: not queues.status("q").dead_letters_pending)
    assert await queues.contents("dead") == BODIES
