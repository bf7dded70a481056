"""Shared by the benchmarks: scratch directories, alternating rounds, the result line and resource usage."""

import statistics
import sys
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import psutil

MIB = 1 << 20
MEMORY_FILESYSTEMS = {"tmpfs", "ramfs"}


def filesystem_type(path: Path) -> str:
    """Return the type of the file system that contains `path`."""
    path = path.resolve()
    # Reversed, because the last of several mounts on one directory hides the others.
    mounts = [mount for mount in reversed(psutil.disk_partitions(all=True)) if path.is_relative_to(mount.mountpoint)]
    return max(mounts, key=lambda mount: len(mount.mountpoint)).fstype


@contextmanager
def scratch_directory(parent: Path | None = None) -> Iterator[Path]:
    """Create a temporary directory that every user can enter, below `parent` or TMPDIR. It must be on a disk."""
    with TemporaryDirectory(prefix="bench-", dir=parent) as name:
        directory = Path(name)
        if (kind := filesystem_type(directory)) in MEMORY_FILESYSTEMS:
            sys.exit(f"{directory.parent} is a {kind}, where a sync costs nothing: use a directory on a disk (TMPDIR)")
        directory.chmod(0o755)
        yield directory


async def in_turns(contenders: Mapping[str, Callable[[], Awaitable[float]]], rounds: int) -> dict[str, float]:
    """Return the median rate of each contender.

    Every round runs all of them, in the reverse order of the previous round, so that they share the machine's noise.
    """
    rates: dict[str, list[float]] = {name: [] for name in contenders}
    order = list(contenders)
    for _ in range(rounds):
        for name in order:
            rates[name].append(await contenders[name]())
        order.reverse()
    for name, measured in rates.items():
        print(f"  {name}: {', '.join(f'{rate:,.0f}' for rate in measured)}", flush=True)
    return {name: statistics.median(measured) for name, measured in rates.items()}


def ratio_line(name: str, ours: float, rival: float) -> str:
    """Format the result of one row: both values, and ours divided by the rival's."""
    return f"{name} ours={ours:.0f} rival={rival:.0f} ratio={ours / rival:.2f}"


class Cost(NamedTuple):
    """Resource usage of a process and its children."""

    cpu: float
    """Seconds of CPU time, user and system."""
    rss: int
    """Current resident memory in bytes."""

    def __sub__(self, before: Cost) -> Cost:
        """Return the CPU time since `before`, with the current memory."""
        return Cost(self.cpu - before.cpu, self.rss)

    def __str__(self) -> str:
        return f"{self.cpu:.2f} s of CPU, {self.rss / MIB:.0f} MiB resident"


def cost(pid: int) -> Cost:
    """Return the usage of a running process and its running descendants."""
    process = psutil.Process(pid)
    family = [process, *process.children(recursive=True)]
    times = [member.cpu_times() for member in family]
    return Cost(sum(time.user + time.system for time in times), sum(member.memory_info().rss for member in family))


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of one process. Unlike `cost`, it is not rounded to clock ticks."""
    return time.clock_gettime((~pid << 3) | 2)  # clock_getcpuclockid(3)
