"""The idle and the busy clients of `idle_bench`. Each has its own connection to a port on loopback.

    python -m bench.idle_clients CLIENT PORT COUNT

The program connects that many idle clients, reports, and keeps them until it is killed. It fails if the service ends
one of their streams. Every client is a context manager. One that can be busy yields a function that sends one message.
"""

import asyncio
import os
import sys
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import count

import uvloop
from grpc.aio import EOF
from pika.spec import Basic

from bench import tracker_clients
from bench.programs import report
from forebay.client.router import Process
from forebay.pb.announcer.v1 import announcer_pb2, announcer_pb2_grpc
from forebay.pb.conduit.v1 import conduit_pb2, conduit_pb2_grpc
from forebay.pb.outfeed.v1 import outfeed_pb2, outfeed_pb2_grpc
from forebay.pb.router.v1 import router_pb2, router_pb2_grpc
from forebay.pb.store.v1 import store_pb2, store_pb2_grpc
from forebay.runtime.grpc.connections import raise_open_file_limit
from support.common.direct import insecure_channel
from support.outfeed.articles import compose_article
from support.peers.amqp_client import connect_amqp
from support.peers.mqtt_client import connect_mqtt

BODY = bytes(100)
JOINING = 100
"""Idle clients that connect at the same time."""
ARTICLE_NUMBERS = count()


def own_channel(port):
    return insecure_channel(f"127.0.0.1:{port}", [("grpc.use_local_subchannel_pool", 1)])


def new_article():
    return compose_article(f"{os.getpid()}.{next(ARTICLE_NUMBERS)}")


@asynccontextmanager
async def watching(read):
    """Discard what `read` returns while the block lasts. The end of the stream is an error."""

    async def discard():
        while await read() not in (EOF, b""):
            pass
        raise ConnectionError("the service has ended an idle client")

    async with asyncio.TaskGroup() as group:
        reader = group.create_task(discard())
        yield
        reader.cancel()


@asynccontextmanager
async def grpc_connection(port, number):
    async with own_channel(port) as channel:
        await channel.channel_ready()
        yield


@asynccontextmanager
async def store_consumer(port, number):
    async with own_channel(port) as channel:
        call = store_pb2_grpc.StoreServiceStub(channel).Consume()
        await call.write(store_pb2.ConsumeRequest(start={"queue": "idle", "credit": 10, "prefetch": 10}))
        await call.read()
        async with watching(call.read):
            yield


@asynccontextmanager
async def store_sender(port, number):
    request = store_pb2.SendRequest(messages=[{"exchange": "", "address": "jobs", "body": BODY}])

    async def send():
        [result] = (await stub.Send(request)).results
        assert result.outcome == store_pb2.OUTCOME_CONFIRMED, result

    async with own_channel(port) as channel:
        stub = store_pb2_grpc.StoreServiceStub(channel)
        yield send


@asynccontextmanager
async def amqp_consumer(port, number):
    async with connect_amqp(port) as client:
        await client.consume("idle", prefetch=10)
        async with watching(client.read):
            yield


@asynccontextmanager
async def amqp_publisher(port, number):
    async def publish():
        client.publish(number, "", "jobs", BODY)
        confirm = await client.read()
        assert isinstance(confirm, Basic.Ack), confirm
        client.resolve(confirm)

    async with connect_amqp(port) as client:
        yield publish


@asynccontextmanager
async def mqtt_subscriber(port, number):
    async with connect_mqtt(port, f"device-{number}") as client:
        await client.subscribe(f"commands/{number}", 1)
        async with watching(client.read):
            yield


@asynccontextmanager
async def mqtt_publisher(port, number):
    async def publish():
        client.publish(1, "jobs", BODY, 1)
        assert not (await client.read()).refused

    async with connect_mqtt(port) as client:
        yield publish


@asynccontextmanager
async def outfeed_stream(port, number):
    positions = count(1)

    async def offer():
        await call.write(outfeed_pb2.OfferRequest(first=next(positions), articles=[{"content": new_article().content}]))
        while not (verdicts := (await call.read()).verdicts):
            pass
        assert verdicts[0].outcome == outfeed_pb2.OUTCOME_ACCEPTED, verdicts

    async with own_channel(port) as channel:
        call = outfeed_pb2_grpc.OutfeedServiceStub(channel).Offer()
        await offer()
        yield offer


@asynccontextmanager
async def nntp_feeder(port, number):
    async def exchange(command, code):
        writer.write(command)
        reply = await reader.readline()
        assert reply.startswith(code), reply

    async def offer():
        article = new_article()
        await exchange(b"TAKETHIS %s\r\n%s" % (article.message_id, article.wire), b"239")

    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    await exchange(b"", b"20")
    await exchange(b"MODE STREAM\r\n", b"203")
    yield offer
    writer.close()


@asynccontextmanager
async def grpc_announcer(port, number):
    request = announcer_pb2.AnnounceRequest(announces=[tracker_clients.client_announce(number, 0, 0)])
    async with own_channel(port) as channel:
        stub = announcer_pb2_grpc.AnnouncerServiceStub(channel)
        yield lambda: stub.Announce(request)


@asynccontextmanager
async def http_announcer(port, number):
    request = f"GET {tracker_clients.target(number, 0)} HTTP/1.1\r\nHost: bench\r\n\r\n".encode()

    async def announce():
        writer.write(request)
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        body = await reader.readexactly(int(head.partition(b"content-length:")[2].split()[0]))
        assert b"interval" in body, body

    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    await announce()
    yield announce
    writer.close()


@asynccontextmanager
async def router_subscriber(port, number):
    async with own_channel(port) as channel:
        call = router_pb2_grpc.RouterServiceStub(channel).Subscribe()
        await call.write(router_pb2.SubscribeRequest(start={"name": f"idle-{number}"}))
        await call.read()
        async with watching(call.read):
            yield


@asynccontextmanager
async def router_process(port, number):
    async def discard(*_):
        pass

    async with Process.connect(f"127.0.0.1:{port}", f"idle-{number}") as process:
        await process.thread(f"idle-{number}", discard)
        yield


@asynccontextmanager
async def router_sender(port, number):
    """Send to a subscription of the same client, and acknowledge each message."""
    request = router_pb2.SendRequest(recipient=f"busy-{number}", messages=[{"name": "m", "body": BODY}])

    async def acknowledge():
        if deliveries := (await call.read()).deliveries:
            await call.write(router_pb2.SubscribeRequest(acks=[{"id": delivery.id} for delivery in deliveries]))

    async with own_channel(port) as channel:
        stub = router_pb2_grpc.RouterServiceStub(channel)
        call = stub.Subscribe()
        await call.write(router_pb2.SubscribeRequest(start={"name": request.recipient}))
        await call.read()
        async with watching(acknowledge):
            yield lambda: stub.Send(request)


@asynccontextmanager
async def conduit_subscription(port, uri):
    """Attach and subscribe, and yield the stub, the client's token and the stream of samples."""
    async with own_channel(port) as channel:
        stub = conduit_pb2_grpc.ConduitServiceStub(channel)
        attachment = stub.Attach(conduit_pb2.AttachRequest(program="bench"))
        token = (await attachment.read()).client
        declared = await stub.DeclareSubscriber(conduit_pb2.DeclareSubscriberRequest(client=token, uri=uri))
        samples = stub.Subscribe(conduit_pb2.SubscribeRequest(client=token, subscriber=declared.declaration))
        async with watching(attachment.read):
            yield stub, token, samples


@asynccontextmanager
async def conduit_subscriber(port, number):
    async with conduit_subscription(port, f"/idle/{number}") as (_, _, samples), watching(samples.read):
        yield


@asynccontextmanager
async def conduit_publisher(port, number):
    """Publish to a subscription of the same client, and read each sample."""

    async def publish():
        await call.write(conduit_pb2.PublishRequest(client=token, publisher=declared.declaration, samples=[BODY]))
        while not (await samples.read()).deliveries:
            pass

    uri = f"/busy/{number}"
    async with conduit_subscription(port, uri) as (stub, token, samples):
        declared = await stub.DeclarePublisher(conduit_pb2.DeclarePublisherRequest(client=token, uri=uri))
        call = stub.Publish()
        async with watching(call.read):
            yield publish


async def stay_idle(client, port: int, clients: int) -> None:
    turns, connected = asyncio.Semaphore(JOINING), asyncio.Barrier(clients + 1)

    async def run(number: int) -> None:
        async with AsyncExitStack() as stack:
            async with turns:
                await stack.enter_async_context(client(port, number))
            await connected.wait()
            await asyncio.Event().wait()

    async with asyncio.TaskGroup() as group:
        for number in range(clients):
            group.create_task(run(number))
        await connected.wait()
        report(connected=clients)


def main() -> None:
    client, port, clients = sys.argv[1:]
    raise_open_file_limit()
    uvloop.run(stay_idle(globals()[client], int(port), int(clients)))


if __name__ == "__main__":
    main()
