"""Collects reports of damaged files in a data directory, until the damage is repaired or recorded as a loss.

Any thread may report damage.
"""

import asyncio
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from threading import Lock
from typing import NamedTuple

from forebay.msgstore import recorded_places
from forebay.msgstore.disk import Disk

MARKER = "damaged"
"""Name of an empty file that exists while some damage is neither repaired nor recorded as a loss.

A damaged record may be discarded when it is found, and is then not found again. This file tells the next start about
the damage if the process crashes before handling it.
"""


class Finding(NamedTuple):
    """Counts of the unreadable messages and damaged records that were found in one part of a data directory.

    A part is one queue's index, the articles stored for one Outfeed peer, or the shared files.
    """

    messages: int = 0
    """Messages that could not be read."""
    records: int = 0
    """Damaged or missing records and files, which may have held any number of messages."""


class Findings(NamedTuple):
    """All damage found since the previous call of `DamageLog.take`."""

    by_owner: dict[str, Finding]
    reports: int
    """Total number of damage reports that the log had received when `DamageLog.take` created this object.

    `DamageLog.settle` uses it to detect whether more damage was reported since.
    """
    places: Collection[str] = ()
    """Identifiers of the damaged records that were counted for the first time."""
    unreadable: Mapping[str, Mapping[int, bytes]] = {}
    """IDs of the unreadable messages by sequence number, for each queue index."""


def message_place(owner: str, id: bytes) -> str:
    """Return the string that identifies a queue's message with a missing body, so that it is counted only once."""
    return f"{owner}/{id.hex()}"


class DamageLog:
    """Collects reports of corrupt or missing stored data, until it is repaired or recorded as lost.

    Call `add` before discarding damaged data, so that the `pending` flag is set before the data is gone.
    """

    def __init__(self, disk: Disk | None = None) -> None:
        """Create a log of damaged data.

        If `disk` is given, a file on it preserves across restarts that damage is still unhandled. The call then blocks
        to read from the disk.
        """
        self.pending = disk is not None and disk.exists(MARKER)
        """Whether corrupt or missing data was reported and still has to be repaired or recorded as lost."""
        self.inherited = self.pending
        """Whether an earlier process exited with damage that was neither repaired nor recorded as a loss.

        It is unknown which data that process discarded because of the damage.
        """
        self.new_messages = False
        """Whether the damage that awaits handling includes unreadable messages that were not reported before."""
        self._unreadable: dict[str, dict[int, bytes]] = {}
        self._disk = disk
        self._lock = Lock()
        self._found = {"": Finding(records=1)} if self.pending else {}
        self._marked = self.pending
        self._recorded = dict.fromkeys(recorded_places.read(disk) if disk else ())
        self._counted = set(self._recorded)
        """Strings that identify the damaged records counted so far, so that none is counted twice.

        This includes those that are not saved to disk yet.
        """
        self._new_places: list[str] = []
        self._reports = 0
        self._wake: Callable[[], object] | None = None

    def add(self, owner: str = "", *, messages: int = 0, records: int = 0, places: Collection[str] = ()) -> None:
        """Report a number of unreadable messages and damaged records.

        `owner` names what the data belongs to, such as a queue index's directory. It is empty for shared files.
        `places` has a string that identifies each damaged record, so that `add_places` does not count it again. The
        first report blocks for one disk sync.
        """
        with self._lock:
            self._count_places(places)
            self._report(owner, Finding(messages, records), mark=True)

    def add_messages(self, owner: str, ids: Mapping[int, bytes]) -> None:
        """Report messages of the queue index `owner` that cannot be read.

        `ids` maps their sequence numbers to their message IDs, with b"" for an unknown ID.

        A message whose body is lost stays in its queue until its turn comes, so it can be reported repeatedly. Once its
        loss has been recorded, it is not counted again.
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
        """Report damaged records that remain on disk, and so may be found and reported again.

        `places` has an identifying string for each record, which begins with the file name if there is one. Each record
        is counted only once. A repeated report still flags the damage as unhandled (`pending`), so that the record can
        be repaired from another replica.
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
        """Forget the known damage in files whose names begin with `prefix`, before they are replaced. Blocks.

        Damage at the same place in a replacement file is new, and has to be counted.
        """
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
        """Wait until there is damage that has been neither repaired nor recorded as a loss.

        Only one task may wait at a time.
        """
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
        """Return the damage that has been reported since the last call.

        The `pending` flag stays set until the result is passed to `settle`.
        """
        with self._lock:
            found, self._found = self._found, {}
            places, self._new_places = self._new_places, []
            unreadable, self._unreadable = self._unreadable, {}
            return Findings(found, self._reports, places, unreadable)

    def settle(self, findings: Findings, *, durable: bool) -> None:
        """Note that the damage in `findings` has been repaired or recorded as a loss.

        This clears the `pending` flag, unless more damage was reported meanwhile. `durable` says whether the caller's
        record of the damage survives a restart. If it does not, the next start reports damage again.
        """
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
