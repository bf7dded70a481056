"""A queue's consumers: credit, prefetch, exclusive access, and the choice of who receives the next batch.

Among the consumers that have capacity, the highest priority is served first. Within a priority:

- Normally, it is the one that has waited longest, so that they take turns.
- With an ordering key, it is the one with the lowest load, because a key would wait inside a busy consumer.

A single active consumer that is preempted first settles what it holds, so that its successor cannot overtake it.
"""

import heapq
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import chain, count
from math import inf
from typing import TYPE_CHECKING

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.clock import Clock
from forebay.runtime.errors import FailedPreconditionError, ServiceError
from forebay.runtime.grpc.response_size import receive_limit
from forebay.store.backing.run import Run
from forebay.store.queueing.delivery.former_shares import FormerShares
from forebay.store.queueing.delivery.outstanding import OutstandingDeliveries
from forebay.store.queueing.delivery.shared_prefetch import SharedPrefetch

if TYPE_CHECKING:
    from forebay.store.queueing.delivery.key_share import KeyShare

MAX_BATCH_MESSAGES = 200
"""Maximum number of messages that a consumer receives before the next one is served."""
MAX_BATCH_BYTES = 256 * 1024
"""Maximum size of such a batch. A larger message is sent alone."""
SOLE_CONSUMER_TURNS = 4
"""Number of such batches that are sent as one if no other consumer is active."""
MAX_OUTSTANDING = 65_535
"""Upper limit on a consumer's unsettled deliveries."""
SENDING_SECONDS = 1.0
"""Time for which a consumer keeps its claim on further messages while its batch is being sent."""
LOAD_WEIGHT = 1 << 40
"""Makes one unsettled delivery count for more than any time of waiting; see `ConsumerSet.share_keys`."""
LATE_LOAD = 1 << 32
"""Puts a consumer whose job is unusually long behind all others."""

Settlement = tuple[range, int, int] | tuple[range, int, int, bool]
"""Delivery numbers, their `Disposition`, and a requeue's delay in milliseconds and `already_counted`."""


class Consumer:
    """Server-side state of a consumer. It receives nothing more until its assigned `batch` has been sent."""

    # With this many attributes, Python would give each instance a dictionary of 1.5 KB.
    __slots__ = (
        "active",
        "awaits_commits",
        "backoff",
        "batch",
        "batch_first",
        "connection",
        "credit",
        "credit_bytes",
        "deferred",
        "exclusive",
        "failure",
        "forwarding",
        "immediate",
        "is_batch_pending",
        "is_bounded",
        "job_report",
        "knows_its_handlers",
        "left",
        "name",
        "needs_order",
        "no_ack",
        "outstanding",
        "peer",
        "prefetch",
        "priority",
        "receive_limit",
        "resuming",
        "send_now",
        "settled",
        "share",
        "shared",
        "turns",
        "uncertain_below",
        "unreported",
        "unsettled",
        "wake",
        "worker_id",
    )

    def __init__(
        self,
        name: str,
        peer: str = "",
        *,
        wake: Callable[[], None] = lambda: None,
        send_now: Callable[[int], bool] = lambda _: False,
        credit: int = 0,
        prefetch: int = 0,
        exclusive: bool = False,
        no_ack: bool = False,
        priority: int = 0,
        max_response_bytes: int = 0,
        credit_bytes: int | None = None,
        shared: SharedPrefetch | None = None,
        whole_prefetch: bool = False,
    ) -> None:
        """`peer` identifies the client for display. The other arguments are as in ConsumeStart."""
        self.name = name
        self.peer = self.connection = peer
        self.credit = credit
        self.credit_bytes = inf if credit_bytes is None else credit_bytes
        self.prefetch = prefetch or MAX_OUTSTANDING
        self.exclusive = exclusive
        self.no_ack = no_ack
        self.priority = priority
        self.receive_limit = receive_limit(max_response_bytes)
        self.wake = wake
        """Called when there is something to send to the consumer."""
        self.send_now = send_now
        """Tries to send `batch`, given its size. Returns True if it did so, and could send the next one too."""
        self.immediate = False  # Whether `send_now` may be called.
        self.active = False
        """False while another consumer is the single active consumer."""
        self.turns = 1  # Factor by which its batches may exceed the maximum.
        self.outstanding = OutstandingDeliveries(shared)
        self.batch: list[Run] = []
        self.batch_first = 0  # Delivery number of the first message in `batch`.
        self.is_batch_pending = False
        """Whether `batch` may not be sent yet, because its delivery or removal is not durable."""
        self.unsettled = 0  # Number of settlements that are not yet durable.
        self.settled: list[range] = []
        """Durable settlements that have not been reported yet."""
        self.deferred: list[range] = []
        """Rejections whose dead letters have to wait, not yet reported to it."""
        self.unreported: list[range] | None = None
        """Acknowledgements that are reported on request only; None if each one is reported."""
        self.shared = shared
        self.backoff = False
        """Whether its failed deliveries wait for a growing delay, unless the queue has its own or keeps the order."""
        self.needs_order = exclusive
        """Whether it has asked for the order, so that its failed deliveries never go to the back of the queue."""
        self.forwarding = False
        """Whether it only passes messages on, so that neither its waiting nor its end is a failed delivery."""
        self.resuming = False
        """Whether it has outlived an earlier stream, so that the end of this one is no failed delivery."""
        self.worker_id = b""  # Empty unless it has asked for reservations.
        self.job_report: pb.JobReport | None = None  # What it has yet to learn about the jobs that it has named.
        self.awaits_commits = True
        """Whether its settlements are reported when they are durable, and `no_ack` waits for a durable removal."""
        self.knows_its_handlers = whole_prefetch  # Whether it asks only for what it can run, so it needs no `share`.
        self.share: KeyShare | None = None  # Its bound in a queue with an ordering key, unless it needs none.
        self.is_bounded = False  # Whether its queue applies `share`.
        self.uncertain_below: Sequence[int] = ()
        """The result of `uncertainty.restore_bounds` for its queue."""
        self.left = False
        self.failure: ServiceError | None = None

    @property
    def capacity(self) -> int:
        """Number of deliveries that its next batch may have."""
        if self.left or not self.active or self.credit_bytes <= 0:
            return 0
        capacity = self.prefetch - self.outstanding.count
        if capacity > MAX_BATCH_MESSAGES or capacity > self.credit:
            capacity = min(capacity, self.credit, self.turns * MAX_BATCH_MESSAGES)
        if self.shared and self.shared.limit:
            capacity = min(capacity, self.shared.free)
        if self.is_bounded and (share := self.share) and not share.is_lifted:
            capacity = min(capacity, share.bound - self.outstanding.count)
        return capacity if capacity > 0 else 0

    @property
    def withheld(self) -> int:
        """How much more `capacity` it would have without its bound."""
        if not self.is_bounded:
            return 0
        self.is_bounded = False
        unbounded = self.capacity
        self.is_bounded = True
        return unbounded - self.capacity

    @property
    def load(self) -> int:
        """In a queue with an ordering key, the consumer with the lowest load is served first."""
        return self.outstanding.count + (LATE_LOAD if self.share and self.share.is_late else 0)

    @property
    def lacks_credit(self) -> bool:
        """Whether only its credit keeps it from getting messages."""
        has_room = self.active and not self.left and self.outstanding.count < self.prefetch
        return has_room and (self.credit <= 0 or self.credit_bytes <= 0)

    def disconnect(self) -> None:
        """Stop calling its connection, and let go of it."""
        self.immediate = False
        self.wake = lambda: None
        self.send_now = lambda _: False

    def wait_for_turn(self) -> None:
        """Line up at its shared limit, if that is why it has no capacity."""
        shared = self.shared
        if shared and shared.limit and shared.free <= 0:
            shared.waiting[self.name] = None

    @property
    def capacity_bytes(self) -> int:
        """Size of the next batch. Its first message may exceed it."""
        limit = self.turns * MAX_BATCH_BYTES
        return int(self.credit_bytes) if self.credit_bytes < limit else limit

    def assign(self, run: Run) -> None:
        """Add messages to its next batch and charge its credit."""
        if not self.batch:
            self.batch_first = self.outstanding.next
        self.batch.append(run)
        self.outstanding.add(run)
        self.credit -= len(run.ids)
        self.credit_bytes -= run.size_bytes

    def record_settled(self, numbers: range) -> None:
        """Record that the settlement of these deliveries is durable."""
        self.unsettled -= 1
        if self.settled and self.settled[-1].stop == numbers.start:
            self.settled[-1] = range(self.settled[-1].start, numbers.stop)
        else:
            self.settled.append(numbers)
        self.wake()

    def report_jobs(self) -> pb.JobReport:
        """Return the report that is sent next, for the caller to add to."""
        if self.job_report is None:
            self.job_report = pb.JobReport()
            self.wake()
        return self.job_report

    def fail(self, error: ServiceError) -> None:
        """End the consumer with an error."""
        self.left = True
        self.failure = error
        self.wake()


class ConsumerSet:
    """All consumers of a queue, in connection order. With one priority, a delivery visits no other consumer."""

    def __init__(self, *, single: bool = False, preempts: bool = False) -> None:
        """`single` enables single active consumer mode. If it `preempts`, a higher priority then takes over."""
        self._preempts = preempts
        self._yielding: Consumer | None = None
        """The consumer that has been preempted. Nobody is active until it has settled what it holds."""
        self._single = single
        self._all: dict[Consumer, None] = {}
        self._active: dict[Consumer, None] = {}
        self._waiting: dict[Consumer, int] = {}
        """The order in which consumers asked for their next batch."""
        self._able: dict[Consumer, int] = {}
        """Those of `_waiting` that are in `_heap`, because they had capacity when they were last seen."""
        self._able_by_priority: dict[int, int] = {}
        self._heap: list[tuple[int, int, Consumer]] = []
        """Negated priority and order. An entry that `_able` does not match is outdated."""
        self._order = count()
        self.former_shares: FormerShares | None = None
        """Exists while the queue has an ordering key."""
        self._is_bounded = False
        self._sending: dict[int, dict[Consumer, float]] = {}
        """By priority, the consumers that are about to ask for a batch, with the time since when."""
        self.top_priority = 0
        self._priorities: Counter[int] = Counter()

    def __len__(self) -> int:
        return len(self._all)

    def all(self) -> list[Consumer]:
        """Return the consumers in connection order."""
        return list(self._all)

    def check(self, *, exclusive: bool) -> None:
        """Raise `FailedPreconditionError` if a new consumer would conflict over exclusive access."""
        holder = next(iter(self._all), None)  # An exclusive consumer is the only one.
        if holder and (exclusive or holder.exclusive):
            kind = "an exclusive consumer" if holder.exclusive else "a consumer, so exclusive access is not possible"
            problem = f"the queue has {kind} ({holder.name or 'unnamed'}, {holder.peer}): stop that consumer first"
            raise FailedPreconditionError(problem, reason="EXCLUSIVE")

    def add(self, consumer: Consumer) -> None:
        """Add a consumer. Raises like `check`."""
        self.check(exclusive=consumer.exclusive)
        self._all[consumer] = None
        self._equip(consumer)
        self._count_priority(consumer, 1)
        if not (self._single and (self._active or self._yielding)):
            self._set_active(consumer, True)
        elif self._preempts and (active := next(iter(self._active), None)) and consumer.priority > active.priority:
            self._set_active(active, False)
            self._yielding = active
            self.refresh(active)

    def remove(self, consumer: Consumer) -> None:
        """Remove a consumer. If it was the single active consumer, the next one takes over."""
        self.served(consumer)
        if consumer in self._all:
            del self._all[consumer]
            self._sending[consumer.priority].pop(consumer, None)
            self._count_priority(consumer, -1)
            if self.former_shares and not consumer.knows_its_handlers:
                self.former_shares.keep(consumer.connection, consumer.share)
        self._set_active(consumer, False)
        if self._yielding in (None, consumer):
            self._activate_next()
        self._drop_outdated()

    def _drop_outdated(self) -> None:
        if len(self._heap) > 2 * len(self._all):
            self._heap = sorted((-each.priority, order, each) for each, order in self._able.items())

    def _activate_next(self) -> None:
        self._yielding = None
        if self._all and not self._active:
            self._set_active(max(self._all, key=lambda each: each.priority), True)

    def _count_priority(self, consumer: Consumer, change: int) -> None:
        self._priorities[consumer.priority] += change
        self._sending.setdefault(consumer.priority, {})
        self._able_by_priority.setdefault(consumer.priority, 0)
        if not self._priorities[consumer.priority]:
            del self._priorities[consumer.priority], self._sending[consumer.priority]
            self._able_by_priority.pop(consumer.priority, None)
        self.top_priority = max(self._priorities, default=0)

    def set_single(self, single: bool) -> None:
        """Enable or disable single active consumer mode. The earliest consumer stays active."""
        if single != self._single:
            self._single = single
            self._yielding = None
            for at, consumer in enumerate(self._all):
                self._set_active(consumer, not (single and at))

    def expect(self, consumer: Consumer, now: float) -> None:
        """Note that a consumer has joined or got a batch, and so is about to ask for one."""
        if consumer in self._all:
            self._sending[consumer.priority][consumer] = now

    def want(self, consumer: Consumer) -> None:
        """Mark a consumer as waiting for its next batch."""
        if consumer in self._all and consumer not in self._waiting and not consumer.batch:
            self._sending[consumer.priority].pop(consumer, None)
            self._waiting[consumer] = self._next_place(consumer)
        self.refresh(consumer)

    def share_keys(self, shares_keys: bool) -> None:
        """Give the consumers bounds and serve the lowest `load` first, or else the one that has waited longest."""
        self.former_shares = FormerShares() if shares_keys else None
        self._is_bounded = False
        for consumer in self._all:
            self._equip(consumer)
        for consumer in list(self._waiting):
            self._line_up_again(consumer)
            self.refresh(consumer)

    def _equip(self, consumer: Consumer) -> None:
        shares = self.former_shares
        consumer.share = shares.take(consumer.connection) if shares and not consumer.knows_its_handlers else None
        consumer.is_bounded = self._is_bounded

    def set_bounded(self, is_bounded: bool) -> None:
        """Apply or suspend the bounds of `share_keys`."""
        if is_bounded != self._is_bounded:
            self._is_bounded = is_bounded
            for consumer in self._all:
                consumer.is_bounded = is_bounded
                self.refresh(consumer)

    @property
    def are_peers(self) -> bool:
        """Whether any present or future consumer could take what another one leaves."""
        first = next(iter(self._all), None)
        return not (self._single or len(self._priorities) > 1 or (first and first.exclusive))

    def _next_place(self, consumer: Consumer) -> int:
        return next(self._order) + (LOAD_WEIGHT * consumer.load if self.former_shares else 0)

    def _line_up_again(self, consumer: Consumer) -> None:
        """Give a waiting consumer the place that matches its load."""
        self.served(consumer)
        self._waiting[consumer] = self._next_place(consumer)
        self._drop_outdated()

    def refresh(self, consumer: Consumer) -> None:
        """Note that a consumer may have gained capacity."""
        if consumer is self._yielding and not consumer.outstanding.count:
            self._activate_next()
        if consumer not in self._waiting:
            return
        if self.former_shares and self._waiting[consumer] // LOAD_WEIGHT != consumer.load:
            self._line_up_again(consumer)
        if consumer in self._able:
            return
        if consumer.shared and len(consumer.shared.waiting) == 1:  # If it waits alone, the next turn is its own.
            consumer.shared.waiting.pop(consumer.name, None)
        if consumer.capacity:
            self._able[consumer] = order = self._waiting[consumer]
            self._able_by_priority[consumer.priority] += 1
            heapq.heappush(self._heap, (-consumer.priority, order, consumer))
        else:
            consumer.wait_for_turn()

    def next(self) -> Consumer | None:
        """Return the consumer to serve next: the highest priority, then the longest waiting."""
        while self._heap:
            _, order, consumer = self._heap[0]
            if self._able.get(consumer) == order:
                if consumer.capacity:
                    return consumer
                del self._able[consumer]
                self._able_by_priority[consumer.priority] -= 1
                consumer.wait_for_turn()
            heapq.heappop(self._heap)
        return None

    def count_able(self, priority: int) -> int:
        """Return how many consumers with a priority wait for a batch and have capacity."""
        return self._able_by_priority[priority]

    def rotate(self, consumer: Consumer) -> None:
        """Let the consumer that `next` has returned wait again, behind the others."""
        self._waiting[consumer] = order = self._next_place(consumer)
        if consumer.capacity:
            self._able[consumer] = order
            heapq.heapreplace(self._heap, (-consumer.priority, order, consumer))
        else:
            del self._able[consumer]
            self._able_by_priority[consumer.priority] -= 1
            heapq.heappop(self._heap)
            consumer.wait_for_turn()

    def served(self, consumer: Consumer) -> None:
        """Mark a consumer as no longer waiting."""
        self._waiting.pop(consumer, None)
        if self._able.pop(consumer, None) is not None:
            self._able_by_priority[consumer.priority] -= 1
        if self._heap and self._heap[0][2] is consumer:
            heapq.heappop(self._heap)

    def demand(self, enough: int, now: float, message_bytes: int = 1) -> int:
        """Return how many messages of a size the consumers that keep up take next, or at least `enough`."""
        demand = 0
        shared_free: dict[SharedPrefetch, int] = {}
        for consumer in chain(self._able, self._keeping_up(now, -inf)):
            capacity = min(consumer.capacity, max(1, consumer.capacity_bytes // message_bytes))
            if capacity and (shared := consumer.shared) and shared.limit:
                capacity = min(capacity, shared_free.setdefault(shared, shared.free))
                shared_free[shared] -= capacity
            demand += capacity
            if demand >= enough:
                break
        return demand

    def is_outranked(self, consumer: Consumer, now: float) -> bool:
        """Return whether a consumer with a higher priority is about to ask for more."""
        return any(each.capacity for each in self._keeping_up(now, consumer.priority))

    def _keeping_up(self, now: float, above_priority: float) -> Iterator[Consumer]:
        for priority, sending in self._sending.items():
            for consumer, since in reversed(sending.items()) if priority > above_priority else ():
                if now - since >= SENDING_SECONDS:
                    break
                yield consumer

    def _set_active(self, consumer: Consumer, active: bool) -> None:
        if consumer.active == active:
            return
        if len(self._active) == 1:
            next(iter(self._active)).turns = 1
        if active:
            self._active[consumer] = None
        else:
            del self._active[consumer]
        if len(self._active) == 1:
            next(iter(self._active)).turns = SOLE_CONSUMER_TURNS
        consumer.active = active
        self.refresh(consumer)
        consumer.wake()


HALF_LIFE = 5.0
"""Half-life of the consumer capacity average, in seconds."""


class ConsumerCapacity:
    """Moving average of the fraction of time in which some consumer could accept a message."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since = clock.monotonic()
        self.available = False
        self._fraction = 0.0

    def record(self, available: bool) -> None:
        """Record whether a consumer can accept a message from now on."""
        if available != self.available:
            self._fraction = self.fraction()
            self._since = self._clock.monotonic()
            self.available = available

    def fraction(self) -> float:
        """Return the average, from 0 to 1."""
        weight: float = 0.5 ** ((self._clock.monotonic() - self._since) / HALF_LIFE)
        return self._fraction * weight + self.available * (1 - weight)
