"""Paces the reading of all Publish streams, so that requests in transit and unconfirmed messages fit in memory."""

import asyncio
from collections.abc import AsyncIterator, Callable, Hashable
from typing import TypeVar

from forebay.runtime.transfer_budget import TransferBudget

SMALL_BYTES = 64 << 10
"""Requests below this size fit in gRPC's receive window, so reading them needs no reservation."""
FIRST_REQUEST_BYTES = 16 << 20
"""Size assumed for the first messages of a stream, unless the largest message is smaller."""
USUAL_LARGE_BYTES = 1 << 20
"""Under pressure, each stream that may be receiving a large request needs room for at least this size."""
OPENING_LAPSE, OPENING_WAITERS = 0.2, 8
"""New streams are often idle. So their reservations lapse sooner, by this factor unless large requests are arriving,
and in proportion when more than this many wait."""
ENDING_SECONDS = 0.01
"""Time for streams that were ended to stop receiving."""
DECAY = 0.99
"""Factor by which the recorded size of the largest recent request falls with each request."""

T = TypeVar("T")


class Intake:
    """The budget of a store's publishers, in bytes.

    gRPC receives a whole request as soon as it is asked for one, and its size is not known before. So a stream reserves
    the size of its previous request. New streams have a budget of their own, so that idle ones do not delay the
    others, and reserve the size of a large message. Most of their requests are small, so that budget grows into the
    memory that the process is not using.
    """

    def __init__(
        self,
        limit: int,
        largest: int,
        fits: Callable[[int], bool] = lambda _: True,
        spare: Callable[[], int] = lambda: 0,
    ) -> None:
        """`fits` returns whether the process has memory for receiving that many more bytes.

        `spare` returns how many it can receive, with their copies, before it would even come under pressure.
        """
        self.exhausted = limit <= 0
        """Whether unconfirmed messages use the whole budget, or it is paused."""
        self.resume_listeners: list[Callable[[], None]] = []
        """Called at the end of each pause."""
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
        """The reading streams whose request may be large."""
        self._parked: dict[Hashable, Callable[[], None]] = {}

    def configure(self, limit: int, largest: int) -> None:
        """Set the budget and the size of the largest message. With a budget of 0, no stream reads."""
        self._configured_limit = limit
        self._largest = largest
        self._apply_limit()

    def pause(self, seconds: float) -> None:
        """Let nothing in for some time. A pause is never extended, so that everybody gets a turn between two."""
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
        """Count bytes that have been read and are not yet confirmed. A negative size returns them."""
        self._budget.pin(size)
        self._openings.pin(size)
        was_exhausted, self.exhausted = self.exhausted, self._budget.pinned >= self._limit
        if self.exhausted and not was_exhausted:
            self._size_openings()

    @property
    def pinned(self) -> int:
        """The bytes that have been read and are not yet confirmed."""
        return self._budget.pinned

    async def read(
        self, requests: AsyncIterator[T], size_of: Callable[[T], int], previous: int | None, end: Callable[[], None]
    ) -> T | None:
        """Return the next request of a gRPC stream when it is its turn, or None at the end. See `begin_read`."""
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
        """Wait until a stream may read. `previous` is the size of its last request, and `end` ends the stream."""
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
        """Reserve a known size until `end_read`, if that needs no wait."""
        if available := self._budget.available:
            self._budget.hold(reader, size)
        return available

    async def reserve(self, reader: Hashable, size: int) -> None:
        """Like `try_reserve`, but wait."""
        await self._budget.acquire(reader, size)

    def end_read(self, stream: Hashable, size: int) -> bool:
        """Note that a stream has read a request of this size, or has stopped reading.

        Returns whether other streams were ended for lack of memory.
        """
        self._reading.pop(stream, None)
        self._large.discard(stream)
        self._budget.release(stream)
        self._openings.release(stream)
        self._recent = max(self._recent * DECAY, size)
        if size >= SMALL_BYTES:
            self._size_openings()
        return size >= SMALL_BYTES and self._end_large_unless_they_fit(size)

    def _end_large_unless_they_fit(self, size: int) -> bool:
        # Streams that seemed idle can all start to send at once, faster than the periodic check would notice.
        if not self._large or self._fits(size * len(self._large)):
            return False
        while self._large:
            if end := self._reading.pop(self._large.pop(), None):
                end()
        return True

    async def _wait_for_ended(self, size: int) -> None:
        """Let the streams that `end_read` has ended stop, or they keep receiving while this request is routed."""
        self.pin(size)
        try:
            await asyncio.sleep(ENDING_SECONDS)
        finally:
            self.pin(-size)

    def park(self, stream: Hashable, size: int, end: Callable[[], None]) -> None:
        """Count a request that has to wait, as during an alarm."""
        self.pin(size)
        if size >= SMALL_BYTES:
            self._parked[stream] = end

    def unpark(self, stream: Hashable, size: int) -> None:
        """Undo `park`."""
        self.pin(-size)
        self._parked.pop(stream, None)

    def shed(self, *, reading: bool) -> None:
        """End the streams that hold a large waiting request, and those that wait for one that might not fit.

        With `reading`, end all streams that may be receiving a request.
        """
        ends, self._parked = list(self._parked.values()), {}
        if reading and self._reading:
            ends += self._reading.values()
            self._reading = {}
            self._recent = self._largest
        for end in ends:
            end()
        self._end_large_unless_they_fit(USUAL_LARGE_BYTES)
