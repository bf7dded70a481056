"""Runs Forebay's commands in forks of a preloaded process, which saves the imports: over a second for each call."""

import asyncio
import json
import os
import sys
import tempfile
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from pkgutil import resolve_name
from threading import Thread
from typing import NamedTuple

from support.common.eventually import eventually
from support.common.processes import Forked

ENTRY_POINTS = {"forebay": "forebay.cli.main:app", "kubectl-forebay": "forebay.cli.kubectl.main:app"}


class Result(NamedTuple):
    """The exit status and output of a command."""

    status: int
    out: str
    err: str

    def json(self):
        return json.loads(self.out)


async def run_command(
    words: Sequence[object], environment: Mapping[str, str], stdin: bytes = b"", within: float = 60.0, patch: str = ""
) -> Result:
    """Run a command line to its end, in its own process with only the given environment.

    `patch` is Python code that the process runs first.
    """
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        main = partial(_main, [*map(str, words)], environment, stdin, directory / "out", patch)
        process = await asyncio.to_thread(Forked, main, directory / "err")
        try:
            await eventually(lambda: not process.running, within=within)
        finally:
            process.kill()
        return Result(process.status, *((directory / each).read_bytes().decode() for each in ("out", "err")))


async def start_command(
    words: Sequence[object], environment: Mapping[str, str], log: Path, patch: str = "", out: Path = Path(os.devnull)
) -> Forked:
    """Start a command line that keeps running. Its standard error is appended to `log`."""
    main = partial(_main, [*map(str, words)], environment, b"", out, patch)
    return await asyncio.to_thread(Forked, main, log)


def _main(words: list[str], environment: Mapping[str, str], stdin: bytes, out: Path, patch: str = "") -> None:
    exec(patch, {})  # noqa: S102 the test's own code
    os.environ.clear()
    os.environ.update(environment)
    os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "false")  # as importing the command did
    tempfile.tempdir = None
    with out.open("wb") as file:
        os.dup2(file.fileno(), 1)
    # A pipe, as in a shell.
    reader, writer = os.pipe()
    Thread(target=_feed, args=(writer, stdin), daemon=True).start()
    os.dup2(reader, 0)
    os.close(reader)
    sys.stdin = os.fdopen(0, closefd=False)
    sys.argv = words
    resolve_name(ENTRY_POINTS[words[0]])()


def _feed(descriptor: int, data: bytes) -> None:
    with os.fdopen(descriptor, "wb") as pipe:
        pipe.write(data)
