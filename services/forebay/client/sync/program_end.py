"""Runs callbacks at program exit, before Python deletes temporary files or terminates child processes.

Python exits in three steps:

- It shuts down the pools of `concurrent.futures`.
- It waits for the threads that are not daemons.
- It runs the `atexit` hooks, newest first. One of these runs the finalizers that delete temporary files. Another
  belongs to `multiprocessing`, and terminates daemonic child processes.
"""

import atexit
import os
import sys
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

FIRST_PRIORITY = 1000
"""The exit priority of the finalizer that this module registers with `multiprocessing`.

It is higher than any priority that `multiprocessing` uses itself, so this finalizer runs before those.
"""
_FINALIZE: Any = weakref.finalize


class ProgramEnd:
    """Calls two callbacks, `pause` and `finish`, at different stages of a program's exit.

    `pause` is called when the program's threads have ended. `finish` is called before Python deletes temporary files or
    terminates child processes. The `atexit` hooks that were registered after this object was created normally run
    between the two. `finish` can come before some of them if the program has daemonic child processes.
    """

    def __init__(self, is_needed: Callable[[], bool], pause: Callable[[], None], finish: Callable[[], None]) -> None:
        """Register the callbacks `pause` and `finish` to run when the program exits.

        `is_needed` is called at exit. If it returns False, the callbacks are skipped, and Python exits in its usual
        way.
        """
        self._is_needed = is_needed
        self._pause = pause
        self._finish = finish
        self._has_older_finalizers = _FINALIZE._registered_with_atexit
        self._postpones_finalizers = False
        self._watching_pid = 0
        self._watches_threads = False
        self._replacing = threading.Lock()
        atexit.register(self._end_hooks)

    def watch_threads(self) -> None:
        """Arrange for the callback `pause` to be called once the program's threads have ended.

        This is done by wrapping `threading._shutdown`. Every supported Python version calls that function at exit, to
        shut down thread pools and to wait for threads.
        """
        with self._replacing:
            if self._watches_threads:
                return
            self._watches_threads = True
            vars(threading)["_shutdown"] = partial(self._end_threads, vars(threading)["_shutdown"])
        if vars(threading)["_SHUTTING_DOWN"] and threading.current_thread() is not threading.main_thread():
            # Python is already in the original function, but it still waits for a new thread.
            with suppress(RuntimeError):  # Some versions start no thread at this point.
                thread = threading.Thread(target=self._outlast_threads, name="forebay-exit", daemon=False)
                thread.start()
                # Python still waits for it. A program that joins its other threads must not, or neither would end.
                vars(thread)["_daemonic"] = True

    def watch_children(self) -> None:
        """Arrange for `finish` to be called before `multiprocessing` terminates daemonic child processes.

        If this process was itself started by `multiprocessing`, call this early. Such a process terminates its children
        before it waits for its own threads.
        """
        util = sys.modules.get("multiprocessing.util")
        if util and self._watching_pid != os.getpid():
            self._watching_pid = os.getpid()
            util.Finalize(None, self._end_children, exitpriority=FIRST_PRIORITY)

    def _end_threads(self, shut_down: Callable[[], None]) -> None:
        try:
            if _is_last_thread():
                self._prepare()
        finally:
            shut_down()
        self._prepare()

    def _outlast_threads(self) -> None:
        while awaited := next(filter(_is_awaited, threading.enumerate()), None):
            awaited.join()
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


def _is_awaited(thread: threading.Thread) -> bool:
    return thread.is_alive() and not thread.daemon and thread is not threading.current_thread()


def _is_last_thread() -> bool:
    return not any(map(_continues_program, threading.enumerate()))


def _continues_program(thread: threading.Thread) -> bool:
    """Return whether `thread` is an application thread that keeps the program running.

    Daemon threads, the main thread, the calling thread and the workers of `concurrent.futures` do not count.
    """
    if thread.daemon or thread in (threading.main_thread(), threading.current_thread()):
        return False
    code = getattr(thread, "_target", None) or thread
    return not str(getattr(code, "__module__", "")).startswith("concurrent.futures.")
