"""The Spark pipeline on two cores.

    make bench NAME=pipeline ARGS='[ROWS]'

It archives and replays messages of 200 bytes with three headers: 200,000, or 2,000,000 with SCALE=10. The rivals are
the jobs and the Store of the last release, and plain gRPC and pyarrow scripts. A first run with a tenth of the messages
shows how the driver's memory grows.

Every row counts a whole job, from its command to its exit. The rows `-cpu` compare messages per CPU second with the
release, and include the driver, the JVM, its workers and the Store. The others compare messages per second with the
scripts.
"""

import asyncio
import json
import os
import random
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import pyarrow as pa
import pyarrow.parquet as pq

from bench.common import cost, ratio_line, scratch_directory
from bench.spark_jobs import KINDS, job, warmed_up, watch
from compat.released_code import extract
from forebay.client import make_message
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import blocking_channel
from support.common.releases import LAST_RELEASE
from support.store.server import StoreServer, run_store

ROWS = 200_000 * int(os.environ.get("SCALE", "1"))
BODY_BYTES = 200
BATCH = 1000
QUEUE = "orders"
FORMATS = ("parquet", "delta")


class Run(NamedTuple):
    """One job."""

    seconds: float
    cpu: dict[str, float]
    """CPU seconds by kind of process."""
    peak: dict[str, int]
    """Peak resident bytes of the driver's processes."""

    @property
    def total_cpu(self) -> float:
        return sum(self.cpu.values())


def main() -> None:
    rows = int(sys.argv[1]) if sys.argv[1:] else ROWS
    with warmed_up():
        small, large = (asyncio.run(measure_formats(count)) for count in (rows // 10, rows))
        with released_code():
            released = asyncio.run(measure_release(rows))
        plain = asyncio.run(measure_scripts(rows))
    for (name, form), run in large.items():
        growth = sum(run.peak.values()) / sum(small[name, form].peak.values())
        print(f"{name}-{form}: driver memory is {growth:.2f} times that of a tenth of the rows")
        print(ratio_line(f"{name}-{form}-cpu", rows / run.total_cpu, rows / released[name].total_cpu))
        print(ratio_line(f"{name}-{form}", rows / run.seconds, rows / plain[name]))


async def measure_formats(rows: int) -> dict[tuple[str, str], Run]:
    """Run both jobs with each format. A replay fills the queue for the next archive."""
    async with filled_store(rows) as (server, directory):
        return {
            (name, form): run
            for form in FORMATS
            for name, run in (
                await round_trip(server, rows, directory / form, f"--format={form}", "--include-replays")
            ).items()
        }


async def measure_release(rows: int) -> dict[str, Run]:
    async with filled_store(rows) as (server, directory):
        return await round_trip(server, rows, directory / LAST_RELEASE, "--format=parquet")


async def measure_scripts(rows: int) -> dict[str, float]:
    """Return the seconds that each script takes in this process."""
    seconds = {}
    async with filled_store(rows) as (server, directory):
        for name, script, left in (("archive", plain_archive, 0), ("replay", plain_replay, rows)):
            began = time.perf_counter()
            with blocking_channel(server.address) as channel:
                script(StoreServiceStub(channel), directory / "plain.parquet")
            seconds[name] = time.perf_counter() - began
            assert await depth(server) == left
    return seconds


async def round_trip(server: StoreServer, rows: int, archive: Path, *options: str) -> dict[str, Run]:
    """Move the messages out of the Store and back."""
    runs = {"archive": run_job(server, rows, "archive", "--queue", QUEUE, "--output", str(archive), *options)}
    assert await depth(server) == 0
    async with server.client() as store:
        await store.release(QUEUE)
    runs["replay"] = run_job(server, rows, "replay", "--input", str(archive), "--all-queues")
    assert await depth(server) == rows
    for name, run in runs.items():
        parts = ", ".join(f"{seconds:.1f} {kind}" for kind, seconds in run.cpu.items())
        print(f"{name} of {rows} messages, {archive.name}: {run.seconds:.1f} s, {run.total_cpu:.1f} s of CPU ({parts})")
        print(f"  driver memory at most {', '.join(map(format_peak, run.peak.items()))}", flush=True)
    return runs


@contextmanager
def released_code() -> Iterator[None]:
    """Make child processes run the last release, which is unpacked from the git history."""
    with scratch_directory() as directory:
        extract(LAST_RELEASE, directory, "services", "spark")
        with patch.dict(os.environ, PYTHONPATH=f"{directory}/services:{directory}/spark"):
            # This also compiles the modules, as the first run does for the current ones.
            modules = "forebay.store.service, forebay_spark.jobs.archive, forebay_spark.jobs.replay"
            program = f"import {modules}; print(forebay.__file__, forebay_spark.__file__)"
            assert subprocess.check_output([sys.executable, "-c", program], text=True).count(str(directory)) == 2
            yield


@asynccontextmanager
async def filled_store(rows: int) -> AsyncIterator[tuple[StoreServer, Path]]:
    generator = random.Random(0)

    def message() -> pb.Message:
        headers = {"content-type": "application/json", "source": "shop", "trace-id": generator.randbytes(8).hex()}
        return make_message(QUEUE, generator.randbytes(BODY_BYTES), headers=headers)

    with scratch_directory() as directory:
        async with run_store({QUEUE: {}}, directory, command=True) as server:
            async with server.client() as store, store.publisher() as publisher:
                for start in range(0, rows, BATCH):
                    await publisher.send([message() for _ in range(min(BATCH, rows - start))])
            yield server, directory


async def depth(server: StoreServer) -> int:
    async with server.client() as store:
        return (await store.queue(QUEUE)).status.ready


def run_job(server: StoreServer, rows: int, name: str, *arguments: str) -> Run:
    """Run a job as users do."""
    began, before = time.perf_counter(), cost(server.pid)
    with subprocess.Popen(
        job(name, "--store", server.address, *arguments), stdout=subprocess.PIPE, text=True
    ) as driver:
        used = watch(driver)
        seconds, output = time.perf_counter() - began, driver.stdout.read()
    assert driver.returncode == 0, output
    assert json.loads(output.splitlines()[-1])["figures"]["rows"] == rows, output
    cpu = {kind: sum(each.cpu for each in used if each.kind == kind) for kind in KINDS}
    peak = {kind: max(each.peak for each in used if each.kind == kind) for kind in ("Python", "Java")}
    return Run(seconds, {**cpu, "Store": (cost(server.pid) - before).cpu}, peak)


def format_peak(peak: tuple[str, int]) -> str:
    return f"{peak[1] / 1e6:.0f} MB {peak[0]}"


def plain_archive(store: StoreServiceStub, file: Path) -> None:
    """Write the same columns to one file, then remove the messages from the queue."""
    token = store.ClaimQueue(pb.ClaimQueueRequest(queue=QUEUE, owner="plain")).token
    (level,) = store.GetPositions(pb.GetPositionsRequest(queue=QUEUE, token=token)).levels
    start, writer = level.first, None
    while start < level.next:
        page = store.ReadRange(pb.ReadRangeRequest(queue=QUEUE, range=pb.PositionRange(start=start, end=level.next)))
        messages = list(page.messages)
        table = pa.table(
            {
                "position": pa.array(range(start, page.next), pa.int64()),
                "address": [each.address for each in messages],
                "timestamp": pa.array([each.taken_ms for each in messages], pa.timestamp("ms", "UTC")),
                "priority": [each.priority for each in messages],
                "headers": pa.array(
                    [list(each.headers.items()) if each.headers else [] for each in messages],
                    pa.map_(pa.string(), pa.string()),
                ),
                "body": [each.body for each in messages],
            }
        )
        writer = writer or pq.ParquetWriter(file, table.schema)
        writer.write_table(table)
        start = page.next
    writer.close()
    store.CommitPositions(pb.CommitPositionsRequest(queue=QUEUE, token=token, positions=[level.next]))


def plain_replay(store: StoreServiceStub, file: Path, publisher: str = "plain") -> None:
    """Publish the file's rows on one stream, and wait for their confirms."""

    def requests() -> Iterator[pb.PublishRequest]:
        first = 1
        for batch in pq.ParquetFile(file).iter_batches(BATCH, columns=["address", "priority", "headers", "body"]):
            request = pb.PublishRequest(publisher=publisher, first=first)
            for address, priority, headers, body in zip(*batch.to_pydict().values(), strict=True):
                request.messages.add(address=address, priority=priority, headers=dict(headers), body=body)
            first += len(batch)
            yield request

    for response in store.Publish(requests()):
        assert all(confirm.outcome == pb.OUTCOME_CONFIRMED for confirm in response.confirms)


if __name__ == "__main__":
    main()
