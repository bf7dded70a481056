"""Prints the result of `forebay spark gaps`."""

from collections.abc import Mapping
from typing import Any

from forebay.cli.output import print_table
from forebay.cli.terminal import echo


def print_gaps(result: Mapping[str, Any]) -> None:
    """Print one table row for each gap (a range of missing messages) that is recorded for an archive."""
    if result["recorded"]:
        headers = ("store", "queue", "found", ">messages", "positions", "cleared")
        print_table("", headers, map(_row, result["recorded"]))
        for gap in result["recorded"]:
            if "explanation" in gap and not gap["cleared"]:
                echo(f"{gap['store']}/{gap['queue']}: {gap['explanation']}")
    else:
        echo("The archive has no gaps.")


def _row(gap: Mapping[str, Any]) -> tuple[object, ...]:
    messages = "unknown" if gap["replaced"] else gap["messages"]
    positions = ", ".join(f"{start}-{stop - 1}" for start, stop in gap["positions"])
    return gap["store"], gap["queue"], gap["foundAt"], messages, positions, "yes" if gap["cleared"] else "no"
