"""Consumers, queues and publishers take turns, and limits spare the messages that a consumer can take."""

from random import Random

import pytest
from pika.spec import Basic, Confirm, Queue

from forebay.store.grpc.consumer import EARLY_BYTES
from forebay.store.queueing.delivery.consumers import SENDING_SECONDS
from support.common.fake_clock import FakeClock
from support.store.amqp_peer import AmqpPeer, encode_method
from support.store.broker import BrokerHarness
from support.store.hub import CONFIRMED, RecordingConsumer, queue

pytestmark = pytest.mark.slow

UNSENT = bytes(EARLY_BYTES + 1)
"""Too large to be sent at once, so that it stays in its consumer's batch until that is read."""


@pytest.fixture
async def core():
    harness = BrokerHarness(FakeClock())
    await harness.open(queue("orders"))
    yield harness
    await harness.close()


def numbers(count):
    return [b"%d" % number for number in range(count)]


async def consume_from(core, peer, names, prefetch):
    await peer.call(Basic.Qos(0, prefetch, global_qos=True))
    for number, name in enumerate(names):
        await core.declare(name)
        await peer.call(Basic.Consume(0, name, f"{name}{number}"))


@pytest.mark.parametrize(("prefetch", "step"), [(1, 1), (8, 1), (8, 8)])
async def test_busy_queues_take_turns_at_the_prefetch_of_a_channel(core, peer, prefetch, step):
    await consume_from(core, peer, ["a", "idle", "b", "c"], prefetch)
    for name in "abc":
        await core.publish(name, *numbers(100), exchange="")
    served = []
    for tag in range(1, prefetch + 49):
        served.append((await peer.receive()).routing_key)
        if not tag % step:
            peer.send(Basic.Ack(tag, multiple=True))
        assert sum(core.status(name).unacked for name in "abc") <= prefetch
    assert min(served[prefetch:].count(name) for name in "abc") >= 12


@pytest.mark.parametrize("seed", range(5))
async def test_prefetch_of_a_channel_is_always_used_in_full(core, peer, seed):
    random = Random(seed)
    await consume_from(core, peer, "aabc", 4)
    held = []
    waiting = 0
    for _ in range(60):
        if held and random.random() < 0.6:
            random.shuffle(held)
            peer.write(*(encode_method(Basic.Ack(held.pop())) for _ in range(random.randint(1, len(held)))))
        else:
            waiting += len(await core.publish(random.choice("abc"), *numbers(random.randint(1, 5)), exchange=""))
        while waiting and len(held) < 4:
            held.append((await peer.receive()).delivery_tag)
            waiting -= 1
        assert not peer.transport.unread


@pytest.mark.parametrize("method", [Queue.Delete(0, "a", nowait=True), Basic.Qos(0, 0, True), Basic.Qos(0, 2, True)])
async def test_waiting_queue_is_served_when_the_channel_gains_room(core, peer, method):
    await consume_from(core, peer, "ab", 1)
    for name in "ab":
        await core.publish(name, b"x", exchange="")
    assert core.status("b").ready == 1
    peer.send(method)
    await core.until(lambda: core.status("b").unacked == 1)


async def test_lower_priority_gets_only_what_exceeds_the_prefetch_of_the_higher(core, peer):
    await peer.call(Basic.Consume(0, "orders", "low"))
    await peer.call(Basic.Qos(0, 450))
    await peer.call(Basic.Consume(0, "orders", "high", arguments={"x-priority": 5}))
    await core.publish("orders", *numbers(500))
    assert [(await peer.receive()).consumer_tag for _ in range(500)] == ["high"] * 450 + ["low"] * 50


@pytest.mark.parametrize("prefetch", [1, 4])
async def test_priorities_hold_within_the_prefetch_of_a_channel(core, peer, prefetch):
    await consume_from(core, peer, "ab", prefetch)
    await peer.call(Basic.Consume(0, "a", "high", arguments={"x-priority": 5}))
    for name in "ab":
        await core.publish(name, *numbers(30), exchange="")
    served = set()
    for tag in range(1, 21):
        served.add((await peer.receive()).consumer_tag)
        peer.send(Basic.Ack(tag))
    assert served == {"high", "b1"}


async def test_stalled_consumer_loses_its_priority(core):
    RecordingConsumer(core.hub, "orders", priority=5)
    low = RecordingConsumer(core.hub, "orders")
    for body in (UNSENT, b"next"):
        await core.publish("orders", body)
    assert core.status("orders").ready == 1
    await core.pass_time(2 * SENDING_SECONDS)
    assert await low.bodies(1) == [b"next"]


async def test_stalled_consumer_does_not_lift_a_limit(core):
    await core.apply(queue("orders", max_length=1))
    RecordingConsumer(core.hub, "orders")
    await core.publish("orders", UNSENT)
    await core.publish("orders", *numbers(5))
    assert core.status("orders").ready == 5
    await core.pass_time(2 * SENDING_SECONDS)
    await core.until(lambda: core.status("orders").ready == 1)


async def test_get_overtakes_no_consumer(core, peer):
    consumer = RecordingConsumer(core.hub, "orders")
    await core.publish("orders", UNSENT)
    peer.publish(b"next")
    assert await peer.bodies() == []
    assert await consumer.bodies(2) == [UNSENT, b"next"]


@pytest.mark.parametrize(
    ("settings", "left"),
    [
        ({"max_length": 0}, []),
        ({"max_length": 2}, [b"8", b"9"]),
        ({"max_bytes": 1}, []),
        ({"max_length": 2, "overflow": "reject-publish"}, [b"5", b"6"]),
        ({"ttl_ms": 0}, []),
    ],
)
async def test_limit_applies_only_to_the_part_of_a_burst_that_no_consumer_takes(core, peer, settings, left):
    await core.apply(queue("orders", **settings))
    await peer.call(Basic.Qos(0, 5))
    await peer.call(Basic.Consume(0, "orders", "worker"))
    await core.publish("orders", *numbers(10))
    assert [(await peer.receive()).body for _ in range(5)] == numbers(5)
    assert await peer.bodies() == left


@pytest.mark.parametrize(
    "settings", [{"max_length": 0}, {"max_length": 0, "overflow": "reject-publish"}, {"ttl_ms": 0}]
)
async def test_consumer_whose_batch_is_being_sent_still_takes_messages(core, settings):
    await core.apply(queue("orders", **settings))
    consumer = RecordingConsumer(core.hub, "orders")
    for body in numbers(3):
        assert await core.publish("orders", body) == [CONFIRMED]
    assert await consumer.bodies(3) == numbers(3)


async def test_confirm_waits_only_for_the_earlier_messages_of_its_own_channel(core, peer, monkeypatch):
    other = await AmqpPeer(core).open()
    await other.call(Queue.Declare(0, "replies"))
    for client in (peer, other):
        await client.call(Confirm.Select())
    live = core.hub.queue("orders").live
    with monkeypatch.context() as patch:
        patch.setattr(live.core, "request_commit", lambda: None)  # as if the disk were slow
        for key in ("orders", "replies"):
            peer.publish(b"x", key)
            other.publish(b"x", "replies")
            assert isinstance(await other.receive(), Basic.Ack)
        assert not peer.transport.unread
    await live.committed()
    assert [await peer.receive() for _ in range(2)] == [Basic.Ack(1), Basic.Ack(2)]


async def test_consumer_lifts_a_size_limit_by_one_batch_only(core):
    await core.apply(queue("orders", max_bytes=1_000_000, overflow="reject-publish"))
    RecordingConsumer(core.hub, "orders")
    await core.publish("orders", *[bytes(50_000)] * 80)
    assert core.status("orders").ready < 20


async def test_prefetch_of_a_channel_counts_once_against_a_limit(core, peer):
    await core.apply(queue("orders", max_length=0, overflow="reject-publish"))
    await peer.call(Basic.Qos(0, 10, global_qos=True))
    for number in range(5):
        await peer.call(Basic.Consume(0, "orders", f"worker{number}"))
    assert (await core.publish("orders", *numbers(100))).count(CONFIRMED) == 10


async def test_limit_spares_a_requeued_message_that_its_channel_has_room_for(core, peer):
    await core.apply(queue("orders", max_length=0))
    await peer.call(Basic.Qos(0, 1, global_qos=True))
    await peer.call(Basic.Consume(0, "orders", "worker"))
    await core.publish("orders", b"x")
    await peer.receive()
    peer.send(Basic.Nack(1))
    assert (await peer.receive()).redelivered


async def test_zero_ttl_spares_large_messages_within_the_prefetch(core):
    await core.apply(queue("orders", ttl_ms=0))
    consumer = RecordingConsumer(core.hub, "orders", prefetch=100)
    await core.publish("orders", *[bytes(50_000)] * 80)
    assert len(await consumer.deliveries(80)) == 80
