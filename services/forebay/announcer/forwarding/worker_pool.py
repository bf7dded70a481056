"""The asyncio workers that execute the dispatcher's jobs, and the timers that drive the dispatcher."""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING, NoReturn

import structlog

from forebay.announcer.forwarding.dispatcher import TICK
from forebay.announcer.forwarding.load_control import SCALE_INTERVAL
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamFailure, UpstreamResponse
from forebay.announcer.forwarding.status import queue_status

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from forebay.announcer.announce import Announce
    from forebay.announcer.forwarding.dispatcher import Dispatcher
    from forebay.announcer.forwarding.forwarderspec import ForwarderSpec
    from forebay.announcer.forwarding.job import Job
    from forebay.announcer.forwarding.outcome import Outcome
    from forebay.announcer.forwarding.status import QueueStatus
    from forebay.runtime.clock import Clock

    Send = Callable[[ForwarderSpec, Announce], Awaitable[Outcome]]
    """Sends an announce upstream. Failures are returned, not raised."""
    OnResponse = Callable[[Announce, str, UpstreamResponse], None]
    """Called with the request, the forwarder's name and each successful response."""

log = structlog.stdlib.get_logger(__name__)


class WorkerPool:
    """Runs between `workers` and `worker_limit` workers. No request outlives its worker."""

    def __init__(self, dispatcher: Dispatcher, send: Send, on_response: OnResponse, clock: Clock) -> None:
        self._dispatcher = dispatcher
        self._send = send
        self._on_response = on_response
        self._clock = clock
        self._idle: deque[asyncio.Future[None]] = deque()
        self._retiring = 0
        dispatcher.wake = self._wake
        self._in_flight = 0
        self._request_finished = asyncio.Event()
        self._stopping = False
        self.workers = 0
        """Number of running workers."""

    def status(self) -> QueueStatus:
        """Return the status of the queue, the retry schedule and the workers."""
        return queue_status(self._dispatcher, self.workers, self._clock.monotonic())

    async def finish(self, grace: float) -> None:
        """Stop starting requests, and wait up to `grace` seconds for those in flight."""
        self._stopping = True
        with suppress(TimeoutError):
            async with asyncio.timeout(grace):
                while self._in_flight:
                    self._request_finished.clear()
                    await self._request_finished.wait()

    async def run(self) -> None:
        """Forward until cancelled. All workers and their requests end before this returns."""
        async with asyncio.TaskGroup() as group:
            for _ in range(self._dispatcher.settings.workers):
                self._start(group)
            group.create_task(self._tick(), name="forwarding schedule")
            group.create_task(self._scale(group), name="forwarding scale")

    def _start(self, group: asyncio.TaskGroup) -> None:
        self.workers += 1
        group.create_task(self._work(), name="forwarding worker")

    async def _tick(self) -> NoReturn:
        while True:
            await self._clock.sleep(TICK)
            self._dispatcher.tick(self._clock.monotonic())
            self._wake()

    async def _scale(self, group: asyncio.TaskGroup) -> NoReturn:
        while True:
            await self._clock.sleep(SCALE_INTERVAL)
            step = self._dispatcher.scale(self.workers - self._retiring, self._clock.monotonic())
            if step < 0:
                self._retiring += 1
                self._wake_one()
            elif step > 0 and self._retiring:
                self._retiring -= 1
            elif step > 0:
                self._start(group)

    async def _work(self) -> None:
        try:
            while not self._should_retire():
                assignment = None if self._stopping else self._dispatcher.take(self._clock.monotonic())
                if assignment is None:
                    await self._wait()
                else:
                    await self._execute(*assignment)
        finally:
            self.workers -= 1

    def _should_retire(self) -> bool:
        """Claim a pending retirement, and return whether the calling worker should exit."""
        if not self._retiring:
            return False
        self._retiring -= 1
        return self.workers > self._dispatcher.settings.workers

    async def _wait(self) -> None:
        woken = asyncio.get_running_loop().create_future()
        self._idle.append(woken)
        await woken

    def _wake(self) -> None:
        for _ in range(min(len(self._idle), self._dispatcher.jobs.queue.depth)):
            self._wake_one()

    def _wake_one(self) -> None:
        if self._idle and not (woken := self._idle.popleft()).done():
            woken.set_result(None)

    async def _execute(self, job: Job, spec: ForwarderSpec) -> None:
        self._in_flight += 1
        try:
            outcome = await self._request(spec, job.announce)
        finally:
            self._in_flight -= 1
            self._request_finished.set()
        self._dispatcher.finish_job(job, outcome, self._clock.monotonic())
        if isinstance(outcome, UpstreamResponse):
            self._on_response(job.announce, spec.name, outcome)
        # Otherwise a restart would repeat recently finished jobs as well as those in flight.
        await self._dispatcher.jobs.observer.sync()

    async def _request(self, spec: ForwarderSpec, announce: Announce) -> Outcome:
        try:
            async with asyncio.timeout(spec.timeout):
                return await self._send(spec, announce)
        except TimeoutError:
            return UpstreamFailure(FailureCause.TIMEOUT, f"no response within {spec.timeout:g} s")
        except Exception:
            log.exception("unexpected error in upstream request", forwarder=spec.name)
            return UpstreamFailure(FailureCause.INTERNAL, "internal error; see the announcer's log")
