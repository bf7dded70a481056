"""The peers that receive articles in benchmarks and report their rates."""

import asyncio
import json
import signal
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from typing import NamedTuple

from bench.common import scratch_directory
from support.common.eventually import eventually
from support.common.ports import free_port
from support.peers.inn import InnPeer

DISCARD = Path(__file__).parent.parent / "support" / "peers" / "discard.py"


class Receiver:
    """A running peer. `articles` and `seconds` hold its own measurements once it has stopped."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.articles = 0
        self.seconds = 0.0
        self.cpu = 0.0
        """CPU seconds used while receiving articles."""
        self.waited = 0.0
        """Seconds spent runnable but waiting for a core."""

    @property
    def load(self) -> float:
        """Fraction of one core used. At 1, the single-threaded peer is the bottleneck."""
        return self.cpu / self.seconds

    @property
    def waiting(self) -> float:
        """Fraction of the time spent waiting for a core."""
        return self.waited / self.seconds

    @property
    def rate(self) -> float:
        """Articles per second, from the first offer or acceptance to the last acceptance."""
        return self.articles / self.seconds


class DiscardingPeer(Receiver):
    """A peer that keeps nothing, and reports its counts while it runs."""

    def __init__(self, port: int, process: asyncio.subprocess.Process) -> None:
        super().__init__(port)
        self._process = process

    async def until(self, name: str, count: int) -> float:
        """Wait for a count of `connections` or `articles`. Return when the last article came, as `perf_counter`."""

        async def reached() -> dict[str, float]:
            self._process.send_signal(signal.SIGUSR1)
            summary = json.loads(await self._process.stdout.readline())
            assert summary[name] == count, summary
            return summary

        return (await eventually(reached, within=30, every=0.1))["last"]


class SchedulerStats(NamedTuple):
    """Seconds that a single-threaded process has run, and has waited for a core."""

    ran: float
    waited: float

    def __sub__(self, before: SchedulerStats) -> SchedulerStats:
        return SchedulerStats(self.ran - before.ran, self.waited - before.waited)


def scheduler_stats(pid: int) -> SchedulerStats:
    """Read a process's schedstat; see proc(5)."""
    ran, waited, _ = Path(f"/proc/{pid}/schedstat").read_text().split()
    return SchedulerStats(int(ran) / 1e9, int(waited) / 1e9)


@asynccontextmanager
async def discarding() -> AsyncIterator[DiscardingPeer]:
    """Run a peer that replies in bulk and discards all articles."""
    process = await asyncio.create_subprocess_exec(sys.executable, DISCARD, stdout=asyncio.subprocess.PIPE)
    assert process.stdout is not None
    receiver = DiscardingPeer(json.loads(await process.stdout.readline())["port"], process)
    started = scheduler_stats(process.pid)
    try:
        yield receiver
    finally:
        receiver.cpu, receiver.waited = scheduler_stats(process.pid) - started
        process.terminate()
        summary = json.loads(await process.stdout.readline())
        receiver.articles, receiver.seconds = summary["articles"], summary["seconds"]
        await process.wait()


@asynccontextmanager
async def innd() -> AsyncIterator[Receiver]:
    """Run a real INN with an empty spool."""
    with scratch_directory() as directory:
        peer = InnPeer(directory / "peer", free_port())
        await peer.start()
        receiver = Receiver(peer.port)
        pid = int((directory / "peer" / "pid").read_text())
        started = scheduler_stats(pid)
        try:
            yield receiver
            receiver.cpu, receiver.waited = scheduler_stats(pid) - started
            times = [line.seconds for line in await peer.log() if line.sign == "+"]
            receiver.articles, receiver.seconds = len(times), times[-1] - times[0]
        finally:
            peer.kill()


MakeReceiver = Callable[[], AbstractAsyncContextManager[Receiver]]
RECEIVERS: dict[str, MakeReceiver] = {"discard": discarding, "innd": innd}
