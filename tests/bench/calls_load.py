"""Makes ordinary calls with the release on its path, and prints their number and its CPU time. See `calls_bench`."""

import asyncio
import json
import os
import sys
import time
from contextlib import asynccontextmanager
from itertools import count

from forebay.client import Outcome, OutfeedClient, Store
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Process, ProcessSettings

BODY = bytes(100)
ARTICLE = (
    "Path: bench!not-for-mail\r\nFrom: bench@example.com\r\nNewsgroups: misc.test\r\nSubject: A call\r\n"
    "Date: {date}\r\nMessage-ID: <{name}@example.com>\r\n\r\n" + "x" * 100 + "\r\n"
)
ROUTER_BATCH = 256


def connect(address, name, transport):
    return Process.connect(address, name, settings=ProcessSettings(sockets=transport == "socket"))


@asynccontextmanager
async def store(address):
    async with Store.connect(address) as client:
        yield lambda: client.publish("jobs", BODY)


@asynccontextmanager
async def conduit(address, method):
    async with ConduitClient.connect(address) as client, client.attach("bench") as attachment:
        call = getattr(await attachment.publisher("/bench"), method)
        yield lambda: call([BODY])


@asynccontextmanager
async def outfeed(address):
    date, numbers = time.strftime("%d %b %Y %H:%M:%S +0000", time.gmtime()), count()

    async def offer():
        offered = client.offer([ARTICLE.format(date=date, name=f"{os.getpid()}.{next(numbers)}").encode()])
        [verdict] = await offered
        assert verdict.outcome == Outcome.OUTCOME_ACCEPTED, verdict

    async with OutfeedClient.connect(address) as client:
        yield offer


@asynccontextmanager
async def router(address, transport):
    """One call sends a batch, with `drain` after each message."""

    async def send_batch():
        for _ in range(ROUTER_BATCH):
            sender.send("receiver", "m", BODY)
            await sender.drain()

    async with connect(address, "sender", transport) as process:
        sender = await process.thread(f"sender-{os.getpid()}")
        yield send_batch
        await process.flush()


async def send(service, address, tasks, seconds, *options):
    calls = 0

    async def repeat(call, end):
        nonlocal calls
        while time.monotonic() < end:
            await call()
            calls += 1

    async with {"store": store, "conduit": conduit, "outfeed": outfeed, "router": router}[service](
        address, *options
    ) as call:
        await call()
        print("ready", flush=True)
        await asyncio.to_thread(input)
        cpu, end = time.process_time(), time.monotonic() + float(seconds)
        await asyncio.gather(*(repeat(call, end) for _ in range(int(tasks))))
        cpu = time.process_time() - cpu
    print(json.dumps({"messages": calls * (ROUTER_BATCH if service == "router" else 1), "cpu": cpu}))


async def receive(service, address, transport=""):
    """Discard messages until the process is ended."""

    async def discard(*_):
        pass

    if service == "router":
        async with connect(address, "receiver", transport) as process:
            thread = await process.thread("receiver", discard)
            print("ready", flush=True)
            await thread.wait()
    else:
        async with ConduitClient.connect(address) as client, client.attach("receiver") as attachment:
            subscription = await attachment.subscribe("/bench")
            print("ready", flush=True)
            async for _ in subscription:
                pass


if __name__ == "__main__":
    asyncio.run({"send": send, "receive": receive}[sys.argv[1]](*sys.argv[2:]))
