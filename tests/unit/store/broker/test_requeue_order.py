"""Where a requeued message goes, and that a failing job does not stop a quorum queue without a delivery limit."""

from dataclasses import replace

import pytest
from pika.spec import Basic, Channel, Queue

from forebay.store.queueing.spec import FRONT_REDELIVERIES
from support.store.amqp_peer import AmqpPeer
from support.store.hub import REQUEUE, RecordingConsumer

QUORUM = {"x-queue-type": "quorum"}
UNLIMITED = QUORUM | {"x-delivery-limit": -1}
ATTEMPTS = FRONT_REDELIVERIES + 5


async def start(core, arguments):
    await core.declare("jobs", arguments)
    await core.publish("jobs", b"X", b"a", b"b", exchange="")
    return await AmqpPeer(core).open()


async def requeue_first(peer):
    peer.send(Basic.Reject((await peer.call(Basic.Get(0, "jobs"))).delivery_tag, requeue=True))
    await peer.call(Queue.Declare(0, "jobs", passive=True))


async def consume_and_fail(peer, count, **options):
    """Return the bodies of the first deliveries to a consumer that always requeues X."""
    await peer.call(Basic.Qos(prefetch_count=1))
    await peer.call(Basic.Consume(0, "jobs", **options))
    received = ""
    for _ in range(count):
        delivery = await peer.receive()
        received += delivery.body.decode()
        tag = delivery.delivery_tag
        peer.send(Basic.Reject(tag, requeue=True) if delivery.body == b"X" else Basic.Ack(tag))
    return received


@pytest.mark.quick("arguments0-XabX")
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (UNLIMITED, "XabX"),
        (UNLIMITED | {"x-single-active-consumer": True}, "X" * ATTEMPTS),
        (QUORUM, "X" * (FRONT_REDELIVERIES + 1) + "abX"),
        (QUORUM | {"x-single-active-consumer": True}, "X" * ATTEMPTS),
        (QUORUM | {"x-delivery-limit": 2**31 - 1}, "X" * ATTEMPTS),
        (QUORUM | {"x-delivery-limit": 1}, "XXab"),
        ({}, "X" * ATTEMPTS),
    ],
)
async def test_order_in_which_a_consumer_gets_a_failing_job_and_the_others(core, arguments, expected):
    peer = await start(core, arguments)
    assert await consume_and_fail(peer, len(expected)) == expected


@pytest.mark.parametrize("arguments", [QUORUM, UNLIMITED])
async def test_exclusive_consumer_keeps_the_order(core, arguments):
    assert await consume_and_fail(await start(core, arguments), ATTEMPTS, exclusive=True) == "X" * ATTEMPTS


async def test_exclusive_consumer_first_gets_a_message_that_was_at_the_back(core):
    peer = await start(core, UNLIMITED)
    await requeue_first(peer)
    assert await consume_and_fail(peer, 1, exclusive=True) == "X"


async def test_exclusive_consumers_that_end_keep_the_order(core):
    peer = await start(core, QUORUM)
    for _ in range(ATTEMPTS):
        await peer.call(Basic.Qos(prefetch_count=1))
        await peer.call(Basic.Consume(0, "jobs", exclusive=True))
        assert (await peer.receive()).body == b"X"
        await peer.call(Channel.Close(200, "", 0, 0))
        await peer.call(Channel.Open())
    assert await peer.bodies("jobs") == [b"X", b"a", b"b"]


@pytest.mark.quick("no request")
@pytest.mark.parametrize(
    ("options", "second"),
    [({"backoff": False}, b"X"), ({"exclusive": True}, b"X"), ({}, b"a")],
    ids=["strict order", "exclusive", "no request"],
)
async def test_grpc_consumer_keeps_the_order_on_request(core, options, second):
    await start(core, UNLIMITED)
    consumer = RecordingConsumer(core.hub, "jobs", prefetch=1, **options)
    await consumer.deliveries(1)
    consumer.settle(1, 1, REQUEUE)
    assert await consumer.bodies(2) == [b"X", second]


async def test_message_at_the_back_is_counted_and_precedes_later_ones_in_a_batch(core):
    peer = await start(core, UNLIMITED)
    await requeue_first(peer)
    await core.publish("jobs", b"c", exchange="")
    assert (await peer.call(Queue.Declare(0, "jobs", passive=True))).message_count == 4
    await peer.call(Basic.Consume(0, "jobs"))
    assert [(await peer.receive()).body for _ in range(4)] == [b"a", b"b", b"X", b"c"]


async def test_status_counts_a_message_at_the_back_as_ready(core):
    peer = await start(core, UNLIMITED)
    queue = core.hub.queue("jobs")
    size = queue.status().ready_bytes
    await requeue_first(peer)
    status = queue.status()
    assert (status.ready, status.delayed, status.unacked, status.messages) == (3, 0, 0, 3)
    assert (status.ready_bytes, queue.ready_bytes, status.unacked_bytes) == (size, size, 0)


async def test_purge_removes_a_message_at_the_back(core):
    peer = await start(core, UNLIMITED)
    await requeue_first(peer)
    assert (await peer.call(Queue.Purge(0, "jobs"))).message_count == 3


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["memory", "ordering key", "gRPC Get"])
async def test_message_leaves_the_back_if_no_deliveries_would_bring_its_turn(core, cause):
    await requeue_first(await start(core, UNLIMITED))
    queue = core.hub.queue("jobs")
    assert queue.live.core.back.count == 1
    if cause == "memory":
        queue.live.dispatcher.limit(True)
    elif cause == "ordering key":
        queue.change(replace(queue.spec, ordering_key="address"))
    else:
        await queue.get(2, 0)
    assert queue.live.core.back.count == 0


@pytest.mark.quick("limit1")
@pytest.mark.parametrize("limit", [{"x-max-length": 3}, {"x-max-length-bytes": 3}])
async def test_message_at_the_back_keeps_its_place_in_a_queue_that_refuses_publishers(core, limit):
    peer = await start(core, UNLIMITED | limit | {"x-overflow": "reject-publish"})
    await requeue_first(peer)
    await core.publish("jobs", b"c", exchange="")
    assert await peer.bodies("jobs") == [b"a", b"b", b"X"]
    await core.publish("jobs", b"d", b"e", b"f", exchange="")
    assert await peer.bodies("jobs") == [b"d", b"e", b"f"]


@pytest.mark.quick("True-limit1")
@pytest.mark.parametrize("limit", [{"x-max-length": 3}, {"x-max-length-bytes": 3}])
@pytest.mark.parametrize("is_requeued_first", [True, False])
async def test_message_at_the_back_is_dropped_first_at_the_length_limit(core, limit, is_requeued_first):
    peer = await start(core, UNLIMITED | limit)
    delivery = await peer.call(Basic.Get(0, "jobs"))
    if not is_requeued_first:
        await core.publish("jobs", b"c", exchange="")
    peer.send(Basic.Reject(delivery.delivery_tag, requeue=True))
    await peer.call(Queue.Declare(0, "jobs", passive=True))
    if is_requeued_first:
        assert core.hub.queue("jobs").live.core.back.count == 1
        await core.publish("jobs", b"c", exchange="")
    await core.hub.flush()
    assert core.hub.queue("jobs").ready_messages == 3
    assert await peer.bodies("jobs") == [b"a", b"b", b"c"]


async def test_deletion_counts_a_message_at_the_back(core):
    peer = await start(core, UNLIMITED)
    await requeue_first(peer)
    assert (await peer.call(Queue.Delete(0, "jobs"))).message_count == 3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (QUORUM, "X" * (FRONT_REDELIVERIES + 1) + "abX"),
        (QUORUM | {"x-single-active-consumer": True}, "X" * ATTEMPTS),
        (UNLIMITED, "X" * ATTEMPTS),
    ],
)
async def test_order_in_which_consumers_get_a_job_that_ends_them_and_the_others(core, arguments, expected):
    peer = await start(core, arguments)
    received = ""
    for _ in expected:
        delivery = await peer.call(Basic.Get(0, "jobs"))
        received += delivery.body.decode()
        if delivery.body != b"X":
            peer.send(Basic.Ack(delivery.delivery_tag))
        await peer.call(Channel.Close(200, "", 0, 0))
        await peer.call(Channel.Open())
    assert received == expected
