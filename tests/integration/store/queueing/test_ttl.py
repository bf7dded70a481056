"""Time to live of messages and queues."""

import pytest

from support.store.hub import CONFIRMED, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow


async def send(queues, *messages):
    source = RecordingPublisher(queues.hub)
    source.send(messages)
    return await source.outcomes(len(messages))


async def test_shorter_of_queue_ttl_and_message_ttl_applies(timed):
    await timed.open(queue("q", ttl_ms=10_000))
    await send(
        timed, message("q", b"queue"), message("q", b"short", ttl_ms=3_000), message("q", b"long", ttl_ms=60_000)
    )
    await timed.pass_time(2.9)
    assert await timed.contents("q") == [b"queue", b"short", b"long"]
    await timed.pass_time(0.2)
    assert await timed.contents("q") == [b"queue", b"long"]
    await timed.pass_time(7)
    assert timed.status("q").ready == 0
    assert timed.status("q").counters.expired == 3


async def test_message_expires_on_time_behind_one_with_a_longer_ttl(timed):
    await timed.open(queue("q"))
    await send(timed, message("q", b"long", ttl_ms=3_000), message("q", b"short", ttl_ms=200), message("q", b"ever"))
    await timed.pass_time(0.25)
    assert timed.status("q").ready == 2
    assert await timed.contents("q") == [b"long", b"ever"]


async def test_expired_message_is_never_delivered(timed):
    await timed.open(queue("q", ttl_ms=1000))
    await send(timed, *[message("q", b"%d" % number) for number in range(500)])
    # Advance the clock without running any timers.
    timed.clock.now += 5
    tap = RecordingConsumer(timed.hub, "q")
    assert tap.received == []
    assert len((await timed.hub.queue("q").get(10)).deliveries) == 0


async def test_message_expiry_persists_across_a_restart(timed):
    await timed.open(queue("q", ttl_ms=5000))
    await send(timed, message("q", b"1"), message("q", bytes(10_000)))
    await timed.reopen()
    assert timed.status("q").ready == 2
    await timed.pass_time(5.1)
    await timed.until(lambda: timed.status("q").ready == 0)


async def test_paged_out_messages_expire_on_time(timed):
    await timed.open(queue("q"))
    for start in range(0, 4000, 500):
        await send(timed, *[message("q", b"%d" % (start + n), ttl_ms=9000 if n % 2 else 3000) for n in range(500)])
    await timed.reopen()
    assert timed.hub.queue("q").describe().insides[0].delta > 0
    await timed.pass_time(3.1)
    await timed.until(lambda: timed.status("q").ready == 2000)
    tap = RecordingConsumer(timed.hub, "q", credit=10_000)
    assert await tap.bodies(2000) == [b"%d" % number for number in range(4000) if number % 2]


async def test_unacknowledged_message_expires_only_after_it_is_requeued(timed):
    await timed.open(queue("q", ttl_ms=1000))
    await send(timed, message("q", b"x"))
    tap = RecordingConsumer(timed.hub, "q", credit=1)
    await tap.deliveries(1)
    await timed.pass_time(5)
    assert timed.status("q").unacked == 1
    tap.close()
    other = RecordingConsumer(timed.hub, "q")
    await timed.until(lambda: timed.status("q").counters.expired == 1)
    other.poll()
    assert other.received == []


async def test_message_with_zero_ttl_is_delivered_immediately_or_expires(timed):
    await timed.open(queue("q", ttl_ms=0), queue("plain"))
    assert await timed.publish("q", b"nobody is there") == [CONFIRMED]
    assert await timed.publish("plain", b"nor here", ttl_ms=0) == [CONFIRMED]
    tap, plain = RecordingConsumer(timed.hub, "q", credit=2), RecordingConsumer(timed.hub, "plain")
    await timed.publish("q", b"1", b"2", b"3")
    assert await tap.bodies(2) == [b"1", b"2"]
    await timed.publish("plain", b"now", ttl_ms=0)
    assert await plain.bodies(1) == [b"now"]
    assert timed.status("q").counters.expired == 2
    assert timed.status("plain").counters.expired == 1
    assert timed.status("q").ready == 0


async def test_changed_queue_ttl_applies_only_to_new_messages(timed):
    await timed.open(queue("q"))
    await send(timed, message("q", b"before"))
    await timed.apply(queue("q", ttl_ms=1000))
    await send(timed, message("q", b"short"))
    await timed.apply(queue("q", ttl_ms=9000))
    await send(timed, message("q", b"longer"))
    await timed.pass_time(1.1)
    assert await timed.contents("q") == [b"before", b"longer"]
    await timed.pass_time(8.1)
    assert await timed.contents("q") == [b"before"]


async def test_message_with_the_maximum_ttl_does_not_expire(queues):
    await queues.open(queue("q"))
    assert await queues.publish("q", b"x", ttl_ms=(1 << 64) - 1) == [CONFIRMED]
    await queues.reopen()
    assert await queues.contents("q") == [b"x"]


class TestQueueExpiry:
    """A queue that stays unused for its expiry time is emptied."""

    async def test_unused_queue_is_emptied_and_still_accepts_messages(self, timed):
        await timed.open(queue("q", expires_ms=10_000))
        await timed.publish("q", b"1", bytes(10_000))
        await timed.pass_time(9)
        assert timed.status("q").ready == 2
        await timed.pass_time(1.1)
        await timed.until(lambda: timed.status("q").ready == 0)
        assert timed.status("q").counters.expired == 2
        assert await timed.publish("q", b"3") == [CONFIRMED]
        await timed.pass_time(9)
        assert await timed.contents("q") == [b"3"]
        await timed.reopen()
        assert await timed.contents("q") == [b"3"]

    async def test_get_or_attached_consumer_postpones_queue_expiry(self, timed):
        await timed.open(queue("q", expires_ms=10_000))
        await timed.publish("q", b"1", b"2")
        await timed.pass_time(8)
        await timed.hub.queue("q").get(1)
        await timed.pass_time(8)
        assert timed.status("q").ready == 1
        tap = RecordingConsumer(timed.hub, "q", credit=0, prefetch=10)
        await timed.pass_time(100)
        assert timed.status("q").ready == 1
        tap.close()
        await timed.pass_time(8)
        assert timed.status("q").ready == 1
        await timed.pass_time(3)
        await timed.until(lambda: timed.status("q").ready == 0)

    async def test_changed_queue_expiry_applies_without_a_restart(self, timed):
        await timed.open(queue("q"))
        await timed.publish("q", b"1")
        await timed.pass_time(50)
        await timed.apply(queue("q", expires_ms=60_000))
        await timed.pass_time(9)
        assert timed.status("q").ready == 1
        await timed.apply(queue("q"))
        await timed.pass_time(60)
        assert timed.status("q").ready == 1
        await timed.apply(queue("q", expires_ms=1_000))
        await timed.until(lambda: timed.status("q").ready == 0)


@pytest.mark.parametrize("jump", [-3600, 3600])
async def test_message_expiry_follows_wall_clock_jumps(timed, jump):
    await timed.open(queue("q", ttl_ms=5_000))
    await timed.publish("q", b"x")
    timed.clock.set_wall(timed.clock.wall() + jump)
    await timed.pass_time(70)
    assert timed.status("q").ready == (1 if jump < 0 else 0)


async def test_a_ttl_of_zero_reaches_a_no_ack_consumer_whose_last_batch_awaits_its_commit(queues):
    await queues.open(queue("q", ttl_ms=0))
    consumer = RecordingConsumer(queues.hub, "q", no_ack=True)
    await queues.publish("q", b"first")
    await queues.until(lambda: queues.status("q").counters.acked == 1)
    await queues.publish("q", b"second")
    assert queues.status("q").counters.expired == 0
    assert await consumer.bodies(2) == [b"first", b"second"]
