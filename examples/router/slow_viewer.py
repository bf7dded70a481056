"""Broadcasts 100 MB to a viewer that is stuck, and then lets it catch up: `slow_viewer.py ROUTER`."""

import asyncio
import sys
from contextlib import suppress

from forebay.client.router import Message, Process, Thread

FRAMES = 200


async def main(router: str) -> None:
    frames: asyncio.Queue[Message] = asyncio.Queue(1)

    async def view(thread: Thread, frame: Message) -> None:
        await frames.put(frame)

    async with Process.connect(router, "studio") as process:
        viewer = await process.thread("viewer", view)
        viewer.join("screens")
        camera = await process.thread("camera")
        for _ in range(FRAMES):
            camera.multicast("screens", "frame", bytes(500_000))
            await camera.drain()
        await process.flush()
        print(f"sent {FRAMES} frames")

        seen = 0
        with suppress(TimeoutError):
            while seen < FRAMES:
                async with asyncio.timeout(20):
                    await frames.get()
                seen += 1
        print(f"the viewer got {seen}")


asyncio.run(main(*sys.argv[1:]))
