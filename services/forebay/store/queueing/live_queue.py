"""A running queue, which accepts messages, takes part in group commits and runs background maintenance.

These rules decide when a published message is confirmed:

- A durable queue confirms and delivers a persistent message only after committing it, so that a crash cannot undo
  either. If the message is discarded on arrival because its TTL is 0, it is confirmed without a commit.
- Other messages can be confirmed without a commit if the queue has a consumer and few ready messages, and nothing has
  to be written for them. They still wait if earlier messages are uncommitted, to keep the order.
- A duplicate waits for a commit too, because the original message may not be committed yet.
- If the queue stops or crashes before the commit, the waiting messages are refused. They may have been stored anyway,
  so a retry can create duplicates.

New messages are offered to the consumers before a length limit drops any, so that a burst loses nothing that the
consumers could have taken.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from math import inf
from typing import NamedTuple

import structlog

from forebay.common.clock import Clock
from forebay.common.errors import UnavailableError
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.flag import Flag
from forebay.runtime.grpc.response_size import exceeds_receive_limit
from forebay.runtime.monitoring.throttled_log import NoticeLog
from forebay.runtime.transfer_budget import TransferBudget
from forebay.store.backing.arrivals import Arrivals
from forebay.store.backing.positions import get_levels
from forebay.store.backing.protocol import BackingQueue, Batch
from forebay.store.backing.queue_reader import LOAD_BYTES, split_by_size
from forebay.store.backing.registry import BUILT_IN
from forebay.store.backing.run import Run, spans_of, total
from forebay.store.backing.variable_queue import VariableQueue
from forebay.store.queueing import limits
from forebay.store.queueing.claims.claim import QueueClaim
from forebay.store.queueing.commit.group_committer import GroupCommitter
from forebay.store.queueing.commit.moves import Moves
from forebay.store.queueing.commit.waiters import CommitWaiter, FutureWaiter, RemovalFuture
from forebay.store.queueing.dead_letters import deaths, resending
from forebay.store.queueing.dead_letters.deaths import Reason
from forebay.store.queueing.dead_letters.forwarded import Forward, Forwarded
from forebay.store.queueing.dead_letters.publisher import DeadLetterPublisher
from forebay.store.queueing.delivery.dispatcher import DeliveryDispatcher
from forebay.store.queueing.delivery.responses import ENVELOPE_BYTES
from forebay.store.queueing.length_limiter import LengthLimiter
from forebay.store.queueing.oldest_message import OldestMessage
from forebay.store.queueing.publishing import admission
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.deduplication import Deduplication
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.pending_confirm import (
    CONFIRMED,
    DUPLICATE,
    REFUSED,
    TOO_LARGE,
    ConfirmWaiter,
    PendingConfirm,
)
from forebay.store.queueing.publishing.publisher_sequences import NUMBER_REUSED
from forebay.store.queueing.publishing.topology import Topology
from forebay.store.queueing.queue_core import MESSAGE_OVERHEAD, RUN_OVERHEAD, QueueCore
from forebay.store.queueing.queue_moves import QueueMoves
from forebay.store.queueing.queue_status import QueueCounters
from forebay.store.queueing.refusals import Refusals
from forebay.store.queueing.selection.trace import Action
from forebay.store.queueing.shedding import Shedder
from forebay.store.queueing.spec import QueueSpec
from forebay.store.queueing.timer import Timer

log = structlog.stdlib.get_logger(__name__)

MAX_GET_BYTES = 16 << 20
"""Maximum bytes of a response to Get, whatever the client accepts; a single message may be larger."""
MIN_RESPONSE_BYTES = 1 << 20
ID_EXPIRY_SECONDS = 1.0
"""Seconds by which the cleanup of expired deduplication IDs is postponed.

The delay lets a busy queue free many IDs in one step.
"""
MAX_READY_WITHOUT_COMMIT = 256
"""Number of ready messages above which new transient messages are confirmed only after a commit.

That slows their publishers down while the queue pages its backlog out to disk.
"""


class MemoryHooks(NamedTuple):
    """The callbacks and the delivery budget through which a queue reports its memory use to the Store."""

    changed: Callable[[LiveQueue], None]
    """Called when the memory that the queue uses may have changed."""
    grew: Callable[[int], None]
    """Callback that a queue calls when its memory use has grown, with the increase in bytes."""
    deliveries: TransferBudget
    expect: Callable[[int], None]
    """Callback that a queue calls with the size of a message that it is about to send.

    The process then keeps memory free for messages of that size; see `ProcessMemory.expect`.
    """


@dataclass(frozen=True)
class QueueListeners:
    """Callbacks for when any queue of the Store starts, loses its last consumer, or overflows.

    If a callback raises an exception, that queue crashes.
    """

    started: list[Callable[[LiveQueue], None]] = field(default_factory=list)
    """Functions called at each start of a queue, before it serves."""
    unused: list[Callable[[LiveQueue], None]] = field(default_factory=list)
    """Functions called when a queue's last consumer has gone."""
    overflowed: list[Callable[[LiveQueue], None]] = field(default_factory=list)
    """Functions called when a queue drops messages because of a length limit, or to free disk space."""


class HubLinks(NamedTuple):
    """The objects and callbacks that all queues of a store share."""

    forward: Forward
    moves: Moves
    topology: Topology
    memory: MemoryHooks
    listeners: QueueListeners
    deletion_logs: Mapping[Reason, NoticeLog]


def _always_leads(_resume: Callable[[], None]) -> bool:
    return True


class LiveQueue:
    """A running queue. Each restart of the queue creates a new instance.

    It takes part in group commits as a `CommitParticipant`. Some methods, such as `take`, `settle`, `dispatch` and
    `update_memory_target`, call `crash` themselves if they fail. The others pass an unexpected exception on, and their
    caller must then call `crash`.
    """

    def __init__(
        self,
        spec: QueueSpec,
        backing: BackingQueue,
        counters: QueueCounters,
        clock: Clock,
        committer: GroupCommitter,
        links: HubLinks,
    ) -> None:
        self.readers: list[Callable[[], None]] = []
        """Callbacks that run when messages become ready, so that the Store can read or watch an internal queue.

        If there are any, `dispatch` calls them instead of offering the messages to consumers. A queue of undeliverable
        dead letters does both.
        """
        self.logged = spec.implementation == BUILT_IN and not spec.temporary
        """Whether this queue's changes are written to the Store's shared write-ahead log."""
        levels = get_levels(backing) if spec.implementation == BUILT_IN else ()
        self._built_in_levels = [level for level in levels if isinstance(level, VariableQueue)]
        self._memory = links.memory
        self._listeners = links.listeners
        self._committer = committer
        self._wakeup = Flag()
        self._failure: Exception | None = None
        self.failed = False
        """Whether the queue has crashed and is about to stop."""
        self._ended = False
        self.deduplication = Deduplication(backing.mark)
        self._letters_arrived = self.has_letters = False
        """Two flags that track dead letters which this queue has received from other queues.

        `_letters_arrived` says whether any have arrived since the last commit began, and `has_letters` whether that
        commit includes any. Such a commit is synced in every fsync mode, because the source queue then deletes the
        originals.
        """
        self._publishes_arrived = self.has_publishes = False
        self._committing: list[CommitWaiter] = []
        self._taken = (0, 0)
        """The number and total bytes of the newly published messages that the current commit is writing."""
        self._used = clock.monotonic()
        self._duration = inf
        self._timer = Timer(clock, self._wakeup.set)
        self.core = QueueCore(
            spec,
            backing,
            counters,
            clock,
            on_change=partial(committer.add, self),
            on_lazy_change=partial(committer.add_lazy, self),
            on_wake=self._wakeup.set,
            deliveries=links.memory.deliveries,
            on_growth=self._grew,
            leads=committer.followers.leads if committer.followers else _always_leads,
        )
        indexes = [level.index for level in self._built_in_levels if isinstance(level.index, LoggedIndex)]
        self._moves = QueueMoves(self, self.core, indexes, links.moves, committer.followers)
        self._unclaimed_spec = spec
        self.oldest = OldestMessage(self.core)
        self.claim = QueueClaim(self.core, on_change=self._claim_changed)
        self.dead_letters = DeadLetterPublisher(
            self.core,
            links.forward,
            self._moves,
            links.topology,
            self._guarded,
            on_expired=self.claim.note_expired,
            on_waiting=lambda span: self.dispatcher.end_turns(span),
            deletion_logs=links.deletion_logs,
        )
        self._limiter = LengthLimiter(
            self.core,
            self.dead_letters,
            lambda *ready: self.dispatcher.demand(*ready),
            lambda: self.dispatcher.redelivery,
            on_overflow=self._overflowed,
        )
        self.refusals = Refusals(self.core, lambda: self._limiter.depth)
        self.dispatcher: DeliveryDispatcher = DeliveryDispatcher(
            self.core,
            self.dead_letters,
            self._moves,
            self._limiter.trim,
            self._guarded,
            committer.followers,
            on_unused=partial(self._notify, links.listeners.unused),
        )

    async def recover(self) -> None:
        """Restore the deduplication state, the messages' errors and any reader's claim on the queue from disk."""
        backing = self.core.backing
        self.core.errors.restore()
        self.claim.restore()
        self._set_spec(self._unclaimed_spec)
        self.deduplication.restore(backing.marks(), await self._unmarked_origins())
        self._limiter.largest = backing.octets
        self._memory.changed(self)
        self._wakeup.set()

    async def _unmarked_origins(self) -> list[tuple[bytes, int]]:
        """Return the publisher name and sequence number of each stored message that deduplication has not recorded.

        The deduplication state is written after the messages, so a crash can leave stored messages that it does not
        cover.
        """
        backing, budget = self.core.backing, self.core.deliveries
        origins: list[tuple[bytes, int]] = []
        with budget.holder() as holder:
            await budget.acquire(holder, min(backing.octets, LOAD_BYTES))
            runs = await backing.unmarked()
            while runs:
                first, runs = split_by_size(runs, LOAD_BYTES, at_least_one=True)
                await budget.acquire(holder, sum(run.size_bytes for run in first))
                contents = (content for run in await backing.contents_of(first) for content in run.contents or ())
                origins += [origin for origin in map(deaths.origin, contents) if origin[0]]
                del contents
        return origins

    def _grew(self, size: int) -> None:
        self._memory.changed(self)
        self._memory.grew(size)

    @cached_property
    def shedder(self) -> Shedder:
        """The `Shedder` that drops this queue's messages to free disk space.

        The dropped messages are treated like those that a length limit drops.
        """
        return Shedder(self.core, self._limiter.discard)

    def _overflowed(self, runs: Sequence[Run]) -> None:
        self.claim.note_overflow(runs)
        self._notify(self._listeners.overflowed)

    def _notify(self, listeners: Sequence[Callable[[LiveQueue], None]]) -> None:
        for listener in listeners:
            listener(self)

    def change(self, spec: QueueSpec) -> None:
        """Apply new settings. Existing messages keep their expiry."""
        if (spec.bindings, spec.exchange_bindings) != (self.core.spec.bindings, self.core.spec.exchange_bindings):
            self.deduplication.interrupt()
        self._set_spec(spec)
        self.dispatcher.consumers.set_single(spec.single_active_consumer)
        self._limiter.trim()
        self.dispatcher.serve()
        self._wakeup.set()

    def _claim_changed(self) -> None:
        self._set_spec(self._unclaimed_spec)
        self._wakeup.set()

    def _set_spec(self, spec: QueueSpec) -> None:
        self._unclaimed_spec = spec
        self.deduplication.set_window(spec.deduplication_window_ms)
        changes = spec.while_claimed if self.claim.owner else {}
        self.core.spec = replace(spec, **changes) if changes else spec
        # A stored expiry does not tell which TTL it came from.
        self.core.defers_expiry = "ttl_ms" in changes and self.claim.has_earlier_messages
        self.dispatcher.apply_ordering_key(claimed=bool(self.claim.owner))

    # Publishing
    def admit(self, incoming: IncomingBatch, positions: Sequence[int]) -> Admission:
        """Decide which messages of a published batch the queue accepts, refuses or treats as duplicates.

        No message is enqueued yet.
        """
        spec = self.core.spec
        admitted = self.deduplication.classify(incoming, positions)
        new = admitted.kept
        counts_bodies = spec.max_bytes is not None and spec.rules.counts_bodies_only
        # A migrated message needs its exact size: if the estimate changed later, the queue would drop messages.
        is_exact = counts_bodies and incoming.messages.publisher.keeps_refused
        if counts_bodies and not is_exact:
            self._limiter.measure([incoming.contents[position] for position in new])
        needs_consumer = spec.ttl_ms == 0 or (incoming.ttls is not None and 0 in incoming.ttls)
        if needs_consumer or admission.refuses_overflow(spec, incoming):
            depth = self._limiter.depth
            size = sum(map(incoming.sizes.__getitem__, new))
            demand = self.dispatcher.demand(depth.ready + len(new), depth.ready_bytes + size)
            sizes = self._limiter.exact_sizes(incoming.contents) if is_exact else incoming.sizes
            admission.apply_limits(admitted, spec, incoming, sizes, depth=depth, demand=demand)
        if is_exact:
            self._limiter.measure([incoming.contents[position] for position in admitted.kept])
        return admitted

    def enter(self, arrivals: Arrivals, admitted: Admission, incoming: IncomingBatch, confirm: PendingConfirm) -> None:
        """Enqueue the messages of a published batch that `admit` has accepted.

        The result for each message, such as confirmed or refused, is recorded in `confirm`.
        """
        core = self.core
        counters = core.counters
        if core.spec.expires_ms is not None and self._unused_for() >= 0:
            # The queue has expired and is empty, so its idle period starts again.
            self.use()
        if count := len(admitted.kept):
            counters.published += count
            if incoming.largest > self._limiter.largest:
                self._limiter.largest = incoming.largest
            core.may_expire |= bool(arrivals.expiries)
            if arrivals.persistent or not self._enter_without_commit(arrivals, incoming):
                self._enter_uncommitted(arrivals, incoming)
                self._confirm_after_commit(confirm, admitted.kept, CONFIRMED)
            else:
                confirm.note(admitted.kept, CONFIRMED)
            if core.spec.deduplication_window_ms and incoming.has_ids:
                self._remember_ids(incoming, admitted.kept, arrivals)
        if core.traces:
            self._trace_unstored(admitted, incoming)
        self._answer_unstored(admitted, incoming, confirm)

    def _answer_unstored(self, admitted: Admission, incoming: IncomingBatch, confirm: PendingConfirm) -> None:
        counters = self.core.counters
        if admitted.duplicates or admitted.repeated:
            self._confirm_duplicates(admitted, confirm)
        if admitted.expired:
            counters.published += len(admitted.expired)
            counters.expired += len(admitted.expired)
            confirm.note(admitted.expired, CONFIRMED)
        if admitted.reused:
            counters.refused += len(admitted.reused)
            confirm.note(admitted.reused, REFUSED, NUMBER_REUSED)
        if admitted.refused:
            self._refuse(admitted, incoming, confirm)

    def _trace_unstored(self, admitted: Admission, incoming: IncomingBatch) -> None:
        for action, positions in (
            (Action(pb.TRACE_KIND_DUPLICATE), [*admitted.duplicates, *(admitted.repeated or ())]),
            (Action(pb.TRACE_KIND_DROPPED, reason=deaths.EXPIRED), admitted.expired),
            (Action(pb.TRACE_KIND_REFUSED, error=NUMBER_REUSED), admitted.reused),
            (Action(pb.TRACE_KIND_REFUSED, error=admitted.reason), admitted.refused),
        ):
            self.core.trace_contents(action, None, [incoming.contents[position] for position in positions])

    def _remember_ids(self, incoming: IncomingBatch, positions: Sequence[int], arrivals: Arrivals) -> None:
        has_timer = self.deduplication.remembered_ids > 0
        self._grew(self.deduplication.record_ids(incoming, positions, arrivals.persistent))
        if not has_timer:
            self._arm()

    def _confirm_duplicates(self, admitted: Admission, confirm: PendingConfirm) -> None:
        # For a repeated ID, DUPLICATE would tell a publisher that has resumed that another one is using its name.
        for positions, outcome in ((admitted.duplicates, DUPLICATE), (list(admitted.repeated or ()), CONFIRMED)):
            if positions:
                self.core.counters.duplicates += len(positions)
                self._confirm_after_commit(confirm, positions, outcome)

    def _refuse(self, admitted: Admission, incoming: IncomingBatch, confirm: PendingConfirm) -> None:
        core = self.core
        core.counters.refused += len(admitted.refused)
        if admitted.lacks_room:
            self.refusals.note(incoming.sizes[admitted.lacks_room[0]], holds_up=admitted.holds_up)
        for position in admitted.oversized:
            confirm.note([position], TOO_LARGE, limits.oversize_reason(core.spec, incoming.sizes[position]))
        confirm.note(admitted.refused, REFUSED, admitted.reason)
        # A dead letter would be a second copy of a message that stays in its source.
        is_final = not (admitted.host_full or incoming.messages.publisher.keeps_refused or incoming.messages.forwarding)
        if core.spec.overflow == "reject-publish-dead-letter" and is_final:
            self._dead_letter_refused(incoming, admitted.refused, confirm)

    def _enter_uncommitted(self, arrivals: Arrivals, incoming: IncomingBatch) -> None:
        core = self.core
        count = len(arrivals.ids)
        size = sum(arrivals.sizes)
        spans = core.backing.publish(arrivals)
        if core.traces:
            core.trace_contents(Action(pb.TRACE_KIND_ARRIVED), spans, arrivals.contents)
        self._grew(size + MESSAGE_OVERHEAD * count + RUN_OVERHEAD)
        if incoming.letters:
            self._letters_arrived = True
        else:
            self._publishes_arrived = True
        core.uncommitted += count
        core.uncommitted_bytes += size

    def _enter_without_commit(self, arrivals: Arrivals, incoming: IncomingBatch) -> bool:
        """Enqueue and deliver transient messages without waiting for a commit, and return whether it did.

        It is possible only if nothing has to be written for them or before them.
        """
        core = self.core
        dispatcher = self.dispatcher
        if core.uncommitted or arrivals.stored or incoming.needs_commit or not self._built_in_levels:
            return False
        if self._moves.all.current:
            return False
        ready = len(core.backing)
        if ready > MAX_READY_WITHOUT_COMMIT or not (len(dispatcher.consumers) and dispatcher.leads):
            return False
        count = len(arrivals.ids)
        size = sum(arrivals.sizes)
        needs_queue = ready or arrivals.expiries or arrivals.priorities or core.traces
        if not needs_queue and dispatcher.pass_through(arrivals, size):
            self._built_in_levels[0].count_passed(count)
            return True
        spans = core.backing.publish(arrivals)
        if core.traces:
            core.trace_contents(Action(pb.TRACE_KIND_ARRIVED), spans, arrivals.contents)
        for span in spans:
            self._built_in_levels[span.level].make_ready()
        self._grew(size + MESSAGE_OVERHEAD * count + RUN_OVERHEAD)
        core.request_lazy_commit()
        self._dispatch()
        return True

    def record_sequences(self, admitted: Admission, incoming: IncomingBatch, origin_first: int) -> None:
        """Record the publishers' sequence numbers of admitted messages, for deduplication."""
        if added := self.deduplication.record_numbers(admitted, incoming, origin_first):
            self._grew(added)
        self.core.request_commit()

    def _confirm_after_commit(self, confirm: PendingConfirm, positions: Sequence[int], outcome: int) -> None:
        """Record the outcome of published messages, but hold back their confirm until the next commit.

        A duplicate waits too, because its original may not be committed yet.
        """
        confirm.note(positions, outcome)
        confirm.wait()
        waiter = ConfirmWaiter(confirm, positions)
        if move := self._moves.all.current:
            self._moves.receive(move, waiter)
        else:
            self.core.wait(waiter)

    def _dead_letter_refused(self, incoming: IncomingBatch, positions: Sequence[int], confirm: PendingConfirm) -> None:
        """Dead-letter the messages of a published batch that this queue has refused because it is full.

        A message that cannot be dead-lettered is flagged in `confirm`. It is not lost, because its publisher still has
        it.
        """

        def note_failed(failed: Set[int]) -> None:
            confirm.broken.update(positions[at] for at in failed)

        def done(failed: Set[int]) -> None:
            note_failed(failed)
            confirm.close()

        confirm.wait()
        contents = [incoming.contents[position] for position in positions]
        # A move must know now which of them to leave in its source.
        note_failed(self.dead_letters.forward_refused(contents, done))

    # Group commit
    def take(self) -> Batch | None:
        """Collect the queue's changes for the commit that is starting. Return None if there is nothing to write."""
        self.has_letters |= self._letters_arrived
        self.has_publishes |= self._publishes_arrived
        self._letters_arrived = self._publishes_arrived = False
        if self._failure or self._ended:
            return self._moves.take_tied()
        core = self.core
        if core.waiting or core.waiting_lazily:
            self._committing += core.take_waiters()
        self._taken = (core.uncommitted, core.uncommitted_bytes)
        try:
            if self.deduplication.has_marks:
                self.deduplication.write_marks()
            return core.backing.take()
        except Exception as error:  # noqa: BLE001 - only this queue crashes
            self.crash(error)
            return self._moves.take_tied()

    def mark_sequences(self) -> None:
        """Add each publisher's highest sequence number to the data that the queue writes next.

        The numbers serve to detect duplicates after a restart.
        """
        self._guarded(self.deduplication.write_marks)

    def write(self, batch: Batch, *, sync: bool) -> None:
        """Write the queue's changes that `take` has returned to disk.

        They are also synced if `sync` is true or they include dead letters.
        """
        self.core.backing.write(batch, sync=sync or self.has_letters)

    def settle(self, batch: Batch | None) -> bool:
        """Complete a commit: make its new messages ready, and notify those who wait for it.

        `batch` is the result of `take`, which may be None. Return whether any messages became ready.
        """
        if self._failure or self._ended:
            return False
        core = self.core
        try:
            self._memory.changed(self)
            if core.may_expire:
                self.dispatcher.expire()
            became_ready = core.backing.settle(batch) if batch else 0
            count, size_bytes = self._taken
            core.uncommitted -= count
            core.uncommitted_bytes -= size_bytes
            self._taken = (0, 0)
            self.has_letters = self.has_publishes = False
            waiters, self._committing = self._committing, []
            for waiter in waiters:
                waiter.committed()
        except Exception as error:  # noqa: BLE001 - only this queue crashes
            self.crash(error)
            return False
        return became_ready > 0

    def dispatch(self) -> None:
        """Offer the messages that have become ready to the consumers, and call the `readers`."""
        if not self.readers or self.core.spec.sets_aside:
            self._guarded(self._dispatch)
        for reader in self.readers:
            self._guarded(reader)

    def settle_removals(self, batch: Batch) -> None:
        """Complete a commit in which the full disk allowed only this queue's message removals to be written.

        The new messages and counter updates in `batch` still wait for disk space.
        """
        self._guarded(lambda: self._settle_removals(batch))

    def _settle_removals(self, batch: Batch) -> None:
        self.core.backing.settle(batch)
        waiters, self._committing = self._committing, []
        for waiter in waiters:
            if type(waiter) in (ConfirmWaiter, FutureWaiter):
                self._committing.append(waiter)
            else:
                waiter.committed()

    def _dispatch(self) -> None:
        """Deliver ready messages to the consumers first, then apply expiry and length limits to those left over."""
        core = self.core
        if self.dispatcher.serve():
            self.dispatcher.expire()
            self._limiter.trim()
            if core.backing.next_expiry() or core.spec.expires_ms is not None:
                self._arm()

    @property
    def unsynced(self) -> bool:
        """Whether there are writes that have not been synced."""
        return self.core.backing.unsynced

    def sync(self) -> None:
        """Sync all writes. See `CommitParticipant`."""
        self.core.backing.sync()

    @property
    def checkpoint_due(self) -> bool:
        """Whether `checkpoint` should be called."""
        return not (self._failure or self._ended) and self.core.backing.checkpoint_due

    def checkpoint(self) -> None:
        """Compact the queue's on-disk journal of changes. See `CommitParticipant`."""
        self.core.backing.checkpoint()

    @property
    def ended(self) -> bool:
        """Whether the queue has stopped."""
        return self._ended

    # Crash and shutdown
    def crash(self, error: Exception) -> None:
        """Mark the queue as crashed. Its background task, `work`, then raises `error`."""
        if self._failure is None:
            self._failure = error
            self.failed = True
        self._committer.leave(self)
        self._wakeup.set()

    def end(self, reason: str) -> None:
        """Stop the queue. Everyone who waits for one of its commits learns that it failed, with `reason`."""
        self._ended = True
        with suppress(Exception):  # It may have crashed. Closing it writes the uncommitted messages if it can.
            self.deduplication.close()
        self._memory.changed(self)
        self._timer.cancel()
        for trace in self.core.traces:
            trace.fail(UnavailableError(f"queue {self.core.spec.name} stopped: start the trace again"))
        self._committer.leave(self)
        waiters, self._committing = self._committing + self.core.take_waiters(), []
        for waiter in waiters:
            waiter.failed(reason)

    def _guarded(self, work: Callable[[], object]) -> None:
        if self._failure is None and not self._ended:
            try:
                work()
            except Exception as error:  # noqa: BLE001 - only this queue crashes
                self.crash(error)

    def update_memory_target(self, duration: float) -> None:
        """Measure the queue's message rates, and limit its cache to `duration` seconds' worth of messages."""
        self._guarded(lambda: self._update_memory_target(duration))

    def _update_memory_target(self, duration: float) -> None:
        self.core.backing.update_rates()
        if duration != self._duration:
            self._duration = duration
            in_memory = self.core.backing.ram_octets
            self.core.backing.set_target(duration)
            if in_memory:
                self.core.request_commit()

    def shrink(self) -> None:
        """Page out all messages, and free the memory that paging leaves in use."""
        for level in get_levels(self.core.backing):
            self._guarded(level.shrink)
        if self.dispatcher.order is not None:
            self.dispatcher.order.shrink()
        if former_shares := self.dispatcher.consumers.former_shares:
            former_shares.shrink()
        self._guarded(self.core.request_commit)

    def forget_publishers(self, max_bytes: int) -> None:
        """Shrink the queue's deduplication data to `max_bytes`, by forgetting its oldest entries."""
        self._guarded(lambda: self.deduplication.shrink(max_bytes))
        self._guarded(self.core.request_commit)

    def limit_deliveries(self, limited: bool) -> None:
        """Start or stop restricting deliveries, so that the queue's unacknowledged messages use no more memory.

        The deliveries of a queue that only the Store itself reads are never restricted.
        """
        spec = self.core.spec
        self._guarded(lambda: self.dispatcher.limit(limited and (spec.sets_aside or not spec.internal)))

    # Calls
    def use(self) -> None:
        """Restart the idle period after which the queue expires."""
        self._used = self.core.clock.monotonic()

    @property
    def idle_seconds(self) -> float:
        """The time since the queue was last used."""
        return 0.0 if self._in_use else self.core.clock.monotonic() - self._used

    async def committed(self, *, removals_only: bool = False) -> None:
        """Wait until all of the queue's changes so far are durable. Raises `UnavailableError` if the queue stops first.

        With `removals_only`, it does not wait for new messages that a full disk has postponed.
        """
        call = (RemovalFuture if removals_only else FutureWaiter)(asyncio.get_running_loop().create_future())
        if self._ended:
            call.failed(f"queue {self.core.spec.name} stopped: try again")
        else:
            self.core.wait(call)
        await call.future

    def response_bytes(self, wanted: int) -> int:
        """Return the size limit in bytes for a Get or Browse response.

        It is `wanted`, capped by the Store's memory budget for deliveries. That cap is at least `MIN_RESPONSE_BYTES`.
        """
        return min(wanted, max(self.core.deliveries.limit, MIN_RESPONSE_BYTES))

    async def get(self, count: int, receive_limit: int) -> list[Run]:
        """Remove and return messages from the head. The removal is durable after the next commit.

        Raises `FailedPreconditionError` if the first message exceeds the client's receive limit, in bytes.
        Raises `UnavailableError` if this pod must keep expired messages, because it may have been replaced.
        """
        size_bytes = self.response_bytes(min(receive_limit, MAX_GET_BYTES)) - count * ENVELOPE_BYTES
        self.use()
        self.dispatcher.redelivery.offer_oversized(receive_limit)
        reservations = self.dispatcher.reservations
        reservations.unowned.release()
        core, taken = self.core, list[Run]()
        try:
            while total(taken) < count and size_bytes > 0 and self._can_give_message:
                self.dispatcher.expire()
                if core.backing.cold:
                    await core.backing.warm()
                    continue
                size = head.size_bytes if (head := core.backing.head()) else 0
                if taken and size > size_bytes:
                    break
                if size + ENVELOPE_BYTES > receive_limit:
                    for message in core.backing.fetch(1, 0, counted=False):
                        self.dispatcher.pass_over(message)
                    self.dispatcher.serve()
                    raise exceeds_receive_limit(size + ENVELOPE_BYTES, receive_limit)
                runs = core.backing.fetch(count - total(taken), size_bytes, counted=False)
                size_bytes -= sum(run.size_bytes for run in runs)
                taken += self.dispatcher.redelivery.within_limit(reservations.sift(runs, for_worker=False))
        except asyncio.CancelledError:
            core.backing.requeue(spans_of(taken))
            self.dispatcher.serve()
            raise
        if self._ended or self._failure:
            raise self._failure or UnavailableError(f"queue {core.spec.name} stopped: try again")
        if not taken and self._keeps_expired:
            raise UnavailableError("this pod may no longer be the primary: try again")
        core.counters.delivered += total(taken)
        core.counters.acked += total(taken)
        core.counters.auto_acked += total(taken)
        if core.traces:
            core.trace(Action(pb.TRACE_KIND_DELIVERED), taken)
            core.trace(Action(pb.TRACE_KIND_ACKED), taken)
        core.ack(spans_of(taken))
        return taken

    @property
    def _can_give_message(self) -> bool:
        return bool(self.dispatcher.deliverable) and not (self.core.spec.pause or self._keeps_expired)

    @property
    def _keeps_expired(self) -> bool:
        return 0 < self.core.backing.next_expiry() <= self.core.now_ms and not self.dispatcher.leads

    async def purge(self) -> int:
        """Purge the queue, and return the number of messages removed.

        Messages that were delivered to a consumer and are still unacknowledged stay.
        """
        removed = await self.core.backing.purge()
        self.core.errors.prune()
        delayed = self.dispatcher.redelivery.take_delayed(inf) + self.dispatcher.reservations.unowned.take()
        self.core.ack(delayed)
        removed += sum(span.count for span in delayed) + await self.dead_letters.purge()
        self.core.counters.purged += removed
        self.core.request_commit()
        return removed

    async def resend(self, count: int, send: resending.Resend) -> pb.ResendResponse:
        """Resend up to `count` messages from the head of this queue of undeliverable dead letters."""
        return await resending.resend(self.core, self._moves, self._guarded, count, send)

    async def replay(self, found: Sequence[pb.Delivery], send: resending.Resend) -> Forwarded | None:
        """Move jobs out of this queue of failed jobs; see `resending.replay`."""
        if self._ended or self._failure:  # Its successor may use the positions again.
            raise UnavailableError(f"queue {self.core.spec.name} stopped: try again")
        return await resending.replay(self.core, self._moves, self._guarded, found, send)

    # Background maintenance
    async def work(self) -> None:
        """Run timers and disk reads until cancelled. Raises the exception that crashed the queue."""
        while True:
            await self._wakeup.wait()
            self._wakeup.clear()
            if self._failure:
                raise self._failure
            self.dispatcher.run_timers()
            self._expire_ids()
            await self._expire_deep()
            await self._limiter.trim_deep()
            await self.dead_letters.send()
            await self._change_order()
            await self._warm()
            await self._empty_unused()
            if self.oldest.needs_reading:
                await self.oldest.read()
            self._memory.changed(self)
            self._arm()

    def _expire_ids(self) -> None:
        if self.deduplication.next_expiry_ms <= (now := self.core.now_ms):
            self.deduplication.expire(now)
            self.core.request_lazy_commit()

    async def _expire_deep(self) -> None:
        core = self.core
        self.dispatcher.expire()
        now = core.now_ms
        if 0 < core.backing.next_expiry() <= now and not self.dead_letters.busy and self.dispatcher.allows_expiry():
            runs = await core.backing.expire_deep(now)
            core.counters.expired += total(runs)
            self.dead_letters.discard(runs, deaths.EXPIRED)
            self._wakeup.set()

    async def _change_order(self) -> None:
        """Do the next step of switching the queue to a new ordering key setting.

        It reads the necessary messages from disk, and applies the setting once all are read. It runs in the background,
        so that the switch completes even if no consumer asks for messages.
        """
        order = self.dispatcher.order
        if order is not None and (order.is_changing or order.is_off):
            await order.warm()
            self._grew(LOAD_BYTES)
            self.dispatcher.apply_ordering_key(claimed=bool(self.claim.owner))
            self.dispatcher.serve()
            self._wakeup.set()

    async def _warm(self) -> None:
        backing, budget = self.core.backing, self.core.deliveries
        if (backing.cooling or backing.cold) and len(self.dispatcher.consumers):
            head = backing.head()
            head_bytes = head.size_bytes if head and backing.cold else 0
            self._memory.expect(head_bytes)
            size = max(min(backing.octets, LOAD_BYTES), head_bytes)
            with budget.holder() as holder:
                await budget.acquire(holder, size)
                await backing.warm()
            self._grew(size)
            # One batch goes out at once, or memory pressure could page out every load before its turn.
            self.dispatcher.serve(has_turn=True)

    async def _empty_unused(self) -> None:
        """Purge the queue if it has been unused for `expires_ms`. The queue itself remains."""
        core = self.core
        if self._in_use:
            self.use()
        elif self._unused_for() >= 0 and len(core.backing):
            core.counters.expired += await core.backing.purge()
            core.errors.prune()
            core.request_commit()
            self.use()
            log.info("unused queue expired and was emptied", queue=core.spec.name)

    @property
    def _in_use(self) -> bool:
        """Whether the queue has a consumer or a claim, or may have one on a primary that has replaced this pod."""
        return bool(len(self.dispatcher.consumers) or self.claim.owner) or not self.core.leads(self.core.wake)

    def _unused_for(self) -> float:
        """Return the seconds by which the queue's idle time exceeds `expires_ms`; negative if it does not."""
        expires = self.core.spec.expires_ms
        return -1.0 if expires is None else self.core.clock.monotonic() - self._used - expires / 1000

    def _arm(self) -> None:
        """Set the queue's timer to its next deadline, such as the next message expiry or dead-letter retry."""
        core = self.core
        if (
            (next_expiry := core.backing.next_expiry())
            and not self.dead_letters.busy
            and self.dispatcher.allows_expiry()
        ):
            self._timer.set((next_expiry + 1) / 1000 - core.clock.wall())
        if (next_ids := self.deduplication.next_expiry_ms) < inf:
            self._timer.set(next_ids / 1000 + ID_EXPIRY_SECONDS - core.clock.wall())
        for seconds in (self.dead_letters.retry_in(), self.dispatcher.due_in()):
            if seconds is not None:
                self._timer.set(seconds)
        if core.spec.expires_ms is not None and len(core.backing) and not self._in_use:
            self._timer.set(max(0.0, -self._unused_for()))
