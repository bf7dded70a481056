"""Remembers which gaps of an archive the user has cleared (dismissed).

A gap is a record of missing messages. The archive job commits gaps together with its batches. The cleared state is kept
in a separate file, so clearing a gap does not disturb a running job.
"""

from datetime import datetime
from hashlib import sha256

from forebay_spark.archive.gaps import Gap
from forebay_spark.archive.progress import Progress, QueueLayout
from forebay_spark.archive.protected_files import read_either, write_copy
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage


class ClearedGaps:
    """Stores which records of missing messages (gaps) the user has cleared, for each Store of a queue.

    It keeps the number of the last cleared gap. Methods raise `OSError`.
    """

    def __init__(self, storage: Storage, layout: QueueLayout) -> None:
        self._storage = storage
        self._layout = layout

    def last(self, progress: Progress) -> int:
        """Return the number of the last gap (record of missing messages) that the user has cleared, or 0."""
        file = self._file(progress)
        try:
            return int(read_either(self._storage, self._layout.root, file)) if progress.gaps else 0
        except FileNotFoundError:
            return 0
        except ValueError:  # reporting a gap again is safer than stopping the archive
            return 0

    def remaining(self, progress: Progress) -> tuple[Gap, ...]:
        """Return a queue's gaps (records of missing messages) that the user has not cleared."""
        last = self.last(progress)
        return tuple(gap for gap in progress.gaps if gap.number > last)

    def clear(self, progress: Progress, until: datetime | None = None) -> None:
        """Mark a queue's gaps (records of missing messages) as cleared, so they are no longer reported.

        With `until`, clear only the gaps that were found up to that time.
        """
        if numbers := [gap.number for gap in self.remaining(progress) if until is None or gap.found_at <= until]:
            file, data = self._file(progress), b"%d\n" % max(numbers)
            self._storage.write(file, data)
            write_copy(self._storage, self._layout.root, file, data)

    def _file(self, progress: Progress) -> Location:
        """Return the file that records which reports of missing messages (gaps) the user has cleared.

        There is one file for each queue of each Store. Its name is a hash of the owner name under which the archive
        reads the queue. That name stays the same when the Store is renamed or the archive is converted to a Delta
        table.
        """
        return self._layout.cleared / sha256(progress.claim.encode()).hexdigest()[:16]
