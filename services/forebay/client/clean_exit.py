"""Lets a program exit with a grpcio that can hang while Python finalizes."""

import atexit
import re
from contextlib import suppress
from functools import cache

import grpc

CLEAN_EXIT_VERSION = (1, 75, 1)
"""The first grpcio that does not wait for its poller thread while Python finalizes."""


@cache
def prevent_hang_at_exit() -> None:
    """Keep an old grpcio from stopping its poller thread once Python no longer lets that thread run.

    It does so when its last channel or call is freed, and then waits forever if the thread has an event left to pass on
    (https://github.com/grpc/grpc/issues/22365).
    """
    if tuple(map(int, re.findall(r"\d+", grpc.__version__))) < CLEAN_EXIT_VERSION:
        atexit.register(_keep_poller)  # No earlier, because a process cannot be forked while the thread runs.


def _keep_poller() -> None:
    with suppress(RuntimeError):  # It has taken its reference by the time that it misses an event loop.
        grpc.aio.init_grpc_aio()
