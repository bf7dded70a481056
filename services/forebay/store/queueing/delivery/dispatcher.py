"""Dispatches a queue's messages to its consumers and applies their settlements.

An acknowledged message leaves the queue, a rejected one becomes a dead letter, and `Redelivery` takes back a requeued
one. When a consumer ends, this module decides which of its deliveries have failed:

- A batch that was not sent, and anything after the consumer's `last_seen`, was never seen. The rest has failed.
- Without `last_seen`, only the oldest has failed, since applications take deliveries in order. A message that crashes
  its consumers therefore reaches the delivery limit alone.
- The oldest is spared if a message exceeds the client's receive limit: that one has broken the stream, and is passed
  over. It is also spared if the consumer is resuming jobs, whose runs have been counted.
- None has failed if the consumer only forwards messages, or if the Store itself dismisses all consumers.

A consumer that exceeds the `ackTimeout` is ended in the same way. One that forwards is exempt, because it waits for
its destination. If a worker's stream breaks, all of this waits until its reservation ends; see `reservations.py`.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import chain
from math import ceil, inf
from operator import itemgetter

import structlog

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import ServiceError, UnavailableError
from forebay.runtime.grpc.response_size import exceeds_receive_limit
from forebay.store.backing.arrivals import Arrivals
from forebay.store.backing.run import Run, Span, total
from forebay.store.queueing.commit.group_committer import Followers
from forebay.store.queueing.dead_letters import deaths
from forebay.store.queueing.dead_letters.publisher import DeadLetterPublisher
from forebay.store.queueing.delivery import ordering_keys
from forebay.store.queueing.delivery.blocked_keys import STUCK_SECONDS, list_blocked_keys
from forebay.store.queueing.delivery.consumers import (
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
from forebay.store.queueing.delivery.stall import Sample, StallDetector
from forebay.store.queueing.delivery.uncertainty import HANDOVER_MARK, restore_bounds
from forebay.store.queueing.limits import has_limit
from forebay.store.queueing.queue_core import MESSAGE_OVERHEAD, RUN_OVERHEAD, QueueCore
from forebay.store.queueing.queue_moves import QueueMoves

log = structlog.stdlib.get_logger(__name__)

MAX_UNREPORTED = 256
"""Separate ranges of acknowledgements that a quiet consumer may gather before they are reported unasked."""
LINES_FACTOR = 4
"""A limited queue keeps delivering while its waiting messages take this many times the memory of its held ones."""
_UNNUMBERED = 1 << 62
"""The sequence number of messages that never enter the queue, above that of all others."""


@dataclass(slots=True)
class SettlementWaiter:
    """A settlement that is waiting for its commit."""

    consumer: Consumer
    numbers: range
    deferred: bool = False

    def defer(self) -> None:
        """See `Rejection`. The consumer's stream may now end without waiting for it."""
        if not self.deferred:
            self.deferred = True
            self.consumer.unsettled -= 1
            self.consumer.deferred.append(self.numbers)
            self.consumer.wake()

    def committed(self) -> None:
        """See `Waiter`."""
        self.consumer.unsettled += self.deferred
        self.consumer.record_settled(self.numbers)

    def failed(self, reason: str) -> None:
        """See `CommitWaiter`. The consumer is notified of the crash separately."""


@dataclass(slots=True)
class BatchWaiter:
    """Releases a consumer's batch once every replica knows of its delivery, which with `no_ack` is a removal."""

    consumer: Consumer

    def committed(self) -> None:
        """See `CommitWaiter`."""
        self.consumer.is_batch_pending = False
        self.consumer.wake()

    def failed(self, reason: str) -> None:
        """See `CommitWaiter`. The messages may return when the queue restarts, so they are not sent."""
        self.consumer.batch = []
        self.committed()


class DeliveryDispatcher:
    """The consumer side of one queue.

    `returned` is called after messages are requeued. `guarded` runs callbacks so that an error crashes only this queue.
    With `followers`, nothing is delivered while another pod may have taken over, and have finished the messages.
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
        """`on_unused` is called when the last consumer has gone."""
        self._followers = followers
        self._core = core
        self._dead_letters = dead_letters
        self._moves = moves
        self._resume = lambda: guarded(lambda: self.serve(has_turn=True))
        self._oldest: OrderedDict[Consumer, float] = OrderedDict()
        """For each consumer with unsettled deliveries, the time at which its oldest became the oldest. Ascending."""
        self._review_at: float | None = None
        """When to dispatch and trim again, since messages wait for a consumer that may never ask for them."""
        self.limited = False
        """Whether the queue holds more messages than its share of memory allows."""
        preempts = core.spec.rules.preempts_active_consumer
        self.consumers = ConsumerSet(single=core.spec.single_active_consumer, preempts=preempts)
        self.redelivery = Redelivery(core, dead_letters, returned, self._is_delivering)
        self.reservations = Reservations(core, self._take_back, self._note_resumed)
        self.order: KeyOrderedQueue | None = None
        """The backing queue, while there is an ordering key."""
        self._keys: KeyScheduler | None = None
        """Exists together with `order`."""
        self._key_conflict = ""
        self._serves_soon = False
        self.holders: dict[Consumer, None] = {}
        """Consumers that get no more batches, but may still settle what they have."""
        self._on_unused = on_unused
        self._guarded = guarded
        self.capacity = ConsumerCapacity(core.clock)
        self._stall = StallDetector()
        self._uncertain_below: Sequence[int] = ()

    def restore(self, *, crashed: bool, epoch: int) -> None:
        """Determine which messages may have been delivered before the queue started."""
        self._uncertain_below = restore_bounds(self._core.backing, crashed=crashed, epoch=epoch)
        self.reservations.unowned.restore(self._uncertain_below)
        if self._uncertain_below or epoch:
            self._core.request_lazy_commit()

    def record_handover(self, epoch: int) -> None:
        """Tell the next primary that all deliveries are on record. No more may follow."""
        core = self._core
        if core.spec.durable and (len(core.backing) or core.uncommitted or core.backing.unacked):
            self._guarded(lambda: core.backing.mark(HANDOVER_MARK, epoch))
            core.request_commit()

    # Ordering keys
    def apply_ordering_key(self, *, claimed: bool) -> None:
        """Follow the queue's setting. Call it again once `order` has finished a change."""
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
        """Let the keys of held messages go on, because they will never be delivered again."""
        if self.order is not None:
            self.order.end_turns([span])

    def serve_settled(self) -> None:
        """Dispatch after settlements. Keys whose turns end in one pass of the event loop go out together."""
        if self._keys is None:
            self.serve()
        else:
            self._serve_soon()

    def _serve_soon(self) -> None:
        """Dispatch after the present call. Turns also end where no dispatch follows, such as with a dead letter."""
        if not self._serves_soon:
            self._serves_soon = True
            asyncio.get_running_loop().call_soon(self._guarded, self._serve_if_due)

    def _serve_if_due(self) -> None:
        self._serves_soon = False
        self.serve()

    @property
    def deliverable(self) -> int:
        """The number of ready messages, except those that are known to wait for their key."""
        return len(self._core.backing) if self.order is None else self.order.deliverable

    @property
    def waiting_for_key(self) -> int:
        """The number of ready messages that are known to wait for their key."""
        return 0 if self.order is None else self.order.waiting

    @property
    def blocked_key_seconds(self) -> float:
        """The longest time for which a message has held up later ones of its key."""
        return 0.0 if self.order is None else self.order.longest_wait_seconds

    def blocked_keys(self) -> list[pb.BlockedKey]:
        """See `list_blocked_keys`."""
        if self.order is None:
            return []
        consumers = [*self.consumers.all(), *self.holders, *self.reservations.absent]
        return list_blocked_keys(self.order, consumers, self.redelivery.delayed_spans(), self._core.clock.monotonic())

    # Delivery
    def _is_delivering(self) -> bool:
        return bool(self.consumers) and not self.limited and self.deliverable > 0

    def attach(self, consumer: Consumer) -> None:
        """Add a consumer, which then calls `want`. Raises like `ConsumerSet.add` and `check_unordered`."""
        if consumer.no_ack:
            self.check_unordered(ordering_keys.NO_ACK)
        self.consumers.add(consumer)
        consumer.uncertain_below = self._uncertain_below
        self.consumers.expect(consumer, self._core.clock.monotonic())
        self.redelivery.offer_oversized(consumer.receive_limit)
        if consumer.needs_order:
            self.redelivery.advance_back(entirely=True)

    def attach_worker(self, consumer: Consumer, start: pb.WorkerStart, incarnation: str) -> None:
        """Like `attach`, for a consumer that asks for reservations. It takes the place of its earlier stream."""
        replaced = self.reservations.find_replaced(start)
        if replaced:
            self.consumers.remove(replaced)  # The queue does not become unused.
            self._remove(replaced, None, is_broken=True)
            replaced.fail(UnavailableError("the worker has opened another stream", reason="STREAM_REPLACED"))
        self.attach(consumer)
        self.reservations.resume(consumer, start, incarnation, chain(self.consumers.all(), self.holders))
        self.serve()

    def _note_resumed(self, job: NamedJob, message: Run) -> None:
        """Continue the `ackTimeout` of a job that is outstanding again."""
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
        """Return how many of `count` messages with this total size consumers are about to take; it may be more.

        Unless `bounded`, it ignores the bounds on their keys, which give way to prevent a loss.
        """
        if self.limited and self._mostly_waiting:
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
        """Start or end the limitation of deliveries."""
        self.limited = limited
        if self.order is not None:
            self.order.is_full = limited
        if limited:  # They take memory, and their turn depends on deliveries, which may now stop.
            self.redelivery.advance_back(entirely=True)
        for consumer in self.consumers.all():
            consumer.wake()

    @property
    def problem(self) -> str:
        """Why deliveries are limited, with the remedy; empty if they are not."""
        if self._key_conflict:
            return f"the ordering key {self._core.spec.ordering_key!r} is not in effect, because {self._key_conflict}"
        if not self.limited:
            return self.redelivery.oversized.problem
        remedy = "or raise spec.memory.limit of the Store"
        if self._is_full_of_lines:
            if self.blocked_key_seconds < STUCK_SECONDS:
                return self.redelivery.oversized.problem
            waiting = "messages wait for their ordering keys and fill the queue's memory, so other keys may wait too"
            return (
                f"{self.waiting_for_key} {waiting}: fix the stuck key that `forebay store queue` lists first, {remedy}"
            )
        if self._mostly_waiting:
            waiting = "messages wait for their redelivery delay, so no others are delivered"
            return f"{self.redelivery.delayed} {waiting}: fix their cause, {remedy}"
        unacked = "messages are held, so each consumer gets one at a time"
        return f"{self._core.backing.unacked} {unacked}: lower the consumers' prefetch, {remedy}"

    @property
    def stall(self) -> str:
        """Why the queue makes no progress, with the remedy; empty unless it is stalled."""
        problem = self._stall.problem and self._stall.problem_at(self._finished)
        return self.problem if problem and self.limited else problem

    @property
    def may_hang(self) -> bool:
        """Whether the consumers may be stuck in a way that neither `stall` nor an `ackTimeout` detects."""
        return self._stall.may_hang(self._finished) and not (self.stall or self._core.spec.ack_timeout_ms)

    @property
    def _finished(self) -> int:
        counters = self._core.counters
        return counters.acked + counters.rejected + counters.delivery_limited

    def check_progress(self) -> None:
        """Update `stall`. Call it every `stall.SAMPLE_SECONDS`."""
        core = self._core
        if core.spec.internal or not (self.deliverable or self._oldest):
            self._stall.clear()
            return
        now = core.clock.monotonic()
        busy_since = next(iter(self._oldest.values()), None)
        if busy_since is None and any(map(_may_be_busy, self.consumers.all())):
            busy_since = now
        sample = Sample(now, self._finished, self.redelivery.failures, bool(self.consumers), busy_since, core.messages)
        self._stall.observe(sample)

    @property
    def _is_full_of_lines(self) -> bool:
        """Whether the memory of a limited queue is mostly that of waiting messages, which only deliveries can free."""
        order = self.order
        return order is not None and order.waiting_bytes > LINES_FACTOR * RUN_OVERHEAD * order.unacked

    @property
    def _mostly_waiting(self) -> bool:
        """Whether most held messages are with no consumer, so that even one delivery at a time would add to them."""
        core = self._core
        # Messages that wait for their key count by their memory, because only deliveries can free that.
        in_lines = 0 if self.order is None else self.order.waiting_bytes // RUN_OVERHEAD
        return 2 * self.redelivery.delayed > core.backing.unacked - core.dead_lettering + in_lines

    def serve(self, *, has_turn: bool = False) -> int:
        """Dispatch ready messages to the waiting consumers, and return how many are left at most.

        With `has_turn`, one batch does not wait for the budget.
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
        """Return whether a consumer could take more, and how many messages are deliverable at most.

        The consumers that wait for a reservation move to `held_up`.
        """
        core = self._core
        consumers = self.consumers
        backing = core.backing
        order = self.order
        keys = self._keys
        reservations = self.reservations
        ready = len(backing) if order is None else order.deliverable
        turns = 0  # Left in this round, in which the consumers of one priority get equal parts.
        while (consumer := (keys or consumers).next()) and (ready or reservations.unowned.held):
            may_wait = self._followers or self.limited or consumer.priority < consumers.top_priority
            if may_wait and self._must_wait(consumer):
                break
            if reservations.streams and reservations.holds_up(consumer, ready, is_alone=len(consumers) == 1):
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

    def _allowed_while_limited(self, consumer: Consumer, count: int) -> int:
        """Return how many of `count` messages a consumer may get. A key's next one only replaces its previous one."""
        if consumer.no_ack or self._is_full_of_lines:
            return count
        if self._due:
            return min(count, self._due)
        return 0 if consumer.outstanding.count else 1

    @property
    def _due(self) -> int:
        return 0 if self.order is None else self.order.due

    def _must_wait(self, consumer: Consumer) -> bool:
        """Return whether the next consumer, and so every other, gets nothing for now."""
        consumers = self.consumers
        if not self.leads:
            return True
        if consumer.priority < consumers.top_priority and consumers.is_outranked(
            consumer, self._core.clock.monotonic()
        ):
            self._review_later()
            return True
        return self.limited and not (consumer.no_ack or self._due) and self._mostly_waiting

    @property
    def leads(self) -> bool:
        """Whether no other pod can have taken over. If one may have, `serve` runs once that is ruled out."""
        return not self._followers or self._followers.leads(self._resume)

    def may_deliver(self, resume: Callable[[], None]) -> bool:
        """Like `leads`, for a reader that is not a consumer. If not, call `resume` once it may."""
        return not self._followers or self._followers.leads(resume)

    def pass_through(self, arrivals: Arrivals, size_bytes: int) -> bool:
        """Give new transient messages to the only consumer of an empty queue, if it takes them all without acks.

        Returns whether it did.
        """
        core = self._core
        count = len(arrivals.ids)
        consumer = self.consumers.next()
        if not (consumer and consumer.no_ack and consumer.immediate and core.deliveries.available):
            return False
        if len(self.consumers) > 1 or (count > 1 and count > consumer.capacity):
            return False
        consumer.batch = arrivals.runs(_UNNUMBERED)
        core.counters.delivered += count
        core.counters.acked += count
        core.counters.auto_acked += count
        self._send(consumer, size_bytes)
        return True

    async def deliver_one(self, holder: Consumer) -> None:
        """Assign the first message to a consumer that does not wait, unless those that wait take them all."""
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
            leading = asyncio.Event()
            if self._followers and not self._followers.leads(leading.set):
                await leading.wait()
            elif not self._deliver(holder, 1):
                await core.backing.warm()
                await self._end_pause()
        if holder.batch and not holder.no_ack:
            self._core.counters.polled += 1
        self._core.wake()

    async def _end_pause(self) -> None:
        """Let the queue read ahead for a client that polls, because an empty answer would be wrong."""
        if (order := self.order) is not None and order.is_paused:
            await asyncio.sleep(0)
            order.read_on()

    def _has_spare(self, *, ignores_demand: bool) -> bool:
        self.reservations.unowned.release()
        ready = self.deliverable
        return ready > (0 if ignores_demand else self.demand(ready, self._core.backing.octets, bounded=True))

    def _deliver(self, consumer: Consumer, count: int) -> bool:
        """Fetch one batch for a consumer, and return whether the queue had one in memory."""
        core = self._core
        reservations = self.reservations
        if reservations.unowned.held and not consumer.worker_id:
            reservations.unowned.release()
        if core.may_expire:
            self.expire()
        if back := core.back.count:
            count = max(1, min(count, core.back.ahead(core.counters.delivered)))
        runs = core.backing.fetch(count, consumer.capacity_bytes, counted=not consumer.no_ack)
        if not runs:
            return False
        core.request_lazy_commit()
        if reservations.streams:
            runs = reservations.sift(runs, for_worker=bool(consumer.worker_id))
        fresh = self.redelivery.within_limit(runs)
        if consumer.backoff and self.redelivery.backoff.suspects and not core.spec.single_active_consumer:
            fresh = self.redelivery.without_suspects(fresh)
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
        """Take back a held message that a client cannot receive.

        Later messages overtake it, unless its consumers rely on the order, or the next one can receive it.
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
        if consumer.no_ack:
            counters.acked += count
            counters.auto_acked += count
            core.ack(consumer.outstanding.take_all())
        else:
            core.grew(MESSAGE_OVERHEAD * count + RUN_OVERHEAD * len(runs))
        # After a crash, only this delivery's count would keep the former owner from taking the job back.
        self._send(consumer, size, after_commit=bool(consumer.worker_id) and self.reservations.has_former_owner(runs))

    def _send(self, consumer: Consumer, size_bytes: int, *, after_commit: bool = False) -> None:
        """Send a consumer's batch at once, or else leave it to the consumer, which then asks for the next."""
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

    def expire(self) -> None:
        """Dead-letter or remove the expired messages whose metadata is in memory."""
        core = self._core
        if (
            (next_expiry := core.backing.next_expiry())
            and next_expiry <= (now := core.now_ms)
            and not core.defers_expiry
        ):
            runs = core.backing.expire(now)
            core.counters.expired += total(runs)
            self._dead_letters.discard(runs, deaths.EXPIRED)
            if 0 < core.backing.next_expiry() <= now and not self._dead_letters.busy:
                core.wake()

    # Settlement
    def settle(
        self, consumer: Consumer, numbers: range, disposition: int, delay_ms: int = 0, already_counted: bool = False
    ) -> None:
        """Settle a range of deliveries. Call `serve` after the last settlement of a request.

        Raises `UnknownDeliveryError`, and changes nothing, if any of them is not outstanding.
        """
        core = self._core
        spans = consumer.outstanding.take(numbers.start, len(numbers))
        if not consumer.outstanding.count:
            self._oldest.pop(consumer, None)
        elif numbers.start < consumer.outstanding.oldest:
            self._oldest[consumer] = core.clock.monotonic()
            self._oldest.move_to_end(consumer)
        if self._keys:
            self._keys.note_settlement(consumer, numbers)
        self.consumers.refresh(consumer)
        if consumer.unreported is not None and disposition == pb.DISPOSITION_ACK:
            core.counters.acked += len(numbers)
            core.ack(spans)
            self._report_later(consumer, consumer.unreported, numbers)
            return
        consumer.unsettled += consumer.awaits_commits
        waiter = SettlementWaiter(consumer, numbers) if consumer.awaits_commits else None
        if disposition == pb.DISPOSITION_REJECT:
            core.counters.rejected += len(numbers)
            self._dead_letters.discard(core.backing.held(spans), deaths.REJECTED, waiter)
        elif disposition == pb.DISPOSITION_REQUEUE:
            self.redelivery.discount(spans if already_counted else ())
            self._requeue(consumer, spans, delay_ms, waiter)
        elif disposition == pb.DISPOSITION_RELEASE:
            self.redelivery.unseen(spans)
            self._report(waiter)
        elif move := self._moves.all.current:
            core.counters.acked += len(numbers)
            self._moves.remove(move, spans, lambda: self._report(waiter))
        else:
            core.counters.acked += len(numbers)
            core.ack(spans)
            if waiter:
                core.wait_lazily(waiter)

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
        """Return how often a message that fails at a consumer returns to the front of the queue."""
        return inf if self.limited or consumer.needs_order else self._core.spec.front_redeliveries

    def _report_later(self, consumer: Consumer, unreported: list[range], numbers: range) -> None:
        if unreported and unreported[-1].stop == numbers.start:
            numbers = range(unreported.pop().start, numbers.stop)
        unreported.append(numbers)
        if len(unreported) > MAX_UNREPORTED:
            self.report_acknowledgements(consumer)

    def report_acknowledgements(self, consumer: Consumer) -> None:
        """Report a quiet consumer's acknowledgements so far, after the next commit."""
        if unreported := consumer.unreported:
            consumer.unreported = []
            consumer.unsettled += len(unreported)
            for numbers in unreported:
                self._report(SettlementWaiter(consumer, numbers))

    def _report(self, waiter: SettlementWaiter | None) -> None:
        if waiter:
            self._core.wait_lazily(waiter)

    def cancel(self, consumer: Consumer) -> None:
        """Stop delivering to a consumer. It keeps what it holds until it leaves."""
        self._unlist(consumer)
        self.holders[consumer] = None
        self.serve()

    def _unlist(self, consumer: Consumer) -> None:
        before = len(self.consumers)
        self.consumers.remove(consumer)
        if before and not len(self.consumers):
            self._on_unused()

    def leave(self, consumer: Consumer, last_seen: int | None = None) -> None:
        """Remove a consumer and take back what it holds. last_seen: as in ConsumeRequest; None if unknown."""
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
        # The batch of a `no_ack` consumer has left the queue, so it is still sent if the stream lasts.
        if consumer.batch and not consumer.no_ack:
            redelivery.unseen(outstanding.take_from(consumer.batch_first))
            consumer.batch = []
        if last_seen is not None:
            redelivery.unseen(outstanding.take_from(last_seen + 1))
        if consumer.worker_id and not is_broken:
            self.reservations.forget(consumer)
        if consumer.worker_id and is_broken:
            self.reservations.reserve(consumer, busy_since, was_alone=not self.consumers)
        elif consumer.forwarding:
            redelivery.uncertain(outstanding.take_all())
        elif last_seen is not None:
            redelivery.failed(outstanding.take_all(), backoff=consumer.backoff, ended=True)
        elif outstanding.count:
            self._take_back(consumer, outstanding.take_all(), not consumer.resuming)
        self._core.wake()

    def _take_back(self, consumer: Consumer, spans: Sequence[Span], is_blamed: bool) -> None:
        """Return deliveries of a consumer that has not said which it saw. With `is_blamed`, one has caused its end."""
        held = self._core.backing.held(spans)
        limit = consumer.receive_limit
        # Applications take deliveries in order, so it is the oldest, unless one has broken the stream.
        suspect = next((run for run in held if not fits(max(run.sizes), limit)), held[0])
        at = next((at for at, size in enumerate(suspect.sizes) if not fits(size, limit)), 0)
        blamed = suspect.part(at, at + 1)
        level, first, count = suspect.span
        around = Span(level, first, at), Span(level, first + at + 1, count - at - 1)
        others = [run.span for run in held if run is not suspect]
        self.redelivery.uncertain([*others, *(span for span in around if span.count)])
        if not fits(blamed.size_bytes, limit):
            self.pass_over(blamed, in_order=consumer.exclusive)
        elif not is_blamed:
            self.redelivery.uncertain([blamed.span])
        else:
            # With a lifted limit, RabbitMQ sends only those messages to the back that a consumer requeues.
            stays_in_front = consumer.backoff or self._core.spec.lifts_delivery_limit
            front = inf if stays_in_front else self._front_redeliveries(consumer)
            self.redelivery.failed([blamed.span], backoff=consumer.backoff, ended=True, front=front)

    # Timers
    def run_timers(self) -> None:
        """Dismiss the consumers that exceeded the acknowledgement timeout, and end redelivery delays."""
        core = self._core
        late = self._review_at is not None and self._review_at <= core.clock.monotonic()
        if late:
            self._review_at = None
        if self._keys and (at := self._keys.review_at) is not None and at <= core.clock.monotonic():
            late = True
            self._keys.review()
        while (seconds := self._timeout_in()) is not None and seconds <= 0:
            consumer = next(iter(self._oldest))
            if consumer.forwarding:
                self._oldest[consumer] = core.clock.monotonic()
                self._oldest.move_to_end(consumer)
                continue
            late = True
            consumer.resuming = False
            core.counters.timed_out += 1
            log.warning("acknowledgement timed out", queue=core.spec.name, consumer=consumer.name, peer=consumer.peer)
            problem = (
                f"delivery {consumer.outstanding.oldest} was not settled within {core.spec.ack_timeout_ms / 1000:g} s: "
                f"settle sooner, or raise spec.ackTimeout of queue {core.spec.name}"
            )
            self._dismiss(consumer, UnavailableError(problem, reason="ACK_TIMEOUT"))
        late |= self.reservations.expire(core.clock.monotonic())
        if self.redelivery.release(core.clock.monotonic()) or late:
            self.serve()

    def due_in(self) -> float | None:
        """Return the seconds until `run_timers` should be called, or None if it need not."""
        reviews = (self._review_at, self._keys.review_at if self._keys else None, self.reservations.due_at)
        now = self._core.clock.monotonic()
        times = (self.redelivery.due_in(), self._timeout_in(), *(at - now for at in reviews if at is not None))
        return min((seconds for seconds in times if seconds is not None), default=None)

    def _timeout_in(self) -> float | None:
        """Return the least time left to a consumer. Idle ones have all of it, so a delivery need not set a timer."""
        timeout = self._core.spec.ack_timeout_ms / 1000
        if not (timeout and (len(self.consumers) or self.holders)):
            return None
        now = self._core.clock.monotonic()
        return next(iter(self._oldest.values()), now) + timeout - now


def _may_be_busy(consumer: Consumer) -> bool:
    """Return whether a consumer can be working although it holds no delivery of this queue."""
    if consumer.no_ack:
        return consumer.batch_first > 0
    return bool(consumer.shared and consumer.shared.limit and consumer.shared.used)
