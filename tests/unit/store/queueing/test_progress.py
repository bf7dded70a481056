"""No message stops a queue unnoticed, and consumers share the work."""

import pytest

from forebay.cli.store.views import queue_row
from forebay.common.errors import FailedPreconditionError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.delivery import stall
from forebay.store.service import degradations
from forebay.store.service_metrics import service_metrics
from support.common.eventually import eventually
from support.store.hub import RecordingConsumer
from support.store.socketless import SocketlessStore

LARGE = bytes(4 << 20)
HIGH_LIMIT = 8 << 20


class Jobs:
    """One queue of a Store."""

    def __init__(self, store):
        self.store = store
        self.hub = store.service._serving.hub

    async def publish(self, *bodies):
        await self.store.publish(*(pb.Message(address="jobs", body=body) for body in bodies))

    def consume(self, **start):
        return RecordingConsumer(self.hub, "jobs", **start)

    async def break_stream(self, deliveries=1, **start):
        """Consume as a client does whose gRPC library refuses the last of these deliveries."""
        consumer = self.consume(credit=deliveries, **start)
        await consumer.until(lambda: len(consumer.received) == deliveries or consumer.session.failure)
        consumer.close()

    async def status(self):
        return (await self.store.call("GetQueue", queue="jobs")).status

    async def run(self, seconds, step=lambda: None):
        for _ in range(int(seconds / stall.SAMPLE_SECONDS)):
            step()
            await self.store.clock.run(stall.SAMPLE_SECONDS)


@pytest.fixture
async def jobs(tmp_path, request):
    store = SocketlessStore(tmp_path)
    store.add("StoreQueue", "jobs", **getattr(request, "param", {}))
    async with store.running():
        yield Jobs(store)


async def test_burst_is_shared_among_the_consumers(jobs):
    consumers = [jobs.consume() for _ in range(4)]
    await jobs.publish(*[b"job"] * 100)
    for consumer in consumers:
        consumer.poll()
    assert [len(consumer.received) for consumer in consumers] == [25] * 4


@pytest.mark.quick("no_ack-jobs0", "get-jobs0")
@pytest.mark.parametrize("jobs", [{"deliveryLimit": 1}], indirect=True)
@pytest.mark.parametrize("how", ["ack", "no_ack", "get"])
async def test_message_above_the_receive_limit_is_overtaken_and_kept_for_a_client_that_can_take_it(jobs, how):
    await jobs.publish(LARGE, b"later")
    if how == "get":
        with pytest.raises(FailedPreconditionError, match="max_response_bytes"):
            await jobs.store.call("Get", queue="jobs")
    else:
        await jobs.break_stream(no_ack=how == "no_ack")
    assert await jobs.consume().bodies(1) == [b"later"]
    status = await jobs.status()
    assert (status.delayed, "max_response_bytes" in status.delivery_problem) == (1, True)
    assert await jobs.consume(max_response_bytes=HIGH_LIMIT, priority=1).bodies(1) == [LARGE]
    status = await jobs.status()
    assert (status.delayed, status.delivery_problem) == (0, "")


@pytest.mark.slow
async def test_oversized_message_is_blamed_instead_of_an_earlier_one(jobs):
    await jobs.publish(b"earlier", LARGE, b"later")
    await jobs.break_stream(2)
    assert await jobs.consume().bodies(2) == [b"earlier", b"later"]


@pytest.mark.slow
async def test_oversized_message_is_offered_again_after_a_growing_delay(jobs):
    await jobs.publish(LARGE)
    for delay in (1, 2, 4):
        await jobs.break_stream()
        await jobs.store.clock.run(delay - 0.5)
        assert (await jobs.status()).delayed == 1
        await jobs.store.clock.run(0.5)
        await eventually(lambda: any(each.ready for each in jobs.hub.list()))


async def test_purge_removes_a_message_that_was_set_aside(jobs):
    await jobs.publish(LARGE)
    await jobs.break_stream()
    assert (await jobs.store.call("Purge", queue="jobs")).removed == 1
    assert not (await jobs.status()).delivery_problem


@pytest.mark.slow
@pytest.mark.parametrize("jobs", [{"singleActiveConsumer": True}], indirect=True)
async def test_queue_in_strict_order_waits_for_an_oversized_message_and_reports_the_stall(jobs):
    await jobs.publish(LARGE, b"later")
    for _ in range(8):
        await jobs.break_stream()
        await jobs.run(stall.SAMPLE_SECONDS)
    status = await jobs.status()
    assert (status.ready, status.stall) == (2, stall.FAILING)


@pytest.mark.slow
async def test_message_above_the_byte_credit_is_delivered(jobs):
    await jobs.publish(bytes(1000))
    assert await jobs.consume(credit_bytes=1).bodies(1) == [bytes(1000)]


async def test_head_that_keeps_failing_is_a_stall_until_a_message_is_finished(jobs):
    await jobs.publish(b"bad", b"good")
    consumer = jobs.consume(prefetch=1)

    def settle(disposition=pb.DISPOSITION_REQUEUE):
        consumer.settle(consumer.received[-1].number, disposition=disposition)
        consumer.poll()

    await jobs.run(50, settle)
    assert not (await jobs.status()).stall
    await jobs.run(30, settle)
    assert queue_row(await jobs.status())[1] == "stalled"
    assert [(each.reason, each.name) for each in degradations(jobs.hub)] == [("ConsumersStalled", "jobs")]
    metrics = service_metrics(jobs.hub.snapshot(), [await jobs.status()])
    [stalled] = (each for each in metrics if each.name == "forebay_store_queue_stalled")
    assert [sample.value for sample in stalled.samples] == [1]
    settle(pb.DISPOSITION_REJECT)
    assert not (await jobs.status()).stall


@pytest.mark.slow
async def test_consumer_that_grants_no_more_credit_is_a_stall(jobs):
    await jobs.publish(b"first", b"second")
    jobs.consume(credit=1).settle(1)
    await jobs.run(80)
    assert (await jobs.status()).stall == stall.NOT_TAKING


@pytest.mark.slow
@pytest.mark.parametrize("start", [None, {}, {"no_ack": True}], ids=["no consumer", "slow", "slow with no_ack"])
async def test_backlog_is_no_stall(jobs, start):
    await jobs.publish(b"first", b"second")
    if start is not None:
        await jobs.consume(credit=1, **start).deliveries(1)
    await jobs.run(100)
    assert not (await jobs.status()).stall


@pytest.mark.slow
@pytest.mark.parametrize(
    ("jobs", "later", "expected"),
    [({}, 1, [("ConsumersStalled", "jobs")]), ({}, 0, []), ({"ackTimeout": "4h"}, 1, [])],
    ids=["backlog grows", "long job", "within ackTimeout"],
    indirect=["jobs"],
)
async def test_consumer_that_holds_a_message_while_the_backlog_grows_is_a_warning(jobs, later, expected):
    await jobs.publish(b"first", b"second")
    consumer = jobs.consume(prefetch=1)
    await jobs.run(20)
    for _ in range(later):
        await jobs.publish(b"later")
    await jobs.run(30)
    assert not jobs.store.service.warnings()
    await jobs.run(30)
    assert [(each.reason, each.name) for each in jobs.store.service.warnings()] == expected
    assert not degradations(jobs.hub)
    consumer.settle(1)
    assert not jobs.store.service.warnings()


@pytest.mark.slow
async def test_job_that_is_held_for_ten_minutes_is_a_warning_without_a_backlog(jobs):
    await jobs.publish(b"slow")
    consumer = jobs.consume(prefetch=1)
    await jobs.run(500)
    assert not jobs.store.service.warnings()
    await jobs.run(130)
    assert [each.reason for each in jobs.store.service.warnings()] == ["ConsumersStalled"]
    assert not degradations(jobs.hub)
    consumer.settle(1)
    await jobs.run(20)
    assert not jobs.store.service.warnings()


@pytest.mark.parametrize("consumers_from", [50, 100], ids=["new consumer", "no consumer"])
def test_backlog_that_grew_without_consumers_is_no_warning(consumers_from):
    detector = stall.StallDetector()
    for time in range(0, 100, 10):
        detector.observe(stall.Sample(time, 0, 0, time >= consumers_from, busy_since=time, messages=time))
    assert not detector.may_hang(0)


@pytest.mark.parametrize(("began", "last_failure"), [(0, 200), (30, 30)], ids=["of other jobs", "that have ended"])
def test_long_job_is_no_stall_despite_failures(began, last_failure):
    detector = stall.StallDetector()
    for time in range(0, 200, 10):
        failures = min(time, last_failure)
        detector.observe(stall.Sample(time, 0, failures, has_consumers=True, busy_since=min(time, began)))
    assert not detector.problem
