"""Defines the stored record of how far a queue has been archived.

A batch of messages counts as committed once this record has been replaced with one that includes the batch.
"""

import json
import re
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple, Self
from uuid import uuid4

from forebay.api.jobs.archive_claim import CLAIM_PREFIX
from forebay_spark.archive.gaps import Gap
from forebay_spark.connector.ranges import QueueRanges
from forebay_spark.errors import JobError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage

VERSION = 1
WORK = "_forebay"
"""Name of the archive's directory for bookkeeping files, locks and unfinished data files.

It starts with an underscore so that Parquet readers skip it.
"""
LOG = "_delta_log"
QUEUE_PREFIX = "queue="
DATE_PREFIX = "date="
CONVERTED = "delta"
"""The `version` value in a queue's progress file after its Parquet archive was converted to a Delta table.

All Forebay releases, old and new, refuse to write plain Parquet files to an archive that has this value.
"""
MAX_URI_IN_CLAIM = 200
_MOVED_FILE = re.compile(r"(date=[0-9-]+/)?part-[0-9a-z-]+\.parquet")
START_ELSEWHERE = "run `forebay store release QUEUE` and archive to another location"
"""The advice to give in an error if an archive cannot be continued, and a new one must be started.

The queue must be released first, because the old archive still has the exclusive right to consume it.
"""


class ArchiveError(JobError):
    """The files of an archive are inconsistent or unreadable."""


@dataclass(frozen=True)
class QueueLayout:
    """The paths of the directories and files that an archive uses for one queue."""

    root: Location
    queue: str

    @property
    def data(self) -> Location:
        """The queue's data directory, which contains its `date=` directories."""
        return self.root / f"{QUEUE_PREFIX}{self.queue}"

    @property
    def table_data(self) -> Location:
        """The directory for the queue's new data files in a Delta table.

        Colons in the queue's name are escaped as `%3A`, as in Hive. The Delta log refers to files by relative URIs, and
        Java would read the text before a colon as a URI scheme.
        """
        return self.root / f"{QUEUE_PREFIX}{self.queue.replace(':', '%3A')}"

    @property
    def work(self) -> Location:
        """The queue's working directory, with its progress records, staged files and lock."""
        return self.root / WORK / self.queue

    @property
    def progress(self) -> Location:
        """The file that records how far the queue is archived, in the format `parquet`."""
        return self.work / "progress.json"

    @property
    def staging(self) -> Location:
        """Directory in which tasks write new files before they are committed. Used by Parquet archives."""
        return self.work / "staging"

    @property
    def positions(self) -> Location:
        """Directory of the numbered files that record how far the queue is archived in a Delta table.

        The table's commits say which of these files is current.
        """
        return self.work / "positions"

    @property
    def rejected(self) -> Location:
        """Directory for the rows that were kept out of the Delta table because they violate its constraints.

        It is in the log's directory, which no vacuum touches. See `protected_files`.
        """
        return self.root / LOG / ".forebay" / self.queue / "rejected"

    @property
    def cleared(self) -> Location:
        """Directory of the files that record which gaps the user has cleared."""
        return self.work / "cleared"


class Move(NamedTuple):
    """A pending move of a file from the staging directory to the data directory."""

    staged: str
    """The file's current path, relative to the staging directory."""
    final: str
    """The file's destination, relative to the queue's data directory."""


@dataclass(frozen=True)
class Progress:
    """The stored record of how far one queue has been archived.

    It includes the last committed batch, any reports of missing messages, and the owner name under which the archive
    consumes the queue.
    """

    claim: str
    """The name under which the archive job claims (reserves) the queue in the Store.

    While the job holds the claim, no other client can consume or purge the queue. The queue's own TTL and length limits
    still remove messages.
    """
    batch: int = 0
    """Number of the last committed batch. The first is 1."""
    ranges: QueueRanges | None = None
    """The queue positions that the last committed batch covers."""
    largest_body: int = 0
    """Size of the largest archived body in bytes."""
    committed_at: datetime | None = None
    """The time at which messages of this queue were last committed to the archive."""
    revision: str = ""
    """A random ID that changes each time a Parquet archive's progress file is written.

    It is empty in a Delta table's records, and in files that earlier Forebay releases wrote.
    """
    moves: tuple[Move, ...] = ()
    """The files that still have to be moved from the staging directory to the data directory.

    A job that loads this record must finish these moves before it does anything else.
    """
    pending: Progress | None = None
    """The progress record to store next, once all files in `moves` have been moved to the data directory."""
    converted: bool = False
    gaps: tuple[Gap, ...] = ()
    """The gaps (records of missing messages), oldest first, including those that were cleared."""
    includes_replays: bool = False
    """Whether the job archived replayed messages in its last batch, rather than skipping them.

    Replayed messages are those that were published again from this archive. The data source `forebay.table` follows
    this setting when it reads directly from the queue, so that it returns the same messages as the archive.
    """

    @classmethod
    def initial(cls, root: Location) -> Self:
        """Return the starting progress record for a queue that was never archived.

        The record contains a new random name, under which the job claims (reserves) the queue in the Store. Save the
        record before claiming the queue, so that a later run knows the name.
        """
        return cls(f"{CLAIM_PREFIX}{uuid4().hex[:8]} at {root.uri[:MAX_URI_IN_CLAIM]}")

    def to_json(self) -> dict[str, Any]:
        """Return this record of how far a queue is archived, as a dict for storing as JSON."""
        optional = {
            "committedAt": self.committed_at and self.committed_at.isoformat(),
            "revision": self.revision,
            "moves": self.moves,
            "gaps": [gap.to_json() for gap in self.gaps],
            "includesReplays": self.includes_replays,
            "pending": self.pending and self.pending.to_json(),
        }
        return {
            "version": CONVERTED if self.converted else VERSION,
            "claim": self.claim,
            "batch": self.batch,
            "ranges": self.ranges.to_json() if self.ranges else None,
            "largestBody": self.largest_body,
            **{name: value for name, value in optional.items() if value},
        }

    @classmethod
    def from_json(cls, fields: Any) -> Self:
        """Parse the result of `to_json`. Raises `ValueError`."""
        try:
            if fields["version"] not in (VERSION, CONVERTED):
                raise ValueError(f"it has format version {fields['version']!r:.20}, and this release reads {VERSION}")
            moves = tuple(Move(*move) for move in fields.get("moves", ()))
            if not all(_MOVED_FILE.fullmatch(name) for move in moves for name in move):
                raise ValueError("it names a file outside the archive")
            return cls(
                str(fields["claim"]),
                int(fields["batch"]),
                None if fields["ranges"] is None else QueueRanges.from_json(fields["ranges"]),
                int(fields["largestBody"]),
                datetime.fromisoformat(fields["committedAt"]) if "committedAt" in fields else None,
                str(fields.get("revision", "")),
                moves,
                cls.from_json(fields["pending"]) if moves else None,
                fields["version"] == CONVERTED,
                tuple(map(Gap.from_json, fields.get("gaps", ()))),
                bool(fields.get("includesReplays")),
            )
        except KeyError, TypeError, RecursionError, OverflowError:
            raise ValueError("it is not a progress record") from None

    def encode(self) -> bytes:
        """Serialize this record of how far a queue is archived, as one line of JSON."""
        return json.dumps(self.to_json()).encode() + b"\n"

    @classmethod
    def decode(cls, data: bytes) -> Self:
        """Parse the JSON file that records how far a queue is archived. Raises `ValueError`."""
        try:
            return cls.from_json(json.loads(data))
        except RecursionError:
            raise ValueError("it is not a progress record") from None


def read_progress(storage: Storage, layout: QueueLayout, *, has_parts: bool) -> Progress | None:
    """Return the record of how far a queue is archived in a Parquet archive, or None if there is no record.

    Raises `ArchiveError` if the record is unreadable, or is missing although the queue has data files (`has_parts`).
    """
    return read_versioned_progress(storage, layout, has_parts=has_parts)[0]


def read_versioned_progress(
    storage: Storage, layout: QueueLayout, *, has_parts: bool
) -> tuple[Progress, str] | tuple[None, None]:
    """Read the record of how far a queue is archived, and return it with the storage's version tag of its file.

    Return `(None, None)` if there is no record. Raises `ArchiveError` if the record is unreadable, or is missing
    although the queue has data files (`has_parts`).
    """
    remedy = f"restore it from a backup, or {START_ELSEWHERE}"
    try:
        data, version = storage.read_versioned(layout.progress)
        return Progress.decode(data), version
    except FileNotFoundError:
        if has_parts:
            raise ArchiveError(f"{layout.data} has files, but {layout.progress} is missing: {remedy}") from None
        return None, None
    except ValueError as error:
        raise ArchiveError(f"cannot read {layout.progress} ({error}): upgrade Forebay, {remedy}") from None


def parquet_queues(storage: Storage, root: Location) -> list[str]:
    """Return the names of the queues in a Parquet archive, found by their progress files and directories."""
    recorded = [name for name in storage.directories(root / WORK) if storage.exists(QueueLayout(root, name).progress)]
    stored = [name.removeprefix(QUEUE_PREFIX) for name in storage.directories(root) if name.startswith(QUEUE_PREFIX)]
    return sorted({*recorded, *stored})
