"""Runs a command of the image in a `Forked` process, which has its modules already."""

import multiprocessing
import os
import sys
import tempfile
from collections.abc import Mapping
from pkgutil import resolve_name
from threading import Thread

ENTRY_POINTS = {"forebay": "forebay.cli.main:app", "forebay-operator": "forebay_operator.main:app"}


def run_entry_point(command: list[str], environment: Mapping[str, str]) -> None:
    """Become the command, with only the given environment, and with all output in the log."""
    Thread(target=_exit_with_parent, daemon=True).start()
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    os.environ.clear()
    os.environ.update(environment)
    os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "false")  # as importing the command did
    tempfile.tempdir = None
    sys.argv = command
    resolve_name(ENTRY_POINTS[command[0]])()


def _exit_with_parent() -> None:
    """Leave no orphan after a killed test run. To the kernel, the parent is the fork server, which would stay."""
    multiprocessing.parent_process().join()
    os._exit(1)
