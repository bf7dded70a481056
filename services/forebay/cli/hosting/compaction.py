"""Implements `forebay up --compact`: one compaction of the backlogs while the services run."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any

from forebay.api import ApiError
from forebay.cli.errors import CliError, describe_error
from forebay.cli.output import print_table
from forebay.cli.spark.launcher import JobOutcome, run_job_quietly
from forebay.cli.spark.stored_bytes import print_stored_bytes
from forebay.cli.terminal import echo

COLUMNS = ("entries", "bytes", "streams")
ROW_SUFFIXES = {"before": "In", "after": "Out"}


@dataclass
class BacklogCompaction:
    """The Spark job that `forebay up --compact` runs to compress an Outfeed's backlogs in Redis.

    It starts after all articles have been offered to the Outfeed.
    """

    location: AbstractContextManager[Sequence[str]]
    """A context manager that yields the Spark job's arguments for finding the backlogs in Redis."""
    release: Callable[[], None]
    """Callback that unblocks the services and other compactions that wait for this compaction.

    It is called when this compaction finishes, fails or is cancelled.
    """
    outcome: JobOutcome = field(default=JobOutcome({}, "the compaction was interrupted"))

    async def run(self, offered: asyncio.Event, step: Callable[[str], None] = lambda _: None) -> None:
        """Wait until all articles have been offered, and then run the Spark job that compacts the backlogs.

        Errors are recorded in `outcome` instead of being raised, because the articles can be delivered without
        compaction.
        """
        try:
            await offered.wait()
            step("Compacting the backlogs with Spark")
            with self.location as arguments:
                self.outcome = await run_job_quietly(["compact-spill", *arguments])
        except (CliError, ApiError, OSError) as error:
            failure = describe_error(error)
            self.outcome = JobOutcome({}, f"{failure.message}. {failure.remedy}".removesuffix(". "))
        finally:
            self.release()

    def to_dict(self) -> dict[str, Any]:
        """Return the outcome for JSON output."""
        return {"figures": self.outcome.figures, "problem": self.outcome.problem}

    def print(self) -> None:
        """Print the statistics as a table, followed by any error."""
        if stats := self.outcome.figures:
            rows = [(when, *(stats[f"{name}{suffix}"] for name in COLUMNS)) for when, suffix in ROW_SUFFIXES.items()]
            print_table(headline(stats), ("", *(f">{title}" for title in COLUMNS)), rows)
            echo("")
            print_stored_bytes(stats)
        if self.outcome.problem:
            echo(f"Not compacted: {self.outcome.problem}")


def headline(stats: Mapping[str, Any]) -> str:
    """Return the title of a compaction's statistics table: its duration, and the entries dropped or skipped."""
    dropped = ", ".join(f"{count} {reason}" for reason, count in stats["dropped"].items() if count)
    skipped = ", ".join(f"{count} {reason}" for reason, count in stats.get("skipped", {}).items())
    text = f"Compacted the backlogs in {stats['seconds']:.1f} s: dropped {dropped or 'nothing'}"
    return f"{text}; skipped {skipped}" if skipped else text
