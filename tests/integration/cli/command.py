"""The `forebay` command as a process, and manifests on free ports."""

import json
import shutil
import signal
import tempfile
import weakref
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from support.common.commands import Result, run_command, start_command
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Forked

QUICKSTART = CHECKOUT / "examples" / "quickstart"
ARTICLES = CHECKOUT / "examples" / "articles"


async def forebay(*arguments, stdin=b"", within=180.0, patch="", **environment) -> Result:
    """Run a command to completion."""
    environment = {"PATH": "/usr/bin:/bin", "HOME": "/nonexistent", **environment}
    return await run_command(["forebay", *arguments], environment, stdin, within, patch)


class BackgroundCommand:
    """A command that runs in the background."""

    def __init__(self, process: Forked, output: Path):
        self.process = process
        self._output = output

    @property
    def entries(self):
        """Parsed log entries."""
        return [json.loads(line) for line in complete_lines(self.process.log) if line.startswith("{")]

    @property
    def out(self):
        """Lines of its standard output."""
        return complete_lines(self._output)

    def events(self, event):
        return [entry for entry in self.entries if entry["event"] == event]

    async def logged(self, event, times=1):
        await eventually(lambda: not self.process.running or len(self.events(event)) >= times)
        found = self.events(event)
        assert len(found) >= times, self.process.tail()
        return found[-1]

    async def ended(self, number=signal.SIGTERM):
        """Send a signal and return the exit status."""
        self.process.send(number)
        await eventually(lambda: not self.process.running, within=40)
        return self.process.status


def complete_lines(file: Path) -> list[str]:
    return [line.decode() for line in file.read_bytes().splitlines(keepends=True) if line.endswith(b"\n")]


@asynccontextmanager
async def started(*arguments) -> AsyncIterator[BackgroundCommand]:
    """Run a command in the background for the duration of the block. Its output remains readable afterwards."""
    directory = Path(tempfile.mkdtemp(prefix="command-"))
    output = directory / "out"
    output.touch()
    process = await start_command(["forebay", *arguments], {"PATH": "/usr/bin:/bin"}, directory / "log", out=output)
    running = BackgroundCommand(process, output)
    weakref.finalize(running, shutil.rmtree, directory)
    try:
        yield running
    finally:
        await running.ended()


def quickstart(directory: Path) -> int:
    """Copy the quick start to a directory, using free ports, and return the hub's gRPC port."""
    files = {path.name: path.read_text() for path in QUICKSTART.glob("*.yaml")}
    ports = {port: free_port() for base in (7119, 7129, 7139) for port in range(base, base + 3)}
    directory.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        for port, free in ports.items():
            text = text.replace(f"port: {port}", f"port: {free}")
        (directory / name).write_text(text)
    return ports[7119]
