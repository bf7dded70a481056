"""Generate an HTML report of article outcomes by peer, group, reason and hour.

The input is the Parquet output of `compact-outcomes`. The report is a single file that works offline.
"""

import argparse

from pyspark.sql import SparkSession

from forebay_spark.errors import OptionError
from forebay_spark.outcomes.parquet_store import OutcomeStore
from forebay_spark.outcomes.schema import BACKLOGS, OUTCOMES
from forebay_spark.report.page import render, render_empty
from forebay_spark.report.summary import last_days, summarize
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage import check_connector, open_storage


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Run the job. Raises `OptionError` or `OSError`."""
    if options.days < 1:
        raise OptionError(f"--days {options.days}: must be at least 1")
    check_connector(spark, options.outcomes, "--outcomes")
    store, output = OutcomeStore(spark, options.outcomes), open_storage(spark, options.to)
    if not store.exists():
        raise OptionError(
            f"--outcomes {options.outcomes} is not a directory: specify the output directory of compact-outcomes"
        )
    if output.is_directory(options.to):
        raise OptionError(f"--to {options.to} is a directory: specify a file, e.g. {options.to / 'report.html'}")
    outcomes, backlogs = store.read(OUTCOMES), store.read(BACKLOGS)
    span = last_days(outcomes, options.days)
    summary = summarize(outcomes, backlogs, *span) if span else None
    page = render(summary) if summary else render_empty()
    output.write(options.to, page.encode())
    counts = {outcome: summary.count(outcome) for outcome in summary.outcomes} if summary else {}
    return JobResult({"entriesIn": sum(counts.values()), "outcomes": counts, "bytesOut": len(page.encode())})
