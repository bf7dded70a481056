"""The cost of many queues in one Store, beside that of a Store with 10 queues. Lower is better.

    cd tests && ../.venv/bin/python -m bench.queues_bench [--queues N] [--messages N] [--rounds N] [--rows NAME...]

The Store runs as `forebay up` with a limit of 1,024 file descriptors. Each round starts it, publishes messages of 1 KB
to one queue after the other, changes its configuration, restarts it and checks the queues.
"""

import argparse
import asyncio
import resource
import signal
import statistics
import time
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import psutil
import yaml

from bench.common import cpu_seconds, ratio_line, scratch_directory
from forebay.client import ConfigClient, make_message
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.processes import Running
from support.store.server import StoreServer

FEW = 10
DESCRIPTORS = 1024
REPEATS = 3
IDLE_SECONDS = 5
ROWS = {
    "start": "CPU ms to start on an empty directory",
    "publish": "CPU µs per message",
    "add": "CPU ms to add a queue with the Apply call, which sends the whole configuration",
    "reload": "CPU ms to add a queue to the manifest file and send SIGHUP",
    "status": "CPU ms for GetStatus and ListQueues, which the operator polls",
    "scrape": "CPU ms for /metrics",
    "idle": "CPU µs per second without clients",
    "stop": "ms from SIGTERM to the exit",
    "restart": "CPU ms to start with messages in all queues",
    "memory": "peak resident MiB",
    "descriptors": "open file descriptors",
}


class Trial:
    """One round with one Store."""

    def __init__(self, directory: Path, queues: int) -> None:
        self.results: dict[str, float] = {"memory": 0, "descriptors": 0}
        self._server = StoreServer(directory)
        self._names = [f"q{number}" for number in range(queues)]
        self._file, self._log = directory / "manifests.yaml", directory / "up.log"
        for name in self._names:
            self._server.queue(name)
        self._file.write_text(_yaml(self._server.manifests()))

    async def run(self, rows: list[str], messages: int) -> None:
        """Measure at least these rows."""
        try:
            await self._start("start")
            await self._publish(messages)
            steps = {"reload": self._reload, "add": self._add, "status": self._status, "scrape": self._scrape}
            for row in (row for row in steps if row in rows):
                await steps[row]()  # the first Apply after a start from files parses every resource again
                async with self._cpu(row, 1000 / REPEATS):
                    for _ in range(REPEATS):
                        await steps[row]()
            if "idle" in rows:
                async with self._cpu("idle", 1e6 / IDLE_SECONDS):
                    await asyncio.sleep(IDLE_SECONDS)
            if {"stop", "restart", "memory", "descriptors"}.intersection(rows):
                await self._restart(messages)
        finally:
            await self._server.kill()

    def _used(self) -> float:
        """Return the CPU seconds of the Store's threads, more precisely than in clock ticks."""
        return cpu_seconds(self._server.pid)

    @asynccontextmanager
    async def _cpu(self, row: str, scale: float) -> AsyncIterator[None]:
        before = self._used()
        yield
        self._record(row, (self._used() - before) * scale)

    def _record(self, row: str, value: float) -> None:
        self.results[row] = value
        self._sample()
        print(f"  {len(self._names)} queues: {row} {value:,.0f}, so far {self.results['memory']:.0f} MiB", flush=True)

    def _sample(self) -> None:
        status = Path(f"/proc/{self._server.pid}/status").read_text()
        peak = int(status.partition("VmHWM:")[2].split()[0]) / 1024
        for row, value in (("memory", peak), ("descriptors", psutil.Process(self._server.pid).num_fds())):
            self.results[row] = max(self.results[row], value)

    async def _start(self, row: str) -> None:
        self._log.write_text("")
        self._server.running = Running([FOREBAY, "up", "-f", self._file, "--data", self._server.data], self._log)
        resource.prlimit(self._server.pid, resource.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS))
        await self._logged("Services (data in", 1)
        self._record(row, self._used() * 1000)

    async def _logged(self, text: str, times: int) -> None:
        def found() -> bool:
            assert self._server.is_running, self._server.running.tail()
            return self._log.read_text().count(text) >= times

        await eventually(found, within=600, every=0.1)

    async def _publish(self, messages: int) -> None:
        batch = [make_message(name, bytes(1000)) for name in self._names for _ in range(messages)]
        async with self._server.client() as store, self._cpu("publish", 1e6 / len(batch)):
            for first in range(0, len(batch), 1000):
                await store.publish_batch(batch[first : first + 1000])

    def _declare(self) -> None:
        self._server.queue(f"extra{len(self._server.queues)}")

    async def _add(self) -> None:
        self._declare()
        await self._server.applied()

    async def _reload(self) -> None:
        self._declare()
        with self._file.open("a") as file:
            file.write(_yaml(self._server.manifests()[-1:]))
        applied = self._log.read_text().count("configuration applied")
        self._server.running.send(signal.SIGHUP)
        await self._logged("configuration applied", applied + 1)

    async def _status(self) -> None:
        async with ConfigClient.connect(self._server.address) as config, self._server.client() as store:
            await config.status()
            await store.queues()

    async def _scrape(self) -> None:
        assert (await self._server.page("metrics"))[0] == 200

    async def _restart(self, messages: int) -> None:
        self._sample()
        began = time.perf_counter()
        await self._server.stop()
        self.results["stop"] = (time.perf_counter() - began) * 1000
        await self._start("restart")
        async with self._server.client() as store:
            depths = {queue.name: queue.ready for queue in await store.queues()}
            assert all(depths[name] == messages for name in self._names)
            for name in self._names[:: max(1, len(self._names) // 500)]:
                assert await store.get(name)
        self._sample()


def _yaml(manifests: list[dict]) -> str:
    return yaml.dump_all(manifests, Dumper=getattr(yaml, "CSafeDumper", yaml.SafeDumper), explicit_start=True)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--queues", type=int, default=1000)
    parser.add_argument("--messages", type=int, default=10, help="per queue")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    options = parser.parse_args()
    results: dict[tuple[str, int], list[float]] = defaultdict(list)
    counts = [options.queues, FEW]
    for _ in range(options.rounds):
        for count in counts:
            with scratch_directory() as directory:
                trial = Trial(directory, count)
                await trial.run(options.rows, options.messages)
            for row, value in trial.results.items():
                results[row, count].append(value)
        counts.reverse()
    for row in options.rows:
        ours, rival = (statistics.median(results[row, count]) for count in (options.queues, FEW))
        print(f"  {ROWS[row]}\n{ratio_line(f'queues-{row}', ours, rival)}")


if __name__ == "__main__":
    asyncio.run(main())
