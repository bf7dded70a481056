"""Runs the operator as a subprocess of a test."""

import json
import os
import sys
from functools import cache, partial
from multiprocessing.forkserver import ForkServer
from pathlib import Path
from typing import Any
from unittest.mock import patch

import aiohttp
import yaml

from support.common.ports import free_port
from support.common.processes import Forked, Running
from support.kube.access import Access
from support.kube.entry_points import run_entry_point

ERROR_LEVELS = ("error", "critical")
RETRIED = "will retry"
"""kopf logs this text at error level for every request that it retries."""


@cache
def fork_server() -> ForkServer:
    """Start a server that has imported the operator, which takes seconds."""
    server = ForkServer()
    server.set_forkserver_preload(["forebay_operator.main", "forebay_operator.application"])
    # The operator's own default; this process may have set another.
    with patch.dict(os.environ, GRPC_VERBOSITY="NONE"):
        server.ensure_running()
    return server


class OperatorProcess:
    """A restartable operator process with a single log file."""

    def __init__(
        self, access: Access, directory: Path, namespace: str, settings: dict[str, Any], name: str, *, forked: bool
    ) -> None:
        """Set up a replica called `name`, with the operator's credentials and the namespace of its pod."""
        self.access = access
        self.name = name
        self.forked = forked
        self.settings = directory / "settings.yaml"
        self.settings.write_text(yaml.safe_dump(settings))
        self.log = directory / f"operator-{name}.log"
        self.log.touch()
        self.namespace = namespace
        self.port = free_port()
        self.running: Running | None = None

    def start(self) -> None:
        """Start the operator without waiting for readiness."""
        assert not self.alive
        options = ["--settings", str(self.settings), "--http", f"127.0.0.1:{self.port}"]
        environment = {
            "KUBECONFIG": str(self.access.kubeconfig),
            "POD_NAMESPACE": self.namespace,
            "POD_NAME": f"operator-{self.name}",
            "PYTHONUNBUFFERED": "1",
        }
        if self.forked:
            main = partial(run_entry_point, ["forebay-operator", *options], environment)
            self.running = Forked(main, self.log, fork_server())
        else:
            self.running = Running([sys.executable, "-m", "forebay_operator.main", *options], self.log, environment)

    @property
    def alive(self) -> bool:
        return self.running is not None and self.running.running

    def kill(self) -> None:
        """Kill the operator with SIGKILL."""
        if self.running:
            self.running.kill()

    def stop(self) -> None:
        """Stop the operator with SIGTERM and assert that it exits with status 0."""
        if self.running and self.alive:
            status = self.running.stop()
            assert status == 0, self.running.tail()

    def entries(self) -> list[dict[str, Any]]:
        """Return the parsed log entries."""
        lines = self.log.read_text(errors="replace").splitlines()
        return [json.loads(line) for line in lines if line.startswith("{")]

    def logged_errors(self) -> list[str]:
        """Return the unexpected errors in the log."""
        lines = self.log.read_text(errors="replace").splitlines()
        return [line for line in lines if is_unexpected_error(line)]

    def resident(self) -> int:
        """Return the resident memory in bytes."""
        assert self.running
        status = Path(f"/proc/{self.running.process.pid}/status").read_text()
        return next(int(line.split()[1]) * 1024 for line in status.splitlines() if line.startswith("VmRSS"))

    async def page(self, path: str) -> str:
        """Fetch a page from the health port. Raises `aiohttp.ClientError`."""
        async with aiohttp.ClientSession() as session, session.get(f"http://127.0.0.1:{self.port}{path}") as response:
            response.raise_for_status()
            return await response.text()


def is_unexpected_error(line: str) -> bool:
    """Return whether a log line is an unexpected error or unstructured output, such as a traceback."""
    if not line.startswith("{"):
        return True
    entry = json.loads(line)
    return entry.get("level") in ERROR_LEVELS and RETRIED not in entry["event"]
