"""A simulated oven that publishes its temperature, and waits until the gateway has stored each batch."""

import argparse
import asyncio
import json
import random
import signal
import time
from datetime import UTC, datetime
from pathlib import Path

from forebay.client.conduit import ConduitNodeSettings, Node

BATCH = 50
KEY_ID = 1


async def measure(node: Node, name: str, count: int, rate: float) -> None:
    publisher = node.publisher(f"/plant/{name}/temperature")
    for first in range(0, count, BATCH):
        numbers, began = range(first, min(first + BATCH, count)), time.monotonic()
        now = datetime.now(UTC).isoformat()
        readings = [
            {"device": name, "number": number, "time": now, "celsius": round(random.gauss(180, 2), 1)}
            for number in numbers
        ]
        attempt = await publisher.deliver([json.dumps(each).encode() for each in readings], durable=True)
        print(f"{name}: readings {numbers[0]} to {numbers[-1]} confirmed in attempt {attempt}", flush=True)
        await asyncio.sleep(began + BATCH / rate - time.monotonic())


async def main(name: str, gateway: str, count: int, rate: float, keys: dict[int, bytes]) -> None:
    async with Node(ConduitNodeSettings(peers=(gateway,), scout_interval=1, keys=keys)) as node:
        measuring = asyncio.create_task(measure(node, name, count, rate))
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, measuring.cancel)
        await asyncio.wait([measuring])
        if not measuring.cancelled():
            measuring.result()  # raises its error, if any


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("name", help="the device's name, e.g. oven-1")
parser.add_argument("gateway", help="the gateway's address, e.g. udp/127.0.0.1:7448")
parser.add_argument("--count", type=int, default=200, help="number of readings (default: 200)")
parser.add_argument("--rate", type=float, default=100, help="readings per second (default: 100)")
parser.add_argument("--key-file", type=Path, help=f"file with the gateway's authentication key of ID {KEY_ID}")
arguments = parser.parse_args()
device_keys = {KEY_ID: arguments.key_file.read_bytes()} if arguments.key_file else {}
asyncio.run(main(arguments.name, arguments.gateway, arguments.count, arguments.rate, device_keys))
