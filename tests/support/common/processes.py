"""Subprocesses whose output goes to a log file."""

import ctypes
import gc
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache
from multiprocessing import forkserver
from pathlib import Path

from support.common.environment import TESTS

PRELOADED = [
    "__main__",
    "forebay.cli.kubectl.main",
    *(f"forebay.cli.hosting.{name}" for name in ("run", "serve", "serve_pod")),
    "forebay.hosting.embedded_valkey",
    "forebay.cli.spill.location",
    "cryptography.x509",
    *(f"forebay.{name}.service" for name in ("announcer", "conduit", "outfeed", "router", "store")),
    "forebay.store.queueing.hub",
    "forebay.client.store.client",
    "aiohttp",
    "uvloop",
]
"""Modules that the fork server imports once."""
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None, use_errno=True)
_forking = threading.Lock()


def die_with_parent() -> None:
    """Have the kernel kill this process when its parent exits, so that a killed test run leaves no orphans."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Running:
    """A handle to a subprocess."""

    def __init__(self, command: list[object], log: Path, environment: Mapping[str, str] | None = None) -> None:
        """Start the process and append its output to `log`."""
        self.log = log
        with log.open("ab") as output:
            self.process = subprocess.Popen(
                [str(part) for part in command],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env=None if environment is None else {"PATH": os.environ["PATH"], **environment},
                preexec_fn=die_with_parent,
            )

    @property
    def status(self) -> int | None:
        """The exit status, or None while it runs."""
        return self.process.poll()

    @property
    def running(self) -> bool:
        return self.status is None

    def wait(self, within: float | None = None) -> int:
        return self.process.wait(within)

    def send(self, number: signal.Signals) -> None:
        if self.running:
            with suppress(ProcessLookupError):
                os.kill(self.process.pid, number)

    def freeze(self) -> None:
        """Suspend the process. Its connections stay open but get no replies."""
        self.send(signal.SIGSTOP)

    def thaw(self) -> None:
        self.send(signal.SIGCONT)

    def kill(self) -> None:
        """Send SIGKILL and wait for the process to exit."""
        self.send(signal.SIGKILL)
        self.wait()

    def stop(self, within: float = 30.0) -> int:
        """Send SIGTERM and return the exit status. Kill the process after `within` seconds."""
        self.thaw()
        self.send(signal.SIGTERM)
        try:
            return self.wait(within)
        except subprocess.TimeoutExpired as error:
            self.kill()
            error.add_note(f"The log ends with:\n{self.tail(40)}")
            raise

    def tail(self, lines: int = 20) -> str:
        """Return the last lines of the log."""
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines:])


class Forked(Running):
    """A function that runs in a fork of a preloaded process, so that it starts in a tenth of a second."""

    def __init__(self, main: Callable[[], None], log: Path, server: forkserver.ForkServer | None = None) -> None:
        """Start the process, from `server` if it needs other modules than `PRELOADED`."""
        self.log = log
        log.touch()
        context = multiprocessing.get_context("forkserver")
        self.process = context.Process(target=_run_logged, args=(main, log), daemon=True)
        # multiprocessing has no parameter for the server.
        with _forking:
            if server is None:
                start_fork_server()
            default = forkserver.connect_to_new_process
            forkserver.connect_to_new_process = server.connect_to_new_process if server else default
            try:
                self.process.start()
            finally:
                forkserver.connect_to_new_process = default

    @property
    def status(self) -> int | None:
        return self.process.exitcode

    def wait(self, within: float | None = None) -> int:
        self.process.join(within)
        if self.status is None:
            raise subprocess.TimeoutExpired(self.process.name, within)
        return self.status


@cache
def start_fork_server() -> None:
    """Start the default server with the tests on its path. Older Pythons do not give it that of this process."""
    forkserver.set_forkserver_preload(PRELOADED)
    path = os.environ.get("PYTHONPATH")
    os.environ["PYTHONPATH"] = f"{path}{os.pathsep}{TESTS}" if path else str(TESTS)
    try:
        forkserver.ensure_running()
    finally:
        if path is None:
            del os.environ["PYTHONPATH"]
        else:
            os.environ["PYTHONPATH"] = path


def _run_logged(main: Callable[[], None], log: Path) -> None:
    gc.freeze()  # A collection would scan the preloaded modules, and so copy their pages.
    with log.open("ab") as output:
        os.dup2(output.fileno(), sys.stderr.fileno())
    main()
