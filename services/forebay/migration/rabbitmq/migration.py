"""Moves the messages of the selected queues from one broker to another.

It makes a few passes over the queues, or runs until it is stopped. At the end it compares its message counts with what
both brokers hold.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable

from forebay.common.command_errors import UnreachableError
from forebay.common.qualified_names import split
from forebay.migration.counts import QueueCounts
from forebay.migration.destination import TEMPORARY_ERRORS
from forebay.migration.outages import OutageReporter
from forebay.migration.rabbitmq import plan
from forebay.migration.rabbitmq.connection import QueueDownError, QueueError
from forebay.migration.rabbitmq.management import Retention, SourceQueue
from forebay.migration.rabbitmq.provider import Provider
from forebay.migration.rabbitmq.queue_mover import RETRY_SECONDS, QueueMover, Shared
from forebay.migration.rabbitmq.survey import Survey
from forebay.migration.rabbitmq.targets import Target, TargetQueue

ROUNDS = 3
"""Maximum number of passes over the source queues in a migration without `--follow`.

Each further pass moves the messages that arrived during the previous one, such as dead letters. The number is limited
because the queues would never stay empty while publishers are active.
"""
POLL_SECONDS = 0.2
LISTING_SECONDS = 2.0
STATISTICS_SECONDS = 12.0
"""Maximum seconds to wait for RabbitMQ's statistics, which it updates every five seconds by default."""
LAG_SECONDS = 12.0
"""Seconds until RabbitMQ's statistics show a change: a queue reports it, and the management plugin collects it."""
STOP_SECONDS = 10.0
"""Seconds that the message batches in flight get to finish once the migration is asked to stop."""
UNACKNOWLEDGED = "a client of {source} has not acknowledged them: stop it, and run the command again"
ARRIVED = "they arrived late, or the run was stopped: run the command again, or use --follow"
HELD = "they wait for a retry or for their dead-letter target: use --follow until they are due"
NO_STATISTICS = (
    "{source} has no statistics that show whether a client holds any: disconnect all clients of the virtual host"
)
NO_QUEUE = "{target} has no such queue, and it cannot be declared: {cause}"
NO_ROUTE = "{target} lacks a binding, or the route of their dead letters or retries, and it cannot be declared: {cause}"
SAVED = "{count:,} reached {source}'s delivery limit and are saved in {directory}, from where the next run moves them"


class Migration:
    """Moves the messages of all selected queues from the source broker to the target broker.

    Methods raise `UnreachableError` or `ServiceError` if a broker is unavailable for too long.
    """

    def __init__(self, survey: Survey, target: Target, provider: Provider, shared: Shared) -> None:
        self._survey = survey
        self._target = target
        self._provider = provider
        self._shared = shared
        self._movers: dict[str, QueueMover] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._target_queues: dict[str, TargetQueue] = {}
        self._first_status: dict[str, TargetQueue] = {}
        self._retention: dict[str, Retention] = {}
        """How long each queue of the target broker keeps its messages, as of the last move into it."""
        self._undeclared: set[str] = set()
        """Names of the queues that the migration could not declare, because the target broker refused.

        Their messages are skipped until somebody else declares those queues in the target.
        """
        self._listed_at = -math.inf
        self._outages = OutageReporter(shared.clock, shared.warn)

    async def start(self) -> None:
        """Check that the source and target brokers answer, and read their queues.

        Fail instead of retrying if a broker is down. This also declares the bindings that an interrupted run has left
        unfinished.
        """
        await self._list_target()
        await self._survey.measure(self._target_queues)
        await self._provider.resume()
        self._first_status = self._target_queues
        for name, files in self._shared.saved.files.items():
            if self._survey.selection.includes(name):
                self._survey.counts.setdefault(name, QueueCounts(name)).before += len(files)

    async def move_waiting(self) -> None:
        """Move the messages that are in the source broker now, in up to `ROUNDS` passes over its queues."""
        for _ in range(ROUNDS):
            self._listed_at = -math.inf
            if self._shared.stopping.is_set() or not await self._start_movers():
                break
            while self._tasks and not self._shared.stopping.is_set():
                await asyncio.wait(self._tasks.values(), timeout=POLL_SECONDS)
                self._reap()

    async def follow(self, idle_seconds: float) -> None:
        """Move messages as they arrive, until none could be moved for `idle_seconds` or the migration is stopped."""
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
        """Stop the migration, and requeue all unmoved messages in the source broker.

        The batches in flight get up to `STOP_SECONDS` to finish first.
        """
        self._shared.stopping.set()
        if tasks := list(self._tasks.values()):
            await asyncio.wait(tasks, timeout=STOP_SECONDS)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        await asyncio.gather(*(mover.disconnect() for mover in self._movers.values()))
        await self._shared.pool.close_all()

    async def reconcile(self) -> None:
        """Read the final queue depths from both brokers, and record them in each queue's migration counts.

        Call this after `finish`.
        """
        survey = self._survey
        saved = self._shared.saved
        describe = self._shared.direction.describe
        problems = {name: mover.counts.problem or mover.saved_rejection for name, mover in self._movers.items()}
        hiding = await self._wait_for_statistics()
        self._target_queues = await self._target.queues(self._movers.keys())
        await survey.measure(self._target_queues)
        seems_empty = not any(map(survey.ready.get, survey.counts))
        if seems_empty and any(queue.retention.dead_letters for queue in survey.queues.values()):
            # A dead letter may have gone from a queue that was not counted yet to one that was.
            await survey.measure(self._target_queues)
        for name, counts in survey.counts.items():
            ready = survey.ready.get(name)
            held = survey.queues[name].held_messages if name in survey.queues else 0
            if name in survey.queues and ready is not None:
                counts.left = ready + held + survey.queues[name].messages_unacknowledged
            cause = ARRIVED if ready else HELD if held else describe(UNACKNOWLEDGED) * bool(counts.left)
            if name in hiding and name in survey.queues and not counts.left:
                # A consumer can have received a message at any moment since the last statistics.
                counts.is_counted = survey.queues[name].has_statistics and not survey.consumers.get(name)
                cause = describe(NO_STATISTICS)
            problem = counts.problem or problems.get(name) or cause
            if count := saved.count(name):
                counts.left += count
                problem = "; ".join(filter(None, (problem, describe(SAVED, count=count, directory=saved.directory))))
            counts.problem = problem if counts.may_have_messages else ""
            self._count_in_target(counts)

    def _count_in_target(self, counts: QueueCounts) -> None:
        """Record how many messages the target broker's queue has, and how many it has deleted during the run."""
        name = counts.queue
        if status := self._target_queues.get(name):
            first = self._first_status.get(name)
            counts.in_store = status.messages
            counts.discarded = max(0, status.discarded - (first.discarded if first else 0))
            if counts.moved and not self._retention.get(name, Retention()).dead_letters:
                counts.lost = counts.discarded
        elif counts.moved and not self._movers[name].queue.is_temporary:
            counts.lost = counts.moved

    async def _wait_for_statistics(self) -> set[str]:
        """Wait until the source broker's statistics are current, and return the queues whose count depends on them.

        The statistics lag by some seconds. After the wait, they show the unacknowledged messages of other clients, and
        no longer this migration's. The wait ends after `STATISTICS_SECONDS` at the latest.
        """
        survey = self._survey
        clock = self._shared.clock
        began = clock.monotonic()
        while True:
            waited = clock.monotonic() - began
            await survey.list_queues()
            hiding = await survey.queues_that_may_hide_messages()
            unused = (queue for name, queue in survey.queues.items() if survey.consumers.get(name) == 0)
            is_stale = any(queue.messages_unacknowledged for queue in unused) or (hiding and waited < LAG_SECONDS)
            if waited >= STATISTICS_SECONDS or not is_stale:
                return hiding
            await clock.sleep(POLL_SECONDS)

    async def _start_movers(self) -> bool:
        """Start a task for each queue whose messages can be moved now, and return whether any was started."""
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
            """Try to move the queue's messages, and return whether the queue is done.

            A failure after some progress restarts the retry timeout.
            """
            moved = mover.counts.moved
            try:
                await mover.move(goal - moved)
            except UnreachableError:
                if mover.counts.moved == moved and not mover.has_given_up:
                    raise
                return mover.has_given_up
            return True

        try:
            if await self._provide(mover) and await self._would_keep(mover):
                while await self._retrying(attempt) is False:
                    pass
        except QueueDownError as error:
            mover.counts.problem = error.message

    async def _provide(self, mover: QueueMover) -> bool:
        """Declare the queues, exchanges and bindings that the target broker lacks for a queue's messages.

        Return whether the messages can be moved now.
        """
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

    async def _would_keep(self, mover: QueueMover) -> bool:
        """Return whether the target broker's queue keeps messages as long as the source's. If not, give it up."""
        name = mover.counts.queue
        if retention := await self._retrying(lambda: self._target.retention(mover.queue)):
            self._retention[name] = retention
            # Saved messages can outlast their queue, whose settings are then unknown.
            source = mover.queue.retention if name in self._survey.queues else retention
            if problem := plan.earlier_loss(source, retention, self._shared.direction):
                mover.give_up(problem)
        return not (mover.has_given_up or self._shared.stopping.is_set())

    def _reap(self) -> None:
        """Remove the finished tasks, and raise their errors."""
        for name in [name for name, task in self._tasks.items() if task.done()]:
            self._tasks.pop(name).result()

    async def _list_target(self) -> None:
        self._target_queues = await self._target.queues()

    async def _retrying[T](self, attempt: Callable[[], Awaitable[T]]) -> T | None:
        """Await `attempt()` and return its result, retrying for a limited time while a broker is down.

        Returns None if the migration is stopped first.
        """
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
