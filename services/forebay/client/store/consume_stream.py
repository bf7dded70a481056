"""Runs a consumer's Consume stream, and opens a new one when it breaks.

When a stream breaks:

- Buffered deliveries are discarded, because the Store delivers them again. The Store also redelivers messages whose
  acks, requeues or rejections were not sent. A worker's running handlers continue; see `jobs.py`.
- With `no_ack`, buffered deliveries are kept, because the Store redelivers nothing. The break is counted in
  `interruptions`.
- After an `ACK_TIMEOUT`, the consumer reconnects only when the application asks for a delivery. A stuck application
  therefore gets no more messages.

On closing, the consumer tells the Store which delivery the application saw last. Later deliveries then do not count
toward the queue's delivery limit.
"""

import asyncio
from contextlib import suppress
from typing import Any

import grpc
from grpc.aio import AioRpcError

from forebay.client.errors import ProtocolError
from forebay.client.failures import is_proxy_refusal
from forebay.client.handshake import handshake
from forebay.client.request_writer import RequestWriter
from forebay.client.resending import may_be_cut
from forebay.client.retrying import StreamRetry
from forebay.client.settings import ConsumeSettings
from forebay.client.store.delivery import Delivery, SettlementBuffer
from forebay.client.store.delivery_buffer import DeliveryBuffer
from forebay.client.store.long_jobs import LongJobGuard
from forebay.client.store.primary_discovery import PrimaryRoute, Redirect, cut_off
from forebay.client.store.settlement_sender import SettlementSender
from forebay.client.store.worker_jobs import WorkerJobs
from forebay.common.clock import Clock
from forebay.common.grpc.status import from_rpc_error
from forebay.common.library_log import LibraryLogger
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub

Call = grpc.aio.StreamStreamCall[pb.ConsumeRequest, pb.ConsumeResponse]

RESUME_SECONDS = 0.5
"""Longest delay in seconds between a worker's attempts to reconnect.

It applies while the Store keeps the worker's unfinished messages reserved for it.
"""

log = LibraryLogger(__name__)


class ConsumeStream:
    """Runs a consumer's gRPC Consume stream, and reopens it when it breaks.

    It puts received deliveries into a `DeliveryBuffer`, and sends the acknowledgements and credit that a
    `SettlementSender` has collected.
    """

    def __init__(
        self,
        route: PrimaryRoute,
        start: pb.ConsumeStart,
        settings: ConsumeSettings,
        clock: Clock,
        deliveries: DeliveryBuffer,
        sender: SettlementSender,
    ) -> None:
        self.jobs: WorkerJobs | None = None
        """Tracks a worker's running jobs across reconnects. None unless this consumer belongs to a worker."""
        self.active: bool | None = None
        """Whether this is the queue's single active consumer; None until the store reports it."""
        self.interruptions = 0
        """Number of times that the stream broke while messages were acknowledged automatically (`no_ack`).

        Each break may have lost messages.
        """
        self.requeue_mode = pb.REQUEUE_MODE_UNSPECIFIED
        """The queue's policy for requeued messages, as the Store has reported it on the current Consume stream."""
        self.connected = asyncio.Event()
        """An event that is set while the Consume stream works.

        The Store's first response sets it, and a failure of the stream clears it.
        """
        self.connected_at: float | None = None
        """The monotonic time of the latest stream's first response, or None if it has had no response."""
        self.wanted = asyncio.Event()
        """An event that is set while the application is waiting for a delivery.

        A stopping worker also sets it, to get its results confirmed. After an `ACK_TIMEOUT`, the consumer reconnects
        only once this event is set.
        """
        self.is_stopped = False
        """Whether the consumer was stopped.

        The application then takes no further deliveries, but may still ack, requeue or reject those that it has.
        """
        self._is_ending = False
        self._route = route
        self._start = start
        self._settings = settings
        self._clock = clock
        self._deliveries = deliveries
        self._sender = sender
        self._retrying = StreamRetry("consuming", settings.backoff, settings.retry_timeout, clock, route.bootstrap)
        self._is_stalled = False
        """Whether a proxy closed the previous Consume stream before any of its acknowledgements became durable.

        It is set only if that stream had delivered messages, which must now all be handled again.
        """
        self._long_jobs = LongJobGuard()
        self._writing: asyncio.Future[None] | None = None

    @property
    def is_writing(self) -> bool:
        """Whether a Consume stream is open and is sending the application's acks, requeues and rejections."""
        return self._writing is not None and not self._writing.done() and not self._is_ending

    def track_jobs(self, *, ack_frees_key: bool) -> None:
        """Enable the tracking of running handlers across reconnects, as a `Worker` needs. Call it before `run`."""
        self.jobs = WorkerJobs(self._deliveries, self._sender, self._clock.monotonic, ack_frees_key=ack_frees_key)

    def on_stopped(self) -> None:
        """Wake the application if it is waiting for a delivery, because the consumer has been stopped.

        A `Worker` also gives back the messages that it has not started to handle. They return to the queue.
        """
        self._deliveries.changed.set()
        if self.jobs and not self._is_ending:
            self.jobs.release_unstarted()

    def end(self) -> None:
        """Begin closing the Consume stream by sending its final request. `run` returns once the Store has closed it."""
        self._is_ending = True
        self._deliveries.resume_reading()
        self._sender.due.set()

    def on_ended(self) -> None:
        """Mark the Consume stream as permanently closed, and wake the tasks that are waiting for it.

        Call this after the method `run` has ended, whether it succeeded or not.
        """
        self._mark_lost()
        if self.jobs:
            self.jobs.tracker.has_ended = True
        self._sender.cancel_timers()

    async def run(self) -> None:
        """Run the Consume stream, and reopen it after failures, until the method `end` is called.

        Raises `ServiceError` for a permanent failure, and `ProtocolError`.
        """
        while True:
            endpoint = self._route.endpoint()
            try:
                with cut_off():
                    await self._route.run_stream(self._run_once, endpoint)
                return
            except AioRpcError as error:
                timed_out = from_rpc_error(error).reason == "ACK_TIMEOUT"
                self._on_connection_lost(timed_out=timed_out)
                if self._is_ending:
                    return
                self._note_failure(error)
                redirect = await self._route.failed(error, endpoint)
                expects_jobs = self.jobs and self.jobs.tracker.expects_jobs
                with suppress(TimeoutError):
                    async with asyncio.timeout(RESUME_SECONDS if expects_jobs else None):
                        await self._retrying.wait_after(error, endpoint.channel, led=redirect is Redirect.PRIMARY)
                if self.jobs:
                    was_connected = self.connected_at is not None
                    await self.jobs.redial(
                        self._route.bootstrap, self._settings.retry_timeout, was_connected=was_connected
                    )
                self._report_gap()
                if timed_out:
                    # A stuck application must not take the messages away from other consumers again.
                    await self.wanted.wait()

    def _mark_lost(self) -> None:
        self._sender.buffer.mark_lost()
        self._sender.answered.set()
        self._deliveries.changed.set()
        self.connected.clear()

    def _on_connection_lost(self, *, timed_out: bool) -> None:
        """Handle a broken Consume stream by discarding the deliveries that the application has not read yet.

        The Store will deliver them again. With `no_ack` it will not, so they are kept.
        """
        self._mark_lost()
        unstarted = [] if self._start.no_ack else self._deliveries.remove_untaken()
        if self.jobs:
            self.jobs.tracker.interrupt(unstarted, self._sender.buffer, timed_out=timed_out)

    def _note_failure(self, error: AioRpcError) -> None:
        """Record that a Consume stream has failed, and reset the retry timeout if the stream had made progress.

        A stream has made no progress if the Store never responded. The same applies if a proxy closed the stream and
        all of its deliveries must be handled again.
        """
        repeats_work = not (self._start.no_ack or self.jobs)
        was_futile = repeats_work and self._deliveries.last_number > 0 and not self._sender.buffer.durable
        self._is_stalled = was_futile and is_proxy_refusal(error)
        if self.connected_at is not None and not self._is_stalled:
            self._retrying.heard()
        self._long_jobs.note_failure(may_be_cut=repeats_work and may_be_cut(error))

    def _report_gap(self) -> None:
        """Log and count a reconnect of a `no_ack` consumer, because messages in transit may have been lost.

        A reply queue is exempt: a lost reply fails its request instead.
        """
        if self._start.no_ack and self.connected_at is not None and not self._start.reply_key:
            self.interruptions += 1
            hint = self._retrying.ages.hint()
            log.warning("messages may have been missed while reconnecting", queue=self._start.queue, **hint)

    async def _run_once(self, stub: StoreServiceStub) -> None:
        """Open one gRPC Consume stream to the Store, and process its responses until it ends."""
        call: Call = stub.Consume()
        batch_size = 1 if self._start.credit else max(1, min(self._start.prefetch // 4, 256))
        settlements = self._sender.start_stream(batch_size)
        settlements.restores_credit = bool(self._start.credit) and not self.is_stopped
        self._deliveries.start_stream()
        self.connected_at = None
        self._writing = writing = asyncio.ensure_future(self._write(call, settlements))
        writing.add_done_callback(lambda _: self._sender.handed_over.set())
        try:
            # Only the headers have a limit. The first response may have deliveries, which take long on a slow link.
            async with handshake():
                await call.initial_metadata()
            async for response in call:
                self._handle_response(response, settlements)
                if self._settings.buffer_bytes and not self._is_ending:
                    await self._deliveries.wait_for_room(response)
        finally:
            writing.cancel()
            await asyncio.gather(writing, return_exceptions=True)
            call.cancel()
        if not self._is_ending:
            raise ProtocolError("the store closed the Consume stream without an error status")

    async def _write(self, call: Any, settlements: SettlementBuffer) -> None:
        await call.write(self._first_request())
        async with RequestWriter(call) as requests:
            requests.start(pb.ConsumeRequest)
            while not self._is_ending:
                await self._sender.wait_until_due()
                if not self._is_ending and (request := settlements.take()):
                    self._sender.record_sent(request)
                    self._long_jobs.adjust(request)
                    await requests.write(request)
        await call.write(self._last_request(settlements))
        await call.done_writing()

    def _first_request(self) -> pb.ConsumeRequest:
        start = pb.ConsumeStart()
        start.CopyFrom(self._start)
        start.quiet = True
        if self.jobs:
            self.jobs.introduce_worker(start)
        start.credit = 0 if self.is_stopped else start.credit or 2 * start.prefetch
        if self._settings.prefetch_bytes:
            start.credit_bytes = self._settings.prefetch_bytes
        return pb.ConsumeRequest(start=start)

    def _last_request(self, settlements: SettlementBuffer) -> pb.ConsumeRequest:
        """Build the Consume stream's final request.

        It has the unsent acks, requeues and rejections. Unless `no_ack` is set, it also has the number of the last
        delivery that the application has seen.
        """
        request = settlements.take() or pb.ConsumeRequest()
        if not self._start.no_ack:
            unseen = self._deliveries.remove_untaken() + (self.jobs.tracker.take_waiting() if self.jobs else [])
            numbers = [delivery.raw.number for delivery in unseen]
            request.last_seen = min(numbers, default=self._deliveries.last_number + 1) - 1
        return request

    def _handle_response(self, response: pb.ConsumeResponse, settlements: SettlementBuffer) -> None:
        # A stream that lasts until a heartbeat is healthy, however long its jobs take.
        if not self._is_stalled or response.settled or (self.connected_at is not None and not response.ByteSize()):
            self._retrying.heard()
        if self.connected_at is None:
            self.connected_at = self._clock.monotonic()
            self.connected.set()
            self.requeue_mode = pb.REQUEUE_MODE_UNSPECIFIED
        self.requeue_mode = response.requeue_mode or self.requeue_mode
        if response.HasField("active"):
            self.active = response.active
        if self.jobs:
            self.jobs.update(response)
        if response.settled or response.deferred:
            settlements.answer(response)
            self._sender.answered.set()
        if response.deliveries and (self._start.no_ack or not self._is_ending):
            self._long_jobs.note_response(response)
            self._deliveries.receive(response, self._to_deliveries(response, settlements))
        if self.is_stopped:
            self.on_stopped()

    def _to_deliveries(self, response: pb.ConsumeResponse, settlements: SettlementBuffer) -> list[Delivery]:
        """Return the deliveries of a response that the application may handle now.

        For a worker, this omits messages that wait for an earlier one with the same ordering key.
        """
        if self.jobs:
            return self.jobs.tracker.arrive(response.deliveries, settlements)
        to_settle = None if self._start.no_ack else settlements
        return [Delivery(delivery, to_settle) for delivery in response.deliveries]
