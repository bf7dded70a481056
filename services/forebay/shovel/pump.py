"""Moves batches from a source to a destination, and acknowledges each only after it is confirmed."""

import asyncio
from bisect import bisect_left
from collections.abc import Coroutine, Sequence
from itertools import accumulate, count, takewhile
from math import inf
from random import Random
from typing import Any

from forebay.common.backoff import Backoff
from forebay.common.clock import Clock
from forebay.runtime.host import cancel_and_wait
from forebay.shovel.dead_letters import DeadLetters
from forebay.shovel.endpoints import (
    BATCH_BYTES,
    BATCH_MESSAGES,
    Envelope,
    OpenDestination,
    OpenSource,
    ReconnectingError,
    Source,
    size_of,
)
from forebay.shovel.progress import Progress
from forebay.shovel.sender import BACKOFF, Sender, describe, without

POLL_SECONDS = 1.0
"""Interval between polls of the source's backlog."""
RETRY_POLL_SECONDS = 0.05
"""Interval between looks for new messages and due retries, while messages wait after a handler's exception."""


class ReadAhead:
    """Buffers messages from a shovel's source while the previous batch is being delivered.

    It holds up to about one batch.
    """

    def __init__(self) -> None:
        self._envelopes: list[Envelope] = []
        self._bytes = 0
        """Total size in bytes of the buffered messages and of the batch being delivered.

        The batch is included so that no further messages are read while a very large message is being delivered.
        """
        self._taken_bytes = 0
        self._arrived = asyncio.Event()
        self._taken = asyncio.Event()

    async def fill(self, source: Source) -> None:
        """Keep reading messages from `source` into the buffer, pausing while it is full.

        The loop runs until reading fails.
        """
        while True:
            self._add(await source.read())
            while len(self._envelopes) >= BATCH_MESSAGES or self._bytes >= 2 * BATCH_BYTES:
                self._taken.clear()
                await self._taken.wait()

    def _add(self, envelopes: Sequence[Envelope]) -> None:
        self._envelopes += envelopes
        self._bytes += size_of(envelopes)
        self._arrived.set()

    async def take(self, *, wait: bool = True) -> list[Envelope]:
        """Return the next batch of messages. With `wait`, first wait until a message is buffered.

        Calling this also frees the buffer space of the previous batch, so the caller must have finished with that
        batch.
        """
        self._bytes -= self._taken_bytes
        self._taken_bytes = 0
        self._taken.set()
        while not self._envelopes:
            if not wait:
                return []
            self._arrived.clear()
            await self._arrived.wait()
        totals = list(accumulate([len(envelope.content) for envelope in self._envelopes[:BATCH_MESSAGES]]))
        taken = min(bisect_left(totals, BATCH_BYTES) + 1, len(totals))
        batch, self._envelopes = self._envelopes[:taken], self._envelopes[taken:]
        self._taken_bytes = totals[taken - 1]
        self._taken.set()
        return batch


class Pump:
    """Moves message batches from a shovel's source to its destination, for one configuration.

    Only one batch is in flight at a time, which preserves the order.
    """

    def __init__(
        self,
        name: str,
        source: OpenSource,
        destination: OpenDestination,
        dead_letter: OpenDestination | None,
        max_hops: int,
        progress: Progress,
        clock: Clock,
    ) -> None:
        self._name = name
        self._open_source = source
        self._destination = Sender(destination, progress.destination, clock, max_hops)
        # A message at the hop limit can be dead-lettered, but its dead letters must not form an endless cycle either.
        self._dead_letter = Sender(dead_letter, progress.dead_letter, clock, 2 * max_hops) if dead_letter else None
        self._letters: DeadLetters | None = None
        self.max_hops = max_hops
        self._progress = progress
        self._clock = clock
        self._backoff = Backoff(BACKOFF, clock, Random())  # noqa: S311 only used for jitter
        self._stopping = asyncio.Event()
        self._finishing = False
        """Whether the shovel should disconnect from its source once the current message batch is finished."""
        self._giving_up = asyncio.Event()
        self._batch: Sequence[Envelope] = ()
        """The messages that are being delivered or wait for a retry, and those whose acknowledgement waits for them."""
        self._delivered: list[Envelope] = []
        """The messages of the batch in flight that the destination has confirmed."""
        self._reconnected_at = -inf
        self._busy_since: float | None = None

    @property
    def busy_since(self) -> float | None:
        """The time since which the pump has been waiting for progress on its batch or its dead letters.

        It is None if neither is in flight.
        """
        times = self._busy_since, self._letters.busy_since if self._letters else None
        return min((since for since in times if since is not None), default=None)

    def stop(self) -> None:
        """Stop moving messages. `run` returns once it has finished with the current batch."""
        self._stopping.set()

    def give_up(self) -> bool:
        """Stop waiting for the current batch, and acknowledge only the messages that the destination has confirmed.

        Call this after `stop`. Returns False if no batch is in flight.
        """
        self._giving_up.set()
        return bool(self._batch)

    async def run(self) -> None:
        """Move messages from the source to the destination until `stop` is called.

        The pump reconnects to the source after a failure. It also reconnects to get back undeliverable messages that it
        skipped for lack of memory.
        """
        while not self._stopping.is_set():
            try:
                async with self._open_source() as source:
                    await self._run_connected(source)
                self._reconnected_at = self._clock.monotonic()
            except Exception as error:  # noqa: BLE001 the source redelivers whatever was not acknowledged
                if not self._stopping.is_set():
                    self._progress.source.fail(describe(error))
                    await self._clock.sleep(self._backoff.fail())

    async def _run_connected(self, source: Source) -> None:
        ahead = ReadAhead()
        confirmed: asyncio.Queue[Sequence[Envelope]] = asyncio.Queue()
        workers = [ahead.fill(source), self._acknowledge(source, confirmed), self._poll(source)]
        endings: list[Coroutine[Any, Any, object]] = [self._stopping.wait()]
        if self._dead_letter:
            self._letters = letters = DeadLetters(
                self._name, source, self._dead_letter, confirmed.put_nowait, self._progress, self._clock
            )
            workers.append(letters.run())
            endings.append(letters.wait_for_reread(self._reconnected_at))
        self._finishing = False
        moving = asyncio.ensure_future(self._move(source, ahead, confirmed))
        working, ending = list(map(asyncio.ensure_future, workers)), list(map(asyncio.ensure_future, endings))
        try:
            await _first(moving, *working, *ending)
            self._finishing = True
            ending.append(asyncio.ensure_future(self._finish(source, moving, confirmed)))
            await _first(ending[-1], *working)
        finally:
            await cancel_and_wait(moving, *working, *ending)
            self._busy_since = self._letters = None
            self._batch, self._delivered = (), []
            self._destination.failing.waiting.clear()
            self._progress.dead_letters_waiting = 0
            # These problems concerned the batch in flight, which the source may never deliver again.
            self._progress.destination.problem = self._progress.dead_letter.problem = ""
            for sender in filter(None, (self._destination, self._dead_letter)):
                await sender.close()

    async def _finish(
        self, source: Source, moving: asyncio.Future[None], confirmed: asyncio.Queue[Sequence[Envelope]]
    ) -> None:
        # A router thread would not get a withdrawn message again.
        if self._stopping.is_set() and (source.redelivers or source.cumulative):
            self._destination.withdraw()
        giving_up = asyncio.ensure_future(self._giving_up.wait())
        try:
            if self._busy_since is not None:
                await _first(moving, giving_up)
        finally:
            await cancel_and_wait(moving, giving_up)
        if self._batch and (part := self._confirmed_part(source)):
            confirmed.put_nowait(part)
        if self._letters:
            await self._letters.finish()
        await confirmed.join()

    def _confirmed_part(self, source: Source) -> list[Envelope]:
        """Return the messages of an interrupted batch that can be acknowledged at the source.

        These are the ones that the destination has confirmed. If the source's acknowledgements are cumulative, the list
        ends before the first unconfirmed message.
        """
        self._count(self._destination.abandon(), 0)
        delivered = set(map(id, self._delivered))
        if source.cumulative:
            return list(takewhile(lambda item: id(item) in delivered, self._batch))
        return [sent for sent in self._batch if id(sent) in delivered]

    async def _poll(self, source: Source) -> None:
        for polls in count():
            try:
                self._progress.polled(await source.backlog())
                # The first poll proves little, because the consumer's stream may still be refused.
                if polls:
                    self._source_works()
                if not self._progress.backlog and self._busy_since is None:
                    # The messages that met the problem have expired.
                    self._progress.destination.problem = ""
            except ReconnectingError as error:
                self._progress.source.fail(str(error))
            await self._clock.sleep(POLL_SECONDS)

    def _source_works(self) -> None:
        self._progress.connected = True
        self._progress.source.report("")
        self._backoff.reset()

    async def _move(self, source: Source, ahead: ReadAhead, confirmed: asyncio.Queue[Sequence[Envelope]]) -> None:
        failing = self._destination.failing
        while not (self._stopping.is_set() or self._finishing):
            # With a cumulative source, the messages that have passed a failing one stay in memory, unacknowledged.
            passed = without(self._batch, failing.waiting)
            is_blocked = len(passed) >= BATCH_MESSAGES or size_of(passed) > 2 * BATCH_BYTES
            failing.blocker = self._batch[0] if is_blocked else None
            batch = await ahead.take(wait=not failing.waiting) if failing.has_room and not is_blocked else []
            self._batch = [*self._batch, *batch]
            self._progress.hop_limited += len([sent for sent in batch if sent.hops >= self.max_hops])
            if batch := [*failing.take_due(), *batch]:
                await self._move_batch(source, batch, confirmed)
            else:
                await self._clock.sleep(RETRY_POLL_SECONDS)
            del batch, passed  # They may be large.

    async def _move_batch(
        self, source: Source, batch: Sequence[Envelope], confirmed: asyncio.Queue[Sequence[Envelope]]
    ) -> None:
        self._busy_since = self._clock.monotonic()
        remainder = await self._destination.deliver(batch, self._count, give_up=self._letters is not None)
        if remainder.expired:
            source.expire(remainder.expired)
            self._progress.count_expired(len(remainder.expired))
        if remainder.is_withdrawn:
            return
        if remainder.undeliverable and self._letters:
            await self._letters.add(remainder.undeliverable)
        kept = self._destination.failing.waiting
        if source.cumulative:
            waiting = set(map(id, kept))
            batch = list(takewhile(lambda item: id(item) not in waiting, self._batch))
            kept = list(self._batch[len(batch) :])
        else:
            batch = without(batch, [*kept, *remainder.expired, *(envelope for envelope, _ in remainder.undeliverable)])
        # The previous batch was being acknowledged during this delivery.
        await confirmed.join()
        if batch:
            confirmed.put_nowait(batch)
        self._batch, self._delivered = list(kept), list(without(self._delivered, batch)) if kept else []
        self._busy_since = None

    async def _acknowledge(self, source: Source, confirmed: asyncio.Queue[Sequence[Envelope]]) -> None:
        while True:
            batch = await confirmed.get()
            # The destination is idle until it gets the next batch, so let that go out first.
            await asyncio.sleep(0)
            await source.ack(batch)
            self._progress.acknowledge(len(batch))
            self._source_works()
            confirmed.task_done()
            del batch  # It may be large.

    def _count(self, delivered: Sequence[Envelope], duplicates: int) -> None:
        self._delivered += delivered
        self._progress.delivered += len(delivered)
        self._progress.duplicates += duplicates
        self._busy_since = self._clock.monotonic()


async def _first(*tasks: asyncio.Future[Any]) -> None:
    """Wait until one of the tasks has ended, and raise its exception if it has one."""
    done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in done:
        task.result()
