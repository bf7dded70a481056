"""Tells streaming readers of a table up to which receive time each queue has been archived.

That time is called the queue's frontier. Frontiers are stored in files outside the Delta log, so that an idle queue
adds no table versions.

A streaming query reads the frontiers before it loads the table, and reads no row that is later than the earliest
frontier. Otherwise its watermark would advance, and drop the rows of a queue that is archived late.

Each frontier also has a deadline, which limits how long queries wait for that queue. While archiving the queue keeps
failing, the deadline is extended at most `MAX_ATTEMPTS` times.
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
"""Maximum number of times in a row that readers are asked to wait for a queue that makes no progress.

Without this limit, a queue that cannot be archived would block streaming queries forever.
"""


class Frontier(NamedTuple):
    """The receive time up to which one queue of one Store is archived.

    Times are in seconds since the epoch, by the archive job's clock.
    """

    store: str
    queue: str
    complete_until: float
    """A Unix time such that all messages that the queue received before it are in the table."""
    due: float
    """The deadline by which a working archive job will report on this queue again.

    It limits how long streaming queries wait for the queue.
    """
    attempts: int = 0
    """Number of times in a row that the archive job has postponed the deadline `due` without progress."""

    def encode(self) -> bytes:
        """Serialize this record of how far a queue is archived, as one line of JSON."""
        fields = {"store": self.store, "queue": self.queue, "completeUntil": self.complete_until, "due": self.due}
        fields |= {"attempts": self.attempts} if self.attempts else {}
        return json.dumps(fields).encode() + b"\n"

    @classmethod
    def decode(cls, data: bytes) -> Self | None:
        """Parse the file that says how far a queue is archived.

        Return None if the file is damaged; the archive's next pass replaces it.
        """
        try:
            fields = json.loads(data)
            times = float(fields["completeUntil"]), float(fields["due"])
            frontier = cls(str(fields["store"]), str(fields["queue"]), *times, int(fields.get("attempts", 0)))
        except ValueError, KeyError, TypeError, OverflowError, RecursionError:
            return None
        return frontier if 0 <= frontier.complete_until <= frontier.due < 1 << 40 else None


def read_frontiers(storage: Storage, root: Location) -> Iterator[Frontier]:
    """Yield the stored records that say up to which receive time each queue is in the table.

    Damaged records are skipped. Raises `OSError`.
    """
    for file in storage.files(root / DIRECTORY):
        if file.location.path.match("[!._]*.json") and (frontier := _read(storage, file.location)):
            yield frontier


class FrontierWriter:
    """Writes the file that tells streaming readers how far one queue is archived. Methods raise `OSError`."""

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
        """Tell streaming queries on the table that this queue is being archived, so they wait for its messages.

        The archive job calls this for all of its queues before it commits any batch.
        """
        if stored := _read(self._storage, self._file):
            self._complete_until, self._attempts = stored.complete_until, stored.attempts
        self.note_attempt()

    def note_attempt(self) -> None:
        """Extend the deadline until which streaming readers wait for this queue to be archived.

        Call this before archiving a batch. The deadline may have passed during an outage, and this makes readers wait
        again. Nothing is written within `HEARTBEAT_SECONDS` of the last write, or after `MAX_ATTEMPTS` extensions
        without progress.
        """
        if self._attempts < MAX_ATTEMPTS and self._needs_heartbeat():
            self._write(self._complete_until, self._attempts + 1)

    def note_commit(self) -> None:
        """Postpone the deadline until which streaming queries wait for this queue to be archived.

        Call this after each commit, so that the queries keep waiting while the job works through a long backlog. While
        commits keep succeeding, the deadline is postponed about once per `HEARTBEAT_SECONDS`.
        """
        if self._attempts or self._needs_heartbeat():
            self._write(self._complete_until, 0)

    def complete(self, until: float) -> None:
        """Record that all of the queue's messages received before `until` are committed."""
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
