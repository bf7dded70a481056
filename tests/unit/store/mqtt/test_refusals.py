"""What a refused message means for an MQTT 3.1.1 client, which cannot be told about it."""

import pytest

from forebay.common.errors import PermissionDeniedError
from forebay.store.mqtt.connections import refused
from forebay.store.mqtt.wire.fields import string, with_length
from forebay.store.mqtt.wire.packets import DUP, PUBACK, PUBLISH, PUBREC, RETAIN
from support.store.broker import FakeUser
from support.store.mqtt_limits import Device, bind_small_queue
from unit.store.mqtt.peers import FIRST, QOS_1, QOS_2, TOPIC, configure, connect, subscriber


@pytest.mark.quick(
    "forbidden-50-64", "a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/-52-80"
)
@pytest.mark.parametrize(("head", "reply"), [(QOS_1, PUBACK), (QOS_2, PUBREC)])
@pytest.mark.parametrize("topic", ["forbidden", "a/" * 40])
async def test_unacceptable_message_is_acknowledged_dropped_and_counted(core, head, reply, topic):
    configure(core, drop_refused_messages=True)
    peer = await connect(core, user=Device())
    peer.send(PUBLISH, string(topic))
    assert await peer.publish(head, b"x", topic) == (reply, FIRST)
    await peer.publish(QOS_1, b"next")
    assert await core.contents("orders") == [b"next"]
    assert core.mqtt.context.drops["refused"] == len(peer.client.refusals) == 2


@pytest.mark.parametrize("step", [1, 700, 10_000])
async def test_oversized_packet_is_skipped_as_it_arrives(core, monkeypatch, step):
    monkeypatch.setattr(core.broker, "size_problem", lambda size: "too large" * (size > 1000))
    configure(core, drop_refused_messages=True)
    peer = await connect(core)
    payloads = {1: b"before", 2: bytes(2000), 3: b"after"}
    data = b"".join(bytes([QOS_1]) + with_length(TOPIC + key.to_bytes(2) + each) for key, each in payloads.items())
    for start in range(0, len(data), step):
        peer.transport.protocol.data_received(data[start : start + step])
    assert [await peer.receive() for _ in payloads] == [(PUBACK, key.to_bytes(2)) for key in payloads]
    assert await core.contents("orders") == [b"before", b"after"]


async def test_message_is_not_dropped_while_its_user_is_being_replaced(core):
    configure(core, drop_refused_messages=True)
    peer = await connect(core, user=Device())
    peer.client.is_current = False
    peer.send(QOS_1, string("forbidden") + FIRST)
    await core.until(peer.transport.is_closing)
    assert not peer.transport.unread


async def test_message_is_not_acknowledged_if_the_previous_one_has_filled_the_queue(core):
    await bind_small_queue(core, max_length=1, overflow="reject-publish")
    peer = await connect(core)
    await peer.publish(QOS_1, b"1")
    peer.send(QOS_1, TOPIC + FIRST + b"2")
    await core.until(lambda: peer.client.refusals)
    assert (peer.transport.unread, await core.contents("orders")) == (b"", [b"1"])
    await core.hub.queue("small").purge()
    assert (await peer.receive(), await core.contents("orders")) == ((PUBACK, FIRST), [b"1", b"2"])


async def test_message_that_can_never_fit_one_queue_reaches_the_others(core):
    configure(core, drop_refused_messages=True)
    await bind_small_queue(core, max_length_bytes=10, overflow="reject-publish")
    assert await (await connect(core)).publish(QOS_1, bytes(50)) == (PUBACK, FIRST)
    assert await core.contents("orders") == [bytes(50)]


@pytest.mark.parametrize("head", [QOS_1, QOS_2])
async def test_resends_to_a_full_queue_that_dead_letters_do_not_multiply_in_others(core, head):
    configure(core, drop_refused_messages=True)
    await bind_small_queue(core, max_length=1, overflow="reject-publish-dlx", dead_letter_exchange="")
    await core.publish("orders", b"first")
    for _ in range(3):
        peer = await connect(core, clean=True)
        peer.send(head | DUP, TOPIC + FIRST + b"x")
        peer.send(QOS_1, string("elsewhere") + b"\0\2")
        assert await peer.receive() == (PUBACK, b"\0\2")
        await core.until(peer.transport.is_closing)
    await core.hub.queue("small").purge()
    await (await connect(core, clean=True)).publish(head | DUP, b"x")
    assert (await core.contents("orders"), await core.contents("small")) == ([b"first", b"x"], [b"x"])


async def test_client_cannot_publish_presence_events(core):
    configure(core, publish_presence=True, drop_refused_messages=True)
    peer = await connect(core)
    await peer.publish(QOS_1, b"forged", "$presence/other")
    assert peer.client.refusals == ["ACCESS_DENIED"]


@pytest.mark.quick("forbidden-52-80")
@pytest.mark.parametrize(("head", "reply"), [(QOS_1, PUBACK), (QOS_2, PUBREC)])
@pytest.mark.parametrize("topic", ["forbidden", "a/#"])
async def test_unacceptable_message_is_kept_and_acknowledged_in_its_turn(core, head, reply, topic):
    peer = await connect(core, user=Device())
    peer.send(QOS_1, TOPIC + b"\0\1before")
    peer.send(head, string(topic) + b"\0\2kept")
    peer.send(QOS_1, TOPIC + b"\0\3after")
    assert [await peer.receive() for _ in range(3)] == [(PUBACK, b"\0\1"), (reply, b"\0\2"), (PUBACK, b"\0\3")]
    assert not core.mqtt.context.drops["refused"]
    await core.restart(clean=False)
    assert (await core.contents("orders"), await core.contents("amq.mqtt.refused")) == (
        [b"before", b"after"],
        [b"kept"],
    )


@pytest.mark.slow
async def test_kept_messages_of_the_largest_sender_give_way_first(core):
    for name, bodies in ("oven", [b"hot"]), ("camera", [b"1", b"2", b"3"]):
        peer = await connect(core, name, user=Device())
        for body in bodies:
            await peer.publish(QOS_1, body, "forbidden")
    await core.mqtt.refused.free("/", lambda: 1)
    assert await core.contents("amq.mqtt.refused") == [b"hot", b"2", b"3"]


async def test_size_limit_of_the_kept_messages_counts_their_topics(core, monkeypatch):
    monkeypatch.setattr(refused, "MAX_BYTES", 25_000)
    peer = await connect(core, user=Device())
    for body in b"1", b"2", b"3":
        await peer.publish(QOS_1, body, "a" * 10_000)
    assert await core.contents("amq.mqtt.refused") == [b"2", b"3"]


async def test_kept_message_needs_the_permission_to_read_its_queue(core):
    class TopicReader(FakeUser):
        def may(self, permission, resource):
            return resource == "amq.topic"

    await (await connect(core, user=Device())).publish(QOS_1, b"kept", "forbidden")
    with pytest.raises(PermissionDeniedError):
        core.session(TopicReader()).inspect("amq.mqtt.refused")


async def test_message_that_cannot_be_kept_is_not_acknowledged(core):
    core.broker.queues.reserved = {"amq.mqtt.refused"}
    peer = await connect(core, user=Device())
    peer.send(QOS_1, string("forbidden") + FIRST)
    await core.until(peer.transport.is_closing)
    assert not peer.transport.unread


async def test_message_with_qos_0_that_cannot_be_retained_is_still_delivered(core):
    configure(core, max_retained_bytes=10)
    watcher = await subscriber(core, 0, "watcher", "status")
    peer = await connect(core)
    peer.send(PUBLISH | RETAIN, string("status") + b"online")
    assert await watcher.payloads(1) == [b"online"]
    await peer.assert_idle()
    assert (peer.client.refusals, core.mqtt.sessions.dispatcher.retained.count) == (["TOO_MANY_RETAINED"], 0)
