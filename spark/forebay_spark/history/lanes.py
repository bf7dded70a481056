"""Looks up the receive times of the unread messages in one priority level of a queue.

The planner uses them to choose where a size-limited batch ends.
"""

import heapq
from collections.abc import Iterator, Sequence

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay_spark.connector.time_order import Lane, Prefix
from forebay_spark.history.pieces import ORDER_SCHEMA, Piece, PieceReader

Rows = NDArray[np.int64]
"""An array of shape (2, N) with the positions of N messages, and their receive times."""

_UNOPENED = -1


class TableLane:
    """Looks ahead at the messages that a query has not read yet in one priority level of a queue.

    The archived messages in the table come first, followed by those still in the queue. They are loaded only when
    needed.
    """

    def __init__(
        self, reader: PieceReader, pieces: Sequence[Piece], positions: range, since: int | None, tail: Lane | None
    ) -> None:
        self._chunks = stored_rows(reader, pieces, positions, since)
        self._rows: Rows = np.empty((2, 0), np.int64)
        self._tail = tail

    def prefix(self, rows: int) -> Prefix:
        """Return the row count, end position and last receive time of the first `rows` messages.

        Raises `ForebayError` or `OSError`.
        """
        chunks = [self._rows]
        count = self._rows.shape[1]
        while count < rows and (chunk := next(self._chunks, None)) is not None:
            chunks.append(chunk)
            count += chunk.shape[1]
        if len(chunks) > 1:
            self._rows = np.hstack(chunks)
        if count < rows and self._tail and (queued := self._tail.prefix(rows - count)).rows:
            return queued._replace(rows=count + queued.rows)
        if not (count := min(count, rows)):
            return Prefix()
        position, time = self._rows[:, count - 1].tolist()
        return Prefix(count, position + 1, time)


def stored_rows(reader: PieceReader, pieces: Sequence[Piece], positions: range, since: int | None) -> Iterator[Rows]:
    """Yield the queue positions and receive times of the rows in several files, sorted by position.

    The rows must be merged and sorted here. Files of different event dates can have interleaved positions, and another
    Delta writer may have reordered the rows within a file.
    """
    unread = [(piece.positions.start, index, _UNOPENED) for index, piece in enumerate(pieces)]
    heapq.heapify(unread)
    pending: Rows = np.empty((2, 0), np.int64)
    while unread:
        _, index, group = heapq.heappop(unread)
        if group == _UNOPENED:
            for first, number in reader.row_groups(pieces[index], positions):
                heapq.heappush(unread, (first, index, number))
        else:
            batches = reader.read(pieces[index], positions, since, ORDER_SCHEMA, [group])
            pending = np.hstack([pending, *map(_as_rows, batches)])
        is_next = pending[0] < (unread[0][0] if unread else positions.stop)
        ready, pending = pending[:, is_next], pending[:, ~is_next]
        yield ready[:, ready[0].argsort(kind="stable")]


def _as_rows(batch: pa.RecordBatch) -> Rows:
    times = batch["timestamp"].cast(pa.int64()).fill_null(0)
    return np.vstack([batch["position"].to_numpy(), times.to_numpy()])
