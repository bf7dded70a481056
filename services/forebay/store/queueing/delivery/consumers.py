"""Tracks a queue's consumers, and chooses which of them receives the next batch of messages.

It enforces credit, prefetch limits and exclusive access. Among the consumers that can take more messages, those with
the highest priority are served first. Among those with equal priority:

- Normally, the consumer that has waited longest is served, so that consumers take turns.
- In a queue with an ordering key, the consumer with the fewest unsettled deliveries is served, but one that is
  unusually slow with a message is moved behind the others. A message in a busy consumer's buffer would hold up all
  later messages with its key.

If a single active consumer is replaced by one with a higher priority, it first settles its deliveries. Its successor
therefore cannot process later messages before them.
"""

import heapq
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import chain, count
from math import inf

from forebay.common.clock import Clock
from forebay.common.errors import FailedPreconditionError, ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.response_size import receive_limit
from forebay.store.backing.run import Run
from forebay.store.queueing.delivery.former_shares import FormerShares
from forebay.store.queueing.delivery.key_share import KeyShare
from forebay.store.queueing.delivery.outstanding import OutstandingDeliveries
from forebay.store.queueing.delivery.shared_prefetch import SharedPrefetch

MAX_BATCH_MESSAGES = 200
"""Maximum number of messages that a consumer receives before the next one is served."""
MAX_BATCH_BYTES = 256 * 1024
"""Normal maximum size in bytes of one batch of deliveries. A larger message is sent alone.

`SOLE_CONSUMER_TURNS` raises the limit for a queue's only active consumer.
"""
SOLE_CONSUMER_TURNS = 4
"""Factor by which the maximum size of a delivery batch is raised for a queue's only active consumer."""
MAX_OUTSTANDING = 65_535
"""Upper limit on a consumer's unsettled deliveries."""
SENDING_SECONDS = 1.0
"""Seconds for which the queue expects a consumer to ask for more messages after it was given a batch.

During this time, the consumer's free capacity still counts as demand.
"""
LOAD_WEIGHT = 1 << 40
"""Weight of a consumer's load (its unsettled deliveries) in the sort key that picks the next one to serve.

It is so large that the less loaded consumer always comes first, however long another has waited. It applies only to
queues with an ordering key.
"""
LATE_LOAD = 1 << 32
"""Number added to a consumer's count of unsettled deliveries if it is unusually slow with a message.

A queue with an ordering key serves the consumer with the lowest count first, so the slow one comes last.
"""

Settlement = tuple[range, int, int] | tuple[range, int, int, bool, bool, str]
"""A consumer's acknowledgement, rejection or requeue of a range of deliveries.

The items are the delivery numbers, the `Disposition`, and the requeue delay in milliseconds. Three optional items
describe a failure: `already_counted`, if it must not count as another failed attempt, `timed_out`, and the error.
"""
RETURN = -1
"""A disposition that only the AMQP server uses: a requeue that does not count toward the delivery limit."""


class Consumer:
    """The Store's state for one consumer of a queue.

    The queue puts the consumer's next messages in `batch`, and gives it no more until the connection has sent those.
    """

    # With this many attributes, Python would give each instance a dictionary of 1.5 KB.
    __slots__ = (
        "acked",
        "active",
        "awaits_commits",
        "backoff",
        "batch",
        "batch_first",
        "can_run_alone",
        "connection",
        "credit",
        "credit_bytes",
        "deferred",
        "ended_with",
        "ends_late_jobs",
        "exclusive",
        "failed",
        "failure",
        "forwarding",
        "has_late_handlers",
        "has_timed_out",
        "immediate",
        "is_amqp",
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
        "recent_count",
        "recent_seconds",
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
        "was_held_up",
        "worker_id",
    )

    def __init__(  # noqa: PLR0915 - one statement for each attribute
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
        is_amqp: bool = False,
    ) -> None:
        """Create the state of a new consumer.

        `peer` identifies the client for display. Options such as `credit`, `prefetch` and `no_ack` mean the same as in
        the API message ConsumeStart.
        """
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
        """Callback that is called when there is something to send to the consumer."""
        self.send_now = send_now
        """Callback that tries to send the consumer's `batch` synchronously. It takes the batch's size in bytes.

        It returns True if the batch was sent and the connection can take another one.
        """
        self.immediate = False  # Whether `send_now` may be called.
        self.active = False
        """Whether the consumer may receive messages. It may not while another is the single active consumer."""
        self.turns = 1  # Factor by which its batches may exceed the maximum.
        self.outstanding = OutstandingDeliveries(shared)
        self.batch: list[Run] = []
        self.batch_first = 0  # Delivery number of the first message in `batch`.
        self.is_batch_pending = False
        """Whether the messages in `batch` must wait for a commit before they are sent to the consumer.

        The commit records their delivery or, for a `no_ack` consumer, their removal.
        """
        self.unsettled = 0  # Number of settlements that are not yet durable.
        self.settled: list[range] = []
        """The delivery numbers whose acknowledgement or rejection is durable, but not yet reported.

        They are sent to the consumer as ranges.
        """
        self.deferred: list[range] = []
        """Delivery numbers of rejected messages that cannot be dead-lettered yet.

        They are listed until the consumer has been told of this delay.
        """
        self.unreported: list[range] | None = None
        """The delivery numbers that the consumer has acknowledged, and for which it has had no confirmation yet.

        The list is used only if the consumer has turned off automatic confirmations, and is None otherwise. The
        confirmations are sent when the consumer asks for them or leaves, or when too many have accumulated.
        """
        self.shared = shared
        self.backoff = False
        """Whether the consumer's failed messages are redelivered after a delay that grows with each failure.

        It is ignored if the queue has its own redelivery delay, or must keep the message order for a single active
        consumer.
        """
        self.needs_order = exclusive
        """Whether the consumer relies on the order, so that its failed deliveries never go to the back of the queue."""
        self.forwarding = False
        """Whether the consumer only forwards messages to another destination.

        Its deliveries then do not count as failed if it holds them for long or disconnects.
        """
        self.resuming = False
        """Whether a broken stream of this consumer does not count as a failed delivery.

        It is set if the client is still processing messages from an earlier stream, or has reconnected on a new one. It
        is also set once a disconnected consumer's oldest delivery has been requeued early, so that only one delivery
        fails.
        """
        self.can_run_alone = False
        """Whether the queue searches for the cause of this consumer's death by `Isolation`.

        If not, the oldest delivery is blamed, and the consumer gets suspects like other messages.
        """
        self.ended_with = 0  # Number of deliveries that may have caused its end.
        self.has_timed_out = False  # Whether it was dismissed for exceeding the `ackTimeout`.
        self.ends_late_jobs = False  # See `WorkerStart`.
        self.has_late_handlers = False  # Whether the handler of a job that it reported as late may still run.
        self.was_held_up = False  # Whether an isolation has kept messages from it since its `ackTimeout` started.
        self.worker_id = b""  # Empty unless it has asked for reservations.
        self.job_report: pb.JobReport | None = None  # What it has yet to learn about the jobs that it has named.
        self.awaits_commits = True
        """Whether the consumer gets a confirmation when its acknowledgements and rejections are durable.

        If so, and `no_ack` is set, a message is sent only after its removal from the queue is durable.
        """
        self.knows_its_handlers = whole_prefetch  # Whether it asks only for what it can run, so it needs no `share`.
        self.share: KeyShare | None = None  # Its bound in a queue with an ordering key, unless it needs none.
        self.is_bounded = False  # Whether its queue applies `share`.
        self.uncertain_below: Sequence[int] = ()
        """For each priority level, the sequence number below which delivery counts may have been lost in a crash."""
        self.acked = self.failed = 0  # Numbers of the deliveries that it has settled.
        self.recent_count = self.recent_seconds = 0.0
        """The deliveries that it has settled lately, and the time for which it has held any meanwhile."""
        self.is_amqp = is_amqp
        self.left = False
        self.failure: ServiceError | None = None

    @property
    def capacity(self) -> int:
        """Number of deliveries that the consumer's next batch may have."""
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
        """How many deliveries the consumer cannot take now only because of its adaptive delivery limit.

        That limit (`KeyShare`) spreads a queue's ordering keys over its consumers.
        """
        if not self.is_bounded:
            return 0
        self.is_bounded = False
        unbounded = self.capacity
        self.is_bounded = True
        return unbounded - self.capacity

    @property
    def load(self) -> int:
        """The number of unsettled deliveries, plus a penalty if the consumer is unusually slow with one.

        In a queue with an ordering key, the consumer with the lowest load is served first.
        """
        return self.outstanding.count + (LATE_LOAD if self.share and self.share.is_late else 0)

    @property
    def lacks_credit(self) -> bool:
        """Whether the consumer is active and below its own prefetch limit, but has run out of credit."""
        has_room = self.active and not self.left and self.outstanding.count < self.prefetch
        return has_room and (self.credit <= 0 or self.credit_bytes <= 0)

    def disconnect(self) -> None:
        """Drop the callbacks to the consumer's connection."""
        self.immediate = False
        self.wake = lambda: None
        self.send_now = lambda _: False

    def wait_for_turn(self) -> None:
        """Join the waiting list of the channel's shared prefetch limit, if that limit is exhausted."""
        shared = self.shared
        if shared and shared.limit and shared.free <= 0:
            shared.waiting[self.name] = None

    @property
    def capacity_bytes(self) -> int:
        """The size limit in bytes for the consumer's next batch. The batch's first message may exceed this limit."""
        limit = self.turns * MAX_BATCH_BYTES
        return int(self.credit_bytes) if self.credit_bytes < limit else limit

    def assign(self, run: Run) -> None:
        """Add messages to the batch that is sent to the consumer next.

        Their number and size are subtracted from its flow-control credit.
        """
        if not self.batch:
            self.batch_first = self.outstanding.next
        self.batch.append(run)
        self.outstanding.add(run)
        self.credit -= len(run.ids)
        self.credit_bytes -= run.size_bytes

    def record_settled(self, numbers: range) -> None:
        """Record that the consumer's acknowledgement or rejection of these delivery numbers is durable.

        Its connection is woken to report that to the client.
        """
        self.unsettled -= 1
        if self.settled and self.settled[-1].stop == numbers.start:
            self.settled[-1] = range(self.settled[-1].start, numbers.stop)
        else:
            self.settled.append(numbers)
        self.wake()

    def report_jobs(self) -> pb.JobReport:
        """Return the pending `JobReport` for this consumer, creating it if needed, for the caller to fill in.

        The report tells a reconnected worker which of its earlier deliveries it keeps, and which it has lost.
        """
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
    """All consumers of a queue, in the order in which they connected.

    If they all have the same priority, choosing the next one to serve does not scan the others.
    """

    def __init__(self, *, single: bool = False, preempts: bool = False) -> None:
        """Create an empty set of consumers.

        `single` enables single active consumer mode. With `preempts`, a consumer with a higher priority takes over from
        the active one.
        """
        self._preempts = preempts
        self._yielding: Consumer | None = None
        """The previous single active consumer, while a consumer with a higher priority waits to take over.

        No consumer is active until the previous one has settled all its deliveries. It is None at other times.
        """
        self._single = single
        self._all: dict[Consumer, None] = {}
        self._active: dict[Consumer, None] = {}
        self._waiting: dict[Consumer, int] = {}
        """The consumers that have asked for more messages, each with the sort key that sets its turn."""
        self._able: dict[Consumer, int] = {}
        """The consumers that have asked for more messages and had room for them when last checked.

        The value is the sort key that sets the consumer's turn. Each also has an entry in `_heap`.
        """
        self._able_by_priority: dict[int, int] = {}
        self._heap: list[tuple[int, int, Consumer]] = []
        """Heap that yields the next consumer to serve.

        Its entries are (negated priority, sort key, consumer). An entry is outdated, and is skipped, unless `_able` has
        the same sort key for that consumer.
        """
        self._order = count()
        self.former_shares: FormerShares | None = None
        """The delivery limits of consumers that have left, kept so that a new one on the same connection inherits them.

        These are the adaptive limits on unsettled deliveries (`KeyShare`). Only a queue with an ordering key has them;
        otherwise this is None.
        """
        self._is_bounded = False
        self._sending: dict[int, dict[Consumer, float]] = {}
        """The consumers that have just joined or received a batch, and so should soon ask for messages.

        They are grouped by priority. Each maps to the monotonic time at which it joined or received the batch.
        """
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
        """Add a consumer. Raises `FailedPreconditionError` on a conflict over exclusive access."""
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
            self._heap = sorted((-able.priority, order, able) for able, order in self._able.items())

    def _activate_next(self) -> None:
        self._yielding = None
        if self._all and not self._active:
            successor = next(consumer for consumer in self._all if consumer.priority == self.top_priority)
            self._set_active(successor, True)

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
        """Record that a consumer should soon ask for messages, because it has just joined or received a batch."""
        if consumer in self._all:
            self._sending[consumer.priority][consumer] = now

    def want(self, consumer: Consumer) -> None:
        """Mark a consumer as waiting for its next batch."""
        if consumer in self._all and consumer not in self._waiting and not consumer.batch:
            self._sending[consumer.priority].pop(consumer, None)
            self._waiting[consumer] = self._next_place(consumer)
        self.refresh(consumer)

    def share_keys(self, shares_keys: bool) -> None:
        """Turn the spreading of ordering keys over the consumers on or off.

        When it is on, consumers get an adaptive limit on unsettled deliveries (`KeyShare`), and the one with the lowest
        `load` is served first. When it is off, the consumer that has waited longest is served first.
        """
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
        """Enforce or suspend the adaptive delivery limits (`KeyShare`) that spread ordering keys over consumers."""
        if is_bounded != self._is_bounded:
            self._is_bounded = is_bounded
            for consumer in self._all:
                consumer.is_bounded = is_bounded
                self.refresh(consumer)

    @property
    def are_peers(self) -> bool:
        """Whether the consumers are interchangeable: one priority, and no exclusive or single active consumer."""
        first = next(iter(self._all), None)
        return not (self._single or len(self._priorities) > 1 or (first and first.exclusive))

    def _next_place(self, consumer: Consumer) -> int:
        return next(self._order) + (LOAD_WEIGHT * consumer.load if self.former_shares else 0)

    def _line_up_again(self, consumer: Consumer) -> None:
        """Move a waiting consumer to the place in the serving order that matches its current load."""
        self.served(consumer)
        self._waiting[consumer] = self._next_place(consumer)
        self._drop_outdated()

    def refresh(self, consumer: Consumer) -> None:
        """Check again whether a consumer can take messages, because it may have gained credit or prefetch capacity."""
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
        """Return the consumer to serve next: the highest priority, then the longest waiting.

        In a queue with an ordering key, a lower `load` takes precedence over a longer wait.
        """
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
        """Return how many consumers of this `priority` are waiting for messages and had room when last checked."""
        return self._able_by_priority[priority]

    def rotate(self, consumer: Consumer) -> None:
        """Send a consumer that has just been served to the back of the round-robin order.

        It must be the consumer that `next` has returned.
        """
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
        """Remove a consumer from those that wait for messages, until it asks for more."""
        self._waiting.pop(consumer, None)
        if self._able.pop(consumer, None) is not None:
            self._able_by_priority[consumer.priority] -= 1
        if self._heap and self._heap[0][2] is consumer:
            heapq.heappop(self._heap)

    def demand(self, enough: int, now: float, message_bytes: int = 1) -> int:
        """Estimate how many messages of size `message_bytes` the consumers are about to take.

        It counts the free capacity of the consumers that are waiting for messages or are expected to ask soon. Counting
        stops once the total reaches `enough`.
        """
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
        """Return whether a consumer with a higher priority than `consumer` is about to ask for messages."""
        return any(other.capacity for other in self._keeping_up(now, consumer.priority))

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
"""Half-life in seconds of `ConsumerCapacity`, the moving average of how often consumers can take a message."""


class ConsumerCapacity:
    """Moving average of the fraction of time in which some consumer could accept a message."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since = clock.monotonic()
        self.available = False
        self._fraction = 0.0

    def record(self, available: bool) -> None:
        """Record that, from now on, some consumer can accept a message (`available`), or that none can."""
        if available != self.available:
            self._fraction = self.fraction()
            self._since = self._clock.monotonic()
            self.available = available

    def fraction(self) -> float:
        """Return the recent fraction of time, from 0 to 1, in which some consumer could accept a message."""
        weight: float = 0.5 ** ((self._clock.monotonic() - self._since) / HALF_LIFE)
        return self._fraction * weight + self.available * (1 - weight)
