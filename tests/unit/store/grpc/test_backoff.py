"""The growing delay that the Store applies to the failed deliveries of a gRPC consumer."""

import pytest

from forebay.store.queueing.delivery import backoff
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.store.hub import REQUEUE, HubHarness, RecordingConsumer, queue

AUTOMATIC = {"credit": 0, "auto_credit": True, "prefetch": 1}


@pytest.fixture
async def jobs(request):
    harness = HubHarness(PowerLossDisk(), FakeClock())
    await harness.open(queue("jobs", **getattr(request, "param", {})))
    await harness.publish("jobs", b"bad", b"good")
    yield harness
    await harness.close()


@pytest.mark.quick("jobs5-start5-bad")
@pytest.mark.parametrize(
    ("jobs", "start", "following"),
    [
        ({}, AUTOMATIC, b"good"),
        ({}, {"prefetch": 1, "backoff": True}, b"good"),
        ({}, {"prefetch": 1}, b"bad"),
        ({}, AUTOMATIC | {"backoff": False}, b"bad"),
        ({}, AUTOMATIC | {"exclusive": True}, b"bad"),
        ({"single_active_consumer": True}, AUTOMATIC | {"backoff": True}, b"bad"),
    ],
    indirect=["jobs"],
)
async def test_requeued_message_is_overtaken_unless_the_order_counts(jobs, start, following):
    consumer = RecordingConsumer(jobs.hub, "jobs", **start)
    await consumer.deliveries(1)
    consumer.settle(1, 1, REQUEUE)
    assert await consumer.bodies(2) == [b"bad", following]


async def test_consumer_that_grants_credit_after_its_start_keeps_the_immediate_requeue(jobs):
    consumer = RecordingConsumer(jobs.hub, "jobs", credit=0)
    consumer.session.allow(3)
    await consumer.deliveries(2)
    consumer.settle(1, 1, REQUEUE)
    assert await consumer.bodies(3) == [b"bad", b"good", b"bad"]


@pytest.mark.parametrize("jobs", [{"delivery_limit": 3}], indirect=True)
async def test_delay_doubles_until_the_delivery_limit(jobs):
    consumer = RecordingConsumer(jobs.hub, "jobs", credit=0)
    await consumer.deliveries(2)
    redelivery = jobs.hub.queue("jobs").live.dispatcher.redelivery
    for number, count, seconds in ((1, 3, 1), (3, 4, 2)):
        consumer.settle(number, 1, REQUEUE)
        assert redelivery.due_in() == pytest.approx(seconds)
        await jobs.pass_time(seconds + 0.1)
        await consumer.deliveries(count)
    consumer.settle(4, 1, REQUEUE)
    assert jobs.status("jobs").counters.delivery_limited == 1


async def test_message_that_keeps_ending_its_consumers_is_overtaken(jobs):
    received = []
    for _ in range(4):
        consumer = RecordingConsumer(jobs.hub, "jobs", **AUTOMATIC)
        received += await consumer.bodies(1)
        consumer.close()
    assert received == [b"bad"] * 3 + [b"good"]


@pytest.mark.slow
async def test_message_that_keeps_ending_its_consumers_is_overtaken_however_late_they_restart(jobs):
    received = []
    for _ in range(4):
        await jobs.pass_time(10)
        consumer = RecordingConsumer(jobs.hub, "jobs", **AUTOMATIC)
        received += await consumer.bodies(1)
        if received[-1] == b"bad":
            consumer.close()
    assert received == [b"bad"] * 3 + [b"good"]
    consumer.settle(1)
    await jobs.pass_time(1.1)
    assert (await consumer.deliveries(2))[1].deliveries == 3


async def test_retries_that_fail_slowly_leave_time_for_later_messages(jobs, monkeypatch):
    monkeypatch.setattr(backoff, "MAX_SECONDS", 2.0)
    await jobs.hub.queue("jobs").purge()
    await jobs.publish("jobs", b"bad", b"bad", b"bad", b"good")
    consumer = RecordingConsumer(jobs.hub, "jobs", **AUTOMATIC)
    for number in range(1, 12):
        if (await consumer.bodies(number))[-1] == b"good":
            break
        await jobs.pass_time(3)
        consumer.settle(number, 1, REQUEUE)
    else:
        pytest.fail("only retries were delivered")
    consumer.settle(number)
    await jobs.pass_time(2.1)
    assert (await consumer.bodies(number + 1))[-1] == b"bad"


async def test_retries_do_not_wait_for_messages_that_the_memory_limit_holds_back(jobs):
    await jobs.publish("jobs", b"bad", b"later")
    consumer = RecordingConsumer(jobs.hub, "jobs", **AUTOMATIC | {"prefetch": 3})
    await consumer.deliveries(3)
    dispatcher = jobs.hub.queue("jobs").live.dispatcher
    dispatcher.redelivery.backoff.note_released(100, 0, 0)
    dispatcher.limit(True)
    consumer.settle(1, 3, REQUEUE)
    assert dispatcher.redelivery.release(jobs.clock.monotonic() + 1)
