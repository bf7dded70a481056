"""Queues that name MQTT topics, and the warnings about bindings and messages that match nothing."""

import pytest

from forebay.api.manifests import read_object
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.topics import swap_separators
from forebay.store.broker.unrouted import RECENT_SECONDS
from forebay.store.queueing.publishing.messages import Messages
from support.common.risky_manifests import queue, risks
from support.store.amqp_peer import AmqpPeer
from support.store.mqtt_limits import ShopUser
from support.store.socketless import SocketlessStore
from unit.store.mqtt.peers import QOS_1, connect, subscriber


async def test_queue_gets_the_messages_of_its_mqtt_topics_and_a_binding_keeps_its_meaning(tmp_path):
    store = SocketlessStore(tmp_path)
    store.add("StoreQueue", "readings", mqttTopics=["plant/+/temp", "spBv1.0/#", "/hall 1//a"])
    store.add("StoreQueue", "sparkplug", bindings=["spBv1/0.#"], mqttTopics=["spBv1.0/#"])
    topics = "plant/oven-1/temp", "spBv1.0/a/b", "/hall 1//a", "plant/oven-1/power", "spBv1/0/a", "readings"
    async with store.running():
        await store.send(*(pb.Message(address=swap_separators(each), body=each.encode()) for each in topics))
        assert await store.bodies("readings") == [each.encode() for each in topics[:3]]
        assert await store.bodies("sparkplug") == [b"spBv1.0/a/b"]


@pytest.mark.parametrize("topic", ["", "plant/#/temp", "plant/oven+", "plant#", "plant/*"])
def test_invalid_mqtt_topic_is_refused(topic):
    assert [each.field for each in read_object(queue(mqttTopics=[topic])).violations] == ["spec.mqttTopics[0]"]


@pytest.mark.parametrize(
    ("binding", "topics"),
    [
        ("plant/+/temp", ["plant/+/temp"]),
        ("plant/v1.2/power", ["plant/v1.2/power"]),
        ("plant.+.temp", ["plant/+/temp"]),
        ("spBv1/0.#", []),
        ("plant.oven.v1/2", []),
        ("plant", []),
    ],
)
def test_binding_that_looks_like_a_topic_draws_a_warning_with_the_right_form(binding, topics):
    remedies = [str(risk).partition("; ")[2] for risk in risks([queue(bindings=[binding])])]
    assert remedies == [f'write `mqttTopics: ["{topic}"]`' for topic in topics]
    assert risks([queue(mqttTopics=topics)]) == []


def warnings(core):
    return [each.message for each in core.broker.unrouted.warnings()]


async def test_unrouted_messages_of_all_protocols_are_counted_for_their_virtual_host(core):
    core.broker.set_hosts(["shop"])
    await (await connect(core)).publish(QOS_1, b"x", "plant/oven")
    await (await connect(core, user=ShopUser())).publish(QOS_1, b"x", "secret/plan")
    client = await AmqpPeer(core).open()
    client.publish(b"x", "jobs")
    await client.drain()
    await core.broker.publisher.publish_call(Messages.of([pb.Message(address="old"), pb.Message(address="new")]))
    ours, theirs = warnings(core)
    assert "(1 over AMQP, 1 over MQTT, 2 over gRPC)" in ours
    assert "keys: 'new' on 'amq.topic', 'old' on 'amq.topic', 'jobs' on '';" in ours
    assert "'shop'" in theirs
    assert "'secret.plan'" in theirs


async def test_late_replies_and_messages_with_a_live_subscriber_cause_no_warning(core):
    await subscriber(core, 0, pattern="news")
    await (await connect(core, "sender")).publish(QOS_1, b"x", "news")
    await core.broker.publisher.publish_call(Messages.of([pb.Message(address="news")]))
    client = await AmqpPeer(core).open()
    client.publish(b"x", "amq.gen-gone")
    client.publish(b"x", "replies-gone", correlation_id="1")
    await client.drain()
    assert warnings(core) == []


async def test_warning_does_not_degrade_the_store_and_ends(tmp_path):
    store = SocketlessStore(tmp_path)
    async with store.running():
        await store.send(pb.Message(address="nowhere"))
        assert [each.reason for each in store.service.warnings()] == ["MessagesUnrouted"]
        assert not store.service.degradations()
        store.clock.advance(RECENT_SECONDS)
        assert not store.service.warnings()
