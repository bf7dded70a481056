"""One consumer as its stream sees it: deliveries and settlements in one response a turn."""

from collections.abc import Callable, Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FieldViolation, InvalidArgumentError, ServiceError, UnavailableError
from forebay.runtime.responsesize import BATCH_BYTES
from forebay.store.errors import UnknownDeliveryError
from forebay.store.queueing.consumers import MAX_OUTSTANDING, Consumer
from forebay.store.queueing.livequeue import LiveQueue
from forebay.store.queueing.queueprocess import QueueProcess
from forebay.store.queueing.responses import deliveries

_DISPOSITIONS = {pb.DISPOSITION_ACK, pb.DISPOSITION_REQUEUE, pb.DISPOSITION_REJECT}


class HubConsumer:
    """A `ConsumerSession`: nothing of it waits."""

    def __init__(self, queue: QueueProcess, start: pb.ConsumeStart, peer: str) -> None:
        """Raises what `QueueProcess.attach` raises."""
        self._queue = queue
        self._consumer = Consumer(
            start.consumer,
            peer,
            credit=start.credit,
            prefetch=start.prefetch,
            exclusive=start.exclusive,
            no_ack=start.no_ack,
            priority=start.priority,
            max_response_bytes=start.max_response_bytes,
        )
        self._reported_active: bool | None = None
        """What it was told last of whether it is active."""
        queue.attach(self._consumer)

    @property
    def wake(self) -> Callable[[], None]:
        """Called when `take` has something to give, when it failed, or when it became idle."""
        return self._consumer.wake

    @wake.setter
    def wake(self, wake: Callable[[], None]) -> None:
        self._consumer.wake = wake

    @property
    def failure(self) -> ServiceError | None:
        """Why it has ended: its queue crashed or was removed."""
        return self._consumer.failure

    def allow(self, credit: int) -> None:
        """So many more deliveries."""
        self._consumer.credit += credit
        self._consumer.wake()

    def settle(self, settlements: Sequence[pb.Settlement]) -> None:
        """What became of deliveries. Raises `InvalidArgumentError` for one that is not outstanding."""
        if self._consumer.failure:
            return
        try:
            with self._queue.for_consumer(self._consumer) as live:
                try:
                    for index, each in enumerate(settlements):
                        self._settle(live, index, each)
                finally:
                    live.dispatcher.serve()
        except UnavailableError:
            # The consumer is told of it as its failure.
            return

    def _settle(self, live: LiveQueue, index: int, each: pb.Settlement) -> None:
        if each.disposition not in _DISPOSITIONS:
            raise _invalid_settlement(index, "disposition", "is missing: set it to ack, requeue or reject")
        try:
            if each.count > self._consumer.outstanding.count:
                raise UnknownDeliveryError(each.first, each.count)
            live.dispatcher.settle(self._consumer, range(each.first, each.first + each.count), each.disposition)
        except UnknownDeliveryError as error:
            raise _invalid_settlement(index, "first", str(error)) from None

    def take(self) -> bytes | None:
        """The next response, serialised: deliveries of a turn, settlements that are durable, a change of `active`."""
        consumer = self._consumer
        if not consumer.batch and not consumer.left:
            self._request_batch()
        delivered = self._deliver() if consumer.batch else b""
        if len(delivered) > BATCH_BYTES // 2:
            return delivered  # Settlements could push it over the receive limit; they follow in the next response.
        return delivered + self._status_response().SerializeToString() or None

    def _status_response(self) -> pb.ConsumeResponse:
        """What there is beside deliveries."""
        consumer, response = self._consumer, pb.ConsumeResponse()
        deferred, consumer.deferred = consumer.deferred, []
        for numbers in deferred:
            response.deferred.add(first=numbers.start, count=len(numbers))
        settled, consumer.settled = consumer.settled[:MAX_OUTSTANDING], consumer.settled[MAX_OUTSTANDING:]
        for numbers in settled:
            response.settled.add(first=numbers.start, count=len(numbers))
        if self._reported_active is not consumer.active and not consumer.left:
            self._reported_active = response.active = consumer.active
        return response

    def _request_batch(self) -> None:
        try:
            with self._queue.for_consumer(self._consumer) as live:
                live.dispatcher.want(self._consumer)
        except UnavailableError:
            return

    def _deliver(self) -> bytes:
        consumer = self._consumer
        runs, consumer.batch = consumer.batch, []
        try:
            with self._queue.for_consumer(consumer) as live:
                delivered = deliveries(runs, consumer.batch_first, live.core.backing.position)
                if consumer.no_ack:
                    live.dispatcher.sent(consumer, range(consumer.batch_first, consumer.outstanding.next))
                return delivered
        except UnavailableError:
            return b""

    def leave(self, last_seen: int | None = None) -> None:
        """No more deliveries: what is outstanding goes back to the queue. What was settled is still reported."""
        if not self._consumer.left:
            try:
                with self._queue.for_consumer(self._consumer) as live:
                    live.dispatcher.leave(self._consumer, last_seen)
                    live.use()
            except UnavailableError:
                self._consumer.left = True

    @property
    def idle(self) -> bool:
        """It has left, and all that was settled is durable and was taken."""
        consumer = self._consumer
        return consumer.left and (
            consumer.failure is not None or not (consumer.unsettled or consumer.settled or consumer.deferred)
        )

    def close(self) -> None:
        """The stream is gone; leaves if it has not."""
        self.leave()
        self._consumer.wake = lambda: None


def _invalid_settlement(index: int, field: str, problem: str) -> InvalidArgumentError:
    path = f"settlements[{index}].{field}"
    return InvalidArgumentError(f"{path}: {problem}", violations=[FieldViolation(path, problem)])
