"""Tells a table's streams up to which time of receipt each source is archived.

These are files beside the log, so an idle queue adds no version to the table.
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


class Frontier(NamedTuple):
    """The state of one queue of one Store. Times are in seconds since the epoch, by the archive's clock."""

    store: str
    queue: str
    complete_until: float
    """The table has all messages that were received before this time."""
    due: float
    """The time by which a working archive writes this file again."""

    def encode(self) -> bytes:
        """Return the file's contents."""
        fields = {"store": self.store, "queue": self.queue, "completeUntil": self.complete_until, "due": self.due}
        return json.dumps(fields).encode() + b"\n"

    @classmethod
    def decode(cls, data: bytes) -> Self | None:
        """Parse a file's contents. A damaged one is None, and the archive's next round replaces it."""
        try:
            fields = json.loads(data)
            frontier = cls(
                str(fields["store"]), str(fields["queue"]), float(fields["completeUntil"]), float(fields["due"])
            )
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
        self._written = 0.0

    def announce(self) -> None:
        """Make streams wait for this source. A job does so for all of its sources before it commits any."""
        stored = _read(self._storage, self._file)
        self.complete(stored.complete_until if stored else 0)

    def keep_alive(self) -> None:
        """Keep streams waiting during a long backlog."""
        if time.time() - self._written >= HEARTBEAT_SECONDS:
            self.complete(self._complete_until)

    def complete(self, until: float) -> None:
        """Record that everything before a time is committed."""
        self._complete_until = until
        self._written = time.time()
        due = max(self._written, until) + self._interval
        self._storage.write(self._file, Frontier(self._source.store, self._source.queue, until, due).encode())


def _read(storage: Storage, file: Location) -> Frontier | None:
    try:
        return Frontier.decode(storage.read(file))
    except FileNotFoundError:
        return None
