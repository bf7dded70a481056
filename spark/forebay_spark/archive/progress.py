"""The record of how far a queue has been archived. Replacing it commits a batch."""

import json
import re
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple, Self
from uuid import uuid4

from forebay.api.archive_claim import CLAIM_PREFIX
from forebay_spark.archive.gaps import Gap
from forebay_spark.connector.ranges import QueueRanges
from forebay_spark.errors import JobError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage

VERSION = 1
WORK = "_forebay"
"""Directory of the records, locks and unfinished files. Readers of Parquet skip names that start with an underscore."""
QUEUE_PREFIX = "queue="
DATE_PREFIX = "date="
CONVERTED = "delta"
"""Stands in place of the version once an archive is converted, so that no release writes it as Parquet again."""
MAX_URI_IN_CLAIM = 200
_MOVED_FILE = re.compile(r"(date=[0-9-]+/)?part-[0-9a-z-]+\.parquet")
START_ELSEWHERE = "run `forebay store release QUEUE` and archive to another location"
"""The last remedy for an archive that cannot continue. Its claim would keep the new archive from the queue."""


class ArchiveError(JobError):
    """The files of an archive are inconsistent or unreadable."""


@dataclass(frozen=True)
class QueueLayout:
    """The locations of one queue in an archive."""

    root: Location
    queue: str

    @property
    def data(self) -> Location:
        """Directory of the `date=` directories."""
        return self.root / f"{QUEUE_PREFIX}{self.queue}"

    @property
    def table_data(self) -> Location:
        """Like `data`, for a Delta table's new files.

        Colons are escaped as in Hive. The log names a file by a relative URI, in which Java takes them for a scheme.
        """
        return self.root / f"{QUEUE_PREFIX}{self.queue.replace(':', '%3A')}"

    @property
    def work(self) -> Location:
        """Directory of everything else."""
        return self.root / WORK / self.queue

    @property
    def progress(self) -> Location:
        """The progress record."""
        return self.work / "progress.json"

    @property
    def staging(self) -> Location:
        """Directory that tasks write to, in the format `parquet`."""
        return self.work / "staging"

    @property
    def positions(self) -> Location:
        """Directory of the records that a Delta table's commits refer to."""
        return self.work / "positions"

    @property
    def rejected(self) -> Location:
        """Directory of the rows that a Delta table's constraints do not admit."""
        return self.work / "rejected"


class Move(NamedTuple):
    """A file that is to be put into place."""

    staged: str
    """Relative to the staging directory."""
    final: str
    """Relative to the queue's data directory."""


@dataclass(frozen=True)
class Progress:
    """The contents of a progress record."""

    claim: str
    """Owner name of the claim on the queue."""
    batch: int = 0
    """Number of the last committed batch. The first is 1."""
    ranges: QueueRanges | None = None
    """Positions of that batch."""
    largest_body: int = 0
    """Size of the largest archived body in bytes."""
    committed_at: datetime | None = None
    """When rows were last committed."""
    revision: str = ""
    """Changes with every write of a Parquet archive's record. Earlier releases omit it."""
    moves: tuple[Move, ...] = ()
    """Files that any run must put into place before it does anything else."""
    pending: "Progress | None" = None
    """The record that follows once they are in place."""
    converted: bool = False
    gaps: tuple[Gap, ...] = ()
    """Oldest first, including those that were cleared."""
    includes_replays: bool = False
    """Whether the last batch kept replayed messages, which a stream that reads ahead of the archive then does too."""

    @classmethod
    def initial(cls, root: Location) -> Self:
        """Return the record of a new source. It is stored before the claim is taken, for the next run to take over."""
        return cls(f"{CLAIM_PREFIX}{uuid4().hex[:8]} at {root.uri[:MAX_URI_IN_CLAIM]}")

    def to_json(self) -> dict[str, Any]:
        """Return the stored form."""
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
        except (KeyError, TypeError, RecursionError, OverflowError):
            raise ValueError("it is not a progress record") from None

    def encode(self) -> bytes:
        """Return the file's contents."""
        return json.dumps(self.to_json()).encode() + b"\n"

    @classmethod
    def decode(cls, data: bytes) -> Self:
        """Parse a file's contents. Raises `ValueError`."""
        try:
            return cls.from_json(json.loads(data))
        except RecursionError:
            raise ValueError("it is not a progress record") from None


def read_progress(storage: Storage, layout: QueueLayout, *, has_parts: bool) -> Progress | None:
    """Return a queue's record, or None if the archive has nothing of that queue. Raises `ArchiveError`."""
    return read_versioned_progress(storage, layout, has_parts=has_parts)[0]


def read_versioned_progress(
    storage: Storage, layout: QueueLayout, *, has_parts: bool
) -> tuple[Progress, str] | tuple[None, None]:
    """Return the result of `read_progress`, and the version of the file."""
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
    """Return the queues that have a progress record or a data directory."""
    recorded = [name for name in storage.directories(root / WORK) if storage.exists(QueueLayout(root, name).progress)]
    stored = [name.removeprefix(QUEUE_PREFIX) for name in storage.directories(root) if name.startswith(QUEUE_PREFIX)]
    return sorted({*recorded, *stored})
