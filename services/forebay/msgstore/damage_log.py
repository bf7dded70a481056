"""Collects the damage that is found in a data directory, on any thread, until its owner has dealt with it."""

import asyncio
from contextlib import suppress
from threading import Lock
from typing import TYPE_CHECKING, NamedTuple

from forebay.msgstore.disk import Disk

if TYPE_CHECKING:
    from collections.abc import Callable

MARKER = "damaged"
"""An empty file that exists while damage is pending. A record is discarded only once, so a crash must leave a trace."""


class Finding(NamedTuple):
    """The damage of one owner."""

    messages: int = 0
    """Messages that could not be read."""
    records: int = 0
    """Damaged or missing records and files, which may have held any number of messages."""


class Findings(NamedTuple):
    """The result of `DamageLog.take`."""

    by_owner: dict[str, Finding]
    reports: int
    """The number of reports so far."""


class DamageLog:
    """Whoever finds damage calls `add` before anything is discarded, so `pending` is true before any consequence."""

    def __init__(self, disk: Disk | None = None) -> None:
        """With a `disk`, pending damage survives the process. Blocks."""
        self.pending = disk is not None and disk.exists(MARKER)
        """Some damage has neither been repaired nor been recorded as a loss."""
        self._disk = disk
        self._lock = Lock()
        self._found = {"": Finding(records=1)} if self.pending else {}
        self._reports = 0
        self._wake: Callable[[], object] | None = None

    def add(self, owner: str = "", *, messages: int = 0, records: int = 0) -> None:
        """Report damage. `owner` is, for example, the directory of an index; it is empty for shared files.

        The first report blocks for one sync.
        """
        with self._lock:
            first = not self.pending
            self.pending = True
            if self._disk and first:
                with suppress(OSError):
                    self._disk.create(MARKER).close()
                    self._disk.sync_folder()
            self._reports += 1
            known = self._found.get(owner, Finding())
            self._found[owner] = Finding(known.messages + messages, known.records + records)
            if self._wake:
                self._wake()

    async def wait(self) -> None:
        """Return when damage is pending. Only one task may wait."""
        loop = asyncio.get_running_loop()
        found = asyncio.Event()
        with self._lock:
            if self.pending:
                return
            self._wake = lambda: loop.call_soon_threadsafe(found.set)
        try:
            await found.wait()
        finally:
            with self._lock:
                self._wake = None

    def take(self) -> Findings:
        """Return what has been found since the last call. It stays pending until `settle`."""
        with self._lock:
            found, self._found = self._found, {}
            return Findings(found, self._reports)

    def settle(self, findings: Findings, *, durable: bool) -> None:
        """Note that findings have been recorded. Unless that record is `durable`, the next start reports damage too."""
        with self._lock:
            if findings.reports < self._reports:
                return
            self.pending = False
            if self._disk and durable:
                with suppress(OSError):
                    self._disk.unlink(MARKER)
