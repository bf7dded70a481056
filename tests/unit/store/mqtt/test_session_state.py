"""The outbox, QoS 2 receipts, retained messages and wills of MQTT clients, and their recovery."""

import asyncio

import pytest

from forebay.api.v1alpha1 import MqttSettings
from forebay.store.mqtt.sessions.receipts import Receipts
from forebay.store.mqtt.wire import packets
from forebay.store.mqtt.wire.packets import DUP, PUBACK, PUBCOMP, PUBREC, PUBREL, RETAIN
from support.store.hub import restart_quickly
from unit.store.mqtt.peers import FIRST, QOS_1, QOS_2, TOPIC, connect, limited_subscriber, subscriber


@pytest.mark.slow
@pytest.mark.parametrize("clean", [True, False])
async def test_offline_session_gets_its_messages_in_order_after_a_restart(core, clean):
    await core.publish("orders", b"too early")
    (await subscriber(core)).send(packets.DISCONNECT)
    await core.publish("orders", b"1", b"2")
    await core.restart(clean=clean)
    peer = await connect(core)
    assert peer.resumed
    assert await peer.payloads(2) == [b"1", b"2"]


async def test_only_unacknowledged_messages_are_repeated_with_their_identifiers(core):
    peer = await subscriber(core)
    await core.publish("orders", b"1", b"2")
    await peer.payloads(2)
    peer.send(PUBACK, FIRST)
    await core.restart(clean=True)
    assert await (await connect(core)).receive() == (QOS_1 | DUP, TOPIC + b"\0\2" + b"2")


async def test_full_outbox_drops_and_counts_its_oldest_messages(core):
    core.mqtt.context.settings = MqttSettings().model_copy(update={"max_session_messages": 2})
    (await subscriber(core)).send(packets.DISCONNECT)
    await core.publish("orders", b"1", b"2", b"3")
    await core.until(lambda: core.mqtt.context.drops["session-limit"] == 1)
    assert await (await connect(core)).payloads(2) == [b"2", b"3"]


async def test_broadcast_is_stored_once_until_the_last_acknowledgement(core):
    peers = [await subscriber(core, name=name) for name in "ab"]
    await core.publish("orders", b"x")
    for peer, left in zip(peers, (1, 0), strict=True):
        await peer.payloads(1)
        peer.send(PUBACK, FIRST)
        core.mqtt.sessions.dispatcher.save_all()
        assert core.broker.mqtt_log.process.inspect().messages == left


async def test_clean_start_ends_the_old_connection_and_removes_its_records(core):
    old = await subscriber(core)
    await old.publish(QOS_2, b"x")
    assert not (await connect(core, clean=True)).resumed
    assert old.transport.is_closing()
    assert core.broker.mqtt_state.values == {}


@pytest.mark.slow
async def test_qos_2_delivery_resumes_at_each_step_after_a_power_loss(core):
    peer = await subscriber(core, qos=2)
    await core.publish("orders", b"x")
    assert await peer.receive() == (QOS_2, TOPIC + FIRST + b"x")
    await core.restart(clean=False)
    peer = await connect(core)
    assert await peer.receive() == (QOS_2 | DUP, TOPIC + FIRST + b"x")
    assert await peer.call(PUBREC, FIRST) == (PUBREL, FIRST)
    await core.restart(clean=False)
    assert await (await connect(core)).receive() == (PUBREL, FIRST)


async def test_qos_2_identifier_names_one_message_until_its_release(core):
    assert await (await connect(core)).publish(QOS_2, b"x") == (PUBREC, FIRST)
    await core.restart(clean=False)
    peer = await connect(core)
    assert await peer.publish(QOS_2 | DUP, b"x") == (PUBREC, FIRST)
    assert await core.contents("orders") == [b"x"]
    assert await peer.call(PUBREL, FIRST) == (PUBCOMP, FIRST)
    await core.restart(clean=False)
    await (await connect(core)).publish(QOS_2, b"x")
    assert await core.contents("orders") == [b"x", b"x"]


@pytest.mark.slow
@pytest.mark.parametrize("step", ["publish", "_finish"])
async def test_interrupted_qos_2_message_is_stored_exactly_once(core, monkeypatch, step):
    peer = await connect(core)
    with monkeypatch.context() as patch:
        reached = []
        patch.setattr(Receipts, step, lambda *_: reached.append(step))
        peer.send(QOS_2, TOPIC + FIRST + b"x")
        await core.until(lambda: reached)
    await core.restart(clean=False)
    assert await (await connect(core)).publish(QOS_2 | DUP, b"x") == (PUBREC, FIRST)
    assert await core.contents("orders") == [b"x"]


@pytest.mark.slow
async def test_reused_identifier_with_another_payload_is_a_new_message(core):
    for payload in (b"1", b"2"):
        await (await connect(core)).publish(QOS_2, payload)
    assert await core.contents("orders") == [b"1", b"2"]


@pytest.mark.quick("-live")
@pytest.mark.parametrize(("last", "expected"), [(b"new", b"new"), (b"", b"live")])
async def test_last_change_of_a_retained_message_survives_a_power_loss(core, last, expected):
    peer = await connect(core)
    for payload in (b"old", last):
        await peer.publish(QOS_1 | RETAIN, payload)
    await core.restart(clean=False)
    peer = await subscriber(core)
    await core.publish("orders", b"live")
    assert await peer.payloads(1) == [expected]


async def test_will_is_published_only_without_a_disconnect_packet(core):
    (await connect(core, "a", will=b"polite")).send(packets.DISCONNECT)
    (await connect(core, "b", will=b"lost")).transport.close()
    await core.until(lambda: core.status("orders").ready)
    assert await core.contents("orders") == [b"lost"]


async def test_session_recovers_from_a_crash_of_the_message_log(core, monkeypatch):
    restart_quickly(monkeypatch)
    peer = await subscriber(core)
    await core.publish("orders", b"x")
    await peer.payloads(1)
    core.broker.mqtt_log.process.live.crash(RuntimeError("injected"))
    await core.until(peer.transport.is_closing)
    assert await (await connect(core)).payloads(1) == [b"x"]


async def test_consecutive_messages_on_one_topic_are_stored_whatever_their_size(core):
    peer = await connect(core)
    payloads = [b"x" * size for size in (5, 5, 0, 117, 118, 119, 979, 980)]
    for payload in payloads:
        assert await peer.publish(QOS_1, payload) == (PUBACK, FIRST)
    await peer.publish(QOS_1, b"elsewhere", "offers")
    peer.send(QOS_1, TOPIC + b"\0\0")
    await core.until(peer.transport.is_closing)
    assert await core.contents("orders") == payloads


@pytest.mark.quick("2-112")
@pytest.mark.parametrize(("qos", "answer"), [(1, packets.PUBREC), (2, packets.PUBACK), (2, packets.PUBCOMP)])
async def test_answer_of_the_wrong_kind_does_not_acknowledge_a_delivery(core, qos, answer):
    device = await subscriber(core, qos)
    await (await connect(core, "sender")).publish(QOS_2, b"job")
    _, body = await device.receive()
    device.send(answer, body[len(TOPIC) :][:2])
    await device.assert_idle()
    assert await (await connect(core)).payloads(1) == [b"job"]


async def test_assigned_message_survives_a_connection_that_ends_before_it_is_sent(core):
    device, sender = await subscriber(core, 2), await connect(core, "sender")
    device.transport.protocol.pause_writing()
    await sender.publish(QOS_2, b"job")
    await sender.assert_idle()
    device.transport.protocol.resume_writing()
    await asyncio.sleep(0)  # It is assigned now, and waits for the commit of its packet identifier.
    device.transport.close()
    assert await (await connect(core)).payloads(1) == [b"job"]
    assert not +core.mqtt.context.drops


@pytest.mark.quick("0")
@pytest.mark.parametrize("qos", [0, 1, 2])
async def test_oversized_message_is_counted_and_removed_and_the_next_one_is_delivered(core, qos):
    device, sender = await limited_subscriber(core, qos), await connect(core, "sender")
    await sender.publish(QOS_2 if qos == 2 else QOS_1, bytes(100))
    await core.publish("orders", b"next")
    assert (await device.receive())[1].endswith(b"next")
    assert await (await connect(core)).payloads(min(qos, 1)) == [b"next"][:qos]
    assert core.mqtt.context.drops["too-large"] == 1


async def test_pubrec_with_an_error_ends_the_delivery_without_pubrel(core):
    device = await limited_subscriber(core, 2)
    await (await connect(core, "sender")).publish(QOS_2, b"refused")
    await core.publish("orders", b"next")
    assert (await device.receive())[1].endswith(b"refused")
    assert (await device.call(PUBREC, FIRST + b"\x80"))[1].endswith(b"next")
    assert await (await connect(core)).payloads(1) == [b"next"]
