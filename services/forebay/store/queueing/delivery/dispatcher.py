"""Delivers a queue's messages to its consumers, and applies their acks, rejections and requeues.

An acknowledged message is removed, a rejected one is dead-lettered, and a requeued one goes to `Redelivery`.

When a consumer disconnects, this module decides which of its unsettled deliveries count as failed attempts:

- If the consumer has reported the last delivery that it saw (`last_seen`), the deliveries up to that one have failed.
  Later deliveries, and a batch that was not sent yet, have not.
- Without `last_seen`, a delivery has failed if it was the only one. If there were several, and the queue has a delivery
  limit, none has, and `isolation.py` finds the cause. Otherwise the oldest has failed. That also applies to clients
  that poll, and to AMQP consumers that close in order or consume a queue with RabbitMQ's rules. The delivery of a
  worker that has reported a late job is never the only one, because that job's handler may still run.
- The oldest delivery has not failed if some message exceeded the client's receive limit. That message broke the stream,
  and is skipped instead. Nor has it failed if the consumer was still working on messages from an earlier stream,
  because that attempt has already been counted.
- No delivery has failed if the consumer only forwards messages elsewhere, or if the Store itself disconnects all
  consumers.

Some consumers (workers) get time to reconnect, and the rules apply only after that time; see `reservations.py`.

A consumer that exceeds the `ackTimeout` is disconnected, and its oldest delivery has failed. A worker that ends late
jobs itself gets time to report that, and otherwise counts as dead. A forwarding consumer has no such timeout, because
it waits for its destination. Any other consumer that an isolation has held up may be waiting for a full batch, so the
isolation ends instead, and the timeout starts again.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import chain
from math import ceil, inf
from operator import itemgetter

import structlog

from forebay.common.errors import ServiceError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.response_size import exceeds_receive_limit
from forebay.store.backing.arrivals import Arrivals
from forebay.store.backing.run import Run, Span, total
from forebay.store.queueing.commit.group_committer import Followers
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.dead_letters.publisher import DeadLetterPublisher
from forebay.store.queueing.delivery import ordering_keys
from forebay.store.queueing.delivery.blocked_keys import STUCK_SECONDS, list_blocked_keys
from forebay.store.queueing.delivery.consumers import (
    RETURN,
    SENDING_SECONDS,
    SOLE_CONSUMER_TURNS,
    Consumer,
    ConsumerCapacity,
    ConsumerSet,
)
from forebay.store.queueing.delivery.key_order import KeyOrderedQueue
from forebay.store.queueing.delivery.key_scheduler import KeyScheduler
from forebay.store.queueing.delivery.oversized import fits
from forebay.store.queueing.delivery.redelivery import Redelivery
from forebay.store.queueing.delivery.reservations import NamedJob, Reservations
from forebay.store.queueing.delivery.responses import ENVELOPE_BYTES
from forebay.store.queueing.delivery.stall import REPEATED_FAILURES, STUCK, Sample, StallDetector
from forebay.store.queueing.delivery.uncertainty import HANDOVER_MARK, restore_bounds
from forebay.store.queueing.limits import has_limit
from forebay.store.queueing.queue_core import MESSAGE_OVERHEAD, RUN_OVERHEAD, QueueCore
from forebay.store.queueing.queue_moves import QueueMoves
from forebay.store.queueing.selection.trace import Action

log = structlog.stdlib.get_logger(__name__)

MAX_UNREPORTED = 256
"""Maximum number of acknowledgement ranges to gather for a consumer that has turned automatic reports off.

They are then reported anyway.
"""
KEY_BACKLOG_FACTOR = 4
"""Memory ratio above which a queue with an ordering key keeps delivering despite exceeding its memory limit.

The ratio compares the memory for the messages that wait for their ordering key with that for the unacknowledged
messages.
"""
REPORT_SECONDS = 5.0
"""Seconds beyond the `ackTimeout` in which a worker that ends late jobs itself must report that."""
DOUBT_POLL_SECONDS = 0.05
RECENT_MESSAGES = 20
"""Number of settlements after which the earlier ones count half in a consumer's time per message."""
JOB_TIMED_OUT = "the job exceeded ackTimeout"
WORKER_ENDED = "the worker ended or lost its connection during the job"
_UNNUMBERED = 1 << 62
"""Placeholder sequence number for messages that go straight to a consumer without being enqueued.

It is higher than any real sequence number.
"""
_TRACE_KINDS: dict[int, pb.TraceKind] = {
    pb.DISPOSITION_ACK: pb.TRACE_KIND_ACKED,
    pb.DISPOSITION_REQUEUE: pb.TRACE_KIND_REQUEUED,
    pb.DISPOSITION_REJECT: pb.TRACE_KIND_REJECTED,
    pb.DISPOSITION_RELEASE: pb.TRACE_KIND_RELEASED,
    RETURN: pb.TRACE_KIND_RELEASED,
}


@dataclass(slots=True)
class SettlementWaiter:
    """Tells a consumer when its acknowledgement or rejection of some deliveries has been committed."""

    consumer: Consumer
    numbers: range
    deferred: bool = False

    def defer(self) -> None:
        """Tell the consumer that its rejection cannot complete yet, because the dead-lettering has to wait.

        The consumer's stream then need not wait for this settlement.
        """
        if not self.deferred:
            self.deferred = True
            self.consumer.unsettled -= 1
            self.consumer.deferred.append(self.numbers)
            self.consumer.wake()

    def committed(self) -> None:
        """Tell the consumer that its settlements have been committed."""
        self.consumer.unsettled += self.deferred
        self.consumer.record_settled(self.numbers)

    def failed(self, reason: str) -> None:
        """Do nothing when the commit fails, because the consumer is notified of the queue's crash separately.

        See `CommitWaiter`.
        """


@dataclass(slots=True)
class BatchWaiter:
    """Holds back a consumer's batch of deliveries until a commit has recorded them on all replicas.

    For a `no_ack` consumer, the commit records the removal of the messages.
    """

    consumer: Consumer

    def committed(self) -> None:
        """Let the consumer's connection send the batch of messages, now that its delivery is committed."""
        self.consumer.is_batch_pending = False
        self.consumer.wake()

    def failed(self, reason: str) -> None:
        """Discard the consumer's unsent batch of messages, because the commit of its delivery has failed.

        The messages may be in the queue again after its restart.
        """
        self.consumer.batch = []
        self.committed()


class DeliveryDispatcher:
    """Delivers one queue's messages to its consumers, and applies their acknowledgements and rejections.

    The `returned` callback is called after messages are requeued. The `guarded` function runs a callback so that an
    exception in it crashes only this queue.

    `followers` represents the Store's mirrors, if it has any. In that case, deliveries pause whenever another pod may
    have become the primary, because that pod's consumers may already have processed the messages.
    """

    def __init__(
        self,
        core: QueueCore,
        dead_letters: DeadLetterPublisher,
        moves: QueueMoves,
        returned: Callable[[], None],
        guarded: Callable[[Callable[[], object]], None],
        followers: Followers | None,
        *,
        on_unused: Callable[[], None],
    ) -> None:
        """Create the dispatcher of one queue. `on_unused` is called when the last consumer has gone."""
        self._followers = followers
        self._core = core
        self._dead_letters = dead_letters
        self._moves = moves
        self._resume = lambda: guarded(lambda: self.serve(has_turn=True))
        self._oldest: OrderedDict[Consumer, float] = OrderedDict()
        """For each consumer with unsettled deliveries, the monotonic time at which its ack timeout started.

        The timeout restarts whenever a different delivery becomes the consumer's oldest unsettled one. The earliest
        time comes first.
        """
        self._review_at: float | None = None
        """The monotonic time of a fallback run that dispatches messages and enforces the length limit, or None.

        It is set when the queue keeps messages for a consumer that is expected to ask for them, in case that consumer
        never does.
        """
        self.limited = False
        """Whether deliveries are restricted, because unacknowledged or delayed messages use too much memory."""
        preempts = core.spec.rules.preempts_active_consumer
        self.consumers = ConsumerSet(single=core.spec.single_active_consumer, preempts=preempts)
        self.redelivery = Redelivery(core, dead_letters, returned, self._is_delivering)
        self.reservations = Reservations(core, self._take_back, self._note_resumed)
        self.order: KeyOrderedQueue | None = None
        """The wrapper around the backing queue that orders messages by key; None if the queue has no ordering key."""
        self._keys: KeyScheduler | None = None
        """The scheduler that spreads ordering keys over the consumers, or None without an ordering key."""
        self._key_conflict = ""
        self._serves_soon = False
        self.holders: dict[Consumer, None] = {}
        """Consumers that are sent no further batches, but may still acknowledge or reject what they have.

        These are cancelled consumers, and clients that poll with `basic.get`.
        """
        self._on_unused = on_unused
        self._guarded = guarded
        self.capacity = ConsumerCapacity(core.clock)
        self._stall = StallDetector()
        self._timeouts = 0
        """Number of times that the `ackTimeout` was exceeded since a consumer last settled a delivery in time."""
        self._has_dismissed_last = False
        """Whether the queue has no consumers because the last one was dismissed for exceeding the `ackTimeout`."""
        self._uncertain_below: Sequence[int] = ()

    def restore(self, *, crashed: bool, epoch: int) -> None:
        """When the queue starts, determine which messages may have had deliveries that a crash left unrecorded."""
        self._uncertain_below = restore_bounds(self._core.backing, crashed=crashed, epoch=epoch)
        self.reservations.unowned.restore(self._uncertain_below)
        if self._uncertain_below or epoch:
            self._core.request_lazy_commit()

    def record_handover(self, epoch: int) -> None:
        """Record in the queue's index that this primary has stopped delivering, before it hands over to a mirror.

        The next primary can then trust the delivery counts. No more deliveries may follow. Nothing is recorded for a
        queue that is empty or not durable.
        """
        core = self._core
        if core.spec.durable and (len(core.backing) or core.uncommitted or core.backing.unacked):
            self._guarded(lambda: core.backing.mark(HANDOVER_MARK, epoch))
            core.request_commit()

    # Ordering keys
    def apply_ordering_key(self, *, claimed: bool) -> None:
        """Start, change or stop ordering by key, as the queue's spec says.

        Call it again once `order` has finished a change.
        """
        core = self._core
        self._key_conflict = ordering_keys.find_conflict(core.spec, claimed=claimed)
        setting = "" if self._key_conflict else core.spec.ordering_key
        if setting and self.order is None:
            self.redelivery.advance_back(entirely=True)  # They would wait for messages that wait for them.
            self.order = KeyOrderedQueue(core.backing, core.clock, on_turn=self._serve_soon, on_growth=core.grew)
            self.order.is_full = self.limited
            core.backing = self.order
            self.consumers.share_keys(True)
            self._keys = KeyScheduler(core, self.order, self.consumers)
        if self.order is None:
            return
        self.order.change(setting)
        if self.order.is_off:
            core.backing = self.order.inner
            self.order = self._keys = None
            self.consumers.share_keys(False)
        for consumer in self.consumers.all() if setting else ():
            if consumer.no_ack:
                self._dismiss(consumer, ordering_keys.refusal(core.spec, ordering_keys.NO_ACK))

    def check_unordered(self, problem: str) -> None:
        """Raise `FailedPreconditionError` with this reason if the queue orders its messages by a key."""
        if self.order is not None and self._core.spec.ordering_key:
            raise ordering_keys.refusal(self._core.spec, problem)

    def end_turns(self, span: Span) -> None:
        """Let later messages with the same ordering keys as these messages be delivered.

        Call it for messages that were taken from the queue and will never be delivered again.
        """
        if self.order is not None:
            self.order.end_turns([span])

    def serve_settled(self) -> None:
        """Deliver more messages after consumers have settled some.

        With an ordering key this is deferred, so that all keys unblocked in one event loop pass are dispatched
        together.
        """
        if self._keys is None:
            self.serve()
        else:
            self._serve_soon()

    def _serve_soon(self) -> None:
        """Schedule a dispatch of messages on the event loop, unless one is already scheduled.

        It is needed if an ordering key is unblocked by an operation that does not dispatch, such as dead-lettering.
        """
        if not self._serves_soon:
            self._serves_soon = True
            asyncio.get_running_loop().call_soon(self._guarded, self._serve_if_due)

    def _serve_if_due(self) -> None:
        self._serves_soon = False
        self.serve()

    @property
    def deliverable(self) -> int:
        """The number of ready messages, except those known to wait for an earlier one with their ordering key."""
        return len(self._core.backing) if self.order is None else self.order.deliverable

    @property
    def waiting_for_key(self) -> int:
        """The number of ready messages that are known to wait for an earlier one with their ordering key."""
        return 0 if self.order is None else self.order.waiting

    @property
    def blocked_key_seconds(self) -> float:
        """The longest time in seconds that a message has been blocking later messages with the same ordering key."""
        return 0.0 if self.order is None else self.order.longest_wait_seconds

    def blocked_keys(self) -> list[pb.BlockedKey]:
        """Return the ordering keys that have held up their messages longest."""
        if self.order is None:
            return []
        consumers = [*self.consumers.all(), *self.holders, *self.reservations.absent]
        return list_blocked_keys(self.order, consumers, self.redelivery.delayed_spans(), self._core.clock.monotonic())

    # Delivery
    def _is_delivering(self) -> bool:
        return bool(self.consumers) and not (self.limited or self._core.spec.pause) and self.deliverable > 0

    def attach(self, consumer: Consumer) -> None:
        """Add a consumer to the queue.

        It gets messages once `want` is called for it. Raises `FailedPreconditionError` on a conflict over exclusive
        access, or if a `no_ack` consumer joins a queue with an ordering key.
        """
        if consumer.no_ack:
            self.check_unordered(ordering_keys.NO_ACK)
        self.consumers.add(consumer)
        self._has_dismissed_last = False
        consumer.can_run_alone |= not self._core.spec.has_rabbitmq_rules
        consumer.can_run_alone &= not (consumer.no_ack or consumer.forwarding)
        consumer.uncertain_below = self._uncertain_below
        self.consumers.expect(consumer, self._core.clock.monotonic())
        self.redelivery.offer_oversized(consumer.receive_limit)
        if consumer.needs_order:
            self.redelivery.advance_back(entirely=True)

    def attach_worker(self, consumer: Consumer, start: pb.WorkerStart, incarnation: str) -> None:
        """Add a worker: a consumer whose deliveries are kept for it while it reconnects.

        It replaces the worker's earlier stream.
        """
        replaced = self.reservations.find_replaced(start)
        if earlier := self.reservations.streams.get(start.id):
            consumer.has_late_handlers = earlier.consumer.has_late_handlers
        if replaced:
            self.consumers.remove(replaced)  # The queue does not become unused.
            self._remove(replaced, None, is_broken=True)
            replaced.fail(UnavailableError("the worker has opened another stream", reason="STREAM_REPLACED"))
        consumer.ends_late_jobs = start.ends_late_jobs
        self.attach(consumer)
        self.reservations.resume(consumer, start, incarnation, chain(self.consumers.all(), self.holders))
        self.serve()

    def _note_resumed(self, job: NamedJob, message: Run) -> None:
        """Resume the `ackTimeout` clock for a message that a consumer has got back after reconnecting.

        The time that the consumer (a worker) had already spent on the message still counts.
        """
        core = self._core
        consumer = job.stream.consumer
        if consumer.outstanding.count > 1:
            self._note_prefetched(consumer, core.backing.held([message.span]))
        core.request_lazy_commit()
        since = min(job.busy_since, core.clock.monotonic())
        if consumer.left:
            job.stream.busy_since = min(job.stream.busy_since, since)
        elif since < self._oldest.get(consumer, inf):
            self._oldest[consumer] = since
            self._oldest = OrderedDict(sorted(self._oldest.items(), key=itemgetter(1)))
            core.wake()

    def _note_prefetched(self, consumer: Consumer, runs: Sequence[Run]) -> None:
        # After a start, only the count tells which of two workers has had a key's message last.
        self.redelivery.prefetched(runs, is_exact=bool(consumer.worker_id and self._keys))

    def demand(self, count: int, size_bytes: int, *, bounded: bool = False) -> int:
        """Estimate how many messages the consumers are about to take.

        `count` and `size_bytes` describe the available messages, and the result may exceed `count`. Unless `bounded` is
        set, the estimate ignores the adaptive delivery limits that spread ordering keys over consumers. The queue
        suspends those limits when it would otherwise lose messages.
        """
        if self._core.spec.pause or (self.limited and self._is_mostly_delayed):
            return 0
        # A size limit may be exceeded by one batch of each consumer only.
        message_bytes = 1 if self._core.spec.max_bytes is None else max(1, size_bytes // max(count, 1))
        demand = self.consumers.demand(count, self._core.clock.monotonic(), message_bytes)
        if self._keys and demand < count and not bounded:
            demand += self._keys.withheld
        if demand and self.waiting_for_key and has_limit(self._core.spec):
            demand = min(demand, self.deliverable)  # New messages may have to wait too, and would pass the limit.
        if demand:
            self._review_later()
        return demand

    def _review_later(self) -> None:
        if self._review_at is None:
            self._review_at = self._core.clock.monotonic() + SENDING_SECONDS
            self._core.wake()

    def want(self, consumer: Consumer) -> None:
        """Mark a consumer as ready for its next batch, and dispatch."""
        self.consumers.want(consumer)
        self.serve()

    def limit(self, limited: bool) -> None:
        """Start or stop limiting deliveries.

        They are limited while unacknowledged or delayed messages use too much memory.
        """
        self.limited = limited
        if self.order is not None:
            self.order.is_full = limited
        if limited:  # They take memory, and their turn depends on deliveries, which may now stop.
            self.redelivery.advance_back(entirely=True)
        for consumer in self.consumers.all():
            consumer.wake()

    @property
    def problem(self) -> str:
        """A warning about what hinders the queue's deliveries, with the remedy; empty if nothing does.

        Examples are a lack of memory, and messages that are too large for a consumer.
        """
        if self._key_conflict:
            return f"the ordering key {self._core.spec.ordering_key!r} is not in effect, because {self._key_conflict}"
        if not self.limited:
            return self.redelivery.oversized.problem
        remedy = "or raise spec.memory.limit of the Store"
        if self._is_mostly_blocked_by_keys:
            if self.blocked_key_seconds < STUCK_SECONDS:
                return self.redelivery.oversized.problem
            waiting = "messages wait for their ordering keys and fill the queue's memory, so other keys may wait too"
            return (
                f"{self.waiting_for_key} {waiting}: fix the stuck key that `forebay store queue` lists first, {remedy}"
            )
        if self._is_mostly_delayed:
            waiting = "messages wait for their redelivery delay, so no others are delivered"
            return f"{self.redelivery.delayed} {waiting}: fix their cause, {remedy}"
        unacked = "messages are held, so each consumer gets one at a time"
        return f"{self._core.backing.unacked} {unacked}: lower the consumers' prefetch, {remedy}"

    @property
    def stall(self) -> str:
        """Why the queue makes no progress, with the remedy; empty unless it is stalled."""
        if self._core.spec.pause:
            return ""
        if self._timeouts >= (1 if self._has_dismissed_last else REPEATED_FAILURES) and self.deliverable:
            return STUCK
        problem = self._stall.problem and self._stall.problem_at(self._finished)
        return self.problem if problem and self.limited else problem

    @property
    def may_hang(self) -> bool:
        """Whether the consumers may be stuck, because they hold a message for long, or finish none of a backlog.

        It is False if `stall` already reports a problem, or if the queue has an `ackTimeout` to catch stuck consumers.
        """
        return self._stall.may_hang(self._finished) and not (self.stall or self._core.spec.ack_timeout_ms)

    @property
    def _finished(self) -> int:
        counters = self._core.counters
        return counters.acked + counters.rejected + counters.delivery_limited

    def check_progress(self) -> None:
        """Take a sample of the queue's progress, to detect whether its deliveries have stalled.

        Call it every `stall.SAMPLE_SECONDS`. The property `stall` has the result.
        """
        core = self._core
        if core.spec.internal or core.spec.pause or not (self.deliverable or self._oldest):
            self._stall.clear()
            if self.consumers:
                self._timeouts = 0
            return
        now = core.clock.monotonic()
        busy_since = next(iter(self._oldest.values()), None)
        if busy_since is None and any(map(_may_be_busy, self.consumers.all())):
            busy_since = now
        sample = Sample(now, self._finished, self.redelivery.failures, bool(self.consumers), busy_since, core.messages)
        self._stall.observe(sample)

    @property
    def _is_mostly_blocked_by_keys(self) -> bool:
        """Whether the messages that wait for their ordering key use far more memory than the unacknowledged ones."""
        order = self.order
        return order is not None and order.waiting_bytes > KEY_BACKLOG_FACTOR * RUN_OVERHEAD * order.unacked

    @property
    def _is_mostly_delayed(self) -> bool:
        """Whether messages in a redelivery delay make up most of the queue's unacknowledged messages.

        If so, a newly delivered message might also fail and be delayed, which would use more memory.
        """
        core = self._core
        # Messages that wait for their key count by their memory, because only deliveries can free that.
        in_lines = 0 if self.order is None else self.order.waiting_bytes // RUN_OVERHEAD
        return 2 * self.redelivery.delayed > core.backing.unacked - core.dead_lettering + in_lines

    def serve(self, *, has_turn: bool = False) -> int:
        """Send ready messages to the waiting consumers, and return an upper bound on the messages left.

        All queues share a memory budget for deliveries, and wait in line when it is used up. `has_turn` says that this
        queue's wait has just ended, so it may send one batch without checking the budget.
        """
        if self.reservations.awaited and self.leads:
            self.reservations.search(self.order)
        if self.reservations.expiring and (taker := self.consumers.next()):
            self.reservations.yield_expiring(taker, is_alone=len(self.consumers) == 1)
        held_up: list[Consumer] = []
        is_able, ready = self._serve_in_turns(held_up, has_turn=has_turn)
        for consumer in held_up:
            self.consumers.want(consumer)
        if self.capacity.available is not is_able:
            self.capacity.record(is_able)
        if self._keys:
            self._keys.after_serving(is_waiting=not is_able and self.deliverable > 0)
        return ready if self.order is None else len(self._core.backing)

    def _serve_in_turns(self, held_up: list[Consumer], *, has_turn: bool) -> tuple[bool, int]:
        """Give batches of messages to the waiting consumers round-robin, until messages or consumers run out.

        Return two values: whether a consumer could take more, and the most messages that may still be deliverable. A
        consumer is skipped and added to `held_up` if it must wait for a disconnected consumer, or for an isolation.
        """
        core = self._core
        consumers = self.consumers
        backing = core.backing
        order = self.order
        keys = self._keys
        reservations = self.reservations
        isolation = self.redelivery.isolation
        ready = len(backing) if order is None else order.deliverable
        turns = 0  # Left in this round, in which the consumers of one priority get equal parts.
        while (consumer := (keys or consumers).next()) and (ready or reservations.unowned.held or isolation.waiting):
            may_wait = self._followers or self.limited or core.spec.pause or consumer.priority < consumers.top_priority
            if may_wait and self._must_wait(consumer):
                break
            is_held_up = reservations.streams and reservations.holds_up(consumer, ready, is_alone=len(consumers) == 1)
            if not is_held_up and (isolation.suspects or isolation.waiting):
                is_held_up = self._waits_for_isolation(consumer)
                consumer.was_held_up |= is_held_up
                ready = self.deliverable
            if is_held_up:
                consumers.served(consumer)
                held_up.append(consumer)
                continue
            count = consumer.capacity if ready > 1 else 1
            if count > 1 and consumer.turns != SOLE_CONSUMER_TURNS:
                turns = turns or consumers.count_able(consumer.priority)
                count = min(count, keys.portion(consumer, ready, turns) if keys else ceil(ready / turns))
            turns = turns and turns - 1
            if self.limited and not (count := self._allowed_while_limited(consumer, count)):
                consumers.served(consumer)  # It asks again when it settles.
                continue
            if not (has_turn or core.deliveries.available):
                core.deliveries.wait(self, self._resume)
                break
            has_turn = False
            if not self._deliver(consumer, count):
                ready = max(ready, self.deliverable)  # It may have released messages that were held for workers.
                break
            ready = len(backing) if order is None else order.deliverable
        if ready and (backing.cooling or backing.cold):
            core.wake()
        return consumer is not None, ready

    def _waits_for_isolation(self, consumer: Consumer) -> bool:
        """Return whether a consumer is skipped because of suspects. If it can take a waiting one, requeue that."""
        isolation = self.redelivery.isolation
        if isolation.holds_up(consumer, len(self.consumers)):
            return True
        if isolation.waiting:
            isolation.offer(consumer)
        return bool(isolation.waiting) and not self.deliverable

    def _allowed_while_limited(self, consumer: Consumer, count: int) -> int:
        """Return how many of `count` messages a consumer may get while the queue is over its memory limit.

        Messages whose ordering keys have just been unblocked may be delivered. Each replaces the previous message with
        its key, so the number of unacknowledged messages does not grow.
        """
        if consumer.no_ack or self._is_mostly_blocked_by_keys:
            return count
        if self._due:
            return min(count, self._due)
        return 0 if consumer.outstanding.count else 1

    @property
    def _due(self) -> int:
        return 0 if self.order is None else self.order.due

    def _must_wait(self, consumer: Consumer) -> bool:
        """Return whether the queue must pause its deliveries instead of serving `consumer`, which is next.

        It must if its spec says so, if this pod may no longer be the primary, if a consumer with a higher priority is
        about to ask, or if delayed messages use too much memory. The last reason does not apply to a `no_ack` consumer,
        or while a message whose ordering key has been unblocked awaits delivery.
        """
        consumers = self.consumers
        if self._core.spec.pause or not self.leads:
            return True
        if consumer.priority < consumers.top_priority and consumers.is_outranked(
            consumer, self._core.clock.monotonic()
        ):
            self._review_later()
            return True
        return self.limited and not (consumer.no_ack or self._due) and self._is_mostly_delayed

    @property
    def leads(self) -> bool:
        """Whether this pod is sure that it is still the primary, and so may deliver messages.

        If it is not sure, deliveries resume automatically once it is.
        """
        return self._core.leads(self._resume)

    def pass_through(self, arrivals: Arrivals, size_bytes: int) -> bool:
        """Try to send new transient messages straight to a consumer, without enqueuing them.

        The queue must be empty. This succeeds only if it has a single consumer, which uses `no_ack` and can take all
        the messages. Returns whether they were sent.
        """
        core = self._core
        count = len(arrivals.ids)
        consumer = self.consumers.next()
        if not (consumer and consumer.no_ack and consumer.immediate and core.deliveries.available):
            return False
        if core.spec.pause or len(self.consumers) > 1 or (count > 1 and count > consumer.capacity):
            return False
        consumer.batch = arrivals.runs(_UNNUMBERED)
        core.counters.delivered += count
        core.counters.acked += count
        core.counters.auto_acked += count
        self._send(consumer, size_bytes)
        return True

    async def deliver_one(self, holder: Consumer) -> None:
        """Deliver the queue's first message to a client that polls, as with AMQP `basic.get`.

        Subscribed consumers are served first, so the client gets nothing if they take all messages.
        """
        core = self._core
        if holder.no_ack:
            self.check_unordered(ordering_keys.NO_ACK)
        self.holders[holder] = None
        holder.uncertain_below = self._uncertain_below
        self.redelivery.offer_oversized(holder.receive_limit)
        self.serve()
        await self._end_pause()
        has_unowned = bool(self.reservations.unowned.held)  # The waiting workers will not take those.
        while not (holder.batch or holder.left) and self._has_spare(ignores_demand=has_unowned):
            if not self.leads:
                await core.clock.sleep(DOUBT_POLL_SECONDS)  # Polling also notices that the client has left.
            elif not self._deliver(holder, 1):
                await core.backing.warm()
                await self._end_pause()
        if holder.batch and not holder.no_ack:
            self._core.counters.polled += 1
        self._core.wake()

    async def _end_pause(self) -> None:
        """Resume the queue's search for messages whose ordering key is not blocked, if that search has paused.

        Otherwise a client that polls for messages would find the queue empty.
        """
        if (order := self.order) is not None and order.is_paused:
            await asyncio.sleep(0)
            order.read_on()

    def _has_spare(self, *, ignores_demand: bool) -> bool:
        if self._core.spec.pause:
            return False
        self.reservations.unowned.release()
        ready = self.deliverable
        return ready > (0 if ignores_demand else self.demand(ready, self._core.backing.octets, bounded=True))

    def _deliver(self, consumer: Consumer, count: int) -> bool:
        """Fetch up to `count` messages from the queue for a consumer, and return whether any were fetched.

        Only messages that are in memory can be fetched.
        """
        core = self._core
        reservations = self.reservations
        if reservations.unowned.held and not consumer.worker_id:
            reservations.unowned.release()
        if core.may_expire:
            self.expire()
        if back := core.back.count:
            count = max(1, min(count, core.back.ahead(core.counters.delivered)))
        isolation = self.redelivery.isolation
        count = 1 if isolation.expects_suspect else count
        runs = core.backing.fetch(count, consumer.capacity_bytes, counted=not consumer.no_ack)
        if not runs:
            return False
        core.request_lazy_commit()
        if reservations.streams:
            runs = reservations.sift(runs, for_worker=bool(consumer.worker_id))
        fresh = self.redelivery.within_limit(runs)
        if consumer.backoff and self.redelivery.backoff.suspects and not core.spec.single_active_consumer:
            fresh = self.redelivery.without_suspects(fresh)
        fresh = isolation.sift(fresh, consumer)
        if fresh and consumer.no_ack and not fits(fresh[0].sizes[0], consumer.receive_limit):
            (message,) = fresh  # A large message is fetched alone.
            self._dismiss(consumer, exceeds_receive_limit(message.size_bytes + ENVELOPE_BYTES, consumer.receive_limit))
            self.pass_over(message, in_order=consumer.exclusive)
        elif fresh:
            self._assign(consumer, fresh)
        if back:
            self.redelivery.advance_back()
        return True

    def pass_over(self, message: Run, *, in_order: bool = False) -> None:
        """Return a message to the queue because it is too large for its consumer to receive.

        The message is normally delayed, so that later messages overtake it. It stays at the front if `in_order` is set,
        if the queue has a single active consumer, or if the next consumer is able to receive it.
        """
        following = self.consumers.next()
        if following and fits(message.size_bytes, following.receive_limit):
            self.redelivery.too_large(message, hold_back=False)
            self.redelivery.offer_oversized(following.receive_limit)
        else:
            self.redelivery.too_large(message, hold_back=not (in_order or self._core.spec.single_active_consumer))

    def _assign(self, consumer: Consumer, runs: Sequence[Run]) -> None:
        core = self._core
        counters = core.counters
        if core.spec.delivery_limit and not consumer.no_ack:
            is_blameless = consumer.outstanding.count or consumer.forwarding
            self._note_prefetched(consumer, runs if is_blameless else [runs[0].part(1, len(runs[0])), *runs[1:]])
        if not (consumer.outstanding.count or consumer.no_ack):
            self._oldest[consumer] = core.clock.monotonic()
            consumer.was_held_up = False
        if self._keys:
            self._keys.note_delivery(consumer, total(runs))
            if self._uncertain_below or core.spec.delivery_limit == 1:
                self.reservations.note_repeated(runs)
        count = size = 0
        for run in runs:
            consumer.assign(run)
            count += len(run.ids)
            size += run.size_bytes
            if run.deliveries:
                counters.redelivered += len(run) - run.deliveries.count(0)
        counters.delivered += count
        if core.traces:
            core.trace(Action(pb.TRACE_KIND_DELIVERED, consumer.name or consumer.peer), runs)
            core.trace(Action(pb.TRACE_KIND_ACKED, consumer.name or consumer.peer), runs if consumer.no_ack else ())
        if consumer.no_ack:
            counters.acked += count
            counters.auto_acked += count
            core.ack(consumer.outstanding.take_all())
        else:
            core.grew(MESSAGE_OVERHEAD * count + RUN_OVERHEAD * len(runs))
        # After a crash, only this delivery's count would keep the former owner from taking the job back.
        self._send(consumer, size, after_commit=bool(consumer.worker_id) and self.reservations.has_former_owner(runs))

    def _send(self, consumer: Consumer, size_bytes: int, *, after_commit: bool = False) -> None:
        """Send the batch that has been assigned to a consumer, synchronously if possible.

        Otherwise the consumer is woken, after a commit if necessary. It then sends the batch and asks for the next one.
        """
        if consumer.immediate and not after_commit and consumer.send_now(size_bytes):
            self.consumers.rotate(consumer)
            return
        core = self._core
        self.consumers.served(consumer)
        if consumer.active:
            self.consumers.expect(consumer, core.clock.monotonic())
        core.deliveries.hold(consumer, size_bytes)
        if after_commit or (consumer.no_ack and consumer.awaits_commits):
            consumer.is_batch_pending = True
            core.wait(BatchWaiter(consumer))
        else:
            consumer.wake()

    def allows_expiry(self) -> bool:
        """Return whether messages may expire now.

        A replaced primary must keep its messages, because its successor may need them for a repair. A primary that is
        only in doubt wakes the queue once it leads again.
        """
        return not self._core.defers_expiry and self._core.leads(self._core.wake)

    def expire(self) -> None:
        """Dead-letter or remove the expired messages whose metadata is in memory."""
        core = self._core
        if (next_expiry := core.backing.next_expiry()) and next_expiry <= (now := core.now_ms) and self.allows_expiry():
            runs = core.backing.expire(now)
            core.counters.expired += total(runs)
            self._dead_letters.discard(runs, deaths.EXPIRED)
            if 0 < core.backing.next_expiry() <= now and not self._dead_letters.busy:
                core.wake()

    # Settlement
    def settle(
        self,
        consumer: Consumer,
        numbers: range,
        disposition: int,
        delay_ms: int = 0,
        already_counted: bool = False,
        timed_out: bool = False,
        error: str = "",
    ) -> None:
        """Acknowledge, reject or requeue a range of a consumer's deliveries.

        Call `serve` after the last such call for a client request. Raises `UnknownDeliveryError`, and changes nothing,
        if any of the deliveries is not outstanding.
        """
        core = self._core
        spans = consumer.outstanding.take(numbers.start, len(numbers))
        consumer.recent_count += len(numbers)
        if numbers.start < consumer.outstanding.oldest:
            self._end_oldest(consumer)
        if self._keys:
            self._keys.note_settlement(consumer, numbers)
        self.consumers.refresh(consumer)
        self._note_outcome(consumer, spans, len(numbers), disposition, error, timed_out=timed_out)
        if consumer.unreported is not None and disposition == pb.DISPOSITION_ACK:
            core.counters.acked += len(numbers)
            core.ack(spans)
            self._report_later(consumer, consumer.unreported, numbers)
            return
        consumer.unsettled += consumer.awaits_commits
        waiter = SettlementWaiter(consumer, numbers) if consumer.awaits_commits else None
        if disposition == pb.DISPOSITION_REJECT:
            core.counters.rejected += len(numbers)
            self._dead_letters.discard(core.backing.held(spans), deaths.REJECTED, waiter, by_amqp=consumer.is_amqp)
        elif disposition == pb.DISPOSITION_RELEASE or (disposition == RETURN and core.spec.delivery_limit == 1):
            self.redelivery.unseen(spans)
            self._report(waiter)
        elif disposition in (pb.DISPOSITION_REQUEUE, RETURN):
            # A returned first delivery is counted, so that the next one shows as a redelivery, but uses no attempt.
            self.redelivery.excuse(spans if disposition == RETURN else ())
            self.redelivery.discount(spans if already_counted or disposition == RETURN else ())
            self._requeue(consumer, spans, delay_ms, waiter)
        elif move := self._moves.all.current:
            core.counters.acked += len(numbers)
            self._moves.remove(move, spans, lambda: self._report(waiter))
        else:
            core.counters.acked += len(numbers)
            core.ack(spans)
            if waiter:
                core.wait_lazily(waiter)

    def _record_error(self, consumer: Consumer, spans: Sequence[Span], error: str) -> None:
        self._core.errors.record(spans, error, consumer.name or consumer.peer)
        self._core.request_lazy_commit()

    def _record_worker_end(self, consumer: Consumer, spans: Sequence[Span]) -> None:
        """If the consumer is a worker, which could not report why these jobs have failed, record the reason for it."""
        if consumer.worker_id:
            self._record_error(consumer, spans, JOB_TIMED_OUT if consumer.has_timed_out else WORKER_ENDED)

    def _trace(self, kind: pb.TraceKind, consumer: Consumer, spans: Sequence[Span], error: str = "") -> None:
        self._core.trace(Action(kind, consumer.name or consumer.peer, error), self._core.backing.held(spans))

    def busy_seconds(self, consumer: Consumer) -> float:
        """Return for how long a consumer's oldest unsettled delivery has been its oldest, or 0 if it has none."""
        now = self._core.clock.monotonic()
        return now - self._oldest.get(consumer, now)

    def _end_oldest(self, consumer: Consumer) -> None:
        """Note that a consumer has settled its oldest delivery, which starts the timeout of the next."""
        now = self._core.clock.monotonic()
        consumer.recent_seconds += now - self._oldest.pop(consumer, now)
        if consumer.recent_count > RECENT_MESSAGES:
            consumer.recent_count /= 2
            consumer.recent_seconds /= 2
        if consumer.outstanding.count:
            self._oldest[consumer] = now
            consumer.was_held_up = False

    def _restart_timeout(self, consumer: Consumer) -> None:
        self._oldest[consumer] = self._core.clock.monotonic()
        self._oldest.move_to_end(consumer)
        consumer.was_held_up = False

    def _note_outcome(
        self, consumer: Consumer, spans: Sequence[Span], count: int, disposition: int, error: str, *, timed_out: bool
    ) -> None:
        if self._core.traces:
            self._trace(_TRACE_KINDS[disposition], consumer, spans, error or (JOB_TIMED_OUT if timed_out else ""))
        if disposition == pb.DISPOSITION_ACK:
            consumer.acked += count
        elif disposition != pb.DISPOSITION_RELEASE:
            consumer.failed += count
            if error or timed_out:
                self._record_error(consumer, spans, error or JOB_TIMED_OUT)
        if timed_out and disposition == pb.DISPOSITION_REQUEUE:
            consumer.has_late_handlers = True
            self._note_timeout(consumer, spans[0])
        elif disposition != pb.DISPOSITION_RELEASE:
            self._timeouts = 0
            isolation = self.redelivery.isolation
            if isolation.suspects or isolation.excused:
                isolation.clear(spans, are_leaving=disposition not in (pb.DISPOSITION_REQUEUE, RETURN))

    def _requeue(
        self, consumer: Consumer, spans: Sequence[Span], delay_ms: int, waiter: SettlementWaiter | None
    ) -> None:
        if consumer.forwarding and not delay_ms:
            self.redelivery.unseen(spans)
            self._report(waiter)
        elif delay_ms := delay_ms or self._core.spec.requeue_delay_ms:
            self.redelivery.postpone(spans, delay_ms, lambda: self._guarded(lambda: self._report(waiter)))
        else:
            self.redelivery.failed(spans, backoff=consumer.backoff, front=self._front_redeliveries(consumer))
            self._report(waiter)

    def _front_redeliveries(self, consumer: Consumer) -> float:
        """Return how many times this consumer's failed messages are requeued at the front rather than the back."""
        return inf if self.limited or consumer.needs_order else self._core.spec.front_redeliveries

    def _report_later(self, consumer: Consumer, unreported: list[range], numbers: range) -> None:
        if unreported and unreported[-1].stop == numbers.start:
            numbers = range(unreported.pop().start, numbers.stop)
        unreported.append(numbers)
        if len(unreported) > MAX_UNREPORTED:
            self.report_acknowledgements(consumer)

    def report_acknowledgements(self, consumer: Consumer) -> None:
        """After the next commit, report the acknowledgements so far of a consumer that turned automatic reports off."""
        if unreported := consumer.unreported:
            consumer.unreported = []
            consumer.unsettled += len(unreported)
            for numbers in unreported:
                self._report(SettlementWaiter(consumer, numbers))

    def _report(self, waiter: SettlementWaiter | None) -> None:
        if waiter:
            self._core.wait_lazily(waiter)

    def cancel(self, consumer: Consumer) -> None:
        """Stop delivering to a consumer.

        It keeps its unacknowledged messages, and may still acknowledge, reject or requeue them until it leaves.
        """
        self._unlist(consumer)
        self.holders[consumer] = None
        self.serve()

    def _unlist(self, consumer: Consumer) -> None:
        self.redelivery.isolation.forget(consumer)
        before = len(self.consumers)
        self.consumers.remove(consumer)
        if before and not len(self.consumers):
            self._on_unused()

    def leave(self, consumer: Consumer, last_seen: int | None = None) -> None:
        """Remove a consumer, and requeue its unsettled deliveries.

        `last_seen` is the number of the last delivery that the application saw, or None if that is unknown. With None,
        the deliveries of a consumer that may reconnect (a worker) are reserved for it instead.
        """
        if not consumer.left:
            self.report_acknowledgements(consumer)
            self._remove(consumer, last_seen, is_broken=last_seen is None)
            self.serve()

    def dismiss_all(self, error: ServiceError) -> None:
        """End every consumer with an error, without counting its deliveries as failed."""
        for consumer in [*self.consumers.all(), *self.holders]:
            self.redelivery.uncertain(consumer.outstanding.take_all())
            self._dismiss(consumer, error)
        for consumer in self.reservations.absent:
            self.redelivery.uncertain(consumer.outstanding.take_all())
        self.reservations.expire(inf)

    def _dismiss(self, consumer: Consumer, error: ServiceError) -> None:
        self._remove(consumer, None)
        consumer.fail(error)

    def _remove(self, consumer: Consumer, last_seen: int | None, *, is_broken: bool = False) -> None:
        outstanding, redelivery = consumer.outstanding, self.redelivery
        self._unlist(consumer)
        self.holders.pop(consumer, None)
        busy_since = self._oldest.pop(consumer, inf)
        consumer.left = True
        if self._core.traces:
            self._trace(pb.TRACE_KIND_ABANDONED, consumer, list(outstanding.spans))
        # The batch of a `no_ack` consumer has left the queue, so it is still sent if the stream lasts.
        if consumer.batch and not consumer.no_ack:
            redelivery.unseen(outstanding.take_from(consumer.batch_first))
            consumer.batch = []
        if last_seen is not None:
            redelivery.unseen(outstanding.take_from(last_seen + 1))
        if consumer.ends_late_jobs or not consumer.has_timed_out:  # Otherwise the oldest delivery is known to be late.
            consumer.ended_with = outstanding.count + consumer.has_late_handlers
        if consumer.worker_id and not is_broken:
            self.reservations.forget(consumer)
        if consumer.worker_id and is_broken:
            self.reservations.reserve(consumer, busy_since, was_alone=not self.consumers)
        elif consumer.forwarding:
            redelivery.uncertain(outstanding.take_all())
        elif last_seen is not None:
            self._record_worker_end(consumer, spans := outstanding.take_all())
            redelivery.failed(spans, backoff=consumer.backoff, ended=True)
        elif outstanding.count:
            self._take_back(consumer, outstanding.take_all(), not consumer.resuming)
        self._core.wake()

    def _take_back(self, consumer: Consumer, spans: Sequence[Span], is_blamed: bool) -> None:
        """Requeue the deliveries of a consumer that disconnected without reporting which of them it saw.

        If `is_blamed` is set, the oldest delivery counts as a failed attempt, or all are isolated. That does not apply
        if a message was too large for the consumer to receive.
        """
        held = self._core.backing.held(spans)
        limit = consumer.receive_limit
        spec = self._core.spec
        is_unclear = is_blamed and consumer.ended_with > 1 and consumer.can_run_alone and spec.delivery_limit
        if is_unclear and all(fits(max(run.sizes), limit) for run in held):
            # A job that blocks its whole worker shows only at the timeout.
            self.redelivery.suspected(
                spans, spec.ack_timeout_ms / 1000 + 2 * REPORT_SECONDS if consumer.has_timed_out else 0.0
            )
            return
        # Applications take deliveries in order, so it is the oldest, unless one has broken the stream.
        suspect = next((run for run in held if not fits(max(run.sizes), limit)), held[0])
        at = next((at for at, size in enumerate(suspect.sizes) if not fits(size, limit)), 0)
        blamed = suspect.part(at, at + 1)
        level, first, count = suspect.span
        around = Span(level, first, at), Span(level, first + at + 1, count - at - 1)
        others = [run.span for run in held if run is not suspect]
        others += (span for span in around if span.count)
        if consumer.has_timed_out and consumer.can_run_alone:
            self.redelivery.excuse(others)
        self.redelivery.uncertain(others)
        if not fits(blamed.size_bytes, limit):
            self.pass_over(blamed, in_order=consumer.exclusive)
        elif not is_blamed:
            self.redelivery.uncertain([blamed.span])
        else:
            if consumer.can_run_alone and consumer.ended_with:
                self.redelivery.isolation.renew(blamed.span)
            # With a lifted limit, RabbitMQ sends only those messages to the back that a consumer requeues.
            stays_in_front = consumer.backoff or self._core.spec.lifts_delivery_limit
            front = inf if stays_in_front else self._front_redeliveries(consumer)
            self._record_worker_end(consumer, [blamed.span])
            self.redelivery.failed([blamed.span], backoff=consumer.backoff, ended=True, front=front)

    # Timers
    def run_timers(self) -> None:
        """Handle the delivery deadlines that have passed.

        Disconnect the consumers that exceeded the acknowledgement timeout, and requeue the messages whose redelivery
        delay is over.
        """
        core = self._core
        late = self._review_at is not None and self._review_at <= core.clock.monotonic()
        if late:
            self._review_at = None
        if self._keys and (at := self._keys.review_at) is not None and at <= core.clock.monotonic():
            late = True
            self._keys.review()
        now = core.clock.monotonic()
        while (timeout := self._next_timeout()) and (consumer := timeout[1]) and timeout[0] <= now:
            if consumer.forwarding:
                self._restart_timeout(consumer)
                continue
            late = True
            if consumer.was_held_up and not consumer.ends_late_jobs:
                self.redelivery.isolation.end()
                self._restart_timeout(consumer)
                continue
            consumer.resuming = False
            consumer.has_timed_out = True
            self._note_timeout(consumer, consumer.outstanding.spans[0])
            problem = (
                f"delivery {consumer.outstanding.oldest} was not settled within {core.spec.ack_timeout_ms / 1000:g} s: "
                f"settle sooner, or raise spec.ackTimeout of queue {core.spec.name}"
            )
            self._dismiss(consumer, UnavailableError(problem, reason="ACK_TIMEOUT"))
            self._has_dismissed_last = not self.consumers
        late |= self.reservations.expire(core.clock.monotonic())
        if self.redelivery.release(core.clock.monotonic()) or late:
            self.serve()

    def _note_timeout(self, consumer: Consumer, span: Span) -> None:
        """Count and log that the first message in `span`, which is still unacknowledged, has exceeded `ackTimeout`."""
        core = self._core
        core.counters.timed_out += 1
        self._timeouts += 1
        (message,) = core.backing.held([span._replace(count=1)])
        log.warning(
            "acknowledgement timed out",
            queue=core.spec.name,
            position=core.backing.position(span),
            message_id=pb.Message.FromString(message.contents[0]).message_id if message.contents else None,
            consumer=consumer.name,
            peer=consumer.peer,
        )

    def due_in(self) -> float | None:
        """Return the seconds until `run_timers` should be called, or None if it need not."""
        reviews = (self._review_at, self._keys.review_at if self._keys else None, self.reservations.due_at)
        now = self._core.clock.monotonic()
        timeout = self._next_timeout()
        times = (
            self.redelivery.due_in(),
            timeout[0] - now if timeout else None,
            *(at - now for at in reviews if at is not None),
        )
        return min((seconds for seconds in times if seconds is not None), default=None)

    def _next_timeout(self) -> tuple[float, Consumer | None] | None:
        """Return the earliest monotonic time at which a consumer could exceed `ackTimeout`, and that consumer.

        The time is at most the full timeout away, and may have no consumer. A timer is thus already running when the
        next delivery is made. The result is None if no timer is needed.
        """
        timeout = self._core.spec.ack_timeout_ms / 1000
        if not (timeout and (len(self.consumers) or self.holders)):
            return None
        now = self._core.clock.monotonic()
        earliest: tuple[float, Consumer | None] = now + timeout, None
        for consumer, since in self._oldest.items():
            is_reporting = consumer.ends_late_jobs and since + timeout <= now
            if (at := since + timeout + REPORT_SECONDS * is_reporting) < earliest[0]:
                earliest = at, consumer
            if not is_reporting:
                break
        return earliest


def _may_be_busy(consumer: Consumer) -> bool:
    """Return whether a consumer may be busy although it has no unsettled delivery from this queue.

    A `no_ack` consumer may be busy once it has received any message. A consumer with a shared prefetch limit may be
    busy with deliveries from other queues.
    """
    if consumer.no_ack:
        return consumer.batch_first > 0
    return bool(consumer.shared and consumer.shared.limit and consumer.shared.used)
