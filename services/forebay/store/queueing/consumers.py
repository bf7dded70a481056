"""The consumers of a queue: who may have messages, how many, and whose turn it is."""

from itertools import count
from typing import TYPE_CHECKING

from forebay.runtime.errors import FailedPreconditionError, ServiceError
from forebay.runtime.responsesize import receive_limit
from forebay.store.backing.run import Run
from forebay.store.queueing.outstanding import OutstandingDeliveries

if TYPE_CHECKING:
    from collections.abc import Callable

from forebay.runtime.clock import Clock

MAX_BATCH_MESSAGES = 200
"""Messages that a consumer gets at most before it is another's turn."""
MAX_BATCH_BYTES = 256 * 1024
"""Octets of them, but for the last one."""
MAX_OUTSTANDING = 65_535
"""Deliveries of a consumer without a settlement, whatever it allows."""


class Consumer:
    """One consumer. What is handed to it waits in `batch` until it goes out; meanwhile it gets no more."""

    def __init__(
        self,
        name: str,
        peer: str = "",
        *,
        credit: int = 0,
        prefetch: int = 0,
        exclusive: bool = False,
        no_ack: bool = False,
        priority: int = 0,
        max_response_bytes: int = 0,
    ) -> None:
        """`peer` is who it is, for people; the rest as in ConsumeStart."""
        self.name = name
        self.peer = peer
        self.credit = credit
        self.prefetch = prefetch or MAX_OUTSTANDING
        self.exclusive = exclusive
        self.no_ack = no_ack
        self.priority = priority
        self.receive_limit = receive_limit(max_response_bytes)
        self.oldest_since = 0.0
        """Monotonic time at which its oldest unsettled delivery became the oldest."""
        self.wake: Callable[[], None] = lambda: None
        """Called when there is something new for it."""
        self.active = False
        """It gets messages; not while another is the single active consumer."""
        self.outstanding = OutstandingDeliveries()
        self.batch: list[Run] = []
        self.batch_first = 0
        """Number of the first delivery of its turn."""
        self.unsettled = 0
        """Settlements that are not safe yet."""
        self.settled: list[range] = []
        """Settlements that are safe and that it was not told of."""
        self.deferred: list[range] = []
        """Rejections whose dead letters have to wait, not yet reported to it."""
        self.left = False
        self.failure: ServiceError | None = None

    @property
    def capacity(self) -> int:
        """Deliveries that it can have now."""
        if self.left or self.batch or not self.active:
            return 0
        return max(0, min(self.credit, self.prefetch - self.outstanding.count, MAX_BATCH_MESSAGES))

    def assign(self, run: Run) -> None:
        """These messages are delivered to it."""
        if not self.batch:
            self.batch_first = self.outstanding.next
        self.batch.append(run)
        self.outstanding.add(run)
        self.credit -= len(run)

    def record_settled(self, numbers: range) -> None:
        """What it has said of these deliveries is safe."""
        self.unsettled -= 1
        if self.settled and self.settled[-1].stop == numbers.start:
            self.settled[-1] = range(self.settled[-1].start, numbers.stop)
        else:
            self.settled.append(numbers)
        self.wake()

    def fail(self, error: ServiceError) -> None:
        """It ends: its queue is gone, or has dismissed it."""
        self.left = True
        self.failure = error
        self.wake()


class ConsumerSet:
    """All consumers of a queue, in the order in which they came."""

    def __init__(self, *, single: bool = False) -> None:
        """single: one of them alone gets messages."""
        self._single = single
        self._all: dict[Consumer, None] = {}
        self._waiting: dict[Consumer, int] = {}
        self._order = count()

    def __len__(self) -> int:
        return len(self._all)

    def all(self) -> list[Consumer]:
        """In the order in which they came."""
        return list(self._all)

    @property
    def exclusive(self) -> bool:
        """One of them is alone by right."""
        return any(consumer.exclusive for consumer in self._all)

    def check(self, *, exclusive: bool) -> None:
        """Raise `FailedPreconditionError` when one more may not take messages. exclusive: it would be the only one."""
        if self._all and (exclusive or self.exclusive):
            holder = next((each for each in self._all if each.exclusive), next(iter(self._all)))
            kind = "an exclusive consumer" if holder.exclusive else "a consumer, so exclusive access is not possible"
            problem = f"the queue has {kind} ({holder.name or 'unnamed'}, {holder.peer}): stop that consumer first"
            raise FailedPreconditionError(problem, reason="EXCLUSIVE")

    def add(self, consumer: Consumer) -> None:
        """One more. Raises `FailedPreconditionError` beside an exclusive one, or for an exclusive one beside others."""
        self.check(exclusive=consumer.exclusive)
        self._all[consumer] = None
        self._elect()

    def remove(self, consumer: Consumer) -> None:
        """It gets nothing any more; with a single active consumer the next one takes over."""
        consumer.active = False
        self._all.pop(consumer, None)
        self._waiting.pop(consumer, None)
        self._elect()

    def set_single(self, single: bool) -> None:
        """Whether one of them alone gets messages."""
        if single != self._single:
            self._single = single
            self._elect()

    def want(self, consumer: Consumer) -> None:
        """It has sent all it got, and would take more."""
        if consumer in self._all:
            self._waiting.setdefault(consumer, next(self._order))

    def next(self) -> Consumer | None:
        """Who gets the next messages: the highest priority, and among equals who has waited longest."""
        available = [consumer for consumer in self._waiting if consumer.capacity]
        return min(available, key=lambda consumer: (-consumer.priority, self._waiting[consumer])) if available else None

    def served(self, consumer: Consumer) -> None:
        """It has got its turn."""
        self._waiting.pop(consumer, None)

    @property
    def demand(self) -> int:
        """Deliveries that could be made at once."""
        return sum(consumer.capacity for consumer in self._waiting)

    def _elect(self) -> None:
        """Say who is active: all, or the one that is, else the one of the highest priority that came first."""
        active = [consumer for consumer in self._all if consumer.active]
        if not self._single:
            chosen = list(self._all)
        elif active:
            chosen = active[:1]
        else:
            chosen = [max(self._all, key=lambda consumer: consumer.priority)] if self._all else []
        for consumer in self._all:
            if consumer.active != (consumer in chosen):
                consumer.active = not consumer.active
                consumer.wake()


HALF_LIFE = 5.0
"""Seconds after which what was weighs half."""


class ConsumerCapacity:
    """Told when consumers become able to take a message, or unable."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since = clock.monotonic()
        self._available = False
        self._fraction = 0.0

    def record(self, available: bool) -> None:
        """Whether a message could be delivered from now on."""
        if available != self._available:
            self._fraction = self.fraction()
            self._since = self._clock.monotonic()
            self._available = available

    def fraction(self) -> float:
        """0 to 1."""
        weight: float = 0.5 ** ((self._clock.monotonic() - self._since) / HALF_LIFE)
        return self._fraction * weight + self._available * (1 - weight)
