"""Forwards a queue's dead letters.

A message leaves the queue in the same move in which its dead letter arrives. If a target keeps its own files, or none
is durable, the message leaves once they have confirmed.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Sequence, Set
from functools import partial
from math import inf
from typing import Literal, NamedTuple

import structlog

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Run, Span, spans_of, total
from forebay.store.backing.run_queue import count_fitting
from forebay.store.queueing.commit.moves import Move
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.dead_letters.deaths import Reason
from forebay.store.queueing.dead_letters.parked import (
    BATCH_BYTES,
    BATCH_MESSAGES,
    Cause,
    LetterBatch,
    ParkedLetters,
    Rejection,
)
from forebay.store.queueing.dead_letters.route_watch import RouteWatch
from forebay.store.queueing.dead_letters.set_aside import NO_EXCHANGE
from forebay.store.queueing.dead_letters.stored_rejections import StoredRejections
from forebay.store.queueing.publishing.topology import Topology
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.queue_moves import QueueMoves
from forebay.store.queueing.spec import QueueSpec
from forebay.util.qualified_names import qualify, split

log = structlog.stdlib.get_logger(__name__)

MAX_IN_FLIGHT = 16
"""Batches in flight at once; more could fill the memory."""
MIN_RETRY_SECONDS, MAX_RETRY_SECONDS = 0.02, 1.0
MAX_REFUSED_SECONDS = 30.0
"""Maximum interval between attempts for all letters whose targets have refused them."""
RETRIED_TOGETHER = 1000
"""More refused letters than this take turns."""
MAX_PER_TURN = 2000
"""Letters that are handled before the queue's other work continues."""
WARNING_SECONDS = 60.0


class Accepted(NamedTuple):
    """The number of leading dead letters in a batch that their targets accept now."""

    letters: int
    problem: str
    """Reason why the others must wait; empty during a configuration change."""
    unrouted: Set[int] = frozenset()
    """Positions of those among `letters` that have no target, to which `problem` then refers."""
    refused: Set[int] = frozenset()
    """Positions of those among `letters` that a target has not taken."""


class Forwarded(NamedTuple):
    """The outcome of the accepted dead letters."""

    letters: int
    failed: Set[int]
    """Positions of those that have to be sent again."""
    cycled: int
    """Number dropped to break a cycle."""
    problem: str
    parked: Set[int] = frozenset()
    """Positions of those whose own targets are full or down."""
    unrouted: Set[int] = frozenset()
    """See `Accepted`."""
    unwanted: int = 0
    """Number of delayed messages that are dropped because they have no target."""
    set_aside: int = 0


LetterKind = Literal["held", "refused", "evicted"]
"""Whether the queue holds the messages, has refused them, or has no more room for them to wait for a target."""
Forward = Callable[[QueueSpec, Sequence[pb.Message], Callable[[Forwarded], None], LetterKind], Accepted]
"""Publishes dead letters. If any are accepted, the callback gets their outcome, possibly before the call returns."""


class DeadLetterPublisher:
    """Publishes one queue's dead letters. `guarded` runs callbacks so that an error crashes only that queue.

    Letters are sent in the order of `_front`, `_backlog` and `_batches`. Whatever has to wait is parked on disk.
    """

    def __init__(
        self,
        core: QueueCore,
        forward: Forward,
        moves: QueueMoves,
        topology: Topology,
        guarded: Callable[[Callable[[], None]], None],
        *,
        on_expired: Callable[[Sequence[Span]], None],
    ) -> None:
        """`on_expired` receives expired messages just before they are removed."""
        self.problem = ""
        """Reason why dead letters are blocked; empty if they are not."""
        self.unrouted = ParkedLetters(core)
        """Letters without a target, which count towards the queue's length limits."""
        self._core = core
        self._forward = forward
        self._moves = moves
        self._topology = topology
        self._on_expired = on_expired
        self._guarded = guarded
        self._front: list[LetterBatch] = []
        self._evicted: list[LetterBatch] = []
        """Letters from `unrouted` that are about to be set aside. They go before all others."""
        self._backlog = ParkedLetters(core)
        self._batches: deque[LetterBatch] = deque()
        self._refused = ParkedLetters(core)
        """Letters whose own targets are full or down. They do not hold up the others."""
        self._rejections = StoredRejections(core)
        self._watch: RouteWatch | None = None
        self._target = self._present_target()
        self._had_own_target = core.spec.has_own_dead_letter_target
        """Whether the target came from the queue's own definition, rather than from a policy."""
        self._in_flight = self._in_flight_bytes = 0
        self._retry_at = self._refused_until = 0.0
        self._retry_seconds = self._refused_seconds = MIN_RETRY_SECONDS
        self._warned_at: dict[str, float] = {}

    async def recover(self) -> None:
        """Take up the rejections that were waiting when the queue stopped."""
        self._rejections.restore_waiting()
        async for run, reason in self._rejections.recover():
            if reason == deaths.EXPIRED:
                self._core.counters.expired += len(run)
            self._core.begin_dead_lettering([run])
            cause = Cause(reason, len(run), None)
            self._backlog.extend(LetterBatch(span, cause) for span in _parts(run))

    def discard(self, runs: Sequence[Run], reason: Reason, rejection: Rejection | None = None) -> None:
        """Dead-letter held messages, or remove them if the queue has no dead-letter address."""
        core = self._core
        if not core.spec.has_dead_letter_target:
            runs, unwanted = self._rejections.split_waiting(runs) if reason != deaths.REJECTED else ((), runs)
            if unwanted:
                self._remove(spans_of(unwanted), reason)
        if runs:
            self._had_own_target = core.spec.has_own_dead_letter_target
            core.begin_dead_lettering(runs)
            cause = Cause(reason, total(runs), rejection)
            self._batches += [LetterBatch(span, cause) for run in runs for span in _parts(run)]
            if rejection and self.problem and not core.spec.routes_letters:
                rejection.defer()
            core.wake()
            return
        if rejection:
            core.wait(rejection)

    def forward_refused(self, contents: Sequence[bytes], done: Callable[[Set[int]], None]) -> Set[int]:
        """Dead-letter messages that never entered the queue, and return the positions of those that no target took.

        `done` gets the positions of all that failed, once the others are committed.
        """

        def forwarded(outcome: Forwarded) -> None:
            self._count(outcome)
            done({*outcome.failed, *outcome.parked, *outcome.unrouted, *range(outcome.letters, len(contents))})

        spec = self._core.spec
        letters = self._letters(contents, deaths.MAXLEN) if spec.has_dead_letter_target else []
        accepted = self._forward(spec, letters, forwarded, "refused") if letters else Accepted(0, "")
        untaken = {*accepted.refused, *accepted.unrouted, *range(accepted.letters, len(contents))}
        if not accepted.letters:
            done(untaken)
        return untaken

    @property
    def busy(self) -> bool:
        """Whether so many dead letters are waiting that no more should be read from disk."""
        return len(self._batches) >= MAX_IN_FLIGHT

    @property
    def memory_bytes(self) -> int:
        """Estimated memory of the parked letters."""
        return sum(each.memory_bytes for each in self._parked) if self._core.parked else 0

    @property
    def _parked(self) -> tuple[ParkedLetters, ...]:
        return self._backlog, self._refused, self.unrouted

    def retry_in(self) -> float | None:
        """Return the seconds until the next attempt, or None if none is scheduled."""
        if not self._core.dead_lettering:
            return None
        times = (
            self._retry_at or None,
            self._refused_until if self._refused.count else None,
            self._watch.due_at if self._watch and self.unrouted.count else None,
        )
        due = min((time for time in times if time is not None), default=None)
        return None if due is None else max(0.0, due - self._core.clock.monotonic())

    def retry_now(self) -> None:
        """Skip the rest of the back-off."""
        self._retry_at = self._refused_until = 0.0
        if self._watch:
            self._watch.hurry()
        self._core.wake()

    async def purge(self) -> int:
        """Remove the waiting dead letters and return their number."""
        batches = [*self._evicted, *self._front, *self._batches]
        self._evicted.clear()
        self._front.clear()
        self._batches.clear()
        parked = ParkedLetters(self._core)
        for each in self._parked:
            parked.prepend(each)
        count = parked.count + sum(batch.span.count for batch in batches)
        self._release(batches)
        try:
            while parked.count:
                self._release(await parked.load(MAX_PER_TURN))
        finally:
            self._backlog.prepend(parked)
        return count

    async def evict_unrouted(self, count: int, size_bytes: int) -> bool:
        """Have the oldest letters without a target set aside, to free both amounts. Returns whether any have moved."""
        if self._resume_unrouted(urgent=True):
            return True
        if self._evicted:
            return False
        kept = ParkedLetters(self._core)
        estimate = max(count, 1 + size_bytes * self.unrouted.count // max(self.unrouted.size_bytes, 1))
        for batch in await self.unrouted.load(min(estimate, 2 * MAX_PER_TURN)):
            evicted = 0
            for size in (size for run in self._core.backing.held([batch.span]) for size in run.sizes):
                if count <= 0 and size_bytes <= 0:
                    break
                evicted += 1
                count -= 1
                size_bytes -= size - round(self._core.overhead or 0)
            seqs = range(batch.span.first, batch.span.first + batch.span.count)
            kept.extend(batch.select(seqs[evicted:]))
            self._evicted += batch.select(seqs[:evicted])
        self.unrouted.prepend(kept)
        return True

    async def send(self) -> None:
        """Forward the waiting dead letters, in order, until a target refuses or one turn is over."""
        core = self._core
        self._end_pauses()
        sent = 0
        while self._may_send and (self._evicted or self._front or self._backlog.count or self._batches):
            if sent >= MAX_PER_TURN:
                core.wake()
                await asyncio.sleep(0)
                break
            if self._evicted:
                sent += self._evicted[0].span.count
                await self._send_first(self._evicted, "evicted")
            elif self._front:
                sent += self._front[0].span.count
                await self._send_first(self._front, "held")
            elif self._batches and (core.spec.delays or not self._backlog.count):  # Due messages do not queue up.
                self._front.append(self._batches.popleft())
            else:
                self._front.extend(await self._backlog.load())
        if self._retry_at or (self._backlog.count and not core.spec.delays):
            self._store_rejections(self._batches)
            self._backlog.extend(self._batches)
            self._batches.clear()

    @property
    def _is_suspended(self) -> bool:
        """Whether the users that named the target have lost access to it. Letters then count as having none."""
        return self._topology.is_forwarding_suspended(self._core.spec.name, from_exchange=False)

    def _present_target(self) -> object:
        return self._core.spec.dead_letter_target, self._core.spec.retains_dead_letters, self._is_suspended

    def _end_pauses(self) -> None:
        now = self._core.clock.monotonic()
        if now >= self._retry_at:
            self._retry_at = 0.0
        if self._refused.count and now >= self._refused_until:
            self._backlog.prepend(self._refused.take(RETRIED_TOGETHER, inf))
            self._refused_until = now + MAX_RETRY_SECONDS
        self._resume_unrouted(urgent=False)

    def _resume_unrouted(self, *, urgent: bool) -> bool:
        """Put the letters without a target first in line if they may have one now, and return whether so."""
        core = self._core
        target = self._present_target()
        redirected = self._target != target
        self._target = target
        if not (self._watch and self.unrouted.count):
            return False
        if urgent:
            self._watch.hurry()
        if not (self._watch.should_retry(core.clock.monotonic(), self.unrouted.count) or redirected):
            return False
        self._store_rejections(self._front)
        self.unrouted.extend(self._front)
        self._front.clear()
        self._backlog.prepend(self.unrouted)
        return True

    async def _send_first(self, batches: list[LetterBatch], kind: LetterKind) -> None:
        backing = self._core.backing
        budget = self._core.deliveries
        with budget.holder() as holder:
            await budget.acquire(holder, sum(run.size_bytes for run in backing.held([batches[0].span])))
            if batches:  # A purge may have removed them meanwhile.
                batch = batches.pop(0)
                loaded = await backing.contents_of(backing.held([batch.span]))
                batches.insert(0, batch)
                if kind == "evicted" or not self._resume_unrouted(urgent=True):  # It must not overtake those.
                    self._send(batches.pop(0), loaded, kind)

    @property
    def _may_send(self) -> bool:
        within_limits = self._in_flight < MAX_IN_FLIGHT and self._in_flight_bytes < self._core.deliveries.limit
        return within_limits and not self._retry_at

    def _send(self, batch: LetterBatch, loaded: Sequence[Run], kind: LetterKind) -> None:
        spec = self._core.spec
        if not spec.has_dead_letter_target and spec.retains_dead_letters and kind == "held":
            self._handle_removed_target(batch)
            return
        seqs = [seq for run in loaded for seq in run.seqs]
        if len(seqs) < batch.span.count:
            self._release_unreadable(batch, seqs)
        if not seqs:
            return
        letters = self._letters([content for run in loaded for content in run.contents or ()], batch.cause.reason)
        size = sum(run.size_bytes for run in loaded)
        moved: set[int] = set()
        finish = partial(self._finish, batch, seqs, size, moved)
        with self._moves.all.open() as move:
            accepted = self._forward(spec, letters, lambda done: self._guarded(lambda: finish(done)), kind)
            if move.targets and move.atomic:
                moved.update(set(range(accepted.letters)).difference(accepted.unrouted, accepted.refused))
                self._release_with(move, batch.select([seqs[at] for at in sorted(moved)]))
        if accepted.letters:
            self._in_flight += 1
            self._in_flight_bytes += size
        if unrouted := sorted(accepted.unrouted):
            batches = batch.select([seqs[at] for at in unrouted])
            self._park_unrouted(batches, [letters[at] for at in unrouted], accepted.problem)
        if accepted.letters < len(seqs):
            self._retry_later(batch.select(seqs[accepted.letters :]), accepted.problem, kind)

    def _handle_removed_target(self, batch: LetterBatch) -> None:
        if self._had_own_target:
            self._count_dropped(batch.span.count, "spec.deadLetter was removed")
            self._release([batch])
        else:  # A policy can be outranked by accident.
            self._park_unrouted([batch], (), "the queue has no dead-letter target any more: give it one, or purge")

    def _letters(self, contents: Sequence[bytes], reason: Reason) -> list[pb.Message]:
        spec, now = self._core.spec, self._core.now_ms
        if spec.delays:
            return list(map(deaths.end_delay, contents))
        exchange = None if spec.has_dead_letter_address else spec.dead_letter_exchange
        if not spec.has_dead_letter_target or self._is_suspended:
            exchange = qualify(split(spec.name)[0], NO_EXCHANGE)
        letters = [
            deaths.make_dead_letter(content, spec.name, reason, spec.dead_letter_key, now, exchange)
            for content in contents
        ]
        if spec.always_persistent:
            for letter in letters:
                letter.transient = False
        return letters

    def _finish(self, batch: LetterBatch, seqs: Sequence[int], size: int, moved: Set[int], outcome: Forwarded) -> None:
        """Handle the outcome of a batch. The `moved` letters have left, even if a temporary target has crashed."""
        outcome = outcome._replace(failed=outcome.failed - moved, parked=outcome.parked - moved)
        self._in_flight -= 1
        self._in_flight_bytes -= size
        self._count(outcome)
        if outcome.failed:
            self._retry_later(batch.select([seqs[at] for at in sorted(outcome.failed)]), outcome.problem)
        else:
            self._retry_seconds = MIN_RETRY_SECONDS
        if outcome.parked:
            self._park_refused(batch.select([seqs[at] for at in sorted(outcome.parked)]), outcome.problem)
        skipped = outcome.failed | outcome.parked | outcome.unrouted | moved
        self._release(batch.select([seqs[at] for at in range(outcome.letters) if at not in skipped]))
        self._core.wake()

    def _park_refused(self, batches: Sequence[LetterBatch], problem: str) -> None:
        if not self._refused.count:
            self._refused_until = self._core.clock.monotonic() + self._refused_seconds
            self._refused_seconds = min(2 * self._refused_seconds, MAX_REFUSED_SECONDS)
        self._store_rejections(batches)
        self._refused.extend(batches)
        self._report(batches, problem)

    def _park_unrouted(self, batches: Sequence[LetterBatch], letters: Sequence[pb.Message], problem: str) -> None:
        self._watch = self._watch or RouteWatch(self._topology, self._core.wake)
        for letter in letters:
            self._watch.add(letter)
        self._store_rejections(batches)
        self.unrouted.extend(batches)
        self._report(batches, problem)

    def _retry_later(self, batches: Sequence[LetterBatch], problem: str, kind: LetterKind = "held") -> None:
        self._store_rejections(batches)
        (self._evicted if kind == "evicted" else self._front)[:0] = batches
        self._retry_at = self._core.clock.monotonic() + self._retry_seconds
        self._retry_seconds = min(2 * self._retry_seconds, MAX_RETRY_SECONDS)
        if problem:
            self._backlog.defer_rejections()
            self._report([*self._front, *self._batches], problem)

    def _store_rejections(self, batches: Iterable[LetterBatch]) -> None:
        for span, cause in batches:
            self._rejections.add_waiting(span)
            if cause.reason == deaths.REJECTED:
                self._rejections.add(span)

    def _report(self, batches: Sequence[LetterBatch], problem: str) -> None:
        if not self.problem:
            self._warn("dead letters are retained and retried", problem=problem)
        for batch in batches:
            if batch.cause.rejection:
                batch.cause.rejection.defer()
        self.problem = problem

    def _release(self, batches: Sequence[LetterBatch]) -> None:
        runs = self._core.backing.held([batch.span for batch in batches])
        for span, cause in batches:
            self._remove([span], cause.reason)
        self._note_released(batches, runs)

    def _release_with(self, move: Move, batches: Sequence[LetterBatch]) -> None:
        core = self._core
        if expired := [span for span, cause in batches if cause.reason == deaths.EXPIRED]:
            self._on_expired(expired)
            core.request_commit()
        spans = [batch.span for batch in batches]
        # Without their contents, which the queue may page out meanwhile.
        runs = [run.with_contents(None) for run in core.backing.held(spans)]
        self._moves.remove(move, spans, lambda: self._guarded(lambda: self._note_released(batches, runs)))

    def _note_released(self, batches: Sequence[LetterBatch], runs: Sequence[Run]) -> None:
        core = self._core
        core.end_dead_lettering(runs)
        for span, cause in batches:
            cause.remaining -= span.count
            if cause.rejection and not cause.remaining:
                core.wait(cause.rejection)
        if not core.dead_lettering:
            self._rejections.clear()
        if self.problem and batches and not (self._front or core.parked or any(each.count for each in self._parked)):
            self.problem = ""
            self._refused_seconds = MIN_RETRY_SECONDS

    def _remove(self, spans: Sequence[Span], reason: Reason) -> None:
        if reason == deaths.EXPIRED:
            self._on_expired(spans)
        self._core.ack(spans)

    def _release_unreadable(self, batch: LetterBatch, readable: Sequence[int]) -> None:
        lost = sorted(set(range(batch.span.first, batch.span.first + batch.span.count)).difference(readable))
        log.error("damaged messages cannot be dead-lettered", queue=self._core.spec.name, count=len(lost))
        self._core.counters.lost += len(lost)
        self._release(batch.select(lost))

    def _count(self, outcome: Forwarded) -> None:
        waiting = len(outcome.failed) + len(outcome.parked) + len(outcome.unrouted)
        self._core.counters.dead_lettered += outcome.letters - waiting - outcome.unwanted
        self._core.counters.dropped += outcome.unwanted
        if outcome.set_aside:
            self._core.counters.dead_letters_set_aside += outcome.set_aside
            self._warn("dead letters are set aside", count=outcome.set_aside, problem=outcome.problem)
        if outcome.cycled:
            self._count_dropped(outcome.cycled, "they would cycle forever")

    def _count_dropped(self, count: int, reason: str) -> None:
        self._core.counters.dead_letters_dropped += count
        self._warn("dead letters are dropped", count=count, reason=reason)

    def _warn(self, event: str, **facts: object) -> None:
        now = self._core.clock.monotonic()
        if now >= self._warned_at.get(event, -inf) + WARNING_SECONDS:
            self._warned_at[event] = now
            log.warning(event, queue=self._core.spec.name, **facts)


def _parts(run: Run) -> list[Span]:
    spans: list[Span] = []
    at = 0
    while at < len(run):
        count = count_fitting(run.part(at, at + BATCH_MESSAGES), BATCH_MESSAGES, BATCH_BYTES) or 1
        spans.append(Span(run.level, run.first + at, count))
        at += count
    return spans
