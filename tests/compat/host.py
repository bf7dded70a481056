"""A machine on which a user runs commands of the last release, and later those of this checkout."""

import json
import os
import shlex
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from support.common.environment import FOREBAY
from support.common.processes import Running
from support.spark.jvm import JAVA_OPTIONS

SECONDS = 300
"""A deadline for a busy machine."""


class Host:
    """Runs shell commands in one working directory."""

    def __init__(self, directory: Path, variables: dict[str, str]) -> None:
        """`directory` has the source and the examples of the release. All commands get the `variables`."""
        self.directory = directory
        self._programs: list[Running] = []
        self._environment = {
            "PATH": f"{FOREBAY.parent}{os.pathsep}{os.environ['PATH']}",
            "HOME": str(directory),
            "JAVA_TOOL_OPTIONS": JAVA_OPTIONS,
            "PYTHONPATH": os.pathsep.join(str(directory / each) for each in ("services", "spark")),
            **variables,
        }
        assert self.python("import forebay; print(forebay.__file__)").startswith(str(directory))

    def install_new_release(self) -> None:
        """Programs that are running keep the code of the release."""
        del self._environment["PYTHONPATH"]

    def run(self, command: str, stdin: str = "", *, fails: bool = False) -> str:
        """Return the output of a command, or its error message if it `fails`."""
        done = subprocess.run(
            ["bash", "-eo", "pipefail", "-c", command],
            cwd=self.directory,
            env=self._environment,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        assert bool(done.returncode) == fails, f"{command}\n{done.stdout[-2000:]}\n{done.stderr[-4000:]}"
        return done.stderr if fails else done.stdout

    def json(self, command: str):
        return json.loads(self.run(f"{command} --output json"))

    def python(self, program: str, *, fails: bool = False) -> str:
        return self.run(f"{shlex.quote(sys.executable)} -", program, fails=fails)

    def start(self, command: str, shown: str = "") -> Running:
        """Leave a command running, once it has printed `shown`."""
        log = self.directory / f"program-{len(self._programs)}.log"
        script = f"cd {shlex.quote(str(self.directory))} && exec env {command}"
        self._programs.append(program := Running(["bash", "-c", script], log, self._environment))
        until_printed(program, shown)
        return program

    def close(self) -> None:
        for program in reversed(self._programs):
            program.stop()


def until(check: Callable[[], object]) -> None:
    deadline = time.monotonic() + SECONDS
    while not check():
        assert time.monotonic() < deadline, f"{check} is still false"
        time.sleep(0.2)


def until_printed(program: Running, text: str) -> None:
    until(lambda: not program.running or text in program.log.read_text())
    assert text in program.log.read_text(), program.tail(40)
