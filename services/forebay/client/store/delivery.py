"""A message that came from a queue, and what is to become of it."""

from collections.abc import Callable, Iterable, Iterator
from weakref import WeakSet

from forebay.client.errors import SettledError
from forebay.pb.store.v1 import store_pb2 as pb


class SettlementBuffer:
    """Numbers of deliveries by what became of them, until they are taken for a request."""

    def __init__(
        self,
        batch_size: int,
        on_first: Callable[[], None],
        on_batch: Callable[[], None],
        on_missed: Callable[[Iterable[object]], None],
        current_task: Callable[[], object] = lambda: None,
    ) -> None:
        """`first` is called when the first is given after a request, `on_batch` when `batch_size` have gathered.

        `on_missed` is called when it is known that the store may not have some of them, with the tasks that gave them.
        """
        self._batch_size = batch_size
        self._on_first = on_first
        self._on_batch = on_batch
        self._on_missed = on_missed
        self._current_task = current_task
        self._tasks: WeakSet[object] = WeakSet()
        """The tasks that have settled since everything was last durable."""
        self._last_task: object = None
        self._deferred: set[int] = set()
        """Rejected deliveries whose dead letters are waiting in the store."""
        self._acked: list[int] = []
        self._requeued: list[int] = []
        self._rejected: list[int] = []
        self._buffered = 0
        self._credit = 0
        self.submitted = 0
        """Deliveries that were settled."""
        self.durable = 0
        """Deliveries whose settlement the store has on disk."""
        self.lost = False
        """The stream is gone: the store delivers again what it has not."""

    def ack(self, number: int) -> None:
        """Done with."""
        self._acked.append(number)
        self._count()

    def requeue(self, number: int) -> None:
        """To be delivered again."""
        self._requeued.append(number)
        self._count()

    def reject(self, number: int) -> None:
        """Not wanted."""
        self._rejected.append(number)
        self._count()

    def mark_lost(self) -> None:
        """The stream is gone."""
        if not self.lost and self.durable < self.submitted:
            self._report_missed()
        self.lost = True

    @property
    def unanswered(self) -> bool:
        """The store has yet to report some settlements as durable or deferred."""
        return not self.lost and self.durable + len(self._deferred) < self.submitted

    def answer(self, response: pb.ConsumeResponse) -> None:
        """Note the settlements that the store reports."""
        for run in response.deferred:
            self._deferred.update(range(run.first, run.first + run.count))
        for run in response.settled:
            self.durable += run.count
            if self._deferred:
                self._deferred.difference_update(range(run.first, run.first + run.count))
        if self.durable == self.submitted:
            self._forget_tasks()

    def _report_missed(self) -> None:
        self._on_missed(list(self._tasks))
        self._forget_tasks()

    def _forget_tasks(self) -> None:
        self._tasks.clear()
        self._last_task = None

    def _count(self) -> None:
        self.submitted += 1
        if (task := self._current_task()) is not self._last_task and task is not None:
            self._last_task = task
            self._tasks.add(task)
        if self.lost:
            self._report_missed()
        self._buffered += 1
        if self._buffered == 1:
            self._on_first()
        if self._buffered == self._batch_size:
            self._on_batch()

    def grant(self, credit: int) -> None:
        """Allow so many more deliveries."""
        self._credit += credit
        if self._credit >= self._batch_size:
            self._on_batch()

    def take(self) -> pb.ConsumeRequest | None:
        """All that has gathered; None when that is nothing."""
        if not self._buffered and not self._credit:
            return None
        request = pb.ConsumeRequest(credit=self._credit)
        for numbers, disposition in (
            (self._acked, pb.DISPOSITION_ACK),
            (self._requeued, pb.DISPOSITION_REQUEUE),
            (self._rejected, pb.DISPOSITION_REJECT),
        ):
            for first, count in consecutive_runs(numbers):
                request.settlements.add(first=first, count=count, disposition=disposition)
            numbers.clear()
        self._buffered = self._credit = 0
        return request


def consecutive_runs(numbers: list[int]) -> Iterator[tuple[int, int]]:
    """First number and length of each run of consecutive ones; sorts the list."""
    if not numbers:
        return
    numbers.sort()
    if numbers[-1] - numbers[0] == len(numbers) - 1:
        yield numbers[0], len(numbers)
        return
    first = before = numbers[0]
    for number in numbers[1:]:
        if number != before + 1:
            yield first, before - first + 1
            first = number
        before = number
    yield first, before - first + 1


class Delivery:
    """One message of a consumption. Settle each once: until then it counts against the prefetch.

    What is settled after its connection was lost, or never, is delivered again. All three ways return at once and are
    gathered; `Consumer.flush` waits until they are durable. They raise `SettledError` the second time, and where
    deliveries count as acknowledged when they are sent.
    """

    __slots__ = ("_delivery", "_settlements")

    def __init__(self, delivery: pb.Delivery, settlements: SettlementBuffer | None) -> None:
        """`settlements` of its stream; None: it is settled already."""
        self._delivery = delivery
        self._settlements = settlements

    @property
    def raw(self) -> pb.Delivery:
        """As it came over the wire."""
        return self._delivery

    @property
    def message(self) -> pb.Message:
        """What was published."""
        return self._delivery.message

    @property
    def body(self) -> bytes:
        """What it says."""
        return self._delivery.message.body

    @property
    def deliveries(self) -> int:
        """How often it was delivered before."""
        return self._delivery.deliveries

    @property
    def position(self) -> int:
        """Its place in the queue; grows, not without gaps."""
        return self._delivery.position

    def ack(self) -> None:
        """Done with it: it is removed from the queue."""
        self._settled().ack(self._delivery.number)

    def requeue(self) -> None:
        """Not done with it: it goes back to its place, which counts as a delivery."""
        self._settled().requeue(self._delivery.number)

    def reject(self) -> None:
        """Not wanted: it is dead-lettered, or removed where the queue has no dead letters."""
        self._settled().reject(self._delivery.number)

    def _settled(self) -> SettlementBuffer:
        settlements, self._settlements = self._settlements, None
        if settlements is None:
            raise SettledError(
                f"delivery {self._delivery.number} is already settled: settle each delivery exactly once"
            )
        return settlements
