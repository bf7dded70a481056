"""A fleet of idle devices, each with its own command URI, and the gRPC application of their ConduitNode.

    python -m bench.conduit_fleet {application,devices} ADDRESS DEVICES

Every device is a whole node with default settings. It subscribes to its commands and publishes one reading. The
application answers that with a command, after which nothing but keepalives flow.
"""

import asyncio
import resource
import sys
from contextlib import AsyncExitStack

import uvloop

from bench.programs import report, wait_for_resume
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient

JOINING = 16
"""Devices that connect at the same time."""


async def application(address: str, count: int) -> None:
    async with ConduitClient.connect(address) as client, client.attach("fleet") as attachment:
        publishers = [await attachment.publisher(f"/commands/device-{number}") for number in range(count)]
        readings = await attachment.subscribe("/readings/**")
        report(ready=True)
        joined = 0
        while joined < count:
            for reading in (await anext(readings)).samples:
                await publishers[int(reading)].publish([b"start"])
                joined += 1
        await wait_for_resume()


async def devices(locator: str, count: int) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    settings = ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(locator,), discovery_timeout=600)
    turns = asyncio.Semaphore(JOINING)

    async def join(number: int) -> None:
        async with turns:
            node = await stack.enter_async_context(Node(settings))
            commands = node.subscribe(f"/commands/device-{number}")
            await node.publisher(f"/readings/device-{number}").write([b"%d" % number])
            await anext(commands)

    async with AsyncExitStack() as stack:
        await asyncio.gather(*map(join, range(count)))
        report(joined=count)
        await wait_for_resume()


def main() -> None:
    role, address, count = sys.argv[1:]
    uvloop.run({"application": application, "devices": devices}[role](address, int(count)))


if __name__ == "__main__":
    main()
