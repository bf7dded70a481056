"""Limits how many queue journals are open at once, and how long closing all of them may take."""

import resource
from collections import OrderedDict
from collections.abc import Callable
from math import inf
from threading import Lock
from time import monotonic

MAX_OPEN_JOURNALS = 256
DESCRIPTOR_DIVISOR = 4
"""Limits the share of file descriptors that queue journals may use.

The process's limit on open files is divided by this number.
"""
CLOSING_SECONDS = 5.0
"""Total seconds that queues may spend on checkpoints when many close together, as at shutdown.

Without a limit, the checkpoints of thousands of queues would exceed the shutdown timeout.
"""


class OpenJournals:
    """Limits the number of open queue journal files, by closing the least recently used one. Thread-safe.

    Each open journal is represented by the function that closes its file.
    """

    def __init__(self) -> None:
        self._lock = Lock()
        descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        self._share = inf if descriptors == resource.RLIM_INFINITY else descriptors // DESCRIPTOR_DIVISOR
        self._by_age: OrderedDict[Callable[[], None], None] = OrderedDict()
        self._closing_since = self._last_closed = -inf

    def use(self, release: Callable[[], None]) -> None:
        """Record that a journal was just used, and close the least recently used one if too many are open.

        Each journal is identified by `release`, the function that closes its file. The call blocks, and the caller must
        not hold a lock that such a function takes.
        """
        with self._lock:
            self._by_age[release] = None
            self._by_age.move_to_end(release)
            if len(self._by_age) <= min(MAX_OPEN_JOURNALS, self._share):
                return
            oldest, _ = self._by_age.popitem(last=False)
        oldest()

    def may_checkpoint_on_close(self) -> bool:
        """Return whether a queue index that is closing still has time to run a checkpoint.

        Indexes that close in quick succession, as at shutdown, have `CLOSING_SECONDS` in total. The remaining ones skip
        their checkpoint, which then runs at the next start.
        """
        with self._lock:
            now = monotonic()
            if now - self._last_closed > CLOSING_SECONDS:
                self._closing_since = now
            self._last_closed = now
            return now - self._closing_since < CLOSING_SECONDS

    def discard(self, release: Callable[[], None]) -> None:
        """Forget a journal that has been closed."""
        with self._lock:
            self._by_age.pop(release, None)
