"""Runs the Spark job of a Compaction as a child process of `forebay up`."""

import asyncio
import json
import sys
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from forebay.api.v1alpha1 import CompactionSpec
from forebay.common.sizes import MEBIBYTE
from forebay.hosting.spark_program import PROGRAM, last_error_line

COMMAND = (sys.executable, "-m", f"{PROGRAM}.supervised")
STOP_SECONDS = 5.0
"""Time that a Spark job gets to finish its batch when it is stopped. Killing it afterwards loses nothing."""
MAX_LINE_BYTES = MEBIBYTE


class JobExit(NamedTuple):
    """How a Spark job's process exited."""

    code: int
    cause: str
    """Description of the exit, for an error message."""
    figures: dict[str, Any]


def spark_options(spec: CompactionSpec) -> dict[str, object]:
    """Return the options that size and configure a local Spark."""
    conf = {"spark.driver.memory": f"{spec.driver.memory // MEBIBYTE}m", **spec.spark_conf}
    return {"--cores": spec.driver.cores, "--conf": [f"{key}={value}" for key, value in conf.items()]}


async def run_job(command: Sequence[str], on_status: Callable[[dict[str, Any]], None] = lambda _: None) -> JobExit:
    """Run a job until it exits. Cancellation stops it. Raises `OSError`, or `ValueError` for unreadable output."""
    pipe = asyncio.subprocess.PIPE
    # In its own session, so that Ctrl-C does not reach its JVM. It exits when its standard input closes.
    process = await asyncio.create_subprocess_exec(
        *command,
        stdin=pipe,
        stdout=pipe,
        stderr=asyncio.subprocess.STDOUT,
        limit=MAX_LINE_BYTES,
        start_new_session=True,
    )
    assert process.stdout is not None  # noqa: S101 it is a pipe
    recent = deque[str](maxlen=20)
    figures = {}
    try:
        async for data in process.stdout:
            line = data.decode(errors="replace")
            if line.startswith('{"status":'):
                on_status(json.loads(line)["status"])
            elif line.startswith('{"job":'):
                figures = json.loads(line).get("figures", {})
            else:
                recent.append(line)
        code = await process.wait()
    finally:
        await _terminate(process)
    cause = f"exit code {code}: {last_error_line(''.join(recent))}" if code > 0 else "it was stopped by a signal"
    return JobExit(code, cause, figures)


async def _terminate(process: asyncio.subprocess.Process) -> None:
    try:
        with suppress(ProcessLookupError, TimeoutError):
            process.terminate()
            async with asyncio.timeout(STOP_SECONDS):
                await process.wait()
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                process.kill()
            await process.wait()
