"""Forces a process to exit if its shutdown hangs, and logs where it hangs."""

import asyncio
import faulthandler
import sys
import threading
from collections import Counter
from pathlib import Path
from types import FrameType
from typing import Any

import structlog

from forebay.common.termination import exit_now

CLOSE_SECONDS = 2.0
"""Grace period after the drain timeout, in which a service can still close before the process is forced to exit."""
REPORT_SECONDS = 2.0
"""Time allowed for logging the tasks and threads that block the shutdown."""
MAX_REPORTED = 50
STDERR = 2

log = structlog.stdlib.get_logger(__name__)


def limit_shutdown(drain_seconds: float) -> None:
    """Start a timer that forces the process to exit with status 1 if its shutdown takes too long.

    The timer expires shortly after `drain_seconds`, and cannot be cancelled. An asyncio timeout would not cover a task
    that ignores its cancellation, a blocked loop, or the interpreter's exit.
    """
    seconds = drain_seconds + CLOSE_SECONDS
    timer = threading.Timer(seconds, _give_up, [asyncio.get_running_loop(), seconds])
    timer.daemon = True
    timer.start()
    # This second timer works without the GIL and without the logging lock.
    faulthandler.dump_traceback_later(seconds + REPORT_SECONDS, exit=True, file=STDERR)


def _give_up(loop: asyncio.AbstractEventLoop, seconds: float) -> None:
    try:
        tasks = Counter(map(_describe_task, asyncio.all_tasks(loop)))
        # The rarest first: thousands of tasks may wait in the same place for one that hangs.
        places = sorted(tasks, key=tasks.__getitem__)[:MAX_REPORTED]
        log.error("shutdown timed out", seconds=seconds, tasks=places, threads=_describe_threads()[:MAX_REPORTED])
    finally:
        exit_now(1)


def _describe_task(task: asyncio.Task[Any]) -> str:
    """Return a task's name, if it was given one, and the calls in which it waits."""
    places = []
    awaited: Any = task.get_coro()
    while frame := getattr(awaited, "cr_frame", None):
        places.append(_place(frame))
        awaited = awaited.cr_await
    name = "unnamed" if task.get_name().startswith("Task-") else task.get_name()
    return f"{name}: {' > '.join(places)}"


def _describe_threads() -> list[str]:
    """Return the name and the innermost call of each thread that can keep the process from exiting."""
    frames = sys._current_frames()
    threads = (thread for thread in threading.enumerate() if not thread.daemon)
    return [f"{thread.name}: {_place(frames[thread.ident])}" for thread in threads if thread.ident in frames]


def _place(frame: FrameType) -> str:
    return f"{frame.f_code.co_qualname} ({Path(frame.f_code.co_filename).name}:{frame.f_lineno})"
