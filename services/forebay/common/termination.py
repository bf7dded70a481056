"""Lets a command clean up when it is terminated."""

import os
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NoReturn

SIGNAL_EXIT_BASE = 128
"""The number that is added to a signal's number to give the exit status of a process that it ended."""
TERMINATION_SIGNALS = (signal.SIGTERM, signal.SIGHUP)

_cleanups: list[Callable[[], None]] = []


@contextmanager
def exit_on_sigterm() -> Iterator[None]:
    """Turn SIGTERM into `SystemExit`, so that `finally` blocks run."""
    previous = signal.signal(signal.SIGTERM, lambda number, _: sys.exit(SIGNAL_EXIT_BASE + number))
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, previous)


@contextmanager
def always_cleaning_up(cleanup: Callable[[], None]) -> Iterator[None]:
    """Call `cleanup` when the block ends, even if SIGTERM, SIGHUP or `exit_now` ends the process.

    `cleanup` must be safe to call more than once.
    """
    _cleanups.append(cleanup)
    previous = {number: signal.getsignal(number) for number in TERMINATION_SIGNALS}
    for number, handler in previous.items():
        if handler is not signal.SIG_IGN:  # as under nohup
            signal.signal(number, lambda received, _: exit_now(SIGNAL_EXIT_BASE + received))
    try:
        yield
    finally:
        cleanup()
        _cleanups.remove(cleanup)
        for number, handler in previous.items():
            signal.signal(number, handler)


@contextmanager
def on_exit_now(cleanup: Callable[[], None]) -> Iterator[None]:
    """Call `cleanup` if any thread ends the process with `exit_now` while the `with` block runs."""
    _cleanups.append(cleanup)
    try:
        yield
    finally:
        _cleanups.remove(cleanup)


def exit_now(status: int) -> NoReturn:
    """End the process without unwinding its threads, which may be blocked."""
    try:
        for cleanup in reversed(_cleanups):
            cleanup()
    finally:
        os._exit(status)
