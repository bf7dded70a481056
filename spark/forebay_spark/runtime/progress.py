"""Progress of a job, told on standard error while it runs."""

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

POLL_INTERVAL = 1.0
"""Seconds between two looks."""


@contextmanager
def progress(unit: str, total: int, done: Callable[[], int]) -> Iterator[None]:
    """Tell how many of `total` are done whenever that has changed, as long as the block runs, and once at its end."""
    finished = threading.Event()

    def report() -> None:
        reported = None
        while not finished.wait(POLL_INTERVAL):
            if (number := done()) != reported:
                sys.stderr.write(f"{number} of {total} {unit}\n")
                reported = number

    thread = threading.Thread(target=report, daemon=True)
    thread.start()
    try:
        yield
    finally:
        finished.set()
        thread.join()
        sys.stderr.write(f"{done()} of {total} {unit}\n")
