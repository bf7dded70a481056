"""Forwards a queue's dead letters. A message leaves the queue only after its dead letter is durable."""

from collections import deque
from collections.abc import Callable, Sequence, Set
from dataclasses import dataclass
from typing import NamedTuple, Protocol

import structlog

from forebay.msgstore.queuerecord import ranges
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Run, Span, spans_of, total
from forebay.store.backing.runqueue import fitting
from forebay.store.queueing import deadletters
from forebay.store.queueing.deadletters import Reason
from forebay.store.queueing.group_committer import Waiter
from forebay.store.queueing.queuecore import QueueCore

log = structlog.stdlib.get_logger(__name__)

BATCH = 200
BATCH_BYTES = 1 << 20
"""Messages, and bytes of them, that are forwarded together."""
FLYING = 16
"""Batches in flight at once; more could fill the memory."""
MIN_RETRY_SECONDS, MAX_RETRY_SECONDS = 0.02, 1.0


class Accepted(NamedTuple):
    """How many leading dead letters of a batch their targets accept now."""

    letters: int
    problem: str
    """Why the others have to wait; empty during a configuration change."""


class Forwarded(NamedTuple):
    """The outcome of the accepted dead letters."""

    letters: int
    failed: Set[int]
    """Positions of those that have to be sent again."""
    cycled: int
    """How many were dropped to end a cycle."""
    problem: str


Forward = Callable[[Sequence[pb.Message], Callable[[Forwarded], None]], Accepted]
"""Publishes dead letters. If any are accepted, the callback gets their outcome, possibly before the call returns."""


class Rejection(Waiter, Protocol):
    """A consumer's wait for its rejected messages to leave the queue."""

    def defer(self) -> None:
        """Report that their target does not accept them for now."""
        ...


@dataclass(slots=True)
class _Cause:
    """Shared by the messages of one call of `lose`."""

    reason: Reason
    remaining: int
    rejection: Rejection | None


class _Lot(NamedTuple):
    """Held messages. It has no bodies, so the queue can page them out while they wait."""

    span: Span
    cause: _Cause

    def select(self, seqs: Sequence[int]) -> list["_Lot"]:
        """Return the lots of these ascending sequence numbers."""
        return [_Lot(Span(self.span.level, part.start, len(part)), self.cause) for part in ranges(seqs)]


class Letterbox:
    """Dead letters of one queue. guarded: runs what is called back, so that its failure is the queue's alone."""

    def __init__(self, core: QueueCore, forward: Forward, guarded: Callable[[Callable[[], None]], None]) -> None:
        self.problem = ""
        """Why dead letters are waiting; empty if they are not."""
        self._core = core
        self._forward = forward
        self._guarded = guarded
        self._lots: deque[_Lot] = deque()
        self._flying = 0
        self._retry_at = 0.0
        self._retry_seconds = MIN_RETRY_SECONDS

    def lose(self, runs: Sequence[Run], reason: Reason, rejection: Rejection | None = None) -> None:
        """Dead-letter held messages, or remove them if the queue has no dead-letter address."""
        core = self._core
        if runs and core.spec.dead_letter_address:
            core.begin_losing(runs)
            cause = _Cause(reason, total(runs), rejection)
            self._lots += [_Lot(span, cause) for run in runs for span in _parts(run)]
            if rejection and self.problem:
                rejection.defer()
            core.stir()
            return
        if runs:
            core.ack(spans_of(runs))
        if rejection:
            core.wait(rejection)

    def forward_refused(self, contents: Sequence[bytes], done: Callable[[Set[int]], None]) -> None:
        """Dead-letter messages that never entered the queue. `done` gets the positions of those that failed."""

        def forwarded(outcome: Forwarded) -> None:
            self._count(outcome)
            done({*outcome.failed, *range(outcome.letters, len(contents))})

        address = self._core.spec.dead_letter_address
        if not (address and self._forward(self._letters(contents, deadletters.MAXLEN), forwarded).letters):
            done(set(range(len(contents))))

    @property
    def busy(self) -> bool:
        """Enough dead letters are waiting; no more should be read from disk."""
        return len(self._lots) >= FLYING

    def retry_in(self) -> float | None:
        """Return the seconds until the next attempt, or None if none is scheduled."""
        return max(0.0, self._retry_at - self._core.clock.monotonic()) if self._retry_at else None

    def retry_now(self) -> None:
        """Skip the rest of the back-off."""
        self._retry_at = 0.0
        self._core.stir()

    def purge(self) -> int:
        """Remove the waiting dead letters and return their number."""
        lots, self._lots = list(self._lots), deque()
        self._release(lots)
        return sum(lot.span.count for lot in lots)

    async def send(self) -> None:
        """Forward what is waiting, in order, until a target refuses."""
        if not self.retry_in():
            self._retry_at = 0.0
        backing = self._core.backing
        while self._lots and self._flying < FLYING and not self._retry_at:
            lot = self._lots.popleft()
            self._send(lot, await backing.contents_of(backing.held([lot.span])))

    def _send(self, lot: _Lot, loaded: Sequence[Run]) -> None:
        if not self._core.spec.dead_letter_address:
            self._count_dropped(lot.span.count, "spec.deadLetter was removed")
            self._release([lot])
            return
        seqs = [seq for run in loaded for seq in run.seqs]
        if len(seqs) < lot.span.count:
            self._release_unreadable(lot, seqs)
        if not seqs:
            return
        letters = self._letters([content for run in loaded for content in run.contents or ()], lot.cause.reason)
        accepted = self._forward(letters, lambda outcome: self._guarded(lambda: self._finish(lot, seqs, outcome)))
        self._flying += bool(accepted.letters)
        if accepted.letters < len(seqs):
            self._retry_later(lot.select(seqs[accepted.letters :]), accepted.problem)

    def _letters(self, contents: Sequence[bytes], reason: Reason) -> list[pb.Message]:
        spec, now = self._core.spec, self._core.now_ms
        return [deadletters.letter(content, spec.name, reason, spec.dead_letter_address, now) for content in contents]

    def _finish(self, lot: _Lot, seqs: Sequence[int], outcome: Forwarded) -> None:
        self._flying -= 1
        self._count(outcome)
        if outcome.failed:
            self._retry_later(lot.select([seqs[at] for at in sorted(outcome.failed)]), outcome.problem)
        else:
            self._retry_seconds = MIN_RETRY_SECONDS
        self._release(lot.select([seqs[at] for at in range(outcome.letters) if at not in outcome.failed]))
        self._core.stir()

    def _retry_later(self, lots: Sequence[_Lot], problem: str) -> None:
        self._lots.extendleft(reversed(lots))
        self._retry_at = self._core.clock.monotonic() + self._retry_seconds
        self._retry_seconds = min(2 * self._retry_seconds, MAX_RETRY_SECONDS)
        if not problem:
            return
        if not self.problem:
            log.warning("dead letters are retained and retried", queue=self._core.spec.name, problem=problem)
        for lot in lots if self.problem else self._lots:
            if lot.cause.rejection:
                lot.cause.rejection.defer()
        self.problem = problem

    def _release(self, lots: Sequence[_Lot]) -> None:
        core = self._core
        for span, cause in lots:
            core.end_losing(core.backing.held([span]))
            core.ack([span])
            cause.remaining -= span.count
            if cause.rejection and not cause.remaining:
                core.wait(cause.rejection)
        if not self._lots:
            self.problem = ""

    def _release_unreadable(self, lot: _Lot, readable: Sequence[int]) -> None:
        lost = sorted(set(range(lot.span.first, lot.span.first + lot.span.count)).difference(readable))
        log.error("damaged messages cannot be dead-lettered", queue=self._core.spec.name, count=len(lost))
        self._core.counters.lost += len(lost)
        self._release(lot.select(lost))

    def _count(self, outcome: Forwarded) -> None:
        self._core.counters.dead_lettered += outcome.letters - len(outcome.failed)
        if outcome.cycled:
            self._count_dropped(outcome.cycled, "they would cycle forever")

    def _count_dropped(self, count: int, reason: str) -> None:
        self._core.counters.dead_letters_dropped += count
        log.warning("dead letters are dropped", queue=self._core.spec.name, count=count, reason=reason)


def _parts(run: Run) -> list[Span]:
    spans: list[Span] = []
    at = 0
    while at < len(run):
        count = fitting(run.part(at, at + BATCH), BATCH, BATCH_BYTES) or 1
        spans.append(Span(run.level, run.first + at, count))
        at += count
    return spans
