"""What compact-spill frees and costs on two cores.

    make bench NAME=spark ARGS='[ROW...]'

A real service writes each backlog twice, with 15,000 and 150,000 messages, or ten times as many with SCALE=10. One copy
is delivered as it is. The other is packed, grows by a hundredth, is packed again, and is then delivered.
"""

import argparse
import asyncio
import json
import os
import subprocess
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

from redis import Redis

from bench.common import MIB, cost, scratch_directory
from bench.spark_jobs import Usage, job, warmed_up, watch
from bench.spilled_backlogs import Backlog, articles, readings
from support.peers.valkey import Valkey, run_valkey

SIZES = [size * int(os.environ.get("SCALE", "1")) for size in (15_000, 150_000)]
ROWS = {"articles": articles, "readings": readings}
MAX_SHARE_LEFT = {"articles": 0.1, "readings": 0.25}
MAX_DRAIN_RATIO = 1.25


class Run(NamedTuple):
    """One run of the job."""

    figures: dict[str, Any]
    processes: list[Usage]

    @property
    def workers(self) -> list[Usage]:
        """The processes that ran tasks, the busiest first."""
        return sorted((each for each in self.processes if each.kind == "workers"), key=lambda each: -each.cpu)

    def __str__(self) -> str:
        figures, cpu = self.figures, sum(each.cpu for each in self.processes)
        shares = " and ".join(f"{each.cpu:.1f}" for each in self.workers[:2])
        return (
            f"read {figures['entriesIn']:,} entries in {figures['seconds']:.1f} s, after a start of "
            f"{figures['startSeconds']:.1f} s; {cpu:.1f} s of CPU, of which {shares} in the two busiest workers; "
            f"at most {max(each.peak for each in self.workers) / MIB:.0f} MiB in one worker"
        )


class DrainCost(NamedTuple):
    """Microseconds of CPU time per delivered message."""

    service: float
    redis: float

    def __str__(self) -> str:
        return f"{self.service:.1f} µs in the service and {self.redis:.1f} µs in Redis"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"any of {', '.join(ROWS)} (default: all)")
    parser.add_argument("--sizes", nargs="+", type=int, default=SIZES, metavar="N", help="messages in each backlog")
    options = parser.parse_args()
    sizes = options.sizes
    with warmed_up():
        for row in options.rows or ROWS:
            runs = [asyncio.run(measure(row, size)) for size in sizes]
            if len(runs) > 1:
                growth = runs[-1].figures["seconds"] / runs[0].figures["seconds"]
                print(judged(f"{row}-job-time", growth, sizes[-1] / sizes[0]), flush=True)


async def measure(row: str, size: int) -> Run:
    """Print the figures of one backlog, and return its first run."""
    async with filled(row, size) as (valkey, backlog):
        plain = await drain(valkey, backlog, size)
    async with filled(row, size) as (valkey, backlog):
        before = memory(valkey)
        first = await asyncio.to_thread(compact, valkey, backlog)
        after = memory(valkey)
        added = size // 100
        await backlog.fill(added)
        second = await asyncio.to_thread(compact, valkey, backlog)
        packed = await drain(valkey, backlog, size + added)
    print(f"{size:,} {row}")
    print(f"  memory in Redis: {before / 1e6:.2f} MB before, {after / 1e6:.2f} MB after")
    print(f"  first run: {first}")
    print(f"  second run, after {added:,} more: {second}")
    print(f"  delivery of one message: plain {plain}; packed {packed}")
    print(judged(f"{row}-{size}-memory", after / before, MAX_SHARE_LEFT[row]))
    print(judged(f"{row}-{size}-drain", sum(packed) / sum(plain), MAX_DRAIN_RATIO), flush=True)
    return first


def judged(name: str, ratio: float, target: float) -> str:
    """Format a ratio that should not exceed its target."""
    return f"{name} ratio={ratio:.3f} target={target:g} {'met' if ratio <= target else 'MISSED'}"


@asynccontextmanager
async def filled(row: str, size: int) -> AsyncIterator[tuple[Valkey, Backlog]]:
    """Run a new Valkey, and a service that has spilled a backlog to it."""
    with scratch_directory() as directory:
        async with run_valkey() as valkey, ROWS[row](directory, valkey.url) as backlog:
            await backlog.fill(size)
            yield valkey, backlog


def memory(valkey: Valkey) -> int:
    """Return the bytes that all keys take, with Redis's own overhead."""
    with Redis(port=valkey.port) as client:
        return sum(client.memory_usage(key, samples=0) or 0 for key in set(client.scan_iter(count=1000)))


def compact(valkey: Valkey, backlog: Backlog) -> Run:
    """Run the job as users do."""
    server = backlog.server
    uid = server.uids[f"{server.kind}/{server.name}"]
    command = job("compact-spill", "--service", server.kind.lower(), "--uid", uid, "--url", valkey.url)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        processes = watch(process)
        output = process.stdout.read()
    assert process.returncode == 0, output
    return Run(json.loads(output.splitlines()[-1])["figures"], processes)


async def drain(valkey: Valkey, backlog: Backlog, messages: int) -> DrainCost:
    """Deliver a backlog, and return the cost."""
    before = {pid: cost(pid) for pid in (backlog.server.pid, valkey.pid)}
    await backlog.drain()
    return DrainCost(*((cost(pid) - earlier).cpu * 1e6 / messages for pid, earlier in before.items()))


if __name__ == "__main__":
    main()
