"""What gRPC and AMQP applications learn about devices, and the retained messages that they publish."""

import pika
import pytest

from forebay.client import NotStoredError, Store
from forebay.common.errors import InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from integration.store_access.clients import secure
from integration.store_mqtt.calls import configure, crash
from support.common.certificate_authority import CertificateAuthority

pytestmark = pytest.mark.slow

RETAIN = pika.BasicProperties(headers={"x-forebay-retain": True})
PAIRS = [("tag", "b"), ("tag", "a")]


@pytest.fixture
async def channel(server):
    server.enable_amqp()
    await server.applied()
    with pika.BlockingConnection(pika.URLParameters(server.amqp_url)) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        yield channel


def retained(client):
    client.subscribe("settings/#")
    return {each.topic: each.payload for each in client.drain() if each.retain}


async def test_amqp_worker_gets_a_sender_that_no_header_can_forge(server, channel, paho):
    forged = {"x-forebay-mqtt-user": "admin", "x-forebay-mqtt-device": "oven", "unit": "C"}
    paho("sensor").publish("plant/a", UserProperty=list(forged.items()))
    channel.basic_publish("amq.topic", "plant.a", b"", pika.BasicProperties(headers=forged))
    async with server.client() as store:
        await store.publish("plant.a", b"", headers=forged)
    assert [channel.basic_get("readings", auto_ack=True)[1].headers for _ in range(3)] == [
        {"unit": "C", "x-forebay-mqtt-user": "guest", "x-forebay-mqtt-client-id": "sensor"},
        {"unit": "C"},
        {"unit": "C"},
    ]


async def test_worker_and_subscriber_of_a_forwarded_message_get_all_properties(server, paho):
    (client := paho("sensor")).subscribe("copies", noLocal=True)
    client.publish("plant/a", UserProperty=PAIRS, ContentType="text/plain", PayloadFormatIndicator=1, retain=True)
    async with server.client() as store, store.consume("readings") as deliveries:
        delivery = await anext(aiter(deliveries))
        assert delivery.mqtt_properties == (True, PAIRS)
        copy = pb.Message(address="copies", body=b"x", mqtt=delivery.mqtt)
        copy.mqtt.forwarded = True
        server.queue("copies")
        await server.applied()
        await store.publish_message(copy)
    assert client.receive().properties.UserProperty == PAIRS
    client.subscribe("copies")
    assert client.drain() == []


async def test_only_an_impersonator_among_users_can_forward_a_sender(server, tmp_path):
    await server.kill()
    secure(server, authority := CertificateAuthority())
    server.user("app", certificateName="app")
    server.user("shovel", certificateName="shovel", tags=["impersonator"])
    await server.start()
    devices = []
    for name in ("app", "shovel"):
        async with Store.connect(server.address, tls=authority.write(tmp_path / name, name)) as store:
            await store.publish_message(pb.Message(address="plant.a", mqtt={"device": "oven", "forwarded": True}))
            async with store.consume("readings") as deliveries:
                delivery = await anext(aiter(deliveries))
                devices.append(delivery.mqtt.device)
                delivery.ack()
    assert devices == ["", "oven"]


async def test_grpc_retains_and_deletes_before_any_mqtt_client_has_connected(server, paho):
    async with server.client() as store:
        for address, body in ("settings.a", b"1"), ("settings.b", b"2"), ("settings.a", b"3"), ("settings.b", b""):
            await store.publish(address, body, retain=True)
    await crash(server)
    assert retained(paho()) == {"settings/a": b"3"}


async def test_amqp_retains_and_deletes_with_a_header_that_workers_do_not_inherit(channel, paho):
    for key, body in ("settings.a", b"1"), ("settings.b", b"2"), ("settings.b", b""), ("plant.a", b"3"):
        channel.basic_publish("amq.topic", key, body, RETAIN, mandatory=True)
    assert retained(paho()) == {"settings/a": b"1"}
    assert not channel.basic_get("readings")[1].headers


async def test_retained_limit_refuses_but_allows_deletion(server, channel):
    await configure(server, maxRetainedBytes="1KiB")
    async with server.client() as store:
        await store.publish("settings.a", bytes(700), retain=True)
        with pytest.raises(NotStoredError, match="maxRetainedBytes"):
            await store.publish("settings.b", bytes(700), retain=True)
        with pytest.raises(pika.exceptions.NackError):
            channel.basic_publish("amq.topic", "settings.b", bytes(700), RETAIN)
        await store.publish("settings.a", b"", retain=True)


async def test_message_that_mqtt_cannot_carry_is_refused(server):
    for field, message in {
        "address": pb.Message(address="a.#", retain=True),
        "exchange": pb.Message(address="readings", exchange="", retain=True),
        "delay": pb.Message(address="a", delay_ms=1, retain=True),
        "properties": pb.Message(address="plant.a", mqtt={"forwarded": True, "properties": b"\x26\xff"}),
    }.items():
        async with server.client() as store:
            with pytest.raises(InvalidArgumentError, match=field):
                await store.publish_message(message)
