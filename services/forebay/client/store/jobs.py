"""Keeps a worker's jobs across the ends of its streams, so that a broken stream repeats no work. No I/O.

A job is the run of a handler for one message. If its stream ends before the Store has confirmed its settlement, the
worker names it on the next stream. The Store then returns the job, which is settled as usual, or reports it as lost.
Either way the worker's record ends there, so it can never settle a later delivery of the message.

A Store of 0.7.0 reserves nothing, and delivers the message again. If that delivery reaches the same worker, the job
takes it over, unless it may be the retry of a requeue. Such a Store may count the broken stream as an attempt, and
restarts the `ackTimeout`, so the worker corrects both.

The Store gives out one message of an ordering key at a time, but the next one can arrive while a handler still runs:
after an early acknowledgement, or after its job was lost. It then waits here, unless `ack_frees_key` applies.
"""

from collections import deque
from collections.abc import Callable, Iterable
from copy import copy
from itertools import islice
from math import ceil, inf
from secrets import token_bytes
from struct import Struct
from typing import cast

from forebay.client.store.delivery import Delivery, SettlementBuffer
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.jobs import MAX_NAMED_JOBS, MIN_RESERVATION_SECONDS, WORKER_ID_BYTES, checksum, yield_time
from forebay.util.library_log import LibraryLogger

LOST_MARGIN_SECONDS = 1.0
"""A job counts as lost this long before its reservation ends, because the Store may have noticed the break first."""
RETURN_SECONDS = 5.0
"""With a Store of 0.7.0: a result is forgotten after a stream of this length on which its message did not return."""

_NAME = Struct("QQII")
"""A message's position, time and checksum, and its earlier deliveries."""
_IDENTITY = slice(-4)
"""The part of a name that is the same for all deliveries of a message."""
_ACK = pb.DISPOSITION_ACK
_REQUEUE = pb.DISPOSITION_REQUEUE
_RELEASE = pb.DISPOSITION_RELEASE
_REMOVING = (_ACK, pb.DISPOSITION_REJECT)

log = LibraryLogger(__name__)


class Job:
    """Records how a handler has settled its message, and passes that to the message's latest delivery."""

    __slots__ = (
        "_is_counted",
        "_tracker",
        "buffer",
        "expires_at",
        "key",
        "lost_at",
        "message",
        "name",
        "number",
        "outcome",
        "retry_at",
        "started_at",
    )

    def __init__(self, tracker: "JobTracker", delivery: pb.Delivery, buffer: SettlementBuffer) -> None:
        self._tracker = tracker
        self._is_counted = False
        """Whether the Store has counted a delivery since the job began."""
        self.buffer = buffer
        self.number = delivery.number
        message = delivery.message
        self.name = _NAME.pack(delivery.position, message.taken_ms, checksum(message.body), delivery.deliveries)
        self.message: pb.Message | None = message
        """None once the handler has ended."""
        self.key = ""
        self.outcome = pb.DISPOSITION_UNSPECIFIED
        self.retry_at: float | None = None
        """The end of a requeue's delay."""
        self.expires_at = tracker.now() + delivery.expires_in_ms / 1000 if delivery.expires_in_ms else inf
        self.started_at = inf
        self.lost_at = inf

    @property
    def lost(self) -> bool:
        """Whether another consumer may get the message."""
        return self._tracker.has_ended or self._tracker.now() >= self.lost_at

    @property
    def running_ms(self) -> int:
        """The time since the handler started; 0 only before that, and once the job is settled."""
        if self.outcome or self.started_at == inf:
            return 0
        return max(1, int((self._tracker.now() - self.started_at) * 1000))

    def start(self) -> None:
        """Record that the handler starts. Any thread may call it."""
        self.started_at = self._tracker.now()

    def ack(self, _number: int) -> None:
        """See `SettlementBuffer`."""
        self.outcome = _ACK
        self.buffer.ack(self.number)
        if self.message is None:
            self._tracker.shrink(self)
        elif self._tracker.ack_frees_key:
            self._tracker.release_key(self)

    def reject(self, _number: int) -> None:
        """See `SettlementBuffer`."""
        self.outcome = pb.DISPOSITION_REJECT
        self.buffer.reject(self.number)
        if self._tracker.ack_frees_key:
            self._tracker.release_key(self)

    def requeue(self, _number: int, delay_ms: int = 0) -> None:
        """See `SettlementBuffer`."""
        self.outcome = _REQUEUE
        self.retry_at = self._tracker.now() + delay_ms / 1000 if delay_ms else None
        self.buffer.requeue(self.number, delay_ms, already_counted=self._is_counted)

    def finish(self) -> None:
        """Record that the handler has ended."""
        self.message = None
        self._tracker.unfinished -= 1
        if self.key:
            self._tracker.release_key(self)
        if self.outcome == _ACK:
            self._tracker.shrink(self)

    def resume(self, number: int, buffer: SettlementBuffer) -> None:
        """Continue as a delivery of a new stream, and repeat the settlement there."""
        self.buffer = buffer
        self.number = number
        self.lost_at = inf
        if self.outcome == _ACK:
            buffer.ack(number)
        elif self.outcome == pb.DISPOSITION_REJECT:
            buffer.reject(number)
        elif self.outcome == _RELEASE:
            buffer.release(number)
        elif self.outcome == _REQUEUE:
            delay_ms = 0 if self.retry_at is None else max(1, ceil((self.retry_at - self._tracker.now()) * 1000))
            buffer.requeue(number, delay_ms, already_counted=self._is_counted)

    def take_over(self, later: "Job") -> bool:
        """Resume with a new delivery from a Store of 0.7.0. Return False if that has to run as a job of its own."""
        if self.outcome == _RELEASE or (self.retry_at is not None and self.retry_at <= self._tracker.now()):
            return False
        self._is_counted |= later.name != self.name
        self.name = later.name
        self.resume(later.number, later.buffer)
        return True


class JobTracker:
    """The jobs of one worker. Use it on the consumer's event loop."""

    def __init__(
        self, now: Callable[[], float], on_ready: Callable[[Delivery], None], *, ack_frees_key: bool = False
    ) -> None:
        """`on_ready` gets a delivery that has waited for its ordering key."""
        self.now = now
        self.ack_frees_key = ack_frees_key
        self._has_named_option = False
        self.rules: pb.JobRules | None = None
        """None unless the Store promises that messages can be recognized. Without that, no job is resumed."""
        self.unfinished = 0
        """Number of jobs whose handlers are running, or have yet to start."""
        self.reservation_seconds = 0.0
        """How long the Store reserves the jobs of the current stream; 0 unless it has said so on that stream."""
        self.has_ended = False
        """Whether no stream follows."""
        self._on_ready = on_ready
        self._id = token_bytes(WORKER_ID_BYTES)
        self._streams = 0
        self._incarnation = ""
        """Empty unless the Store that answered last has reservations."""
        self._answered_at = inf
        """When the current stream got its rules."""
        self._unconfirmed: dict[int, Job | bytes] = {}
        """The jobs of the current stream, by delivery number. See `shrink`."""
        self._interrupted: dict[bytes, Job] = {}
        """Those of earlier streams whose messages have not returned, by identity, oldest first."""
        self._named: dict[int, Job] = {}
        """The same, by the delivery numbers that they have on the current stream."""
        self._holders: dict[str, Job] = {}
        self._waiting: dict[str, deque[Delivery]] = {}
        """By ordering key."""

    @property
    def expects_jobs(self) -> bool:
        """Whether a Store with reservations has yet to return jobs of an earlier stream."""
        return bool(self._incarnation and self._interrupted)

    @property
    def unreported_results(self) -> int:
        """The number of those jobs that are settled. A result cannot be sent until the Store has returned its job."""
        if not self.expects_jobs:
            return 0
        return sum(job.outcome in (*_REMOVING, _REQUEUE) for job in self._interrupted.values())

    @property
    def is_resuming(self) -> bool:
        """Between streams: whether a handler is still running. Even if its job is settled, others may wait for it."""
        return self.rules is not None and self.unfinished > 0

    def name_jobs(self) -> pb.WorkerStart:
        """Return what the worker says at the start of a new stream."""
        self._streams += 1
        self._named = dict(enumerate(self._interrupted.values(), 1))
        start = pb.WorkerStart(id=self._id, stream=self._streams, incarnation=self._incarnation, yields_expiring=True)
        for job in self._named.values():
            name = start.jobs.add(running_ms=job.running_ms)
            name.position, name.taken_ms, name.checksum, name.deliveries = _NAME.unpack(job.name)
        return start

    def apply(self, report: pb.JobReport, buffer: SettlementBuffer) -> int:
        """Resume or forget the named jobs. Return how many delivery numbers they take, if this is the first report."""
        taken = 0
        if report.reservation_ms:
            self.reservation_seconds = report.reservation_ms / 1000
            self._incarnation = report.incarnation
            taken = len(self._named)
        for number in report.resumed:
            job = self._unconfirmed[number] = self._take_named(number)
            job.resume(number, buffer)
        for number in report.lost:
            job = self._take_named(number)
            job.lost_at = -inf
            if self._is_stuck(job):
                self.release_key(job)
        for job in self._named.values() if taken else ():
            job.lost_at = inf
        return taken

    def _take_named(self, number: int) -> Job:
        return self._interrupted.pop(self._named.pop(number).name[_IDENTITY])

    def follow(self, rules: pb.JobRules) -> None:
        """Apply the queue's settings, which can follow the first deliveries."""
        self.rules = copy(rules)  # A part of a response would keep all of its messages in memory.
        self._answered_at = min(self._answered_at, self.now())
        if not self.reservation_seconds:
            self._incarnation = ""
            for unreserved in self._interrupted.values():
                unreserved.lost_at = -inf
        for job in self._unconfirmed.values():
            if isinstance(job, Job) and job.message and not job.key and (key := self._key_of(job.message)):
                job.key = key
                if not (self.ack_frees_key and job.outcome in _REMOVING):
                    self._holders.setdefault(key, job)

    def arrive(self, deliveries: Iterable[pb.Delivery], buffer: SettlementBuffer) -> list[Delivery]:
        """Return the deliveries for which a handler can start now."""
        ready = []
        is_ordered = self.rules is not None and (self.rules.ordered_by_address or self.rules.ordering_header)
        may_take_over = self._interrupted and not self.reservation_seconds
        for each in deliveries:
            job = Job(self, each, buffer)
            earlier = self._interrupted.pop(job.name[_IDENTITY], None) if may_take_over else None
            if earlier and earlier.take_over(job):
                self._unconfirmed[job.number] = earlier
                continue
            self._unconfirmed[job.number] = job
            self.unfinished += 1
            delivery = Delivery(each, job)
            delivery._job = job
            if is_ordered and not self._take_key(job, self._key_of(each.message)):
                self._waiting.setdefault(job.key, deque()).append(delivery)
                self._explain_wait(self._holders[job.key])
            else:
                ready.append(delivery)
        return ready

    def _explain_wait(self, holder: Job) -> None:
        if holder.outcome in _REMOVING and not self._has_named_option:
            self._has_named_option = True
            log.warning(
                "a job waits for a handler of its ordering key that has already settled its own job: to start it at "
                "once, create the worker with ack_frees_key=True"
            )

    def shrink(self, job: Job) -> None:
        """Keep only the name of a job that has ended and is acknowledged.

        Thousands wait for the Store's next report, and as objects they would keep the garbage collector busy.
        """
        if self._unconfirmed.get(job.number) is job:
            self._unconfirmed[job.number] = job.name

    def confirm(self, settled: Iterable[pb.Settled]) -> None:
        """Forget the jobs whose settlements are durable."""
        forget = self._unconfirmed.pop
        for run in settled:
            for number in range(run.first, run.first + run.count):
                forget(number, None)

    def take_waiting(self) -> list[Delivery]:
        """Remove and return the deliveries that wait for their ordering keys."""
        waiting, self._waiting = self._waiting, {}
        return [delivery for line in waiting.values() for delivery in line]

    def release(self, unstarted: Iterable[Delivery]) -> None:
        """Give up these deliveries, and those that wait for their keys. With reservations, they return uncounted."""
        for delivery in (*self.take_waiting(), *unstarted):
            job = _job_of(delivery)
            job.finish()
            if self.reservation_seconds:
                job.outcome = _RELEASE
                job.buffer.release(job.number)
            else:
                del self._unconfirmed[job.number]

    def interrupt(self, unstarted: Iterable[Delivery], buffer: SettlementBuffer, *, timed_out: bool) -> None:
        """Note that the stream has ended; with `timed_out`, because of the queue's `ackTimeout`."""
        self.release(unstarted)
        now = self.now()
        if not self.reservation_seconds and now - self._answered_at >= RETURN_SECONDS:
            self._forget([job for job in self._interrupted.values() if job.outcome])
        self._remember_unconfirmed(buffer)
        for job in self._interrupted.values():
            if job.lost_at == inf:  # A failed attempt to reconnect does not change a reservation.
                job.lost_at = _earliest_loss(now - LOST_MARGIN_SECONDS, self.reservation_seconds, job.expires_at)
        if self.rules is None:
            self._interrupted.clear()
        elif timed_out:
            self._forget([job for job in self._interrupted.values() if not job.outcome])
            self._holders.clear()
        elif not self._incarnation:
            self._fail_stuck_jobs()
        if (excess := len(self._interrupted) - MAX_NAMED_JOBS) > 0:
            self._forget(islice(sorted(self._interrupted.values(), key=lambda job: not job.outcome), excess))
        self.reservation_seconds = 0.0
        self._answered_at = inf

    def _remember_unconfirmed(self, buffer: SettlementBuffer) -> None:
        jobs, self._unconfirmed = self._unconfirmed, {}
        unsent = buffer.unsent_requeues()
        for number in sorted(jobs):
            entry = jobs[number]
            job = entry if isinstance(entry, Job) else self._acknowledged_job(entry, buffer)
            # If one of these has arrived, the message's next delivery cannot be told from the job's.
            is_plain_retry = job.outcome == _REQUEUE and job.retry_at is None and not self.reservation_seconds
            if number in unsent or not (is_plain_retry or job.outcome == _RELEASE):
                self._interrupted[job.name[_IDENTITY]] = job

    def _forget(self, jobs: Iterable[Job]) -> None:
        for job in jobs:
            job.lost_at = -inf
            del self._interrupted[job.name[_IDENTITY]]

    def release_key(self, job: Job) -> None:
        """Let the next message of a job's ordering key run."""
        if self._holders.get(job.key) is not job:
            return
        del self._holders[job.key]
        if line := self._waiting.get(job.key):
            following = line.popleft()
            if not line:
                del self._waiting[job.key]
            self._holders[job.key] = _job_of(following)
            self._on_ready(following)

    def _acknowledged_job(self, name: bytes, buffer: SettlementBuffer) -> Job:
        """Undo `shrink`."""
        job = Job(self, pb.Delivery(), buffer)
        job.name = name
        job.message = None
        job.outcome = _ACK
        return job

    def _is_stuck(self, job: Job) -> bool:
        return self.rules is not None and 0 < self.rules.ack_timeout_ms <= job.running_ms

    def _fail_stuck_jobs(self) -> None:
        for identity, job in self._interrupted.items():
            if self._is_stuck(job):
                # The handler keeps the original, which no longer leads to a delivery.
                failed = self._interrupted[identity] = copy(job)
                failed.outcome = _REQUEUE
                self.release_key(job)

    def _take_key(self, job: Job, key: str) -> bool:
        job.key = key
        return not key or self._holders.setdefault(key, job) is job

    def _key_of(self, message: pb.Message) -> str:
        if self.rules is None:
            return ""
        if self.rules.ordering_header:
            return message.headers.get(self.rules.ordering_header, "")
        return message.address if self.rules.ordered_by_address else ""


def _earliest_loss(broken_at: float, reservation: float, expires_at: float) -> float:
    """Return when another consumer can first get a message, if the Store notices the break at `broken_at` or later."""
    end = broken_at + reservation
    if not broken_at + MIN_RESERVATION_SECONDS < expires_at < inf:
        return end
    noticed_at = max(broken_at, expires_at - reservation)
    return min(end, yield_time(noticed_at, expires_at))


def _job_of(delivery: Delivery) -> Job:
    """Return the job that a `JobTracker` has given to a delivery."""
    return cast("Job", delivery._job)
