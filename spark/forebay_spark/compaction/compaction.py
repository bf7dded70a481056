"""Compaction of the entries of one owner and kind, in memory: which stay, in what order, and why the others go.

An entry goes when its article arrived too long ago, when another entry has the same message-id, or when there are too
many octets; the oldest go first. What is no token has neither arrival nor message-id: it stays, in the place that the
time when it was appended gives it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from forebay.spill.compactionplan import Reason
from forebay_spark.compaction.tokens import HEADER, clamp_to_int64, message_id, parse_headers, with_tries

Numbers = NDArray[np.int64]
Mask = NDArray[np.bool_]


DROP_REASONS: tuple[Reason, ...] = ("limit-age", "duplicate", "limit-bytes")
"""Reasons to go, in the order in which they are looked for."""


@dataclass(frozen=True)
class CompactionLimits:
    """What is too much. None: no limit."""

    oldest: int | None = None
    """Articles that arrived before that go, milliseconds since the epoch."""
    max_bytes: int | None = None
    """Octets of entries that may stay, of one owner and kind."""


@dataclass(frozen=True)
class CompactionResult:
    """What has become of entries."""

    entries: list[bytes]
    """Those that stay, oldest first."""
    appended: Numbers
    """When each of them was appended first, milliseconds since the epoch."""
    arrival: Numbers
    """What each of them is ordered by, milliseconds since the epoch."""
    seq: Numbers
    """What settles a tie: the place in the feed log."""
    dropped: dict[Reason, int]
    """How many went."""
    released: dict[Reason, list[bytes]]
    """Those that went and stand for an article which nothing else stands for: one for each place in the feed log."""
    corrupt: int
    """How many of those that stay are no tokens."""
    changed: bool
    """Whether anything differs from what was given: entries or their order."""


def compact(entries: Sequence[bytes], appended: Numbers, limits: CompactionLimits) -> CompactionResult:
    """Compact entries that come in the order of their streams, with the times when they were appended."""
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
    """Entries and what they say, in columns. Methods take rows by their numbers, in the order of what is to be kept."""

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
        """The entries of rows."""
        entries = self.entries
        return [entries[row] for row in rows.tolist()]

    def releasable(self, kept: Numbers, dropped: Mapping[Reason, Numbers]) -> dict[Reason, Numbers]:
        """Of the rows that went, the first of each place in the feed log that no row which is kept has."""
        held, rows = self.seq[kept[self.valid[kept]]], {}
        for reason, drop in dropped.items():
            _, first = np.unique(self.seq[drop], return_index=True)
            unique = drop[np.sort(first)]
            rows[reason] = unique[~np.isin(self.seq[unique], held)]
            held = np.concatenate((held, self.seq[unique]))
        return rows

    def drop_mask(self, reason: Reason, order: Numbers, limits: CompactionLimits) -> Mask:
        """Which of the rows go for a reason."""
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
        """All but the first of each message-id, which takes over what the others say."""
        seen: dict[bytes | int, int] = {}
        rows = order.tolist()
        # What is no token is known by its row, and so never seen before.
        names = map(message_id, self.take(order))
        first = np.array([seen.setdefault(name or row, row) for name, row in zip(names, rows, strict=True)], np.int64)
        duplicates: Mask = first != order
        self._merge(first[duplicates], order[duplicates])
        return duplicates

    def _merge(self, first: Numbers, duplicates: Numbers) -> None:
        """Give each first row the highest number of tries, and the earliest time, of those that repeat it."""
        before = self.tries[first]
        np.maximum.at(self.tries, first, self.tries[duplicates])
        np.minimum.at(self.appended, first, self.appended[duplicates])
        for row in np.unique(first[self.tries[first] != before]).tolist():
            self.entries[row] = with_tries(self.entries[row], int(self.tries[row]))
            self.patched = True


def oldest_excess(sizes: Numbers, droppable: Mask, excess: int) -> Mask:
    """Which entries, given by their octets from the oldest on, go so that at least `excess` octets go."""
    droppable_sizes = np.where(droppable, sizes, 0)
    drop: Mask = droppable & (np.cumsum(droppable_sizes) - droppable_sizes < excess)
    return drop
