"""Tracks whether articles are refused for lack of disk space, and decides how much backlog to drop to prevent it."""

from forebay.msgstore import StoreSettings

RESERVE = StoreSettings().reserve
"""Free disk space in bytes that new articles may not use."""
REFUSAL_SECONDS = 60.0
"""Seconds after a refused batch of articles before a successful write can clear the disk-full status.

The delay keeps a smaller batch from clearing the status while the refused one would still not fit. It does not apply if
the disk appeared to have room for the refused batch. Enough free space clears the status at any time.
"""
MIN_HEADROOM, MAX_HEADROOM = 64 << 20, 2 << 30
SETTLE_POLLS = 2
"""Number of checks of the free disk space to wait after dropping articles.

This gives their files time to be deleted.
"""


class DiskFullTracker:
    """Decides whether to report the disk as full, based on the last batch of articles that did not fit.

    The amount of free space is not enough to decide this, because a large article can be refused while some space is
    still free. All times are in seconds.
    """

    def __init__(self) -> None:
        self._refused_at: float | None = None
        self._needed: int | None = None
        """The free disk space in bytes that the last refused batch of articles would have needed.

        It is None if the disk appeared to have enough space, for example because a quota caused the refusal.
        """
        self._stored_since = False

    def refused(self, size: int, free: int, now: float) -> None:
        """Record that a batch of `size` bytes was refused while `free` bytes were free."""
        self._refused_at, self._stored_since = now, False
        self._needed = RESERVE + size if free < RESERVE + size else None

    def stored(self) -> None:
        """Record that a batch of articles was written to disk successfully, so the disk may no longer be full."""
        self._stored_since = True

    def is_full(self, free: int, now: float) -> bool:
        """Return whether the disk counts as full.

        It does if `free` bytes are less than `RESERVE`, or if the last batch of articles that was refused may still not
        fit.
        """
        if self._refused_at is not None:
            if self._needed is None:
                is_over = self._stored_since
            else:
                is_over = free >= self._needed or (self._stored_since and now - self._refused_at >= REFUSAL_SECONDS)
            if is_over:
                self._refused_at = None
        return self._refused_at is not None or free < RESERVE


def shortfall(free: int, stored: int) -> int:
    """Return how many bytes of stored articles must be dropped to leave disk space for new ones.

    `free` is the free disk space and `stored` is the size of the stored articles. Return 0 if other files take so much
    of the volume that even dropping every article would not help.
    """
    usable = free + stored - RESERVE
    if usable <= 0:
        return 0
    headroom = max(min(usable // 10, MAX_HEADROOM), min(usable // 4, MIN_HEADROOM))
    return max(0, RESERVE + headroom - free)


class DropPacer:
    """Decides when to drop stored articles because the disk is nearly full.

    Dropped articles free their space only after a while, so it waits for that before it drops more.
    """

    def __init__(self) -> None:
        self._wait = 0
        self._garbage = 0

    def postpone(self) -> None:
        """Delay the next drop of articles, because the previous one is still in progress."""
        self._wait = SETTLE_POLLS

    def poll(self, free: int, live: int, garbage: int) -> int:
        """Return how many bytes of stored articles to drop now, so that the disk does not fill up.

        `free` is the free disk space. `live` is the size of the stored articles that could be dropped, and `garbage` is
        the size of the unused data in the message store. The result is 0 while space is still being freed.
        """
        is_reclaiming, self._garbage = garbage < self._garbage, garbage
        self._wait = max(0, self._wait - 1)
        if self._wait or is_reclaiming:
            return 0
        if size := shortfall(free, live + garbage):
            self._wait = SETTLE_POLLS
        return size
