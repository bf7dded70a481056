"""The consumer behind a Consume stream: applies settlements and builds Consume responses."""

import asyncio
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress

from forebay.api.queue_settings import MAX_DELAY_MS
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FieldViolation, InvalidArgumentError, ServiceError, UnavailableError
from forebay.runtime.grpc.response_size import BATCH_BYTES
from forebay.runtime.monitoring.throttled_log import ThrottledLog
from forebay.runtime.transfer_budget import TransferBudget
from forebay.store.broker.queue import Queue
from forebay.store.errors import UnknownDeliveryError
from forebay.store.queueing.delivery.consumers import MAX_OUTSTANDING, Consumer, Settlement
from forebay.store.queueing.spec import QueueSpec

AUTO_PREFETCH = 100
"""The default prefetch of a consumer that does not manage credit."""
AUTO_CREDIT = 1 << 62
NO_CREDIT = "the consumer has no credit, so it gets nothing: set start.auto_credit, or grant credit in a request"
NO_CREDIT_SECONDS = 10.0
"""Time after which a consumer that has never had credit is logged."""

log = ThrottledLog("consumer has no credit", time.monotonic)

_DISPOSITIONS = {pb.DISPOSITION_ACK, pb.DISPOSITION_REQUEUE, pb.DISPOSITION_REJECT}


class StreamConsumer:
    """A `ConsumerSession` attached to one queue process."""

    def __init__(
        self, queue: Queue, start: pb.ConsumeStart, peer: str, budget: TransferBudget, wake: Callable[[], None]
    ) -> None:
        """Attach to the queue, or raise like `Queue.attach`. A batch holds `budget` until it has been sent."""
        self._budget = budget
        self._queue = queue
        self._credit_is_implied = _implies_auto_credit(start)
        is_automatic = start.auto_credit or self._credit_is_implied
        prefetch = start.prefetch or (AUTO_PREFETCH if is_automatic else 0)
        self._consumer = Consumer(
            start.consumer,
            peer,
            wake=wake,
            credit=AUTO_CREDIT if is_automatic else start.credit,
            prefetch=(1 << 32) - 1 if start.exclusive and start.unlimited_prefetch else prefetch,
            exclusive=start.exclusive,
            no_ack=start.no_ack,
            priority=start.priority,
            max_response_bytes=start.max_response_bytes,
            credit_bytes=start.credit_bytes if start.HasField("credit_bytes") else None,
        )
        self._reports_bytes = start.HasField("credit_bytes")
        self._reported_active: bool | None = None
        self._reported_spec: object = None
        self._consumer.unreported = [] if start.quiet else None
        queue.attach(self._consumer)
        self._notice = "" if self._consumer.credit else NO_CREDIT
        self._warning: asyncio.TimerHandle | None = None
        if self._notice:
            self._warning = asyncio.get_running_loop().call_later(NO_CREDIT_SECONDS, self._warn_without_credit)

    def _warn_without_credit(self) -> None:
        consumer = self._consumer
        if not (consumer.credit or consumer.batch_first):
            log.warn(queue=self._queue.spec.name, consumer=consumer.name, peer=consumer.peer, problem=NO_CREDIT)

    @property
    def failure(self) -> ServiceError | None:
        """See `ConsumerSession`."""
        return None if self._consumer.removing else self._consumer.failure

    def allow(self, credit: int, credit_bytes: int = 0) -> None:
        """See `ConsumerSession`."""
        if credit and self._credit_is_implied:
            self._credit_is_implied = False
            self._consumer.credit -= AUTO_CREDIT
            self._consumer.prefetch = max(self._consumer.prefetch, MAX_OUTSTANDING)
        self._consumer.credit += credit
        self._consumer.credit_bytes += credit_bytes
        self._consumer.wake()

    def settle(self, settlements: Sequence[pb.Settlement]) -> None:
        """See `ConsumerSession`."""
        if self._consumer.failure:
            return
        index = 0

        def checked() -> Iterator[Settlement]:
            nonlocal index
            for index, each in enumerate(settlements):
                yield self._check(index, each)

        try:
            self._queue.settle(self._consumer, checked())
        except UnknownDeliveryError as error:
            raise _invalid_settlement(index, "first", str(error)) from None
        except UnavailableError:
            pass  # The stream reports this through `failure`.

    def flush(self) -> None:
        """See `ConsumerSession`."""
        if not self._consumer.failure:
            with suppress(UnavailableError):  # The stream reports this through `failure`.
                self._queue.report_acknowledgements(self._consumer)

    def _check(self, index: int, each: pb.Settlement) -> Settlement:
        if each.disposition not in _DISPOSITIONS:
            raise _invalid_settlement(index, "disposition", "is missing: set it to ack, requeue or reject")
        if each.delay_ms > (MAX_DELAY_MS if each.disposition == pb.DISPOSITION_REQUEUE else 0):
            raise _invalid_settlement(
                index, "delay_ms", f"is {each.delay_ms}: use at most 10 years, and only to requeue"
            )
        if each.count > self._consumer.outstanding.count:
            raise UnknownDeliveryError(each.first, each.count)
        return range(each.first, each.first + each.count), each.disposition, each.delay_ms

    def take(self) -> bytes | None:
        """See `ConsumerSession`."""
        consumer = self._consumer
        if not consumer.batch:
            self._budget.release(consumer)
            if not consumer.left:
                self._queue.want(consumer)
        delivered = self._deliver() if consumer.batch and not consumer.removing else b""
        if len(delivered) > BATCH_BYTES // 2:
            return delivered  # Settlements could push it over the receive limit; they follow in the next response.
        is_outdated = self._reported_active is not consumer.active or self._reported_spec is not self._queue.spec
        if consumer.settled or consumer.deferred or is_outdated:
            delivered += self._status_response().SerializeToString()
        return delivered or None

    def _status_response(self) -> pb.ConsumeResponse:
        """Build the part of a response that is not deliveries."""
        consumer, response = self._consumer, pb.ConsumeResponse()
        response.notice, self._notice = self._notice, ""
        deferred, consumer.deferred = consumer.deferred, []
        for numbers in deferred:
            response.deferred.add(first=numbers.start, count=len(numbers))
        settled, consumer.settled = consumer.settled[:MAX_OUTSTANDING], consumer.settled[MAX_OUTSTANDING:]
        for numbers in settled:
            response.settled.add(first=numbers.start, count=len(numbers))
        if self._reported_active is not consumer.active and not consumer.left:
            self._reported_active = response.active = consumer.active
        if self._reported_spec is not self._queue.spec and not consumer.left:
            self._reported_spec = self._queue.spec
            response.requeue_mode = _requeue_mode(self._queue.spec)
        return response

    def _deliver(self) -> bytes:
        consumer = self._consumer
        runs = consumer.batch
        consumer.batch = []
        used = sum(run.size_bytes for run in runs) if self._reports_bytes else 0
        try:
            return self._queue.serialize(runs, consumer.batch_first, used)
        except UnavailableError:
            return b""

    def leave(self, last_seen: int | None = None) -> None:
        """See `ConsumerSession`."""
        if not self._consumer.left:
            try:
                self._queue.leave(self._consumer, last_seen)
            except UnavailableError:
                self._consumer.left = True

    @property
    def idle(self) -> bool:
        """See `ConsumerSession`."""
        consumer = self._consumer
        if consumer.no_ack and consumer.batch:
            return False
        return consumer.left and (
            consumer.failure is not None or not (consumer.unsettled or consumer.settled or consumer.deferred)
        )

    def close(self) -> None:
        """See `ConsumerSession`."""
        self.leave()
        self._budget.release(self._consumer)
        self._consumer.disconnect()
        if self._warning:
            self._warning.cancel()


def _implies_auto_credit(start: pb.ConsumeStart) -> bool:
    """Return whether a start has no limit of its own. With `no_ack`, a message that nobody asked for could be lost."""
    has_limit = start.prefetch or start.unlimited_prefetch or start.credit or start.HasField("credit_bytes")
    return not (has_limit or start.no_ack or start.auto_credit)


def _requeue_mode(spec: QueueSpec) -> pb.RequeueMode:
    if spec.redelivery_delay_ms or spec.requeue_delay_ms:
        return pb.REQUEUE_MODE_DELAYED
    return pb.REQUEUE_MODE_ORDERED if spec.single_active_consumer else pb.REQUEUE_MODE_IMMEDIATE


def _invalid_settlement(index: int, field: str, problem: str) -> InvalidArgumentError:
    path = f"settlements[{index}].{field}"
    return InvalidArgumentError(f"{path}: {problem}", violations=[FieldViolation(path, problem)])
