"""Services whose wall clock is set to when a fixture was written, because swarms, jobs, sessions and delays expire."""

import time
from functools import partial


def set_wall_clock(server, wall_time: float) -> None:
    """Make the processes that a harness starts from now on believe that it is `wall_time`."""
    offset = wall_time - time.time()
    server.factory = lambda: partial(_create, type(server).factory(server), offset)


def shift_wall_clock(seconds: float) -> None:
    """Move the wall clock of this process."""
    real = time.time
    time.time = lambda: real() + seconds


def _create(factory, offset: float):
    shift_wall_clock(offset)
    return factory()
