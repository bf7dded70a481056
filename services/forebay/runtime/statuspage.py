"""Renders HTML status pages: tables that refresh automatically and need no JavaScript."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from jinja2 import Template

REFRESH_SECONDS = 10

_STYLES = {">": "number", "#": "hash"}
"""CSS class of a column, by the prefix of its header."""


class Column(NamedTuple):
    """A column's title and CSS class."""

    title: str
    style: str | None


class Table(NamedTuple):
    """One table of a status page. All text is escaped, and integers get thousands separators."""

    caption: str
    headers: Sequence[str]
    """Prefix a header with `>` for a numeric column or `#` for hashes. If all titles are empty, the row is omitted."""
    rows: Iterable[Sequence[object]]
    footer: str = ""

    def columns(self) -> list[Column]:
        """Parse the headers."""
        return [Column(h[1:], _STYLES[h[0]]) if h[:1] in _STYLES else Column(h, None) for h in self.headers]


def render_status_page(title: str, tables: Iterable[Table], note: str = "") -> str:
    """Return a complete HTML page. `note` is appended to the introduction."""
    return _template().render(title=title, tables=tables, note=note, refresh=REFRESH_SECONDS)


@cache
def _template() -> Template:
    import jinja2

    environment = jinja2.Environment(
        loader=jinja2.PackageLoader("forebay.runtime"),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.get_template("status_page.html")
