"""Keeps a worker's messages for it while it reconnects, and returns the jobs that it names. No I/O.

A worker is a consumer with a `WorkerStart`. When its stream breaks, its deliveries stay outstanding for
`RESERVATION_SECONDS`, and so keep their keys' turns. Its next stream names its jobs. Each one is in one of three cases:

- Its message is reserved for the worker, or is held by `UnownedMessages`. It returns at once.
- Its message is elsewhere in the queue, after a start or a reservation that has ended. The job is *awaited*: it returns
  when the message is next fetched, for whichever consumer. A job therefore never overtakes a message of its key.
- Its message has gone, or another consumer has had it since. The job is lost.

A crash can lose the acknowledgement of a key's earlier message. If that one runs again, the later job must run again
too, or their effects would end in the wrong order. Such a job is lost as well; see `UnownedMessages.first_repeated`.
So is one whose message has provably never been delivered, because the volume was restored from a snapshot.

After a start, only delivery counts tell which of two workers has had a message last, and a `deliveryLimit` leaves some
deliveries uncounted. Such a job is *contested*: it returns only once the other workers have had time to name it too.

docs/contributing/store-queues.md has the table of all states and events.
"""

from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice
from math import inf
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.jobs import checksum
from forebay.runtime.errors import UnavailableError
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
"""Messages that are passed over to reach an awaited one, or one that no worker can be running."""
MAX_FORMER_OWNERS = 1000
SECOND_ATTEMPT = 2
NOBODY = b"-"
"""The former owner of a message whose worker may name an outdated job."""


@dataclass(eq=False, slots=True)
class WorkerStream:
    """A worker's latest stream, which may have broken."""

    consumer: Consumer
    id: bytes
    number: int
    named: Sequence[int]
    """The positions of the jobs that it has named."""
    awaited: set[int] = field(default_factory=set)
    """Those of them that have yet to be fetched."""
    outdated: dict[int, int] = field(default_factory=dict)
    """The delivery counts of those that must run again. The worker may miss that report, and name them once more."""
    busy_since: float = inf
    """Once it has broken: when the `ackTimeout` of its oldest delivery began."""
    was_alone: bool = False
    """Whether it was the queue's only consumer when it broke."""
    yields_expiring: bool = False
    """See `WorkerStart`."""
    yielded: tuple[int, ...] = ()
    """The positions of the messages that have left its reservation early."""


class NamedJob(NamedTuple):
    """An entry of `WorkerStart.jobs`."""

    stream: WorkerStream
    number: int
    """Its delivery number in that stream."""
    name: pb.JobName
    busy_since: float
    """When its `ackTimeout` began; infinite if that happens when it returns."""
    named_at: float
    was_reserved: bool = False

    @property
    def recency(self) -> tuple[int, float]:
        """The highest of a message's jobs is the latest. In doubt, a running one counts as later than a result."""
        return self.name.deliveries, self.busy_since if self.name.running_ms else -inf


class EndedJobs(NamedTuple):
    """Reports jobs as lost after a commit. Until then, their results are needed in case of a crash."""

    jobs: list[NamedJob]

    def committed(self) -> None:
        """See `CommitWaiter`."""
        for job in self.jobs:
            _report_lost(job)

    def failed(self, reason: str) -> None:
        """See `CommitWaiter`. The worker names the jobs again."""


class Reservations:
    """The workers of one queue.

    Args:
        take_back: Returns deliveries of a consumer that has ended to the queue, and blames one if so told.
        on_resumed: Called with a job that has become outstanding again, and its message.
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
        """By worker ID."""
        self.awaited: dict[int, NamedJob] = {}
        """By position."""
        self._broken: dict[WorkerStream, float] = {}
        """The end of each reservation, ascending."""
        self.expiring: dict[WorkerStream, ExpiringJobs] = {}
        """For the broken streams that have any."""
        self._has_waited_for_rivals = False
        """From then on, `unowned` waits only for the jobs that follow contested ones."""
        self._last_awaited = 0
        self._may_pass = 0
        """Ready messages that the next search may pass over. It would be too slow at every dispatch."""
        self._former_owners: dict[int, bytes] = {}
        """With an ordering key: the worker that last lost each position. Delivery counts do not always tell."""

    # Streams
    def find_replaced(self, start: pb.WorkerStart) -> Consumer | None:
        """Return the worker's earlier stream if that still seems open. Raises if the new one is itself outdated."""
        earlier = self.streams.get(start.id)
        if earlier and earlier.number >= start.stream:
            problem = f"start.worker.stream is {start.stream}, but this worker has opened stream {earlier.number}"
            raise UnavailableError(f"{problem}: raise it for each stream", reason="STREAM_REPLACED")
        return earlier.consumer if earlier and earlier not in self._broken else None

    def resume(self, consumer: Consumer, start: pb.WorkerStart, incarnation: str, others: Iterable[Consumer]) -> None:
        """Register a worker's new stream, and decide on the jobs that it names. `others` may hold deliveries."""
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
        self._turn_down([jobs.pop(position) for position in jobs.keys() - available])
        for position, job in jobs.items():
            if self._may_return(job):
                self._await(job, self.unowned.held.pop(position, None))
            else:
                _report_outdated(job)

    def _take_over(self, earlier: WorkerStream, jobs: dict[int, NamedJob]) -> None:
        """End a reservation whose worker is back. Leave only those in `jobs` that were awaited or yielded."""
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
        self._turn_down([jobs.pop(position) for position in jobs.keys() - earlier.awaited.union(earlier.yielded)])
        earlier.consumer.resuming = True  # No message has killed the worker.
        self._end(earlier)

    def _turn_down(self, jobs: Sequence[NamedJob]) -> None:
        """Report jobs as lost whose settlements may have arrived: running ones at once."""
        for job in jobs:
            if job.name.running_ms:
                _report_lost(job)
        if ended := [job for job in jobs if not job.name.running_ms]:
            self._core.wait(EndedJobs(ended))

    def reserve(self, consumer: Consumer, busy_since: float, *, was_alone: bool) -> None:
        """Keep the deliveries of a worker whose stream has broken."""
        stream = self.streams[consumer.worker_id]
        stream.busy_since = busy_since
        stream.was_alone = was_alone
        self._broken[stream] = self._core.clock.monotonic() + RESERVATION_SECONDS
        if stream.yields_expiring and self._core.may_expire:
            expiring = ExpiringJobs(self._core, consumer.outstanding, RESERVATION_SECONDS)
            if expiring.due_at is not None:
                self.expiring[stream] = expiring

    def yield_expiring(self, taker: Consumer, *, is_alone: bool) -> None:
        """Return the reserved messages that are on offer to the queue, if a consumer that waits could take them."""
        for stream, expiring in list(self.expiring.items()):
            if not expiring.offered or stream not in self.expiring:
                continue
            keeps_some = len(expiring.offered) < stream.consumer.outstanding.count
            if keeps_some and self.holds_up(taker, len(expiring.offered), is_alone=is_alone):
                continue
            if numbers := expiring.take(self._core.clock.monotonic()):
                self._yield(stream, numbers)

    def _yield(self, stream: WorkerStream, numbers: Sequence[int]) -> None:
        """End a part of a reservation. As at its end, only the oldest job of the whole stream counts as failed."""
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
        """Forget a worker, before its outstanding deliveries return to the queue."""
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
        """The consumers whose deliveries are reserved."""
        return [stream.consumer for stream in self._broken if stream.consumer.outstanding.count]

    @property
    def due_at(self) -> float | None:
        """The monotonic time at which to call `expire`, if any."""
        times = (self._next_end, *(each.due_at for each in self.expiring.values()))
        return min((at for at in times if at is not None), default=None)

    @property
    def _next_end(self) -> float | None:
        times = (next(iter(self._broken.values()), None), self.unowned.until)
        return min((at for at in times if at is not None), default=None)

    def expire(self, now: float) -> bool:
        """End the reservations that are over at a monotonic time, and return whether to dispatch."""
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
        """Return the contested jobs. Later jobs of their keys then need time to return before they are overtaken."""
        if now == inf:
            self.unowned.end_wait()
            return
        purged = self.awaited.keys() - self._find_available(sorted(self.awaited), ())
        self._turn_down([self._stop_awaiting(position) for position in purged])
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
        """Return those of some ascending positions that have a message, which no consumer holds."""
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
        """Return False if a job without a reservation has timed out, or another run may have followed it."""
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
        """Return whether another worker may yet name a later job of a keyed message, which its count would not show."""
        spec = self._core.spec
        if job.was_reserved or self._has_waited_for_rivals or not (spec.ordering_key and spec.delivery_limit):
            return False
        # A first delivery is counted, and so is the second, unless it is the last attempt.
        is_count_exact = not job.name.deliveries and spec.delivery_limit > SECOND_ATTEMPT
        return not is_count_exact and self.unowned.includes(message) and _is_message_of(job.name, message)

    def _await(self, job: NamedJob, held: Span | None, *, is_certain: bool = False) -> None:
        """Return a job now if its message is `held` and can be identified, and otherwise when that is fetched."""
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
        self._may_pass = MAX_PASSED
        self.awaited[position] = job
        job.stream.awaited.add(position)

    def _requeue(self, message: Run, *, was_delivered: bool) -> None:
        """Make a held message ready without using an attempt. Its count still shows that it has been delivered."""
        least = was_delivered and self._core.spec.delivery_limit != 1
        set_deliveries(self._core.backing, message.span, max(delivery_count(message), int(least)))
        self._core.backing.requeue([message.span])

    def _stop_awaiting(self, position: int) -> NamedJob:
        job = self.awaited.pop(position)
        job.stream.awaited.remove(position)
        return job

    def _hand_over(self, job: NamedJob, message: Run) -> bool:
        """Give a held message to a job's worker and return True, or else report the job as lost."""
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
        """Return the fetched messages that a consumer may have. The others go to their workers, or wait for them."""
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
        """Fetch the awaited messages that are near the head, since no consumer may be asking for any."""
        backing = self._core.backing
        passed: list[Run] = []
        while self.awaited and len(passed) <= self._may_pass and self._can_reach_awaited(order):
            if runs := backing.fetch(1, MAX_BATCH_BYTES, counted=False):
                passed += self.sift(runs, for_worker=True)
                continue
            if order is not None and order.is_paused:
                order.read_on()
            break
        if passed:
            self._may_pass = 0
            backing.requeue(spans_of(passed))

    def _can_reach_awaited(self, order: KeyOrderedQueue | None) -> bool:
        if len(self.unowned.held) >= MAX_OUTSTANDING:
            return False
        if order is not None and order.due and self.unowned.until is not None:
            return True
        head = self._core.backing.head()
        return head is not None and self._core.backing.position(head.span) <= self._last_awaited

    def note_repeated(self, runs: Sequence[Run]) -> None:
        """Note deliveries of a queue with an ordering key."""
        if self.unowned.note_delivered(runs):
            for position, job in list(self.awaited.items()):
                if self._is_overtaken(job):
                    _report_outdated(self._stop_awaiting(position))

    def has_former_owner(self, runs: Sequence[Run]) -> bool:
        """Return whether a worker that has lost one of these keyed messages may still name it."""
        if not self._former_owners:
            return False
        return any(not self._former_owners.keys().isdisjoint(self._positions(run)) for run in runs)

    def _positions(self, run: Run) -> range:
        first = self._core.backing.position(run.span)
        return range(first, first + len(run))

    def holds_up(self, consumer: Consumer, ready: int, *, is_alone: bool) -> bool:
        """Return whether a consumer must wait, mostly because it would overtake a message whose order it relies on."""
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
            return bool(unowned) or any(each.was_alone and each.consumer.outstanding.count for each in self._broken)
        return unowned >= (MAX_PASSED if ready else 1)


def _is_message_of(name: pb.JobName, message: Run) -> bool:
    """Return whether a message has had no delivery after a job's and, if it is in memory, matches the job's name."""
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
    """Remove the results that cannot be told from those which a worker's earlier stream has lost."""
    for position, deliveries in earlier.outdated.items():
        job = jobs.get(position)
        if job and job.name.deliveries == deliveries and not job.name.running_ms:
            _report_outdated(jobs.pop(position))


def _within(positions: Sequence[int], first: int, count: int) -> Sequence[int]:
    return positions[bisect_left(positions, first) : bisect_left(positions, first + count)]


def _each(run: Run) -> Iterator[Run]:
    return (run.part(at, at + 1) for at in range(len(run)))
