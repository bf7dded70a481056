"""Which deliveries count, the acknowledgement timeout, and the redelivery delay."""

import pytest

from support.store.hub import REQUEUE, RecordingConsumer, queue

pytestmark = pytest.mark.slow

JOBS = [b"poison", b"1", b"2"]


async def counts(queues):
    return [delivery.deliveries for delivery in await queues.browse("q")]


@pytest.mark.parametrize("limit", [1, 3])
@pytest.mark.parametrize("ending", ["close", "store crash"])
async def test_only_the_poison_message_reaches_the_delivery_limit(volatile, limit, ending):
    await volatile.open(queue("q", delivery_limit=limit, max_priority=1))
    await volatile.publish("q", *JOBS)
    for _ in range(limit):
        tap = RecordingConsumer(volatile.hub, "q")
        assert await tap.bodies(3) == JOBS
        if ending == "close":
            tap.session.leave(1)
        await volatile.hub._committer.barrier()
        await volatile.restart(clean=ending != "store crash")
    good = await RecordingConsumer(volatile.hub, "q").deliveries(2)
    flagged = int(ending != "close" and limit > 1)
    assert [(each.message.body, each.deliveries) for each in good] == [(b"1", flagged), (b"2", flagged)]


@pytest.mark.parametrize("limit", [1, 3])
async def test_only_the_poison_message_reaches_the_delivery_limit_by_disconnects(volatile, limit):
    await volatile.open(queue("q", delivery_limit=limit, max_priority=1))
    await volatile.publish("q", *JOBS)
    for expected in [JOBS, *[JOBS[:1]] * limit]:
        tap = RecordingConsumer(volatile.hub, "q")
        assert await tap.bodies(len(expected)) == [each.message.body for each in tap.received] == expected
        tap.session.leave(None)
    await volatile.hub._committer.barrier()
    await volatile.restart(clean=True)
    good = await RecordingConsumer(volatile.hub, "q").deliveries(2)
    assert [(each.message.body, each.deliveries) for each in good] == [(b"1", int(limit > 1)), (b"2", int(limit > 1))]


async def test_an_uncounted_delivery_overrides_a_checkpointed_count(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *JOBS)
    tap = RecordingConsumer(queues.hub, "q")
    queues.hub.router.queues["q"].backing.checkpoint()
    tap.session.leave(0)
    await queues.reopen()
    assert await counts(queues) == [0, 0, 0]


async def test_ack_timeout_redelivers_messages_to_another_consumer(timed):
    await timed.open(queue("q", ack_timeout_ms=10_000))
    stuck = RecordingConsumer(timed.hub, "q")
    await timed.pass_time(25)
    await timed.publish("q", *JOBS)
    await stuck.deliveries(3)
    other = RecordingConsumer(timed.hub, "q")
    await timed.pass_time(9)
    stuck.settle(3)
    assert stuck.session.failure is None
    await timed.pass_time(2)
    assert await other.bodies(2) == JOBS[:2]
    assert stuck.session.failure.reason == "ACK_TIMEOUT"
    assert timed.status("q").counters.timed_out == 1


async def test_time_in_the_prefetch_buffer_does_not_count_toward_the_ack_timeout(timed):
    await timed.open(queue("q", ack_timeout_ms=10_000))
    await timed.publish("q", *JOBS)
    tap = RecordingConsumer(timed.hub, "q")
    for number in (1, 2, 3):
        await timed.pass_time(9)
        await tap.settle_safely(number)
    assert tap.session.failure is None


async def test_redelivery_delay_doubles_up_to_its_maximum(timed):
    await timed.open(queue("q", redelivery_delay_ms=1000, max_redelivery_delay_ms=5000))
    await timed.publish("q", b"x")
    tap = RecordingConsumer(timed.hub, "q")
    for number, seconds in enumerate((1, 2, 4, 5), 1):
        await tap.settle_safely(number, disposition=REQUEUE)
        await timed.pass_time(seconds - 0.1)
        status = timed.status("q")
        assert (status.delayed, status.ready, status.unacked) == (1, 0, 0)
        await timed.pass_time(0.2)
        await tap.deliveries(number + 1)


@pytest.fixture
async def delayed(timed):
    await timed.open(queue("q", redelivery_delay_ms=1000, max_redelivery_delay_ms=1000))
    await timed.publish("q", *JOBS)
    RecordingConsumer(timed.hub, "q").close()
    return timed


async def test_a_delayed_message_blocks_no_others_and_survives_a_restart(delayed):
    assert [each.message.body for each in (await delayed.hub.queue("q").get(3)).deliveries] == JOBS[1:]
    await delayed.reopen()
    assert await delayed.contents("q") == JOBS[:1]


async def test_a_purge_removes_delayed_messages(delayed):
    assert await delayed.hub.queue("q").purge() == 3
    await delayed.pass_time(2)
    assert await delayed.contents("q") == []
