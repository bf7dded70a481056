"""Messages with QoS 0 pass a full window, but never an earlier message of their topic."""

import pytest

from forebay.store.mqtt.backlogs.message_log import MessageLog
from forebay.store.mqtt.connections import overtaking
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import DISCONNECT, PUBACK, PUBLISH, RETAIN
from support.common.fake_clock import settle
from unit.store.mqtt.peers import QOS_1, configure, connect, subscriber


@pytest.fixture
async def sender(core):
    configure(core, max_inflight_messages=1)
    return await connect(core, "sender", clean=True)


async def publish(sender, *names, flags=0):
    """Publish to the topic `t/a` with QoS 1 for a name such as `A1`, and with QoS 0 for `a1`."""
    for name in names:
        topic = f"t/{name[0].lower()}"
        if name.isupper():
            await sender.publish(QOS_1 | flags, name.encode(), topic)
        else:
            sender.send(PUBLISH | flags, string(topic) + name.encode())
    await sender.assert_idle()


async def expect(peer, *names):
    """Assert that exactly these messages arrive, and return the packet identifier of the one with QoS 1."""
    packet_id = b""
    for name in names:
        head, body = await peer.receive()
        assert (head & 0xF0, body[-2:].decode()) == (PUBLISH, name)
        packet_id = body[-4:-2] if name.isupper() else packet_id
    await settle()
    await peer.assert_idle()
    return packet_id


@pytest.mark.parametrize("patterns", [["t/#"], ["t/a", "t/b", "t/c"], ["t/+", "t/a"]])
async def test_qos_0_overtakes_only_other_topics(core, sender, patterns):
    worker = await connect(core)
    for pattern in patterns:
        await worker.subscribe(1, pattern)
    await publish(sender, "A1", "A2", "a3", "B1", "b2", "c1", "a4", "C2", "c3")
    worker.send(PUBACK, await expect(worker, "A1", "c1"))
    worker.send(PUBACK, await expect(worker, "A2", "a3", "a4"))
    worker.send(PUBACK, await expect(worker, "B1", "b2"))
    await expect(worker, "C2", "c3")


async def test_order_is_kept_while_the_window_has_room(core, sender):
    configure(core, max_inflight_messages=10)
    worker = await subscriber(core, pattern="t/#")
    await publish(sender, "A1", "b1", "A2", "c1")
    await expect(worker, "A1", "b1", "A2", "c1")


@pytest.mark.quick("False")
@pytest.mark.parametrize("cached", [True, False])
async def test_topics_of_a_restored_backlog_are_read_from_disk(core, sender, monkeypatch, cached):
    monkeypatch.setattr(overtaking, "NAMING_BATCH", 2)
    (await subscriber(core, pattern="t/#")).send(DISCONNECT)
    await publish(sender, "A1", "B1", "A2", "A3", "A4")
    with monkeypatch.context() as patch:
        patch.setattr(MessageLog, "_keep", MessageLog._keep if cached else lambda *_: None)
        await core.restart(clean=True)
    configure(core, max_inflight_messages=1)
    worker = await connect(core)
    log = core.mqtt.sessions.dispatcher.log
    packet_id = await expect(worker, "A1")
    await publish(await connect(core, "sender", clean=True), "b2", "c1")
    await expect(worker, "c1")
    for names in ("B1", "b2"), ("A2",), ("A3",), ("A4",):
        worker.send(PUBACK, packet_id)
        packet_id = await expect(worker, *names)
    worker.send(PUBACK, packet_id)
    await core.until(lambda: log.count == 0)


async def test_qos_0_overtakes_repeated_messages_that_exceed_a_smaller_window(core, sender):
    configure(core, max_inflight_messages=2)
    worker = await subscriber(core, pattern="t/#")
    await publish(sender, "A1", "B1")
    await expect(worker, "A1", "B1")
    configure(core, max_inflight_messages=1)
    worker = await connect(core)
    await publish(sender, "b2", "c1")
    worker.send(PUBACK, await expect(worker, "A1", "c1"))
    await expect(worker, "B1", "b2")


async def test_qos_0_follows_the_retained_message_of_its_topic(core, sender):
    await publish(sender, "c1", "A1", "B1", flags=RETAIN)
    worker = await subscriber(core, pattern="t/#")
    await publish(sender, "b2", "c2")
    worker.send(PUBACK, await expect(worker, "c1", "A1", "c2"))
    await expect(worker, "B1", "b2")


async def test_qos_0_keeps_its_order_if_the_retained_message_that_it_awaits_is_replaced(core, sender):
    await publish(sender, "A1", "C1", "B1", flags=RETAIN)
    worker = await subscriber(core, pattern="t/#")
    await publish(sender, "b2")
    packet_id = await expect(worker, "A1")
    await publish(sender, "b3", flags=RETAIN)
    await expect(worker)
    worker.send(PUBACK, packet_id)
    await expect(worker, "C1", "b2", "b3")


async def test_new_subscription_gets_its_retained_qos_0_message(core, sender):
    await publish(sender, "b1", flags=RETAIN)
    worker = await subscriber(core, pattern="t/a")
    await publish(sender, "A1", "A2")
    await expect(worker, "A1")
    await worker.subscribe(1, "t/b")
    await expect(worker, "b1")


@pytest.mark.slow
async def test_shared_subscription_gets_qos_0_while_the_window_is_full(core, sender):
    worker = await subscriber(core, pattern="t/a")
    await worker.subscribe(1, "$share/g/t/b")
    await publish(sender, "A1")
    await expect(worker, "A1")
    await publish(sender, "b1")
    await expect(worker, "b1")


async def test_qos_0_passes_a_window_that_a_shared_subscription_has_filled(core, sender):
    worker = await subscriber(core, pattern="$share/g/t/a")
    for topic in "t/b", "t/c":
        await worker.subscribe(1, topic)
    await publish(sender, "A1")
    packet_id = await expect(worker, "A1")
    await publish(sender, "B1", "b2", "c1")
    await expect(worker, "c1")
    worker.send(PUBACK, packet_id)
    await expect(worker, "B1", "b2")


async def test_trimmed_message_is_no_longer_held_back(core, sender):
    worker = await subscriber(core, pattern="t/#")
    await publish(sender, "A1", "A2", "a3", "a4")
    packet_id = await expect(worker, "A1")
    (session,) = (each for each in core.mqtt.sessions.dispatcher._sessions if each.subscriptions)
    assert session.outbox.trim((2, 1 << 20), (2, 1 << 20)) == 1
    await publish(sender, "b1")
    await expect(worker, "b1")
    worker.send(PUBACK, packet_id)
    await expect(worker, "A2", "a4")
