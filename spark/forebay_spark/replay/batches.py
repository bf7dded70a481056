"""Divides the archived messages of a replay into batches, which the Store uses for deduplication.

A repeated replay must produce the same batches. Batch boundaries therefore depend only on the rows, and not on the
files, which may have been merged or converted meanwhile. Boundaries are also tied to queue positions, so adding or
deleting a row changes only the batches near it.
"""

from collections.abc import Iterable, Iterator

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

POSITION_INTERVAL = 10_000
"""A replay ends a batch after each message whose queue position is a multiple of this number.

Fixed boundaries let a repeated replay send the same batches, which the Store can then deduplicate.
"""
MAX_ROWS, MAX_BYTES = 20_000, 16 << 20
"""The limits on the rows and on the body bytes in one batch of replayed messages.

A batch ends with the row that reaches either limit.
"""


def divide(tables: Iterable[pa.Table]) -> Iterator[pa.RecordBatch]:
    """Regroup ordered rows into batches whose boundaries depend only on the rows."""
    pending: list[pa.Table] = []
    rows = size = 0
    for table in tables:
        totals = np.append(0, pc.binary_length(table["body"]).fill_null(0).to_numpy().cumsum())
        anchors = np.flatnonzero(table["position"].to_numpy() % POSITION_INTERVAL == 0) + 1
        start = 0
        while start < len(table):
            full = min(start + MAX_ROWS - rows, int(totals.searchsorted(totals[start] + MAX_BYTES - size)))
            end = min([full, *anchors[anchors > start][:1].tolist()])
            pending.append(table.slice(start, end - start))
            if end > len(table):
                rows, size = rows + len(table) - start, size + int(totals[-1] - totals[start])
                break
            yield _combine(pending)
            pending, rows, size, start = [], 0, 0, end
    if pending:
        yield _combine(pending)


def identify(batch: pa.RecordBatch) -> bytes:
    """Return an ID for a batch of archived messages, so that the Store can deduplicate a replay.

    The ID consists of the source Store's name, the queue's incarnation ID, and the messages' receive times and
    positions. Two different batches therefore have different IDs even if their messages have equal contents.
    """
    source = "/".join(batch[name][0].as_py() for name in ("store", "incarnation")).encode()
    return b"".join((source, *(batch[name].to_numpy().tobytes() for name in ("timestamp", "position"))))


def _combine(tables: list[pa.Table]) -> pa.RecordBatch:
    (batch,) = pa.concat_tables(tables, promote_options="default").combine_chunks().to_batches()
    return batch
