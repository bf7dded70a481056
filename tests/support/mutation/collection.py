"""A pytest process that has collected some tests, and runs them in forks, with or without a mutant."""

import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from contextvars import ContextVar
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import Self

from support.mutation import switches
from support.mutation.forking import Result

TEARDOWN_SECONDS = 10
"""The time that a fork gets to stop its servers, before they are killed."""
WORKER = ContextVar("WORKER", default=0)
"""The number of this thread, which gives its forks their own ports, as a worker of xdist has."""


class CollectionError(Exception):
    pass


class Collection:
    def __init__(self, arguments: Sequence[str], switch_count: int, mutant: int | None = None) -> None:
        """Take the arguments of pytest, and the mutant that is on while it imports the tests."""
        self._arguments, self._switch_count, self._mutant = arguments, switch_count, mutant
        self._forks: set[int] = set()

    def __enter__(self) -> Self:
        with ExitStack() as stack:
            _, file = stack.enter_context(self._switches(self._mutant))
            self._output = stack.enter_context(TemporaryFile("a+", errors="replace"))
            self._control, theirs = map(stack.enter_context, socket.socketpair())
            # Forks would share the files into which pytest captures the descriptors.
            options = "-p", "support.mutation.forking", "--capture=sys", "--quiet", "--tb=line"
            # The directory of byte code starts empty, so each process would otherwise compile every library.
            variables = {switches.VARIABLE: file, "PYTEST_ADDOPTS": "", "PYTHONDONTWRITEBYTECODE": ""}
            process = subprocess.Popen(
                [sys.executable, "-m", "pytest", *options, *self._arguments],
                env=os.environ | variables,
                stdin=theirs,
                stdout=self._output,
                stderr=self._output,
                process_group=0,
            )
            theirs.close()
            stack.callback(process.wait)
            stack.callback(_signal_group, process.pid, signal.SIGKILL)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_) -> None:
        self._stack.close()
        for pid in list(self._forks):
            _signal_group(pid, signal.SIGINT)

    def contents(self, limit: float) -> tuple[list[str], dict[str, set[int]]]:
        """Return the IDs of the tests, and the mutants whose code ran while each file was imported."""
        with self._fork(None, None, limit) as (_, connection):
            return connection.recv()

    def run(self, limits: dict[str, float], mutant: int | None, start_limit: float) -> list[Result]:
        """Run tests, each within its limit in seconds, and return the results up to the first failure."""
        results = []
        with self._fork(list(limits), mutant, start_limit) as (pid, connection):
            for test, limit in limits.items():
                try:
                    results.append(connection.recv() if connection.poll(limit) else Result(test, "hung"))
                except EOFError, ConnectionError:
                    results.append(Result(test, "crashed"))
                if results[-1].outcome == "hung":
                    _signal_group(pid, signal.SIGINT)
                if results[-1].is_failure:
                    break
        return results

    @contextmanager
    def _fork(self, tests: list[str] | None, mutant: int | None, limit: float) -> Iterator[tuple[int, Connection]]:
        ours, theirs = Pipe()
        with ours, theirs, self._switches(mutant) as (directory, file):
            try:
                socket.send_fds(self._control, [b"."], [theirs.fileno()])
                theirs.close()
                if not ours.poll(limit):
                    raise CollectionError(f"pytest has not collected the tests within {limit:.0f} seconds")
                pid = ours.recv()
            except EOFError, ConnectionError:
                self._output.seek(0)
                raise CollectionError(f"pytest cannot collect the tests:\n{self._output.read()}") from None
            self._forks.add(pid)
            try:
                ours.send((tests, directory, {switches.VARIABLE: file, "PYTEST_XDIST_WORKER": f"gw{WORKER.get()}"}))
                yield pid, ours
                ours.poll(TEARDOWN_SECONDS)  # The connection closes when the fork ends.
            finally:
                _signal_group(pid, signal.SIGKILL)
                self._forks.remove(pid)

    @contextmanager
    def _switches(self, mutant: int | None) -> Iterator[tuple[str, str]]:
        """Yield a temporary directory, and a file of switches in it."""
        with TemporaryDirectory(ignore_cleanup_errors=True) as directory:
            Path(directory).chmod(0o755)  # Some tests run programs as another user.
            states = bytearray(self._switch_count)
            if mutant is not None:
                states[mutant] = switches.ON
            (file := Path(directory, "switches")).write_bytes(states)
            yield directory, str(file)


def _signal_group(pid: int, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.killpg(pid, number)
