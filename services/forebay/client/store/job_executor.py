"""An event loop's default executor that knows which job each of its calls belongs to."""

import os
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import ContextVar
from typing import Any

JOB_CALLS: ContextVar[set[Future[Any]]] = ContextVar("job_calls")
"""The unfinished executor calls of the current job. The tasks that its handler starts inherit the set."""


class JobExecutor(ThreadPoolExecutor):
    """Records each call in `JOB_CALLS`, because cancelling a job does not end its `asyncio.to_thread`."""

    def __init__(self, spare_threads: int) -> None:
        """Create a pool of asyncio's default size, plus `spare_threads` for calls that hang."""
        super().__init__(min(32, (os.cpu_count() or 1) + 4) + spare_threads, thread_name_prefix="asyncio")

    def submit[**P, T](self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Schedule a call, and record it until it ends."""
        future = super().submit(fn, *args, **kwargs)
        if (calls := JOB_CALLS.get(None)) is not None:
            calls.add(future)
            future.add_done_callback(calls.discard)
        return future
