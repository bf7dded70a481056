"""Formats command output as tables or JSON."""

import json
from collections.abc import Iterable, Sequence
from typing import Any

from rich.console import Console, Group
from rich.table import Table
from rich.text import Text


def print_json(value: Any) -> None:
    """Print a value as indented JSON."""
    print(json.dumps(value, indent=2, ensure_ascii=False))


def print_json_line(value: Any) -> None:
    """Print a value as one line of JSON and flush."""
    print(json.dumps(value, ensure_ascii=False), flush=True)


def make_table(columns: Sequence[str]) -> Table:
    """Return an empty table. A column whose name starts with `>` is right-aligned."""
    table = Table(box=None, padding=(0, 1, 0, 0), header_style="bold underline")
    for column in columns:
        number = column.startswith(">")
        table.add_column(column.removeprefix(">"), justify="right" if number else "left", no_wrap=number)
    return table


def print_table(title: str, columns: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    """Print a table, wrapping cells that are too wide for the terminal."""
    table = make_table(columns)
    for row in rows:
        table.add_row(*map(str, row))
    # Rich would wrap a table's own title to the width of the table.
    stdout().print(Group(*([Text(title)] if title else []), table))


def stdout() -> Console:
    """Return a console for standard output. It is 240 columns wide if the output is not a terminal."""
    console = Console(highlight=False, markup=False)
    return console if console.is_terminal else Console(highlight=False, markup=False, width=240)
