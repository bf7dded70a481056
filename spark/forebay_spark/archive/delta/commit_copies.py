"""Saves a copy of each recent Delta commit, to detect when another writer overwrites the commit.

This can happen on S3. There, delta-spark first checks that a version's commit file does not exist, and then writes it
unconditionally. It overwrites any commit that was made between those two steps.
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
"""Seconds for which the copy of a Delta commit is kept, in order to detect an overwrite.

Another writer checks that a commit file does not exist, and then writes it. This is the longest delay that is expected
between those two steps.
"""
_BACKOFF = 4
_NAME = re.compile(r"(\d{20})-([0-9a-f]{16})-([0-9a-f]{16})\.json")


@dataclass
class CommitCopy:
    """A saved copy of one Delta commit, used to detect that another engine has overwritten the commit.

    Its file name has the version, and digests of the table's ID and of the contents.
    """

    file: Location
    version: int
    digest: str
    written: float
    due: float = 0.0
    """The Unix time of the next check that the Delta log still contains this commit unchanged."""


class CommitCopies:
    """Keeps copies of the recent commits that jobs made to a Delta table, to detect overwritten commits.

    Methods raise `OSError`, and are thread-safe.
    """

    def __init__(self, storage: Storage, root: Location) -> None:
        self._storage = storage
        self._root = root
        self._lock = threading.Lock()
        self._watched: dict[Location, CommitCopy] = {}

    def add(self, table_id: str, version: int, data: bytes) -> None:
        """Save a copy of a successful Delta commit, so that a later overwrite of the commit can be detected."""
        file = self._root / DIRECTORY / f"{version:020}-{_digest(table_id.encode())}-{_digest(data)}.json"
        self._storage.write(file, data)
        with self._lock:
            self._watched[file] = CommitCopy(file, version, _digest(data), time.time())

    def lost(self, table_id: str, latest: int, *, thorough: bool) -> list[CommitCopy]:
        """Compare the saved copies of commits with the Delta log, and return those that were overwritten.

        The result is ordered oldest first. A copy that still matches the log is deleted once it is older than
        `SETTLING_SECONDS`.

        With `thorough`, all copies in storage are compared now. Otherwise only the copies that this object knows of are
        compared, each at growing intervals.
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
        """Return the Delta log entries in the saved copy of a commit.

        Return an empty list if the copy is damaged, or if another job has already repaired the commit and deleted the
        copy.
        """
        try:
            data = self._storage.read(copy.file)
        except FileNotFoundError:
            return []
        return list(map(json.loads, data.splitlines())) if _digest(data) == copy.digest else []

    def delete(self, copy: CommitCopy) -> None:
        """Delete the saved copy of a Delta commit, and stop checking whether that commit was overwritten."""
        self._storage.delete(copy.file)
        with self._lock:
            self._watched.pop(copy.file, None)

    def _adopt(self, table_id: str) -> None:
        """Start watching this table's commit copies on storage, including those that other jobs have saved.

        Each copy is later compared with the Delta log, to detect an overwritten commit. Copies from an earlier table at
        the same location are deleted.
        """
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
