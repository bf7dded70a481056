"""Runs load generators as child processes that report their results as lines of JSON."""

import asyncio
import json
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from time import perf_counter
from typing import Any

from support.common.environment import TESTS

REPORT_TIMEOUT = 300.0
"""Seconds to wait for a report before the benchmark fails."""


class Program:
    """The benchmark's handle on a child process."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process = process

    async def read_report(self) -> dict[str, Any]:
        assert self.process.stdout
        async with asyncio.timeout(REPORT_TIMEOUT):
            line = await self.process.stdout.readline()
        assert line, f"a program of the bench has ended with {await self.process.wait()}"
        return json.loads(line)

    def resume(self) -> None:
        assert self.process.stdin
        self.process.stdin.write(b"\n")


def program(module: str, *arguments: object) -> AbstractAsyncContextManager[Program]:
    """Run a module as a child process for the duration of the context."""
    return executable(sys.executable, "-m", module, *arguments)


@asynccontextmanager
async def executable(*command: object) -> AsyncIterator[Program]:
    """Run a command as a child process for the duration of the context."""
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(*map(str, command), stdin=pipe, stdout=pipe, cwd=TESTS)
    try:
        yield Program(process)
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()


# Helpers for the child processes.


def report(**fields: Any) -> None:
    sys.stdout.write(json.dumps(fields) + "\n")
    sys.stdout.flush()


async def wait_for_resume() -> None:
    """Wait until the benchmark sends a line on stdin."""
    await asyncio.to_thread(sys.stdin.readline)


def percentile(seconds: list[float], fraction: float) -> float:
    """Return a percentile in microseconds."""
    return sorted(seconds)[min(len(seconds) - 1, int(len(seconds) * fraction))] * 1e6


async def report_latency(ask: Callable[[], Awaitable[Any]], count: int) -> None:
    """Send `count` sequential requests and report their latency percentiles."""
    for _ in range(count // 10):
        await ask()
    seconds = []
    for _ in range(count):
        began = perf_counter()
        await ask()
        seconds.append(perf_counter() - began)
    report(p50=percentile(seconds, 0.5), p99=percentile(seconds, 0.99))
