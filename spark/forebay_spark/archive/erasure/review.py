"""Warns of the reasons why the condition of a deletion may select other rows than its author means."""

import logging
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay.util.plurals import Count
from forebay_spark.archive.conditions.evaluation import find_doubts, remaining_rows
from forebay_spark.archive.conditions.text import has_array_subscript, used_names
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.older_rows import count_older_rows
from forebay_spark.archive.erasure.row_filter import StoredFile, read_chunks
from forebay_spark.archive.schemas.history import SchemaHistory
from forebay_spark.archive.table import TableFile, table_files, table_schema

log = logging.getLogger(__name__)

MAX_QUOTED_LENGTH = 300


def review_condition(destination: Destination, table: DeltaTable, condition: str) -> None:
    """Log the warnings about its meaning. Raises `ConditionError` for an invalid condition."""
    schema = table_schema(table)
    doubts = find_doubts(schema, condition)
    if doubts.unchecked:
        log.warning(
            "the condition has SQL that Forebay does not check, and that can mean something else than in Spark (%s): "
            "count its rows with dry_run=True before you delete them",
            "; ".join(doubts.unchecked)[:MAX_QUOTED_LENGTH],
        )
    if has_array_subscript(condition):
        log.warning(
            "ARRAY[N] counts from 1 here, but from 0 in Spark SQL: try_element_at(ARRAY, N) is the same in both"
        )
    if doubts.orders_text_by_number:
        with _failure_as_warning():
            _review_text_order(destination, schema, table_files(table, destination.root), condition)


@contextmanager
def _failure_as_warning() -> Iterator[None]:
    try:
        yield
    except Exception as error:  # noqa: BLE001 - a review reads files and bodies that the deletion does not need
        log.warning("cannot tell whether the condition misses rows: %s", str(error) or type(error).__name__)


def _review_text_order(destination: Destination, schema: pa.Schema, files: Sequence[TableFile], condition: str) -> None:
    stored = [StoredFile(each.location, *each.partition) for each in files]
    differing = 0
    for chunk in read_chunks(destination, schema, stored, [condition]):
        rows = pa.Table.from_batches([batch for _, batch in chunk])
        differs = remaining_rows(rows, condition) != remaining_rows(rows, condition, textual_order=True)
        differing += int(differs.sum())
    if differing:
        log.warning(
            "the condition compares text with a number numerically, and the textual order would differ in %s: "
            "quote the number to compare texts, or write try_cast(FIELD AS DOUBLE), and check with dry_run=True",
            f"{Count(differing, 'row'):,}",
        )


@_failure_as_warning()
def review_older_rows(destination: Destination, table: DeltaTable, condition: str) -> None:
    """Warn of the rows that are older than a column of the condition. This parses bodies, so delete the rows first."""
    history = SchemaHistory.from_properties(table.metadata().configuration)
    files = table_files(table, destination.root)
    unfilled, undecided = count_older_rows(destination.arrow_files(), history, files, used_names(condition))
    for column, count in unfilled.items():
        log.warning(
            "the condition cannot examine %s from before the column %s, whose value is only in the body: "
            "run forebay spark backfill --output %s --column %s, and call delete_rows again",
            f"{'at least ' if column in undecided else ''}{Count(count, 'row'):,}",
            column,
            destination.root,
            column,
        )
    for column, count in undecided.items():
        log.warning(
            "the condition finds null in %s from before the column %s: unless you have done so, run forebay spark "
            "backfill --output %s --column %s, and call delete_rows again. "
            "Select rows without a body by another column",
            f"{Count(count, 'row'):,}",
            column,
            destination.root,
            column,
        )
