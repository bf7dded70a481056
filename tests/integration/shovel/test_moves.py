"""Shovels, replays and dead letters keep durability and the virtual host, and lose nothing by waiting."""

import asyncio

import pika
import pytest

from forebay.cli.errors import IncompleteError
from forebay.cli.options import Output
from forebay.cli.store.login import logged_in
from forebay.cli.store.selected import replay_messages
from forebay.client import InvalidArgumentError, Message, Store
from forebay.client.store.target import PublishTarget
from integration.shovel.conftest import bodies, depth, messages, numbered, publish, until_depth
from support.common.eventually import eventually
from support.peers.mqtt_client import connect_mqtt

pytestmark = pytest.mark.slow

QUORUM = {"x-queue-type": "quorum"}
TRANSIENT = b"".join(pika.BasicProperties(delivery_mode=1).encode())
SHOP = {"virtualHosts": [{"name": "shop"}]}


async def reject_all(store, queue, count):
    async with store.consume(queue) as consumer:
        for _ in range(count):
            (await anext(aiter(consumer))).reject()


async def replay(server, queue, target=None, *, all_queues=False):
    await replay_messages(queue, None, target or PublishTarget(), all_queues, None, server.address, None, Output.JSON)


@pytest.mark.parametrize("mover", ["shovel", "dead letter", "replay"])
async def test_transient_message_of_a_quorum_queue_stays_durable(deployment, mover):
    server = await deployment.store("source", {"out": {"alwaysPersistent": False}})
    target = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "out"}
    async with server.client() as store:
        await store.declare_queue("in", arguments=QUORUM | target)
        await store.publish_message(Message(exchange="", address="in", transient=True, amqp_properties=TRANSIENT))
        if mover == "dead letter":
            await reject_all(store, "in", 1)
    if mover == "shovel":
        await deployment.shovel(destination={"store": {"name": "source", "queue": "out"}})
    if mover == "replay":
        await replay(server, "in", PublishTarget(queue="out"))
    await until_depth(server, "in", 0)
    await server.stop()
    await server.start()
    [moved] = await messages(server, "out", 1)
    properties = pika.BasicProperties().decode(moved.amqp_properties)
    assert properties.delivery_mode == 1


@pytest.mark.parametrize(
    ("destination", "queue", "address"),
    [
        ({"queue": "out"}, "shop::out", "out"),
        ({"queue": "/::out"}, "out", "out"),
        ({"exchange": "amq.topic"}, "shop::out", "in"),
        ({"exchange": "amq.direct", "address": "key"}, "shop::out", "key"),
        ({"exchange": "/::amq.topic"}, "out", "in"),
        ({"address": "in"}, "shop::out", "in"),
        ({}, "shop::out", "in"),
    ],
)
async def test_shovel_publishes_in_the_virtual_host_of_its_source(deployment, destination, queue, address):
    source = await deployment.store("source", {}, **SHOP)
    target = await deployment.store("target", {"out": {"bindings": ["in"]}}, **SHOP)
    async with source.client() as store:
        await store.declare_queue("shop::in")
        await store.publish("in", b"order", exchange="shop::")
    async with target.client() as store:
        await store.declare_queue("shop::out")
        await store.bind("shop::amq.topic", "shop::out", "in")
        await store.bind("shop::amq.direct", "shop::out", "key")
    origin = {"store": {"name": "source", "queue": "shop::in"}}
    await deployment.shovel(origin, {"store": {"name": "target", **destination}})
    assert [each.address for each in await messages(target, queue, 1)] == [address]
    assert await depth(target, "out") + await depth(target, "shop::out") == 1


async def test_waiting_for_a_destination_is_no_failed_delivery(deployment):
    source = await deployment.store("source", {"in": {"ackTimeout": "1s", "deliveryLimit": 1}})
    target = await deployment.store("target", {})
    await publish(source, numbered(0, 5))
    shovel = await deployment.shovel(destination={"store": {"name": "target", "queue": "out"}})
    await shovel.until(lambda view: "queue 'out' in vhost '/' does not exist" in view.destination.problem)
    await asyncio.sleep(1.5)
    await source.stop()
    await source.start()
    target.queue("out")
    await target.applied()
    assert await bodies(target, "out", 5) == numbered(0, 5)


async def test_end_of_a_forwarding_consumer_is_no_failed_delivery(deployment):
    source = await deployment.store("source", {"in": {"deliveryLimit": 1}})
    await publish(source, [b"job"])
    async with source.client() as store:
        for _ in range(2):
            async with store.consume("in", exclusive=True, forwarding=True) as consumer:
                (await anext(aiter(consumer))).requeue()
                await anext(aiter(consumer))
    assert await depth(source, "in") == 1


async def test_clean_mqtt_session_gets_each_message_once(deployment, source):
    target = await deployment.store("target", {})
    target.enable_mqtt()
    await target.applied()
    await publish(source, numbered(0, 5))
    async with connect_mqtt(target.mqtt_port) as device:
        await device.subscribe("in", 1)
        await deployment.shovel(destination={"store": {"name": "target"}})
        assert [(await device.read()).payload for _ in range(5)] == numbered(0, 5)
        await until_depth(source, "in", 0)


async def test_shovel_waits_for_a_queue_although_a_client_observes_the_topic(deployment, source):
    target = await deployment.store("target", {})
    target.enable_mqtt()
    await target.applied()
    await publish(source, numbered(0, 5))
    async with connect_mqtt(target.mqtt_port) as observer:
        await observer.subscribe("#", 1)
        shovel = await deployment.shovel(destination={"store": {"name": "target", "address": "out"}})
        await shovel.until(lambda view: "'out' on exchange 'amq.topic' in vhost '/'" in view.destination.problem)
        target.queue("out")
        await target.applied()
        assert await bodies(target, "out", 5) == numbered(0, 5)
        assert [(await observer.read()).payload for _ in range(5)] == numbered(0, 5)


async def test_dead_letter_of_a_shovel_waits_for_a_queue_whoever_subscribes(deployment, source):
    target = await deployment.store("target", {})
    target.enable_mqtt()
    await target.applied()
    await publish(source, [b"order"])
    async with connect_mqtt(target.mqtt_port) as subscriber:
        await subscriber.subscribe("dead", 1)
        await deployment.shovel(
            destination={"store": {"name": "target"}}, deadLetter={"name": "target", "address": "dead"}
        )
        await subscriber.read()
        target.queue("dead")
        await target.applied()
        assert await bodies(target, "dead", 1) == [b"order"]


async def test_replay_reaches_an_addressee_but_not_an_observer(deployment):
    server = await deployment.store("source", {"in": {}})
    server.enable_mqtt()
    await server.applied()
    await publish(server, [b"dose"])
    async with connect_mqtt(server.mqtt_port) as client:
        await client.subscribe("#", 1)
        with pytest.raises(IncompleteError, match="no queue is bound"):
            await replay(server, "in", PublishTarget(address="pump"))
        await client.subscribe("pump", 1)
        await replay(server, "in", PublishTarget(address="pump"))
        assert (await client.read()).payload == b"dose"
    assert await depth(server, "in") == 0


@pytest.fixture
async def orders(deployment):
    """A Store whose mail queue has rejected an order that billing has too."""
    queues = {"mail": {"bindings": ["orders.#"], "deadLetter": {"address": "dead"}}, "dead": {}}
    server = await deployment.store("source", queues | {"billing": {"bindings": ["orders.#"]}})
    await publish(server, [b"order"], "orders.eu")
    async with server.client() as store:
        await reject_all(store, "mail", 1)
    await until_depth(server, "dead", 1)
    return server


@pytest.mark.parametrize(("all_queues", "billed"), [(False, 1), (True, 2)])
async def test_dead_letter_returns_to_the_queue_where_it_died(orders, all_queues, billed):
    await replay(orders, "dead", all_queues=all_queues)
    [returned] = await messages(orders, "mail", 1)
    assert (returned.address, returned.only_queue, await depth(orders, "billing")) == ("orders.eu", "", billed)


async def test_dead_letter_stays_if_its_queue_is_no_longer_bound(orders):
    orders.queue("mail", bindings=["other"])
    await orders.applied()
    with pytest.raises(IncompleteError, match="'mail'"):
        await replay(orders, "dead")
    assert (await depth(orders, "dead"), await depth(orders, "billing")) == (1, 1)


async def test_message_for_only_one_queue_cannot_be_delayed(orders):
    async with orders.client() as store:
        with pytest.raises(InvalidArgumentError, match="only_queue"):
            await store.publish_message(Message(address="orders.eu", only_queue="mail", delay_ms=1))


async def test_replay_to_an_address_stays_in_the_virtual_host(deployment):
    server = await deployment.store("source", {"again": {}}, **SHOP)
    async with server.client() as store:
        for name in ("shop::dead", "shop::jobs"):
            await store.declare_queue(name)
        await store.bind("shop::amq.topic", "shop::jobs", "again")
        await store.publish("dead", b"job", exchange="shop::")
    await replay(server, "shop::dead", PublishTarget(address="again"))
    await eventually(lambda: depth(server, "shop::jobs"))
    assert await depth(server, "again") == 0


@pytest.mark.parametrize(("header", "letter_key"), [("CC", None), ("CC", "dead"), ("BCC", None)])
async def test_dead_letter_returns_to_a_queue_that_got_it_as_a_copy(deployment, header, letter_key):
    def send():
        with pika.BlockingConnection(pika.URLParameters(server.amqp_url)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish("", "billing", b"order", pika.BasicProperties(headers={header: ["mail"]}))

    server = await deployment.store("source", {"billing": {}, "dead": {}})
    server.enable_amqp()
    await server.applied()
    key = {"x-dead-letter-routing-key": letter_key} if letter_key else {}
    async with server.client() as store:
        await store.declare_queue("mail", arguments={"x-dead-letter-exchange": "amq.fanout", **key})
        await store.bind("amq.fanout", "dead", "")
        await asyncio.to_thread(send)
        await reject_all(store, "mail", 1)
    await until_depth(server, "dead", 1)
    await replay(server, "dead")
    [returned] = await messages(server, "mail", 1)
    assert (returned.address, await depth(server, "billing")) == ("billing", 1)


@pytest.mark.parametrize(
    ("host", "target", "expected"),
    [
        ("shop", PublishTarget(), "shop::jobs"),
        ("shop", PublishTarget(queue="jobs"), "shop::jobs"),
        ("shop", PublishTarget(queue="/::jobs"), "jobs"),
        ("shop", PublishTarget(exchange="/::amq.topic"), "jobs"),
        ("/", PublishTarget(), "jobs"),
        ("/", PublishTarget(queue="jobs"), "jobs"),
    ],
)
async def test_replay_distinguishes_a_chosen_virtual_host_from_the_default(deployment, host, target, expected):
    server = await deployment.store("source", {}, **SHOP)
    for each in ("/", "shop"):
        async with Store.connect(server.address, virtual_host=each) as store:
            await store.declare_queue("dead")
            await store.bind("amq.fanout", "dead", "")
            await store.declare_queue("jobs", arguments={"x-dead-letter-exchange": "amq.fanout"})
            await store.bind("amq.topic", "jobs", "job")
            await store.publish_message(Message(address="job", only_queue="jobs"))
            await reject_all(store, "jobs", 1)
    await until_depth(server, f"{host}::dead".removeprefix("/::"), 1)
    with logged_in("", "shop"):
        await replay_messages(f"{host}::dead", None, target, False, None, server.address, None, Output.JSON)
    assert [name for name in ("jobs", "shop::jobs") if await depth(server, name)] == [expected]
