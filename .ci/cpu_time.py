"""cpu_time.py FILE COMMAND...: runs a command, and writes the CPU seconds of all its processes to a file.

The shell's `time` misses those that outlive their parents, such as JVMs and fork servers, and all their children.
"""

import ctypes
import os
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
GRACE_SECONDS = 3
"""The time for the remaining processes to end. Daemons keep running, and are not counted."""


def run(command: list[str]) -> int:
    """Run a command and return its exit status. Adopt and reap its orphans meanwhile."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    process = subprocess.Popen(command)
    while True:
        pid, status = os.wait()
        if pid == process.pid:
            return os.waitstatus_to_exitcode(status)


def reap_remaining() -> None:
    """Wait briefly for the processes that the command has left behind."""
    deadline = time.monotonic() + GRACE_SECONDS
    with suppress(ChildProcessError):
        while time.monotonic() < deadline:
            os.waitpid(-1, os.WNOHANG)
            time.sleep(0.02)


if __name__ == "__main__":
    exit_status = run(sys.argv[2:])
    reap_remaining()
    times = os.times()
    Path(sys.argv[1]).write_text(f"{times.children_user + times.children_system:.0f}\n")
    sys.exit(exit_status)
