"""Measure what a message over gRPC costs a Store, and compare single confirms with NATS JetStream.

    cd tests && ../.venv/bin/python -m bench.grpc_bench [--rounds N] [--seconds N] [--rows NAME...] [--directory DIR]

`tests/bench/install.sh store` builds the Go programs. These rows print the Store's CPU time per message:

    send              50 Go callers of `Send`, and nothing consumes. The rival is the last release.
    send-workers      The same with 10 workers, as in the row `grpc-calls` of store_bench.
    mirror            Python clients that start at a mirror, against ones at the primary. All three pods count.
    virtual-host      Python clients that choose a virtual host, against ones that do not.
    virtual-host-ids  The same with messages that have an ID and an exchange.

The rows `jetstream-1` and `jetstream-50` print messages per second of that many Go publishers, which wait for each
confirm, and one Go consumer. JetStream runs once with a stream that removes nothing, and once with a work queue.
"""

import argparse
import asyncio
import json
import os
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

from bench import jetstream, store_load
from bench.common import cost, in_turns, ratio_line, scratch_directory
from bench.everyday.comparison import GO_LOAD, WARM_UP
from bench.everyday.workloads import GRPC_WORKLOADS, Workload
from bench.loads import PREFETCH, Load, steady_rate
from bench.programs import REPORT_TIMEOUT, executable
from bench.store_brokers import check_in_sync, run_mirrored_store
from compat.released_code import extract
from forebay.client import Store
from support.common.releases import LAST_RELEASE
from support.store.server import StoreServer, run_store

QUEUE, HOST = "jobs", "team"
MESSAGES_PER_SECOND = 20_000
"""Python clients move this many messages for each of `--seconds`."""


class Result(NamedTuple):
    """The figures of one round."""

    rate: float
    cpu: float
    """Microseconds per message."""


def cpu_seconds(servers: Sequence[StoreServer]) -> float:
    return sum(cost(each.pid).cpu for each in servers)


@dataclass(frozen=True)
class Bench:
    """The settings of one run."""

    directory: Path
    rounds: int
    seconds: int

    async def send(self, name: str, workload: Workload) -> None:
        async def cpu(server: StoreServer) -> float:
            result = await self._run_go(server, workload)
            async with server.client() as store:
                await store.purge(QUEUE)
            return result.cpu

        async with self._store() as current, self._released_store() as released:
            await self._compare(name, {"Store": partial(cpu, current), "last release": partial(cpu, released)})

    async def mirror(self) -> None:
        async with run_mirrored_store(self.directory, 1) as pods:
            run = partial(self._run_python, list(pods.pods.values()), Load())
            mirror, primary = pods.mirrors()[0].address, pods.primary.address
            await self._compare(
                "mirror", {"at a mirror": partial(run, mirror), "at the primary": partial(run, primary)}
            )
            check_in_sync(pods)

    async def virtual_host(self, name: str, load: Load) -> None:
        async with run_store({}, self.directory, command=True, virtualHosts=[{"name": HOST}]) as server:
            [queue] = store_load.queues(1)
            for host in (None, HOST):
                async with Store.connect(server.address, virtual_host=host) as store:
                    await store.declare_queue(queue)
                    await store.bind("amq.topic", queue, store_load.ADDRESS)
            run = partial(self._run_python, [server], address=server.address)
            chosen = replace(load, virtual_host=HOST)
            await self._compare(name, {"with a virtual host": partial(run, chosen), "without": partial(run, load)})

    async def jetstream(self, publishers: int) -> None:
        workload = Workload(protocol="grpc", publishers=publishers, prefetch=PREFETCH)

        async def ours() -> float:
            return (await self._run_go(server, workload)).rate

        async def rival(*, work_queue: bool) -> float:
            load = Load(size=workload.size, window=1, seconds=self.seconds + 1)
            async with jetstream.run_jetstream(self.directory) as address:
                await asyncio.to_thread(os.sync)
                samples = await jetstream.run_load(address, load, publishers=publishers, work_queue=work_queue)
            return steady_rate(samples, warm_up=1)

        rivals = {"stream": partial(rival, work_queue=False), "work-queue": partial(rival, work_queue=True)}
        async with self._store() as server:
            medians = await in_turns({"Store": ours, **rivals}, self.rounds)
        for name in rivals:
            print(ratio_line(f"jetstream-{publishers}-{name}", medians["Store"], medians[name]), flush=True)

    async def _compare(self, name: str, sides: dict[str, Callable[[], Awaitable[float]]]) -> None:
        ours, rival = (await in_turns(sides, self.rounds)).values()
        print(f"{name} ours={ours:.1f}µs rival={rival:.1f}µs ratio={ours / rival:.2f}", flush=True)

    @asynccontextmanager
    async def _store(self) -> AsyncIterator[StoreServer]:
        async with run_store({QUEUE: {}}, self.directory, command=True) as server:
            yield server

    @asynccontextmanager
    async def _released_store(self) -> AsyncIterator[StoreServer]:
        code = extract(LAST_RELEASE, self.directory / "release", "services")
        with patch.dict(os.environ, PYTHONPATH=str(code / "services")):
            async with self._store() as server:
                yield server

    async def _run_go(self, server: StoreServer, workload: Workload) -> Result:
        run = {"url": server.address, "queues": [QUEUE], "warm_up": WARM_UP, "seconds": self.seconds}
        # Write-back left by an earlier round would stall this one's syncs.
        await asyncio.to_thread(os.sync)
        async with executable(GO_LOAD, json.dumps(asdict(workload) | run)) as generator:
            await generator.read_report()
            before = cpu_seconds([server])
            report = await generator.read_report()
            used = cpu_seconds([server]) - before
            assert await asyncio.wait_for(generator.process.wait(), REPORT_TIMEOUT) == 0, "the load generator failed"
        return Result(report["messages"] / report["seconds"], used * 1e6 / report["messages"])

    async def _run_python(self, servers: Sequence[StoreServer], load: Load, address: str) -> float:
        """Return the servers' microseconds of CPU time per message."""
        count = MESSAGES_PER_SECOND * self.seconds
        before = cpu_seconds(servers)
        await store_load.run_load(address, replace(load, messages=count))
        return (cpu_seconds(servers) - before) * 1e6 / count


ROWS = {
    "send": partial(Bench.send, name="send", workload=replace(GRPC_WORKLOADS["grpc-calls"], workers=0)),
    "send-workers": partial(Bench.send, name="send-workers", workload=GRPC_WORKLOADS["grpc-calls"]),
    "mirror": Bench.mirror,
    "virtual-host": partial(Bench.virtual_host, name="virtual-host", load=Load()),
    "virtual-host-ids": partial(Bench.virtual_host, name="virtual-host-ids", load=Load(has_ids=True)),
    "jetstream-1": partial(Bench.jetstream, publishers=1),
    "jetstream-50": partial(Bench.jetstream, publishers=50),
}


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=2, help="measured per round, after the warm-up")
    parser.add_argument("--rows", nargs="+", default=list(ROWS), choices=ROWS)
    parser.add_argument("--directory", type=Path, help="a directory on a disk (default: TMPDIR)")
    options = parser.parse_args()
    if not GO_LOAD.exists() or jetstream.lacking():
        sys.exit("needs the Go programs: tests/bench/install.sh store")
    with scratch_directory(options.directory) as directory:
        bench = Bench(directory, options.rounds, options.seconds)
        for name in options.rows:
            print(f"{name}, load average {os.getloadavg()[0]:.1f}", flush=True)
            await ROWS[name](bench)


if __name__ == "__main__":
    asyncio.run(main())
