"""Decides when a consumer sends its acks, requeues, rejections and flow-control credit to the Store.

It also waits until the Store reports that the acks, requeues and rejections are durable.
"""

import asyncio
from collections.abc import Iterable
from functools import partial
from weakref import WeakSet

from forebay.client.settings import ConsumeSettings
from forebay.client.store.delivery import SettlementBuffer
from forebay.client.store.settlement_pacer import SettlementPacer
from forebay.common.clock import Clock
from forebay.pb.store.v1 import store_pb2 as pb

REPORT_SECONDS = 0.25
"""Interval in seconds at which a busy consumer asks the Store which acknowledgements are durable.

If the connection breaks, only the acknowledgements that were not yet reported as durable may have been lost.
"""


class SettlementSender:
    """Decides when a consumer's buffered acks, requeues, rejections and credit are sent to the Store.

    One instance is used for all of the consumer's streams.
    """

    def __init__(self, settings: ConsumeSettings, clock: Clock) -> None:
        self.due = asyncio.Event()
        """An event that is set when the buffered acknowledgements or credit should be sent."""
        self.answered = asyncio.Event()
        """An event that is set when the Store answers acknowledgements, or reports on a worker's interrupted jobs.

        It is also set when the Consume stream ends.
        """
        self.handed_over = asyncio.Event()
        """An event that is set when a request with acknowledgements or credit has been passed to gRPC.

        It is also set when the task that writes those requests has ended.
        """
        self.pacer = SettlementPacer(settings.settle_seconds)
        self.buffer = SettlementBuffer(1, self.due.set, self.due.set, self._record_missed)
        """The buffer for the acks, requeues and rejections of the current Consume stream."""
        self._settings = settings
        self._clock = clock
        self._send_timer: asyncio.TimerHandle | None = None
        self._report_timer: asyncio.TimerHandle | None = None
        self._has_missed = False
        """Whether a broken Consume stream may have lost an ack, requeue or rejection since the last call of `flush`."""
        self._missed_by: WeakSet[object] = WeakSet()
        """The asyncio tasks whose acknowledgements may have been lost with a broken stream.

        The next `flush` in each of these tasks returns False, even if another task has called `flush` first.
        """

    def start_stream(self, batch_size: int) -> SettlementBuffer:
        """Create and return the buffer for the acks, requeues and rejections of a new Consume stream.

        The buffer is sent once it has `batch_size` entries, or after the delay in the setting `settle_seconds`.
        """
        current_task = partial(asyncio.current_task, asyncio.get_running_loop())
        self.buffer = SettlementBuffer(batch_size, self._send_soon, self.due.set, self._record_missed, current_task)
        return self.buffer

    async def wait_until_due(self) -> None:
        """Wait until it is time to send the buffered acknowledgements and flow-control credit to the Store."""
        await self.due.wait()
        self.due.clear()
        # The first settlements after a pause get a report of their own, and the following ones share one.
        if self._report_timer is None and self.buffer.buffered:
            self.buffer.ask_for_report()
            self._report_timer = asyncio.get_running_loop().call_later(REPORT_SECONDS, self._on_report_due)

    def record_sent(self, request: pb.ConsumeRequest) -> None:
        """Record that a request with acknowledgements or flow-control credit is about to be passed to gRPC."""
        self.pacer.sent(sum(run.count for run in request.settlements), self._clock.monotonic())
        self.handed_over.set()

    async def send_if_due(self) -> bool:
        """Send the buffered acknowledgements now if the rate limiter allows it, and wait until gRPC has them.

        Returns whether it waited.
        """
        if (began := self._clock.monotonic()) < self.pacer.due:
            return False
        self.handed_over.clear()
        self.due.set()
        await self.handed_over.wait()
        now = self._clock.monotonic()
        self.pacer.paused(now - began, now)
        return True

    async def flush(self, caller: object) -> bool:
        """Wait for the Store's answer to all acks, requeues and rejections, and return whether they are durable.

        Returns False if one of them may have been lost with a broken stream, or if a rejected message still waits to be
        dead-lettered. It also returns False if the asyncio task `caller` may have lost one earlier.
        """
        buffer = self.buffer
        has_missed = self._has_missed
        was_lost = buffer.lost
        await self.wait_until_answered()
        has_missed |= self._has_missed or (not was_lost and buffer.durable < buffer.submitted)
        self._has_missed = False
        if caller in self._missed_by:
            self._missed_by.remove(caller)
            return False
        return not has_missed

    async def wait_until_answered(self) -> None:
        """Wait until the Store has answered every ack, requeue and rejection of this stream, or the stream ends."""
        buffer = self.buffer
        while buffer.unanswered:
            self.ask_for_report()
            await self.wait_for_answer()

    async def wait_for_answer(self) -> None:
        """Wait until the Store next reports on acknowledgements or on a worker's jobs, or until the stream ends."""
        self.answered.clear()
        await self.answered.wait()

    def ask_for_report(self) -> None:
        """Ask the Store which acks, requeues and rejections are durable, unless it was already asked about all."""
        if self.buffer.ask_for_report():
            self.due.set()

    def cancel_timers(self) -> None:
        """Cancel the timers for sending acknowledgements and for requesting their confirmation.

        Call this after the consumer has ended.
        """
        for timer in (self._send_timer, self._report_timer):
            if timer:
                timer.cancel()

    def _send_soon(self) -> None:
        self._send_timer = asyncio.get_running_loop().call_later(self._settings.settle_seconds, self.due.set)

    def _on_report_due(self) -> None:
        self._report_timer = None
        self.ask_for_report()

    def _record_missed(self, tasks: Iterable[object]) -> None:
        self._has_missed = True
        self._missed_by.update(tasks)
