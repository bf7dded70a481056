"""An edge device with an embedded node. Usage: `edge.py PEER...`, such as `edge.py udp/127.0.0.1:7448`.

It publishes an oven's temperature to /edge/oven/temp ten times per second, and reads the target from /edge/oven/set.
"""

import asyncio
import signal
import sys

from forebay.client.conduit import ConduitNodeSettings, Delivery, Node


class Oven:
    """A simulated oven that gradually approaches its target temperature."""

    def __init__(self) -> None:
        self.temperature = self.target = 20.0

    async def set_target(self, delivery: Delivery) -> None:
        """Use the latest sample as the target temperature."""
        self.target = float(delivery.payloads[-1])
        print(f"target set to {self.target:g} degrees", flush=True)

    def measure(self) -> bytes:
        """Return the current temperature."""
        self.temperature += (self.target - self.temperature) / 2
        return f"{self.temperature:.1f}".encode()


async def main(*peers: str) -> None:
    oven = Oven()
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with Node(ConduitNodeSettings(peers=peers)) as node:
        node.subscribe("/edge/oven/set", oven.set_target)
        publisher = node.publisher("/edge/oven/temp")
        while not stop.is_set():
            await publisher.write([oven.measure()])
            await asyncio.sleep(0.1)


asyncio.run(main(*sys.argv[1:]))
