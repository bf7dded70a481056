"""Prints the result of `forebay spark preview`."""

import json
import shlex
from collections.abc import Mapping
from typing import Any

from forebay.cli.output import print_table
from forebay.cli.terminal import echo
from forebay.common.plurals import Count

MAX_TABLE_COLUMNS = 8
TRANSPOSED_ROWS = 3
MAX_CELL_LENGTH = 60


def print_preview(result: Mapping[str, Any]) -> None:
    """Print the result of `forebay spark preview`.

    The output has the schema as a `--schema` option that the user can copy, the first rows, the data that the schema
    omits, and the message bodies that do not fit the schema.
    """
    if "tableSchema" in result:
        echo(f"Version {result['tableSchemaVersion']} of the table's schema: {result['tableSchema']}\n")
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
    for name in result.get("arrays", ())[:1]:
        echo(f'\nFor one row per element, select explode(`{name}`) in Spark, or unnest("{name}") in DuckDB.')
    _print_omissions(result)
    echo(f"\nMisfits: {result['bodyErrors']} of {result['sampled']} sampled messages")
    if result["misfits"]:
        print_table("", ("body_error", "body"), ((misfit["error"], misfit["body"]) for misfit in result["misfits"]))


def _print_omissions(result: Mapping[str, Any]) -> None:
    if result["unread"]:
        more = result["fieldsUnread"] - len(result["unread"])
        echo(f"\nFields that no column reads: {', '.join(result['unread'])}{f' and {more} more' if more else ''}")
    if result["notSampled"]:
        echo(f"\nNot sampled: {Count(result['notSampled'], 'message')}. --sample reads more, up to 32 MiB.")
    if result.get("rowsWithoutBody"):
        echo(f"\nSkipped: {Count(result['rowsWithoutBody'], 'row')} without a body")


def _cell(value: object) -> str:
    text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
    return text if len(text) <= MAX_CELL_LENGTH else f"{text[: MAX_CELL_LENGTH - 3]}..."
