"""Lays out a table as plain lines, which is much faster than with Rich."""

from collections.abc import Iterable, Sequence

lazy from rich.cells import cell_len

from forebay.common.printable import printable_line

MAX_PADDED_WIDTH = 64
"""Maximum width to which a column is padded.

A longer cell is printed in full, and pushes the later cells of its row to the right.
"""


def listing_lines(columns: Sequence[str], rows: Iterable[Sequence[object]]) -> list[str]:
    """Return the lines of a table. A column whose name starts with `>` is right-aligned."""
    lines = [[column.removeprefix(">") for column in columns]]
    lines += [[printable_line(str(cell)) for cell in row] for row in rows]
    for index, column in enumerate(columns):
        widths = [len(cell) if (cell := line[index]).isascii() else cell_len(cell) for line in lines]
        column_width = min(max(widths), MAX_PADDED_WIDTH)
        for line, width in zip(lines, widths, strict=True):
            padding = " " * (column_width - width)
            line[index] = padding + line[index] if column.startswith(">") else line[index] + padding
    return [" ".join(line).rstrip() for line in lines]
