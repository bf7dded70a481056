"""Searches a part of a queue for the messages that match a selector.

A search reads one page at a time, and lets other work run between pages. It ends after `PAGES_PER_CALL`, and the client
continues it with another call, so neither memory nor the time of a call grows with the queue.
"""

import asyncio
from bisect import bisect_left
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.positions import get_levels
from forebay.store.backing.priority_queue import RANK
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Span
from forebay.store.queueing.selection.matching import Matcher, check_length

PAGE_MESSAGES = 500
PAGES_PER_CALL = 16
RESPONSE_BYTES = 1 << 20
"""Maximum bytes of the messages in a response to Find; a single message may be larger."""

Browse = Callable[[int, int], Awaitable[pb.BrowseResponse]]
"""Type of a function that reads a page of a queue, given its first position and its number of messages."""


class Search:
    """One call's part of a search. `ends` is empty unless an earlier call has returned it."""

    def __init__(
        self, backing: BackingQueue, browse: Browse, matcher: Matcher, position: int, ends: Sequence[int]
    ) -> None:
        check_length("ends", ends)
        levels = enumerate(get_levels(backing))
        self.ends = list(ends) or sorted(backing.position(Span(at, level.next_seq, 1)) for at, level in levels)
        """For each priority level, highest first, the position at which the search ends."""
        self._browse = browse
        self._matcher = matcher
        self._positions = sorted(matcher.positions)
        self._position = self._skip_to(position)

    @property
    def next(self) -> int:
        """The position at which the next call continues; 0 if the search is complete."""
        return self._position or 0

    async def pages(self) -> AsyncIterator[list[pb.Delivery]]:
        """Yield the matches of each page that has any."""
        for _ in range(PAGES_PER_CALL):
            if self._position is None:
                return
            await asyncio.sleep(0)  # Messages in memory are read without waiting.
            page = await self._browse(self._position, self._page_size(self._position))
            self._position = self._skip_to(page.next) if page.next else None
            if found := self._without_new(self._matcher.select(page.deliveries)):
                yield found

    async def find(self, count: int) -> pb.FindResponse:
        """Return up to `count` matches."""
        response, size = pb.FindResponse(ends=self.ends), 0
        async for page in self.pages():
            for delivery in page:
                size += delivery.ByteSize()
                if len(response.deliveries) == count or (response.deliveries and size > RESPONSE_BYTES):
                    response.next = delivery.position
                    return response
                response.deliveries.append(delivery)
            if len(response.deliveries) == count:
                break
        response.next = self.next
        return response

    def _without_new(self, found: list[pb.Delivery]) -> list[pb.Delivery]:
        # Within a priority level, the new messages come last.
        if found and found[0].position >> RANK == found[-1].position >> RANK and not self._is_new(found[-1].position):
            return found
        return [each for each in found if not self._is_new(each.position)]

    def _is_new(self, position: int) -> bool:
        rank = position >> RANK
        return bool(self.ends) and (rank >= len(self.ends) or position >= self.ends[rank])

    def _skip_to(self, position: int) -> int | None:
        """Return the first position from `position` on that can match, or None."""
        if self._positions:
            later = self._positions[bisect_left(self._positions, position) :]
            return next((wanted for wanted in later if not self._is_new(wanted)), None)
        while self._is_new(position):
            if (rank := (position >> RANK) + 1) >= len(self.ends):
                return None
            position = rank << RANK
        return position

    def _page_size(self, position: int) -> int:
        if not self._positions:
            return PAGE_MESSAGES
        return self._positions[bisect_left(self._positions, position + PAGE_MESSAGES) - 1] - position + 1
