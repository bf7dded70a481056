"""Finds messages that are referenced but not stored, or whose reference count in the index is wrong.

It joins the stored records, the references and the index entries by message ID.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from forebay_spark.verify.findings import LEAKED, MAX_REPORTED, MISCOUNTED, ORPHAN, Findings, MessageLocation
from forebay_spark.verify.rows import RowKind, Rows

Mask = NDArray[np.bool_]


@dataclass(frozen=True)
class ReferenceChecker:
    """Checks that the references to each message agree with its stored records and its index entry."""

    owners_read_twice: bool
    """Whether the references to messages (from queues or peers) were read twice, as for a running store.

    If so, a message counts as referenced only if both reads found a reference to it.
    """
    has_index: bool

    def check(self, batches: Iterable[Rows]) -> Findings:
        """Compare the references, stored records and index entries of some messages, and return the problems.

        `batches` must contain all of that data for each message in it.
        """
        groups = _MessageGroups(np.concatenate(list(batches)))
        owners, counted = groups.total(RowKind.OWNERS), groups.total(RowKind.COUNTED)
        is_owned = owners > 0
        if self.owners_read_twice:
            is_owned &= groups.total(RowKind.LATER) > 0
        is_stored = groups.newest["kind"] == RowKind.RECORD
        problems = {LEAKED: is_owned & ~is_stored}
        if self.has_index:
            problems[ORPHAN] = is_stored & ~is_owned & (counted > 0)
            problems[MISCOUNTED] = is_stored & is_owned & (counted != owners)
        live = groups.newest.compress(is_stored & is_owned)
        return Findings(
            live=_live_bytes(live),
            messages=len(live),
            problems={kind: int(mask.sum()) for kind, mask in problems.items()},
            examples={kind: tuple(groups.messages(mask)) for kind, mask in problems.items()},
        )


class _MessageGroups:
    """Rows grouped by message ID."""

    def __init__(self, rows: Rows) -> None:
        rows = _by_message(rows)
        self._rows = rows
        self._groups = np.concatenate(([0], np.cumsum(_differs(rows["high"]) | _differs(rows["low"]))))
        """For each row, the index of the message that it belongs to.

        A message has few rows, so `ufunc.at` is faster than `reduceat` for aggregating them.
        """
        self._count = int(self._groups[-1]) + 1
        self.newest = rows.take(self._newest())
        """For each message, its row with the highest `stamp`.

        If the message is stored, this row describes its newest record in the message files.
        """

    def _newest(self) -> NDArray[np.int64]:
        stamps = self._rows["stamp"].copy()
        highest = np.full(self._count, stamps.min())
        np.maximum.at(highest, self._groups, stamps)
        candidates = np.flatnonzero(stamps == highest[self._groups])
        indexes = np.zeros(self._count, np.int64)
        np.maximum.at(indexes, self._groups[candidates], candidates)
        return indexes

    def total(self, kind: RowKind) -> NDArray[np.int64]:
        """Return each message's total reference count, summed over its rows that have the given `kind`."""
        sums = np.zeros(self._count, np.int64)
        np.add.at(sums, self._groups, self._rows["value"] * (self._rows["kind"] == kind))
        return sums

    def messages(self, mask: Mask) -> Iterator[MessageLocation]:
        """Yield up to `MAX_REPORTED` of the messages that a mask selects."""
        for row in self.newest.take(np.flatnonzero(mask)[:MAX_REPORTED]):
            id = int(row["high"]).to_bytes(8, "big") + int(row["low"]).to_bytes(8, "big")
            has_location = row["kind"] in (RowKind.RECORD, RowKind.COUNTED)
            yield (
                MessageLocation(id, int(row["file"]), int(row["place"]))
                if has_location
                else MessageLocation(id, None, None)
            )


def _by_message(rows: Rows) -> Rows:
    """Return the rows sorted so that those with the same message ID are adjacent.

    Sorting by the low half of the ID alone is much faster. The whole ID is used only if two different IDs share that
    half.
    """
    rows = rows.take(np.argsort(rows["low"]))
    if np.any(_differs(rows["high"]) & ~_differs(rows["low"])):
        return rows.take(np.lexsort((rows["low"], rows["high"])))
    return rows


def _differs(values: NDArray[np.uint64]) -> Mask:
    """Return a mask that says, for each value except the last, whether it differs from the next value."""
    mask: Mask = values[1:] != values[:-1]
    return mask


def _live_bytes(live: Rows) -> dict[int, int]:
    files, indexes = np.unique(live["file"], return_inverse=True)
    sums = np.zeros(len(files), np.int64)
    np.add.at(sums, indexes, live["octets"])
    return dict(zip(files.tolist(), sums.tolist(), strict=True))
