"""Limits how fast the Store reads from Publish streams, so that published messages fit in memory.

The limit covers the requests that are being received, and the messages that are not confirmed yet.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Hashable

from forebay.runtime.transfer_budget import TransferBudget

SMALL_BYTES = 64 << 10
"""Size in bytes below which a publish request counts as small, because it fits in gRPC's receive window.

After a small request, a stream reads its next one without reserving memory, unless the budget is used up.
"""
FIRST_REQUEST_BYTES = 16 << 20
"""Bytes to reserve for the first request of a Publish stream, whose size is not known in advance.

More is reserved if recent requests were larger, but never more than the maximum message size.
"""
USUAL_LARGE_BYTES = 1 << 20
"""Assumed size in bytes of a large publish request that is still being received.

Under memory pressure, it is used to decide whether to abort the streams that may be receiving one.
"""
OPENING_LAPSE, OPENING_WAITERS = 0.2, 8
"""Two values that shorten how long a new Publish stream keeps its memory reservation while it sends nothing.

New streams are often idle. Their reservation's lifetime is multiplied by `OPENING_LAPSE`, unless large requests have
arrived recently. When more than `OPENING_WAITERS` new streams wait for memory, the lifetime is also capped in inverse
proportion to their number.
"""
ENDING_SECONDS = 0.01
"""Seconds to wait after aborting Publish streams for lack of memory, so that they stop receiving data."""
DECAY = 0.99
"""Decay factor for the estimate of how large recent Publish requests have been.

With each request, the estimate is multiplied by this factor, or raised to the request's size if that is larger.
"""


class Intake:
    """The memory budget, in bytes, for published messages that are being received or are unconfirmed.

    When the Store reads from a stream, gRPC receives a whole request, whose size is not known in advance. So if a
    stream's previous request was large, the stream reserves that much memory before it reads again.

    A new stream has no previous request, and reserves the size of a large message. These reservations come from a
    second budget, so that idle new streams do not delay the established ones. Most first requests turn out to be small,
    so the second budget may grow to include the process's spare memory.
    """

    def __init__(
        self,
        limit: int,
        largest: int,
        fits: Callable[[int], bool] = lambda _: True,
        spare: Callable[[], int] = lambda: 0,
    ) -> None:
        """Create the budget with a size of `limit` bytes, for messages of up to `largest` bytes.

        `fits` returns whether the process has memory to receive a given number of further bytes. `spare` returns how
        many bytes it can receive, with their copies, before it comes under memory pressure.
        """
        self.exhausted = limit <= 0
        """Whether the memory budget for incoming messages is used up by unconfirmed ones.

        It is also true while reading from publishers is paused.
        """
        self.resume_listeners: list[Callable[[], None]] = []
        """Callbacks to call when reading from publishers resumes after `pause`."""
        self._configured_limit = self._limit = limit
        self._paused = False
        self._fits = fits
        self._spare = spare
        self._budget = TransferBudget(limit)
        self._openings = TransferBudget(limit)
        self._largest = largest
        self._recent = 0.0
        self._reading: dict[Hashable, Callable[[], None]] = {}
        self._large: set[Hashable] = set()
        """The Publish streams whose next request is being awaited and may be large.

        They are aborted if memory runs short.
        """
        self._parked: dict[Hashable, Callable[[], None]] = {}

    def configure(self, limit: int, largest: int) -> None:
        """Set the memory budget for incoming messages, and the maximum message size, both in bytes.

        With a `limit` of 0, no Publish stream reads requests.
        """
        self._configured_limit = limit
        self._largest = largest
        self._apply_limit()

    def pause(self, seconds: float) -> None:
        """Stop reading requests from all publishers for `seconds`.

        A pause in progress is never extended, so that publishers get a turn between two pauses.
        """
        if not self._paused:
            self._paused = True
            self._apply_limit()
            asyncio.get_running_loop().call_later(seconds, self._end_pause)

    def _end_pause(self) -> None:
        self._paused = False
        self._apply_limit()
        for listener in self.resume_listeners:
            listener()

    def _apply_limit(self) -> None:
        self._limit = self._budget.limit = 0 if self._paused else self._configured_limit
        self._size_openings()
        self.exhausted = self._budget.pinned >= self._limit

    def _size_openings(self) -> None:
        is_calm = self._budget.pinned < self._limit and self._recent < SMALL_BYTES
        self._openings.limit = max(self._limit, self._spare()) if is_calm else self._limit

    def pin(self, size: int) -> None:
        """Charge the budget for `size` bytes of messages that are received but not yet confirmed.

        A negative size frees them again.
        """
        self._budget.pin(size)
        self._openings.pin(size)
        was_exhausted, self.exhausted = self.exhausted, self._budget.pinned >= self._limit
        if self.exhausted and not was_exhausted:
            self._size_openings()

    @property
    def pinned(self) -> int:
        """The bytes of messages that were received from publishers and are not confirmed yet."""
        return self._budget.pinned

    async def read[T](
        self, requests: AsyncIterator[T], size_of: Callable[[T], int], previous: int | None, end: Callable[[], None]
    ) -> T | None:
        """Wait until the memory budget allows it, then read and return the next request of a gRPC stream.

        Return None at the end of the stream. See `begin_read` for `previous` and `end`.
        """
        stream = object()
        request = None
        try:
            await self.begin_read(stream, previous, end)
            request = await anext(requests, None)
        finally:
            size = 0 if request is None else size_of(request)
            ended_others = self.end_read(stream, size)
        if ended_others:
            await self._wait_for_ended(size)
        return request

    async def begin_read(self, stream: Hashable, previous: int | None, end: Callable[[], None]) -> None:
        """Wait until the memory budget allows a Publish stream to receive its next request.

        `previous` is the size of the stream's last request, if any. `end` is called to abort the stream if memory runs
        short.
        """
        openings = self._openings
        if not previous:
            self._size_openings()
            factor = 1.0 if self._recent >= SMALL_BYTES else OPENING_LAPSE
            openings.lapse_factor = min(factor, OPENING_WAITERS / (openings.waiters + 1))
            await openings.acquire(stream, min(max(int(self._recent), FIRST_REQUEST_BYTES), self._largest))
        elif previous >= SMALL_BYTES or self.exhausted:
            await self.reserve(stream, previous)
        self._reading[stream] = end
        if not previous or previous >= SMALL_BYTES:
            self._large.add(stream)

    def try_reserve(self, reader: Hashable, size: int) -> bool:
        """Reserve `size` bytes for `reader` if the budget is available now, and return whether it was.

        `end_read` frees the reservation.
        """
        if available := self._budget.available:
            self._budget.hold(reader, size)
        return available

    async def reserve(self, reader: Hashable, size: int) -> None:
        """Wait until the memory budget is not used up, then reserve `size` bytes to receive a publish request.

        `end_read` frees the reservation of `reader`.
        """
        await self._budget.acquire(reader, size)

    def end_read(self, stream: Hashable, size: int) -> bool:
        """Release the memory that a Publish stream reserved to read a request, which had `size` bytes.

        If the request was large, and memory would not suffice for more like it, abort the other streams that may be
        receiving one. Return whether that happened.
        """
        self._reading.pop(stream, None)
        self._large.discard(stream)
        self._budget.release(stream)
        self._openings.release(stream)
        self._recent = max(self._recent * DECAY, size)
        if size >= SMALL_BYTES:
            self._size_openings()
        return size >= SMALL_BYTES and self._abort_large_reads_if_short(size)

    def _abort_large_reads_if_short(self, size: int) -> bool:
        # Streams that seemed idle can all start to send at once, faster than the periodic check would notice.
        if not self._large or self._fits(size * len(self._large)):
            return False
        while self._large:
            if end := self._reading.pop(self._large.pop(), None):
                end()
        return True

    async def _wait_for_ended(self, size: int) -> None:
        """Wait briefly for the Publish streams that were aborted for lack of memory to stop receiving.

        Otherwise they would keep using more memory while the current request, of `size` bytes, is being routed.
        """
        self.pin(size)
        try:
            await asyncio.sleep(ENDING_SECONDS)
        finally:
            self.pin(-size)

    def park(self, stream: Hashable, size: int, end: Callable[[], None]) -> None:
        """Charge `size` bytes to the memory budget for a publish request that was received but has to wait.

        A request waits during an alarm, for example. If it is large, `end` may be called to abort its stream when
        memory runs short. `unpark` undoes the charge.
        """
        self.pin(size)
        if size >= SMALL_BYTES:
            self._parked[stream] = end

    def unpark(self, stream: Hashable, size: int) -> None:
        """Free the memory that `park` charged to the budget while a received request had to wait."""
        self.pin(-size)
        self._parked.pop(stream, None)

    def shed(self, *, reading: bool) -> None:
        """Free memory by aborting Publish streams.

        This aborts the streams whose large request has been received but must wait, for example during an alarm. It
        also aborts those that may be receiving a large request, if memory would not suffice for them. With `reading`,
        it aborts every stream that has a read in progress.
        """
        ends, self._parked = list(self._parked.values()), {}
        if reading and self._reading:
            ends += self._reading.values()
            self._reading = {}
            self._recent = self._largest
        for end in ends:
            end()
        self._abort_large_reads_if_short(USUAL_LARGE_BYTES)
