"""Formats command output as tables or JSON."""

import json
from collections.abc import Iterable, Sequence
from typing import Any

from google.protobuf.duration_pb2 import Duration
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp
lazy from rich.console import Console, Group
lazy from rich.table import Table

from forebay.cli.listing import listing_lines
from forebay.cli.terminal import echo, echo_json
from forebay.common.printable import printable_line
lazy from forebay.cli.rich_classes import PlainConsole, PlainTable


def print_json(value: Any) -> None:
    """Print a value as indented JSON."""
    echo_json(json.dumps(value, indent=2, ensure_ascii=False))


def print_json_line(value: Any) -> None:
    """Print a value as one line of JSON and flush."""
    echo_json(json.dumps(value, ensure_ascii=False))


def make_table(columns: Sequence[str]) -> Table:
    """Return an empty table. A column whose name starts with `>` is right-aligned."""
    table = PlainTable(box=None, padding=(0, 1, 0, 0), header_style="bold underline")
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
    echo("\n".join(listing_lines(columns, rows)))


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
