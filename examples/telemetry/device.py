"""A simulated oven that publishes its temperature, and sends each batch until the gateway has confirmed it."""

import argparse
import asyncio
import json
import random
import time
from datetime import UTC, datetime

from forebay.client.conduit import ConduitNodeSettings, Node, Publisher, SamplesLostError

BATCH = 50


async def send(node: Node, publisher: Publisher, samples: list[bytes]) -> bool:
    """Return True once the gateway has stored the samples, or False if their outcome is unknown."""
    await node.until(lambda: publisher.matched)
    unmatched = publisher.unmatched
    await publisher.write(samples)
    try:
        await node.drained()
    except SamplesLostError:
        return False
    return publisher.unmatched == unmatched


async def main(name: str, gateway: str, count: int, rate: float) -> None:
    async with Node(ConduitNodeSettings(peers=(gateway,), scout_interval=1)) as node:
        publisher = node.publisher(f"/plant/{name}/temperature")
        for first in range(0, count, BATCH):
            numbers, began, attempt = range(first, min(first + BATCH, count)), time.monotonic(), 1
            now = datetime.now(UTC).isoformat()
            readings = [
                {"device": name, "number": number, "time": now, "celsius": round(random.gauss(180, 2), 1)}
                for number in numbers
            ]
            while not await send(node, publisher, [json.dumps(r | {"attempt": attempt}).encode() for r in readings]):
                attempt += 1
            print(f"{name}: readings {numbers[0]} to {numbers[-1]} confirmed in attempt {attempt}", flush=True)
            await asyncio.sleep(began + BATCH / rate - time.monotonic())


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("name", help="the device's name, e.g. oven-1")
parser.add_argument("gateway", help="the gateway's address, e.g. udp/127.0.0.1:7448")
parser.add_argument("--count", type=int, default=200, help="number of readings (default: 200)")
parser.add_argument("--rate", type=float, default=100, help="readings per second (default: 100)")
asyncio.run(main(**vars(parser.parse_args())))
