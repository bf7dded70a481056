"""The checkout in the working directory: its files, its replaced byte code, and runs of pytest with that code."""

import fcntl
import hashlib
import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from support.changes import byte_code

TEST_DIRECTORIES = ("tests/unit/", "tests/integration/", "tests/compat/")


def run_tool(main: Callable[[], None]) -> None:
    """Run a tool so that it cleans up after each signal that ends it."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    sys.stdout.reconfigure(line_buffering=True)
    try:
        main()
    except KeyboardInterrupt:
        sys.exit("Interrupted. The map keeps the test files that have passed.")


def git(*arguments: str) -> str:
    result = subprocess.run(["git", *arguments], capture_output=True, text=True, check=False)
    if result.returncode:
        sys.exit(f"git {arguments[0]} failed: {result.stderr.strip()}")
    return result.stdout


class Checkout:
    """It reads the files once, so an edit during a run counts for the next one."""

    def __init__(self) -> None:
        self.root = Path.cwd()
        self.state = self.root / "build/test-map" / sys.implementation.cache_tag
        self.state.mkdir(parents=True, exist_ok=True)
        self._lock = os.open(self.state, os.O_RDONLY)
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit("`make test-changed` or `make mutate` is already running in this checkout: wait until it ends")
        paths = git("ls-files", "--cached", "--others", "--exclude-standard", "-z").split("\0")
        self.files = {path: _content(Path(path)) for path in paths if Path(path).is_file()}

    def test_files(self) -> list[str]:
        return [path for path in self.files if path.startswith(TEST_DIRECTORIES) and Path(path).match("test_*.py")]

    def replace_code(self, path: str, text: str, probes: Mapping[int, int]) -> None:
        byte_code.write(self.state / "byte-code", self.root / path, text, probes)

    @contextmanager
    def pytest(
        self, wanted: Sequence[str], arguments: Sequence[str], directory: Path, output: IO[bytes] | None = None
    ) -> Iterator[subprocess.Popen]:
        """Start the wanted files or tests. At the end, kill whatever they have left."""
        (directory / "wanted.json").write_text(json.dumps(wanted))
        variables = {byte_code.PREFIX_VARIABLE: self.state / "byte-code", byte_code.RUN_VARIABLE: directory}
        command = [sys.executable, "-m", "pytest", "-p", "support.changes.recorder", *arguments]
        variables["PYTEST_ADDOPTS"] = ""  # The map would take a deselected test for one that has passed.
        process = subprocess.Popen(
            command, env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0
        )
        try:
            yield process
        except KeyboardInterrupt:
            process.send_signal(signal.SIGINT)
            process.wait()
            raise
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def _content(file: Path) -> str:
    data = file.read_bytes()
    return data.decode("utf-8-sig", "replace") if file.suffix == ".py" else hashlib.sha256(data).hexdigest()
