"""Tracks the fields of a queue's messages that no column reads, and the columns that get no values."""

from collections.abc import Mapping
from dataclasses import dataclass, field

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.api.jobs.table_schema import Column

EMPTY_ROWS = 100
"""Number of consecutive rows without a value after which a column is reported."""
MAX_FIELDS = 1000
MAX_SHOWN = 10
MAX_NAME_BYTES = 48
"""With `MAX_SHOWN`, this keeps a job's result within the size of a termination message."""


@dataclass
class Coverage:
    """How the columns of one schema cover a sequence of messages."""

    columns: tuple[Column, ...] = ()
    rows: int = 0
    unread: dict[str, int] = field(default_factory=dict)
    """The number of messages that have each unread field, in the order in which the fields appeared."""
    nulls: dict[str, int] = field(default_factory=dict)
    """For each column, the number of rows since its last value."""

    def add_rows(self, rows: pa.RecordBatch, unread: Mapping[str, int]) -> None:
        """Count the next rows, and the unread fields of their bodies. A column that they lack is null."""
        nulls = {}
        for column in self.columns:
            if not column.hidden and column.expression.upper() != "NULL":
                is_present = column.name in rows.schema.names
                last = pc.index(rows[column.name].is_valid()[::-1], True).as_py() if is_present else -1
                nulls[column.name] = len(rows) if last < 0 else last
        self.add(Coverage(self.columns, len(rows), dict(unread), nulls))

    def add(self, later: Coverage) -> None:
        """Count the messages that follow."""
        self.rows += later.rows
        unread = self.unread | {name: count + self.unread.get(name, 0) for name, count in later.unread.items()}
        self.unread = dict(list(unread.items())[-MAX_FIELDS:])
        self.nulls = self.nulls | {
            name: count + self.nulls.get(name, 0) * (count == later.rows) for name, count in later.nulls.items()
        }

    @property
    def empty(self) -> dict[str, int]:
        """The columns that have no value in the latest `EMPTY_ROWS` rows, or in any row, each with its count."""
        return {name: count for name, count in self.nulls.items() if count >= min(self.rows, EMPTY_ROWS)}


def shown(counts: Mapping[str, int]) -> dict[str, int]:
    """Return the last entries with short, printable names, and one entry for the sum of the others."""
    entries = list(counts.items())
    result = {}
    for name, count in entries[-MAX_SHOWN:]:
        printable = "".join(char if char.isprintable() else "?" for char in name[:MAX_NAME_BYTES])
        result[printable.encode()[:MAX_NAME_BYTES].decode(errors="ignore")] = count
    if others := entries[:-MAX_SHOWN]:
        result[f"and {len(others)} more"] = sum(count for _, count in others)
    return result
