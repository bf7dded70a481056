"""A consumer whose deliveries are pushed to a connection."""

from collections.abc import Callable, Sequence
from typing import Protocol

import structlog

from forebay.common.errors import NotFoundError, ServiceError, UnavailableError
from forebay.runtime.transfer_budget import TransferBudget
from forebay.store.broker.queue import Queue
from forebay.store.queueing.delivery.consumers import Consumer, Settlement
from forebay.store.queueing.delivery.uncertainty import earlier_deliveries
from forebay.store.queueing.loop_pass import DELIVERY, LoopPass

log = structlog.stdlib.get_logger(__name__)

UNLIMITED = (1 << 32) - 1


class ConsumerFactory(Protocol):
    """A function that creates a `Consumer` with the client's options already filled in."""

    def __call__(self, *, wake: Callable[[], None], send_now: Callable[[int], bool]) -> Consumer:
        """Create the consumer."""
        ...


class Receiver(Protocol):
    """The interface through which a subscription hands deliveries to a protocol's connection."""

    @property
    def writable(self) -> bool:
        """Whether the receiver can accept another batch. It calls `Subscription.wake` when it can again."""
        ...

    def deliver(
        self, subscription: Subscription, contents: Sequence[bytes], earlier: Sequence[int], first: int
    ) -> None:
        """Send stored messages to the client, with delivery numbers that start at `first`.

        `earlier` has each message's number of earlier deliveries; see `earlier_deliveries`.
        """
        ...

    def cancelled(self, subscription: Subscription, error: ServiceError) -> None:
        """Handle a subscription that has ended with `error`, because its queue cancelled it or a delivery failed."""
        ...


class Subscription:
    """One consumer of one queue. Without `start`, it receives messages only through `get`."""

    __slots__ = ("_budget", "_loop_pass", "_receiver", "_scheduled", "consumer", "queue", "started")

    def __init__(
        self,
        queue: Queue,
        new_consumer: ConsumerFactory,
        receiver: Receiver,
        budget: TransferBudget,
        loop_pass: LoopPass,
    ) -> None:
        self.queue = queue
        self.consumer = consumer = new_consumer(wake=self.wake, send_now=self._send_now)
        self.started = False
        self._receiver = receiver
        self._budget = budget
        self._loop_pass = loop_pass
        self._scheduled = False
        consumer.credit = 1 << 62
        consumer.receive_limit = UNLIMITED
        consumer.awaits_commits = False

    def start(self, *, immediate: bool = False) -> None:
        """Start consuming. Raises like `Queue.attach`.

        With `immediate`, the queue passes small batches to the receiver synchronously. The receiver must then not call
        the queue while it handles a batch.
        """
        self.queue.attach(self.consumer)
        self.consumer.immediate = immediate
        self.started = True
        self.wake()

    async def get(self) -> bool:
        """Pass the queue's first message to the receiver, as for `basic.get`. Return whether there was one."""
        delivered = self.consumer.outstanding.next
        await self.queue.deliver_one(self.consumer)
        self._send()
        return self.consumer.outstanding.next > delivered

    def wake(self) -> None:
        """Schedule this subscription to send its pending deliveries and ask the queue for more.

        The work is deferred, so that it never runs inside a call from the queue.
        """
        if not self._scheduled:
            self._scheduled = True
            self._loop_pass.add(DELIVERY, self._pump)

    def _pump(self) -> None:
        self._scheduled = False
        self._send()
        if failure := self.consumer.failure:
            self.consumer.failure = None
            self._receiver.cancelled(self, failure)
            return
        # The receiver's other consumers must get to ask too, before this one's next batch fills its buffer.
        immediate = self.consumer.immediate
        self.consumer.immediate = False
        self.request()
        self.consumer.immediate = immediate

    def request(self) -> None:
        """Ask the queue for the next batch now, if the receiver can take one."""
        if self.started and not self.consumer.left and self._receiver.writable:
            self.queue.want(self.consumer)

    def _send(self) -> None:
        consumer = self.consumer
        self._budget.release(consumer)
        if consumer.batch and (consumer.no_ack or not consumer.left):
            self._deliver()
        else:
            consumer.batch = []

    def _send_now(self, size_bytes: int) -> bool:
        """Deliver the consumer's batch at once if it is small enough; see `Consumer.send_now`."""
        if size_bytes > self._loop_pass.early_bytes:
            return False
        self._loop_pass.early_bytes -= size_bytes
        try:
            self._deliver()
        except Exception:  # It must not crash the queue.
            log.exception("a delivery failed unexpectedly", consumer=self.consumer.name)
            self.consumer.failure = UnavailableError("a delivery failed: see the Store's log")
            return False
        return self._receiver.writable

    def _deliver(self) -> None:
        consumer = self.consumer
        runs = consumer.batch
        consumer.batch = []
        contents: list[bytes] = []
        earlier: list[int] = []
        for run in runs:
            contents += run.contents or ()
            if consumer.uncertain_below and run.first < consumer.uncertain_below[run.level]:
                earlier += earlier_deliveries(run, consumer.uncertain_below)
            else:
                earlier += run.deliveries or [0] * len(run.ids)
        self._receiver.deliver(self, contents, earlier, consumer.batch_first)

    def settle(self, settlements: Sequence[Settlement]) -> None:
        """Acknowledge, reject or requeue deliveries, unless the queue has already requeued them itself."""
        self._on_queue(self.queue.settle, settlements)

    def check(self) -> None:
        """Raise `ServiceError` if this subscription's deliveries can no longer be acknowledged.

        That is so if the queue has requeued them or is about to. Nothing is raised if the queue was deleted.
        """
        failure = self.consumer.failure
        if failure and not isinstance(failure, NotFoundError):
            raise failure
        if not self.consumer.left:
            self.queue.settle(self.consumer, ())

    def cancel(self) -> None:
        """Stop consuming. The deliveries so far can still be settled."""
        self._send()
        self.started = False
        self._on_queue(self.queue.cancel)

    def close(self) -> None:
        """Stop consuming, and return the unsettled deliveries to the queue."""
        consumer = self.consumer
        self.started = False
        self._on_queue(self.queue.leave)
        consumer.outstanding.take_all()  # After a crash of the queue, they would still count for a shared limit.
        consumer.left = True
        consumer.batch = []
        consumer.failure = None
        consumer.disconnect()
        self._budget.release(consumer)

    def _on_queue(self, operation: Callable[..., None], *arguments: object) -> None:
        if self.consumer.left:
            return
        try:
            operation(self.consumer, *arguments)
        except UnavailableError:
            return  # A queue that has crashed reports that through `failure`.


SubscriptionFactory = Callable[[Queue, ConsumerFactory, Receiver], Subscription]
