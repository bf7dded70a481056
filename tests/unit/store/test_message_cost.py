"""A lone message takes few Python calls and one sync, with every protocol and queue option."""

import sys
from collections import Counter
from contextlib import contextmanager

import pytest
from pika.spec import Basic, Confirm

from support.store.amqp_peer import AmqpPeer
from support.store.broker import BrokerHarness
from support.store.hub import RecordingConsumer, RecordingPublisher, message, queue
from unit.store.mqtt.peers import QOS_1, connect

OPTIONS = {
    "plain": ({}, 0),
    "ttl": ({"ttl_ms": 3_600_000}, 15),
    "limits": ({"max_length": 1000, "max_bytes": 1 << 20, "overflow": "reject-publish"}, 25),
    "priorities": ({"max_priority": 10}, 55),
    "delivery limit": ({"delivery_limit": 20, "dead_letter_address": "dead"}, 10),
    "single active consumer": ({"single_active_consumer": True}, 0),
}
"""The settings of a queue, and the further calls that they may take."""


@contextmanager
def counted_calls():
    calls = Counter()

    def count(frame, event, _):
        if event == "call" and frame.f_globals.get("__name__", "").startswith("forebay."):
            calls[frame.f_code.co_qualname] += 1

    sys.setprofile(count)
    try:
        yield calls
    finally:
        sys.setprofile(None)


async def amqp(core):
    peer = await AmqpPeer(core).open()
    await peer.call(Confirm.Select())
    await peer.call(Basic.Consume(0, "orders", "worker"))

    async def round_trip(number):
        headers = {"id": f"task-{number}", "limits": [None, None], **{f"header-{n}": n for n in range(13)}}
        peer.publish(b"x", headers=headers, correlation_id=f"task-{number}", priority=3, expiration="3600000")
        assert {(await peer.receive()).NAME for _ in range(2)} == {"Basic.Ack", "Basic.Deliver"}
        peer.send(Basic.Ack(number))

    return round_trip


async def grpc(core):
    publisher = RecordingPublisher(core.hub, "shop")
    consumer = RecordingConsumer(core.hub, "orders")

    async def round_trip(number):
        publisher.send([message("orders", b"x", headers={"id": f"task-{number}"}, priority=3)])
        await publisher.outcomes(number)
        await consumer.deliveries(number)
        consumer.settle(number)

    return round_trip


async def mqtt(core):
    device = await connect(core, clean=True)
    consumer = RecordingConsumer(core.hub, "orders")

    async def round_trip(number):
        await device.publish(QOS_1, b"x")
        await consumer.deliveries(number)
        consumer.settle(number)

    return round_trip


@pytest.mark.parametrize(("settings", "extra_calls"), OPTIONS.values(), ids=OPTIONS)
@pytest.mark.parametrize(("protocol", "max_calls"), [(amqp, 250), (grpc, 280), (mqtt, 240)])
async def test_lone_message_takes_few_calls_and_one_sync(protocol, max_calls, settings, extra_calls):
    core = BrokerHarness()
    core.checked = False
    hub = await core.open(queue("orders", **settings))
    stats = hub._storage.wal.stats
    call_counts = []
    sync_counts = []
    try:
        round_trip = await protocol(core)
        await round_trip(1)
        for number in range(2, 22):
            syncs_before = stats.syncs
            with counted_calls() as calls:
                await round_trip(number)
            call_counts.append(calls.total())
            sync_counts.append(stats.syncs - syncs_before)
    finally:
        await core.close()
    # Timers add work to some round trips, depending on the machine's speed.
    assert min(sync_counts) == 1
    assert 0 < min(call_counts) <= max_calls + extra_calls, calls
