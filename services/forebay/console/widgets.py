"""The parts that pages consist of, and the searching, sorting and paging of tables."""

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from forebay.console.formats import format_number
from forebay.console.model import Item, severity
from forebay.console.source import Problem
from forebay.console.urls import item_url
from forebay.runtime.monitoring.status_page import Badge as Badge

PAGE_SIZE = 25
MAX_ROWS = 2000
"""Maximum number of rows that are fetched for a table from a paged listing."""


class Number(NamedTuple):
    """A number to display, with its unit: `bytes`, `seconds`, `percent`, `rate`, or empty for a count."""

    value: float | None
    unit: str = ""

    def __str__(self) -> str:
        return format_number(self.value, self.unit)


class Link(NamedTuple):
    """A link to another page."""

    text: str
    url: str

    def __str__(self) -> str:
        return self.text


class Code(NamedTuple):
    """Text in a fixed-width font."""

    text: str

    def __str__(self) -> str:
        return self.text


class Prose(str):
    """A message in which backticks enclose commands and names."""

    __slots__ = ()


Cell = str | int | Number | Link | Badge | Code


def link_to(item: Item) -> Link:
    """Return a link to an item's page."""
    return Link(item.label, item_url(item.ref))


def badge_of(item: Item) -> Badge:
    """Return a colored label for a resource. Its text is the resource's state, and its color shows the health."""
    return Badge(item.state, item.health)


class TablePage(NamedTuple):
    """The visible part of a table."""

    rows: Sequence[Sequence[Cell]]
    search: str
    matches: int
    column: int | None
    """Index of the column by which the table is sorted, or None."""
    descending: bool
    number: int
    pages: int


@dataclass(frozen=True)
class Table:
    """A searchable table. A header that starts with `>` marks a numeric column."""

    title: str
    headers: Sequence[str]
    rows: Sequence[Sequence[Cell]]
    empty: str = "None."
    limit: int | None = None
    """The maximum number of rows that were fetched, if the table shows a paged listing. Otherwise None."""
    interactive: bool = True
    """Whether the table can be searched, sorted and paged. Otherwise, all its rows are shown.

    It is false for a table that results from a POST request. Sorting and paging use links, and a link cannot submit the
    form again.
    """

    @property
    def key(self) -> str:
        """The prefix of the URL query parameters that search, sort and page this table."""
        return self.title.lower().replace(" ", "-")

    def row_id(self, row: Sequence[Cell]) -> str:
        """Return an HTML ID for a row whose last cell is a link to an action, or "" for any other row.

        With it, an update moves the row instead of refilling it, so that a focused link keeps its target.
        """
        link = row[-1]
        return f"{self.key}-{hashlib.sha256(link.url.encode()).hexdigest()[:16]}" if isinstance(link, Link) else ""

    def page(self, query: Mapping[str, str]) -> TablePage:
        """Return the visible page of this table, after searching and sorting as the URL's `query` says.

        Each parameter's name starts with the table's `key`. `KEY.q` has the search words, and `KEY.page` has the page
        number. `KEY.sort` has the index of the sort column, with a leading `-` for descending order.
        """
        if not self.interactive:
            return TablePage(self.rows, "", len(self.rows), None, False, 1, 1)
        search, sort = query.get(f"{self.key}.q", ""), query.get(f"{self.key}.sort", "")
        words = search.casefold().split()
        rows = [row for row in self.rows if _matches(row, words)] if words else list(self.rows)
        column = _index(sort.removeprefix("-"))
        if column is not None and column < len(self.headers):
            rows.sort(key=lambda row: _sort_key(row[column]), reverse=sort.startswith("-"))
        pages = max(1, -(-len(rows) // PAGE_SIZE))
        number = min(max(1, _index(query.get(f"{self.key}.page", "")) or 1), pages)
        visible = rows[(number - 1) * PAGE_SIZE : number * PAGE_SIZE]
        return TablePage(visible, search, len(rows), column, sort.startswith("-"), number, pages)


def _index(text: str) -> int | None:
    return int(text) if text.isascii() and text.isdigit() and len(text) < 10 else None


def _matches(row: Sequence[Cell], words: Sequence[str]) -> bool:
    text = " ".join(str(cell) for cell in row if not isinstance(cell, int | Number)).casefold()
    return all(word in text for word in words)


def _sort_key(cell: Cell) -> tuple[float, str]:
    if isinstance(cell, Number):
        return -1 if cell.value is None else cell.value, ""
    if isinstance(cell, Badge):
        return severity(cell.health), cell.text
    return (cell, "") if isinstance(cell, int) else (0, str(cell).casefold())


class Facts(NamedTuple):
    """A page section that shows label-value pairs. Pairs with an empty value are omitted."""

    title: str
    values: Mapping[str, Cell]


def counter_facts(counters: object, names: Iterable[str]) -> dict[str, Cell]:
    """Return a label-value pair to display for each attribute of `counters` that is in `names` and is not zero."""
    return {f"Total {name.replace('_', ' ')}": value for name in names if (value := getattr(counters, name))}


class Message(NamedTuple):
    """One message of a queue, formatted for the page on which users browse the queue."""

    position: int
    address: str
    size: Number
    preview: str
    body: str
    note: str
    """A remark on how the displayed `body` differs from the real one, such as being truncated or in hex."""
    facts: Mapping[str, Cell]
    download: str
    actions: Sequence[Link]


class Messages(NamedTuple):
    """One page of a queue's messages, formatted for display, with the URL of the next page."""

    messages: Sequence[Message]
    next_url: str


Section = Table | Facts | Messages | Problem
