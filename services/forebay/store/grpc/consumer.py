"""Connects a gRPC Consume stream to its queue.

It applies the client's acknowledgements, rejections and requeues, and builds the responses.
"""

import asyncio
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress

from forebay.api.queue_settings import MAX_DELAY_MS
from forebay.api.setting_values import OrderingKey
from forebay.common.errors import FieldViolation, InvalidArgumentError, ServiceError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.response_size import BATCH_BYTES
from forebay.runtime.monitoring.throttled_log import ThrottledLog
from forebay.runtime.transfer_budget import TransferBudget
from forebay.store.broker.queue import Queue, Run
from forebay.store.errors import UnknownDeliveryError
from forebay.store.listeners.traffic import Traffic
from forebay.store.queueing.delivery.consumers import MAX_OUTSTANDING, Consumer, Settlement
from forebay.store.queueing.delivery.ordering_keys import find_conflict
from forebay.store.queueing.delivery.responses import ENVELOPE_BYTES
from forebay.store.queueing.spec import QueueSpec

AUTO_PREFETCH = 100
"""The default prefetch of a consumer that does not manage credit."""
AUTO_CREDIT = 1 << 62
EARLY_BYTES = 8 << 10
"""Size limit in bytes of the buffer in which a Consume stream collects small batches of deliveries to send.

That buffer is not charged to the memory budget.
"""
NO_CREDIT = "the consumer has no credit, so it gets nothing: set start.auto_credit, or grant credit in a request"
NO_CREDIT_SECONDS = 10.0
"""Seconds after which a warning is logged about a consumer that has not had any delivery credit yet.

No warning is logged for a worker that names jobs in its start request.
"""

log = ThrottledLog("consumer has no credit", time.monotonic)

_DISPOSITIONS = {pb.DISPOSITION_ACK, pb.DISPOSITION_REQUEUE, pb.DISPOSITION_REJECT, pb.DISPOSITION_RELEASE}


class StreamConsumer:
    """The consumer of one gRPC Consume stream, attached to one queue. It implements `ConsumerSession`."""

    def __init__(
        self,
        queue: Queue,
        start: pb.ConsumeStart,
        peer: str,
        budget: TransferBudget,
        wake: Callable[[], None],
        *,
        connection: str = "",
        traffic: Traffic | None = None,
    ) -> None:
        """Attach a new consumer to the queue. Raises like `Queue.attach`.

        A batch of deliveries is charged to the memory `budget` until it has been sent, unless it goes to the small send
        buffer. `connection` is the client's network address. `peer` is its display name, which may come from a
        certificate that several pods share.
        """
        self._budget = budget
        self._queue = queue
        self._wake_stream = wake
        self._must_ask = True
        """Whether the consumer still has to tell the queue that it is ready for another batch of deliveries."""
        self._early: list[Run] = []
        """The send buffer: small batches of deliveries that the queue has handed over, and that are not sent yet.

        They are sent before the consumer's current `batch`. The queue can assign more messages to the consumer while
        they wait.
        """
        self._early_first = 0
        self._early_bytes = 0
        self._credit_is_implied = _implies_auto_credit(start)
        is_automatic = start.auto_credit or self._credit_is_implied
        prefetch = start.prefetch or (AUTO_PREFETCH if is_automatic else 0)
        self._consumer = Consumer(
            start.consumer,
            peer,
            wake=self._wake,
            send_now=self._send_now,
            credit=AUTO_CREDIT if is_automatic else start.credit,
            prefetch=(1 << 32) - 1 if start.exclusive and start.unlimited_prefetch else prefetch,
            exclusive=start.exclusive,
            no_ack=start.no_ack,
            priority=start.priority,
            max_response_bytes=start.max_response_bytes,
            credit_bytes=start.credit_bytes if start.HasField("credit_bytes") else None,
            whole_prefetch=start.whole_prefetch,
        )
        self._consumer.can_run_alone = True
        self._consumer.connection = connection or peer
        self._backoff_is_chosen = start.HasField("backoff")
        # Consumers that manage their credit get no backoff by default, because they may rely on the order.
        self._consumer.backoff = start.backoff if self._backoff_is_chosen else is_automatic and not start.exclusive
        # This is how a worker's `strict_order` arrives.
        self._consumer.needs_order |= self._backoff_is_chosen and not start.backoff and prefetch == 1
        self._consumer.forwarding = start.forwarding and start.exclusive
        worker = start.worker if start.HasField("worker") else None
        self._consumer.resuming = start.resuming and worker is None
        # Workers arrive like this. A buffering consumer has more credit than prefetch.
        self._consumer.knows_its_handlers |= not is_automatic and 0 < start.credit <= start.prefetch
        self._reports_bytes = start.HasField("credit_bytes")
        self._reports_expiry = start.worker.yields_expiring
        self._reported_active: bool | None = None
        self._reported_spec: object = None
        self._consumer.unreported = [] if start.quiet else None
        self._notice = "" if self._consumer.credit or start.worker.jobs else NO_CREDIT
        queue.attach(self._consumer, worker)
        self._traffic = traffic or Traffic()
        self._traffic.add_consumer(self._consumer.outstanding)
        self._warning: asyncio.TimerHandle | None = None
        if self._notice:
            self._warning = asyncio.get_running_loop().call_later(NO_CREDIT_SECONDS, self._warn_without_credit)

    def _wake(self) -> None:
        self._must_ask = True
        self._wake_stream()

    def _send_now(self, size_bytes: int) -> bool:
        """Move the consumer's new batch to the stream's send buffer, and return whether it fit.

        The buffer holds at most `EARLY_BYTES`. See `Consumer.send_now`.
        """
        consumer = self._consumer
        count = consumer.outstanding.next - consumer.batch_first
        early_bytes = self._early_bytes + size_bytes + ENVELOPE_BYTES * count
        if early_bytes > EARLY_BYTES:
            return False
        if not self._early:
            self._early_first = consumer.batch_first
        self._early += consumer.batch
        self._early_bytes = early_bytes
        consumer.batch = []
        self._wake_stream()
        return True

    def _warn_without_credit(self) -> None:
        consumer = self._consumer
        if not (consumer.credit or consumer.batch_first):
            log.warn(queue=self._queue.spec.name, consumer=consumer.name, peer=consumer.peer, problem=NO_CREDIT)

    @property
    def failure(self) -> ServiceError | None:
        """The error that ended the session, e.g. because its queue crashed or was removed."""
        return None if self._consumer.is_batch_pending else self._consumer.failure

    def allow(self, credit: int, credit_bytes: int = 0) -> None:
        """Grant credit for more deliveries."""
        consumer = self._consumer
        was_limited = consumer.credit <= 0 or consumer.credit_bytes <= 0 or self._credit_is_implied
        if credit and self._credit_is_implied:
            self._credit_is_implied = False
            consumer.credit -= AUTO_CREDIT
            consumer.prefetch = MAX_OUTSTANDING
            if not self._backoff_is_chosen:
                consumer.backoff = False
                self._reported_spec = None
        consumer.credit += credit
        consumer.credit_bytes += credit_bytes
        if was_limited:
            consumer.wake()

    def stop_deliveries(self) -> None:
        """Stop giving the consumer new messages. It may still acknowledge, reject or requeue those that it has."""
        self._credit_is_implied = False
        self._consumer.prefetch = 0

    def settle(self, settlements: Sequence[pb.Settlement]) -> None:
        """Apply settlements. See `ConsumerSession`."""
        if self._consumer.failure:
            return
        index = 0

        def checked() -> Iterator[Settlement]:
            nonlocal index
            for index, item in enumerate(settlements):
                yield self._check(index, item)

        try:
            self._queue.settle(self._consumer, checked())
        except UnknownDeliveryError as error:
            raise _invalid_settlement(index, "first", str(error)) from None
        except UnavailableError:
            pass  # The stream reports this through `failure`.

    def flush(self) -> None:
        """Ask the queue to tell the client once its acknowledgements so far are durable.

        This works even if the client has turned off automatic reports of durable acknowledgements.
        """
        if not self._consumer.failure:
            with suppress(UnavailableError):  # The stream reports this through `failure`.
                self._queue.report_acknowledgements(self._consumer)

    def _check(self, index: int, item: pb.Settlement) -> Settlement:
        if item.disposition not in _DISPOSITIONS:
            raise _invalid_settlement(index, "disposition", "is missing: set it to ack, requeue or reject")
        if item.delay_ms > (MAX_DELAY_MS if item.disposition == pb.DISPOSITION_REQUEUE else 0):
            raise _invalid_settlement(
                index, "delay_ms", f"is {item.delay_ms}: use at most 10 years, and only to requeue"
            )
        if item.count > self._consumer.outstanding.count:
            raise UnknownDeliveryError(item.first, item.count)
        numbers = range(item.first, item.first + item.count)
        return numbers, item.disposition, item.delay_ms, item.already_counted, item.timed_out, item.error

    def take(self) -> bytes | None:
        """Return the next serialized response for the client, or None if there is nothing to send.

        A response holds deliveries or status updates, such as acknowledgements that have become durable, or both.
        """
        consumer = self._consumer
        if self._must_ask and not (consumer.batch or self._early):
            self._ask()
        if consumer.job_report is not None:
            return self._status_response().SerializeToString()
        delivered = b""
        if self._early:
            delivered = self._deliver_early()
        if not delivered and consumer.batch and not consumer.is_batch_pending:
            runs, consumer.batch = consumer.batch, []
            self._must_ask = True
            delivered = self._serialize(runs, consumer.batch_first)
        if len(delivered) > BATCH_BYTES // 2:
            return delivered  # Settlements could push it over the receive limit; they follow in the next response.
        is_outdated = self._reported_active is not consumer.active or self._reported_spec is not self._queue.spec
        if consumer.settled or consumer.deferred or is_outdated:
            delivered += self._status_response().SerializeToString()
        return delivered or None

    def _status_response(self) -> pb.ConsumeResponse:
        """Build a Consume response with the pending status updates, but no messages.

        Examples are acknowledgements that have become durable, and a change of the active consumer.
        """
        consumer, response = self._consumer, pb.ConsumeResponse()
        response.notice, self._notice = self._notice, ""
        if consumer.job_report is not None:
            response.job_report.CopyFrom(consumer.job_report)
            consumer.job_report = None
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
            response.requeue_mode = _requeue_mode(self._queue.spec, backoff=consumer.backoff)
            response.job_rules.CopyFrom(_job_rules(self._queue.spec))
        return response

    def _ask(self) -> None:
        """Tell the queue that the consumer is ready for another batch of deliveries.

        Unless the consumer uses `no_ack`, the queue may afterwards put small batches directly into the send buffer.
        """
        consumer = self._consumer
        self._must_ask = False
        self._budget.release(consumer)
        if not consumer.left:
            consumer.immediate = False
            self._queue.want(consumer)
            consumer.immediate = not consumer.no_ack  # With `no_ack`, deliveries wait until their removal is durable.

    def _deliver_early(self) -> bytes:
        runs, self._early = self._early, []
        self._early_bytes = 0
        # The queue has taken them back from a consumer that it has dismissed.
        return b"" if self._consumer.left else self._serialize(runs, self._early_first)

    def _serialize(self, runs: Sequence[Run], first: int) -> bytes:
        used = sum(run.size_bytes for run in runs) if self._reports_bytes else 0
        try:
            return self._queue.serialize(runs, first, used, with_expiry=self._reports_expiry)
        except UnavailableError:
            return b""

    def leave(self, last_seen: int | None = None) -> None:
        """Stop deliveries and requeue the outstanding ones. See `ConsumerSession`."""
        if not self._consumer.left:
            if self._early:  # As a part of the unsent batch, they return to the queue uncounted.
                self._consumer.batch[:0] = self._early
                self._consumer.batch_first = self._early_first
                self._early = []
            try:
                self._queue.leave(self._consumer, last_seen)
            except UnavailableError:
                self._consumer.left = True

    @property
    def idle(self) -> bool:
        """Whether the consumer has left and all its settlements are durable and reported."""
        consumer = self._consumer
        if consumer.no_ack and consumer.batch:
            return False
        return consumer.left and (
            consumer.failure is not None or not (consumer.unsettled or consumer.settled or consumer.deferred)
        )

    def close(self) -> None:
        """Release the session after its stream has ended, calling `leave` if necessary."""
        self.leave()
        self._budget.release(self._consumer)
        self._consumer.disconnect()
        self._traffic.remove_consumer(self._consumer.outstanding)
        if self._warning:
            self._warning.cancel()


def _implies_auto_credit(start: pb.ConsumeStart) -> bool:
    """Return whether to grant a consumer delivery credit automatically, although it did not ask for that.

    This is done if its start request sets neither a prefetch limit nor credit. It is not done for a `no_ack` consumer,
    which could lose a message that it had not asked for.
    """
    has_limit = start.prefetch or start.unlimited_prefetch or start.credit or start.HasField("credit_bytes")
    return not (has_limit or start.no_ack or start.auto_credit)


def _requeue_mode(spec: QueueSpec, *, backoff: bool) -> pb.RequeueMode:
    if spec.redelivery_delay_ms or spec.requeue_delay_ms:
        return pb.REQUEUE_MODE_DELAYED
    if spec.single_active_consumer:
        return pb.REQUEUE_MODE_ORDERED
    return pb.REQUEUE_MODE_DELAYED if backoff else pb.REQUEUE_MODE_IMMEDIATE


def _job_rules(spec: QueueSpec) -> pb.JobRules:
    key = "" if find_conflict(spec) else spec.ordering_key
    header = key.removeprefix(OrderingKey.HEADER) if key.startswith(OrderingKey.HEADER) else ""
    is_address = key == OrderingKey.ADDRESS
    return pb.JobRules(ordered_by_address=is_address, ordering_header=header, ack_timeout_ms=spec.ack_timeout_ms)


def _invalid_settlement(index: int, field: str, problem: str) -> InvalidArgumentError:
    path = f"settlements[{index}].{field}"
    return InvalidArgumentError(f"{path}: {problem}", violations=[FieldViolation(path, problem)])
