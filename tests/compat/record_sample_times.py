"""Records `conduit-sample-times-v1.json`: packed and unpacked batches, with and without a time of their own.

In tests/: `python -m compat.record_sample_times FILE`.
"""

import asyncio
import time

from compat.record_packed_subscription import EXPORT, write_fixture
from forebay.protocols.conduit.subscribers import Delivery
from support.conduit.readings import readings
from support.conduit.subscription_log import Stored
from support.peers.valkey import run_valkey

HOUR = 3_600_000_000


async def record() -> dict:
    async with run_valkey() as valkey:
        async with Stored(valkey.url, valkey.url) as stored:
            for number, delay in enumerate([0, HOUR] * 4):
                if number == 6:
                    await stored.pack()
                delivery = Delivery(bytes(16), 1, "/plant/press", readings(2, 2 * number))
                stored.log.add([delivery], time.time_ns() // 1000 - delay)
                await stored.log.write()
            times = [delivery.unix_micros for delivery in await stored.log.read(0, 100)]
            await stored.table.release()
        return {"times": times, "commands": await valkey.command("EVAL", EXPORT, 0)}


if __name__ == "__main__":
    write_fixture(asyncio.run(record()))
