"""The in-memory compaction algorithm for one peer's backlog or deferred entries.

Entries are sorted by arrival time. An entry is dropped if it is too old, if it duplicates another entry's message ID,
or if the total size exceeds the limit (oldest first). A corrupt entry, one that is too short to be a token, has no
arrival time or message ID. It is always kept, and is sorted by the time when it was appended.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from forebay.spill.compaction import Reason
from forebay_spark.compaction.tokens import HEADER, clamp_to_int64, message_id, parse_headers, with_tries

Numbers = NDArray[np.int64]
Mask = NDArray[np.bool_]


DROP_REASONS: tuple[Reason, ...] = ("limit-age", "duplicate", "limit-bytes")
"""Reasons for dropping an entry, in the order in which they are checked."""


@dataclass(frozen=True)
class CompactionLimits:
    """Age and size limits. None means unlimited."""

    oldest: int | None = None
    """Articles that arrived before this time (milliseconds since the epoch) are dropped."""
    max_bytes: int | None = None
    """Maximum total size of the entries kept for one owner and kind."""


@dataclass(frozen=True)
class CompactionResult:
    """The outcome of compacting a list of entries."""

    entries: list[bytes]
    """The entries that were kept, oldest first."""
    appended: Numbers
    """The time when each was first appended, in milliseconds since the epoch."""
    arrival: Numbers
    """The primary sort key of each, in milliseconds since the epoch."""
    seq: Numbers
    """The secondary sort key of each: its sequence number in the feed log."""
    dropped: dict[Reason, int]
    """Number of dropped entries by reason."""
    released: dict[Reason, list[bytes]]
    """Dropped entries whose article must be released: one per feed log sequence number that no kept entry has."""
    corrupt: int
    """Number of corrupt entries that were kept."""
    changed: bool
    """Whether the entries or their order differ from the input."""


def compact(entries: Sequence[bytes], appended: Numbers, limits: CompactionLimits) -> CompactionResult:
    """Compact entries, given in stream order together with their append times."""
    table = EntryTable(entries, appended)
    order = np.lexsort((table.seq, table.arrival))
    dropped = {}
    for reason in DROP_REASONS:
        mask = table.drop_mask(reason, order, limits)
        dropped[reason] = order[mask]
        order = order[~mask]
    return CompactionResult(
        table.take(order),
        table.appended[order],
        table.arrival[order],
        table.seq[order],
        {reason: len(rows) for reason, rows in dropped.items()},
        {reason: table.take(rows) for reason, rows in table.releasable(order, dropped).items()},
        int(np.count_nonzero(~table.valid[order])),
        changed=table.patched or not np.array_equal(order, np.arange(len(entries))),
    )


class EntryTable:
    """Entries and their header fields as columns. Methods take arrays of row numbers in output order."""

    def __init__(self, entries: Sequence[bytes], appended: Numbers) -> None:
        headers = parse_headers(entries)
        self.entries = list(entries)
        self.sizes = np.fromiter(map(len, entries), np.int64, len(entries))
        self.valid = self.sizes > HEADER.itemsize
        self.appended = appended.copy()
        self.arrival = np.where(self.valid, clamp_to_int64(headers["arrival"]), appended)
        self.seq = np.where(self.valid, clamp_to_int64(headers["seq"]), 0)
        self.tries = headers["tries"].astype(np.int64)
        self.patched = False

    def take(self, rows: Numbers) -> list[bytes]:
        """Return the entries of the given rows."""
        entries = self.entries
        return [entries[row] for row in rows.tolist()]

    def releasable(self, kept: Numbers, dropped: Mapping[Reason, Numbers]) -> dict[Reason, Numbers]:
        """Return the first dropped row for each sequence number that no kept row has."""
        held, rows = self.seq[kept[self.valid[kept]]], {}
        for reason, drop in dropped.items():
            _, first = np.unique(self.seq[drop], return_index=True)
            unique = drop[np.sort(first)]
            rows[reason] = unique[~np.isin(self.seq[unique], held)]
            held = np.concatenate((held, self.seq[unique]))
        return rows

    def drop_mask(self, reason: Reason, order: Numbers, limits: CompactionLimits) -> Mask:
        """Return a mask of the rows to drop for one reason."""
        if reason == "limit-age":
            return self._expired(order, limits.oldest)
        if reason == "duplicate":
            return self._duplicates(order)
        sizes = self.sizes[order]
        return oldest_excess(
            sizes, self.valid[order], 0 if limits.max_bytes is None else int(sizes.sum()) - limits.max_bytes
        )

    def _expired(self, order: Numbers, oldest: int | None) -> Mask:
        mask: Mask = self.valid[order] & (self.arrival[order] < (0 if oldest is None else oldest))
        return mask

    def _duplicates(self, order: Numbers) -> Mask:
        """Mark all but the first row of each message ID, and merge the marked rows into the first."""
        seen: dict[bytes | int, int] = {}
        rows = order.tolist()
        # A corrupt entry is keyed by its row number, so it never counts as a duplicate.
        names = map(message_id, self.take(order))
        first = np.array([seen.setdefault(name or row, row) for name, row in zip(names, rows, strict=True)], np.int64)
        duplicates: Mask = first != order
        self._merge(first[duplicates], order[duplicates])
        return duplicates

    def _merge(self, first: Numbers, duplicates: Numbers) -> None:
        """Give each first row the highest try count and the earliest append time among its duplicates."""
        before = self.tries[first]
        np.maximum.at(self.tries, first, self.tries[duplicates])
        np.minimum.at(self.appended, first, self.appended[duplicates])
        for row in np.unique(first[self.tries[first] != before]).tolist():
            self.entries[row] = with_tries(self.entries[row], int(self.tries[row]))
            self.patched = True


def oldest_excess(sizes: Numbers, droppable: Mask, excess: int) -> Mask:
    """Return a mask of the oldest droppable entries that total at least `excess` bytes. `sizes` is oldest first."""
    droppable_sizes = np.where(droppable, sizes, 0)
    drop: Mask = droppable & (np.cumsum(droppable_sizes) - droppable_sizes < excess)
    return drop
