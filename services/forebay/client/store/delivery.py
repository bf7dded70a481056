"""Defines `Delivery`, a received message, and the buffer that batches acks, requeues and rejections."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import Protocol
from weakref import WeakSet

from forebay.client.errors import ClientError, SettledError
from forebay.client.inbox import Inbox
from forebay.client.store.error_texts import as_error
from forebay.client.store.messages import MqttProperties, as_delay_ms, exchange_of, make_reply, read_mqtt_properties
from forebay.common.arguments import Body, Seconds
from forebay.common.library_log import LibraryLogger
from forebay.pb.store.v1 import store_pb2 as pb

log = LibraryLogger(__name__)


class Settlements(Protocol):
    """The interface through which a `Delivery` reports that it was acknowledged, requeued or rejected."""

    @property
    def lost(self) -> bool:
        """Whether this consumer has lost its hold on the message, so that the Store may deliver it to another one."""

    def ack(self, number: int) -> None:
        """Record the acknowledgement of the delivery with this number."""

    def requeue(self, number: int, delay_ms: int = 0, error: str = "") -> None:
        """Record that the delivery with this number was requeued."""

    def reject(self, number: int, error: str = "") -> None:
        """Record that the delivery with this number was rejected."""


class HandlerRun(Protocol):
    """The interface through which a `Delivery` tells a worker that its handler has started or ended."""

    def start(self) -> None:
        """Record that the worker's handler has started to process the delivery."""

    def finish(self) -> None:
        """Record that the worker's handler has finished processing the delivery."""

    def time_out(self) -> None:
        """Requeue the delivery, because its handler has exceeded the queue's `ackTimeout`."""


class SettlementBuffer:
    """Buffers a Consume stream's acks, requeues, rejections and flow-control credit for the next request.

    It also tracks which of them the Store has reported as durable.
    """

    def __init__(
        self,
        batch_size: int,
        on_first: Callable[[], None],
        on_batch: Callable[[], None],
        on_missed: Callable[[Iterable[object]], None],
        current_task: Callable[[], object] = lambda: None,
    ) -> None:
        """Create an empty buffer for acks, requeues and rejections (together called settlements).

        `on_first` is called for the first settlement after each request. `on_batch` is called once `batch_size`
        settlements are buffered. `on_missed` is called if settlements may have been lost, and receives the asyncio
        tasks that made them.
        """
        self._batch_size = batch_size
        self._on_first = on_first
        self._on_batch = on_batch
        self._on_missed = on_missed
        self._current_task = current_task
        self._tasks: WeakSet[object] = WeakSet()
        """The asyncio tasks to notify if acks, requeues or rejections are lost with the stream.

        A task is added when it acks, requeues or rejects a message. The set is cleared once the Store has reported all
        of those as durable.
        """
        self._last_task: object = None
        self._warned = False
        self._deferred: set[int] = set()
        """Delivery numbers of rejected messages that the Store has not finished dead-lettering."""
        self._acked: list[int] = []
        self._requeued: list[int] = []
        self._rejected: list[int] = []
        self._released: list[int] = []
        self._detailed: list[pb.Settlement] = []
        """The buffered requeues and rejections that have a delay or an error, or report a timeout.

        Each is sent as a separate entry, whereas other settlements of consecutive deliveries are merged into a range.
        """
        self.buffered = 0
        """Number of acks, requeues, rejections and releases that have not been put into a request yet."""
        self.restores_credit = False
        """Whether each ack, requeue or rejection also gives the Store flow-control credit for one more delivery."""
        self._credit = 0
        self._credit_bytes = 0
        self.submitted = 0
        """Number of deliveries that were acked, requeued, rejected or released on this stream."""
        self.durable = 0
        """Number of this stream's acks, requeues, rejections and releases that the Store has reported as durable."""
        self._asked = 0
        """The value of the counter `submitted` when the client last asked the Store for a durability report.

        That counter counts this stream's acks, requeues, rejections and releases.
        """
        self._wants_report = False
        self._wants_stop = False
        self.lost = False
        """Whether the Consume stream has ended.

        Messages whose acknowledgements were not reported as durable may be redelivered.
        """

    def ack(self, number: int) -> None:
        """Buffer an acknowledgement."""
        self._acked.append(number)
        self._count()

    def requeue(self, number: int, delay_ms: int = 0, error: str = "") -> None:
        """Buffer a request to put the delivery `number` back into its queue, optionally after a delay."""
        if delay_ms or error:
            requeue = pb.Settlement(
                first=number, count=1, disposition=pb.DISPOSITION_REQUEUE, delay_ms=delay_ms, error=error
            )
            self._detailed.append(requeue)
        else:
            self._requeued.append(number)
        self._count()

    def time_out(self, number: int) -> None:
        """Buffer the requeue of a job that has exceeded the queue's `ackTimeout`."""
        requeue = pb.Settlement(first=number, count=1, disposition=pb.DISPOSITION_REQUEUE, timed_out=True)
        self._detailed.append(requeue)
        self._count()

    def reject(self, number: int, error: str = "") -> None:
        """Buffer a rejection."""
        if error:
            self._detailed.append(pb.Settlement(first=number, count=1, disposition=pb.DISPOSITION_REJECT, error=error))
        else:
            self._rejected.append(number)
        self._count()

    def release(self, number: int) -> None:
        """Buffer a request to put a delivery back into its queue, because no handler has started on it."""
        self._released.append(number)
        if not self.lost:  # No work is repeated, so there is nothing to warn of.
            self._count()

    def stop_deliveries(self) -> None:
        """Make the next request tell the Store to stop sending messages, even if flow-control credit remains."""
        self._wants_stop = True
        self._on_batch()

    def unsent_releases(self) -> set[int]:
        """Return the numbers of the deliveries whose release is buffered, but not in a request yet."""
        return set(self._released)

    def mark_lost(self) -> None:
        """Record that the Consume stream has ended.

        If the Store has not confirmed all acknowledgements as durable, report that some may have been lost.
        """
        if not self.lost and self.durable < self.submitted:
            self._report_missed()
        self.lost = True

    @property
    def unanswered(self) -> bool:
        """Whether some acks, requeues or rejections are still waiting for the Store's answer.

        The Store answers that one is durable, or that a rejected message is still waiting to be dead-lettered.
        """
        return not self.lost and self.durable + len(self._deferred) < self.submitted

    def ask_for_report(self) -> bool:
        """Make the next request ask the Store which acks, requeues and rejections are durable.

        Returns False, and asks nothing, if earlier requests have already asked about all of them. Otherwise returns
        True.
        """
        self._wants_report = self._asked < self.submitted
        return self._wants_report

    def answer(self, response: pb.ConsumeResponse) -> None:
        """Record which acks, requeues and rejections the Store's response reports as durable.

        Also record the rejections that are not durable yet, because their dead letters still wait for the dead-letter
        target.
        """
        for run in response.deferred:
            self._deferred.update(range(run.first, run.first + run.count))
        for run in response.settled:
            self.durable += run.count
            if self._deferred:
                self._deferred.difference_update(range(run.first, run.first + run.count))
        if self.durable == self.submitted:
            self._forget_tasks()

    def _report_missed(self) -> None:
        if not self._warned:
            self._warned = True
            log.warning("the consumer was closed or disconnected before its acknowledgements were confirmed")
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
        self.buffered += 1
        self._credit += self.restores_credit
        if self.buffered == 1:
            self._on_first()
        if self.buffered == self._batch_size:
            self._on_batch()

    def grant(self, credit: int) -> None:
        """Buffer flow-control credit that lets the Store send `credit` more deliveries."""
        self._credit += credit
        if self._credit >= self._batch_size:
            self._on_batch()

    def grant_bytes(self, size: int, send_at: int) -> None:
        """Allow the Store to send `size` more bytes of messages.

        This flow-control credit is buffered, and triggers a request once it adds up to `send_at` bytes.
        """
        self._credit_bytes += size
        if self._credit_bytes >= send_at:
            self._on_batch()

    def take(self) -> pb.ConsumeRequest | None:
        """Empty the buffer into a Consume request with its acks, requeues, rejections and flow-control credit.

        Returns None if there is nothing to send.
        """
        if not (self.buffered or self._credit or self._credit_bytes or self._wants_report or self._wants_stop):
            return None
        request = pb.ConsumeRequest(credit=self._credit, credit_bytes=self._credit_bytes)
        if self._wants_stop:
            request.stop_deliveries = True
            self._wants_stop = False
        if self._wants_report:
            request.flush = True
            self._wants_report = False
            self._asked = self.submitted
        for numbers, disposition in (
            (self._acked, pb.DISPOSITION_ACK),
            (self._requeued, pb.DISPOSITION_REQUEUE),
            (self._rejected, pb.DISPOSITION_REJECT),
            (self._released, pb.DISPOSITION_RELEASE),
        ):
            for first, count in consecutive_runs(numbers) if numbers else ():
                request.settlements.add(first=first, count=count, disposition=disposition)
            numbers.clear()
        if self._detailed:
            request.settlements.extend(self._detailed)
            self._detailed.clear()
        self.buffered = self._credit = self._credit_bytes = 0
        return request


def consecutive_runs(numbers: list[int]) -> Iterator[tuple[int, int]]:
    """Yield the first number and length of each run of consecutive numbers. Sorts the list in place."""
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
    """A message received by a `Consumer`.

    Unless the consumer uses `no_ack`, settle it by calling exactly one of `ack`, `requeue` and `reject`. Until then, it
    counts against the prefetch limit. These methods return immediately, and their results are sent in batches.
    `Consumer.flush` waits until they are durable.

    A message is redelivered if it is never settled, or if it is settled after its connection was lost. A `Worker`
    remembers such a late result, and applies it when the Store gives the message back to that worker.
    """

    __slots__ = ("_delivery", "_has_timed_out", "_job", "_replies", "_settlements", "_was_told_lost")

    def __init__(self, delivery: pb.Delivery, settlements: Settlements | None) -> None:
        """Wrap a received protobuf delivery.

        `settlements` receives its ack, requeue or rejection, and is None if the Store has acknowledged the message
        automatically.
        """
        self._delivery = delivery
        self._settlements = settlements
        self._replies: list[pb.Message] | None = None
        """The replies that the worker sends once the handler has returned, or None outside a worker."""
        self._job: HandlerRun | None = None
        self._has_timed_out = False
        self._was_told_lost = False
        """The value that the `lost` property had when the handler last read it.

        If it was True, the handler may have stopped work on the message without finishing.
        """

    def __repr__(self) -> str:
        # Bodies and headers may hold secrets, and this ends up in logs.
        return (
            f"<{type(self).__name__} address={self.address!r} position={self.position} "
            f"deliveries={self.deliveries} bytes={len(self.body)} settled={self.settled}>"
        )

    @property
    def raw(self) -> pb.Delivery:
        """The underlying protobuf delivery."""
        return self._delivery

    @property
    def message(self) -> pb.Message:
        """The published message, with its priority and dead-letter history."""
        return self._delivery.message

    @property
    def body(self) -> bytes:
        """The payload."""
        return self._delivery.message.body

    @property
    def address(self) -> str:
        """The routing key that the message was published with."""
        return self._delivery.message.address

    @property
    def headers(self) -> dict[str, str]:
        """A copy of the message's headers."""
        return dict(self._delivery.message.headers)

    @property
    def exchange(self) -> str:
        """The exchange that the message was published to."""
        return exchange_of(self._delivery.message)

    @property
    def content_type(self) -> str:
        """MIME type of the body; empty if the publisher set none."""
        return self._delivery.message.content_type

    @property
    def content_encoding(self) -> str:
        """MIME content encoding of the body; empty if the publisher set none."""
        return self._delivery.message.content_encoding

    @property
    def correlation_id(self) -> bytes:
        """Identifier that relates a reply to its request; empty if the publisher set none."""
        return self._delivery.message.correlation_id

    @property
    def reply_to(self) -> str:
        """Name of the queue for replies; empty if the publisher set none."""
        return self._delivery.message.reply_to

    @property
    def message_id(self) -> str:
        """The application's identifier; empty if the publisher set none."""
        return self._delivery.message.message_id

    @property
    def mqtt(self) -> pb.MqttOrigin | None:
        """Information about the MQTT client that published the message, or None for other protocols.

        The Store has authenticated the `user` and `device` in it. If `forwarded` is set, the message was published
        again, for example by a Shovel, and those names come from that trusted publisher.
        """
        message = self._delivery.message
        return message.mqtt if message.HasField("mqtt") else None

    @property
    def mqtt_properties(self) -> MqttProperties:
        """The payload format and all user properties of an MQTT 5 message."""
        return read_mqtt_properties(self._delivery.message.mqtt.properties)

    @property
    def settled(self) -> bool:
        """Whether the message has been acknowledged, requeued or rejected."""
        return self._settlements is None

    @property
    def lost(self) -> bool:
        """Whether another consumer may have this message now, because the connection broke before it was settled.

        In a `Worker`, this stays False while the Store keeps the message reserved for that worker. It also becomes
        False again if the worker gets the message back. If a handler last read True here, and returns without calling
        `ack`, `requeue` or `reject`, the worker assumes that it gave up, and requeues the message. It stays True
        once the job has exceeded the queue's `ackTimeout`.
        """
        self._was_told_lost = self._has_timed_out or self._is_lost()
        return self._was_told_lost

    def _is_lost(self) -> bool:
        settlements = self._settlements
        return settlements is not None and settlements.lost

    @property
    def deliveries(self) -> int:
        """Number of previous deliveries of the message."""
        return self._delivery.deliveries

    @property
    def position(self) -> int:
        """The message's position (offset) in its queue.

        Within a priority level, later messages have higher positions, but there can be gaps. A queue that is restored
        or created again reuses positions.
        """
        return self._delivery.position

    def reply(
        self,
        body: Body,
        *,
        headers: Mapping[str, str] | None = None,
        content_type: str = "",
        content_encoding: str = "",
    ) -> None:
        """Answer a request from a worker's handler. It has no effect on a message without `reply_to`.

        The worker sends the reply when the handler returns, and acknowledges the request once the reply is stored.

        Args:
            body: The payload. Text is encoded as UTF-8.
            headers: Application headers.
            content_type: MIME type of the body.
            content_encoding: MIME content encoding of the body.

        Raises:
            ClientError: The delivery is not in a worker's handler. Use `Store.reply` then.
        """
        if self._replies is None:
            raise ClientError("only a worker's handler can call reply on a delivery: use `store.reply(delivery, body)`")
        if self.reply_to:
            self._replies.append(make_reply(self.message, body, headers, content_type, content_encoding))

    def ack(self) -> None:
        """Acknowledge the message, which removes it from the queue.

        Raises:
            SettledError: It is already settled, or the consumer uses `no_ack`.
        """
        self._settled().ack(self._delivery.number)

    def requeue(self, *, delay: Seconds | None = None, error: str = "") -> None:
        """Return the message to its original position. The delivery counts toward the delivery limit.

        Args:
            delay: Seconds until it is delivered again, also after a restart or failover; at most 10 years. With None
                or 0, the queue's redelivery delay or the consumer's `backoff` applies.
            error: Why the message failed. It replaces an earlier error, and everyone who may read the message can see
                it. The first 1024 bytes are kept.

        Raises:
            ArgumentError: The delay is out of range. The message stays unsettled.
            SettledError: It is already settled, or the consumer uses `no_ack`.
        """
        delay_ms = as_delay_ms(delay)
        error = as_error(error)
        self._settled().requeue(self._delivery.number, delay_ms, error)

    def reject(self, *, error: str = "") -> None:
        """Give up on the message. Its queue keeps it as a failed job, or dead-letters it if it has a target.

        Args:
            error: Why the message failed, as in `requeue`.

        Raises:
            SettledError: It is already settled, or the consumer uses `no_ack`.
        """
        error = as_error(error)
        self._settled().reject(self._delivery.number, error)

    def _finish(self) -> None:
        """Tell the `Worker`, if there is one, that its handler has finished with this delivery."""
        if self._job:
            self._job.finish()

    def _complete(self, error: str = "") -> None:
        """Ack or requeue the message after a worker's handler has ended, unless the handler has settled it.

        The message is requeued if the handler failed with `error`. It is also requeued if the handler last read the
        `lost` property as true, because the handler may then have stopped early.
        """
        if self.settled:
            self._finish()
        elif error or self._was_told_lost:
            self._finish_with_requeue(error)
        else:
            self._finish_with_ack()

    def _time_out(self) -> bool:
        """Requeue a worker's job although its handler still runs. Return False if the handler has settled it."""
        if self.settled or not self._job:
            return False
        self._has_timed_out = True
        self._settlements = None
        self._job.time_out()
        return True

    def _finish_with_ack(self) -> None:
        self._finish()
        self.ack()

    def _finish_with_requeue(self, error: str) -> None:
        self._finish()
        self.requeue(error=error)

    def _settled(self) -> Settlements:
        settlements, self._settlements = self._settlements, None
        if settlements is None:
            raise SettledError(
                f"delivery {self._delivery.number} is already settled: settle each delivery exactly once"
            )
        return settlements


class ThreadSafeDelivery(Delivery):
    """A `Delivery` whose `ack`, `requeue` and `reject` methods can be called from any thread."""

    __slots__ = ("_inbox", "_original", "_unsettled")

    def __init__(self, delivery: Delivery, inbox: Inbox) -> None:
        """Wrap `delivery` for use in other threads. `inbox` passes their calls to the event loop of its consumer."""
        super().__init__(delivery._delivery, None)
        self._inbox = inbox
        self._original = delivery
        self._unsettled = [delivery]
        """A list that contains the delivery until it is acked, requeued or rejected.

        `list.pop` is atomic, so only one thread can remove the delivery and settle it.
        """

    @property
    def settled(self) -> bool:
        """Whether the message has been acknowledged, requeued or rejected."""
        return not self._unsettled

    def _is_lost(self) -> bool:
        return bool(self._unsettled) and self._original._is_lost()

    def ack(self) -> None:
        """Acknowledge the message. See `Delivery.ack`."""
        self._settle(Delivery.ack)

    def requeue(self, *, delay: Seconds | None = None, error: str = "") -> None:
        """Return the message to its queue. See `Delivery.requeue`."""
        as_delay_ms(delay)  # An invalid value must raise in the caller's thread.
        error = as_error(error)
        self._settle(lambda delivery: delivery.requeue(delay=delay, error=error))

    def reject(self, *, error: str = "") -> None:
        """Give up on the message. See `Delivery.reject`."""
        error = as_error(error)
        self._settle(lambda delivery: delivery.reject(error=error))

    def _complete(self, error: str = "") -> None:
        # One step for the loop, since this runs for every job.
        step: Callable[[Delivery], None] = Delivery._finish_with_ack
        if error or self._was_told_lost:
            step = partial(Delivery._finish_with_requeue, error=error)
        try:
            self._unsettled.pop()
        except IndexError:
            step = Delivery._finish
        self._inbox.post(step, self._original)

    def _time_out(self) -> bool:
        try:
            delivery = self._unsettled.pop()
        except IndexError:
            return False
        self._has_timed_out = True
        return delivery._time_out()

    def _settle(self, action: Callable[[Delivery], None]) -> None:
        try:
            delivery = self._unsettled.pop()
        except IndexError:
            raise SettledError(f"delivery {self.raw.number} is already settled: settle it exactly once") from None
        self._inbox.post(action, delivery)
