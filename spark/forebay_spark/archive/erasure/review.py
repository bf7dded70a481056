"""Warns if the SQL condition of a deletion may not select the rows that the user means."""

import logging
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay.util.plurals import Count
from forebay_spark.archive.conditions.dialects import known_differences
from forebay_spark.archive.conditions.evaluation import find_doubts, remaining_rows
from forebay_spark.archive.conditions.text import Reading, has_array_subscript, used_names
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.backfill_preview import BackfillPreview
from forebay_spark.archive.erasure.near_misses import NearMisses
from forebay_spark.archive.erasure.older_rows import count_older_rows
from forebay_spark.archive.erasure.row_filter import StoredFile, read_chunks
from forebay_spark.archive.erasure.scanning import scan
from forebay_spark.archive.schemas.history import SchemaHistory
from forebay_spark.archive.table import TableFile, table_files, table_schema
from forebay_spark.archive.tasks import INTERRUPTIONS
from forebay_spark.storage import ArrowFiles

log = logging.getLogger(__name__)

MAX_QUOTED_LENGTH = 300
OTHER_READINGS = {
    Reading.TEXTUAL_ORDER: (
        "the condition compares text with a number numerically, and the textual order would differ in %s: "
        "quote the number to compare texts, or write try_cast(FIELD AS DOUBLE), and check with dry_run=True"
    ),
    Reading.NULL_ELEMENTS: (
        "array_contains is false for an array that has a null and lacks the value, but null in Spark SQL, which would "
        "differ in %s: add AND array_position(ARRAY, NULL) IS NULL to spare them, and check with dry_run=True"
    ),
}


def review_condition(destination: Destination, table: DeltaTable, condition: str) -> None:
    """Log warnings if a condition may not select the intended rows. Raises `ConditionError` if it is invalid."""
    schema = table_schema(table)
    doubts = find_doubts(schema, condition)
    if doubts.unchecked:
        log.warning(
            "the condition has SQL that Forebay does not check, and that can mean something else than in Spark (%s): "
            "count its rows with dry_run=True before you delete them",
            "; ".join(doubts.unchecked)[:MAX_QUOTED_LENGTH],
        )
    for difference in known_differences(condition):
        log.warning("unlike in Spark SQL, %s", difference)
    if has_array_subscript(condition):
        log.warning(
            "ARRAY[N] counts from 1 here, but from 0 in Spark SQL: try_element_at(ARRAY, N) is the same in both"
        )
    with _failure_as_warning():
        files = table_files(table, destination.root)
        for reading in doubts.readings:
            counts = scan(destination, files, partial(_count_differing, schema, condition, reading))
            _warn_of_rows(OTHER_READINGS[reading], sum(counts))
        for warning, count in NearMisses(schema, condition).count(destination, files).items():
            _warn_of_rows(warning, count)


def review_selection(destination: Destination, table: DeltaTable, files: Sequence[TableFile], condition: str) -> str:
    """Check whether a DELETE condition matches some rows only because a column was never filled in for them.

    This happens if the column was added later and no backfill has computed it from the message bodies. Return an error
    text if such rows are found, or else "". Log a warning if the check itself fails, or if the correct value of a
    matching row cannot be determined.
    """
    with _failure_as_warning("a backfill would spare some of the selected rows"):
        history = SchemaHistory.from_properties(table.metadata().configuration)
        preview = BackfillPreview(table_schema(table), history, condition).run(destination, files)
        for column, count in preview.undecided.items():
            log.warning(
                "the condition selects %s with null from before the column %s, whose value cannot be checked: "
                "if the column is computed, a backfill may spare such rows",
                f"{Count(count, 'row'):,}",
                column,
            )
        if preview.spared:
            columns = " ".join(f"--column {name}" for name in sorted(preview.filled))
            return (
                f"the condition selects at least {Count(preview.spared, 'row'):,} only because a column lacks the "
                f"value that the body has: run forebay spark backfill --output {destination.root} {columns}, and call "
                "delete_rows again. If the stored values are right, as after your own UPDATE, pass force=True instead"
            )
    return ""


def _warn_of_rows(warning: str, count: int) -> None:
    if count:
        log.warning(warning, f"{Count(count, 'row'):,}")


@contextmanager
def _failure_as_warning(question: str = "the condition misses rows") -> Iterator[None]:
    try:
        yield
    except INTERRUPTIONS:
        raise
    except Exception as error:  # noqa: BLE001 - a review reads files and bodies that the deletion does not need
        log.warning("cannot tell whether %s: %s", question, str(error) or type(error).__name__)


def _count_differing(
    schema: pa.Schema, condition: str, reading: Reading, access: ArrowFiles, files: Sequence[TableFile]
) -> Iterator[int]:
    for chunk in read_chunks(access, schema, list(map(StoredFile.of, files)), [condition]):
        rows = pa.Table.from_batches([batch for _, batch in chunk])
        differs = remaining_rows(rows, condition) != remaining_rows(rows, condition, reading)
        yield int(differs.sum())


@_failure_as_warning()
def review_older_rows(destination: Destination, table: DeltaTable, condition: str) -> None:
    """Warn if a deletion may have missed rows archived before a column in its condition existed.

    The check parses message bodies, so call it after the deletion.
    """
    history = SchemaHistory.from_properties(table.metadata().configuration)
    files = table_files(table, destination.root)
    unfilled, undecided = count_older_rows(destination, history, files, used_names(condition))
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
