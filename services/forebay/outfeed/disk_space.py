"""Tracks whether articles are refused for lack of disk space, and decides how much backlog to drop to prevent it."""

from forebay.msgstore import StoreSettings

RESERVE = StoreSettings().reserve
"""Free space that new articles never take."""
REFUSAL_SECONDS = 60.0
"""Time for which a refused batch is reported although smaller ones are stored."""
MIN_HEADROOM, MAX_HEADROOM = 64 << 20, 2 << 30
SETTLE_POLLS = 2
"""Polls from dropping articles until their files can have been deleted."""


class DiskFullTracker:
    """Remembers the last refusal: a large article is refused while some space is still free. Times are in seconds."""

    def __init__(self) -> None:
        self._refused_at: float | None = None
        self._needed: int | None = None
        """Free space at which the refused batch fits; None if there seemed to be enough, as under a quota."""
        self._stored_since = False

    def refused(self, size: int, free: int, now: float) -> None:
        """Record that a batch of `size` bytes was refused while `free` bytes were free."""
        self._refused_at, self._stored_since = now, False
        self._needed = RESERVE + size if free < RESERVE + size else None

    def stored(self) -> None:
        """Record that a batch was stored."""
        self._stored_since = True

    def is_full(self, free: int, now: float) -> bool:
        """Return whether articles are being refused."""
        if self._refused_at is not None:
            if self._needed is None:
                is_over = self._stored_since
            else:
                is_over = free >= self._needed or (self._stored_since and now - self._refused_at >= REFUSAL_SECONDS)
            if is_over:
                self._refused_at = None
        return self._refused_at is not None or free < RESERVE


def shortfall(free: int, stored: int) -> int:
    """Return the bytes to free so that intake has headroom, given the free space and the size of the message store.

    It is 0 if other files fill the volume, so that dropping every article would not help.
    """
    usable = free + stored - RESERVE
    if usable <= 0:
        return 0
    headroom = max(min(usable // 10, MAX_HEADROOM), min(usable // 4, MIN_HEADROOM))
    return max(0, RESERVE + headroom - free)


class DropPacer:
    """Spaces out drops, so that the same shortfall is not made up twice while space is still being reclaimed."""

    def __init__(self) -> None:
        self._wait = 0
        self._garbage = 0

    def postpone(self) -> None:
        """Restart the wait, because the last drop is still in progress."""
        self._wait = SETTLE_POLLS

    def poll(self, free: int, live: int, garbage: int) -> int:
        """Return the bytes of articles to drop now, given the free space and the store's contents."""
        is_reclaiming, self._garbage = garbage < self._garbage, garbage
        self._wait = max(0, self._wait - 1)
        if self._wait or is_reclaiming:
            return 0
        if size := shortfall(free, live + garbage):
            self._wait = SETTLE_POLLS
        return size
