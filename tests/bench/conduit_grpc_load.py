"""The client of conduit_grpc_bench, which also runs with the last release.

Arguments: ADDRESS BATCH SUBSCRIBERS SECONDS [merge] [hold]
"""

import asyncio
import json
import sys
import time
from collections import deque

from forebay.client.conduitservice import ConduitClient, Publisher, Subscription
from forebay.pb.conduit.v1 import conduit_pb2 as pb

URI = "/bench/samples"
SAMPLE, LAST = bytes(64), b"last"
MAX_UNANSWERED = 4000
"""Samples without an outcome at which the publisher waits."""


async def publish(publisher: Publisher, batch: int, seconds: float) -> int:
    """Publish for some time, and return the number of samples."""
    samples, outcomes, calls = [SAMPLE] * batch, deque(), 0
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        outcomes.append(await publisher.send(samples))
        calls += 1
        if len(outcomes) * batch >= MAX_UNANSWERED:
            assert (await outcomes.popleft()).accepted == batch
    for outcome in outcomes:
        assert (await outcome).accepted == batch
    await publisher.publish([LAST])
    return calls * batch + 1


async def receive(subscription: Subscription) -> int:
    """Return the number of samples up to the last."""
    count = 0
    async for delivery in subscription:
        count += len(delivery.samples)
        if delivery.samples[-1] == LAST:
            break
    return count


async def main(address: str, batch: int, subscribers: int, seconds: float, options: list[str]) -> None:
    async with ConduitClient.connect(address) as client, client.attach("bench") as attachment:
        slow = pb.SLOW_HOLD if "hold" in options else None
        subscriptions = [await attachment.subscribe(URI, slow=slow) for _ in range(subscribers)]
        publisher = await attachment.publisher(URI, merge="merge" in options)
        await publisher.publish([])
        started, cpu = time.monotonic(), time.process_time()
        sent, *received = await asyncio.gather(publish(publisher, batch, seconds), *map(receive, subscriptions))
        assert received == [sent] * subscribers
        print(json.dumps({"samples": sent, "seconds": time.monotonic() - started, "cpu": time.process_time() - cpu}))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4]), sys.argv[5:]))
