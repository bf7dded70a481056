"""Tells a table's streams up to which time of receipt each source is archived.

These are files beside the log, so an idle queue adds no version to the table.

A stream reads the frontiers before it loads the table, and takes no row beyond the earliest. Otherwise its watermark
would drop the rows of a source that is archived late. Each frontier has a deadline for that wait, which a failing
source extends only `MAX_ATTEMPTS` times.
"""

import json
import time
from collections.abc import Iterator
from hashlib import sha256
from typing import NamedTuple, Self

from forebay_spark.archive.sources import Source
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage

DIRECTORY = "_forebay_frontiers"
HEARTBEAT_SECONDS = 60.0
MAX_ATTEMPTS = 2
"""Consecutive attempts that restart the wait of streams. Otherwise a failing source would block them forever."""


class Frontier(NamedTuple):
    """The state of one queue of one Store. Times are in seconds since the epoch, by the archive's clock."""

    store: str
    queue: str
    complete_until: float
    """The table has all messages that were received before this time."""
    due: float
    """The time by which a working archive writes this file again."""
    attempts: int = 0
    """How often `due` was put off since the source last made progress."""

    def encode(self) -> bytes:
        """Return the file's contents."""
        fields = {"store": self.store, "queue": self.queue, "completeUntil": self.complete_until, "due": self.due}
        fields |= {"attempts": self.attempts} if self.attempts else {}
        return json.dumps(fields).encode() + b"\n"

    @classmethod
    def decode(cls, data: bytes) -> Self | None:
        """Parse a file's contents. A damaged one is None, and the archive's next round replaces it."""
        try:
            fields = json.loads(data)
            times = float(fields["completeUntil"]), float(fields["due"])
            frontier = cls(str(fields["store"]), str(fields["queue"]), *times, int(fields.get("attempts", 0)))
        except (ValueError, KeyError, TypeError, OverflowError, RecursionError):
            return None
        return frontier if 0 <= frontier.complete_until <= frontier.due < 1 << 40 else None


def read_frontiers(storage: Storage, root: Location) -> Iterator[Frontier]:
    """Yield the frontiers of a table. Raises `OSError`."""
    for file in storage.files(root / DIRECTORY):
        if file.location.path.match("[!._]*.json") and (frontier := _read(storage, file.location)):
            yield frontier


class FrontierWriter:
    """Keeps the frontier of one source. Methods raise `OSError`."""

    def __init__(self, storage: Storage, root: Location, source: Source, interval: float) -> None:
        name = sha256(json.dumps([source.store, source.queue]).encode()).hexdigest()[:32]
        self._storage = storage
        self._file = root / DIRECTORY / f"{name}.json"
        self._source = source
        self._interval = interval
        self._complete_until = 0.0
        self._attempts = 0
        self._written = 0.0

    def announce(self) -> None:
        """Make streams wait for this source. A job does so for all of its sources before it commits any."""
        if stored := _read(self._storage, self._file):
            self._complete_until, self._attempts = stored.complete_until, stored.attempts
        self.note_attempt()

    def note_attempt(self) -> None:
        """Make streams wait for a batch that begins, also after an outage."""
        if self._attempts < MAX_ATTEMPTS and self._needs_heartbeat():
            self._write(self._complete_until, self._attempts + 1)

    def note_commit(self) -> None:
        """Keep streams waiting during a long backlog."""
        if self._attempts or self._needs_heartbeat():
            self._write(self._complete_until, 0)

    def complete(self, until: float) -> None:
        """Record that everything before a time is committed."""
        self._write(until, 0)

    def _needs_heartbeat(self) -> bool:
        return time.time() - self._written >= HEARTBEAT_SECONDS

    def _write(self, until: float, attempts: int) -> None:
        self._complete_until, self._attempts = until, attempts
        self._written = time.time()
        due = max(self._written, until) + self._interval
        self._storage.write(self._file, Frontier(self._source.store, self._source.queue, until, due, attempts).encode())


def _read(storage: Storage, file: Location) -> Frontier | None:
    try:
        return Frontier.decode(storage.read(file))
    except FileNotFoundError:
        return None
