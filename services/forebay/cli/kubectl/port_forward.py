"""Runs `kubectl port-forward`, and reopens it on the same local port when the pod is replaced.

Wrapping kubectl supports every authentication method that the user's kubeconfig does.
"""

import asyncio
import re
from asyncio import StreamReader
from asyncio.subprocess import DEVNULL, PIPE, Process
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from random import Random
from typing import Any, Self

from forebay.cli.kubectl.errors import ClusterError, KubectlError, parse_failure
from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.child_process import wait_or_kill
from forebay.common.clock import SystemClock

START_SECONDS = 30.0
"""Timeout for kubectl to reach the pod."""
STOP_SECONDS = 5.0
"""Timeout for kubectl to exit after SIGTERM."""
STDERR_LINES = 20
"""Number of trailing error lines that are kept."""
FORWARDING = re.compile(rb"Forwarding from 127\.0\.0\.1:(\d+) -> ")

BACKOFF = BackoffSettings(0.5, 5.0)
ANY_PORT = 0

Command = Callable[[int], Sequence[str]]
"""A function that builds the `kubectl port-forward` command line for a local port. Port 0 selects a free port."""


class PortForward:
    """One `kubectl port-forward` process and its local port."""

    def __init__(self, process: Process, output: StreamReader, errors: StreamReader) -> None:
        self._process = process
        self._stderr: deque[str] = deque(maxlen=STDERR_LINES)
        self._port: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        # Drain both pipes, or the child blocks once one is full.
        self._reading = asyncio.gather(self._read_stdout(output), self._read_stderr(errors))

    @classmethod
    async def start(cls, command: Sequence[str]) -> Self:
        """Start the process and wait until it forwards. Raises `KubectlError` with its error if it does not."""
        process = await asyncio.create_subprocess_exec(
            *command,
            stdin=DEVNULL,
            stdout=PIPE,
            stderr=PIPE,
            # Ctrl-C signals the whole process group, but calls must finish before the port-forward does.
            start_new_session=True,
        )
        if process.stdout is None or process.stderr is None:
            raise ValueError("internal error: cannot read the output of kubectl port-forward")
        forward = cls(process, process.stdout, process.stderr)
        try:
            await forward._until_forwarding()
        except BaseException:
            await forward.end()
            raise
        return forward

    @property
    def port(self) -> int:
        """The forwarded port on 127.0.0.1."""
        return self._port.result()

    async def ended(self) -> KubectlError:
        """Wait for the process to exit, and return the reason."""
        await self._process.wait()
        await asyncio.wait({self._reading})
        return parse_failure("\n".join(self._stderr))

    async def end(self) -> None:
        """Stop the process."""
        if self._process.returncode is None:
            self._process.terminate()
        await wait_or_kill(self._process, STOP_SECONDS)
        self._reading.cancel()
        await asyncio.gather(self._reading, return_exceptions=True)

    async def _until_forwarding(self) -> None:
        ended = asyncio.ensure_future(self.ended())
        either: set[asyncio.Future[Any]] = {ended, self._port}
        try:
            await asyncio.wait(either, timeout=START_SECONDS, return_when=asyncio.FIRST_COMPLETED)
            if self._port.done():
                return
            if ended.done():
                raise ended.result()
            raise ClusterError(f"kubectl port-forward did not reach the pod within {START_SECONDS:g} s")
        finally:
            ended.cancel()
            await asyncio.gather(ended, return_exceptions=True)

    async def _read_stdout(self, output: StreamReader) -> None:
        async for line in output:
            found = FORWARDING.match(line)
            if found and not self._port.done():
                self._port.set_result(int(found[1]))

    async def _read_stderr(self, errors: StreamReader) -> None:
        async for line in errors:
            self._stderr.append(line.decode(errors="replace"))


@asynccontextmanager
async def tunnel(command: Command) -> AsyncIterator[int]:
    """Forward a local port to a pod, and yield the port number.

    The port-forward is restarted if it ends. Raises `KubectlError` if the first attempt fails.
    """
    forward = await PortForward.start(command(ANY_PORT))
    port = forward.port
    reopener = asyncio.create_task(_keep_open(forward, command(port)))
    try:
        yield port
    finally:
        reopener.cancel()
        await asyncio.gather(reopener, return_exceptions=True)


async def _keep_open(forward: PortForward, command: Sequence[str]) -> None:
    while True:
        try:
            await forward.ended()
        finally:
            await forward.end()
        forward = await _reopened(command)


async def _reopened(command: Sequence[str]) -> PortForward:
    backoff = Backoff(BACKOFF, SystemClock(), Random())  # noqa: S311 retry jitter
    while True:
        await asyncio.sleep(backoff.fail())
        try:
            return await PortForward.start(command)
        except KubectlError:
            # The calls waiting for the pod report the failure.
            continue
