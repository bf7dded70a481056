"""Stores which gaps of a queue the archive's owner has cleared.

The gaps themselves are committed with the batches. This is a file of its own, so clearing disturbs no running job.
"""

from datetime import datetime
from hashlib import sha256

from forebay_spark.archive.gaps import Gap
from forebay_spark.archive.progress import Progress, QueueLayout
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage


class ClearedGaps:
    """The number of the last cleared gap, for each Store of a queue. Methods raise `OSError`."""

    def __init__(self, storage: Storage, layout: QueueLayout) -> None:
        self._storage = storage
        self._layout = layout

    def last(self, progress: Progress) -> int:
        """Return the number of the last cleared gap, or 0."""
        file = self._file(progress)
        try:
            return int(self._storage.read(file)) if progress.gaps else 0
        except FileNotFoundError:
            return 0
        except ValueError:  # reporting a gap again is safer than stopping the archive
            return 0

    def remaining(self, progress: Progress) -> tuple[Gap, ...]:
        """Return the gaps that are not cleared."""
        last = self.last(progress)
        return tuple(gap for gap in progress.gaps if gap.number > last)

    def clear(self, progress: Progress, until: datetime | None = None) -> None:
        """Clear all gaps, or those that were found up to a time."""
        if numbers := [gap.number for gap in self.remaining(progress) if until is None or gap.found_at <= until]:
            self._storage.write(self._file(progress), b"%d\n" % max(numbers))

    def _file(self, progress: Progress) -> Location:
        """Name the file after the claim, which outlasts a new name of the Store and a conversion."""
        return self._layout.work / "cleared" / sha256(progress.claim.encode()).hexdigest()[:16]
