"""Runs a handler on each message of a queue, and then acks, requeues or rejects the message.

- If the handler returns, its replies are sent before the ack, so that an acknowledged request has been answered.
- If the handler raises, or permission to send its reply is denied, the message is requeued, since a retry may succeed.
  If it keeps failing and the Store would redeliver it at once, the worker pauses first.
- If the reply is invalid, the message is rejected, because a retry would fail in the same way.
- If the handler exceeds the queue's `ackTimeout`, the message is requeued at once, and the handler is cancelled or, in
  a thread, abandoned. Its slot is free, and its result is ignored. Too many such handlers end the worker. A handler
  that has settled its message only loses its slot, and counts among them.
- If the handler calls `sys.exit`, the message is requeued, and the worker ends after its other running handlers.
- If the worker is cancelled or its `shutdown_timeout` passes, the messages in progress return to the queue. This
  applies even if a handler suppresses its cancellation, because it may not have done its work.
"""

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from contextlib import suppress
from math import inf
from time import monotonic
from types import TracebackType
from typing import Self

from forebay.client.errors import ClientError, ClosedError, InvalidMessageError
from forebay.client.inbox import Inbox
from forebay.client.main_import import check_may_receive
from forebay.client.store.consumer import Consumer
from forebay.client.store.delivery import Delivery, ThreadSafeDelivery
from forebay.client.store.error_texts import describe_exception
from forebay.client.store.handler_threads import HandlerThreads
from forebay.client.store.job_deadlines import JobDeadlines
from forebay.client.store.job_executor import JOB_CALLS
from forebay.client.store.job_series import JobSeries
from forebay.common.callbacks import awaited, discard, refuse_generator
from forebay.common.cancellation import without_repeated_cancellation
from forebay.common.ending import EndSignal
from forebay.common.grpc.cancellation import is_cancelled
from forebay.common.library_log import LibraryLogger
from forebay.pb.store.v1 import store_pb2 as pb

Handler = Callable[[Delivery], object]
"""A function, async or not, that a worker calls to process one delivery."""

QUICK_RETRIES = 10
SLOW_RETRY_SECONDS = 1.0
"""Seconds that a worker pauses before it requeues a message that keeps failing.

The pause applies after `QUICK_RETRIES` earlier deliveries, unless the Store itself delays the redelivery.
"""
SETTLE_SECONDS = 30.0
"""Seconds for which a stopping worker tries to send its last acknowledgements. This is enough for a failover."""
MAX_ABANDONED = 10
"""Number of handlers that may still run after their `ackTimeout`, unless the worker's concurrency is higher."""
CLEANUP_SECONDS = 1.0
"""Seconds for which an ending worker waits for the handlers that it has cancelled at their `ackTimeout`."""
REPLY_REFUSED = "the reply was refused: see the worker's log"

log = LibraryLogger(__name__)


class ForcedExit(SystemExit):
    """Raised by a signal handler, to end the program without waiting for the running jobs."""


class Worker:
    """Calls a handler on each message of a queue. Create it with `Store.worker`.

    A message is acknowledged when the handler returns, and requeued when it raises, unless the handler has acked,
    requeued or rejected it itself. A failed message is retried after a growing delay, while later messages proceed,
    unless the queue's settings say otherwise. With `strict_order`, it is retried first instead. The exception's type
    and place stay with the message as its error.

    A job that exceeds the queue's `ackTimeout` fails. An async handler is cancelled, and a thread is abandoned. The
    worker ends with a `ClientError` once more than ten such handlers, and more than `concurrency`, are still running.
    Unlike `run_worker`, it does not detect an async handler that blocks the event loop, or leaves a thread of
    `asyncio.to_thread` behind.

    If the connection breaks, running handlers continue. The Store reserves their messages for a few seconds, so they
    are not handled twice if the worker reconnects in time. `async with` runs the worker in the background, and stops it
    gracefully on exit.
    """

    def __init__(
        self,
        consumer: Consumer,
        handler: Handler,
        concurrency: int,
        shutdown_timeout: float | None,
        *,
        send_reply: Callable[[pb.Message], Awaitable[object]] | None = None,
        share_exception_messages: bool = False,
    ) -> None:
        """Create a worker that calls `handler` for each message of `consumer`.

        The consumer must not be started yet, because the worker starts and closes it. Handlers can reply to requests
        only if `send_reply` is given.
        """
        if not callable(handler) or inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError(f"handler is {handler!r}: use a plain or async function that takes a delivery")
        self._consumer = consumer
        self._handler = handler
        self._threads = None if is_async(handler) else HandlerThreads()
        self._concurrency = concurrency
        self._shutdown_timeout = shutdown_timeout
        self._send_reply = send_reply
        self._shares_exception_messages = share_exception_messages
        self._inbox: Inbox
        """Passes acks, requeues, rejections and results from the threads of non-async handlers to the event loop."""
        self._jobs: set[asyncio.Task[None]] = set()
        self._deadlines = JobDeadlines(self._time_out)
        self._late: set[asyncio.Task[None]] = set()
        """The tasks of the handlers that still run after their `ackTimeout`. They are no longer in `_jobs`."""
        self._late_series: dict[asyncio.Task[None], JobSeries] = {}
        """The jobs that have exceeded their `ackTimeout`, and whose task or executor calls may still run."""
        self._max_abandoned = max(MAX_ABANDONED, concurrency)
        self._outlasted: set[asyncio.Task[None]] = set()
        """The handler tasks that were running when the program began to exit.

        They keep counting against the concurrency limit after they finish, so that no new handlers start in their
        place.
        """
        self._wakeup = asyncio.Event()
        """An event that is set when a message handler finishes, or when the worker is stopped or resumed."""
        self._stopped = False
        self._is_suspended = False
        self._exit: BaseException | None = None
        """The exception with which the worker ends after its running jobs, such as a handler's `SystemExit`."""
        self._loop: asyncio.AbstractEventLoop | None = None
        self._running: asyncio.Task[object] | None = None
        self._earlier_cancellations = 0
        """The value of `Task.cancelling()` when the worker started.

        Only cancellations beyond it are meant for the worker.

        It is above 0 if the program has caught an earlier cancellation without calling `uncancel`.
        """
        self._ended = False
        self._end_signal = EndSignal()
        self._background: asyncio.Task[None]

    @property
    def ended(self) -> asyncio.Future[None]:
        """A future that completes when the worker has ended, and has the worker's error if it failed.

        A health check can call its `done()` to see whether the worker has stopped.
        """
        return self._end_signal.future()

    async def __aenter__(self) -> Self:
        self._end_signal.future()  # Another thread could not create it.
        self._background = asyncio.get_running_loop().create_task(self._run_logged(), name="worker")
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.stop()
        with without_repeated_cancellation():
            await self._background

    async def run(self) -> None:
        """Handle messages until `stop`. Cancelling this call cancels async handlers, and requeues all running jobs.

        Raises:
            ServiceError: The queue does not exist, access is denied, or the store stayed unavailable. The running jobs
                are finished first.
            ClientError: Too many handlers are still running after the queue's `ackTimeout`.
        """
        if self._loop is not None:
            raise ClosedError("a worker runs only once: create another")
        self._loop = asyncio.get_running_loop()
        self._inbox = Inbox(self._loop)
        self._running = asyncio.current_task()
        self._earlier_cancellations = self._running.cancelling() if self._running else 0
        self._end_signal.future()
        try:
            check_may_receive("a worker")
            await self._consume()
        except Exception as error:
            self._end_signal.set(error)
            raise
        finally:
            self._end_signal.set()

    async def _consume(self) -> None:
        self._consumer._follow_ack_timeout(self._deadlines.set_timeout)
        async with self._consumer:
            try:
                await self._work()
            finally:
                # Also after a `ForcedExit`, which a signal can raise at any line.
                self._ended = True
                await self._cancel_jobs()
            await self._consumer._wait_for_finished_jobs()
        if self._exit is not None:
            raise self._exit

    def stop(self) -> None:
        """Take no more messages, and let `run` return once the running jobs are done. Any thread may call it."""
        self._stopped = True
        self._consumer.stop()
        if self._loop is not None and not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._wakeup.set)

    @property
    def running_jobs(self) -> int:
        """The number of jobs that have started and not ended."""
        return len(self._jobs)

    async def _outlast_jobs(self, seconds: float) -> None:
        """Wait up to `seconds` for the handlers that are running now.

        When one of them ends, its concurrency slot stays empty. Slots that were free at the time of this call keep
        taking new messages.
        """
        self._outlasted = set(self._jobs)
        await self._wait_for_jobs(seconds)

    async def _wait_for_jobs(self, seconds: float | None) -> None:
        """Wait up to `seconds` until the jobs that are running now have ended or timed out."""
        jobs = list(self._jobs)
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                for job in jobs:
                    while job in self._jobs:
                        self._wakeup.clear()
                        await self._wakeup.wait()

    async def _suspend(self, seconds: float) -> None:
        """Stop starting message handlers, and wait up to `seconds` for the running ones.

        Handlers in threads may finish after that wait. Their results are queued until `_resume` is called.
        """
        self._is_suspended = True
        try:
            await self._wait_for_jobs(seconds)
        finally:
            self._inbox.hold()

    def _resume(self) -> None:
        if self._ended:
            return
        self._is_suspended = False
        self._outlasted = set()
        self._inbox.release()
        self._wakeup.set()

    async def _abandon(self) -> None:
        """Cancel the running handlers' tasks and wait for them. Any results that they still produce are ignored."""
        self._ended = True
        self._deadlines.close()
        for job in self._jobs:
            job.cancel()
        await asyncio.wait(self._jobs)

    @property
    def _abandoned(self) -> bool:
        """Whether the worker has ended or was cancelled.

        The results of handlers that are still running are then ignored. Their messages are requeued when the consumer
        closes.
        """
        return self._ended or bool(self._running and self._running.cancelling() > self._earlier_cancellations)

    async def _run_logged(self) -> None:
        try:
            await self.run()
        except Exception as error:
            # Nobody awaits this task until the program ends.
            log.error("the worker has failed", problem=str(error))
            raise

    async def _dispatch(self) -> None:
        async for delivery in self._consumer:
            if self._is_suspended:
                await self._wait_while(lambda: self._is_suspended)
                if self._stopped:
                    self._consumer._deliveries.append(delivery)  # It returns to the queue like the others there.
                    return
            series = JobSeries(self._as_job(delivery), self._handler, self._take_job)
            job = asyncio.ensure_future(self._run_job(series))
            self._jobs.add(job)
            self._deadlines.add(job, series)
            job.add_done_callback(self._job_ended)
            # If the handler never awaits, this runs it to its end, and its acknowledgement leaves before the next.
            await asyncio.sleep(0)
            await self._wait_while(self._is_full)

    def _is_full(self) -> bool:
        jobs = self._jobs | self._outlasted if self._outlasted else self._jobs
        return len(jobs) >= self._concurrency

    async def _wait_while(self, condition: Callable[[], bool]) -> None:
        while condition() and not self._stopped:
            self._wakeup.clear()
            await self._wakeup.wait()

    def _job_ended(self, job: asyncio.Task[None]) -> None:
        self._jobs.discard(job)
        self._late.discard(job)
        self._deadlines.remove(job)
        self._wakeup.set()

    def _time_out(self, task: asyncio.Task[None], series: JobSeries, seconds: float) -> None:
        """Fail a job that has run for the `ackTimeout`, and free its slot. A settled job only loses its slot."""
        series.close()
        job = series.job
        if task.done():
            return
        if job._time_out():
            outcome = f"its handler is {'abandoned' if series.is_in_thread else 'cancelled'}"
            if not series.is_in_thread:
                task.cancel()
        else:
            outcome = "its handler, which has settled it, continues without a slot"
            # The Store has timed the following jobs since that settlement.
            self._consumer._return_unstarted()
            job._complete()
        queue = self._consumer._start.queue
        log.error(
            f"the job has exceeded ackTimeout, so {outcome}",
            queue=queue,
            position=job.position,
            message_id=job.message_id,
            deliveries=job.deliveries,
            seconds=seconds,
        )
        self._job_ended(task)
        self._late.add(task)
        self._late_series = {
            other: late for other, late in self._late_series.items() if late.calls or other in self._late
        }
        self._late_series[task] = series
        if (count := self._count_late()) > self._max_abandoned:
            self._exit = self._exit or ClientError(
                f"{count} handlers are still running after the ackTimeout of queue {queue}: restart the "
                "program, and give the handler's calls a timeout or raise ackTimeout"
            )
            self.stop()

    def _count_late(self) -> int:
        """Count the handlers that still run after their `ackTimeout`, or else their executor threads. Thread-safe."""
        return sum(
            max(not task.done(), sum(call.running() for call in series.calls.copy()))
            for task, series in self._late_series.copy().items()
        )

    async def _work(self) -> None:
        """Run jobs until the worker stops or fails, and then wait for those that are still running.

        That wait is limited by `shutdown_timeout`, and is skipped if the worker was cancelled or forced to exit.
        """
        try:
            await self._dispatch()
        except ForcedExit:
            self._ended = True
            raise
        finally:
            self.stop()
            if not self._abandoned:
                await self._finish_jobs()

    async def _finish_jobs(self) -> None:
        began = monotonic()
        await self._wait_for_jobs(self._shutdown_timeout)
        left = inf if self._shutdown_timeout is None else began + self._shutdown_timeout - monotonic()
        if not self._jobs:
            with suppress(TimeoutError):
                async with asyncio.timeout(min(left, SETTLE_SECONDS)):
                    await self._consumer._settle_jobs()
        # Nothing would repeat the work of a late handler that has settled its job.
        settled = [task for task in self._late if not self._late_series[task].job._has_timed_out]
        if settled and self._exit is None:
            timeout = self._shutdown_timeout
            await asyncio.wait(settled, timeout=None if timeout is None else began + timeout - monotonic())

    async def _cancel_jobs(self) -> None:
        self._deadlines.close()
        if self._threads:
            self._threads.close()
        for task in self._late:
            if self._threads or not task.cancelling():
                task.cancel()
        if self._jobs:
            log.warning("stopping before all jobs have finished; they return to the queue", jobs=len(self._jobs))
            await self._abandon()
        if self._late:
            await asyncio.wait(self._late, timeout=CLEANUP_SECONDS)

    def _as_job(self, delivery: Delivery) -> Delivery:
        if run := delivery._job:
            run.start()
        job = ThreadSafeDelivery(delivery, self._inbox) if self._threads else delivery
        if self._send_reply:
            job._replies = []
        return job

    def _take_job(self) -> Delivery | None:
        delivery = None if self._is_suspended or self._outlasted else self._consumer._take()
        return delivery and self._as_job(delivery)

    def _is_ignored(self, series: JobSeries) -> bool:
        """Return whether the result of the current task's handler no longer counts."""
        return series.job._has_timed_out or (self._abandoned and is_cancelled())

    async def _run_job(self, series: JobSeries) -> None:
        failure = ""
        JOB_CALLS.set(series.calls)
        try:
            await self._handle(series)
        except (Exception, asyncio.CancelledError) as error:
            if self._is_ignored(series):
                return
            job = series.job
            failure = describe_exception(error, with_message=self._shares_exception_messages)
            log.exception("the handler failed", **self._identify(job))
            await self._pace_retry(job)
        except ForcedExit, GeneratorExit:
            raise
        except BaseException as error:  # noqa: BLE001 `run` raises it
            failure = describe_exception(error, with_message=self._shares_exception_messages)
            self._exit = error
            self.stop()
        # A handler that has swallowed its cancellation may not have done its job.
        if not self._is_ignored(series):
            series.job._complete(failure)
        if self._threads:
            await asyncio.sleep(0)  # The settlements are a callback on the loop, which must run before `close`.

    def _identify(self, job: Delivery) -> dict[str, object]:
        """Return the log fields by which a job's message can be found."""
        return {
            "queue": self._consumer._start.queue,
            "message_id": job.message_id,
            "address": job.address,
            "position": job.position,
            "deliveries": job.deliveries,
        }

    async def _handle(self, series: JobSeries) -> None:
        """Run the application's handler on the messages of `series`, and publish the replies that it has made."""
        if self._threads:
            if self._consumer._deliveries and self._consumer._start.prefetch > self._concurrency:
                series.open()
            series.is_in_thread = True
            try:
                result = await self._threads.run(series.run, self._inbox)
            finally:
                series.is_in_thread = False
                series.close()
            if series.job._has_timed_out:
                discard(result)
                return
        else:
            result = self._handler(series.job)
        if result is not None:
            refuse_generator(await awaited(result))
        replies, series.job._replies = series.job._replies, None
        if replies and self._send_reply and not self._is_ignored(series):
            try:
                for reply in replies:
                    await self._send_reply(reply)
            except InvalidMessageError as error:
                # A retry would fail in the same way. A denied reply is retried, because a permission can be granted.
                job = series.job
                log.error(
                    "the reply was refused, so the request is rejected", **self._identify(job), problem=str(error)
                )
                if not job.settled:
                    job.reject(error=REPLY_REFUSED)

    async def _pace_retry(self, job: Delivery) -> None:
        """Sleep before requeuing a message that keeps failing, unless the Store itself delays the redelivery."""
        is_delayed = self._consumer._stream.requeue_mode == pb.REQUEUE_MODE_DELAYED
        if job.deliveries >= QUICK_RETRIES and not (is_delayed or job.settled):
            await asyncio.sleep(SLOW_RETRY_SECONDS)


def is_async(handler: Handler) -> bool:
    """Return whether a function, or an object's `__call__`, is a coroutine function."""
    return inspect.iscoroutinefunction(handler) or inspect.iscoroutinefunction(type(handler).__call__)
