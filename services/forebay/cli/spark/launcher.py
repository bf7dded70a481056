"""Run a Spark job in a child process and read its result line."""

import asyncio
import json
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from tempfile import TemporaryFile
from types import FrameType
from typing import Any, NamedTuple

from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo
from forebay.hosting.spark_program import PROGRAM, check_installed, last_error_line


class JobOutcome(NamedTuple):
    """The result of a job run."""

    figures: Mapping[str, Any]
    """Statistics by camelCase name; empty if the job failed before reporting any."""
    problem: str
    """The error message; empty on success."""


def install_s3_libraries() -> int:
    """Download hadoop-aws into the user's cache, and return the exit status. Raises `InputError`."""
    check_installed()
    return subprocess.run([sys.executable, "-m", f"{PROGRAM}.runtime.s3_libraries"], check=False).returncode


def run_job(
    arguments: Sequence[str],
    output: Output,
    show: Callable[[Mapping[str, Any]], None] | None = None,
    *,
    quiet: bool = False,
) -> None:
    """Run a Spark job in a child process, and print its result.

    For table output, the function `show` prints the result if it is given. If the job fails, this process exits with
    the job's exit status. With `quiet`, the job's standard error is shown only then. Raises `InputError` if Spark is
    not installed.
    """
    check_installed()
    result: dict[str, Any] = {}
    with _spawn([sys.executable, "-m", PROGRAM, *arguments], quiet=quiet) as process:
        for line in process.stdout or ():
            if found := parse_result_line(line):
                result = found
            elif output is Output.TABLE:
                echo(line.removesuffix("\n"))
    figures = result.pop("figures", {})
    if output is Output.JSON:
        print_json({**figures, **result})
    elif figures and show:
        show({**figures, **result})
    elif figures:
        print_table("", ("statistic", ">value"), table_rows(figures))
    if process.returncode:
        sys.exit(process.returncode)


async def run_job_quietly(arguments: Sequence[str]) -> JobOutcome:
    """Run a job asynchronously with its output captured. Cancellation terminates the job.

    Raises `InputError` if Spark is not installed.
    """
    check_installed()
    pipe = asyncio.subprocess.PIPE
    command = (sys.executable, "-m", PROGRAM, *arguments)
    process = await asyncio.create_subprocess_exec(*command, stdout=pipe, stderr=pipe)
    try:
        out, err = (text.decode(errors="replace") for text in await process.communicate())
    finally:
        if process.returncode is None:
            process.terminate()
            await process.wait()
    result = next(filter(None, map(parse_result_line, out.splitlines())), {})
    return JobOutcome(result.get("figures", {}), last_error_line(err) if process.returncode else "")


def parse_result_line(line: str) -> dict[str, Any]:
    """Return the statistics and failures in a result line, or an empty dict for any other line."""
    result: dict[str, Any] = json.loads(line) if line.startswith('{"job":') else {}
    return {name: value for name, value in result.items() if name != "job"}


def table_rows(figures: Mapping[str, Any]) -> Iterator[tuple[str, object]]:
    """Yield a (name, value) table row for each statistic of a Spark job.

    A statistic that is broken down by reason gets one row per reason.
    """
    for name, value in figures.items():
        if isinstance(value, Mapping):
            yield from ((f"{name}: {reason}", count) for reason, count in value.items())
        else:
            yield name, value


@contextmanager
def _spawn(command: Sequence[str], *, quiet: bool) -> Iterator[subprocess.Popen[str]]:
    """Start a child process and forward SIGTERM to it. With `quiet`, its standard error is shown only if it fails."""
    with (
        TemporaryFile("w+", errors="replace") if quiet else nullcontext() as errors,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, text=True) as process,
    ):

        def forward(number: int, frame: FrameType | None) -> None:
            process.send_signal(number)

        before = signal.signal(signal.SIGTERM, forward)
        try:
            yield process
            if errors and process.wait():
                errors.seek(0)
                sys.stderr.write(errors.read())
        finally:
            signal.signal(signal.SIGTERM, before)
