"""Collects the damage that is found in a data directory, on any thread, until its owner has dealt with it."""

import asyncio
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from threading import Lock
from typing import NamedTuple

from forebay.msgstore import recorded_places
from forebay.msgstore.disk import Disk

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
    places: Collection[str] = ()
    """Those that were counted for the first time."""
    unreadable: Mapping[str, Mapping[int, bytes]] = {}
    """For each owner, what it has passed to `add_messages`."""


def message_place(owner: str, id: bytes) -> str:
    """Return the place of a message whose body is missing."""
    return f"{owner}/{id.hex()}"


class DamageLog:
    """Whoever finds damage calls `add` before anything is discarded, so `pending` is true before any consequence."""

    def __init__(self, disk: Disk | None = None) -> None:
        """With a `disk`, pending damage survives the process. Blocks."""
        self.pending = disk is not None and disk.exists(MARKER)
        """Some damage has neither been repaired nor been recorded as a loss."""
        self.inherited = self.pending
        """An earlier process has left damage pending, and what it discarded is unknown."""
        self.new_messages = False
        """The pending damage includes messages that were not reported before."""
        self._unreadable: dict[str, dict[int, bytes]] = {}
        self._disk = disk
        self._lock = Lock()
        self._found = {"": Finding(records=1)} if self.pending else {}
        self._marked = self.pending
        self._recorded = dict.fromkeys(recorded_places.read(disk) if disk else ())
        self._counted = set(self._recorded)
        """The places that are recorded, or about to be."""
        self._new_places: list[str] = []
        self._reports = 0
        self._wake: Callable[[], object] | None = None

    def add(self, owner: str = "", *, messages: int = 0, records: int = 0, places: Collection[str] = ()) -> None:
        """Report damage. `owner` is, for example, the directory of an index; it is empty for shared files.

        `add_places` will not count the `places` again. The first report blocks for one sync.
        """
        with self._lock:
            self._count_places(places)
            self._report(owner, Finding(messages, records), mark=True)

    def add_messages(self, owner: str, ids: Mapping[int, bytes]) -> None:
        """Like `add`, for messages by sequence number. An ID is empty if it is unknown.

        A message without its body stays in its queue until it is due, and is not counted once its place is recorded.
        """
        with self._lock:
            if ids:
                self.new_messages = True
                self._unreadable.setdefault(owner, {}).update(ids)
            places = [message_place(owner, id) for id in ids.values() if id]
            recorded = sum(place in self._recorded for place in places)
            self._count_places(places)
            self._report(owner, Finding(messages=len(ids) - recorded), mark=True)

    def add_places(self, owner: str, places: Collection[str]) -> None:
        """Report damaged records that stay on disk, if there are any. A place begins with its file, if it has one.

        Each is counted once. It is pending whenever it is found, so that another replica can still repair it.
        """
        if places:
            with self._lock:
                new = self._count_places(places)
                self._report(owner, Finding(records=new), mark=bool(new))

    def _count_places(self, places: Collection[str]) -> int:
        new = [place for place in places if place not in self._counted]
        self._counted.update(new)
        self._new_places += new
        return len(new)

    def _report(self, owner: str, finding: Finding, *, mark: bool) -> None:
        self.pending = True
        if self._disk and mark and not self._marked:
            with suppress(OSError):
                self._disk.create(MARKER).close()
                self._marked = True
                self._disk.sync_folder()
        self._reports += 1
        known = self._found.get(owner, Finding())
        self._found[owner] = Finding(known.messages + finding.messages, known.records + finding.records)
        if self._wake:
            self._wake()

    def forget(self, prefix: str) -> None:
        """Forget the places in files that are about to be replaced, where damage would be new. Blocks."""
        with self._lock:
            gone = {place for place in self._counted if place.startswith(prefix)}
            if gone:
                self._counted -= gone
                self._save_places([place for place in self._recorded if place not in gone])

    def _save_places(self, places: Collection[str]) -> None:
        self._recorded = dict.fromkeys(places)
        if self._disk:
            recorded_places.write(self._disk, self._recorded)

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
            places, self._new_places = self._new_places, []
            unreadable, self._unreadable = self._unreadable, {}
            return Findings(found, self._reports, places, unreadable)

    def settle(self, findings: Findings, *, durable: bool) -> None:
        """Note that findings have been recorded. Unless that record is `durable`, the next start reports damage too."""
        with self._lock:
            if durable and findings.places:
                self._save_places([*self._recorded, *filter(self._counted.__contains__, findings.places)])
            if findings.reports < self._reports:
                return
            self.pending = self.inherited = self.new_messages = False
            if self._disk and durable:
                self._marked = False
                with suppress(OSError):
                    self._disk.unlink(MARKER)
