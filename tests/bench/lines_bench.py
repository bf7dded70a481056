"""The CPU time for each line of `conduit pub --lines`, against `store publish --lines`.

    make bench NAME=lines

It counts the command and the service. A durable subscription stores the samples, so its Valkey counts too. The cost of
a command with one line is subtracted.
"""

import asyncio
import sys
from functools import partial
from pathlib import Path

from bench.commands_bench import command_milliseconds, run_broker
from bench.common import cpu_seconds, in_turns, scratch_directory
from integration.conduit.service.waiting import wait_for_recovery
from support.conduit.readings import readings
from support.conduit.server import ConduitProcess
from support.peers.valkey import run_valkey

LINES = 100_000
TARGET = 3.0


async def nanoseconds_per_line(directory: Path, pids: list[int], *words: str) -> float:
    async def milliseconds(lines: int) -> float:
        file = directory / "lines"
        file.write_bytes(b"\n".join(readings(lines)))
        before = sum(map(cpu_seconds, pids))
        spent = await asyncio.to_thread(command_milliseconds, *words, str(file), "--lines")
        return spent + 1000 * (sum(map(cpu_seconds, pids)) - before)

    return (await milliseconds(LINES + 1) - await milliseconds(1)) / LINES * 1e6


async def main(directory: Path) -> bool:
    async with run_valkey() as valkey, run_broker(directory, queues=1) as broker:
        node = ConduitProcess(valkey.directory, "press", valkey.url)
        try:
            await node.start()
            async with node.client() as client:
                await wait_for_recovery(client)
                await client.create_subscription("archive", "/press")
            measure = partial(nanoseconds_per_line, directory)
            sides = {
                "conduit": partial(
                    measure, [node.pid, valkey.pid], "conduit", "pub", "/press", "--address", node.address, "--file"
                ),
                "store": partial(
                    measure, [broker.pid], "store", "publish", "q0", "--exchange", "", "--address", broker.address
                ),
            }
            conduit, store = (await in_turns(sides, 3)).values()
            async with node.client() as client:
                assert (await client.subscription("archive")).samples == 3 * (LINES + 2)
        finally:
            await node.close()
    print(f"lines conduit_ns={conduit:.0f} store_ns={store:.0f} ratio={conduit / store:.2f}")
    return conduit <= TARGET * store


if __name__ == "__main__":
    with scratch_directory() as scratch:
        sys.exit(not asyncio.run(main(scratch)))
