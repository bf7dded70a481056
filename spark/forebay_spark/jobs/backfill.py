"""Fill new or corrected columns of a Delta table's earlier rows from their stored bodies.

The archive job can keep running. Files are rewritten in parallel, and only replaced if a value has changed. A run that
fails or is killed can be repeated.
"""

import argparse
from collections.abc import Sequence
from dataclasses import replace
from datetime import date
from typing import TYPE_CHECKING

from forebay.api.table_schema import Column, merge_schemas, names_in
from forebay_spark.archive.arguments import add_schema_arguments
from forebay_spark.archive.backfill import Backfill
from forebay_spark.archive.delta_archive import has_commits
from forebay_spark.archive.delta_log import DeltaLog
from forebay_spark.archive.delta_repair import repair_statistics
from forebay_spark.archive.delta_settings import TableOptions, apply_options
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.progress import WORK
from forebay_spark.archive.reading import check_queues
from forebay_spark.archive.rows import TableRows
from forebay_spark.archive.table import TableFile
from forebay_spark.errors import OptionError
from forebay_spark.runtime import arguments as types
from forebay_spark.runtime.result import JobResult

if TYPE_CHECKING:
    from pyspark.sql import SparkSession


def arguments(parser: argparse.ArgumentParser) -> None:
    """Add the job's options."""
    add = parser.add_argument
    add("--output", type=types.location, required=True, metavar="URI", help="the table")
    add_schema_arguments(parser)
    add(
        "--column", action="append", default=[], metavar="NAME", help="a column to fill; may be repeated (default: all)"
    )
    add("--queue", action="append", default=[], metavar="NAME", help="a queue; may be repeated (default: all)")
    add("--from", dest="since", type=day, default=date.min, metavar="DATE", help="first partition to include")
    add("--until", type=day, metavar="DATE", help="first partition to exclude")


def day(text: str) -> date:
    """Parse an ISO 8601 date. Raises `ArgumentTypeError`."""
    try:
        return date.fromisoformat(text.strip())
    except ValueError:
        raise argparse.ArgumentTypeError(f"invalid date {text!r}: use e.g. 2026-03-01") from None


def check(options: argparse.Namespace) -> None:
    """Raise `OptionError` for the mistakes that show without Spark or the table."""
    if options.until and options.since >= options.until:
        raise OptionError(f"--from {options.since} is not before --until {options.until}: swap or widen them")


def run(options: argparse.Namespace, spark: "SparkSession | None") -> JobResult:
    """Backfill the table. Without a session, the tasks run in this process."""
    return backfill(options, Destination.open(options.output, spark))


def backfill(options: argparse.Namespace, destination: Destination) -> JobResult:
    """Check the options, store the schema in the table, and rewrite the selected files."""
    root = destination.root
    if not has_commits(destination):
        raise OptionError(f"{root} is not a Delta table: check --output, or run convert-archive first")
    queues = destination.storage.directories(root / WORK)
    check_queues(root, options.queue, queues)
    destination.storage.check_fencing(root)
    log = DeltaLog(destination)
    with log.latest() as table:
        if table.metadata().configuration.get("delta.appendOnly", "").lower() == "true":
            raise OptionError(f"the table {root} has delta.appendOnly: unset that property for the backfill")
        stored = TableOptions().rows(table).columns
        settings = TableOptions(merge_schemas(stored, options.schema or ()), time_zone=options.source_time_zone or "")
        rules = settings.rows(table)
    if options.queue and set(options.queue) != set(queues):  # corrections must not reach the other queues
        names = {column.name.lower() for column in stored}
        settings = TableOptions(
            merge_schemas(stored, [each for each in rules.columns if each.name.lower() not in names])
        )
    rules = replace(
        rules, preserved=_preserved(rules, options.column, stored), may_be_shared=len(queues) > 1 and not options.queue
    )
    destination.check_rules(rules)
    log.update(lambda latest: apply_options(latest, settings))

    def selects(file: TableFile) -> bool:
        in_range = options.since <= file.date and (not options.until or file.date < options.until)
        return in_range and (not options.queue or file.queue in options.queue)

    result = Backfill(destination, log, rules).run(selects)
    if not result.failures:
        repair_statistics(destination, log, lambda: False)
    return result


def _preserved(rules: TableRows, selected: Sequence[str], stored: Sequence[Column]) -> frozenset[str]:
    names = {column.name.lower(): column.name for column in rules.columns if not column.hidden}
    if not names:
        raise OptionError("the table has no typed columns: specify them with --schema")
    if unknown := [name for name in selected if name.lower() not in names]:
        raise OptionError(f"--column {unknown[0]!r} is not in the schema: use one of {', '.join(names.values())}")
    filled = {name.lower() for name in selected or names}
    changed = {column.name.lower() for column in rules.columns if column not in stored}
    for column in reversed(rules.computed):  # an input that is not filled yet would give a wrong result
        if column.name.lower() in filled:
            filled |= changed.intersection(names_in(column.expression))
    return frozenset(name for key, name in names.items() if key not in filled)
