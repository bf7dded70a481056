"""An MQTT 3 publisher waits for a full queue: connected, in order, and without duplicates."""

from dataclasses import replace

import pytest

from forebay.store.mqtt.connections import connection
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import DISCONNECT, PINGREQ, PINGRESP, PUBACK, PUBLISH, PUBREC
from forebay.store.queueing.publishing.topology import Binding
from support.store.mqtt_limits import ShopUser, bind_small_queue
from unit.store.mqtt.peers import FIRST, QOS_1, QOS_2, TOPIC, connect, subscriber

LARGE = [bytes([number]) * 10_000 for number in range(20)]


@pytest.fixture(autouse=True)
async def full_queue(core, monkeypatch):
    """The queues `orders` and `small` get the topic `orders`, and `small` is full. Only `other` gets `other`."""
    monkeypatch.setattr(connection, "FIRST_RETRY_SECONDS", 0.001)
    monkeypatch.setattr(connection, "MAX_RETRY_SECONDS", 0.005)
    await bind_small_queue(core, max_length=1, overflow="reject-publish")
    await core.declare("other")
    core.broker.topology.bind(Binding("amq.topic", "other", "other"))
    await core.publish("orders", b"first")


async def attempts(core, count=2):
    counters = core.hub.queue("small").counters
    target = counters.refused + count
    await core.until(lambda: counters.refused >= target)


def send_all(peer, payloads, head=QOS_1, topic=TOPIC, first=1):
    for number, payload in enumerate(payloads, first):
        peer.send(head, topic + number.to_bytes(2) + payload)


def lift_limit(core):
    small = core.hub.queue("small")
    small.change(replace(small.spec, max_length=None))


@pytest.mark.parametrize(("head", "reply"), [(QOS_1, PUBACK), (QOS_2, PUBREC)])
@pytest.mark.parametrize("clean", [True, False])
async def test_later_messages_wait_behind_the_refused_one_while_other_clients_continue(core, head, reply, clean):
    core.broker.set_hosts(["shop"])
    live = await subscriber(core, name="live", pattern="#")
    device = await connect(core, clean=clean, will=b"offline")
    send_all(device, [b"1", b"2"], head)
    send_all(device, [b"3"], head, string("other"), first=3)
    await attempts(core, 4)
    # With QoS 2, this one takes a higher number than the waiting messages, from the same sequence.
    assert await (await connect(core, "neighbor")).publish(head, b"bystander", "other") == (reply, FIRST)
    assert await (await connect(core, user=ShopUser())).publish(head, b"tenant") == (reply, FIRST)
    assert (device.transport.unread, await core.contents("orders")) == (b"", [b"first"])
    lift_limit(core)
    assert [await device.receive() for _ in range(3)] == [(reply, number.to_bytes(2)) for number in (1, 2, 3)]
    assert await core.contents("orders") == await core.contents("small") == [b"first", b"1", b"2"]
    assert await core.contents("other") == [b"bystander", b"3"]
    assert await live.payloads(4) == [b"bystander", b"1", b"2", b"3"]
    await live.assert_idle()
    assert not device.transport.is_closing()


async def test_message_that_arrives_before_the_refusal_is_reported_does_not_overtake(core):
    device = await connect(core)
    send_all(device, [b"1"])
    core.broker.publisher.flush()
    send_all(device, [b"2"], topic=string("other"), first=2)
    await attempts(core)
    assert await core.contents("other") == []


async def test_each_message_enters_once_as_room_appears_for_one_at_a_time(core):
    device = await connect(core)
    await device.publish(QOS_1, b"0", "other")
    send_all(device, [b"1", b"2", b"3"])
    taken = []
    for number in 1, 2, 3:
        await attempts(core)
        taken += [each.message.body for each in (await core.hub.queue("small").get(1)).deliveries]
        assert await device.receive() == (PUBACK, number.to_bytes(2))
    assert taken + await core.contents("small") == await core.contents("orders") == [b"first", b"1", b"2", b"3"]


async def test_device_with_large_messages_in_flight_is_heard_and_can_acknowledge(core):
    device = await subscriber(core, pattern="commands")
    await core.publish("commands", b"on")
    send_all(device, LARGE)
    await attempts(core, 22)
    assert await device.payloads(1, acknowledge=True) == [b"on"]
    assert await device.call(PINGREQ) == (PINGRESP, b"")
    assert (device.transport.reading, core.mqtt.sessions.dispatcher.log.in_flight) == (True, 0)
    lift_limit(core)
    assert [await device.receive() for _ in LARGE] == [(PUBACK, number.to_bytes(2)) for number in range(1, 21)]
    assert (await core.contents("orders"), core.mqtt.read_ahead) == ([b"first", *LARGE], 0)


async def test_device_that_is_no_longer_read_outlasts_its_keep_alive(core):
    core.hub.memory.shares = replace(core.broker.shares, deliveries=200_000)
    device = await connect(core, keep_alive=2, will=b"offline")
    send_all(device, LARGE)
    await attempts(core, 22)
    assert not device.transport.reading
    for second in range(60):
        device.transport.protocol.tick(second)
    assert device.transport.unread.count(PINGRESP) > 20
    assert not device.transport.is_closing()
    device.transport.close()
    await core.until(lambda: not core.mqtt.read_ahead)


async def test_waiting_devices_share_one_limit_for_reading_ahead(core):
    core.hub.memory.shares = replace(core.broker.shares, deliveries=500_000)
    for name, is_read in ("first", True), ("second", False):
        device = await connect(core, name)
        send_all(device, LARGE)
        await attempts(core, 22)
        assert device.transport.reading == is_read


async def test_device_that_leaves_while_it_waits_is_not_acknowledged_and_nothing_overtakes(core):
    device = await connect(core, will=b"offline")
    send_all(device, [b"1"])
    await attempts(core)
    send_all(device, [b"2"], topic=string("other"), first=2)
    device.send(PUBLISH, string("other") + b"with QoS 0")
    device.send(DISCONNECT)
    device.transport.close()
    await (await connect(core, "neighbor")).publish(QOS_1, b"bystander", "other")
    assert (await core.contents("orders"), await core.contents("other")) == ([b"first"], [b"bystander"])
    assert not device.transport.unread


async def test_message_that_can_never_fit_one_queue_still_waits_for_another(core):
    await core.declare("tiny", {"x-max-length-bytes": 10, "x-overflow": "reject-publish"})
    core.broker.topology.bind(Binding("amq.topic", "tiny", "orders"))
    device = await connect(core)
    send_all(device, [bytes(50)])
    await attempts(core)
    lift_limit(core)
    assert await device.receive() == (PUBACK, FIRST)
    assert await core.contents("orders") == await core.contents("small") == [b"first", bytes(50)]
