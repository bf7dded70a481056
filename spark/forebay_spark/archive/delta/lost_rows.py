"""Finds the messages that a commit has taken out of a table, by comparing the positions in its files."""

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
    """Messages of one incarnation of a queue."""

    queue: str
    store: str
    incarnation: str
    messages: int
    positions: tuple[range, ...]
    """For each priority level, a range that contains them."""

    def store_in(self, record: Record) -> str | None:
        """Return the present name of their Store, or None if the queue was never archived."""
        same = (name for name, each in record.items() if each.ranges and each.ranges.incarnation == self.incarnation)
        return next(same, self.store if self.store in record else next(iter(record), None))


def removed_rows(destination: Destination, entries: Iterable[Entry]) -> list[LostRows]:
    """Return the messages that are in the removed files of a commit, and not in its added ones. Raises `OSError`."""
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
        except (FileNotFoundError, ArchiveError):
            unreadable.add(queue)
    found = [
        LostRows(queue, stores[queue, each], each, *_surplus(steps[queue, each])) for queue, each in steps if queue
    ]
    lost = [rows for rows in found if rows.messages]
    uncounted = unreadable - {"", *(rows.queue for rows in lost)}
    return [*lost, *(LostRows(queue, "", "", 0, ()) for queue in sorted(uncounted))]


def last_receipt(destination: Destination, files: Iterable[Location]) -> datetime | None:
    """Return the latest time of receipt in some files, or None if that is unknown. Raises `OSError`."""
    access, schema = destination.arrow_files(), pa.schema([TABLE_SCHEMA.field("timestamp")])
    times: list[datetime | None] = []
    try:
        for file in files:
            with open_parquet(access, access.open(), file) as parquet:
                times += (pc.max(conform(rows, schema)[0]).as_py() for rows in read_batches(parquet, schema.names))
    except (FileNotFoundError, ArchiveError):
        return None
    return max(filter(None, times), default=None)


def _positions(destination: Destination, file: Location) -> Iterator[tuple[str, str, Positions]]:
    """Yield some sorted positions at a time, after their Store and incarnation."""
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


def _surplus(steps: list[tuple[Positions, int]]) -> tuple[int, tuple[range, ...]]:
    """Count and enclose the positions at which the sum of the steps so far is positive."""
    borders = np.concatenate([positions for positions, _ in steps])
    heights = np.concatenate([np.full(len(positions), height) for positions, height in steps])
    order = borders.argsort()
    starts, stops = borders[order][:-1], borders[order][1:]
    is_lost = (heights[order].cumsum()[:-1] > 0) & (starts < stops)
    starts, stops = starts[is_lost], stops[is_lost]
    levels = starts >> LEVEL_BITS
    ranges = (range(starts[levels == level].min(), stops[levels == level].max()) for level in np.unique(levels))
    return int((stops - starts).sum()), tuple(ranges)
