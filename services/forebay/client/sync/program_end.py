"""Calls a library at the moments of a program's end at which Python has not yet removed anything.

Python ends in three steps. It shuts down the pools of `concurrent.futures`, waits for the threads that are not daemons,
and runs the `atexit` hooks, newest first. Those hooks delete temporary files, and terminate daemonic child processes.
"""

import atexit
import os
import sys
import threading
import weakref
from collections.abc import Callable
from functools import cache

FIRST_PRIORITY = 1000
"""Above that of every finalizer of `multiprocessing` itself."""


def call_before_cleanup(function: Callable[[], None]) -> None:
    """Call a function before the hooks, and also before the first step unless a thread of the program is left."""
    shut_down = vars(threading)["_shutdown"]  # Every supported Python looks it up for the first two steps.

    def shut_down_between_calls() -> None:
        try:
            _call_in_last_thread(function)
        finally:
            shut_down()
        function()

    vars(threading)["_shutdown"] = shut_down_between_calls


def call_before_child_cleanup(function: Callable[[], None]) -> None:
    """Do the same in a child of `multiprocessing`, which terminates its own children before the first step."""
    _register_finalizer(function, os.getpid())


def call_before_finalizers(function: Callable[[], None]) -> None:
    """Call a function after the hooks that the program registers from now on, and before temporary files go."""
    weakref.finalize(function, int).detach()  # The first finalizer registers the hook that runs all of them.
    atexit.register(function)


@cache
def _register_finalizer(function: Callable[[], None], pid: int) -> None:
    multiprocessing = sys.modules.get("multiprocessing")
    if multiprocessing and multiprocessing.parent_process():
        multiprocessing.util.Finalize(None, _call_in_last_thread, (function,), exitpriority=FIRST_PRIORITY)


def _call_in_last_thread(function: Callable[[], None]) -> None:
    if not any(map(_continues_program, threading.enumerate())):
        function()


def _continues_program(thread: threading.Thread) -> bool:
    """Return whether Python will wait for a thread, unless that belongs to a pool and so may be idle."""
    if thread.daemon or thread in (threading.main_thread(), threading.current_thread()):
        return False
    code = getattr(thread, "_target", None) or thread
    return not str(getattr(code, "__module__", "")).startswith("concurrent.futures.")
