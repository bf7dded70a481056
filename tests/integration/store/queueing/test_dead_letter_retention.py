"""A message stays in its queue until its dead letter is durable at every target."""

import pytest

from forebay.api.v1alpha1 import StoreSpec
from support.common.eventually import eventually
from support.store.hub import CONFIRMED, REJECT, RecordingConsumer, queue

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


@pytest.mark.slow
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
