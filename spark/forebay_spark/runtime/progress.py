"""Report a job's progress on standard error."""

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

POLL_INTERVAL = 1.0
"""Seconds between progress checks."""


@contextmanager
def progress(unit: str, total: int, done: Callable[[], int]) -> Iterator[None]:
    """Print progress to standard error, as "N of `total` `unit`", while the `with` block runs.

    N is the result of `done()`. A line is printed when it changes, and once more when the block ends.
    """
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
