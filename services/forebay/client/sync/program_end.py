"""Calls a library at the two moments of a program's end at which Python has not yet removed anything.

Python ends in three steps. It shuts down the pools of `concurrent.futures`, waits for the threads that are not daemons,
and runs the `atexit` hooks, one of which deletes temporary files. The hooks of the first and last step run in reverse
order of registration, so none can be sure to come first. Every supported Python looks up `threading._shutdown` for the
first two steps, which this module therefore wraps.
"""

import threading
from collections.abc import Callable


def call_before_cleanup(before_pools: Callable[[], None], before_hooks: Callable[[], None]) -> None:
    """Register two functions. The first is not called if a thread of the program outlives the main thread."""
    shut_down = vars(threading)["_shutdown"]

    def shut_down_between_calls() -> None:
        try:
            if not any(map(_continues_program, threading.enumerate())):
                before_pools()
        finally:
            shut_down()
        before_hooks()

    vars(threading)["_shutdown"] = shut_down_between_calls


def _continues_program(thread: threading.Thread) -> bool:
    """Return whether Python will wait for a thread, unless that belongs to a pool and so may be idle."""
    if thread.daemon or thread in (threading.main_thread(), threading.current_thread()):
        return False
    code = getattr(thread, "_target", None) or thread
    return not str(getattr(code, "__module__", "")).startswith("concurrent.futures.")
