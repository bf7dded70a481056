"""Moves all queues that can move, for a few rounds or until it is stopped, and reconciles their counts."""

import asyncio
import math
from collections.abc import Awaitable, Callable
from typing import TypeVar

from forebay.migration.counts import QueueCounts
from forebay.migration.destination import TEMPORARY_ERRORS
from forebay.migration.outages import OutageReporter
from forebay.migration.rabbitmq.connection import QueueDownError, QueueError
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.provider import Provider
from forebay.migration.rabbitmq.queue_mover import RETRY_SECONDS, QueueMover, Shared
from forebay.migration.rabbitmq.survey import Survey
from forebay.migration.rabbitmq.targets import Target, TargetQueue
from forebay.util.command_errors import UnreachableError
from forebay.util.qualified_names import split

T = TypeVar("T")

ROUNDS = 3
"""Later rounds take what has arrived meanwhile, such as dead letters. Only following keeps up with publishers."""
POLL_SECONDS = 0.2
LISTING_SECONDS = 2.0
STATISTICS_SECONDS = 12.0
"""RabbitMQ updates its statistics every five seconds by default."""
STOP_SECONDS = 10.0
"""Time for the batches in flight after a stop."""
UNACKNOWLEDGED = "a client of {source} has not acknowledged them: stop it, and run the command again"
ARRIVED = "they arrived late, or the run was stopped: run the command again, or use --follow"
HELD = "they wait for a retry or for their dead-letter target: use --follow until they are due"
NO_QUEUE = "{target} has no such queue, and it cannot be declared: {cause}"
NO_ROUTE = "{target} lacks a binding, or the route of their dead letters or retries, and it cannot be declared: {cause}"
SAVED = "{count:,} reached {source}'s delivery limit and are saved in {directory}, from where the next run moves them"


class Migration:
    """One run. Methods raise `UnreachableError` or `ServiceError` if a broker stays down for too long."""

    def __init__(self, survey: Survey, target: Target, provider: Provider, shared: Shared) -> None:
        self._survey = survey
        self._target = target
        self._provider = provider
        self._shared = shared
        self._movers: dict[str, QueueMover] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._target_queues: dict[str, TargetQueue] = {}
        self._first_status: dict[str, TargetQueue] = {}
        self._undeclared: set[str] = set()
        """The queues that the target has refused to declare. They move if somebody else declares them."""
        self._listed_at = -math.inf
        self._outages = OutageReporter(shared.clock, shared.warn)

    async def start(self) -> None:
        """Check that both brokers answer, without waiting for them."""
        await self._list_target()
        await self._survey.measure(self._target_queues)
        await self._provider.resume()
        self._first_status = self._target_queues
        for name, files in self._shared.saved.files.items():
            if self._survey.selection.includes(name):
                self._survey.counts.setdefault(name, QueueCounts(name)).before += len(files)

    async def move_waiting(self) -> None:
        """Move the messages that are there."""
        for _ in range(ROUNDS):
            self._listed_at = -math.inf
            if self._shared.stopping.is_set() or not await self._start_movers():
                break
            while self._tasks and not self._shared.stopping.is_set():
                await asyncio.wait(self._tasks.values(), timeout=POLL_SECONDS)
                self._reap()

    async def follow(self, idle_seconds: float) -> None:
        """Move messages as they arrive, until none has for `idle_seconds`."""
        clock = self._shared.clock
        active_at = clock.monotonic()
        while not self._shared.stopping.is_set():
            began = clock.monotonic()
            self._reap()
            await self._start_movers()
            if self._tasks:
                active_at = clock.monotonic()
            elif clock.monotonic() - active_at >= idle_seconds:
                return
            # With thousands of queues, asking them must not take all of the source's time.
            await self._shared.pause(max(POLL_SECONDS, min(clock.monotonic() - began, LISTING_SECONDS)))

    async def finish(self) -> None:
        """Complete the batches in flight, and return all other messages to the source."""
        self._shared.stopping.set()
        if tasks := list(self._tasks.values()):
            await asyncio.wait(tasks, timeout=STOP_SECONDS)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        await asyncio.gather(*(mover.disconnect() for mover in self._movers.values()))
        await self._shared.pool.close_all()

    async def reconcile(self) -> None:
        """After `finish`: ask both brokers what they hold now."""
        survey = self._survey
        saved = self._shared.saved
        describe = self._shared.direction.describe
        problems = {name: mover.counts.problem or mover.saved_rejection for name, mover in self._movers.items()}
        await self._wait_for_statistics()
        self._target_queues = await self._target.queues(self._movers.keys())
        await survey.measure(self._target_queues)
        for name, counts in survey.counts.items():
            ready = survey.ready.get(name)
            held = survey.queues[name].held_messages if name in survey.queues else 0
            if name in survey.queues and ready is not None:
                counts.left = ready + held + survey.queues[name].messages_unacknowledged
            cause = ARRIVED if ready else HELD if held else describe(UNACKNOWLEDGED) * bool(counts.left)
            problem = counts.problem or problems.get(name) or cause
            if count := saved.count(name):
                counts.left += count
                problem = "; ".join(filter(None, (problem, describe(SAVED, count=count, directory=saved.directory))))
            counts.problem = problem if counts.may_have_messages else ""
            if status := self._target_queues.get(name):
                first = self._first_status.get(name)
                counts.in_store = status.messages
                counts.discarded = max(0, status.discarded - (first.discarded if first else 0))

    async def _wait_for_statistics(self) -> None:
        """Wait until they no longer show this run's deliveries, so that those of other clients can be counted."""
        survey = self._survey
        clock = self._shared.clock
        deadline = clock.monotonic() + STATISTICS_SECONDS
        while True:
            await survey.list_queues()
            unused = (queue for name, queue in survey.queues.items() if survey.consumers.get(name) == 0)
            if clock.monotonic() >= deadline or not any(queue.messages_unacknowledged for queue in unused):
                return
            await clock.sleep(POLL_SECONDS)

    async def _start_movers(self) -> bool:
        """Start a task for each queue that can move, and return whether there was any."""
        names = await self._retrying(self._find_movable) or []
        wanted = dict.fromkeys(self._queues_with_saved_messages(), 0)
        wanted |= {name: self._survey.ready[name] for name in names}
        for name, count in wanted.items():
            self._tasks[name] = asyncio.create_task(self._move(self._mover(name), count))
        return bool(wanted)

    def _queues_with_saved_messages(self) -> list[str]:
        usable = self._target_queues.keys() | (self._survey.queues.keys() - self._undeclared)
        names = self._shared.saved.files.keys() & self._survey.counts.keys() & usable
        movers = {name: self._mover(name) for name in names - self._tasks.keys()}
        return [name for name, mover in movers.items() if mover.waiting_files and not mover.has_given_up]

    async def _find_movable(self) -> list[str]:
        now = self._shared.clock.monotonic()
        if now - self._listed_at >= LISTING_SECONDS:
            await self._survey.list_queues()
            await self._list_target()
            self._listed_at = now
        given_up = {name for name, mover in self._movers.items() if mover.has_given_up}
        own = {name: mover.own_consumers for name, mover in self._movers.items()}
        self._undeclared.difference_update(self._target_queues)
        skipped = self._tasks.keys() | given_up | self._undeclared | self._survey.unused_queues()
        names = await self._survey.measure(self._target_queues, skipped, own)
        for name, mover in self._movers.items():
            if mover.rejected and name not in self._tasks:
                mover.counts.left = self._survey.ready.get(name, 0) + mover.rejected
                mover.counts.problem = mover.counts.problem or mover.rejection
        return names

    def _mover(self, name: str) -> QueueMover:
        host, own_name = split(name)
        # Saved messages can outlast their queue.
        queue = self._survey.queues.get(name) or SourceQueue.model_validate({"name": own_name, "vhost": host})
        if name not in self._movers:
            writer = self._target.writer(queue)
            self._movers[name] = QueueMover(queue, self._survey.counts[name], writer, self._shared)
        self._movers[name].queue = queue
        return self._movers[name]

    async def _move(self, mover: QueueMover, count: int) -> None:
        goal = mover.counts.moved + count

        async def attempt() -> bool:
            """Return whether the queue is done. A failure after some progress starts the retry timeout again."""
            moved = mover.counts.moved
            try:
                await mover.move(goal - moved)
            except UnreachableError:
                if mover.counts.moved == moved and not mover.has_given_up:
                    raise
                return mover.has_given_up
            return True

        try:
            if await self._provide(mover):
                while await self._retrying(attempt) is False:
                    pass
        except QueueDownError as error:
            mover.counts.problem = error.message

    async def _provide(self, mover: QueueMover) -> bool:
        """Declare what the target lacks for the messages of a queue, and return whether they can move."""
        name = mover.counts.queue
        describe = self._shared.direction.describe
        try:
            declared = await self._retrying(lambda: self._provider.provide(mover.queue, self._target_queues))
        except QueueError as error:
            if name in self._target_queues:
                mover.give_up(describe(NO_ROUTE, cause=error.message))
            else:
                self._undeclared.add(name)
                mover.counts.problem = describe(NO_QUEUE, cause=error.message)
            return False
        self._target_queues = dict.fromkeys(declared or (), TargetQueue(0, 0)) | self._target_queues
        return declared is not None

    def _reap(self) -> None:
        """Forget the finished tasks, and raise their errors."""
        for name in [name for name, task in self._tasks.items() if task.done()]:
            self._tasks.pop(name).result()

    async def _list_target(self) -> None:
        self._target_queues = await self._target.queues()

    async def _retrying(self, attempt: Callable[[], Awaitable[T]]) -> T | None:
        """Repeat a call while a broker is down. Returns None if the run is stopped first."""
        shared = self._shared
        deadline = shared.clock.monotonic() + shared.retry_seconds
        while not shared.stopping.is_set():
            try:
                return await attempt()
            except (UnreachableError, *TEMPORARY_ERRORS) as error:
                if shared.clock.monotonic() >= deadline:
                    raise
                self._outages.report(error)
            await shared.pool.close_idle()
            await shared.pause(RETRY_SECONDS)
        return None
