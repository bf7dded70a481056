"""The fixture `summaries-v1.tar.xz`: a data directory with index summaries, and with hash tables in its snapshot.

It was recorded with `python -m compat.summaries`, in tests/.
"""

import asyncio
import tempfile
from pathlib import Path

from compat.fixtures import pack
from forebay.msgstore import RealDisk
from support.common.environment import DATA
from support.common.fake_clock import FakeClock
from support.store.hub import HubHarness, RecordingConsumer, queue

FIXTURE = DATA / "summaries-v1.tar.xz"
TTL_SECONDS = 3600
QUEUES = (
    queue("embedded", ttl_ms=1000 * TTL_SECONDS),
    queue("stored"),
    queue("copy", bindings=("stored",)),
)
BODIES = [b"message %d" % number for number in range(600)]
DELIVERED = 10
ACKNOWLEDGED = range(2, 7)
"""Positions in `embedded` and `stored`."""


async def record(directory: Path) -> None:
    queues = HubHarness(RealDisk(directory), FakeClock())
    await queues.open(*QUEUES)
    for name in ("embedded", "stored"):
        await queues.publish(name, *BODIES)
        consumer = RecordingConsumer(queues.hub, name, credit=DELIVERED)
        await consumer.deliveries(DELIVERED)
        await consumer.settle_safely(ACKNOWLEDGED.start + 1, len(ACKNOWLEDGED))
        consumer.close()
    await queues.close()
    pack(FIXTURE, {"data": directory})


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        asyncio.run(record(Path(name)))
