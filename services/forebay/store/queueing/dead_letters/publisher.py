"""Forwards one queue's dead letters to their targets, and then removes them from that queue."""

import asyncio
from collections.abc import Callable, Mapping, Sequence, Set

import structlog

from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.monitoring.throttled_log import LogRate, NoticeLog, ThrottledLog
from forebay.store.backing.run import Run, Span, spans_of, total
from forebay.store.backing.run_queue import count_fitting
from forebay.store.queueing.commit.moves import Move
from forebay.store.queueing.dead_letters import deaths, failed_jobs
from forebay.store.queueing.dead_letters.deaths import Reason
from forebay.store.queueing.dead_letters.decision import STAYING, WAITING, LetterKind, Outcome
from forebay.store.queueing.dead_letters.forwarded import Forward, Forwarded
from forebay.store.queueing.dead_letters.parked import BATCH_BYTES, BATCH_MESSAGES, Cause, LetterBatch, Rejection
from forebay.store.queueing.dead_letters.set_aside import NO_EXCHANGE
from forebay.store.queueing.dead_letters.stored_rejections import StoredRejections
from forebay.store.queueing.dead_letters.waiting import WaitingLetters
from forebay.store.queueing.publishing.topology import Topology
from forebay.store.queueing.queue_core import QueueCore
from forebay.store.queueing.queue_moves import QueueMoves
from forebay.store.queueing.selection.trace import Action

log = structlog.stdlib.get_logger(__name__)

MAX_IN_FLIGHT = 16
"""Maximum number of dead-letter batches in flight at once; more could fill the memory."""
MAX_PER_TURN = 2000
"""Maximum number of dead letters handled before the queue's other work continues."""
WARNING_RATE = LogRate(1, 60.0)
DELETIONS: Mapping[Reason, str] = {
    deaths.DELIVERY_LIMIT: "messages are deleted at their delivery limit",
    deaths.REJECTED: "messages are deleted because a consumer rejects them",
    deaths.EXPIRED: "messages are deleted because they have expired",
    deaths.MAXLEN: "messages are deleted because their queue is full",
}
KEEP_DELETED = "to keep them, give the queue a deadLetter target or the argument x-dead-letter-exchange"


class DeadLetterPublisher:
    """Forwards one queue's dead letters to their target queues.

    Its callbacks run through the function `guarded`, so that an exception crashes only this queue.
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
        on_waiting: Callable[[Span], None],
        deletion_logs: Mapping[Reason, NoticeLog],
    ) -> None:
        """Create the dead-letter publisher of one queue.

        `on_expired` is called with expired messages just before they are removed. `on_waiting` is called with dead
        letters that cannot be forwarded yet.
        """
        self.problem = ""
        """Reason why dead letters are blocked; empty if they are not."""
        self._core = core
        self._forward = forward
        self._moves = moves
        self._on_expired = on_expired
        self._guarded = guarded
        self._rejections = StoredRejections(core)
        self._waiting = WaitingLetters(core, topology, self._rejections, on_waiting)
        self.unrouted = self._waiting.unrouted
        """The waiting dead letters that have no target queue. They count toward this queue's length limits."""
        self._in_flight = self._in_flight_bytes = 0
        self._deletion_logs = deletion_logs
        self._warnings: dict[str, ThrottledLog] = {}

    async def recover(self) -> None:
        """When the queue starts, find its messages that awaited dead-lettering, and schedule them to be forwarded."""
        self._rejections.restore_waiting()
        async for run, reason in self._rejections.recover():
            if reason == deaths.EXPIRED:
                self._core.counters.expired += len(run)
            self._core.begin_dead_lettering([run])
            cause = Cause(reason, len(run), None)
            self._waiting.add_recovered(LetterBatch(span, cause) for span in _parts(run))

    def discard(
        self, runs: Sequence[Run], reason: Reason, rejection: Rejection | None = None, *, by_amqp: bool = False
    ) -> None:
        """Dead-letter messages that were taken from the queue, keep them as failed jobs, or delete them.

        `by_amqp` says that an AMQP client has rejected them. Messages that may already have been waiting for a target
        are never deleted, unless `reason` is a rejection.
        """
        spec = self._core.spec
        is_kept = self._is_failure(reason) and not (by_amqp and spec.rules.drops_dead_ends)
        # Only a StoreQueue that is not durable has no place of its own for them.
        is_set_aside = reason == deaths.DELIVERY_LIMIT and spec.sets_letters_aside
        if not (spec.has_dead_letter_target or is_kept or is_set_aside):
            runs, unwanted = self._rejections.split_waiting(runs) if reason != deaths.REJECTED else ((), runs)
            if unwanted:
                if self._core.traces:
                    self._core.trace(Action(pb.TRACE_KIND_DROPPED, reason=reason), unwanted)
                self._remove(spans_of(unwanted), reason)
                self._report_deleted(reason)
        if runs:
            self.add(runs, reason, rejection)
        elif rejection:
            self._core.wait(rejection)

    def _is_failure(self, reason: Reason) -> bool:
        return reason in failed_jobs.REASONS and self._core.spec.keeps_failed_jobs

    def _kind_of(self, batch: LetterBatch) -> LetterKind:
        # A letter that a target was to get must not become a failed job that a full disk may drop.
        is_protected = self._core.spec.rules.drops_dead_ends and self._rejections.may_have_waited(batch.span)
        if self._is_failure(batch.cause.reason) and not is_protected:
            return "failed"
        return "evicted" if batch.evicted else "held"

    def add(self, runs: Sequence[Run], reason: Reason, rejection: Rejection | None = None) -> None:
        """Dead-letter messages that were taken from the queue. They are kept even if it has no dead-letter target."""
        self._core.begin_dead_lettering(runs)
        cause = Cause(reason, total(runs), rejection)
        self._waiting.add([LetterBatch(span, cause) for run in runs for span in _parts(run)])
        if self.problem and self._waiting.is_paused:
            cause.defer()
        self._core.wake()

    def forward_refused(self, contents: Sequence[bytes], done: Callable[[Set[int]], None]) -> Set[int]:
        """Dead-letter new messages that the queue has refused because of its length limit.

        Return the positions in `contents` of the messages that no target accepted. Once the rest are committed, `done`
        is called with the positions of all that have failed by then.
        """
        spec = self._core.spec
        if spec.has_dead_letter_target:
            forwarded = self._forward(spec, self._letters(contents, deaths.MAXLEN), "refused")
        else:
            forwarded = Forwarded([Outcome.RETURN] * len(contents))

        def finish() -> None:
            self._count(forwarded)
            done(set(forwarded.positions(*STAYING)))

        forwarded.when_final(finish)
        return set(forwarded.positions(*STAYING))

    @property
    def busy(self) -> bool:
        """Whether so many dead letters wait in memory to be sent that no more should be read from disk."""
        return len(self._waiting.head) >= MAX_IN_FLIGHT and self._waiting.has_next

    @property
    def memory_bytes(self) -> int:
        """Estimated memory for tracking the waiting dead letters that are kept only on disk."""
        return self._waiting.memory_bytes

    def retry_in(self) -> float | None:
        """Return the seconds until the next attempt, or None if none is scheduled."""
        return self._waiting.retry_in() if self._core.dead_lettering else None

    def retry_now(self) -> None:
        """Retry the waiting dead letters now, without waiting for their back-off to end."""
        self._waiting.hurry()
        self._core.wake()

    async def purge(self) -> int:
        """Remove the waiting dead letters and return their number. Those about to become failed jobs stay."""
        if self._core.spec.keeps_failed_jobs and not self.problem:
            return 0
        return await self._waiting.purge(self._release)

    async def evict_unrouted(self, count: int, size_bytes: int) -> bool:
        """Schedule the oldest dead letters that have no target to move to the queue for undeliverable dead letters.

        `count` and `size_bytes` say how much room to make in this queue. If the dead letters may have gained a target,
        they are retried instead. Returns whether any were scheduled for either purpose.
        """
        return await self._waiting.evict(count, size_bytes)

    # Sending
    async def send(self) -> None:
        """Forward the queue's waiting dead letters to their targets, in order.

        Stop if sending has to pause, or after `MAX_PER_TURN` of them, so that the queue's other work can continue.
        """
        waiting = self._waiting
        waiting.resume()
        sent = 0
        while waiting.has_next and self._has_room_in_flight:
            if sent >= MAX_PER_TURN:
                self._core.wake()
                await asyncio.sleep(0)
                break
            if waiting.head:
                sent += waiting.head[0].span.count
                await self._send_first()
            else:
                await waiting.load()
        waiting.unload_if_paused()

    @property
    def _has_room_in_flight(self) -> bool:
        return self._in_flight < MAX_IN_FLIGHT and self._in_flight_bytes < self._core.deliveries.limit

    async def _send_first(self) -> None:
        backing = self._core.backing
        budget = self._core.deliveries
        waiting = self._waiting
        with budget.holder() as holder:
            await budget.acquire(holder, sum(run.size_bytes for run in backing.held([waiting.head[0].span])))
            if not waiting.head:  # A purge has removed them meanwhile.
                return
            batch = waiting.head.popleft()
            loaded = await backing.contents_of(backing.held([batch.span]))
            waiting.head.appendleft(batch)
            if batch.evicted or not waiting.resume_unrouted(urgent=True):  # It must not overtake those.
                self._send(waiting.head.popleft(), loaded)

    def _send(self, batch: LetterBatch, loaded: Sequence[Run]) -> None:
        seqs = [seq for run in loaded for seq in run.seqs]
        if len(seqs) < batch.span.count:
            self._release_unreadable(batch, seqs)
        if not seqs:
            return

        if (kind := self._kind_of(batch)) == "failed":
            letters = self._failed_jobs(loaded, batch.cause.reason)
        else:
            letters = self._letters([content for run in loaded for content in run.contents or ()], batch.cause.reason)
        if self._core.errors.by_message:
            self._add_errors(letters, batch.span.level, seqs)
        with self._moves.all.open() as move:
            forwarded = self._forward(self._core.spec, letters, kind)
            leaving = {at: seqs[at] for at in forwarded.leaving()}
            if self._core.traces:
                self._trace(batch, letters, leaving, forwarded)
            if forwarded.join(move):
                self._release_with(move, batch.select(list(leaving.values())))
        for outcome in WAITING:
            if positions := forwarded.positions(outcome):
                batches = batch.select([seqs[at] for at in positions])
                self._keep(outcome, batches, forwarded.problem, [letters[at] for at in positions])
        size = sum(run.size_bytes for run in loaded)
        self._in_flight += 1
        self._in_flight_bytes += size
        forwarded.when_final(lambda: self._guarded(lambda: self._finish(batch, leaving, size, forwarded)))

    def _trace(
        self, batch: LetterBatch, letters: Sequence[pb.Message], leaving: Mapping[int, int], forwarded: Forwarded
    ) -> None:
        reason = pb.DEATH_REASON_UNSPECIFIED if self._core.spec.delays else batch.cause.reason
        for at, seq in leaving.items():
            is_dropped = forwarded.outcomes[at] in (Outcome.DROP_CYCLING, Outcome.DROP_UNWANTED)
            action = Action(pb.TRACE_KIND_DROPPED if is_dropped else pb.TRACE_KIND_DEAD_LETTERED, reason=reason)
            self._core.trace_contents(action, [Span(batch.span.level, seq, 1)], [letters[at].SerializeToString()])

    def _finish(self, batch: LetterBatch, sent: Mapping[int, int], size: int, forwarded: Forwarded) -> None:
        """Finish a sent batch of dead letters, once their outcomes are final.

        They are removed from their source queue, unless an atomic transfer does that. Dead letters that a target queue
        lost in a crash are kept for a retry instead. `sent` maps positions in the batch to the messages' sequence
        numbers.
        """
        self._in_flight -= 1
        self._in_flight_bytes -= size
        self._count(forwarded, are_jobs=self._is_failure(batch.cause.reason))
        if lost := [sent[at] for at in forwarded.positions(forwarded.wait) if at in sent]:
            self._keep(forwarded.wait, batch.select(lost), forwarded.problem)
        elif sent:
            self._waiting.note_progress()
        if not forwarded.is_moved:
            self._release(batch.select([sent[at] for at in forwarded.leaving()]))
        self._core.wake()

    def _letters(self, contents: Sequence[bytes], reason: Reason) -> list[pb.Message]:
        spec, now = self._core.spec, self._core.now_ms
        if spec.delays:
            return list(map(deaths.end_delay, contents))
        exchange = None if spec.has_dead_letter_address else spec.dead_letter_exchange
        if not spec.has_dead_letter_target or self._waiting.is_suspended:
            exchange = qualify(split(spec.name)[0], NO_EXCHANGE)
        letters = [
            deaths.make_dead_letter(content, spec.name, reason, spec.dead_letter_key, now, exchange)
            for content in contents
        ]
        if spec.always_persistent:
            for letter in letters:
                letter.transient = False
        return letters

    def _failed_jobs(self, runs: Sequence[Run], reason: Reason) -> list[pb.Message]:
        name, now = self._core.spec.name, self._core.now_ms
        return [
            failed_jobs.as_failed(content, name, reason, expiry, now)
            for run in runs
            for content, expiry in zip(run.contents or (), run.expiries or bytes(len(run)), strict=True)
        ]

    def _add_errors(self, letters: Sequence[pb.Message], level: int, seqs: Sequence[int]) -> None:
        for letter, seq in zip(letters, seqs, strict=True):
            if failure := self._core.errors.get(level, seq):
                letter.deaths[0].error, letter.deaths[0].consumer = failure

    def _keep(
        self, outcome: Outcome, batches: Sequence[LetterBatch], problem: str, letters: Sequence[pb.Message] = ()
    ) -> None:
        """Keep dead letters for a retry, in the waiting list that matches their outcome, and report the problem."""
        if outcome is Outcome.WAIT_FOR_ROUTE:
            self._waiting.wait_for_route(batches, letters)
        elif outcome is Outcome.WAIT_FOR_ROOM:
            self._waiting.wait_for_room(batches)
        else:
            self._waiting.wait_in_line(batches)
            if not problem:
                return
            self._waiting.defer_rejections()
        for batch in batches:
            batch.cause.defer()
        if not self.problem:
            self._warn("dead letters are retained and retried", problem=problem)
        self.problem = problem

    # Removing
    def _release(self, batches: Sequence[LetterBatch]) -> None:
        runs = self._core.backing.held([batch.span for batch in batches])
        for batch in batches:
            self._remove([batch.span], batch.cause.reason)
        self._note_released(batches, runs)

    def _release_with(self, move: Move, batches: Sequence[LetterBatch]) -> None:
        core = self._core
        if expired := [batch.span for batch in batches if batch.cause.reason == deaths.EXPIRED]:
            self._on_expired(expired)
            core.request_commit()
        spans = [batch.span for batch in batches]
        # Without their contents, which the queue may page out meanwhile.
        runs = [run.with_contents(None) for run in core.backing.held(spans)]
        self._moves.remove(move, spans, lambda: self._guarded(lambda: self._note_released(batches, runs)))

    def _note_released(self, batches: Sequence[LetterBatch], runs: Sequence[Run]) -> None:
        core = self._core
        core.end_dead_lettering(runs)
        for span, cause, _ in batches:
            cause.remaining -= span.count
            if cause.rejection and not cause.remaining:
                core.wait(cause.rejection)
        if not core.dead_lettering:
            self._rejections.clear()
        if self.problem and batches and self._waiting.is_empty:
            self.problem = ""
            self._waiting.note_unblocked()

    def _remove(self, spans: Sequence[Span], reason: Reason) -> None:
        if reason == deaths.EXPIRED:
            self._on_expired(spans)
        self._core.ack(spans)

    def _release_unreadable(self, batch: LetterBatch, readable: Sequence[int]) -> None:
        lost = sorted(set(batch.seqs).difference(readable))
        log.error("damaged messages cannot be dead-lettered", queue=self._core.spec.name, count=len(lost))
        self._core.counters.lost += len(lost)
        self._release(batch.select(lost))

    # Reporting
    def _count(self, forwarded: Forwarded, *, are_jobs: bool = False) -> None:
        counters, outcomes = self._core.counters, forwarded.outcomes
        set_aside = outcomes.count(Outcome.SET_ASIDE)
        cycling = outcomes.count(Outcome.DROP_CYCLING)
        counters.dead_lettered += (0 if are_jobs else outcomes.count(Outcome.DELIVER)) + set_aside + cycling
        counters.dropped += outcomes.count(Outcome.DROP_UNWANTED)
        if set_aside:
            counters.dead_letters_set_aside += set_aside
            self._warn("dead letters are set aside", count=set_aside, problem=forwarded.problem)
        if cycling:
            counters.dead_letters_dropped += cycling
            self._warn("dead letters are dropped", count=cycling, reason="they would cycle forever")

    def _report_deleted(self, reason: Reason) -> None:
        spec = self._core.spec
        has_failed = reason in failed_jobs.REASONS
        # Clients give their private queues limits as a matter of course, and may create thousands.
        if has_failed or not (spec.temporary or spec.internal):
            self._deletion_logs[reason].warn(spec.name, queue=spec.name, remedy=KEEP_DELETED)

    def _warn(self, event: str, **facts: object) -> None:
        if event not in self._warnings:
            self._warnings[event] = ThrottledLog(event, self._core.clock.monotonic, WARNING_RATE)
        self._warnings[event].warn(queue=self._core.spec.name, **facts)


def _parts(run: Run) -> list[Span]:
    spans: list[Span] = []
    at = 0
    while at < len(run):
        count = count_fitting(run.part(at, at + BATCH_MESSAGES), BATCH_MESSAGES, BATCH_BYTES) or 1
        spans.append(Span(run.level, run.first + at, count))
        at += count
    return spans
