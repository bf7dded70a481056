"""Merges a publisher's small `send` calls into larger batches, and gives each call its part of the result."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from itertools import chain

from forebay.client.conduitservice.results import PublishResult, resolve
from forebay.pb.conduit.v1 import conduit_pb2 as pb

MAX_CALL_BYTES = 1000
"""Largest total size, in bytes, of a `send` call's samples that may be merged with those of other calls.

Larger calls are sent alone, because one oversized sample makes the node refuse its whole batch.
"""
MAX_SAMPLES = 1000
MAX_BYTES = 64 * 1024
"""Maximum size in bytes of a batch that merges several `send` calls."""

Send = Callable[[Sequence[bytes]], Awaitable[asyncio.Future[PublishResult]]]


class _MergedBatch:
    """One batch that combines the samples of several consecutive `send` calls."""

    def __init__(self) -> None:
        self.calls: dict[asyncio.Future[PublishResult], Sequence[bytes]] = {}
        """The samples of each merged `send` call, keyed by the future for that call's outcome."""
        self.due = asyncio.Event()
        """An event that is set when this batch is the next to be written.

        The `send` calls that were merged into the batch wait for this event before they return.
        """
        self._count = 0
        self._nbytes = 0

    def fits(self, count: int, nbytes: int) -> bool:
        return self._count + count <= MAX_SAMPLES and self._nbytes + nbytes <= MAX_BYTES

    def add(self, samples: Sequence[bytes], nbytes: int) -> asyncio.Future[PublishResult]:
        outcome: asyncio.Future[PublishResult] = asyncio.get_running_loop().create_future()
        self.calls[outcome] = samples
        self._count += len(samples)
        self._nbytes += nbytes
        return outcome

    def settle(self, whole: asyncio.Future[PublishResult]) -> None:
        if error := whole.exception():
            self.fail(error)
            return
        result, start = whole.result(), 0
        for outcome, samples in self.calls.items():
            if not outcome.done():
                resolve(outcome, part_of(result, start, len(samples)))
            start += len(samples)

    def fail(self, error: BaseException) -> None:
        for outcome in self.calls:
            if not outcome.done():
                outcome.set_exception(error)
                # Mark the exception as retrieved, in case nobody awaits the future.
                outcome.exception()


class BatchMerger:
    """Merges the samples of a publisher's small `send` calls into larger batches.

    A batch accepts further calls until it is full, or until the batch before it has been written. A call that is too
    large to be merged also ends the current batch.
    """

    def __init__(self, send: Send, ready: asyncio.Event) -> None:
        """Create the merger.

        `send` writes a batch, and returns a future for its outcome. The event `ready` is not set while the publisher
        reconnects.
        """
        self._send = send
        self._ready = ready
        self._open: _MergedBatch | None = None
        self._writing: dict[_MergedBatch, asyncio.Task[None]] = {}
        self._unsettled: set[_MergedBatch] = set()
        self._order_lock = asyncio.Lock()

    def calls(self) -> dict[asyncio.Future[PublishResult], Sequence[bytes]]:
        """Return the samples of each `send` call that still awaits its outcome, keyed by that call's future."""
        return {outcome: samples for batch in self._unsettled for outcome, samples in batch.calls.items()}

    async def send(self, samples: Sequence[bytes]) -> asyncio.Future[PublishResult]:
        """Add samples to the next merged batch, and return a future for their outcome.

        If this call is cancelled, its samples are not sent.
        """
        samples = list(samples)
        if any(type(sample) is not bytes for sample in samples):
            # An invalid sample must fail only its own call.
            samples = pb.PublishRequest(samples=samples).samples[:]
        nbytes = sum(map(len, samples))
        is_small = nbytes <= MAX_CALL_BYTES
        batch = self._open
        if batch is None or not is_small or not batch.fits(len(samples), nbytes):
            batch = self._start_batch()
            self._open = batch if is_small else None
        outcome = batch.add(samples, nbytes)
        try:
            await batch.due.wait()
        except asyncio.CancelledError:
            self._withdraw(batch, outcome)
            raise
        return outcome

    async def written(self, seconds: float | None = None) -> None:
        """Wait until the samples of all earlier `send` calls have been written to the stream or have failed.

        The wait lasts at most `seconds`.
        """
        if self._writing:
            await asyncio.wait(self._writing.values(), timeout=seconds)

    def _start_batch(self) -> _MergedBatch:
        batch = _MergedBatch()
        if self._ready.is_set() and not self._writing:
            batch.due.set()
        self._unsettled.add(batch)
        self._writing[batch] = asyncio.create_task(self._write(batch))
        return batch

    def _withdraw(self, batch: _MergedBatch, outcome: asyncio.Future[PublishResult]) -> None:
        del batch.calls[outcome]
        if not batch.calls:
            self._seal(batch)
            self._unsettled.discard(batch)
            self._writing.pop(batch).cancel()

    def _seal(self, batch: _MergedBatch) -> None:
        if self._open is batch:
            self._open = None

    async def _write(self, batch: _MergedBatch) -> None:
        async with self._order_lock:
            if not batch.due.is_set():
                await self._ready.wait()
                batch.due.set()
            await asyncio.sleep(0)  # lets the callers fill the batch, also if this task has started eagerly
            self._seal(batch)
            samples = list(chain.from_iterable(batch.calls.values()))
            try:
                outcome = await self._send(samples)
            except Exception as error:  # noqa: BLE001 (the callers get it)
                batch.fail(error)
                self._unsettled.discard(batch)
            else:
                outcome.add_done_callback(batch.settle)
                outcome.add_done_callback(lambda _: self._unsettled.discard(batch))
            finally:
                del self._writing[batch]


def part_of(result: PublishResult, start: int, count: int) -> PublishResult:
    """Extract from a merged batch's result the part for the `count` samples that begin at index `start`."""
    if start + count <= result.accepted - result.spilled:
        return PublishResult(count, again=result.again)
    shares, end = [], 0
    for total in (result.accepted - result.spilled, result.spilled, result.dropped, result.expired, result.refused):
        begin, end = end, end + total
        shares.append(max(0, min(end, start + count) - max(begin, start)))
    sent, spilled, dropped, expired, refused = shares
    reason, problem = (result.reason, result.problem) if refused else ("", "")
    return PublishResult(sent + spilled, spilled, dropped, expired, refused, reason, problem, result.again)
