"""The shortcuts on a message's path change no result, and keep its cost low."""

import asyncio
import gc

import pytest
from pika.spec import Basic, Confirm, Queue, Tx

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.python_gc import collection_paused
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.amqp import unused_prefetch
from support.store.amqp_peer import AmqpPeer, encode_method, publish_frames


@pytest.mark.slow
@pytest.mark.parametrize("delivery_mode", [1, 2])
async def test_messages_leave_no_reference_cycles(peer, delivery_mode):
    messages = 100
    await peer.call(Confirm.Select())
    await peer.call(Basic.Consume(0, "orders", "worker"))
    with collection_paused():
        gc.collect(0)
        for tag in range(1, messages + 1):
            peer.publish(b"x", delivery_mode=delivery_mode)
            assert {(await peer.receive()).NAME for _ in range(2)} == {"Basic.Ack", "Basic.Deliver"}
            peer.send(Basic.Ack(tag))
        assert gc.collect(0) < messages


async def test_deliveries_from_several_queues_share_one_write(core, peer):
    await peer.call(Basic.Qos(0, 1))
    for name in "abc":
        await core.declare(name)
        await core.publish(name, b"first", b"second", exchange="")
        await peer.call(Basic.Consume(0, name, name))
        await peer.receive()
    before = peer.transport.writes
    peer.send(Basic.Ack(3, multiple=True))
    assert [(await peer.receive()).body for _ in range(3)] == [b"second"] * 3
    assert peer.transport.writes == before + 1


async def test_cached_route_of_one_user_does_not_authorize_another(core, peer):
    await core.session().declare_exchange(pb.Exchange(name="secret", type="fanout"))
    administrator = await AmqpPeer(core, UNRESTRICTED).open()
    for client, code in ((administrator, 312), (peer, 403)):
        client.publish(b"x", "", "secret", mandatory=True)
        assert (await client.receive()).reply_code == code


async def test_transaction_is_routed_at_its_commit(peer):
    await peer.call(Tx.Select())
    peer.publish(b"x", "", "amq.fanout")
    await peer.call(Queue.Bind(0, "orders", "amq.fanout"))
    await peer.call(Tx.Commit())
    assert await peer.bodies() == [b"x"]


@pytest.mark.slow
async def test_damaged_frames_have_the_same_effect_whole_and_byte_by_byte(core):
    message = b"".join(publish_frames(b"body", "none", mandatory=True, headers={"a": "b"}))

    async def replies(parts):
        client = await AmqpPeer(core).open()
        for part in parts:
            client.write(part)
        await asyncio.sleep(0)  # A method on channel 0 is handled by a task.
        client.transport.close()
        return bytes(client.transport.unread), list(client.client.refusals)

    for at in range(len(message)):
        for mask in (1, 0x80):
            data = message + message[:at] + bytes([message[at] ^ mask]) + message[at + 1 :] + message
            assert await replies([data]) == await replies(bytes([byte]) for byte in data)


@pytest.mark.parametrize("no_ack", [False, True])
async def test_transient_message_reaches_a_waiting_consumer_without_a_commit(core, peer, monkeypatch, no_ack):
    await peer.call(Basic.Consume(0, "orders", "worker", no_ack=no_ack))
    await core.hub.flush()
    with monkeypatch.context() as patch:
        patch.setattr(core.hub._committer._schedule, "request", lambda: None)
        peer.publish(b"x", delivery_mode=1)
        assert (await peer.receive()).body == b"x"
    counters = core.hub.queue("orders").counters
    assert (counters.published, counters.delivered, counters.acked) == (1, 1, no_ack)


@pytest.mark.quick("True")
@pytest.mark.parametrize("no_ack", [False, True])
async def test_transient_message_does_not_overtake_an_uncommitted_one(core, peer, no_ack):
    await peer.call(Basic.Consume(0, "orders", "worker", no_ack=no_ack))
    await core.hub.flush()
    peer.publish(b"first", delivery_mode=2)
    core.broker.publisher.flush()
    peer.publish(b"second", delivery_mode=1)
    assert [(await peer.receive()).body for _ in range(2)] == [b"first", b"second"]


async def test_last_ack_of_a_lost_connection_fetches_no_further_message(core, peer):
    worker = await AmqpPeer(core).open()
    await core.publish("orders", b"first", b"second", exchange="")
    await worker.call(Basic.Qos(0, 1))
    await worker.call(Basic.Consume(0, "orders", "worker"))
    await worker.receive()
    worker.transport.close()
    worker.send(Basic.Ack(1))
    await core.hub.flush()
    assert core.hub.queue("orders").counters.delivered == 1


async def test_replies_precede_the_deliveries_that_their_methods_cause(core, peer):
    await core.publish("orders", b"first", b"second", exchange="")
    await peer.call(Basic.Qos(0, 1, global_qos=True))
    await peer.call(Basic.Consume(0, "orders", "worker"))
    await peer.receive()
    for method, body in ((Basic.Recover(requeue=True), b"first"), (Basic.Qos(0, 2, global_qos=True), b"second")):
        assert f"{method.NAME}Ok" == (await peer.call(method)).NAME
        assert (await peer.receive()).body == body


@pytest.mark.parametrize("has_new_consumer", [False, True])
async def test_higher_prefetch_reaches_a_quorum_consumer_unless_a_new_one_takes_it(
    core, peer, monkeypatch, has_new_consumer
):
    monkeypatch.setattr(unused_prefetch, "WAIT_SECONDS", 1000 if has_new_consumer else 0)
    queue = await core.declare("tasks", {"x-queue-type": "quorum"})
    await core.publish("tasks", b"scheduled", b"next", exchange="")
    await peer.call(Basic.Qos(0, 1))
    await peer.call(Basic.Consume(0, "tasks", "worker"))
    await peer.receive()
    await peer.call(Basic.Qos(0, 2))
    if has_new_consumer:
        await peer.call(Basic.Consume(0, "orders", "other"))
        await peer.call(Basic.Qos(0, 3))
        assert queue.status().unacked == 1
        return
    assert (await peer.receive()).body == b"next"


async def test_transient_message_of_a_transaction_waits_for_the_persistent_one(core, peer):
    await core.declare("notices")
    await peer.call(Basic.Consume(0, "notices", "worker", no_ack=True))
    await peer.call(Tx.Select())
    peer.publish(b"order")
    peer.publish(b"notice", "notices", delivery_mode=1)
    ready_at_delivery = []
    write = peer.transport.write

    def observed_write(data):
        if b"notice" in data:
            ready_at_delivery.append(core.hub.queue("orders").ready_messages)
        write(data)

    peer.transport.write = observed_write
    peer.send(Tx.Commit())
    await core.until(lambda: ready_at_delivery)
    assert ready_at_delivery == [1]


@pytest.mark.slow
async def test_backlogs_of_two_queues_share_a_slow_connection(core, peer):
    transport = peer.transport
    write = transport.write

    def slow_write(data):
        write(data)
        transport.protocol.pause_writing()

    for name in "ab":
        await core.declare(name)
        await core.publish(name, *[bytes(100)] * 4000, exchange="")
    transport.write = slow_write
    peer.write(*(encode_method(Basic.Consume(0, name, f"tag-{name}", no_ack=True, nowait=True)) for name in "ab"))
    while transport.unread.count(b"tag-a") < 3000:
        await core.hub.flush()
        transport.protocol.resume_writing()
    assert transport.unread.count(b"tag-b") >= 2000
