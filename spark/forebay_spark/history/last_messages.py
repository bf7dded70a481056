"""Detects that restoring a Store has replaced messages that a query read directly from that Store.

Only the streaming query can notice this. To the Store, a restore from a volume snapshot looks like a crash. The archive
job sees nothing wrong either, because it had not archived those messages yet.
"""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from forebay_spark.archive.progress import ArchiveError
from forebay_spark.history.lanes import stored_rows
from forebay_spark.history.offsets import Offset, Series
from forebay_spark.history.snapshot import Snapshot
from forebay_spark.history.tails import Archived, Tails, archived_series

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class LastMessages:
    """Detects that a restore of a Store has replaced messages that a streaming query has already read.

    It records the receive time of the last message read from each priority level of each queue, unless that message is
    already archived. With the next batch that reads the level, it checks that the message at that position still has
    that time.

    Methods raise `ForebayError` and `OSError`.
    """

    def __init__(self, snapshot: Snapshot, tails: Tails, refresh: Callable[[], bool]) -> None:
        self._snapshot = snapshot
        self._tails = tails
        self._refresh = refresh

    def advance(self, start: Offset, end: Offset) -> dict[Series, int]:
        """Return the receive time of the last message read in each priority level, for the offset `end`.

        Only messages that are not archived yet are included. Raises `ArchiveError` if a time in the offset `start` no
        longer matches, which means that the queue was restored.
        """
        times = dict(start.last_times)
        for series, span in end.spans_after(start).items():
            recorded = times.pop(series, None)
            archived = self._archived(series)
            # In this order, a restore between the two lookups is noticed now, and a later one by the next batch.
            if archived and span.stop > archived.end and (time := self._time_at(series, span.stop - 1)):
                times[series] = time
            if recorded and self._time_at(series, span.start - 1) not in (None, recorded):
                resume = _EPOCH + timedelta(microseconds=recorded, milliseconds=1)
                raise ArchiveError(
                    f"queue {series.queue} was restored to an older state, so this checkpoint would skip messages: "
                    f"start a new one. For that queue, startingTimestamp={resume.isoformat()} selects the unread ones"
                )
        return times

    def _archived(self, series: Series) -> Archived | None:
        return archived_series(self._snapshot, series.queue).get(series)

    def _time_at(self, series: Series, position: int) -> int | None:
        archived = self._archived(series)
        if archived and position >= archived.end:
            if time := self._tails.time_at(series, archived.store, position):
                return time
            self._refresh()  # the archive may have moved it
        positions = range(position, position + 1)
        pieces = self._snapshot.pieces(series, positions, None)
        found = (rows for rows in stored_rows(self._snapshot.reader, pieces, positions, None) if rows.size)
        return next((int(rows[1, 0]) for rows in found), None)
