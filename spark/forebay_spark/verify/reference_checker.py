"""Find leaked, orphaned and miscounted messages by joining records, references and index entries."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from forebay_spark.verify.findings import LEAKED, MAX_REPORTED, MISCOUNTED, ORPHAN, Findings, MessageLocation
from forebay_spark.verify.rows import RowKind, Rows

Mask = NDArray[np.bool_]


@dataclass(frozen=True)
class ReferenceChecker:
    """Checks each message's references against its records and its index entry."""

    owners_read_twice: bool
    """The references were read twice, and a message counts as referenced only if both reads found it."""
    has_index: bool

    def check(self, batches: Iterable[Rows]) -> Findings:
        """Check a set of messages. `batches` must contain every row of each message."""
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
        live = groups.newest[is_stored & is_owned]
        return Findings(
            live=_live_bytes(live),
            messages=len(live),
            problems={kind: int(mask.sum()) for kind, mask in problems.items()},
            examples={kind: tuple(groups.messages(mask)) for kind, mask in problems.items()},
        )


class _MessageGroups:
    """Rows grouped by message ID."""

    def __init__(self, rows: Rows) -> None:
        rows = rows[_by_message(rows)]
        ends = np.flatnonzero(_differs(rows["high"]) | _differs(rows["low"])) + 1
        self._rows = rows
        self._firsts = np.concatenate(([0], ends))
        self.newest = rows[self._newest()]
        """The row with the highest stamp for each message. This is a record if the message has one."""

    def _newest(self) -> NDArray[np.int64]:
        stamps = self._rows["stamp"]
        highest = np.maximum.reduceat(stamps, self._firsts)
        is_newest = stamps == np.repeat(highest, np.diff(self._firsts, append=len(stamps)))
        indexes: NDArray[np.int64] = np.maximum.reduceat(np.where(is_newest, np.arange(len(stamps)), -1), self._firsts)
        return indexes

    def total(self, kind: RowKind) -> NDArray[np.int64]:
        """Return each message's sum of references of one kind."""
        values = np.where(self._rows["kind"] == kind, self._rows["value"], 0)
        sums: NDArray[np.int64] = np.add.reduceat(values, self._firsts)
        return sums

    def messages(self, mask: Mask) -> Iterator[MessageLocation]:
        """Yield up to `MAX_REPORTED` of the messages that a mask selects."""
        for row in self.newest[mask][:MAX_REPORTED]:
            id = int(row["high"]).to_bytes(8, "big") + int(row["low"]).to_bytes(8, "big")
            has_location = row["kind"] in (RowKind.RECORD, RowKind.COUNTED)
            yield (
                MessageLocation(id, int(row["file"]), int(row["place"]))
                if has_location
                else MessageLocation(id, None, None)
            )


def _by_message(rows: Rows) -> NDArray[np.int64]:
    """Return the order that groups rows by ID. Sorting by half of the ID is much faster and nearly always enough."""
    order = np.argsort(rows["low"])
    if np.any(_differs(rows["high"][order]) & ~_differs(rows["low"][order])):
        return np.lexsort((rows["low"], rows["high"]))
    return order


def _differs(values: NDArray[np.uint64]) -> Mask:
    """Return whether each value differs from the next."""
    mask: Mask = values[1:] != values[:-1]
    return mask


def _live_bytes(live: Rows) -> dict[int, int]:
    files, indexes = np.unique(live["file"], return_inverse=True)
    sums = np.zeros(len(files), np.int64)
    np.add.at(sums, indexes, live["octets"])
    return dict(zip(files.tolist(), sums.tolist(), strict=True))
