"""The console and the table with which commands print through Rich."""

from typing import Any

from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, RenderResult
from rich.measure import Measurement
from rich.segment import Segment
from rich.table import Table
from rich.text import Text

from forebay.cli.listing import listing_lines
from forebay.common.printable import printable_text

MAX_WRAPPED_ROWS = 100
"""Maximum number of rows in a table that Rich lays out, which costs about a millisecond per row."""


class PlainConsole(Console):
    """A console that shows strings literally: no markup, emoji codes or control characters."""

    def __init__(self, width: int | None = None, stderr: bool = False) -> None:
        super().__init__(highlight=False, markup=False, emoji=False, width=width, stderr=stderr)

    def render_str(self, text: str, **options: Any) -> Text:
        """Convert a string, such as a table cell, to escaped text."""
        return super().render_str(printable_text(text), **options)

    def print(self, *objects: Any, crop: bool = False, **options: Any) -> None:
        """Print like Rich, but by default do not cut off a line that is wider than the terminal."""
        super().print(*objects, crop=crop, **options)


class PlainTable(Table):
    """A table of strings that looks like the output of `print_listing` if it is long."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        if self.row_count > MAX_WRAPPED_ROWS:
            return [Segment(f"{line}\n") for line in self._lines()]
        return super().__rich_console__(console, options)

    def __rich_measure__(self, console: Console, options: ConsoleOptions) -> Measurement:
        if self.row_count > MAX_WRAPPED_ROWS:
            width = max(map(cell_len, self._lines()))
            return Measurement(width, width)
        return super().__rich_measure__(console, options)

    def _lines(self) -> list[str]:
        columns = [f"{'>' if column.justify == 'right' else ''}{column.header}" for column in self.columns]
        return listing_lines(columns, zip(*(column.cells for column in self.columns), strict=True))
