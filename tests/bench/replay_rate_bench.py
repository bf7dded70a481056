"""A replay's steady rate, without Spark's start.

    make bench NAME=replay-rate ARGS='[ROWS]'

It replays the messages of `pipeline_bench` from a Delta table, in a session that has replayed before. The rival is the
plain script of `pipeline_bench`. Each figure is the median of three runs, after a first one. The row `-cpu` includes
the driver, the JVM and its workers, but not the Store.
"""

import asyncio
import time
from statistics import median
from uuid import uuid4

from bench.common import ratio_line
from bench.pipeline_bench import QUEUE, depth, filled_store, plain_replay
from bench.table_bench import ROWS, RUNS, session
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import blocking_channel
from support.spark.archives import committed_files


async def main():
    async with filled_store(ROWS) as (server, directory):
        with session(2) as run:
            table = directory / "table"
            run("archive", "--store", server.address, "--queue", QUEUE, "--output", table, "--format=delta", misfits=0)
            async with server.client() as store:
                await store.release(QUEUE)
            cpu, wall = await repeat(
                "replay", server, lambda: run("replay", "--store", server.address, "--input", table, "--all-queues")
            )
        script_cpu, script_wall = await repeat("gRPC and pyarrow", server, lambda: script(server, table))
    print(ratio_line("replay-steady", ROWS / wall, ROWS / script_wall))
    print(ratio_line("replay-steady-cpu", ROWS / cpu, ROWS / script_cpu))


async def repeat(name, server, replay):
    """Return the medians of CPU and wall seconds. Each run fills the empty queue."""
    runs = []
    for _ in range(1 + RUNS):
        runs.append(replay())
        assert await depth(server) == ROWS
        async with server.client() as store:
            await store.purge(QUEUE)
    cpu, wall = map(median, zip(*runs[1:], strict=True))
    print(f"{name} of {ROWS} messages: {cpu:.2f} s of CPU, {wall:.2f} s", flush=True)
    return cpu, wall


def script(server, table):
    files = committed_files(table)
    before = time.process_time()
    began = time.perf_counter()
    with blocking_channel(server.address) as channel:
        for file in files:
            plain_replay(StoreServiceStub(channel), file.path, publisher=uuid4().hex)
    return time.process_time() - before, time.perf_counter() - began


if __name__ == "__main__":
    asyncio.run(main())
