"""Keeps a copy of each recent commit, to notice when another engine overwrites it.

On S3, delta-spark checks that a version is free, and then writes it without a condition.
"""

import json
import re
import threading
import time
from dataclasses import dataclass
from hashlib import sha256

from forebay_spark.archive.delta.actions import Entry
from forebay_spark.archive.table import commit_file
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage

DIRECTORY = "_forebay_commits"
SETTLING_SECONDS = 900.0
"""The longest time that another engine is expected to take between its check and its write."""
_BACKOFF = 4
_NAME = re.compile(r"(\d{20})-([0-9a-f]{16})-([0-9a-f]{16})\.json")


@dataclass
class CommitCopy:
    """The copy of one commit. Its name has the version, and digests of the table's ID and of the contents."""

    file: Location
    version: int
    digest: str
    written: float
    due: float = 0.0
    """The time of the next comparison with the log."""


class CommitCopies:
    """The copies of one table, of all jobs. Methods raise `OSError`, and may be called by any thread."""

    def __init__(self, storage: Storage, root: Location) -> None:
        self._storage = storage
        self._root = root
        self._lock = threading.Lock()
        self._watched: dict[Location, CommitCopy] = {}

    def add(self, table_id: str, version: int, data: bytes) -> None:
        """Store the copy of a commit that has succeeded."""
        file = self._root / DIRECTORY / f"{version:020}-{_digest(table_id.encode())}-{_digest(data)}.json"
        self._storage.write(file, data)
        with self._lock:
            self._watched[file] = CommitCopy(file, version, _digest(data), time.time())

    def lost(self, table_id: str, latest: int, *, thorough: bool) -> list[CommitCopy]:
        """Return the commits that the log no longer has, oldest first, and delete the copies that have settled.

        Unless it is `thorough`, this compares each known commit at growing intervals.
        """
        if thorough:
            self._adopt(table_id)
        now = time.time()
        with self._lock:
            due = [copy for copy in self._watched.values() if thorough or copy.due <= now]
        lost = []
        for copy in sorted(due, key=lambda copy: copy.version):
            if self._is_lost(copy, latest):
                lost.append(copy)
            elif now - copy.written >= SETTLING_SECONDS:
                self.delete(copy)
            else:
                copy.due = min(copy.written + (now - copy.written) * _BACKOFF, copy.written + SETTLING_SECONDS)
        return lost

    def entries(self, copy: CommitCopy) -> list[Entry]:
        """Return the entries of a commit. There are none if another job has dealt with it."""
        try:
            data = self._storage.read(copy.file)
        except FileNotFoundError:
            return []
        return list(map(json.loads, data.splitlines())) if _digest(data) == copy.digest else []

    def delete(self, copy: CommitCopy) -> None:
        """Stop watching a commit."""
        self._storage.delete(copy.file)
        with self._lock:
            self._watched.pop(copy.file, None)

    def _adopt(self, table_id: str) -> None:
        """Watch the commits of other runs too."""
        for file in self._storage.files(self._root / DIRECTORY):
            if not (name := _NAME.fullmatch(file.location.name)):
                continue
            if name[2] != _digest(table_id.encode()):  # of an earlier table at this location
                self._storage.delete(file.location)
                continue
            with self._lock:
                self._watched.setdefault(file.location, CommitCopy(file.location, int(name[1]), name[3], file.modified))

    def _is_lost(self, copy: CommitCopy, latest: int) -> bool:
        try:
            return _digest(self._storage.read(commit_file(self._root, copy.version))) != copy.digest
        except FileNotFoundError:
            return copy.version > latest  # otherwise it has expired


def _digest(data: bytes) -> str:
    return sha256(data).hexdigest()[:16]
