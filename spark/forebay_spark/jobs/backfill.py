"""Fill new or corrected columns in a Delta table's existing rows from their stored message bodies.

Only the specified columns, and the columns from which they are computed, are filled. An existing value is not replaced
with null unless you pass --allow-nulls. The archive job can keep running. Files are rewritten in parallel, and a file
is replaced only if one of its values has changed. A failed run can be repeated.
"""

import argparse
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from datetime import date
from functools import partial
from typing import cast

from pyspark.sql import SparkSession

from forebay.api.jobs.table_schema import Column, names_in
from forebay_spark.archive.delta.archive import has_commits
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.delta.properties import is_append_only
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.job.arguments import body_schema
from forebay_spark.archive.maintenance.repair import repair_statistics
from forebay_spark.archive.protected_files import table_queues
from forebay_spark.archive.reading import check_queues
from forebay_spark.archive.schemas.backfill import Backfill
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.archive.table import TableFile, table_files
from forebay_spark.errors import OptionError
from forebay_spark.runtime.result import JobResult


def day(text: str) -> date:
    """Parse an ISO 8601 date. Raises `ArgumentTypeError`."""
    try:
        return date.fromisoformat(text.strip())
    except ValueError:
        raise argparse.ArgumentTypeError(f"invalid date {text!r}: use e.g. 2026-03-01") from None


def check(options: argparse.Namespace) -> None:
    """Check the options as far as possible without Spark or the table. Raises `OptionError`."""
    body_schema(options)
    if options.since and options.until and options.since >= options.until:
        raise OptionError(f"--from {options.since} is not before --until {options.until}: swap or widen them")


def run(options: argparse.Namespace, spark: SparkSession | None) -> JobResult:
    """Backfill the table. Without a session, the tasks run in this process."""
    return backfill(options, Destination.open(options.output, spark))


def backfill(options: argparse.Namespace, destination: Destination) -> JobResult:
    """Check the options, store the schema in the table, and rewrite the selected files."""
    root = destination.root
    if not has_commits(destination):
        raise OptionError(f"{root} is not a Delta table: check --output, or run convert-archive first")
    known = table_queues(destination.storage, root)
    check_queues(root, options.queue, known)
    destination.storage.check_fencing(root)
    log = DeltaLog(destination)
    changes = TableOptions(body_schema(options), may_revert=True)
    with log.latest() as table:
        if is_append_only(table):
            raise OptionError(f"the table {root} has delta.appendOnly: unset that property for the backfill")
        queues = sorted(set(options.queue) or {*known, *(file.queue for file in table_files(table, root))} - {""})
        history = SchemaHistory.from_properties(table.metadata().configuration)
        if not options.queue:
            _check_same_definition(history, queues, history.interpreted(changes.schema, "").columns)
        if not options.revert:
            _check_current(history, queues, changes.schema)
        settings = changes.settings(table, queues, known)
    _check_selection(settings.rules.values(), options.column)
    revised = SchemaHistory.from_properties(settings.properties)
    groups = defaultdict(list)
    for queue, rules in settings.rules.items():
        replaced = frozenset(revised.replaced_inputs(queue).items())
        groups[rules.columns, rules.time_zone, rules.message, replaced].append(queue)
    for group in groups.values() if any(column.expression for column in changes.schema.columns) else ():
        destination.check_rules(settings.rules[group[0]])
    may_be_shared = len(known) > 1 and not options.queue
    runs = [
        (_filling(settings.rules[group[0]], options, may_be_shared, revised, group[0]), group)
        for group in groups.values()
    ]
    for rules, _ in runs:
        destination.check_rules(rules)
    apply_options(destination, log, changes, queues)
    return _rewrite(options, destination, log, runs)


def _rewrite(
    options: argparse.Namespace, destination: Destination, log: DeltaLog, runs: Iterable[tuple[TableRows, list[str]]]
) -> JobResult:
    """Backfill each group of queues with that group's own schema."""
    totals: Counter[str] = Counter()
    failures: list[str] = []
    for rules, group in runs:
        if len(rules.preserved) < len(rules.columns):
            result = Backfill(destination, log, rules).run(partial(_is_selected, options, group))
            totals.update(cast("Counter[str]", result.values))
            failures += result.failures
    if not failures:
        repair_statistics(destination, log, lambda: False)
    return JobResult(totals, list(dict.fromkeys(failures)))


def _is_selected(options: argparse.Namespace, queues: Collection[str], file: TableFile) -> bool:
    has_queue = file.queue in queues if file.queue else not options.queue
    return has_queue and (options.since or date.min) <= file.date and (not options.until or file.date < options.until)


def _check_same_definition(history: SchemaHistory, queues: Sequence[str], given: Sequence[Column]) -> None:
    """Raise `OptionError` if one of the `given` columns currently has different paths or expressions in two queues.

    One new definition would not be right for both, so the user must select a queue.
    """
    for column in given:
        found = {col: queue for queue in queues for col in history.current(queue).columns if col.name == column.name}
        if len({(col.field, col.expression) for col in found}) > 1:
            definitions = " and ".join(f"{queue} has {col}" for col, queue in found.items())
            raise OptionError(f"the queues differ in column {column.name} ({definitions}): specify --queue")


def _check_current(history: SchemaHistory, queues: Sequence[str], given: BodySchema) -> None:
    """Raise `OptionError` if the schema in the options, `given`, has a definition that is outdated.

    A definition is outdated if a later schema version of the table has replaced it. Without this check, rerunning an
    old backfill command would undo that schema change.
    """
    for queue in queues:
        if replaced := history.replaced(given, queue):
            raise OptionError(
                f"the table has replaced {replaced[0]} for queue {queue}: "
                "remove it from the options, or add --revert to return to it"
            )


def _check_selection(rules: Iterable[TableRows], selected: Sequence[str]) -> None:
    names = {column.name.lower(): column.name for rule in rules for column in rule.columns if not column.hidden}
    if not names:
        raise OptionError("the table has no typed columns: specify them with --schema")
    if unknown := [name for name in selected if name.lower() not in names]:
        raise OptionError(f"--column {unknown[0]!r} is not in the schema: use one of {', '.join(names.values())}")


def _filling(
    rules: TableRows, options: argparse.Namespace, may_be_shared: bool, history: SchemaHistory, queue: str
) -> TableRows:
    """Return the table's settings for converting messages to rows, adjusted for this backfill.

    Only the selected columns, and the columns from which they are computed, may then change.
    """
    given = {column.name.lower() for column in history.interpreted(BodySchema(options.schema or ()), queue).columns}
    hidden = {column.name.lower() for column in rules.columns if column.hidden}
    filled = {name.lower() for name in options.column} or given or {column.name.lower() for column in rules.columns}
    inputs: set[str] = set()
    for column in reversed(rules.computed):  # an input that is not filled yet would give a wrong result
        if column.name.lower() in filled | inputs:
            inputs |= names_in(column.expression)
    filled |= inputs & (given | hidden)
    guarded = {name: fields for name, fields in history.replaced_inputs(queue).items() if name.lower() in filled}
    return replace(
        rules,
        preserved=frozenset(col.name for col in rules.columns if col.name.lower() not in filled | inputs),
        completed=frozenset(col.name for col in rules.columns if col.name.lower() in inputs - filled),
        keeps_values=not options.allow_nulls,
        may_be_shared=may_be_shared,
        replaced_inputs={} if options.allow_nulls else guarded,
    )
