"""A shell outside the checkout, in which the tests install and run the distributions."""

import asyncio
import json
import os
import re
import signal
import subprocess
import sys
import time
import tomllib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from tempfile import TemporaryFile

from support.common.environment import CACHE, CHECKOUT, FOREBAY
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.common.processes import Running
from support.spark.jvm import JAVA_OPTIONS

TIMEOUT = 240
"""Seconds that a command may take."""
LONG_TIMEOUT = 900
"""The same for a Spark job, or for a download of hundreds of megabytes."""
PROGRAMS = CHECKOUT / "tests" / "support" / "programs" / "applications"
ASYNCIO = "-o asyncio_mode=auto -o asyncio_default_fixture_loop_scope=function"
PYTEST = f'cd "$CHECKOUT/tests" && python -m pytest -q --noconftest -c /dev/null -p no:cacheprovider {ASYNCIO}'
"""Runs tests of the checkout against the installed code."""
PYTHON_WARNING = re.compile(r":\d+: \w*Warning: ")


def warnings_in(log: str) -> list[str]:
    """Return the warnings and errors of Forebay, Python and gRPC."""
    return [line for line in log.splitlines() if re.search(r"(?i:warning|error)\b|^[EW]\d{4} ", line)]


def project(directory: Path) -> dict:
    return tomllib.loads((directory / "pyproject.toml").read_text())["project"]


def oldest_python() -> Path:
    """Return the oldest Python that forebay-client and forebay-spark support."""
    version = project(CHECKOUT / "services")["requires-python"].removeprefix(">=")
    python = CACHE / f"python-{version}" / "bin" / "python"
    if not python.exists():
        missing(f"needs Python {version}: tests/support/peers/scripts/install-oldest-python.sh")
    return python


class Shell:
    """A shell in an empty directory, with the virtual environment `venv` of that directory activated."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        (directory / "tools").mkdir()
        (directory / "tools" / "uv").symlink_to(FOREBAY.with_name("uv"))
        self.environment = {
            name: value for name, value in os.environ.items() if not name.startswith(("GRPC_", "PYTHON", "PYTEST_"))
        }
        self.environment |= {
            "PATH": f"{directory}/venv/bin:{directory}/tools:/usr/bin:/bin",
            "VIRTUAL_ENV": f"{directory}/venv",
            "CHECKOUT": str(CHECKOUT),
            "PYTHON": sys.executable,
            "PYTHONFAULTHANDLER": "1",
            "PIP_COMPILE": "no",
            "JAVA_TOOL_OPTIONS": JAVA_OPTIONS,
        }

    def __call__(self, line: str, status: int = 0, timeout: float = TIMEOUT) -> subprocess.CompletedProcess:
        # Files and not pipes, which a process that the command has left behind would keep open.
        with TemporaryFile("w+", errors="replace") as stdout, TemporaryFile("w+", errors="replace") as stderr:
            process = subprocess.Popen(
                ["sh", "-c", line],
                cwd=self.directory,
                env=self.environment,
                stdin=subprocess.PIPE,
                stdout=stdout,
                stderr=stderr,
                start_new_session=True,
            )
            finished = _finish(process, timeout)
            stdout.seek(0)
            stderr.seek(0)
            result = subprocess.CompletedProcess(line, process.returncode, stdout.read(), stderr.read())
        report = f"{line}\n{result.stdout}{result.stderr}"
        assert finished, f"still running after {timeout} s: {report}"
        assert result.returncode == status, report
        assert "Traceback" not in result.stderr, report
        assert not PYTHON_WARNING.search(result.stderr), report
        return result

    def start(self, line: str, log: str) -> Running:
        command = ["sh", "-c", f'cd "$0" && exec {line}', self.directory]
        return Running(command, self.directory / log, self.environment)

    @asynccontextmanager
    async def serving(self, line: str, ready: str) -> AsyncIterator[Running]:
        """Run a server during the block. It must print `ready` without any warning, and stop cleanly."""
        server = self.start(line, "server.log")
        try:
            await eventually(lambda: ready in server.log.read_text() or not server.running, within=TIMEOUT)
            assert server.running, server.tail()
            start = server.log.read_text().partition(ready)[0] if ready else ""
            assert not warnings_in(start), f"{line} warns at start:\n{start}"
            yield server
        finally:
            status = await asyncio.to_thread(server.stop)
        assert status == 0, server.tail()

    def packages(self) -> dict[str, str]:
        """Return the installed versions by name."""
        return {each["name"]: each["version"] for each in json.loads(self("uv pip list --format json").stdout)}

    def remedy(self, line: str, status: int) -> str:
        """Run a command that lacks an extra, and return the install command that it prints."""
        _, found, command = self(line, status).stderr.strip().rpartition(" extra: ")
        assert found, command
        return command


def _finish(process: subprocess.Popen, timeout: float) -> bool:
    """Return whether a process ends in time. If not, end its group, and let Python programs print their stacks."""
    try:
        process.communicate(timeout=timeout)
    except subprocess.TimeoutExpired:
        return False
    finally:
        if process.poll() is None:
            _abort_group(process)
    return True


def _abort_group(process: subprocess.Popen) -> None:
    deadline = time.monotonic() + 10
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGABRT)
        while time.monotonic() < deadline:
            process.poll()
            os.killpg(process.pid, 0)  # The shell ends before its children have printed.
            time.sleep(0.05)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
