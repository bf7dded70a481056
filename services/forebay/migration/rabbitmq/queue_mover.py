"""Moves the messages of one queue from the source broker to the target broker, in order.

It consumes a batch from the source, publishes it to the target, and acknowledges it in the source only after the target
has confirmed it.
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from google.protobuf.message import DecodeError

from forebay.common.clock import Clock
from forebay.common.command_errors import UnreachableError
from forebay.common.errors import NotFoundError, ServiceError
from forebay.migration.counts import QueueCounts
from forebay.migration.destination import Outcome, Writer
from forebay.migration.duplicates import identify, record_duplicates
from forebay.migration.rabbitmq import plan
from forebay.migration.rabbitmq.connection import QueueError, SourceConnection
from forebay.migration.rabbitmq.deliveries import Delivery
from forebay.migration.rabbitmq.endpoint import FORWARD, Direction
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.pool import ConnectionPool
from forebay.migration.saved_messages import SavedMessages
from forebay.pb.store.v1 import store_pb2 as pb

MAX_REJECTED = 1000
"""Number of a queue's messages that the target may reject permanently before the move of that queue is abandoned."""
RETRY_SECONDS = 0.5


@dataclass(frozen=True)
class Shared:
    """The connections, limits and settings that the movers of all queues share."""

    pool: ConnectionPool[SourceConnection]
    slots: asyncio.Semaphore
    """A semaphore that limits how many queues consume and send a batch at the same time, to save memory."""
    stopping: asyncio.Event
    clock: Clock
    retry_seconds: float
    duplicates: Path
    saved: SavedMessages
    warn: Callable[[str], None]
    """A callback that shows a line to the user."""
    direction: Direction = FORWARD

    async def pause(self, seconds: float) -> None:
        """Sleep for `seconds`, or return early if the migration is asked to stop."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self.stopping.wait()


class GivenUpError(Exception):
    """The migration has stopped trying to move one queue's messages for the rest of this run."""


class QueueMover:
    """Moves the messages of one queue from the source broker to the target broker, in order.

    A message that the target refuses is kept unacknowledged in the source. It is not requeued, because each requeue
    counts toward the queue's delivery limit.

    If a message has already reached that limit, the source would discard it on the next requeue. Such a message is
    therefore saved on disk until the target has confirmed it.
    """

    def __init__(self, queue: SourceQueue, counts: QueueCounts, writer: Writer, shared: Shared) -> None:
        self.queue = queue
        self.counts = counts
        self.has_given_up = False
        self.rejected = 0
        """Number of messages that the target broker has rejected permanently.

        They stay unacknowledged in the source broker.
        """
        self.rejection = ""
        """An error text that identifies the first message that the target broker has rejected, and gives the reason."""
        self._writer = writer
        self._shared = shared
        self._connection: SourceConnection | None = None
        self._pending: dict[int, Delivery] = {}
        """The consumed messages that the target has neither stored nor rejected yet, by sequence number."""
        self._files: dict[int, Path] = {}
        """The files in which messages in flight are saved on disk, by the messages' sequence numbers.

        A message is saved if it has reached its delivery limit, because the source broker would discard it instead of
        requeuing it.
        """
        self._refused_files: set[Path] = set()
        self._stored_tags: list[int] = []
        self._consumers = 0
        """Number of AMQP consumers that this object has started on the source queue."""
        self._holding: set[int] = set()
        """Identifies this mover's AMQP consumers that still have unacknowledged messages in the source broker.

        Those are the messages that the target broker has rejected. A consumer is identified by the value of
        `_consumers` when it was started.
        """
        self._is_checked = False
        """Whether the mover has checked that the queue exists in the target broker.

        It checks this before it consumes anything, because it would otherwise have to requeue the messages.
        """
        self._previous_count = 0
        self._average_bytes = 0

    @property
    def own_consumers(self) -> int:
        """Number of this mover's cancelled consumers that the source broker still includes in its consumer count.

        A quorum queue counts a cancelled consumer for as long as it has unacknowledged messages. For other queue types,
        the result is 0.
        """
        return len(self._holding) if self.queue.type == "quorum" else 0

    @property
    def waiting_files(self) -> list[Path]:
        """The files of the messages that were saved on disk and still have to be sent to the target broker.

        Messages that the target has rejected are left out. Do not read this while `move` is running.
        """
        return [file for file in self._shared.saved.files.get(self.counts.queue, ()) if file not in self._refused_files]

    @property
    def saved_rejection(self) -> str:
        """The error text for the first message that the target broker has rejected, or an empty string.

        It is empty unless at least one of the rejected messages is saved in a file on disk.
        """
        return self.rejection if self._refused_files else ""

    async def move(self, count: int) -> None:
        """Move about `count` messages. Raises `UnreachableError` if the source fails; the call can then be repeated."""
        self._note_problem("")
        try:
            if not self._is_checked:
                async with self._shared.slots:
                    await self._writer.check()
                self._is_checked = True
            for file in self.waiting_files:
                await self._move_saved(file)
            goal = self.counts.moved + count
            while await self._move_batch(goal - self.counts.moved):
                pass
        except UnreachableError:
            is_at_risk = self.queue.type == "quorum" and self.rejected
            await self.disconnect()
            if is_at_risk:
                self.give_up(self.rejection)
            raise
        except (QueueError, NotFoundError) as error:
            self._is_checked = False
            await self.disconnect()
            self.counts.problem = error.message
        except (GivenUpError, ServiceError) as error:
            await self.disconnect()
            self.give_up(str(error))

    def give_up(self, problem: str) -> None:
        """Stop moving this queue's messages in this run, and record `problem` as the reason."""
        self.has_given_up = True
        self.counts.problem = problem

    async def _move_saved(self, file: Path) -> None:
        """Send to the target broker one message that was saved in a file instead of being left in the source queue.

        A message is saved like this if it has reached its delivery limit, because the source broker would discard it.
        Saved messages are sent first, because they are older than those still in the source queue.
        """
        shared = self._shared
        content = shared.saved.read(file)
        contents = dict.fromkeys(self._writer.number(1), content)
        deadline = shared.clock.monotonic() + shared.retry_seconds
        while (outcome := await self._publish(contents, deadline)).problem or outcome.is_target_down:
            self._note_problem(outcome.problem)
            await self._wait_to_retry(deadline)
        self._note_problem("")
        if not outcome.stored:
            self._refused_files.add(file)
            self.rejection = self.rejection or self._describe_rejection(content, *outcome.rejected.values())
            return
        record_duplicates(shared.duplicates, self.counts.queue, [_parse(content)])
        shared.saved.remove(self.counts.queue, file)
        self.counts.moved += 1
        self.counts.possible_duplicates += 1

    async def _move_batch(self, wanted: int) -> bool:
        """Move one batch of up to `wanted` messages, and return whether to continue with another."""
        shared = self._shared
        async with shared.slots:
            is_unfinished = self._connection is not None and self._connection.is_consuming
            if not is_unfinished and (wanted <= 0 or shared.stopping.is_set()):
                return False
            has_taken = await self._take(wanted)
            # While the whole target is down, the slot keeps other queues from taking messages in vain.
            deadline = shared.clock.monotonic() + shared.retry_seconds
            while (await self._send(deadline)).is_target_down:
                await self._wait_to_retry(deadline)
        while self._pending:
            await self._acknowledge()
            await self._wait_to_retry(deadline)
            if (await self._send(deadline)).stored:
                deadline = shared.clock.monotonic() + shared.retry_seconds
        await self._acknowledge()
        if has_taken and self.queue.setting("expires") is not None:
            await self._writer.check()  # Their TTL has started again, so the queue's time must too.
        if self.rejected >= MAX_REJECTED:
            raise GivenUpError(self.rejection)
        return has_taken

    async def _take(self, wanted: int) -> bool:
        """Consume the next batch into `_pending`, and return whether any message was consumed.

        No new batch is started while the source queue has other consumers.
        """
        pool = self._shared.pool
        self._connection = connection = self._connection or await pool.borrow(self.queue.vhost)
        count = 0
        if not connection.is_consuming:
            depth = await pool.run(connection.depth, self.queue.name)
            self.counts.left = depth.ready + self.rejected
            if depth.consumers > self.own_consumers:
                self.counts.problem = self._shared.direction.describe(plan.CONSUMED)
                return False
            if not depth.ready:
                return False
            self._consumers += 1
            count = min(wanted, depth.ready, plan.batch_size(self.queue, self._previous_count, self._average_bytes))
        deliveries = await pool.run(connection.take, self.queue, count)
        if not deliveries:
            return False
        self._pending = dict(zip(self._writer.number(len(deliveries)), deliveries, strict=True))
        self._save_last_attempts()
        self._previous_count = len(deliveries)
        self._average_bytes = sum(len(taken.content) for taken in deliveries) // len(deliveries)
        if redelivered := [_parse(taken.content) for taken in deliveries if taken.redelivered]:
            record_duplicates(self._shared.duplicates, self.counts.queue, redelivered)
        return True

    def _save_last_attempts(self) -> None:
        saved = self._shared.saved
        limit = plan.delivery_limit(self.queue)
        try:
            for number, delivery in self._pending.items():
                if delivery.failures >= limit:
                    self._files[number] = saved.add(self.counts.queue, delivery.content)
        except OSError as error:
            # To stop now would return the message, which is what loses it.
            risk = f"a message of {self.counts.queue!r} is at its delivery limit, and is lost unless it moves now"
            self._shared.warn(f"Warning: cannot write to {saved.directory}: {error.strerror}; {risk}")

    async def _publish(self, contents: dict[int, bytes], deadline: float) -> Outcome:
        try:
            # An attempt gets some time even if the deadline has passed.
            async with asyncio.timeout(min(max(deadline - self._shared.clock.monotonic(), 30), 86_400)):
                return await self._writer.send(contents, self._note_problem)
        except TimeoutError:
            return Outcome(problem=self.counts.problem, is_target_down=True)

    async def _send(self, deadline: float) -> Outcome:
        if not self._pending:
            return Outcome()
        contents = {number: delivery.content for number, delivery in self._pending.items()}
        outcome = await self._publish(contents, deadline)
        for number in self._files.keys() & outcome.stored:
            self._shared.saved.remove(self.counts.queue, self._files.pop(number))
        for number in self._files.keys() & outcome.rejected.keys():
            self._refused_files.add(self._files.pop(number))
        self._count_repeated([self._pending[number] for number in outcome.stored if number in outcome.repeated])
        self._count_stored([self._pending.pop(number) for number in outcome.stored])
        for number, reason in outcome.rejected.items():
            self._reject(self._pending.pop(number), reason)
        self._note_problem(outcome.problem)
        return outcome

    def _count_repeated(self, deliveries: Sequence[Delivery]) -> None:
        """Record messages that were sent to the target broker more than once as possible duplicates.

        Messages with the AMQP `redelivered` flag are skipped, because they have been recorded for that reason already.
        """
        if messages := [_parse(sent.content) for sent in deliveries if not sent.redelivered]:
            record_duplicates(self._shared.duplicates, self.counts.queue, messages)
            self.counts.possible_duplicates += len(messages)

    def _count_stored(self, deliveries: Sequence[Delivery]) -> None:
        self._stored_tags += [delivery.tag for delivery in deliveries]
        self.counts.moved += len(deliveries)
        self.counts.left = max(0, self.counts.left - len(deliveries))
        self.counts.possible_duplicates += sum(delivery.redelivered for delivery in deliveries)

    def _reject(self, delivery: Delivery, reason: str) -> None:
        if not self.rejected:
            self.rejection = self._describe_rejection(delivery.content, reason)
        self.rejected += 1
        self._holding.add(self._consumers)

    def _describe_rejection(self, content: bytes, reason: str) -> str:
        names = ", ".join(f"{key} {value!r}" for key, value in identify(_parse(content)).items() if value)
        return f"{self._shared.direction.target.name} refuses a message ({names}): {reason}"

    def _note_problem(self, problem: str) -> None:
        self.counts.problem = problem or (self.rejection if self.rejected else "")

    async def _wait_to_retry(self, deadline: float) -> None:
        if self._shared.stopping.is_set() or self._shared.clock.monotonic() >= deadline:
            raise GivenUpError(self.counts.problem)
        await self._shared.pause(RETRY_SECONDS)

    async def _acknowledge(self) -> None:
        connection = self._connection
        if connection is None or connection.is_consuming:
            return
        if tags := self._stored_tags:
            self._stored_tags = []
            await self._shared.pool.run(connection.acknowledge, tags)
            if self.queue.type == "quorum" and not self._pending:
                own = self.own_consumers
                await self._shared.pool.run(connection.wait_for, self.queue.name, lambda now: now.consumers <= own)
        if not (self._pending or self.rejected):
            self._connection = None
            await self._shared.pool.give_back(connection)

    async def disconnect(self) -> None:
        """Close the connection to the source broker, which requeues the messages that the target has not stored.

        The stored messages are acknowledged first. Afterward, wait until the source queue reports the requeued messages
        as ready.
        """
        pool = self._shared.pool
        connection = self._connection
        tags = self._stored_tags
        returned = len(self._pending) + self.rejected - self._shared.saved.count(self.counts.queue)
        self._connection = None
        self._stored_tags = []
        self._pending = {}
        self._files = {}
        self._holding = set()
        self.rejected = 0
        if connection is None or not connection.is_open:
            return
        with suppress(UnreachableError, QueueError):
            await pool.run(connection.acknowledge, tags)
            await pool.run(connection.close)
            connection = await pool.borrow(self.queue.vhost)
            await pool.run(
                connection.wait_for, self.queue.name, lambda now: now.ready >= returned and not now.consumers
            )
            await pool.give_back(connection)


def _parse(content: bytes) -> pb.Message:
    try:
        return pb.Message.FromString(content)
    except DecodeError:
        return pb.Message(address="(not UTF-8)")
