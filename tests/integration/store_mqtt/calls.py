"""Administrative calls for the MQTT tests."""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.eventually import eventually
from support.store.calls import take


async def call(server, method, **fields):
    async with server.open_channel() as channel:
        return await getattr(StoreServiceStub(channel), method)(getattr(pb, f"{method}Request")(**fields))


async def queued(server, queue="readings"):
    bodies = []
    async with server.open_channel() as channel:
        while batch := await take(channel, queue):
            bodies += batch
    return bodies


async def configure(server, **settings):
    server.spec["mqtt"] |= settings
    await server.applied()


async def wait_for_metric(server, value, name, *labels):
    async def reached():
        return (await server.metrics())[(f"forebay_store_mqtt_{name}", *labels)] == value

    await eventually(reached, every=0.1)


async def wait_for_drops(server, reason, count):
    await wait_for_metric(server, count, "dropped_messages_total", reason)


async def events(server):
    return {(each.client_id, each.reason): each.message for each in (await call(server, "ListClientEvents")).events}


async def crash(server):
    await server.kill()
    await server.start()


async def wait_for_refusal(server, client_id):
    async def is_refused():
        return (client_id, "MESSAGE_REFUSED") in await events(server)

    await eventually(is_refused)
