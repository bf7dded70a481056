"""Generate an HTML report of article outcomes by peer, group, reason and hour.

The input is the Parquet output of `compact-outcomes`. The report is a single file that works offline.
"""

import argparse
from pathlib import Path

from pyspark.sql import SparkSession

from forebay_spark.errors import OptionError
from forebay_spark.outcomes.parquet_store import OutcomeStore
from forebay_spark.outcomes.schema import BACKLOGS, OUTCOMES
from forebay_spark.report.page import render, render_empty
from forebay_spark.report.summary import last_days, summarise
from forebay_spark.runtime.arguments import local_path
from forebay_spark.runtime.result import JobResult


def arguments(parser: argparse.ArgumentParser) -> None:
    """Add the job's options."""
    parser.add_argument(
        "--outcomes",
        type=local_path,
        required=True,
        metavar="DIR",
        help="Parquet directory written by compact-outcomes",
    )
    parser.add_argument(
        "--to", type=local_path, required=True, metavar="FILE", help="output file; replaced if it exists"
    )
    parser.add_argument("--days", type=int, default=7, help="days to cover, up to the newest data (default: 7)")


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Run the job. Raises `OptionError` or `OSError`."""
    if not options.outcomes.is_dir():
        raise OptionError(
            f"--outcomes {options.outcomes} is not a directory: specify the output directory of compact-outcomes"
        )
    if options.days < 1:
        raise OptionError(f"--days {options.days}: must be at least 1")
    store = OutcomeStore(options.outcomes.absolute())
    outcomes, backlogs = (store.read(spark, table) for table in (OUTCOMES, BACKLOGS))
    span = last_days(outcomes, options.days)
    summary = summarise(outcomes, backlogs, *span) if span else None
    page = render(summary) if summary else render_empty()
    _write(options.to, page)
    counts = {outcome: summary.count(outcome) for outcome in summary.outcomes} if summary else {}
    return JobResult({"entriesIn": sum(counts.values()), "outcomes": counts, "bytesOut": len(page.encode())})


def _write(file: Path, page: str) -> None:
    """Replace a file atomically, so that readers see either the old page or the new one."""
    fresh = file.with_name(f".{file.name}.new")
    fresh.write_text(page)
    fresh.replace(file)
