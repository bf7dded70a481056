"""The asyncio workers that execute the dispatcher's jobs, and the timers that drive the dispatcher."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import NoReturn

import structlog

from forebay.announcer.announce import Announce
from forebay.announcer.forwarding.dispatcher import TICK, Dispatcher
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.job import Job, PendingKey
from forebay.announcer.forwarding.load_control import SCALE_INTERVAL
from forebay.announcer.forwarding.outcome import FailureCause, Outcome, UpstreamFailure
from forebay.announcer.forwarding.status import QueueStatus, queue_status
from forebay.common.clock import Clock

type Send = Callable[[ForwarderSpec, Announce], Awaitable[Outcome]]
"""Sends an announce upstream. Failures are returned, not raised."""
type OnOutcome = Callable[[Announce, str, Outcome], None]
"""Called after each attempt with the request, the forwarder's name and the outcome."""

CHECK_INTERVAL = 0.1
"""Seconds between checks for overdue requests."""

log = structlog.stdlib.get_logger(__name__)


class WorkerPool:
    """Runs the asyncio tasks that send forwarding jobs, between `workers` and `worker_limit` of them.

    Requests to trackers that are slower than others run in additional tasks.
    """

    def __init__(self, dispatcher: Dispatcher, send: Send, on_outcome: OnOutcome, clock: Clock) -> None:
        self._dispatcher = dispatcher
        self._send = send
        self._on_outcome = on_outcome
        self._clock = clock
        self._idle: deque[asyncio.Future[None]] = deque()
        self._retiring = 0
        dispatcher.wake = self._wake
        self._in_flight = 0
        self._request_finished = asyncio.Event()
        self._request_started = asyncio.Event()
        self._stopping = False
        self._workers: set[object] = set()
        self._occupied: dict[PendingKey, object] = {}
        """The workers that are busy waiting for a response, by the key of the job that each one runs."""

    @property
    def workers(self) -> int:
        """Number of running workers."""
        return len(self._workers)

    def status(self) -> QueueStatus:
        """Return the status of the queue of forwarding jobs, their retry schedule, and this pool's worker tasks."""
        return queue_status(self._dispatcher, self.workers, self._clock.monotonic())

    async def finish(self, grace: float) -> None:
        """Stop starting requests to upstream trackers, and wait up to `grace` seconds for the running ones."""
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
            group.create_task(self._check_requests(group), name="forwarding isolation")

    def _start(self, group: asyncio.TaskGroup) -> None:
        self._workers.add(group.create_task(self._work(group), name="forwarding worker"))

    async def _tick(self) -> NoReturn:
        while True:
            await self._clock.sleep(TICK)
            self._dispatcher.tick(self._clock.monotonic())
            self._wake()

    async def _scale(self, group: asyncio.TaskGroup) -> NoReturn:
        while True:
            await self._clock.sleep(SCALE_INTERVAL)
            step = self._dispatcher.scale(self.workers - self._retiring, self._clock.monotonic())
            for _ in range(abs(step)):
                if step < 0:
                    self._retiring += 1
                    self._wake_one()
                elif self._retiring:
                    self._retiring -= 1
                else:
                    self._start(group)

    async def _check_requests(self, group: asyncio.TaskGroup) -> NoReturn:
        """Periodically replace the workers that are stuck on a request to a slow tracker.

        The replaced worker's task exits when its request finishes.
        """
        while True:
            if not self._in_flight:
                self._request_started.clear()
                await self._request_started.wait()
            await self._clock.sleep(CHECK_INTERVAL)
            for key in self._dispatcher.check_requests(self._clock.monotonic()):
                if worker := self._occupied.pop(key, None):
                    self._workers.remove(worker)
                    self._start(group)
            self._wake()

    async def _work(self, group: asyncio.TaskGroup) -> None:
        worker = asyncio.current_task()
        try:
            while worker in self._workers and not self._should_retire():
                assignment = None if self._stopping else self._dispatcher.take(self._clock.monotonic())
                if assignment is None:
                    await self._wait()
                    continue
                job, spec, is_isolated = assignment
                self._in_flight += 1
                self._request_started.set()
                if self._dispatcher.jobs.held.released:
                    self._wake_one()
                if is_isolated:
                    group.create_task(self._execute(job, spec), name="isolated request")
                else:
                    self._occupied[job.pending_key] = worker
                    await self._execute(job, spec)
        finally:
            self._workers.discard(worker)

    def _should_retire(self) -> bool:
        """Return whether the calling worker should exit because the pool is scaling down.

        Each call decrements the number of workers that are still to be stopped, if that is above zero.
        """
        if not self._retiring:
            return False
        self._retiring -= 1
        return self.workers > self._dispatcher.settings.workers

    async def _wait(self) -> None:
        woken = asyncio.get_running_loop().create_future()
        self._idle.append(woken)
        await woken

    def _wake(self) -> None:
        jobs = self._dispatcher.jobs
        for _ in range(min(len(self._idle), jobs.queue.depth + len(jobs.held.released))):
            self._wake_one()

    def _wake_one(self) -> None:
        if self._idle and not (woken := self._idle.popleft()).done():
            woken.set_result(None)

    async def _execute(self, job: Job, spec: ForwarderSpec) -> None:
        try:
            outcome = await self._request(spec, job.announce)
        finally:
            self._occupied.pop(job.pending_key, None)
            self._in_flight -= 1
            self._request_finished.set()
        self._dispatcher.finish_job(job, outcome, self._clock.monotonic())
        self._on_outcome(job.announce, spec.name, outcome)
        self._wake()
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
