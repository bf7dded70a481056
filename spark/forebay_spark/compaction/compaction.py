"""Decides in memory which entries to drop from an Outfeed's backlog for one peer, and drops them.

Each entry refers to an article. The same algorithm applies to the peer's deferred entries. An entry is dropped in these
cases:

- It is too old.
- An entry that arrived earlier has the same message ID.
- The total size exceeds the limit. The oldest entries are dropped first.

The changes are found by examining all entries together. They can then be applied to any range of the entries, which
also sorts that range by arrival time.

An entry is corrupt if it is too short to hold an arrival time and a message ID. Such an entry is always kept, and is
sorted by the time when it was appended to Redis.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from forebay.spill.compaction import Reason
from forebay_spark.compaction.tokens import HEADER, clamp_to_int64, identity, parse_headers, with_tries

Numbers = NDArray[np.int64]
Mask = NDArray[np.bool_]
Changes = NDArray[Any]
"""A NumPy array of the drops and updates that a compaction makes to a backlog's entries.

Its records have the type `CHANGE`, and are sorted by the entry's position.
"""

DROP_REASONS: tuple[Reason, ...] = ("limit-age", "duplicate", "limit-bytes")
"""Reasons for dropping an entry, in the order in which they are checked."""
KEEP = 0
DROP_CODES = {reason: code for code, reason in enumerate(DROP_REASONS, KEEP + 1)}
CHANGE = np.dtype([("position", "i8"), ("reason", "i1"), ("release", "?"), ("tries", "u2"), ("appended", "i8")])
"""The NumPy record type that says how a compaction changes the backlog entry at `position`.

If `reason` is in `DROP_CODES`, the entry is dropped. `release` then tells the Outfeed to release the stored article. It
is set only if no kept entry refers to that article, and only on one entry per article.

If `reason` is `KEEP`, the entry is kept, but gets the attempt count `tries` and the time `appended` that were merged
from its duplicates.
"""


@dataclass(frozen=True)
class CompactionLimits:
    """The age and size limits beyond which a compaction drops an Outfeed's backlog entries. None means no limit."""

    oldest: int | None = None
    """The age limit, as a time in milliseconds since the epoch. Compaction drops the articles that arrived earlier."""
    max_bytes: int | None = None
    """Maximum total size of the entries kept for one peer. Its backlog and its deferred entries count separately."""

    def __bool__(self) -> bool:
        return self.oldest is not None or self.max_bytes is not None


@dataclass(frozen=True)
class CompactionResult:
    """The outcome of compacting a list of entries."""

    entries: list[bytes]
    """The backlog entries that remain after compaction, oldest first."""
    appended: Numbers
    """For each item of `entries`, the time at which it was first added to the backlog in Redis.

    Times are in milliseconds since the epoch.
    """
    dropped: dict[Reason, int]
    """Number of dropped entries by reason."""
    released: dict[Reason, list[bytes]]
    """The dropped entries for which the Outfeed must release the stored article, grouped by drop reason."""
    changed: bool
    """Whether the entries or their order differ from the input."""


def find_changes(entries: Sequence[bytes], appended: Numbers, limits: CompactionLimits) -> Changes:
    """Return what to drop or merge among a peer's backlog entries, or among its deferred entries.

    `entries` are in stream order, and `appended` has their append times.
    """
    table = EntryTable(entries, appended)
    changes = np.zeros(len(entries), CHANGE)
    order, tries = table.order(), table.tries.copy()
    dropped = {}
    for reason in DROP_REASONS:
        mask = table.drop_mask(reason, order, limits)
        dropped[reason], order = order[mask], order[~mask]
        changes["reason"][dropped[reason]] = DROP_CODES[reason]
    for rows in table.releasable(order, dropped).values():
        changes["release"][rows] = True
    changes["position"], changes["tries"], changes["appended"] = np.arange(len(entries)), table.tries, table.appended
    changed: Changes = changes[(changes["reason"] != KEEP) | (table.tries != tries) | (table.appended != appended)]
    return changed


def changes_in(changes: Changes, start: int, count: int) -> Changes:
    """Select the planned changes that concern `count` backlog entries, beginning at the index `start`.

    The entry indexes in the result are relative to `start`.
    """
    first, stop = np.searchsorted(changes["position"], (start, start + count))
    selected: Changes = changes[first:stop].copy()
    selected["position"] -= start
    return selected


def apply_changes(entries: Sequence[bytes], appended: Numbers, changes: Changes) -> CompactionResult:
    """Drop or update the backlog entries as `changes` says, and sort the remaining ones by arrival time."""
    table = EntryTable(entries, appended)
    merged = changes[changes["reason"] == KEEP]
    table.appended[merged["position"]] = merged["appended"]
    for row, tries in merged[merged["tries"] != table.tries[merged["position"]]][["position", "tries"]].tolist():
        table.entries[row] = with_tries(table.entries[row], tries)
    kept = np.ones(len(entries), np.bool_)
    kept[changes["position"]] = changes["reason"] == KEEP
    order = table.order()
    order = order[kept[order]]
    drops = {reason: changes[changes["reason"] == code] for reason, code in DROP_CODES.items()}
    return CompactionResult(
        table.take(order),
        table.appended[order],
        {reason: len(rows) for reason, rows in drops.items()},
        {reason: table.take(rows["position"][rows["release"]]) for reason, rows in drops.items()},
        changed=len(changes) > 0 or not np.array_equal(order, np.arange(len(entries))),
    )


def count_corrupt(entries: Sequence[bytes]) -> int:
    """Return the number of entries that are too short to be a reference to an article."""
    return int(np.count_nonzero(np.fromiter(map(len, entries), np.int64, len(entries)) <= HEADER.itemsize))


class EntryTable:
    """A backlog's entries, with their header fields as NumPy columns for sorting and deduplication.

    Each entry is one row. Methods take arrays of row numbers, in the order that the entries should have in the result.
    """

    def __init__(self, entries: Sequence[bytes], appended: Numbers) -> None:
        headers = parse_headers(entries)
        self.entries = list(entries)
        self.sizes = np.fromiter(map(len, entries), np.int64, len(entries))
        self.valid = self.sizes > HEADER.itemsize
        self.appended = appended.copy()
        self.arrival = np.where(self.valid, clamp_to_int64(headers["arrival"]), appended)
        self.seq = np.where(self.valid, clamp_to_int64(headers["seq"]), 0)
        self.tries = headers["tries"].astype(np.int64)

    def order(self) -> Numbers:
        """Return the indexes of all backlog entries, sorted by their articles' arrival time and sequence number."""
        return np.lexsort((self.seq, self.arrival))

    def take(self, rows: Numbers) -> list[bytes]:
        """Return the raw backlog entries at the indexes `rows`."""
        entries = self.entries
        return [entries[row] for row in rows.tolist()]

    def releasable(self, kept: Numbers, dropped: Mapping[Reason, Numbers]) -> dict[Reason, Numbers]:
        """Return the dropped rows for which the Outfeed must release the stored article.

        An article is released only if no kept row refers to it. If several dropped rows refer to it, only one is
        returned.
        """
        held, rows = self.seq[kept[self.valid[kept]]], {}
        for reason, drop in dropped.items():
            _, first = np.unique(self.seq[drop], return_index=True)
            unique = drop[np.sort(first)]
            rows[reason] = unique[~np.isin(self.seq[unique], held)]
            held = np.concatenate((held, self.seq[unique]))
        return rows

    def drop_mask(self, reason: Reason, order: Numbers, limits: CompactionLimits) -> Mask:
        """Return a mask of the backlog entries to drop for `reason`: too old, duplicate or over the size limit.

        `order` has the indexes of the entries to consider, and the mask has one value for each.
        """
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
        """Return a mask of the entries whose message ID already occurs earlier in `order`.

        Their attempt counts and append times are merged into the first entry with that ID.
        """
        seen: dict[bytes | int, int] = {}
        rows = order.tolist()
        # A corrupt entry is keyed by its row number, so it never counts as a duplicate.
        names = map(identity, self.take(order))
        first = np.array([seen.setdefault(name or row, row) for name, row in zip(names, rows, strict=True)], np.int64)
        duplicates: Mask = first != order
        self._merge(first[duplicates], order[duplicates])
        return duplicates

    def _merge(self, first: Numbers, duplicates: Numbers) -> None:
        """Merge duplicate entries into the entry that is kept for their message ID.

        That entry gets their highest count of delivery attempts, and their earliest append time.
        """
        np.maximum.at(self.tries, first, self.tries[duplicates])
        np.minimum.at(self.appended, first, self.appended[duplicates])


def oldest_excess(sizes: Numbers, droppable: Mask, excess: int) -> Mask:
    """Return a mask of the oldest `droppable` entries that must be dropped to free at least `excess` bytes.

    `sizes` has the size of each entry, oldest first.
    """
    droppable_sizes = np.where(droppable, sizes, 0)
    drop: Mask = droppable & (np.cumsum(droppable_sizes) - droppable_sizes < excess)
    return drop
