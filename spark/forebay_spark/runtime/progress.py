"""Report a job's progress on standard error."""

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

POLL_INTERVAL = 1.0
"""Seconds between progress checks."""


@contextmanager
def progress(unit: str, total: int, done: Callable[[], int]) -> Iterator[None]:
    """Print "N of `total`" whenever `done()` changes while the block runs, and once when it ends."""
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
