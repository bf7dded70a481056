"""A gateway and a fleet of devices that take turns to send one sample, with their own keys or with a shared one.

    python -m bench.conduit_identities {gateway,devices} PORT DEVICES {own,shared}

Every device is a whole node, and every sample is a datagram of its own. The gateway is the core of a ConduitNode
without gRPC. It reports the samples that it receives per second of its own CPU time, once all devices have connected.
"""

import asyncio
import resource
import sys
import time
from contextlib import AsyncExitStack
from itertools import cycle, islice

import uvloop

from bench.programs import report, wait_for_resume
from forebay.client.conduit import ConduitNodeSettings, Node, Publisher
from forebay.protocols.conduit.device import Device, Right

SHARED = b"the key of the whole fleet"
SAMPLES = 20_000
LEASE = 600.0
"""Long enough that no keepalive is counted as the cost of a sample."""
JOINING = 16
"""Devices that connect at the same time."""
BURST = 20
"""Devices that send at the same time."""


def name(number: int) -> str:
    return f"device-{number}"


def own_key(number: int) -> bytes:
    return b"%032d" % number


async def gateway(port: int, count: int, keys: str) -> None:
    settings = ConduitNodeSettings(listen=f"udp/127.0.0.1:{port}", max_peers=2 * count, keys={1: SHARED}, lease=LEASE)
    async with Node(settings) as node:
        if keys == "own":
            rights = (Right((f"/readings/{name(number)}/**",)) for number in range(count))
            node.participant.node.admit([Device(name(at), right, key=own_key(at)) for at, right in enumerate(rights)])
        readings, received, began = node.subscribe("/readings/**"), 0, 0.0
        report(ready=True)
        # Each device's first two samples belong to the start.
        async for delivery in readings:
            received += len(delivery.payloads)
            if received <= 2 * count:
                began = time.process_time()
            elif received >= 2 * count + SAMPLES:
                break
        report(rate=SAMPLES / (time.process_time() - began))
        await wait_for_resume()


async def devices(port: int, count: int, keys: str) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    turns = asyncio.Semaphore(JOINING)

    async def join(number: int) -> tuple[Node, Publisher]:
        settings = ConduitNodeSettings(
            listen="udp/127.0.0.1:0",
            peers=(f"udp/127.0.0.1:{port}",),
            peer_id=name(number).encode(),
            keys={1: own_key(number) if keys == "own" else SHARED},
            lease=LEASE,
            discovery_timeout=LEASE,
        )
        async with turns:
            node = await stack.enter_async_context(Node(settings))
            device = node, node.publisher(f"/readings/{name(number)}/temp")
            await send(*device)
            return device

    async with AsyncExitStack() as stack:
        fleet = cycle(await asyncio.gather(*map(join, range(count))))
        for _ in range((count + SAMPLES) // BURST + 1):
            await asyncio.gather(*(send(*device) for device in islice(fleet, BURST)))
        await wait_for_resume()


async def send(node: Node, publisher: Publisher) -> None:
    await publisher.write([bytes(64)])
    await node.drained()


def main() -> None:
    role, port, count, keys = sys.argv[1:]
    uvloop.run({"gateway": gateway, "devices": devices}[role](int(port), int(count), keys))


if __name__ == "__main__":
    main()
