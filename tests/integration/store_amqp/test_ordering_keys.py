"""Unchanged AMQP, MQTT and gRPC clients on a queue with an ordering key."""

import asyncio
from collections import defaultdict
from contextlib import closing

import pika
import pytest
from pika.exceptions import ChannelClosedByBroker

from forebay.cli.options import Output
from forebay.cli.store.views import show_queue
from integration.store_mqtt.clients import Paho
from support.common.eventually import eventually
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

BY_ACCOUNT = {"x-ordering-key": "header:account"}


def publish(channel, *names):
    """Publish messages such as `1a`, whose account is the number 1."""
    for name in names:
        properties = pika.BasicProperties(delivery_mode=2, headers={"account": int(name[0])})
        channel.basic_publish("", "jobs", name.encode(), properties)


def get_all(channel):
    """Return the delivery tag of each message that `basic.get` offers, by name."""
    tags = {}
    while (answer := channel.basic_get("jobs"))[0]:
        tags[answer[2].decode()] = answer[0].delivery_tag
    return tags


@pytest.mark.parametrize("queue_type", ["classic", "quorum"])
async def test_get_offers_one_message_of_each_key_also_after_a_crash(server, connect, queue_type):
    channel = connect(server)
    channel.queue_declare("jobs", durable=True, arguments={"x-queue-type": queue_type, **BY_ACCOUNT})
    publish(channel, "1a", "1b", "2a", "1c")
    tags = get_all(channel)
    assert list(tags) == ["1a", "2a"]
    assert channel.queue_declare("jobs", passive=True).method.message_count == 2
    channel.basic_ack(tags["1a"])
    assert list(get_all(channel)) == ["1b"]
    publish(channel, "2b")
    await server.kill()
    await server.start()
    assert list(get_all(connect(server))) == ["1b", "2a"]


async def test_consumer_with_a_large_prefetch_gets_a_failed_message_again_before_the_next(server, connect):
    channel = connect(server)
    channel.queue_declare("jobs", durable=True, arguments={"x-requeue-delay": 10, **BY_ACCOUNT})
    publish(channel, *(f"{account}{letter}" for letter in "abc" for account in "123"))
    seen = defaultdict(str)
    for method, properties, body in channel.consume("jobs"):
        seen[properties.headers["account"]] += body.decode()[1]
        if body == b"2b" and not method.redelivered:
            channel.basic_nack(method.delivery_tag)
        else:
            channel.basic_ack(method.delivery_tag)
        if sum(map(len, seen.values())) == 10:
            break
    assert seen == {1: "abc", 2: "abbc", 3: "abc"}


async def test_consumers_that_ask_for_their_whole_prefetch_get_it_at_once(server, connect):
    channel = connect(server)
    channel.queue_declare("jobs", durable=True, arguments=BY_ACCOUNT)
    publish(channel, *"123456789")
    channel.basic_qos(prefetch_count=4)
    channel.basic_consume("jobs", lambda *_: None, arguments={"x-whole-prefetch": True})
    assert channel.queue_declare("jobs", passive=True).method.message_count == 5
    async with server.client() as store, store.consume("jobs", prefetch=5, whole_prefetch=True) as jobs:
        assert len(await jobs.read()) == 5
    with pytest.raises(ChannelClosedByBroker, match="x-whole-prefetch"):
        channel.basic_consume("jobs", lambda *_: None, arguments={"x-whole-prefetch": "yes"})


async def test_status_names_the_blocked_key_and_its_consumer(server, connect, capsys):
    channel = connect(server)
    channel.queue_declare("jobs", durable=True, arguments=BY_ACCOUNT)
    publish(channel, "7a", "7b")
    channel.basic_consume("jobs", lambda *_: None, consumer_tag="billing")

    async def is_shown():
        await show_queue("jobs", server.address, None, Output.TABLE)
        return "a message that billing has not acknowledged" in capsys.readouterr().out

    await eventually(is_shown)


@pytest.mark.parametrize(
    ("attempt", "reason"),
    [
        (lambda channel: channel.basic_consume("jobs", print, auto_ack=True), "consume with acknowledgements"),
        (lambda channel: channel.basic_get("jobs", auto_ack=True), "consume with acknowledgements"),
        (lambda channel: channel.queue_declare("urgent", arguments={"x-max-priority": 3, **BY_ACCOUNT}), "overtake"),
    ],
)
async def test_use_that_cannot_keep_the_order_is_refused_with_the_reason(server, connect, attempt, reason):
    channel = connect(server)
    channel.queue_declare("jobs", durable=True, arguments=BY_ACCOUNT)
    with pytest.raises(ChannelClosedByBroker, match=f"406.*{reason}"):
        attempt(channel)


async def test_readings_of_each_mqtt_device_are_handled_in_order_by_a_parallel_worker(tmp_path):
    server = StoreServer(tmp_path)
    server.enable_mqtt()
    server.queue("readings", bindings=["plant.#"])
    server.policy("by-device", "^readings$", orderingKey="address")
    await server.start()
    handled = defaultdict(list)
    second_device_is_done = asyncio.Event()

    async def handle(job):
        if job.address == "plant.1":
            await second_device_is_done.wait()
        handled[job.address].append(job.body)
        if len(handled["plant.2"]) == 3:
            second_device_is_done.set()

    try:
        with closing(Paho(server.mqtt_port, "gateway")) as gateway:
            for reading in (b"a", b"b", b"c"):
                for device in "12":
                    gateway.publish(f"plant/{device}", reading, qos=1)
        async with server.client() as store, store.worker("readings", handle, concurrency=2):
            await eventually(lambda: len(handled["plant.1"]) == 3)
    finally:
        await server.close()
    assert handled == {"plant.1": [b"a", b"b", b"c"], "plant.2": [b"a", b"b", b"c"]}
