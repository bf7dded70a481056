"""Finds the messages that a Delta commit has removed from a table.

It compares the queue positions in the files that the commit removed with those in the files that it added.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay_spark.archive.columns import LEVEL_BITS, TABLE_SCHEMA, conform
from forebay_spark.archive.delta.actions import Entry
from forebay_spark.archive.delta.records import Record
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import open_parquet, read_batches
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.table import logged_location
from forebay_spark.runtime.locations import Location

_IDENTITY = pa.schema(map(TABLE_SCHEMA.field, ("position", "store", "incarnation")))
Positions = NDArray[np.int64]


class LostRows(NamedTuple):
    """The messages of one queue that are missing from a table.

    All belong to one incarnation of the queue, which changes when it is restored or created again.
    """

    queue: str
    store: str
    incarnation: str
    messages: int
    positions: tuple[range, ...]
    """For each priority level, a range of queue positions that contains the lost messages.

    It is empty if their positions are unknown.
    """

    def store_in(self, record: Record) -> str | None:
        """Return the name under which a queue's progress record lists the Store of the lost messages.

        The Store may have been renamed. If it cannot be identified, the record's first Store is used. Return None if
        the queue was never archived.
        """
        same = (
            name
            for name, progress in record.items()
            if progress.ranges and progress.ranges.incarnation == self.incarnation
        )
        return next(same, self.store if self.store in record else next(iter(record), None))


def removed_rows(destination: Destination, entries: Iterable[Entry]) -> list[LostRows]:
    """Return the messages that a Delta commit has removed from the table.

    These are the messages in the commit's removed files that none of its added files contains. A queue with an
    unreadable file is always listed, with a count of 0 if no loss could be counted. Raises `OSError`.
    """
    steps: dict[tuple[str, str], list[tuple[Positions, int]]] = defaultdict(list)
    stores = {}
    unreadable = set()
    for entry in entries:
        if not (action := entry.get("remove") or entry.get("add")):
            continue
        sign = 1 if entry.get("remove") else -1
        queue = (action.get("partitionValues") or {}).get("queue") or ""
        try:
            for store, incarnation, positions in _positions(
                destination, logged_location(destination.root, action["path"])
            ):
                is_first = np.append(True, np.diff(positions) != 1)
                steps[queue, incarnation] += (positions[is_first], sign), (positions[np.roll(is_first, -1)] + 1, -sign)
                stores[queue, incarnation] = store
        except FileNotFoundError, ArchiveError:
            unreadable.add(queue)
    found = [
        LostRows(queue, stores[queue, incarnation], incarnation, *_net_removed_positions(steps[queue, incarnation]))
        for queue, incarnation in steps
        if queue
    ]
    lost = [rows for rows in found if rows.messages]
    uncounted = unreadable - {"", *(rows.queue for rows in lost)}
    return [*lost, *(LostRows(queue, "", "", 0, ()) for queue in sorted(uncounted))]


def last_receipt(destination: Destination, files: Iterable[Location]) -> datetime | None:
    """Return the latest receive time of the messages in these data files, or None if it is unknown.

    Raises `OSError`.
    """
    access, schema = destination.arrow_files(), pa.schema([TABLE_SCHEMA.field("timestamp")])
    times: list[datetime | None] = []
    try:
        for file in files:
            with open_parquet(access, access.open(), file) as parquet:
                times += (pc.max(conform(rows, schema)[0]).as_py() for rows in read_batches(parquet, schema.names))
    except FileNotFoundError, ArchiveError:
        return None
    return max(filter(None, times), default=None)


def _positions(destination: Destination, file: Location) -> Iterator[tuple[str, str, Positions]]:
    """Yield the queue positions in a data file, as (Store, incarnation, sorted positions).

    An incarnation is an ID that changes when a queue is restored or recreated. The file is read in record batches, and
    each batch yields one tuple for each incarnation in it.
    """
    access = destination.arrow_files()
    with open_parquet(access, access.open(), file) as parquet:
        stored = [name for name in parquet.schema_arrow.names if name.lower() in _IDENTITY.names]
        for batch in read_batches(parquet, stored):
            rows = conform(batch, _IDENTITY)
            rows = rows.filter(rows["position"].is_valid())
            incarnations = rows["incarnation"].fill_null("")
            for incarnation in pc.unique(incarnations).to_pylist():
                part = rows.filter(pc.equal(incarnations, incarnation))
                yield part["store"][0].as_py() or "", incarnation, np.sort(part["position"].to_numpy())


def _net_removed_positions(steps: list[tuple[Positions, int]]) -> tuple[int, tuple[range, ...]]:
    """Count the queue positions that a commit removed from the table more often than it added them.

    Return the count, and for each priority level a range that covers those positions.

    `steps` describes the net number of removals as a step function of the position. Each item is an array of positions,
    and the amount (+1 or -1) by which the function changes at each of them.
    """
    borders = np.concatenate([positions for positions, _ in steps])
    heights = np.concatenate([np.full(len(positions), height) for positions, height in steps])
    order = borders.argsort()
    starts, stops = borders[order][:-1], borders[order][1:]
    is_lost = (heights[order].cumsum()[:-1] > 0) & (starts < stops)
    starts, stops = starts[is_lost], stops[is_lost]
    levels = starts >> LEVEL_BITS
    ranges = (range(starts[levels == level].min(), stops[levels == level].max()) for level in np.unique(levels))
    return int((stops - starts).sum()), tuple(ranges)
