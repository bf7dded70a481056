"""Prints the result of `forebay spark preview`."""

import json
import shlex
from collections.abc import Mapping
from typing import Any

from forebay.cli.output import print_table
from forebay.cli.terminal import echo

MAX_TABLE_COLUMNS = 8
TRANSPOSED_ROWS = 3
MAX_CELL_LENGTH = 60


def print_preview(result: Mapping[str, Any]) -> None:
    """Print the schema as an option to copy, the first rows, and the first misfits."""
    echo(f"--schema {shlex.quote(result['schema'])}\n")
    names = list(result["nulls"])
    rows = [[_cell(row[name]) for name in names] for row in result["rows"]]
    if len(names) <= MAX_TABLE_COLUMNS:
        print_table("", names, rows)
    else:
        rows = rows[:TRANSPOSED_ROWS]
        print_table("", ["column", *(f"row {n + 1}" for n in range(len(rows)))], zip(names, *rows, strict=True))
    if empty := [name for name, count in result["nulls"].items() if count == result["sampled"]]:
        echo(f"\nNull in every row: {', '.join(empty)}")
    echo(f"\nMisfits: {result['bodyErrors']} of {result['sampled']} sampled messages")
    if result["misfits"]:
        print_table("", ("body_error", "body"), ((each["error"], each["body"]) for each in result["misfits"]))


def _cell(value: object) -> str:
    text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
    return text if len(text) <= MAX_CELL_LENGTH else f"{text[: MAX_CELL_LENGTH - 3]}..."
