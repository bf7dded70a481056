"""The worker pool that takes resources from the queue and reconciles them."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from enum import StrEnum

import structlog

from forebay_operator.errors import OperatorError
from forebay_operator.metrics import Metrics
from forebay_operator.queue import Depth, Key, WorkQueue

WORKERS = 16
"""Maximum number of concurrent reconciles. They mostly wait for I/O, and an unreachable pod must not block the rest."""
RECONCILE_TIMEOUT = 300.0
"""Timeout in seconds for one reconcile. Every request has its own timeout, so this one only guards against bugs."""

log = structlog.stdlib.get_logger(__name__)


class Outcome(StrEnum):
    """The result of a reconcile."""

    OK = "ok"
    FAULT = "fault"
    """The reconcile could not finish because of a problem with the resource.

    The resource's status conditions describe the problem.
    """


Reconcile = Callable[[Key, Depth], Awaitable[Outcome]]
"""A function that reconciles one resource. An exception causes a retry with backoff."""


class Workers:
    """Runs queued reconciles concurrently."""

    def __init__(self, queue: WorkQueue, metrics: Metrics) -> None:
        self._queue = queue
        self._metrics = metrics
        self._wake = asyncio.Event()
        self._slots = asyncio.Semaphore(WORKERS)

    def put(self, key: Key, depth: Depth = Depth.RECONCILE, delay: float | None = None) -> None:
        """Queue a resource. Call it only from the event loop's thread."""
        self._queue.put(key, depth, delay)
        self._wake.set()

    async def run(self, reconcile: Reconcile) -> None:
        """Process the queue until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            while True:
                await self._slots.acquire()
                key, depth = await self._next()
                tasks.create_task(self._run_one(reconcile, key, depth), name=f"reconcile {key}")

    async def _next(self) -> tuple[Key, Depth]:
        while True:
            self._wake.clear()
            if taken := self._queue.take():
                return taken
            try:
                async with asyncio.timeout(self._queue.wait()):
                    await self._wake.wait()
            except TimeoutError:
                continue

    async def _run_one(self, reconcile: Reconcile, key: Key, depth: Depth) -> None:
        started = time.monotonic()
        try:
            with structlog.contextvars.bound_contextvars(resource=str(key)):
                outcome: str = await self._guarded(reconcile, key, depth)
        finally:
            self._slots.release()
            self._wake.set()
        self._metrics.reconciles.labels(key.kind, outcome).inc()
        self._metrics.seconds.labels(key.kind).observe(time.monotonic() - started)

    async def _guarded(self, reconcile: Reconcile, key: Key, depth: Depth) -> str:
        """Run one reconcile and return its outcome, or `error` if it raised."""
        try:
            async with asyncio.timeout(RECONCILE_TIMEOUT):
                outcome = await reconcile(key, depth)
        except (OperatorError, TimeoutError) as error:
            log.warning("reconcile failed; requeued", problem=str(error) or "timed out", seconds=self._requeue(key))
        except Exception:
            log.exception("unexpected error in reconcile; requeued", seconds=self._requeue(key))
        except asyncio.CancelledError:
            # An inner call may have been cancelled. A key that is not released would never be reconciled again.
            self._requeue(key)
            raise
        else:
            self._queue.done(key)
            return outcome
        return "error"

    def _requeue(self, key: Key) -> float:
        return round(self._queue.failed(key), 2)
