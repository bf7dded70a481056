"""Prints the result of `forebay spark compact`."""

from collections.abc import Mapping
from typing import Any

from forebay.api.jobs.stored_bytes import AFTER, BEFORE, stored_bytes_by_backlog, total_stored_bytes
from forebay.cli.output import print_table
from forebay.cli.spark.launcher import table_rows
from forebay.cli.terminal import echo


def print_compaction(result: Mapping[str, Any]) -> None:
    """Print the statistics of a compaction job, and the backlogs' sizes in Redis before and after it.

    The job has already printed its failures.
    """
    figures = {name: value for name, value in result.items() if not name.startswith((BEFORE, AFTER, "failures"))}
    print_table("", ("statistic", ">value"), table_rows(figures))
    print_stored_bytes(result)


def print_stored_bytes(figures: Mapping[str, Any]) -> None:
    """Print a table of backlog sizes in Redis before and after a compaction.

    It has a row for each of the largest backlogs, and one for the total.
    """
    if total := total_stored_bytes(figures):
        sizes = [*stored_bytes_by_backlog(figures).items(), ("total", total)]
        rows = [(name, f"{size.before:,}", f"{size.after:,}") for name, size in sizes]
        echo("")
        print_table("", ("backlog in Redis", ">bytes before", ">bytes after"), rows)
