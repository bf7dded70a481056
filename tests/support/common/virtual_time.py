"""Virtual time for code that has no `Clock`, such as a library. It must use no real socket or thread."""

import asyncio
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import wraps
from random import Random
from unittest.mock import patch

from support.store.simulation.loop import VirtualLoop

STALL_SECONDS = 120
"""Virtual time after which a test has stalled."""


@contextmanager
def virtual_time() -> Iterator[VirtualLoop]:
    """Yield a loop that is also the process's monotonic clock. Its timers run during `time.sleep`."""
    loop = VirtualLoop(Random(0))
    loop.now = 1000.0

    owner, real_sleep = threading.current_thread(), time.sleep

    def sleep(seconds: float) -> None:
        if threading.current_thread() is owner:
            loop.run_until_complete(asyncio.sleep(seconds))
        else:  # such as py4j's finalizer, which an earlier Spark test has left running
            real_sleep(seconds)

    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        runner.get_loop()  # Only then does it cancel the remaining tasks.
        with patch("time.monotonic", loop.time), patch("time.sleep", sleep):
            yield loop


def on_virtual_time(test):
    """Run an async test on virtual time. The running loop is a `Clock`. The test's fixtures must not be async."""

    @wraps(test)
    def run(**arguments):
        with virtual_time() as loop:
            loop.run_until_complete(asyncio.wait_for(test(**arguments), STALL_SECONDS))

    return run
