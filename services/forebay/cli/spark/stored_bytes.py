"""Prints the result of `forebay spark compact`."""

from collections.abc import Mapping
from typing import Any

from forebay.api.jobs.stored_bytes import stored_bytes_by_backlog, total_stored_bytes
from forebay.cli.output import print_table
from forebay.cli.terminal import echo


def print_compaction(result: Mapping[str, Any]) -> None:
    """Print the backlogs' sizes in Redis before and after a compaction job, and what it dropped or skipped.

    The job has already printed its failures.
    """
    print_stored_bytes(result)
    for verb in "dropped", "skipped":
        if counts := [f"{count:,} ({reason})" for reason, count in result.get(verb, {}).items() if count]:
            echo(f"Entries {verb}: {', '.join(counts)}")
    for name in result.get("skippedBacklogs", ()):
        echo(f"Warning: {name} was not packed: grant the job's Redis user +zrange +zadd +zrem", err=True)


def print_stored_bytes(figures: Mapping[str, Any]) -> None:
    """Print a table of backlog sizes in Redis before and after a compaction.

    It has a row for each backlog, and one for the total.
    """
    if total := total_stored_bytes(figures):
        sizes = [*stored_bytes_by_backlog(figures).items(), ("total", total)]
        rows = [(name, f"{size.before:,}", f"{size.after:,}") for name, size in sizes]
        print_table("", ("backlog in Redis", ">bytes before", ">bytes after"), rows)
