"""Works around a bug in old versions of grpcio, which can make a program hang at exit."""

import atexit
import re
from contextlib import suppress
from functools import cache

import grpc

CLEAN_EXIT_VERSION = (1, 75, 1)
"""The first grpcio version that does not wait for its poller thread at interpreter shutdown.

Older versions can hang at exit.
"""


@cache
def prevent_hang_at_exit() -> None:
    """Install a workaround for old grpcio versions, which can hang when the interpreter shuts down.

    grpcio stops and waits for its poller thread when its last channel or call is freed. During shutdown, Python may no
    longer let that thread run. If the thread still has an event to pass on, grpcio waits forever
    (https://github.com/grpc/grpc/issues/22365).
    """
    if tuple(map(int, re.findall(r"\d+", grpc.__version__))) < CLEAN_EXIT_VERSION:
        atexit.register(_keep_poller)  # No earlier, because a process cannot be forked while the thread runs.


def _keep_poller() -> None:
    with suppress(RuntimeError):  # grpcio counts the reference before it fails for lack of an event loop.
        grpc.aio.init_grpc_aio()
