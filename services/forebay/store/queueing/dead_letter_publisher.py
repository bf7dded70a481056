"""Forwards a queue's dead letters. A message leaves the queue only after its dead letter is durable."""

from collections import deque
from collections.abc import Callable, Sequence, Set
from dataclasses import dataclass
from typing import NamedTuple, Protocol

import structlog

from forebay.msgstore.queue_index.records import ranges
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Run, Span, spans_of, total
from forebay.store.backing.run_queue import count_fitting
from forebay.store.queueing import dead_letters
from forebay.store.queueing.dead_letters import Reason
from forebay.store.queueing.group_committer import CommitWaiter
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.spec import QueueSpec

log = structlog.stdlib.get_logger(__name__)

BATCH_MESSAGES = 200
BATCH_BYTES = 1 << 20
"""Messages, and bytes of them, that are forwarded together."""
MAX_IN_FLIGHT = 16
"""Batches in flight at once; more could fill the memory."""
MIN_RETRY_SECONDS, MAX_RETRY_SECONDS = 0.02, 1.0
MAX_PARKED_SECONDS = 30.0
"""Maximum interval between attempts for parked letters, each of which reads all of them."""
MAX_PARKED = 10_000
"""Waiting letters above which no more are read from disk while some are parked."""


class Accepted(NamedTuple):
    """The number of leading dead letters in a batch that their targets accept now."""

    letters: int
    problem: str
    """Reason why the others must wait; empty during a configuration change."""


class Forwarded(NamedTuple):
    """The outcome of the accepted dead letters."""

    letters: int
    failed: Set[int]
    """Positions of those that have to be sent again."""
    cycled: int
    """Number dropped to break a cycle."""
    problem: str
    parked: Set[int] = frozenset()
    """Positions of those whose own targets are missing or full. They do not hold up the others."""


Forward = Callable[[QueueSpec, Sequence[pb.Message], Callable[[Forwarded], None]], Accepted]
"""Publishes dead letters. If any are accepted, the callback gets their outcome, possibly before the call returns."""


class Rejection(CommitWaiter, Protocol):
    """A consumer's wait for its rejected messages to leave the queue."""

    def defer(self) -> None:
        """Report that their target does not accept them for now."""
        ...


@dataclass(slots=True)
class _Cause:
    """Shared by the messages of one call of `discard`."""

    reason: Reason
    remaining: int
    rejection: Rejection | None


class _PendingBatch(NamedTuple):
    """Held messages that await dead-lettering. It has no bodies, so the queue can page them out meanwhile."""

    span: Span
    cause: _Cause

    def select(self, seqs: Sequence[int]) -> list["_PendingBatch"]:
        """Return batches that cover these ascending sequence numbers."""
        return [_PendingBatch(Span(self.span.level, part.start, len(part)), self.cause) for part in ranges(seqs)]


class DeadLetterPublisher:
    """Publishes one queue's dead letters. `guarded` runs callbacks so that an error crashes only that queue."""

    def __init__(self, core: QueueCore, forward: Forward, guarded: Callable[[Callable[[], None]], None]) -> None:
        self.problem = ""
        """Reason why dead letters are blocked; empty if they are not."""
        self._core = core
        self._forward = forward
        self._guarded = guarded
        self._batches: deque[_PendingBatch] = deque()
        self._in_flight = self._in_flight_bytes = 0
        self._retry_at = 0.0
        self._retry_seconds = self._parked_seconds = MIN_RETRY_SECONDS
        self._parked: list[_PendingBatch] = []
        self._parked_until = 0.0

    def discard(self, runs: Sequence[Run], reason: Reason, rejection: Rejection | None = None) -> None:
        """Dead-letter held messages, or remove them if the queue has no dead-letter address."""
        core = self._core
        if runs and core.spec.has_dead_letter_target:
            core.begin_dead_lettering(runs)
            cause = _Cause(reason, total(runs), rejection)
            self._batches += [_PendingBatch(span, cause) for run in runs for span in _parts(run)]
            if rejection and self.problem and not core.spec.routes_letters:
                rejection.defer()
            core.wake()
            return
        if runs:
            self._remove(spans_of(runs), reason)
        if rejection:
            core.wait(rejection)

    def forward_refused(self, contents: Sequence[bytes], done: Callable[[Set[int]], None]) -> None:
        """Dead-letter messages that never entered the queue. `done` gets the positions of those that failed."""

        def forwarded(outcome: Forwarded) -> None:
            self._count(outcome)
            done({*outcome.failed, *outcome.parked, *range(outcome.letters, len(contents))})

        spec = self._core.spec
        letters = self._letters(contents, dead_letters.MAXLEN) if spec.has_dead_letter_target else []
        if not (letters and self._forward(spec, letters, forwarded).letters):
            done(set(range(len(contents))))

    @property
    def busy(self) -> bool:
        """Whether so many dead letters are waiting that no more should be read from disk."""
        return len(self._batches) >= MAX_IN_FLIGHT or (bool(self._parked) and self._core.dead_lettering > MAX_PARKED)

    @property
    def crowded(self) -> bool:
        """Whether parking more letters could make it `busy` for as long as their targets are missing."""
        return bool(self._parked) and self._core.dead_lettering > MAX_PARKED // 2

    def retry_in(self) -> float | None:
        """Return the seconds until the next attempt, or None if none is scheduled."""
        due = self._retry_at or (self._parked_until if self._parked else None)
        return None if due is None else max(0.0, due - self._core.clock.monotonic())

    def retry_now(self) -> None:
        """Skip the rest of the back-off."""
        self._retry_at = self._parked_until = 0.0
        self._core.wake()

    def purge(self) -> int:
        """Remove the waiting dead letters and return their number."""
        batches, self._batches, self._parked = [*self._batches, *self._parked], deque(), []
        self._release(batches)
        return sum(batch.span.count for batch in batches)

    async def send(self) -> None:
        """Forward the waiting dead letters, in order, until a target refuses."""
        if not self.retry_in():
            self._retry_at = 0.0
        if self._parked and self._core.clock.monotonic() >= self._parked_until:
            self._batches += self._parked
            self._parked = []
        backing, budget = self._core.backing, self._core.deliveries
        while self._batches and self._may_send:
            with budget.holder() as holder:
                await budget.acquire(holder, sum(run.size_bytes for run in backing.held([self._batches[0].span])))
                if self._batches:  # A purge may have removed them meanwhile.
                    batch = self._batches.popleft()
                    self._send(batch, await backing.contents_of(backing.held([batch.span])))

    @property
    def _may_send(self) -> bool:
        within_limits = self._in_flight < MAX_IN_FLIGHT and self._in_flight_bytes < self._core.deliveries.limit
        return within_limits and not self._retry_at

    def _send(self, batch: _PendingBatch, loaded: Sequence[Run]) -> None:
        if not self._core.spec.has_dead_letter_target:
            self._count_dropped(batch.span.count, "spec.deadLetter was removed")
            self._release([batch])
            return
        seqs = [seq for run in loaded for seq in run.seqs]
        if len(seqs) < batch.span.count:
            self._release_unreadable(batch, seqs)
        if not seqs:
            return
        letters = self._letters([content for run in loaded for content in run.contents or ()], batch.cause.reason)
        size = sum(run.size_bytes for run in loaded)
        accepted = self._forward(
            self._core.spec, letters, lambda done: self._guarded(lambda: self._finish(batch, seqs, size, done))
        )
        if accepted.letters:
            self._in_flight += 1
            self._in_flight_bytes += size
        if accepted.letters < len(seqs):
            self._retry_later(batch.select(seqs[accepted.letters :]), accepted.problem)

    def _letters(self, contents: Sequence[bytes], reason: Reason) -> list[pb.Message]:
        spec, now = self._core.spec, self._core.now_ms
        if spec.delays:
            return list(map(dead_letters.end_delay, contents))
        exchange = None if spec.has_dead_letter_address else spec.dead_letter_exchange
        return [
            dead_letters.make_dead_letter(content, spec.name, reason, spec.dead_letter_key, now, exchange)
            for content in contents
        ]

    def _finish(self, batch: _PendingBatch, seqs: Sequence[int], size: int, outcome: Forwarded) -> None:
        self._in_flight -= 1
        self._in_flight_bytes -= size
        self._count(outcome)
        if outcome.failed:
            self._retry_later(batch.select([seqs[at] for at in sorted(outcome.failed)]), outcome.problem)
        else:
            self._retry_seconds = MIN_RETRY_SECONDS
        if outcome.parked:
            self._park(batch.select([seqs[at] for at in sorted(outcome.parked)]), outcome.problem)
        waiting = outcome.failed | outcome.parked
        self._release(batch.select([seqs[at] for at in range(outcome.letters) if at not in waiting]))
        self._core.wake()

    def _park(self, batches: Sequence[_PendingBatch], problem: str) -> None:
        if not self._parked:
            self._parked_until = self._core.clock.monotonic() + self._parked_seconds
            self._parked_seconds = min(2 * self._parked_seconds, MAX_PARKED_SECONDS)
        self._parked += batches
        self._report(batches, problem)

    def _retry_later(self, batches: Sequence[_PendingBatch], problem: str) -> None:
        self._batches.extendleft(reversed(batches))
        self._retry_at = self._core.clock.monotonic() + self._retry_seconds
        self._retry_seconds = min(2 * self._retry_seconds, MAX_RETRY_SECONDS)
        if problem:
            self._report(batches if self.problem else self._batches, problem)

    def _report(self, batches: Sequence[_PendingBatch], problem: str) -> None:
        if not self.problem:
            log.warning("dead letters are retained and retried", queue=self._core.spec.name, problem=problem)
        for batch in batches:
            if batch.cause.rejection:
                batch.cause.rejection.defer()
        self.problem = problem

    def _release(self, batches: Sequence[_PendingBatch]) -> None:
        core = self._core
        for span, cause in batches:
            core.end_dead_lettering(core.backing.held([span]))
            self._remove([span], cause.reason)
            cause.remaining -= span.count
            if cause.rejection and not cause.remaining:
                core.wait(cause.rejection)
        if not (self._batches or self._parked):
            self.problem, self._parked_seconds = "", MIN_RETRY_SECONDS

    def _remove(self, spans: Sequence[Span], reason: Reason) -> None:
        core = self._core
        if core.on_expired and reason == dead_letters.EXPIRED:
            core.on_expired(spans)
        core.ack(spans)

    def _release_unreadable(self, batch: _PendingBatch, readable: Sequence[int]) -> None:
        lost = sorted(set(range(batch.span.first, batch.span.first + batch.span.count)).difference(readable))
        log.error("damaged messages cannot be dead-lettered", queue=self._core.spec.name, count=len(lost))
        self._core.counters.lost += len(lost)
        self._release(batch.select(lost))

    def _count(self, outcome: Forwarded) -> None:
        self._core.counters.dead_lettered += outcome.letters - len(outcome.failed) - len(outcome.parked)
        if outcome.cycled:
            self._count_dropped(outcome.cycled, "they would cycle forever")

    def _count_dropped(self, count: int, reason: str) -> None:
        self._core.counters.dead_letters_dropped += count
        log.warning("dead letters are dropped", queue=self._core.spec.name, count=count, reason=reason)


def _parts(run: Run) -> list[Span]:
    spans: list[Span] = []
    at = 0
    while at < len(run):
        count = count_fitting(run.part(at, at + BATCH_MESSAGES), BATCH_MESSAGES, BATCH_BYTES) or 1
        spans.append(Span(run.level, run.first + at, count))
        at += count
    return spans
