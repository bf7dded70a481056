"""HTTP load generator: Debian's wrk sends announces as fast as they are answered."""

import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

from bench.tracker_clients import ClientPopulation, program, target
from support.common.processes import Running
from support.peers.process import run

SCRIPT = Path(__file__).with_name("announces.lua")
THREADS, CONNECTIONS = 1, 64
MAX_TARGETS = 50_000


def lacking() -> str:
    """Return why wrk cannot be run, or an empty string."""
    return "" if shutil.which("wrk") else "needs wrk: apt-get install --no-install-recommends wrk"


def write_targets(population: ClientPopulation, file: Path) -> None:
    """Write the clients' requests, one per line: the target and the headers, separated by tabs."""
    file.write_text(_requests(population))


@cache
def _requests(population: ClientPopulation) -> str:
    members = population.some(MAX_TARGETS, seed=1)
    return "".join("\t".join([target(*member), *program(*member).headers]) + "\n" for member in members)


def command(port: int, targets: Path, seconds: float, *, keep_alive: bool = True) -> list[object]:
    """Return the command line. wrk supports only whole seconds."""
    options = (f"-t{THREADS}", f"-c{CONNECTIONS}", f"-d{max(1, round(seconds))}s", "--timeout", "10s")
    return [
        "wrk",
        *options,
        "-s",
        SCRIPT,
        f"http://127.0.0.1:{port}",
        "--",
        targets,
        *([] if keep_alive else ["close"]),
    ]


async def rate(port: int, targets: Path, seconds: float, *, keep_alive: bool = True) -> float:
    """Measure a tracker's announces per second."""
    output = await run(*command(port, targets, seconds, keep_alive=keep_alive))
    assert "Non-2xx" not in output, output
    return float(re.search(r"Requests/sec:\s+([0-9.]+)", output)[1])  # type: ignore[index]


@contextmanager
def background_load(port: int, targets: Path, log: Path) -> Iterator[None]:
    """Saturate a tracker for the duration of the context."""
    load = Running(command(port, targets, 3600), log)
    try:
        yield
    finally:
        load.kill()
