"""Calls a library at the moments of a program's end at which Python has not yet removed anything.

Python ends in three steps. It shuts down the pools of `concurrent.futures`, waits for the threads that are not daemons,
and runs the `atexit` hooks, newest first. One hook runs the finalizers, which delete temporary files. Another belongs
to `multiprocessing`, and terminates daemonic children.
"""

import atexit
import os
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Any

FIRST_PRIORITY = 1000
"""Above that of every finalizer of `multiprocessing` itself."""
_FINALIZE: Any = weakref.finalize


class ProgramEnd:
    """Calls `pause` when the program's threads have ended, and `finish` before files or children are removed.

    The program's own hooks run in between, if it has registered them after this object was created.
    """

    def __init__(self, is_needed: Callable[[], bool], pause: Callable[[], None], finish: Callable[[], None]) -> None:
        """Python's end stays as it is unless `is_needed` then returns true."""
        self._is_needed = is_needed
        self._pause = pause
        self._finish = finish
        self._has_older_finalizers = _FINALIZE._registered_with_atexit
        self._postpones_finalizers = False
        self._watching_pid = 0
        # Every supported Python looks this function up for the first two steps.
        self._shut_down = vars(threading)["_shutdown"]
        vars(threading)["_shutdown"] = self._end_threads
        atexit.register(self._end_hooks)

    def watch_children(self) -> None:
        """Call this early in a child of `multiprocessing`, which terminates its own children before the first step."""
        util = sys.modules.get("multiprocessing.util")
        if util and self._watching_pid != os.getpid():
            self._watching_pid = os.getpid()
            util.Finalize(None, self._end_children, exitpriority=FIRST_PRIORITY)

    def _end_threads(self) -> None:
        try:
            if _is_last_thread():
                self._prepare()
        finally:
            self._shut_down()
        self._prepare()

    def _prepare(self) -> None:
        if not self._is_needed():
            return
        self._pause()
        self.watch_children()
        if not self._has_older_finalizers:
            self._postpones_finalizers = True
            atexit.unregister(_FINALIZE._exitfunc)

    def _end_children(self) -> None:
        children = sys.modules["multiprocessing"].active_children()
        if _is_last_thread() and any(child.daemon for child in children) and self._is_needed():
            self._finish()

    def _end_hooks(self) -> None:
        try:
            if self._is_needed():
                self._finish()
        finally:
            if self._postpones_finalizers:
                _FINALIZE._exitfunc()


def _is_last_thread() -> bool:
    return not any(map(_continues_program, threading.enumerate()))


def _continues_program(thread: threading.Thread) -> bool:
    """Return whether Python will wait for a thread, unless that belongs to a pool and so may be idle."""
    if thread.daemon or thread in (threading.main_thread(), threading.current_thread()):
        return False
    code = getattr(thread, "_target", None) or thread
    return not str(getattr(code, "__module__", "")).startswith("concurrent.futures.")
