"""Services whose wall clock is set to when a fixture was written, because swarms, jobs, sessions and delays expire."""

import sys
import time
from functools import partial
from importlib import import_module
from types import SimpleNamespace


def set_wall_clock(server, wall_time: float) -> None:
    """Make the processes that a harness starts from now on believe that it is `wall_time`."""
    offset = wall_time - time.time()
    server.factory = lambda: partial(_create, type(server).factory(server), offset)


def shift_wall_clock(seconds: float) -> None:
    """Move the wall clock of this process, except for gRPC, whose C library applies deadlines by the real one."""
    real = SimpleNamespace(**vars(time))
    import_module("grpc.aio")
    for name, module in list(sys.modules.items()):
        if name.startswith("grpc.") and getattr(module, "time", None) is time:
            module.time = real
    time.time = lambda: real.time() + seconds


def _create(factory, offset: float):
    shift_wall_clock(offset)
    return factory()
