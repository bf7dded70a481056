"""Queue consumers: deliveries, settlements and dispatch."""

import asyncio

import pytest

from forebay.common.errors import FailedPreconditionError, InvalidArgumentError, NotFoundError
from forebay.pb.store.v1 import store_pb2 as pb
from support.store.hub import (
    ACK,
    CONFIRMED,
    REJECT,
    REQUEUE,
    RecordingConsumer,
    RecordingPublisher,
    attach,
    message,
    queue,
)

pytestmark = pytest.mark.slow


def numbered(count, first=0):
    return [b"%d" % number for number in range(first, first + count)]


async def test_published_messages_are_delivered_only_once_durable(queues):
    await queues.open(queue("q"))
    tap = RecordingConsumer(queues.hub, "q")
    source = RecordingPublisher(queues.hub, "loader")
    source.send([message("q", body, headers={"by": "post"}) for body in numbered(3)])
    tap.poll()
    assert (tap.received, source.poll()) == ([], [])
    assert await source.outcomes(3) == [CONFIRMED] * 3
    first, second, third = await tap.deliveries(3)
    assert [first.message.body, second.message.body, third.message.body] == numbered(3)
    assert (first.number, first.deliveries, third.number) == (1, 0, 3)
    assert (first.message.publisher, first.message.number, third.message.number) == ("loader", 1, 3)
    assert first.message.headers["by"] == "post"
    assert first.message.taken_ms > 0
    assert first.position < second.position < third.position


async def test_acknowledgments_are_confirmed_and_persist_across_a_restart(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(5))
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(5)
    await tap.settle_safely(1, 2)
    await tap.settle_safely(4, 2)
    assert tap.settled == [1, 2, 4, 5]
    assert queues.status("q").unacked == 1
    await queues.reopen()
    assert await queues.contents("q") == [b"2"]


async def test_requeued_messages_are_redelivered_first_in_their_original_order(queues):
    """Receive 0 to 3 of six messages; requeue 2, requeue 0, acknowledge 1, requeue 3."""
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(6))
    tap = RecordingConsumer(queues.hub, "q", credit=4)
    await tap.deliveries(4)
    tap.settle(3, disposition=REQUEUE)
    tap.settle(1, disposition=REQUEUE)
    tap.settle(2, disposition=ACK)
    tap.settle(4, disposition=REQUEUE)
    tap.session.allow(5)
    assert await tap.bodies(9) == [b"0", b"1", b"2", b"3", b"0", b"2", b"3", b"4", b"5"]
    assert [delivery.deliveries for delivery in tap.received[4:]] == [1, 1, 1, 0, 0]


async def test_closing_a_consumer_requeues_its_unacknowledged_messages(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(4))
    first = RecordingConsumer(queues.hub, "q", credit=3)
    await first.deliveries(3)
    await first.settle_safely(2)
    first.close()
    second = RecordingConsumer(queues.hub, "q")
    assert await second.bodies(3) == [b"0", b"2", b"3"]
    assert [delivery.deliveries for delivery in second.received] == [1, 1, 0]


async def test_deliveries_stay_below_credit_and_prefetch(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(10))
    tap = RecordingConsumer(queues.hub, "q", credit=6, prefetch=4)
    assert len(tap.received) == 4
    tap.settle(1, 3)
    tap.poll()
    assert len(tap.received) == 6
    tap.settle(4, 3)
    tap.poll()
    assert len(tap.received) == 6
    tap.session.allow(1)
    tap.poll()
    assert len(tap.received) == 7


async def test_slow_consumer_does_not_block_a_fast_consumer(queues):
    await queues.open(queue("q"))
    slow = RecordingConsumer(queues.hub, "q", credit=100_000)
    fast = RecordingConsumer(queues.hub, "q", credit=100_000)
    source = RecordingPublisher(queues.hub)
    source.send([message("q", body) for body in numbered(2000)])
    await fast.until(lambda: len(fast.received) >= 1800)
    slow.poll()
    assert len(slow.received) + len(fast.received) == 2000
    # A consumer that does not read gets only one batch.
    assert len(slow.received) <= 200


async def test_consumers_of_equal_priority_receive_equal_shares(queues):
    await queues.open(queue("q"))
    consumers = [RecordingConsumer(queues.hub, "q", credit=100_000) for _ in range(4)]
    source = RecordingPublisher(queues.hub)
    source.send([message("q", body) for body in numbered(800)])
    await source.outcomes(800)
    for tap in consumers:
        tap.poll()
    assert [len(tap.received) for tap in consumers] == [200, 200, 200, 200]


async def test_a_sole_consumer_gets_larger_batches_until_another_joins(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(2000))
    session = attach(queues.hub, "q", credit=100_000)
    assert len(pb.ConsumeResponse.FromString(session.take()).deliveries) == 800
    RecordingConsumer(queues.hub, "q", credit=0, prefetch=10)
    assert len(pb.ConsumeResponse.FromString(session.take()).deliveries) == 200


async def test_a_publisher_is_woken_before_its_message_is_dispatched(queues):
    await queues.open(queue("q"))
    tap = RecordingConsumer(queues.hub, "q")
    source = RecordingPublisher(queues.hub)
    delivered_at_confirm = []
    source.hub_session.wake = lambda: delivered_at_confirm.append(queues.status("q").counters.delivered)
    source.send([message("q", b"x")])
    assert await tap.bodies(1) == [b"x"]
    assert delivered_at_confirm == [0]


async def test_highest_priority_consumer_is_served_until_its_credit_runs_out(queues):
    await queues.open(queue("q"))
    low = RecordingConsumer(queues.hub, "q", priority=1)
    high = RecordingConsumer(queues.hub, "q", priority=5, credit=3)
    await queues.publish("q", *numbered(5))
    assert await high.bodies(3) == [b"0", b"1", b"2"]
    assert await low.bodies(2) == [b"3", b"4"]


async def test_no_ack_deliveries_are_removed_from_the_queue_when_sent(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(3))
    tap = RecordingConsumer(queues.hub, "q", no_ack=True)
    assert await tap.bodies(3) == numbered(3)
    assert (queues.status("q").ready, queues.status("q").unacked) == (0, 0)
    with pytest.raises(InvalidArgumentError):
        tap.settle(1)


async def test_exclusive_consumer_cannot_coexist_with_other_consumers(queues):
    await queues.open(queue("q"))
    tap = RecordingConsumer(queues.hub, "q", exclusive=True, consumer="night run")
    with pytest.raises(FailedPreconditionError, match="night run"):
        RecordingConsumer(queues.hub, "q")
    with pytest.raises(FailedPreconditionError):
        await queues.hub.queue("q").get(1)
    tap.close()
    other = RecordingConsumer(queues.hub, "q")
    with pytest.raises(FailedPreconditionError):
        RecordingConsumer(queues.hub, "q", exclusive=True)
    other.close()


async def test_a_single_active_consumer_gets_all_and_the_next_takes_over(queues):
    await queues.open(queue("q", single_active_consumer=True))
    first = RecordingConsumer(queues.hub, "q", credit=2)
    second, third = RecordingConsumer(queues.hub, "q"), RecordingConsumer(queues.hub, "q", priority=9)
    assert (first.active, second.active, third.active) == (True, False, False)
    await queues.publish("q", *numbered(3))
    assert await first.bodies(2) == [b"0", b"1"]
    second.poll()
    assert second.received == []
    first.close()
    assert await third.bodies(3) == [b"0", b"1", b"2"]
    assert third.active is True
    assert second.active is False


async def test_single_active_consumer_setting_applies_to_connected_consumers(queues):
    await queues.open(queue("q", single_active_consumer=True))
    first, second = RecordingConsumer(queues.hub, "q"), RecordingConsumer(queues.hub, "q")
    await queues.apply(queue("q"))
    second.poll()
    assert second.active is True
    await queues.apply(queue("q", single_active_consumer=True))
    first.poll()
    second.poll()
    assert (first.active, second.active) == (True, False)


@pytest.mark.parametrize(
    "settlement",
    [(3, 1, ACK), (0, 1, ACK), (1, 3, ACK), (1, 0, ACK), (1, 1 << 63, ACK), (1, 1, 0)],
    ids=["never delivered", "zero", "too many", "none", "very many", "no disposition"],
)
async def test_invalid_settlement_is_rejected_and_leaves_the_consumer_usable(queues, settlement):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(2))
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(2)
    with pytest.raises(InvalidArgumentError) as caught:
        tap.settle(*settlement)
    assert caught.value.violations[0].field.startswith("settlements[0]")
    await tap.settle_safely(1, 2)


async def test_consuming_from_an_unknown_queue_raises_not_found(queues):
    await queues.open()
    with pytest.raises(NotFoundError):
        RecordingConsumer(queues.hub, "q")


async def test_departing_consumer_still_receives_settlement_confirmations(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(2))
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(2)
    tap.settle(1)
    tap.session.leave()
    assert not tap.session.idle
    await tap.until(lambda: tap.settled == [1])
    assert tap.session.idle
    assert await queues.contents("q") == [b"1"]


async def test_rejected_messages_are_discarded_without_a_dead_letter_address(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(2))
    tap = RecordingConsumer(queues.hub, "q")
    await tap.deliveries(2)
    await tap.settle_safely(1, 2, REJECT)
    assert (queues.status("q").unacked, queues.status("q").counters.rejected) == (0, 2)
    await queues.reopen()
    assert await queues.contents("q") == []


async def test_a_backlog_on_disk_is_delivered_in_order(queues):
    await queues.open(queue("q"))
    for start in range(0, 6000, 500):
        await queues.publish("q", *numbered(500, start))
    await queues.reopen()
    (insides,) = queues.hub.queue("q").describe().insides
    assert insides.delta > 0
    tap = RecordingConsumer(queues.hub, "q", credit=10_000)
    assert await tap.bodies(6000) == numbered(6000)


async def test_queue_status_reports_depths_counters_and_consumers(queues):
    await queues.open(queue("q"))
    await queues.publish("q", b"1234567890", b"2", b"3")
    tap = RecordingConsumer(queues.hub, "q", credit=1, consumer="c", prefetch=10)
    await tap.deliveries(1)
    response = queues.hub.queue("q").describe()
    status = response.status
    assert (status.name, status.uid, status.durable, status.state) == ("q", "uid-q", True, pb.QUEUE_STATE_RUNNING)
    assert (status.ready, status.unacked, status.consumers) == (2, 1, 1)
    assert status.unacked_bytes > status.ready_bytes / 2 > 0
    assert status.head_time.ToSeconds() > 0
    assert (status.counters.published, status.counters.delivered) == (3, 1)
    (consumer,) = response.consumers
    assert (consumer.name, consumer.peer, consumer.unacked, consumer.credit) == ("c", "test", 1, 0)
    assert response.insides[0].q4 + response.insides[0].q1 == 2
    assert [each.name for each in queues.hub.list()] == ["q"]


async def test_get_permanently_removes_messages_from_the_queue_head(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(5))
    response = await queues.hub.queue("q").get(2)
    assert [delivery.message.body for delivery in response.deliveries] == numbered(2)
    assert ([delivery.number for delivery in response.deliveries], response.left) == ([1, 2], 3)
    assert (await queues.hub.queue("q").get(10)).left == 0
    assert len((await queues.hub.queue("q").get(1)).deliveries) == 0
    await queues.reopen()
    assert await queues.contents("q") == []


async def test_browse_pages_through_messages_without_removing_them(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(5))
    tap = RecordingConsumer(queues.hub, "q", credit=1)
    await tap.deliveries(1)
    first = await queues.hub.queue("q").browse(0, 3)
    second = await queues.hub.queue("q").browse(first.next, 3)
    assert [each.message.body for response in (first, second) for each in response.deliveries] == numbered(5)
    assert (second.next, {each.number for each in first.deliveries}) == (0, {0})
    assert queues.status("q").ready == 4


async def test_purge_removes_ready_messages_but_not_unacknowledged_ones(queues):
    await queues.open(queue("q"))
    await queues.publish("q", *numbered(5))
    tap = RecordingConsumer(queues.hub, "q", credit=2)
    await tap.deliveries(2)
    assert await queues.hub.queue("q").purge() == 3
    assert (queues.status("q").ready, queues.status("q").unacked) == (0, 2)
    tap.close()
    assert await queues.contents("q") == numbered(2)
    await queues.reopen()
    assert await queues.contents("q") == numbered(2)


async def test_each_of_many_waiting_consumers_receives_a_message(queues):
    await queues.open(queue("q"))
    consumers = [RecordingConsumer(queues.hub, "q", prefetch=1) for _ in range(30)]
    await queues.publish("q", *numbered(30))
    await asyncio.gather(*(tap.deliveries(1) for tap in consumers))
    assert sorted(tap.received[0].message.body for tap in consumers) == sorted(numbered(30))


class StalledFollowers:
    """Fake mirrors that confirm nothing until `reachable` is set."""

    def __init__(self):
        self.reachable = asyncio.Event()

    def ship(self, puts):
        pass

    async def commit(self):
        await self.reachable.wait()

    def take_pause(self):
        return 0.0


async def test_no_ack_and_get_deliver_only_after_the_mirrors_have_stored_the_removal(queues):
    await queues.open(queue("q"))
    await queues.publish("q", b"consumed", b"fetched")
    queues.hub._committer.followers = followers = StalledFollowers()
    consumer = RecordingConsumer(queues.hub, "q", credit=1, no_ack=True)
    get = asyncio.ensure_future(queues.hub.queue("q").get(1))
    await queues.until(lambda: queues.status("q").counters.acked == 2)
    consumer.session.leave()
    consumer.poll()
    assert (consumer.received, consumer.session.idle, get.done()) == ([], False, False)
    followers.reachable.set()
    assert await consumer.bodies(1) == [b"consumed"]
    assert consumer.session.idle
    assert (await get).deliveries[0].message.body == b"fetched"
