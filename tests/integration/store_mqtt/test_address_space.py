"""Messages between MQTT, gRPC and AMQP."""

import pika
import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from integration.store_access.clients import connect
from integration.store_mqtt.calls import call, wait_for_drops
from support.common.eventually import eventually
from support.store.calls import publish

pytestmark = pytest.mark.slow


async def test_queue_receives_a_device_message_with_its_properties_and_origin(server, paho):
    client = paho("oven")
    client.publish("plant/v1.2/temp", "21", UserProperty=[("unit", "C")], ContentType="text/plain", ResponseTopic="r/1")
    message = (await call(server, "Get", queue="readings")).deliveries[0].message
    assert (message.address, message.body, dict(message.headers)) == ("plant.v1/2.temp", b"21", {"unit": "C"})
    assert (message.content_type, message.reply_to, message.mqtt.client_id, message.mqtt.user) == (
        "text/plain",
        "r.1",
        "oven",
        "guest",
    )
    assert client.publish("nowhere") == 0x10
    await wait_for_drops(server, "unrouted", 1)


@pytest.mark.quick
async def test_offline_device_receives_commands_from_grpc_and_amqp(server, paho, raw):
    server.enable_amqp()
    await server.applied()
    raw("oven").subscribe("commands/+").leave()
    async with server.open_channel() as channel:
        assert await publish(channel, "commands.a+", [b"no topic"]) == [pb.OUTCOME_UNROUTED]
        await publish(channel, "commands.oven", [b"on"], headers={"a": "1", "unsendable": "\n"})
    with connect(server) as connection:
        delayed = pika.BasicProperties(correlation_id="7", headers={"x-forebay-delay": 1})
        connection.channel().basic_publish("amq.topic", "commands.oven", b"off", delayed)
    device = paho("oven", persistent=True)
    on, off = device.receive(), device.receive()
    assert (on.topic, on.payload, on.properties.UserProperty) == ("commands/oven", b"on", [("a", "1")])
    assert (off.payload, off.properties.CorrelationData) == (b"off", b"7")


async def test_grpc_publisher_cannot_claim_to_be_a_device(server):
    async with server.open_channel() as channel:
        await publish(channel, "plant.a", [b"x"], mqtt=pb.MqttOrigin(device="oven", retain=True))
    assert not (await call(server, "Get", queue="readings")).deliveries[0].message.HasField("mqtt")


async def test_overlapping_filters_deliver_one_copy_with_all_identifiers(paho):
    client = paho()
    client.subscribe("a/#", 0, identifier=1)
    client.subscribe("a/+", 2, identifier=2)
    client.publish("a/b", qos=2)
    assert [(each.qos, sorted(each.properties.SubscriptionIdentifier)) for each in client.drain()] == [(2, [1, 2])]


async def test_dead_letter_waits_for_a_queue_although_a_client_watches_its_topic(server, paho):
    async def problem():
        return (await call(server, "GetQueue", queue="brief")).status.dead_letter_problem

    server.queue("brief", ttl="1ms", deadLetter={"address": "dead"})
    await server.applied()
    client = paho()
    client.subscribe("#")
    client.publish("brief")
    assert "no queue is bound" in await eventually(problem)


async def test_device_with_several_topics_follows_a_new_binding(server, paho):
    device = paho()
    assert [device.publish(topic) for topic in ("new/a", "plant/a", "new/a", "plant/a")] == [0x10, 0, 0x10, 0]
    server.queue("new", bindings=["new.#"])
    await server.applied()
    assert device.publish("new/a") == 0
