"""Keeps a consumer's unacknowledged messages for it while it reconnects, and then hands them back. No I/O.

This applies to workers, which are consumers that send a `WorkerStart`. When a worker's stream breaks, its deliveries
stay outstanding for `RESERVATION_SECONDS`, and keep blocking their ordering keys. On its next stream, the worker lists
the messages that it still has (its jobs). For each job, one of three cases applies:

- The message was kept for this worker, or is held back after a restart (`UnownedMessages`). It is handed back at once.
- The message is back in the queue, because the queue restarted or the worker was late. The job is *awaited*: the
  message is handed back when the queue next fetches it for any consumer. It therefore never overtakes an earlier
  message with the same ordering key.
- The message is gone, or another consumer has received it since. The job is *lost*, and the worker is notified.

A job is lost in two more cases. First, a crash can undo the acknowledgement of an earlier message with the same key. If
that message is processed again, the job must be repeated after it to keep the order; see
`UnownedMessages.first_repeated`. Second, the volume may have been restored from a snapshot, in which the message has
never been delivered.

After a restart, two workers may list the same message, and only delivery counts show which of them had it last. With a
`deliveryLimit`, some deliveries are not counted, so the counts may not tell. Such a job is *contested*: it is handed
back only after the other workers have had time to reconnect and list it too.

docs/contributing/store-queues.md has the table of all states and events.
"""

from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice
from math import inf
from typing import NamedTuple

from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.jobs import checksum
from forebay.store.backing.positions import get_levels
from forebay.store.backing.protocol import set_deliveries
from forebay.store.backing.run import Run, Span, spans_of
from forebay.store.queueing.delivery.consumers import MAX_BATCH_BYTES, MAX_OUTSTANDING, Consumer
from forebay.store.queueing.delivery.expiring_jobs import ExpiringJobs
from forebay.store.queueing.delivery.key_order import KeyOrderedQueue
from forebay.store.queueing.delivery.unowned import UnownedMessages, delivery_count
from forebay.store.queueing.queue_core import QueueCore

RESERVATION_SECONDS = 5.0
MAX_PASSED = 1000
"""Maximum number of messages that the queue skips to find one that a reconnected worker is still processing.

A worker is a consumer that resumes its work after a reconnect. After a restart, the queue also holds back messages for
workers that have yet to reconnect. Once it holds back this many, it stops looking further for messages to give to
workers.
"""
MAX_FORMER_OWNERS = 1000
SECOND_ATTEMPT = 2
NOBODY = b"-"
"""Dummy worker ID that matches no real worker.

It is recorded as a message's last owner if the real owner must not get the message back, but may still ask for it.
"""


@dataclass(eq=False, slots=True)
class WorkerStream:
    """The state of the latest Consume stream of a worker, which may have broken.

    A worker is a consumer whose unsettled deliveries the queue keeps for it while it reconnects.
    """

    consumer: Consumer
    id: bytes
    number: int
    named: Sequence[int]
    """The queue positions of the messages that the worker said it still had when it opened this stream."""
    awaited: set[int] = field(default_factory=set)
    """The queue positions of the messages that are still to be handed back to this reconnected worker.

    The worker says that it still has them, and gets each when the queue next fetches it.
    """
    outdated: dict[int, int] = field(default_factory=dict)
    """The messages that this worker must give up because they have to be processed again, by queue position.

    Each value is the delivery count that the worker reported. They are remembered because the worker may miss the
    notification, and list the same messages again when it next reconnects.
    """
    busy_since: float = inf
    """The monotonic time from which the `ackTimeout` of the worker's oldest unsettled delivery is measured.

    It is recorded when the worker's stream breaks.
    """
    was_alone: bool = False
    """Whether the worker was the queue's only consumer when its stream broke."""
    yields_expiring: bool = False
    """Whether other consumers may take the messages reserved for this disconnected worker if they expire soon.

    See `WorkerStart`.
    """
    yielded: tuple[int, ...] = ()
    """The queue positions of messages that were taken from this worker while it was disconnected.

    They were released to other consumers before the worker's time to reconnect had ended.
    """


class NamedJob(NamedTuple):
    """A message that a reconnecting worker says it still has, from `WorkerStart.jobs`.

    The worker is processing it, or has finished but does not know whether its settlement arrived.
    """

    stream: WorkerStream
    number: int
    """The delivery number under which the worker acknowledges this message on its new stream."""
    name: pb.JobName
    busy_since: float
    """Monotonic time at which the worker began to process the message, from which `ackTimeout` is measured.

    It is infinite if the timeout starts only when the message is handed back to the worker.
    """
    named_at: float
    was_reserved: bool = False

    @property
    def recency(self) -> tuple[int, float]:
        """A sort key that shows which of several workers that list the same message received it last.

        The higher delivery count is the later one. If the counts are equal, a worker that is still processing the
        message counts as later than one that has finished.
        """
        return self.name.deliveries, self.busy_since if self.name.running_ms else -inf


class EndedJobs(NamedTuple):
    """A commit waiter that tells a reconnected worker that the queue no longer has some of its finished messages.

    The worker therefore cannot acknowledge them. It learns this only after the next commit. Before it, a crash could
    bring the messages back, so the worker must keep its results.
    """

    jobs: list[NamedJob]

    def committed(self) -> None:
        """Tell the reconnected worker that these messages are no longer its own, now that the commit is complete."""
        for job in self.jobs:
            _report_lost(job)

    def failed(self, reason: str) -> None:
        """Do nothing if the commit fails; see `CommitWaiter`.

        The worker lists these messages again when it reconnects.
        """


class Reservations:
    """Keeps the unacknowledged messages of a queue's disconnected workers, and hands them back on reconnect.

    A worker is a consumer that resumes its work after a reconnect.

    Args:
        take_back: Requeues deliveries of a disconnected consumer. If its last argument is True, it counts one of them
            as a failed attempt.
        on_resumed: Called when a message has been handed back, with the worker's request for it and the message.
    """

    def __init__(
        self,
        core: QueueCore,
        take_back: Callable[[Consumer, Sequence[Span], bool], None],
        on_resumed: Callable[[NamedJob, Run], None],
    ) -> None:
        self._core = core
        self._take_back = take_back
        self._on_resumed = on_resumed
        self.unowned = UnownedMessages(core)
        self.streams: dict[bytes, WorkerStream] = {}
        """The state of each worker's latest Consume stream, by worker ID.

        A worker is a consumer whose unsettled deliveries the queue keeps for it while it reconnects.
        """
        self.awaited: dict[int, NamedJob] = {}
        """The messages that reconnected workers say they still have, by queue position.

        Each is handed back to its worker when the queue next fetches it.
        """
        self._broken: dict[WorkerStream, float] = {}
        """The streams of disconnected workers, each with its monotonic deadline to reconnect, earliest first.

        Until the deadline, the queue keeps the worker's unsettled deliveries for it.
        """
        self.expiring: dict[WorkerStream, ExpiringJobs] = {}
        """For each disconnected worker, its reserved messages that would expire before its time to reconnect ends."""
        self._has_waited_for_rivals = False
        """Whether the wait after a restart, for several workers to reconnect and claim the same message, is over.

        From then on, the queue waits only until it has handed back the remaining messages that reconnected workers say
        they still have.
        """
        self._last_awaited = 0
        self._skip_allowance = 0
        """Number of ready messages that the next `search` may skip while it looks for reconnected workers' messages.

        It drops to 0 once a search has skipped any, because skipping them again at every dispatch would be too slow.
        """
        self._former_owners: dict[int, bytes] = {}
        """The ID of the worker that last had each requeued message, by queue position.

        It is kept for queues with an ordering key, because delivery counts do not always show who had a message last.
        """

    # Streams
    def find_replaced(self, start: pb.WorkerStart) -> Consumer | None:
        """Return the consumer of this worker's earlier stream if that still seems open, or else None.

        Raises `UnavailableError` if the worker has already opened a stream with the same or a higher number.
        """
        earlier = self.streams.get(start.id)
        if earlier and earlier.number >= start.stream:
            problem = f"start.worker.stream is {start.stream}, but this worker has opened stream {earlier.number}"
            raise UnavailableError(f"{problem}: raise it for each stream", reason="STREAM_REPLACED")
        return earlier.consumer if earlier and earlier not in self._broken else None

    def resume(self, consumer: Consumer, start: pb.WorkerStart, incarnation: str, others: Iterable[Consumer]) -> None:
        """Register a worker's new stream, and decide which of the messages that it still has it may keep.

        `others` are the consumers that may hold those messages instead.
        """
        self.unowned.begin_wait(RESERVATION_SECONDS)
        stream = WorkerStream(consumer, start.id, start.stream, array("Q", (name.position for name in start.jobs)))
        stream.yields_expiring = start.yields_expiring
        consumer.worker_id = start.id
        consumer.outstanding.next += len(start.jobs)
        consumer.job_report = pb.JobReport(incarnation=incarnation, reservation_ms=int(RESERVATION_SECONDS * 1000))
        now = self._core.clock.monotonic()
        jobs: dict[int, NamedJob] = {}
        for number, name in enumerate(start.jobs, 1):
            busy_since = now - name.running_ms / 1000 if name.running_ms else inf
            job = NamedJob(stream, number, name, busy_since, named_at=now)
            if start.incarnation in ("", incarnation) and name.position not in jobs:
                jobs[name.position] = job
            else:
                _report_lost(job)
        if earlier := self.streams.get(start.id):
            _drop_outdated(earlier, jobs)
            self._take_over(earlier, jobs)
        self.streams[start.id] = stream
        available = self._find_available(sorted(jobs), [*others, *self.absent]) if jobs else ()
        self._report_unavailable([jobs.pop(position) for position in jobs.keys() - available])
        for position, job in jobs.items():
            if self._may_return(job):
                self._await(job, self.unowned.held.pop(position, None))
            else:
                _report_outdated(job)

    def _take_over(self, earlier: WorkerStream, jobs: dict[int, NamedJob]) -> None:
        """Move the deliveries that were reserved for a worker's broken stream, `earlier`, to its new stream.

        `jobs` has the messages that the worker says it still has, by queue position. This method removes the entries
        that it handles. It leaves those that the earlier stream was still waiting to get back, and those that were
        requeued early because they were about to expire.
        """
        outstanding = earlier.consumer.outstanding
        oldest = outstanding.oldest
        named_before = set(earlier.named)
        for number, span in outstanding.each():
            if job := jobs.pop(self._core.backing.position(span), None):
                outstanding.take(number, 1)
                busy_since = earlier.busy_since if number == oldest else inf
                # A worker that has missed a report may mean the lost job, and not this later delivery.
                is_certain = number <= len(earlier.named) or job.name.position not in named_before
                self._await(job._replace(busy_since=busy_since, was_reserved=True), span, is_certain=is_certain)
        for position in jobs.keys() & earlier.awaited:
            jobs[position] = jobs[position]._replace(was_reserved=self.awaited[position].was_reserved)
        self._report_unavailable(
            [jobs.pop(position) for position in jobs.keys() - earlier.awaited.union(earlier.yielded)]
        )
        earlier.consumer.resuming = True  # No message has killed the worker.
        self._end(earlier)

    def _report_unavailable(self, jobs: Sequence[NamedJob]) -> None:
        """Tell a reconnected worker that it cannot keep these messages.

        For messages that it is still processing, it is notified at once. For finished ones, that happens after the next
        commit, because their acknowledgements may have arrived already but not be durable yet.
        """
        for job in jobs:
            if job.name.running_ms:
                _report_lost(job)
        if ended := [job for job in jobs if not job.name.running_ms]:
            self._core.wait(EndedJobs(ended))

    def reserve(self, consumer: Consumer, busy_since: float, *, was_alone: bool) -> None:
        """Reserve the unsettled deliveries of a consumer (worker) whose stream has broken, so that it can reconnect.

        The reservation lasts `RESERVATION_SECONDS`.
        """
        stream = self.streams[consumer.worker_id]
        stream.busy_since = busy_since
        stream.was_alone = was_alone
        self._broken[stream] = self._core.clock.monotonic() + RESERVATION_SECONDS
        if stream.yields_expiring and self._core.may_expire:
            expiring = ExpiringJobs(self._core, consumer.outstanding, RESERVATION_SECONDS)
            if expiring.due_at is not None:
                self.expiring[stream] = expiring

    def yield_expiring(self, taker: Consumer, *, is_alone: bool) -> None:
        """Requeue the messages that are reserved for disconnected workers but are about to expire.

        This is done only if the consumer `taker` is allowed to receive them. `is_alone` says that it is the only
        consumer.
        """
        for stream, expiring in list(self.expiring.items()):
            if not expiring.offered or stream not in self.expiring:
                continue
            keeps_some = len(expiring.offered) < stream.consumer.outstanding.count
            if keeps_some and self.holds_up(taker, len(expiring.offered), is_alone=is_alone):
                continue
            if numbers := expiring.take(self._core.clock.monotonic()):
                self._yield(stream, numbers)

    def _yield(self, stream: WorkerStream, numbers: Sequence[int]) -> None:
        """Requeue some of the deliveries that are reserved for a disconnected worker.

        Only the oldest of all the worker's deliveries can count as a failed attempt, and only if it is among them.
        """
        consumer = stream.consumer
        has_oldest = numbers[0] == consumer.outstanding.oldest
        is_blamed = has_oldest and not consumer.resuming
        consumer.resuming |= has_oldest
        spans = [span for number in numbers for span in consumer.outstanding.take(number, 1)]
        stream.yielded += tuple(map(self._core.backing.position, spans))
        if has_oldest:
            stream.busy_since = inf
        if self._core.spec.ordering_key:
            self._note_former_owner(stream, spans)
        self._take_back(consumer, spans, is_blamed)

    def forget(self, consumer: Consumer) -> None:
        """Delete the state kept for a worker. Call it before the worker's unsettled deliveries are requeued."""
        stream = self.streams.pop(consumer.worker_id)
        self._broken.pop(stream, None)
        self.expiring.pop(stream, None)
        for position in stream.awaited:
            del self.awaited[position]
        if self._core.spec.ordering_key:
            self._note_former_owner(stream, [span for _, span in consumer.outstanding.each()])

    def _note_former_owner(self, stream: WorkerStream, messages: Iterable[Span]) -> None:
        owners = self._former_owners
        for position in map(self._core.backing.position, messages):
            owners[position] = NOBODY if position in stream.outdated else stream.id
        for position in list(islice(owners, max(0, len(owners) - MAX_FORMER_OWNERS))):
            del owners[position]

    def _end(self, stream: WorkerStream) -> None:
        consumer = stream.consumer
        self.forget(consumer)
        if consumer.outstanding.count:
            self._take_back(consumer, consumer.outstanding.take_all(), not consumer.resuming)

    @property
    def absent(self) -> list[Consumer]:
        """The disconnected workers whose deliveries are being kept for them."""
        return [stream.consumer for stream in self._broken if stream.consumer.outstanding.count]

    @property
    def due_at(self) -> float | None:
        """The monotonic time at which `expire` next has work, such as giving up on a disconnected worker.

        It is None if nothing is scheduled.
        """
        times = (self._next_end, *(jobs.due_at for jobs in self.expiring.values()))
        return min((at for at in times if at is not None), default=None)

    @property
    def _next_end(self) -> float | None:
        times = (next(iter(self._broken.values()), None), self.unowned.until)
        return min((at for at in times if at is not None), default=None)

    def expire(self, now: float) -> bool:
        """End the reservations of the disconnected workers whose time to reconnect is over.

        Returns whether anything has changed, in which case the caller should dispatch messages.
        """
        has_expired = False
        for expiring in self.expiring.values() if now < inf else ():
            has_expired |= expiring.advance(now)
        while (at := self._next_end) is not None and at <= now:
            has_expired = True
            if at == self.unowned.until:
                self._end_wait(now)
            else:
                self._end(next(iter(self._broken)))
        return has_expired

    def _end_wait(self, now: float) -> None:
        """End the period after a restart in which the queue waits for workers to reconnect and claim their messages.

        Each message that was held back in case a second worker claims it now goes to the worker that has claimed it. If
        other claimed messages have yet to be handed back, the period is extended so that no message overtakes them.
        """
        if now == inf:
            self.unowned.end_wait()
            return
        purged = self.awaited.keys() - self._find_available(sorted(self.awaited), ())
        self._report_unavailable([self._stop_awaiting(position) for position in purged])
        contested = self.awaited.keys() & self.unowned.held.keys()
        self._has_waited_for_rivals = True
        for position in sorted(contested):
            self._await(self._stop_awaiting(position), self.unowned.held.pop(position))
        if contested and self.awaited:
            self.unowned.until = now + RESERVATION_SECONDS
        else:
            self.unowned.end_wait()

    # Named jobs
    def _find_available(self, positions: Sequence[int], holders: Iterable[Consumer]) -> set[int]:
        """Return those of the ascending queue `positions` whose message exists and is free.

        A message is free unless one of the consumers in `holders` has it as an unsettled delivery.
        """
        backing = self._core.backing
        levels = get_levels(backing)
        available = set() if levels else set(positions)
        for priority, level in enumerate(levels):
            base = backing.position(Span(priority, 0, 1))
            if own := _within(positions, base, level.next_seq):
                for seqs in level.occupied(range(own[0] - base, own[-1] - base + 1)):
                    available.update(_within(own, base + seqs.start, len(seqs)))
        for holder in holders:
            for span in holder.outstanding.spans:
                available.difference_update(_within(positions, backing.position(span), span.count))
        return available

    def _may_return(self, job: NamedJob) -> bool:
        """Return whether a reconnected worker may get back a message that was not reserved for it.

        It may not if it has exceeded `ackTimeout`, or if the message may have been delivered again since.
        """
        rival = self.awaited.get(job.name.position)
        if rival and (rival.was_reserved or rival.recency >= job.recency):
            return False
        return not (0 < self._core.spec.ack_timeout_ms <= job.name.running_ms or self._is_overtaken(job))

    def _is_overtaken(self, job: NamedJob) -> bool:
        if job.was_reserved:
            return False
        if owner := self._former_owners.get(job.name.position):
            return owner != job.stream.id
        return job.name.position >= self.unowned.first_repeated

    def _is_contested(self, job: NamedJob, message: Run) -> bool:
        """Return whether another worker may have received this message more recently, and may still reconnect.

        That can happen after a restart, in a queue with an ordering key and a delivery limit. Some deliveries are not
        counted there, so the message's delivery count cannot rule out a later one.
        """
        spec = self._core.spec
        if job.was_reserved or self._has_waited_for_rivals or not (spec.ordering_key and spec.delivery_limit):
            return False
        # A first delivery is counted, and so is the second, unless it is the last attempt.
        is_count_exact = not job.name.deliveries and spec.delivery_limit > SECOND_ATTEMPT
        return not is_count_exact and self.unowned.includes(message) and _is_message_of(job.name, message)

    def _await(self, job: NamedJob, held: Span | None, *, is_certain: bool = False) -> None:
        """Hand a message back to the reconnected worker that says it still has it, now or later.

        It is handed back now if three conditions hold: the message is already out of the queue (`held`), its identity
        is certain or can be checked in memory, and no other worker may have had it since. Otherwise the worker's
        request is recorded, and handled later, normally when the queue next fetches the message.
        """
        backing = self._core.backing
        position = job.name.position
        if held:
            (message,) = backing.held([held])
            if self._is_contested(job, message):
                self.unowned.held[position] = held
            elif not (is_certain or message.contents is not None):
                self._requeue(message, was_delivered=job.was_reserved)
            else:
                if not self._hand_over(job, message):
                    self._requeue(message, was_delivered=False)
                return
        if position in self.awaited:
            _report_lost(self._stop_awaiting(position))
        self._last_awaited = max(self._last_awaited, position) if self.awaited else position
        self._skip_allowance = MAX_PASSED
        self.awaited[position] = job
        job.stream.awaited.add(position)

    def _requeue(self, message: Run, *, was_delivered: bool) -> None:
        """Requeue a message without counting a failed delivery attempt.

        With `was_delivered`, its delivery count is raised to at least 1, so that it shows as redelivered. That is not
        done if the delivery limit is 1.
        """
        least = was_delivered and self._core.spec.delivery_limit != 1
        set_deliveries(self._core.backing, message.span, max(delivery_count(message), int(least)))
        self._core.backing.requeue([message.span])

    def _stop_awaiting(self, position: int) -> NamedJob:
        job = self.awaited.pop(position)
        job.stream.awaited.remove(position)
        return job

    def _hand_over(self, job: NamedJob, message: Run) -> bool:
        """Give a fetched message back to the reconnected worker that says it still has it, and return True.

        If the message cannot be the one that the worker describes in `job`, tell the worker that it cannot keep it, and
        return False.
        """
        if not _is_message_of(job.name, message):
            _report_lost(job)
            return False
        if not (job.was_reserved or self.unowned.may_have_been_delivered(message)):
            _report_outdated(job)
            return False
        if levels := get_levels(self._core.backing):
            levels[message.level].resume_delivery(message.first, min(delivery_count(message), job.name.deliveries))
        consumer = job.stream.consumer
        consumer.outstanding.insert(job.number, message.span)
        consumer.credit -= 1
        consumer.report_jobs().resumed.append(job.number)
        now = self._core.clock.monotonic()
        # The worker could not settle the job while it was awaited, so that time does not count toward the `ackTimeout`.
        self._on_resumed(job._replace(busy_since=job.busy_since + now - job.named_at), message)
        if self._has_waited_for_rivals and self.unowned.until is not None and not self.awaited:
            self.unowned.until = now
            self._core.wake()
        return True

    # Dispatching
    def sift(self, runs: list[Run], *, for_worker: bool) -> list[Run]:
        """Filter out the fetched messages that belong to reconnecting workers, and return the rest for delivery.

        A message that a reconnected worker says it still has is handed back to that worker. After a restart, a message
        that a worker may still be processing is held back until that worker has had time to reconnect.
        """
        may_wait = for_worker and self.unowned.until is not None
        if not (may_wait or self.awaited):
            return runs
        others = []
        for run in runs:
            positions = self._positions(run)
            if not may_wait and self.awaited.keys().isdisjoint(positions):
                others.append(run)
                continue
            for position, message in zip(positions, _each(run), strict=True):
                job = self.awaited.get(position)
                is_due = job and not (may_wait and self._is_contested(job, message))
                if is_due and self._hand_over(self._stop_awaiting(position), message):
                    continue
                if may_wait and self.unowned.includes(message):
                    self.unowned.hold(message)
                else:
                    others.append(message)
        return others

    def search(self, order: KeyOrderedQueue | None) -> None:
        """Fetch messages near the head of the queue, to hand back those that reconnected workers still have.

        Normally they are handed back when a delivery fetches them. This search covers the case that no consumer is
        asking for messages.
        """
        backing = self._core.backing
        passed: list[Run] = []
        while self.awaited and len(passed) <= self._skip_allowance and self._can_reach_awaited(order):
            if runs := backing.fetch(1, MAX_BATCH_BYTES, counted=False):
                passed += self.sift(runs, for_worker=True)
                continue
            if order is not None and order.is_paused:
                order.read_on()
            break
        if passed:
            self._skip_allowance = 0
            backing.requeue(spans_of(passed))

    def _can_reach_awaited(self, order: KeyOrderedQueue | None) -> bool:
        if len(self.unowned.held) >= MAX_OUTSTANDING:
            return False
        if order is not None and order.due and self.unowned.until is not None:
            return True
        head = self._core.backing.head()
        return head is not None and self._core.backing.position(head.span) <= self._last_awaited

    def note_repeated(self, runs: Sequence[Run]) -> None:
        """Check whether these deliveries may repeat ones from before a crash, in a queue with an ordering key.

        If a message is processed again, later messages must be processed again too, to keep the order. Reconnected
        workers that still wait to get such later messages back are notified that they cannot keep them.
        """
        if self.unowned.note_delivered(runs):
            for position, job in list(self.awaited.items()):
                if self._is_overtaken(job):
                    _report_outdated(self._stop_awaiting(position))

    def has_former_owner(self, runs: Sequence[Run]) -> bool:
        """Return whether any of these messages was taken away from a worker that may still ask to get it back.

        This is tracked only in queues with an ordering key.
        """
        if not self._former_owners:
            return False
        return any(not self._former_owners.keys().isdisjoint(self._positions(run)) for run in runs)

    def _positions(self, run: Run) -> range:
        first = self._core.backing.position(run.span)
        return range(first, first + len(run))

    def holds_up(self, consumer: Consumer, ready: int, *, is_alone: bool) -> bool:
        """Return whether a consumer must wait for disconnected workers before it gets more messages.

        The usual reason is that it would overtake a message which such a worker may be processing.
        """
        spec = self._core.spec
        unowned = len(self.unowned.held) if consumer.worker_id else 0
        if spec.single_active_consumer:
            others = (stream.consumer for stream in self.streams.values() if stream.consumer is not consumer)
            return bool(unowned) or any(other.outstanding.count for other in others)
        if not (unowned or self._broken):
            return False
        if unowned and not self.unowned.held.keys().isdisjoint(self.streams[consumer.worker_id].awaited):
            return True  # Its contested jobs do not count toward its prefetch yet.
        if consumer.needs_order:
            return bool(unowned or self.absent)
        if consumer.worker_id and is_alone and not spec.ordering_key:  # A restart of the only worker keeps the order.
            return bool(unowned) or any(old.was_alone and old.consumer.outstanding.count for old in self._broken)
        return unowned >= (MAX_PASSED if ready else 1)


def _is_message_of(name: pb.JobName, message: Run) -> bool:
    """Return whether `message` can be the one that a reconnected worker describes in `name`.

    It must not have been delivered again since the worker received it. If its contents are in memory, its arrival time
    and checksum must match too.
    """
    if delivery_count(message) > name.deliveries + 1:
        return False
    if message.contents is None:
        return True
    parsed = pb.Message.FromString(message.contents[0])
    return parsed.taken_ms == name.taken_ms and checksum(parsed.body) == name.checksum


def _report_lost(job: NamedJob) -> None:
    job.stream.consumer.report_jobs().lost.append(job.number)


def _report_outdated(job: NamedJob) -> None:
    job.stream.outdated[job.name.position] = job.name.deliveries
    _report_lost(job)


def _drop_outdated(earlier: WorkerStream, jobs: dict[int, NamedJob]) -> None:
    """Remove from `jobs` the finished messages that the worker was already told to give up.

    `jobs` has the messages that the worker has listed on its new stream. It has missed the notification on its
    `earlier` stream, so it is notified again.
    """
    for position, deliveries in earlier.outdated.items():
        job = jobs.get(position)
        if job and job.name.deliveries == deliveries and not job.name.running_ms:
            _report_outdated(jobs.pop(position))


def _within(positions: Sequence[int], first: int, count: int) -> Sequence[int]:
    return positions[bisect_left(positions, first) : bisect_left(positions, first + count)]


def _each(run: Run) -> Iterator[Run]:
    return (run.part(at, at + 1) for at in range(len(run)))
