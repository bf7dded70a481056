"""A Store's client, and the clients of the APIs that all services share."""

import asyncio
from contextlib import aclosing, asynccontextmanager
from unittest.mock import patch

from forebay.client import (
    ConfigClient,
    Consumer,
    Delivery,
    LifecycleClient,
    Publisher,
    Selector,
    Store,
    Worker,
    make_message,
)
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.config.document import ConfigDocument
from integration.cancellation.matrix import Rows, World, open_calls
from support.store.server import StoreServer

ROWS = Rows()
QUEUES = ("echo", "jobs", "log", "claimed")


def message(queue):
    return make_message(queue, b"17", exchange="")


class StoreWorld(World):
    def __init__(self, server, store, config, lifecycle):
        self.server, self.store, self.config, self.lifecycle = server, store, config, lifecycle

    async def state(self):
        queues = {each.name: (each.consumers, each.unacked) for each in await self.store.queues()}
        return queues["jobs"], await open_calls(self.server)

    async def bystander(self):
        assert (await self.store.request("echo", b"bystander", exchange="", timeout=120)).body == b"bystander"


@asynccontextmanager
async def world(directory, _redis=""):
    server = StoreServer(directory)
    for queue in QUEUES:
        server.queue(queue)
    await server.start()

    async def echo(job):
        job.reply(job.body)

    try:
        async with (
            server.client() as store,
            store.worker("echo", echo),
            ConfigClient.connect(server.address) as config,
            LifecycleClient.connect(server.address) as lifecycle,
        ):
            # The worker would repeat its reply to a cancelled client for several seconds.
            with patch("forebay.client.store.replies.RECONNECT_SECONDS", 0):
                yield StoreWorld(server, store, config, lifecycle)
    finally:
        await server.close()


@ROWS.add(Store.__aexit__, Store.close, Store.request)
async def own_client(world):
    async with world.server.client() as store:
        await store.request("echo", b"17", exchange="", timeout=120)


@ROWS.add(Publisher.__aenter__, Publisher.__aexit__, Publisher.close, Publisher.flush, Store.resume_publisher)
async def named_publisher(world):
    async with await world.store.resume_publisher(world.name) as publisher:
        await publisher.send([message("log")])


@ROWS.add(Publisher.send, Publisher.send_serialized, Publisher.settled, Publisher.publish)
async def publisher(world):
    async with world.store.publisher() as publisher:
        await publisher.send([message("log")])
        await publisher.settled(await publisher.send_serialized([message("log").SerializeToString()]))
        await publisher.publish(message("log"))


@ROWS.add(Consumer.__aenter__, Consumer.read, Consumer.flush, Consumer.close)
async def consumer(world):
    await world.store.publish_message(message("jobs"))
    async with world.store.consume("jobs") as consumer:
        for delivery in await consumer.read():
            delivery.ack()
        await consumer.flush()


@ROWS.add(Consumer.__aiter__)
async def iteration(world):
    await world.store.publish_message(message("jobs"))
    consumer = world.store.consume("jobs")
    async for delivery in consumer:
        delivery.ack()
        consumer.stop()


@ROWS.add(Worker.__aenter__, Worker.__aexit__)
async def worker_block(world):
    async def handle(_job):
        has_started.set()
        await asyncio.sleep(0)

    has_started = asyncio.Event()
    await world.store.publish_message(message("jobs"))
    async with world.store.worker("jobs", handle):
        await has_started.wait()


@ROWS.add(Worker.run)
async def worker_run(world):
    await world.store.publish_message(message("jobs"))
    worker = world.store.worker("jobs", lambda _: worker.stop())
    await worker.run()


@ROWS.add(Store.reply)
async def reply(world):
    request = message("jobs")
    request.reply_to = "log"
    await world.store.reply(Delivery(pb.Delivery(message=request), None), b"17")


@ROWS.add(Store.claim, Store.positions, Store.commit, Store.release)
async def claim(world):
    token = await world.store.claim("claimed", "reader")
    await world.store.positions("claimed", token)
    await world.store.commit("claimed", token, [])
    await world.store.release("claimed")


@ROWS.add(Store.replay)
async def replay(world):
    await world.store.publish("jobs", b"17", exchange="", message_id=world.name)
    await world.store.replay("jobs", Selector(message_id=world.name), to_queue="log")


@ROWS.add(Store.trace)
async def trace(world):
    async with aclosing(world.store.trace("log")) as responses:
        await anext(responses)
        await world.store.publish_message(message("log"))
        await anext(responses)


for call, *arguments in [
    (Store.publish, "unrouted", b"17"),
    (Store.publish_message, message("log")),
    (Store.publish_many, [message("log")]),
    (Store.publish_batch, [message("log")]),
    (Store.migrate_batch, "log", [message("log")]),
    (Store.last_number, "absent"),
    (Store.get, "log"),
    (Store.browse, "claimed"),
    (Store.errors, "claimed"),
    (Store.purge, "log"),
    (Store.count_messages, "log", Selector(position=0)),
    (Store.search, Selector(message_id="absent")),
    (Store.resend,),
    (Store.read_range, "claimed", 0, 1),
    (Store.read_range_serialized, "claimed", 0, 1),
    (Store.queues,),
    (Store.queue, "log"),
    (Store.status,),
    (Store.declare_queue, "declared"),
    (Store.delete_queue, "absent"),
    (Store.declare_exchange, "declared"),
    (Store.delete_exchange, "absent"),
    (Store.bind, "amq.direct", "declared", "key"),
    (Store.unbind, "amq.direct", "declared", "absent"),
    (Store.close_connections, "absent"),
    (Store.client_events,),
    (Store.bindings,),
    (Store.exchanges,),
    (Store.connections,),
    (Store.sessions,),
    (Store.retained,),
    (Store.delete_session, "absent"),
    (Store.delete_sessions, "absent*"),
    (Store.delete_retained, "absent"),
    (Store.load_mqtt_state, pb.LoadMqttStateRequest()),
]:
    ROWS.single("store", call, *arguments)

ROWS.single("config", ConfigClient.status)
ROWS.single("config", ConfigClient.plan, ConfigDocument(0, (), {}), merge=True)
ROWS.single("config", ConfigClient.apply, ConfigDocument(0, (), {}), merge=True)
ROWS.single("lifecycle", LifecycleClient.detached)
ROWS.single("lifecycle", LifecycleClient.reattach, "absent")
ROWS.single("lifecycle", LifecycleClient.purge, "absent")
ROWS.single("lifecycle", LifecycleClient.losses)
ROWS.single("lifecycle", LifecycleClient.clear_losses)
