"""Load generators for a router or NATS, one process per role.

    python -m bench.message_load SIDE {receive,stall,send,ask} ADDRESS MESSAGES BYTES

The sides `ours`, `fresh`, `worker` and `workers` use our Python client, `calls`, `prefetch`, `group` and `pool` use
generated gRPC stubs, and `rival` uses nats-py. Each program writes one line of JSON when it is ready, and one when it
is done, in which `cpu` is the CPU time of the measured part.
"""

import asyncio
import os
import sys
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import uvloop

from bench.programs import report, wait_for_resume

WARM_UP = 200
"""Number of requests or jobs excluded from the measurement."""
BATCH = 256
"""Number of messages sent between flow control checks, or in one call of `Send`."""


async def time_requests(ask: Callable[[], Awaitable[Any]], count: int) -> None:
    """Send `count` sequential requests for each line on stdin, and report their durations."""
    for _ in range(WARM_UP):
        await ask()
    report(ready=True)
    while await asyncio.to_thread(sys.stdin.readline):
        seconds = []
        for _ in range(count):
            began = time.perf_counter()
            await ask()
            seconds.append(time.perf_counter() - began)
        report(seconds=seconds)


async def report_arrival(done: asyncio.Event) -> None:
    """Report that the receiver is ready, and then the time at which it has all messages."""
    report(ready=True)
    cpu = time.process_time()
    await done.wait()
    report(at=time.monotonic(), cpu=time.process_time() - cpu)


# Ours.


async def ours_receive(address: str, messages: int, size: int) -> None:
    from forebay.client.router import Message, Process, Thread

    received = 0
    done = asyncio.Event()

    async def handler(thread: Thread, message: Message) -> None:
        nonlocal received
        received += 1
        if message.name == "ask":
            thread.reply(message, "answer", message.body)
        elif received == messages:
            done.set()

    async with Process.connect(address, f"receiver-{os.getpid()}") as process:
        await process.thread("receiver", handler)
        await report_arrival(done)


async def ours_stall(address: str, messages: int, size: int) -> None:
    """Handle no messages until a line arrives on stdin, then handle all."""
    from forebay.client.router import Message, Process, Thread

    resumed, done = asyncio.Event(), asyncio.Event()
    received = 0

    async def handler(thread: Thread, message: Message) -> None:
        nonlocal received
        await resumed.wait()
        received += 1
        if message.name == "last":
            done.set()

    async with Process.connect(address, f"stalled-{os.getpid()}") as process:
        await process.thread("stalled", handler)
        report(ready=True)
        await wait_for_resume()
        resumed.set()
        await done.wait()
        report(got=received)


async def ours_send(address: str, messages: int, size: int, *, balanced: bool = False, warm_up: int = 0) -> None:
    from forebay.client.router import Process

    body = bytes(size)
    async with Process.connect(address, f"sender-{os.getpid()}") as process:
        sender = await process.thread("sender")
        recipient = "receivers" if balanced else "receiver"
        # A sender that lasts has found the members, and may already fill their windows.
        await asyncio.gather(*(sender.send_confirmed(recipient, "m", balanced=True) for _ in range(warm_up)))
        began, cpu = time.monotonic(), time.process_time()
        for _ in range(messages):
            sender.send(recipient, "m", body, balanced=balanced)
            await sender.drain()
        await process.flush()
        report(at=began, cpu=time.process_time() - cpu)


async def pool_members(address: str, messages: int, size: int, *, members: int, warm_up: int = WARM_UP) -> None:
    """Handle jobs with the members of a pool, which all run in this process."""
    from forebay.client.router import Message, Process, Thread

    received, done = -warm_up, asyncio.Event()

    async def handler(thread: Thread, message: Message) -> None:
        nonlocal received
        received += 1
        if received == messages:
            done.set()

    async with Process.connect(address, f"receiver-{os.getpid()}") as process:
        for number in range(members):
            (await process.thread(f"member-{number}", handler)).join("receivers")
        await report_arrival(done)


worker_receive, workers_receive = partial(pool_members, members=1), partial(pool_members, members=4)
worker_send = workers_send = partial(ours_send, balanced=True, warm_up=WARM_UP)
fresh_receive = partial(pool_members, members=1, warm_up=0)
fresh_send = partial(ours_send, balanced=True)


async def ours_flood(address: str, messages: int, size: int) -> None:
    """Flood the stalled receiver, and report how many messages were sent before the sender blocked."""
    from forebay.client.router import Process

    body = bytes(size)
    async with Process.connect(address, f"flood-{os.getpid()}") as process:
        sender = await process.thread("flood")
        sent = 0
        report(ready=True)
        while sent < messages:
            for _ in range(BATCH):
                sender.send("stalled", "m", body)
            sent += BATCH
            try:
                async with asyncio.timeout(2.0):
                    await sender.drain()
            except TimeoutError:
                break
        report(sent=sent)
        await wait_for_resume()
        sender.send("stalled", "last")
        await process.flush()


async def ours_ask(address: str, messages: int, size: int) -> None:
    from forebay.client.router import Process

    body = bytes(size)
    async with Process.connect(address, f"asker-{os.getpid()}") as process:
        asker = await process.thread("asker")
        await time_requests(lambda: asker.request("receiver", "ask", body), messages)


async def ours_inside(address: str, messages: int, size: int) -> None:
    """Send messages between two threads of one process."""
    from forebay.client.router import Message, Process, Thread

    body, received, done = bytes(size), 0, asyncio.Event()

    async def handler(thread: Thread, message: Message) -> None:
        nonlocal received
        received += 1
        if received == messages:
            done.set()

    async with Process.connect(address, f"inside-{os.getpid()}") as process:
        await process.thread("inside", handler)
        sender = await process.thread("outside")
        began, cpu = time.monotonic(), time.process_time()
        for first in range(0, messages, BATCH):
            for _ in range(min(BATCH, messages - first)):
                sender.send("inside", "m", body)
            await sender.drain()
        await done.wait()
        report(rate=messages / (time.monotonic() - began), cpu=time.process_time() - cpu)


# Ours, with generated stubs.


async def calls_receive(address: str, messages: int, size: int, prefetch: int = 0) -> None:
    from forebay.pb.router.v1 import router_pb2 as pb
    from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
    from support.common.direct import insecure_channel

    done = asyncio.Event()

    async def acknowledge() -> None:
        received = 0
        while received < messages:
            deliveries = (await stream.read()).deliveries
            acks = [pb.Ack(id=each.id, reply=each.message if each.wants_reply else None) for each in deliveries]
            await stream.write(pb.SubscribeRequest(acks=acks))
            received += len(deliveries)
        done.set()

    async with insecure_channel(address) as channel:
        stream = RouterServiceStub(channel).Subscribe()
        start = pb.Subscription(name="receiver", groups=["receivers"], prefetch=prefetch)
        await stream.write(pb.SubscribeRequest(start=start))
        await stream.read()
        await asyncio.gather(report_arrival(done), acknowledge())
        await stream.done_writing()
        await stream.read()


async def calls_send(address: str, messages: int, size: int, distribution: str | None = None) -> None:
    from forebay.pb.router.v1 import router_pb2 as pb
    from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
    from support.common.direct import insecure_channel

    body = bytes(size)
    async with insecure_channel(address) as channel:
        router = RouterServiceStub(channel)
        recipient = "receivers" if distribution else "receiver"
        await channel.channel_ready()
        began, cpu = time.monotonic(), time.process_time()
        for first in range(0, messages, BATCH):
            batch = [pb.Message(name="m", body=body) for _ in range(min(BATCH, messages - first))]
            await router.Send(pb.SendRequest(recipient=recipient, messages=batch, distribution=distribution))
        report(at=began, cpu=time.process_time() - cpu)


group_receive = pool_receive = calls_receive
prefetch_receive, prefetch_send = partial(calls_receive, prefetch=1024), calls_send
group_send = partial(calls_send, distribution="DISTRIBUTION_ALL_MEMBERS")
pool_send = partial(calls_send, distribution="DISTRIBUTION_ONE_MEMBER")


async def calls_ask(address: str, messages: int, size: int) -> None:
    from forebay.pb.router.v1 import router_pb2 as pb
    from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
    from support.common.direct import insecure_channel

    request = pb.RequestRequest(recipient="receiver", message=pb.Message(name="ask", body=bytes(size)))
    async with insecure_channel(address) as channel:
        router = RouterServiceStub(channel)
        await time_requests(lambda: router.Request(request), messages)


# The rival.


async def rival_receive(address: str, messages: int, size: int) -> None:
    import nats

    client = await nats.connect(f"nats://{address}")
    received = 0
    done = asyncio.Event()

    async def handler(message: Any) -> None:
        nonlocal received
        received += 1
        if message.reply:
            await message.respond(message.data)
        elif received == messages:
            done.set()

    await client.subscribe("receiver", cb=handler)
    await client.flush()
    await report_arrival(done)
    await client.close()


async def rival_send(address: str, messages: int, size: int) -> None:
    import nats

    client = await nats.connect(f"nats://{address}")
    body = bytes(size)
    began, cpu = time.monotonic(), time.process_time()
    for _ in range(messages):
        await client.publish("receiver", body)
    await client.flush(timeout=120)
    report(at=began, cpu=time.process_time() - cpu)
    await client.close()


async def rival_ask(address: str, messages: int, size: int) -> None:
    import nats

    client = await nats.connect(f"nats://{address}")
    body = bytes(size)
    await time_requests(lambda: client.request("receiver", body, timeout=10), messages)
    await client.close()


async def rival_flood(address: str, messages: int, size: int) -> None:
    """Flood the stalled receiver. The server does not report the stall."""
    import nats

    client = await nats.connect(f"nats://{address}")
    body = bytes(size)
    report(ready=True)
    for number in range(messages):
        await client.publish("stalled", body)
        if not number % 1000:
            await client.flush(timeout=120)
    await client.flush(timeout=120)
    report(sent=messages)
    await wait_for_resume()
    await client.close()


async def rival_stall(address: str, messages: int, size: int) -> None:
    """Leave a socket unread until a line arrives on stdin, then count the messages received."""
    import socket

    host, _, port = address.partition(":")
    with socket.socket() as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        connection.connect((host, int(port)))
        connection.sendall(b'CONNECT {"verbose":false}\r\nSUB stalled 1\r\nPING\r\n')
        while b"PONG" not in connection.recv(4096):
            pass
        report(ready=True)
        await wait_for_resume()
        connection.settimeout(3.0)
        received = 0
        try:
            while data := connection.recv(1 << 20):
                received += data.count(b"MSG stalled")
        except TimeoutError, ConnectionError:
            pass
        report(got=received)


def main() -> None:
    side, role, address, messages, size = sys.argv[1:]
    uvloop.run(globals()[f"{side}_{role}"](address, int(messages), int(size)))


if __name__ == "__main__":
    main()
