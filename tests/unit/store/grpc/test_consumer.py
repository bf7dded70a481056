"""Consumers that do not manage credit, and those whose acknowledgements are not answered."""

import pytest

from forebay.store.grpc import consumer as consumer_module
from forebay.store.grpc.consumer import AUTO_PREFETCH
from forebay.store.queueing.delivery import dispatcher
from support.common.eventually import eventually
from support.common.power_loss import PowerLossDisk
from support.store.hub import REQUEUE, HubHarness, RecordingConsumer, queue


@pytest.fixture
async def jobs():
    harness = HubHarness(PowerLossDisk())
    await harness.open(queue("jobs"))
    await harness.publish("jobs", *[b"job"] * (AUTO_PREFETCH + 10))
    yield harness
    await harness.close()


@pytest.mark.parametrize(("start", "limit"), [({}, AUTO_PREFETCH), ({"auto_credit": True, "prefetch": 3}, 3)])
async def test_consumer_without_credit_is_bounded_by_its_prefetch(jobs, start, limit):
    consumer = RecordingConsumer(jobs.hub, "jobs", credit=0, **start)
    await consumer.deliveries(limit)
    await consumer.settle_safely(1, 2)
    assert (len(consumer.received), consumer.notice) == (limit + 2, "")


async def test_first_grant_ends_implied_credit_and_covers_the_earlier_deliveries(jobs):
    consumer = RecordingConsumer(jobs.hub, "jobs", credit=0)
    await consumer.deliveries(AUTO_PREFETCH)
    consumer.session.allow(1)
    assert jobs.hub.queue("jobs").describe().consumers[0].credit == 0
    await consumer.settle_safely(1)
    assert len(consumer.received) == AUTO_PREFETCH
    consumer.session.allow(AUTO_PREFETCH + 4)
    consumer.poll()
    assert len(consumer.received) == AUTO_PREFETCH + 5


@pytest.mark.parametrize("start", [{"prefetch": 5}, {"no_ack": True}, {"credit_bytes": 1000}])
async def test_consumer_that_starts_with_zero_credit_is_told_and_gets_what_it_grants(jobs, start, monkeypatch):
    warnings = []
    monkeypatch.setattr(consumer_module, "NO_CREDIT_SECONDS", 0)
    monkeypatch.setattr(consumer_module.log, "warn", lambda **facts: warnings.append(facts["queue"]))
    consumer = RecordingConsumer(jobs.hub, "jobs", credit=0, **start)
    await eventually(lambda: warnings == ["jobs"])
    assert "auto_credit" in consumer.notice
    assert jobs.status("jobs").ready == AUTO_PREFETCH + 10
    consumer.session.allow(2)
    await consumer.deliveries(2)
    assert jobs.status("jobs").ready == AUTO_PREFETCH + 8


@pytest.mark.parametrize("ask", ["flush", "leave"])
async def test_quiet_acknowledgements_are_reported_on_request_once_durable(jobs, ask):
    consumer = RecordingConsumer(jobs.hub, "jobs", credit=4, quiet=True)
    await consumer.deliveries(4)
    consumer.settle(1)
    await consumer.settle_safely(4, 1, REQUEUE)
    assert consumer.settled == [4]
    consumer.settle(2, 2)
    getattr(consumer.session, ask)()
    consumer.poll()
    assert consumer.settled == [4]
    assert not consumer.session.idle
    await consumer.until(lambda: consumer.settled == [4, 1, 2, 3])
    await jobs.restart(clean=False)
    assert jobs.status("jobs").ready == AUTO_PREFETCH + 7


async def test_scattered_quiet_acknowledgements_do_not_accumulate(jobs, monkeypatch):
    monkeypatch.setattr(dispatcher, "MAX_UNREPORTED", 2)
    consumer = RecordingConsumer(jobs.hub, "jobs", quiet=True)
    await consumer.deliveries(5)
    for number in (1, 3, 5):
        consumer.settle(number)
    await consumer.until(lambda: consumer.settled == [1, 3, 5])


@pytest.mark.parametrize("last_seen", [None, 0])
async def test_deliveries_that_were_never_sent_return_uncounted(jobs, last_seen):
    await jobs.hub.queue("jobs").purge()
    consumer = RecordingConsumer(jobs.hub, "jobs")
    for body in (b"small", b"too", bytes(20_000)):
        await jobs.publish("jobs", body)
    await jobs.until(lambda: jobs.status("jobs").unacked == 3)
    consumer.session.leave(last_seen)
    consumer.poll()
    assert consumer.received == []
    assert [each.deliveries for each in await RecordingConsumer(jobs.hub, "jobs").deliveries(3)] == [0, 0, 0]


async def test_consumer_that_does_not_read_gets_a_bounded_backlog_in_order(jobs):
    await jobs.hub.queue("jobs").purge()
    consumer = RecordingConsumer(jobs.hub, "jobs")
    bodies = [bytes([number]) * 3000 for number in range(6)]
    for body in bodies:
        await jobs.publish("jobs", body)
    assert jobs.status("jobs").unacked == 3
    assert await consumer.bodies(6) == bodies
    assert [each.number for each in consumer.received] == [1, 2, 3, 4, 5, 6]
