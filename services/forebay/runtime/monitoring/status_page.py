"""Renders HTML status pages: tables that refresh automatically and need no JavaScript."""

from collections.abc import Iterable, Sequence
from enum import StrEnum
from functools import cache
from typing import NamedTuple

lazy import jinja2
lazy from jinja2 import Template

REFRESH_SECONDS = 10
MAX_ALERTS = 5

_STYLES = {">": "number", "#": "hash"}
"""Maps a marker character at the start of a column's header to the column's CSS class.

For example, the header `>Size` makes a column of numbers.
"""


class Health(StrEnum):
    """How a state is displayed. The values are CSS classes."""

    OK = "ok"
    IDLE = "idle"
    """Inactive, but not at fault."""
    UNKNOWN = "unknown"
    WARNING = "warning"
    FAILED = "failed"


class Badge(NamedTuple):
    """A status label on an HTML status page. Its `health` selects the color and symbol shown with its text."""

    text: str
    health: Health

    def __str__(self) -> str:
        return self.text


class Column(NamedTuple):
    """A column's title and CSS class."""

    title: str
    style: str | None


class Table(NamedTuple):
    """One table of a status page. All text is escaped, and integers get thousands separators."""

    caption: str
    headers: Sequence[str]
    """The titles of the table's columns.

    Prefix a title with `>` for a column of numbers, or with `#` for a column of hashes. If all titles are empty, the
    table has no header row.
    """
    rows: Iterable[Sequence[object]]
    footer: str = ""

    def columns(self) -> list[Column]:
        """The title and CSS class of each column, parsed from `headers`."""
        return [Column(h[1:], _STYLES[h[0]]) if h[:1] in _STYLES else Column(h, None) for h in self.headers]


def render_status_page(title: str, tables: Iterable[Table], note: str = "", alerts: Sequence[Badge] = ()) -> str:
    """Return a complete HTML page. `note` is appended to the introduction, and `alerts` precede the tables."""
    if hidden := alerts[MAX_ALERTS:]:
        alerts = [*alerts[:MAX_ALERTS], Badge(f"{len(hidden):,} more are marked below.", hidden[0].health)]
    return _template().render(title=title, tables=tables, note=note, alerts=alerts, refresh=REFRESH_SECONDS)


@cache
def _template() -> Template:
    environment = jinja2.Environment(
        loader=jinja2.PackageLoader("forebay.runtime"),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.get_template("status_page.html")
