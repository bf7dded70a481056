"""Exits with calls in progress, which gRPC cancels while Python finalizes. Argument: an address that never answers."""

import asyncio
import sys

from forebay.client.channels import open_channel

channel = open_channel(sys.argv[1])


async def main():
    calls = [channel.get().stream_stream("/test/Read")(wait_for_ready=True) for _ in range(20)]
    await asyncio.sleep(0)
    return calls


calls = asyncio.run(main())
