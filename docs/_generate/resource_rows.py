"""The rows of a resource's field tables, and the removal of those that repeat an earlier object on their page."""

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

RANGE = re.compile(r"[\d,.]+ to [\d,.]+")
TYPES = ("integer", "number")
"""The numeric types. Anything else beside a range is a unit."""
IMPLIED_TYPES = ("string", "enum")
"""The types that the allowed values already show."""
MIN_REPEATED_ROWS = 2
"""With fewer identical rows, a reference to another object is no shorter than the rows."""


class Row(NamedTuple):
    """The table row of one field."""

    path: str
    description: str
    unit: str = ""
    default: str = ""
    bounds: str = ""

    @property
    def values(self) -> str:
        """The type or unit together with the allowed values, as in "1 to 100 peers" or "duration: 1s to 1h"."""
        if not self.bounds:
            return self.unit
        if self.unit in IMPLIED_TYPES:
            return self.bounds
        if self.unit not in TYPES and RANGE.fullmatch(self.bounds):
            return f"{self.bounds} {self.unit}"
        return f"{self.unit}: {self.bounds}"


def without_repeated_objects(rows: Iterable[Row]) -> Iterator[Row]:
    """Yield the rows. An object that has all fields of an earlier one names it, and keeps only the rows that differ."""
    all_rows = list(rows)
    earlier: dict[str, dict[str, Row]] = {}
    omitted: set[str] = set()
    for row in all_rows:
        if row.path in omitted:
            continue
        own = members(row, all_rows)
        repeats = {path: repeated(own, outside(row, other)) for path, other in earlier.items()}
        original = max(repeats, key=lambda path: len(repeats[path]), default="")
        names = repeats.get(original, set())
        earlier[row.path] = own
        if len(names) < MIN_REPEATED_ROWS:
            yield row
            continue
        omitted |= {own[name].path for name in names}
        rest = "" if names == own.keys() else ", with the following additions or changes"
        other = " other" if row in earlier[original].values() else ""
        yield row._replace(description=f"{row.description} Has the{other} fields of {original}{rest}.")


def members(parent: Row, rows: list[Row]) -> dict[str, Row]:
    """Return the rows of an object's fields at any depth, by their relative paths."""
    prefix = f"{parent.path.removesuffix('`')}."
    return {row.path.removeprefix(prefix).removesuffix("`"): row for row in rows if row.path.startswith(prefix)}


def outside(nested: Row, fields: dict[str, Row]) -> dict[str, Row]:
    """Return an object's fields without one of them and its members, so that it can repeat its own parent."""
    prefix = f"{nested.path.removesuffix('`')}."
    return {name: row for name, row in fields.items() if row != nested and not row.path.startswith(prefix)}


def repeated(own: dict[str, Row], other: dict[str, Row]) -> set[str]:
    """Return the relative paths of the rows that two objects have alike, provided that `own` has all of `other`."""
    if not other.keys() <= own.keys():
        return set()
    return {name for name, row in other.items() if row[1:] == own[name][1:]}
