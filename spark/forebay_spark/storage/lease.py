"""A lock for directories in object storage, which has no file locks.

The lock is a lease: an object that its holder rewrites regularly. To acquire it, a process writes its own lease object
and then lists those of other processes. Listings are strongly consistent, so if two processes compete, at least one
sees the other.

The machines' clocks need not agree, because only the server's timestamps and each process's monotonic clock are used.
"""

import threading
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from forebay_spark.errors import BusyError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage.base import LOCK, Storage

DURATION = 30.0
"""Seconds after its last renewal at which a lease expires, so that another process may take the lock."""


@contextmanager
def hold_lease(storage: Storage, directory: Location, duration: float) -> Iterator[Callable[[], None]]:
    """Lock a directory with a lease file, which a background thread renews during the `with` block.

    If a killed job has left its lease behind, this waits up to `duration` seconds for that lease to expire.
    """
    lease = _Lease(storage, directory, duration)
    released = threading.Event()

    def keep_renewing() -> None:
        while not released.wait(duration / 6):
            with suppress(OSError):
                lease.renew()

    lease.acquire()
    thread = threading.Thread(target=keep_renewing, daemon=True)
    thread.start()
    try:
        yield lease.check
    finally:
        released.set()
        thread.join()
        with suppress(OSError):  # it expires
            storage.delete(lease.file)


class _Lease:
    def __init__(self, storage: Storage, directory: Location, duration: float) -> None:
        self._storage = storage
        self._directory = directory
        self._duration = duration
        self._renewed = 0.0
        self._lapsed = False
        self.file = directory / LOCK / uuid.uuid4().hex

    def acquire(self) -> None:
        """Acquire the lock, first waiting for the leases of all other processes to expire.

        Raises `BusyError` as soon as another process creates or renews a lease.
        """
        first: dict[Location, float] | None = None
        while True:
            self.renew()
            others = {file.location: file.modified for file in self._storage.files(self.file.parent)}
            now = others.pop(self.file)
            first = others if first is None else first
            if not others.items() <= first.items():
                self._storage.delete(self.file)
                raise BusyError(f"another run is writing to {self._directory}: wait for it to finish")
            if all(now - modified > self._duration for modified in others.values()):
                break
            time.sleep(self._duration / 12)
        for expired in others:
            self._storage.delete(expired)
        self._lapsed = False

    def renew(self) -> None:
        began = time.monotonic()
        self._storage.write(self.file, b"")
        # Another run may have taken over during a gap, so a late renewal does not restore the lease.
        self._lapsed |= self._is_stale()
        self._renewed = began

    def check(self) -> None:
        """Raise `BusyError` if the lease on the directory has lapsed or is about to expire."""
        if self._lapsed or self._is_stale():
            raise BusyError(f"the lock on {self._directory} expired because it could not be renewed: run the job again")

    def _is_stale(self) -> bool:
        return time.monotonic() - self._renewed > self._duration * 2 / 3
