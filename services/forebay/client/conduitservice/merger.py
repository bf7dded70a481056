"""Joins the small batches of a publisher into larger ones, and divides each outcome among the calls."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from forebay.client.conduitservice.results import PublishResult
from forebay.pb.conduit.v1 import conduit_pb2 as pb

MAX_CALL_BYTES = 1000
"""Size above which a call stays a batch of its own, because a sample that is too large refuses its whole batch."""
MAX_SAMPLES = 1000
MAX_BYTES = 64 * 1024
"""Limits of a merged batch."""

Send = Callable[[Sequence[bytes]], Awaitable[asyncio.Future[PublishResult]]]


class _MergedBatch:
    """The samples of consecutive calls."""

    def __init__(self) -> None:
        self.samples: list[bytes] = []
        self._nbytes = 0
        self._calls: list[tuple[int, asyncio.Future[PublishResult]]] = []

    def fits(self, count: int, nbytes: int) -> bool:
        return len(self.samples) + count <= MAX_SAMPLES and self._nbytes + nbytes <= MAX_BYTES

    def add(self, samples: Sequence[bytes], nbytes: int) -> asyncio.Future[PublishResult]:
        outcome: asyncio.Future[PublishResult] = asyncio.get_running_loop().create_future()
        self.samples += samples
        self._nbytes += nbytes
        self._calls.append((len(samples), outcome))
        return outcome

    def settle(self, whole: asyncio.Future[PublishResult]) -> None:
        if error := whole.exception():
            self.fail(error)
            return
        result, start = whole.result(), 0
        for count, outcome in self._calls:
            if not outcome.done():
                outcome.set_result(part_of(result, start, count))
            start += count

    def fail(self, error: BaseException) -> None:
        for _, outcome in self._calls:
            if not outcome.done():
                outcome.set_exception(error)
                # Mark the exception as retrieved, in case nobody awaits the future.
                outcome.exception()


class BatchMerger:
    """A batch takes further calls until it is full, or the one before it has been written."""

    def __init__(self, send: Send) -> None:
        """`send` writes a batch, and returns a future for its outcome."""
        self._send = send
        self._open: _MergedBatch | None = None
        self._writing: asyncio.Task[None] | None = None
        """Writes the latest batch, after all earlier ones."""

    async def send(self, samples: Sequence[bytes]) -> asyncio.Future[PublishResult]:
        """Add the samples of a call, and return a future for their outcome."""
        samples = list(samples)
        if any(type(each) is not bytes for each in samples):
            # An invalid sample must fail only its own call.
            samples = pb.PublishRequest(samples=samples).samples[:]
        nbytes = sum(map(len, samples))
        is_small = nbytes <= MAX_CALL_BYTES
        if is_small and self._open and self._open.fits(len(samples), nbytes):
            return self._open.add(samples, nbytes)
        batch, earlier = _MergedBatch(), self._writing
        outcome = batch.add(samples, nbytes)
        self._open = batch if is_small else None
        self._writing = asyncio.create_task(self._write(batch, earlier))
        await _until_done(earlier)
        return outcome

    async def written(self, seconds: float | None = None) -> None:
        """Wait until the samples of all earlier calls are written or have failed, but at most for `seconds`."""
        await _until_done(self._writing, seconds)

    async def _write(self, batch: _MergedBatch, earlier: asyncio.Task[None] | None) -> None:
        await _until_done(earlier)
        if self._open is batch:
            self._open = None
        try:
            outcome = await self._send(batch.samples)
        except Exception as error:  # noqa: BLE001 (the callers get it)
            batch.fail(error)
        else:
            outcome.add_done_callback(batch.settle)


def part_of(result: PublishResult, start: int, count: int) -> PublishResult:
    """Return the outcome of `count` samples from position `start` of a batch."""
    if start + count <= result.accepted - result.spilled:
        return PublishResult(count, again=result.again)
    shares, end = [], 0
    for total in (result.accepted - result.spilled, result.spilled, result.dropped, result.expired, result.refused):
        begin, end = end, end + total
        shares.append(max(0, min(end, start + count) - max(begin, start)))
    sent, spilled, dropped, expired, refused = shares
    reason, problem = (result.reason, result.problem) if refused else ("", "")
    return PublishResult(sent + spilled, spilled, dropped, expired, refused, reason, problem, result.again)


async def _until_done(task: asyncio.Task[None] | None, seconds: float | None = None) -> None:
    """Wait for a task. Cancelling the caller does not cancel it."""
    if task and not task.done():
        await asyncio.wait([task], timeout=seconds)
