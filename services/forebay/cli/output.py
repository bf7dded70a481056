"""Formats command output as tables or JSON."""

import json
from collections.abc import Iterable, Sequence
from typing import Any

from google.protobuf.duration_pb2 import Duration
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp
from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, Group, RenderResult
from rich.measure import Measurement
from rich.segment import Segment
from rich.table import Table
from rich.text import Text

from forebay.cli.terminal import echo, echo_json
from forebay.common.printable import printable_line, printable_text

MAX_WRAPPED_ROWS = 100
"""Maximum number of rows in a table that Rich lays out, which costs about a millisecond per row."""
MAX_PADDED_WIDTH = 64
"""Maximum width to which `print_listing` pads a table column.

A longer cell is printed in full, and pushes the later cells of its row to the right.
"""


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


class _Table(Table):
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
        return _listing_lines(columns, zip(*(column.cells for column in self.columns), strict=True))


def print_json(value: Any) -> None:
    """Print a value as indented JSON."""
    echo_json(json.dumps(value, indent=2, ensure_ascii=False))


def print_json_line(value: Any) -> None:
    """Print a value as one line of JSON and flush."""
    echo_json(json.dumps(value, ensure_ascii=False))


def make_table(columns: Sequence[str]) -> Table:
    """Return an empty table. A column whose name starts with `>` is right-aligned."""
    table = _Table(box=None, padding=(0, 1, 0, 0), header_style="bold underline")
    for column in columns:
        number = column.startswith(">")
        table.add_column(column.removeprefix(">"), justify="right" if number else "left", no_wrap=number)
    return table


def print_table(title: str, columns: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    """Print a table, wrapping cells that are too wide for the terminal."""
    table = make_table(columns)
    for row in rows:
        table.add_row(*(printable_line(str(cell)) for cell in row))
    # Rich would wrap a table's own title to the width of the table.
    stdout().print(Group(*([title] if title else []), table))


def print_listing(columns: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    """Print a table that may have thousands of rows.

    Cells are printed in full, so that users can copy names from them.
    """
    echo("\n".join(_listing_lines(columns, rows)))


def _listing_lines(columns: Sequence[str], rows: Iterable[Sequence[object]]) -> list[str]:
    lines = [[column.removeprefix(">") for column in columns]]
    lines += [[printable_line(str(cell)) for cell in row] for row in rows]
    for index, column in enumerate(columns):
        widths = [len(cell) if (cell := line[index]).isascii() else cell_len(cell) for line in lines]
        column_width = min(max(widths), MAX_PADDED_WIDTH)
        for line, width in zip(lines, widths, strict=True):
            padding = " " * (column_width - width)
            line[index] = padding + line[index] if column.startswith(">") else line[index] + padding
    return [" ".join(line).rstrip() for line in lines]


def stdout() -> Console:
    """Return a console for standard output. It is 240 columns wide if the output is not a terminal."""
    console = PlainConsole()
    return console if console.is_terminal else PlainConsole(width=240)


Field = Any
"""A field descriptor, whose class depends on the protobuf implementation."""


def message_to_dict(message: Message) -> dict[str, Any]:
    """Convert a protobuf message to a dict with all its fields. Unset message fields are None.

    Unlike `MessageToDict`, this keeps 64-bit integers as numbers and shortens enum names. Durations are in seconds, and
    timestamps look like `2026-01-31T12:00:00Z`.
    """
    return {field.name: _value(message, field) for field in message.DESCRIPTOR.fields}


def enum_name(field: Field, number: int) -> str:
    """Return the lower-case name of an enum value without the enum's prefix, such as `no_peer`."""
    values = field.enum_type.values_by_number
    prefix = values[0].name.removesuffix("UNSPECIFIED")
    return values[number].name.removeprefix(prefix).lower() if number in values else str(number)


def _value(message: Message, field: Field) -> Any:
    value = getattr(message, field.name)
    if field.is_repeated:
        return [_single(field, item) for item in value]
    if field.message_type and not message.HasField(field.name):
        return None
    return _single(field, value)


def _single(field: Field, value: Any) -> Any:
    if isinstance(value, Duration):
        return value.ToMilliseconds() / 1000
    if isinstance(value, Timestamp):
        return value.ToJsonString()
    if field.message_type:
        return message_to_dict(value)
    return enum_name(field, value) if field.enum_type else value
