"""Consumes from a queue over a stream that reconnects automatically.

When a stream breaks:

- Buffered deliveries are discarded, because the Store delivers them again. It does the same with messages whose
  settlements were not sent. A worker's jobs continue; see `jobs.py`.
- With `no_ack`, the buffer is kept, because nothing is delivered again. The gap counts in `interruptions`.
- After an `ACK_TIMEOUT`, it reconnects only when the application wants a delivery, so that a stuck one takes no more.

When it closes, it reports the last delivery that the application saw, so that the others use up no delivery limit.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Coroutine, Iterable
from contextlib import suppress
from functools import partial
from typing import Any, Self
from weakref import WeakSet

import grpc
from grpc.aio import AioRpcError

from forebay.client.errors import ClosedError, ProtocolError
from forebay.client.failures import is_proxy_refusal
from forebay.client.handshake import handshake
from forebay.client.request_writer import RequestWriter
from forebay.client.resending import may_be_cut
from forebay.client.retrying import StreamRetry
from forebay.client.running_loop import is_on_running_loop
from forebay.client.settings import ConsumeSettings
from forebay.client.store.delivery import Delivery, SettlementBuffer
from forebay.client.store.jobs import JobTracker
from forebay.client.store.long_jobs import LongJobGuard
from forebay.client.store.primary_discovery import PrimaryRoute, Redirect, cut_off
from forebay.client.store.redialing import REDIAL_SECONDS, redial
from forebay.client.store.settlement_pacer import SettlementPacer
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime import Clock, SystemClock, from_rpc_error
from forebay.runtime.closing import Closing
from forebay.util.cancellation import clean_up
from forebay.util.ending import log_unfinished
from forebay.util.library_log import LibraryLogger

Call = grpc.aio.StreamStreamCall[pb.ConsumeRequest, pb.ConsumeResponse]

CLOSE_SECONDS = 5.0
"""Time that `close` waits for the store to commit the settlements and end the stream."""
REPORT_SECONDS = 0.25
"""Interval at which a busy consumer asks which acknowledgements are durable. An outage leaves the rest in doubt."""
RESUME_SECONDS = 0.5
"""Longest delay between the attempts of a worker that has jobs to take back before their reservation ends."""

log = LibraryLogger(__name__)


class Consumer(Closing):
    """An async iterator over a queue's deliveries. Create it with `Store.consume` and use it with `async with`.

    After a lost connection it reconnects, and unsettled messages are redelivered. It buffers up to twice the prefetch
    count, within `ConsumeSettings.prefetch_bytes`. Leaving the context sends the pending settlements and requeues the
    other messages.
    """

    interruptions = 0
    """With `no_ack`: the number of broken streams, each of which may have lost the messages in transit."""
    _jobs: JobTracker | None = None
    """Present for a worker."""
    _may_redial = True
    """False once an outage has outlasted the worker's reservation."""

    def __init__(
        self,
        route: PrimaryRoute,
        start: pb.ConsumeStart,
        settings: ConsumeSettings | None = None,
        clock: Clock | None = None,
    ) -> None:
        """`start` must have a prefetch above 0. The consumer manages credit itself.

        If `start` has credit, only settlements restore it, and none after `stop`. They are then sent without delay.
        """
        self.active: bool | None = None
        """False while another consumer is the queue's single active consumer; None until the store reports it."""
        self._route = route
        self._start = start
        self._settings = settings or ConsumeSettings()
        self._clock = clock or SystemClock()
        self._retrying = StreamRetry(
            "consuming", self._settings.backoff, self._settings.retry_timeout, self._clock, route.bootstrap
        )
        self._connected_at: float | None = None
        self._is_stalled = False
        """Whether a proxy has cut the last stream before any of its deliveries was settled, so that they repeat."""
        self._long_jobs = LongJobGuard()
        self._connected = asyncio.Event()
        """Set from the first response of a stream until that fails."""
        self._requeue_mode = pb.REQUEUE_MODE_UNSPECIFIED
        self._ready: deque[Delivery] = deque()
        """Other threads may take from its left end at any moment."""
        self._ready_bytes = 0
        """With `buffer_bytes`: bytes received since `_ready` was last empty."""
        self._has_room = asyncio.Event()
        self._available = asyncio.Event()
        """Set when deliveries arrive or the consumer ends."""
        self._due = asyncio.Event()
        """Set when there is a request to send."""
        self._durable = asyncio.Event()
        """Set when the store answers settlements or the stream ends."""
        self._timer: asyncio.TimerHandle | None = None
        self._report_timer: asyncio.TimerHandle | None = None
        self._missed = False
        """Whether a settlement since the last flush may have been lost."""
        self._missed_by: WeakSet[object] = WeakSet()
        """Tasks whose settlements may be lost. Each learns it from its own next flush, whoever flushes first."""
        self._wanted = asyncio.Event()
        """The application is waiting for a delivery."""
        self._received = 0
        """The number of the current stream's last delivery."""
        self._granted = 0
        """Number of those whose credit has been restored."""
        self._ungranted_bytes = 0
        """Byte credit that the current stream's deliveries have used, and that has not been restored."""
        self._sent = asyncio.Event()
        """Set when buffered settlements have been handed to gRPC or the stream ends."""
        self._pacer = SettlementPacer(self._settings.settle_seconds)
        self._writing: asyncio.Future[None] | None = None
        self._handlers_share_loop = True
        """False if the application runs on other threads, where it cannot hold up the stream."""
        self._stopped = False
        self._settlements = SettlementBuffer(1, self._due.set, self._due.set, self._miss)
        self._ending = False
        self._running: asyncio.Task[None] | None = None

    @property
    def connected_seconds(self) -> float | None:
        """Time since the store first responded on the current connection; None without a connection."""
        if self._connected_at is None or self._settlements.lost:
            return None
        return self._clock.monotonic() - self._connected_at

    def _track_jobs(self, *, ack_frees_key: bool = False) -> None:
        """Let the work on a message outlast its stream. The application must `_finish` each delivery that it takes."""
        self._jobs = JobTracker(self._clock.monotonic, self._make_ready, ack_frees_key=ack_frees_key)

    def _make_ready(self, delivery: Delivery) -> None:
        self._ready.append(delivery)
        self._available.set()

    @property
    def _resumes_jobs(self) -> bool:
        return self._jobs is not None and self._jobs.rules is not None

    async def __aenter__(self) -> Self:
        self._running = asyncio.get_running_loop().create_task(self._run(), name="consumer")
        self._running.add_done_callback(self._ended)
        return self

    async def __aiter__(self) -> AsyncIterator[Delivery]:
        """Iterate until the consumer is stopped or closed.

        Yields:
            Each delivery as it arrives.

        Raises:
            ServiceError: The queue does not exist, exclusive access conflicts, or the store stayed unavailable.
            ProtocolError: The store ended the stream unexpectedly.
        """
        if self._running is None:
            async with self:
                async for delivery in self:
                    yield delivery
            return
        now = self._clock.monotonic
        pacer = self._pacer
        while await self._wait_for_deliveries():
            while taken := self._pop():
                yield taken
                if self._stopped or (self._settlements.buffered and now() >= pacer.due):
                    break

    def _pop(self) -> Delivery | None:
        try:
            return self._ready.popleft()
        except IndexError:
            return None

    def _take(self) -> Delivery | None:
        """Return a delivery that has arrived, unless the consumer is stopped. Any thread may call it."""
        return None if self._stopped else self._pop()

    async def read(self) -> list[Delivery]:
        """Wait for deliveries, within `async with`. Cancelling this call loses none.

        Returns:
            All deliveries that have arrived, at least one; none after `stop`.

        Raises:
            ServiceError: The queue does not exist, exclusive access conflicts, or the store stayed unavailable.
            ClientError: The consumer is not open, or the store ended the stream unexpectedly.
        """
        if self._running is None or not await self._wait_for_deliveries():
            if self._stopped:
                return []
            raise ClosedError("the consumer is not open: use it within `async with`")
        deliveries = list(self._ready)
        self._ready.clear()
        self._make_room()
        self._restore_credit()
        return deliveries

    def stop(self) -> None:
        """End the iteration, but keep settling until the consumer is closed. Any thread or signal handler may call it.

        With `no_ack`, the iteration first returns the messages that the store has already sent.
        """
        self._stopped = True
        self._settlements.restores_credit = False
        if self._running is not None and not self._running.done():
            self._running.get_loop().call_soon_threadsafe(self._on_stopped)

    def _on_stopped(self) -> None:
        """Leave the jobs that have not started to other workers, if the store can take them back."""
        self._available.set()
        if self._jobs and self._jobs.reservation_seconds and not (self._ending or self._settlements.lost):
            self._settlements.stop_deliveries()
            self._jobs.release(self._take_buffered())

    async def _settle_jobs(self) -> None:
        """Wait until a store with reservations has confirmed a worker's results, on whichever stream."""
        jobs = self._jobs
        self._wanted.set()
        while jobs and not jobs.has_ended:
            if not (jobs.expects_jobs or (jobs.reservation_seconds and self._settlements.unanswered)):
                return
            self._ask_for_report()
            self._durable.clear()
            await self._durable.wait()

    async def _wait_for_finished_jobs(self) -> None:
        """Give a connected store time to return the finished jobs that it holds back after a restart."""
        jobs = self._jobs
        with suppress(TimeoutError):
            async with asyncio.timeout(CLOSE_SECONDS):
                while jobs and jobs.unreported_results and self._connected.is_set():
                    self._durable.clear()
                    await self._durable.wait()

    def unread(self, delivery: Delivery) -> None:
        """Put a delivery back into the buffer, so that closing requeues it without using up its delivery limit.

        Args:
            delivery: The most recent delivery, which must be unsettled. It is ignored if its connection was lost.
        """
        if not self._settlements.lost and delivery.raw.number == self._received - len(self._ready):
            self._ready.appendleft(delivery)
            self._available.set()

    def _restore_credit(self) -> None:
        """Grant credit for all deliveries of the current stream. Call it when the application has taken them."""
        if self._settlements.lost:
            return
        if self._granted < self._received and not self._start.credit:
            self._settlements.grant(self._received - self._granted)
            self._granted = self._received
        if self._ungranted_bytes:
            self._settlements.grant_bytes(self._ungranted_bytes, self._settings.prefetch_bytes // 4)
            self._ungranted_bytes = 0

    def _make_room(self) -> None:
        self._ready_bytes = 0
        self._has_room.set()

    async def _wait_for_room(self, response: pb.ConsumeResponse) -> None:
        """Stop reading the stream while the buffer is full, so that gRPC's flow control pauses the store."""
        self._ready_bytes += sum([delivery.ByteSize() for delivery in response.deliveries])
        if self._ready_bytes >= self._settings.buffer_bytes and not self._ending:
            self._has_room.clear()
            await self._has_room.wait()

    async def _wait_for_deliveries(self) -> bool:
        """Wait for deliveries. Return False once the consumer has stopped or ended."""
        assert self._running is not None  # noqa: S101 - ensured by `__aiter__`
        while not self._stopped or self._start.no_ack:
            if self._ready:
                if not self._settlements.buffered or not await self._send_if_due():
                    return True
            elif self._running.done():
                if not self._running.cancelled():
                    self._running.result()
                break
            else:
                if self._stopped:
                    self._end_stream()
                await self._wait_for_response()
        return False

    async def _wait_for_response(self) -> None:
        self._make_room()
        self._restore_credit()
        self._available.clear()
        self._wanted.set()
        try:
            await self._available.wait()
        finally:
            self._wanted.clear()
        self._pacer.resume(self._clock.monotonic())

    async def _send_if_due(self) -> bool:
        """Send the buffered settlements now, since the next handler may block the loop. Return whether it waited."""
        if self._writing is None or self._writing.done() or self._ending or not self._handlers_share_loop:
            return False
        if (began := self._clock.monotonic()) < self._pacer.due:
            return False
        self._sent.clear()
        self._due.set()
        await self._sent.wait()
        now = self._clock.monotonic()
        self._pacer.paused(now - began, now)
        return True

    def flush(self) -> Coroutine[Any, Any, bool]:
        """Wait until all settlements so far are durable, so that only requeued messages can be delivered again.

        Returns:
            An awaitable that gives True, or False if a settled message may be redelivered: the connection was lost
                since the last flush, or a rejected message's dead letter is waiting for its target.
        """
        # The caller is looked up here because `wait_for` and `gather` run the coroutine in another task.
        try:
            return self._flush(asyncio.current_task())
        except RuntimeError:  # Called outside the loop, e.g. for `run_coroutine_threadsafe`.
            return self._flush(None)

    async def _flush(self, caller: object) -> bool:
        settlements = self._settlements
        missed, was_lost = self._missed, settlements.lost
        await self._wait_until_answered()
        missed |= self._missed or (not was_lost and settlements.durable < settlements.submitted)
        self._missed = False
        if caller in self._missed_by:
            self._missed_by.remove(caller)
            return False
        return not missed

    def _miss(self, tasks: Iterable[object]) -> None:
        self._missed = True
        self._missed_by.update(tasks)

    async def close(self) -> None:
        """Send the pending settlements, wait until they are durable, and end the stream."""
        running = self._running
        if running is None:
            return
        if running.done() or self._settlements.lost:
            running.cancel()
        else:
            self._end_stream()
        await clean_up(self._wait_for_end(running))

    async def _wait_for_end(self, running: "asyncio.Task[None]") -> None:
        if not running.done():
            await asyncio.wait([running], timeout=CLOSE_SECONDS)
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        if self._jobs:
            log_unfinished(
                f"worker of {self._start.queue}",
                self._jobs.unreported_results,
                "the store has not confirmed the results of these jobs, so they can run again",
                "stop workers while their store is available",
            )
        if self._start.no_ack and not self._start.reply_key:
            log_unfinished(
                f"consumer of {self._start.queue}",
                len(self._ready),
                "messages that no_ack has removed from the queue were not read",
                "call `stop`, and iterate to the end before closing",
            )

    async def _wait_until_answered(self) -> None:
        settlements = self._settlements
        while settlements.unanswered:
            self._ask_for_report()
            self._durable.clear()
            await self._durable.wait()

    def _ask_for_report(self) -> None:
        if self._settlements.ask_for_report():
            self._due.set()

    def _pace_reports(self) -> None:
        """Ask for a report with the first settlements after a pause, and for that of the following ones together."""
        if self._report_timer is None and self._settlements.buffered:
            self._settlements.ask_for_report()
            self._report_timer = asyncio.get_running_loop().call_later(REPORT_SECONDS, self._report_due)

    def _report_due(self) -> None:
        self._report_timer = None
        self._ask_for_report()

    def _end_stream(self) -> None:
        self._ending = True
        self._make_room()
        self._due.set()

    def _ended(self, running: "asyncio.Task[None]") -> None:
        self._settlements.mark_lost()
        self._connected.clear()
        if self._jobs:
            self._jobs.has_ended = True
        self._wake()
        for timer in (self._timer, self._report_timer):
            if timer:
                timer.cancel()

    def _wake(self) -> None:
        self._available.set()
        self._durable.set()

    async def _run(self) -> None:
        while True:
            endpoint = self._route.endpoint()
            try:
                with cut_off():
                    await self._route.run_stream(self._stream, endpoint)
                return
            except AioRpcError as error:
                timed_out = from_rpc_error(error).reason == "ACK_TIMEOUT"
                self._on_connection_lost(timed_out=timed_out)
                if self._ending:
                    return
                self._note_stall(error)
                repeats_work = not (self._start.no_ack or self._resumes_jobs)
                self._long_jobs.note_failure(may_be_cut=repeats_work and may_be_cut(error))
                redirect = await self._route.failed(error, endpoint)
                with suppress(TimeoutError):
                    async with asyncio.timeout(RESUME_SECONDS if self._jobs and self._jobs.expects_jobs else None):
                        await self._retrying.wait_after(error, endpoint.channel, led=redirect is Redirect.PRIMARY)
                await self._redial_for_jobs()
                self._report_gap()
                if timed_out:
                    # A stuck application must not take the messages away from other consumers again.
                    await self._wanted.wait()

    async def _redial_for_jobs(self) -> None:
        """Hurry to reconnect while jobs are reserved, but only at the beginning of an outage."""
        self._may_redial |= self._connected_at is not None
        if self._may_redial and self._jobs and self._jobs.expects_jobs:
            seconds = min(REDIAL_SECONDS, self._settings.retry_timeout)
            self._may_redial = await redial(self._route.bootstrap, seconds)

    def _note_stall(self, error: AioRpcError) -> None:
        """Let the retry timeout run on through streams that only repeat their deliveries."""
        was_futile = self._received > 0 and not (self._settlements.durable or self._start.no_ack or self._resumes_jobs)
        self._is_stalled = was_futile and is_proxy_refusal(error)
        if self._connected_at is not None and not self._is_stalled:
            self._retrying.heard()

    def _report_gap(self) -> None:
        """Report that the store will not repeat what was in transit. A lost reply fails its request instead."""
        if self._start.no_ack and self._connected_at is not None and not self._start.reply_key:
            self.interruptions += 1
            hint = self._retrying.ages.hint()
            log.warning("messages may have been missed while reconnecting", queue=self._start.queue, **hint)

    def _on_connection_lost(self, *, timed_out: bool) -> None:
        """Discard the buffered deliveries, which will be redelivered, unless they were auto-acknowledged."""
        self._settlements.mark_lost()
        self._connected.clear()
        unstarted = [] if self._start.no_ack else self._take_buffered()
        if self._jobs:
            self._jobs.interrupt(unstarted, self._settlements, timed_out=timed_out)
        self._wake()

    async def _stream(self, stub: StoreServiceStub) -> None:
        """Run one Consume stream until it ends."""
        call: Call = stub.Consume()
        batch_size = 1 if self._start.credit else max(1, min(self._start.prefetch // 4, 256))
        current_task = partial(asyncio.current_task, asyncio.get_running_loop())
        self._settlements = settlements = SettlementBuffer(
            batch_size, self._send_soon, self._due.set, self._miss, current_task
        )
        settlements.restores_credit = bool(self._start.credit) and not self._stopped
        self._received = self._granted = self._ungranted_bytes = 0
        self._connected_at = None
        self._writing = writing = asyncio.ensure_future(self._write(call, settlements))
        writing.add_done_callback(lambda _: self._sent.set())
        try:
            # Only the headers have a limit. The first response may have deliveries, which take long on a slow link.
            async with handshake():
                await call.initial_metadata()
            async for response in call:
                self._handle_response(response, settlements)
                if self._settings.buffer_bytes:
                    await self._wait_for_room(response)
        finally:
            writing.cancel()
            await asyncio.gather(writing, return_exceptions=True)
            call.cancel()
        if not self._ending:
            raise ProtocolError("the store closed the Consume stream without an error status")

    def _send_soon(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(self._settings.settle_seconds, self._due.set)

    async def _write(self, call: Any, settlements: SettlementBuffer) -> None:
        start = pb.ConsumeStart()
        start.CopyFrom(self._start)
        start.quiet = True  # Earlier releases ignore it, and report every settlement.
        if self._jobs:
            start.resuming = self._jobs.is_resuming
            start.worker.CopyFrom(self._jobs.name_jobs())
        start.credit = 0 if self._stopped else start.credit or 2 * start.prefetch
        if self._settings.prefetch_bytes:
            start.credit_bytes = self._settings.prefetch_bytes
        await call.write(pb.ConsumeRequest(start=start))
        async with RequestWriter(call) as requests:
            requests.start(pb.ConsumeRequest)
            while not self._ending:
                await self._due.wait()
                self._due.clear()
                self._pace_reports()
                if not self._ending and (request := settlements.take()):
                    self._pacer.sent(sum(run.count for run in request.settlements), self._clock.monotonic())
                    self._long_jobs.adjust(request)
                    self._sent.set()
                    await requests.write(request)
        last = settlements.take() or pb.ConsumeRequest()
        if not start.no_ack:
            unseen = self._take_buffered() + (self._jobs.take_waiting() if self._jobs else [])
            last.last_seen = min((each.raw.number for each in unseen), default=self._received + 1) - 1
        await call.write(last)
        await call.done_writing()

    def _take_buffered(self) -> list[Delivery]:
        """Empty the buffer from its right end, and return the deliveries that no thread has taken."""
        taken = []
        with suppress(IndexError):
            while True:
                taken.append(self._ready.pop())
        return taken

    def _handle_response(self, response: pb.ConsumeResponse, settlements: SettlementBuffer) -> None:
        # A stream that lasts until a heartbeat is healthy, however long its jobs take.
        if not self._is_stalled or response.settled or (self._connected_at is not None and not response.ByteSize()):
            self._retrying.heard()
        if self._connected_at is None:
            self._connected_at = self._clock.monotonic()
            self._connected.set()
            self._requeue_mode = pb.REQUEUE_MODE_UNSPECIFIED
        self._requeue_mode = response.requeue_mode or self._requeue_mode
        if response.HasField("active"):
            self.active = response.active
        if self._jobs:
            self._update_jobs(self._jobs, response)
        if response.settled or response.deferred:
            settlements.answer(response)
            self._durable.set()
        if response.deliveries and (self._start.no_ack or not self._ending):
            self._long_jobs.note_response(response)
            self._received += len(response.deliveries)
            self._ungranted_bytes += response.credit_bytes
            if self._jobs:
                self._ready += self._jobs.arrive(response.deliveries, settlements)
            else:
                to_settle = None if self._start.no_ack else settlements
                self._ready += [Delivery(delivery, to_settle) for delivery in response.deliveries]
            self._available.set()
        if self._stopped:
            self._on_stopped()

    def _update_jobs(self, jobs: JobTracker, response: pb.ConsumeResponse) -> None:
        if response.HasField("job_report"):
            self._received += jobs.apply(response.job_report, self._settlements)
            self._durable.set()
        if response.HasField("job_rules"):
            jobs.follow(response.job_rules)
        if response.settled:
            jobs.confirm(response.settled)


async def finish_settlements(consumers: Iterable[Consumer]) -> None:
    """Give consumers that are still open a moment to send their settlements, before their connection is closed."""
    with suppress(TimeoutError):
        async with asyncio.timeout(CLOSE_SECONDS):
            for consumer in consumers:
                if consumer._running and is_on_running_loop(consumer._running):
                    await consumer._wait_until_answered()


Consumption = Consumer
"""Former name of `Consumer`."""
