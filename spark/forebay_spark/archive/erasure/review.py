"""Finds the reasons why the condition of a deletion may not select exactly the rows that the user means.

A *doubt* concerns rows that the condition selects, and a *miss* rows that it does not. Each is a text with a remedy.
"""

from collections import Counter
from collections.abc import Sequence
from functools import cached_property

from deltalake import DeltaTable

from forebay.common.plurals import Count
from forebay_spark.archive.conditions.evaluation import CheckedCondition
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.backfill_preview import BackfillPreview
from forebay_spark.archive.erasure.near_misses import DOUBTS, MISSES, NearMisses
from forebay_spark.archive.erasure.older_rows import count_older_rows
from forebay_spark.archive.erasure.rejected_rows import RejectedRows
from forebay_spark.archive.progress import QueueLayout
from forebay_spark.archive.schemas.history import SchemaHistory
from forebay_spark.archive.table import TableFile, table_files, table_schema


class Review:
    """Examines a table's rows for one condition. Methods raise `ForebayError` or `OSError`."""

    def __init__(self, destination: Destination, log: DeltaLog, condition: CheckedCondition) -> None:
        self._destination = destination
        self._log = log
        self._condition = condition

    def doubts(self, candidates: Sequence[TableFile]) -> list[str]:
        """Return the doubts about the rows that the condition selects, all of which are in `candidates`."""
        doubts = self._describe(DOUBTS)
        with self._log.latest() as table:
            preview = BackfillPreview(table_schema(table), _history(table), self._condition)
        effect = preview.run(self._destination, candidates)
        if effect.spared:
            doubts.append(
                f"the condition selects at least {_rows(effect.spared)} only because a column lacks the value that "
                f"the body has: {self._backfill(*sorted(effect.filled))}"
            )
        doubts += (
            f"the condition selects {_rows(count)} with null from before the column {column}, whose value cannot be "
            f"checked: if the column is computed, {self._backfill(column)}"
            for column, count in effect.undecided.items()
        )
        return doubts

    def misses(self) -> list[str]:
        """Return the reasons why the condition has missed rows, or may have.

        This parses the bodies of older rows, so call it after the deletion.
        """
        misses = self._describe(MISSES)
        with self._log.latest() as table:
            history, files = _history(table), table_files(table, self._destination.root)
        unfilled, undecided = count_older_rows(self._destination, history, files, self._condition.names)
        misses += (
            f"the condition cannot examine {'at least ' if column in undecided else ''}{_rows(count)} from before the "
            f"column {column}, whose value is only in the body: {self._backfill(column)}"
            for column, count in unfilled.items()
        )
        misses += (
            f"the condition finds null in {_rows(count)} from before the column {column}: unless you have done so, "
            f"{self._backfill(column)}. Select rows without a body by another column"
            for column, count in undecided.items()
        )
        return misses

    @cached_property
    def _near_misses(self) -> Counter[str]:
        with self._log.latest() as table:
            schema, files = table_schema(table), table_files(table, self._destination.root)
        return NearMisses(schema, self._condition).count(self._destination, files)

    @cached_property
    def _rejected_near_misses(self) -> Counter[str]:
        rejected = RejectedRows(self._destination.storage, self._destination.root)
        with self._log.latest() as table:
            return NearMisses(table_schema(table), self._condition).count_rejected(rejected.rows(table))

    def _describe(self, findings: Sequence[str]) -> list[str]:
        found, rejected = self._near_misses, self._rejected_near_misses
        place = QueueLayout(self._destination.root, "QUEUE").rejected
        return [
            *(text % _rows(found[text]) for text in findings if found[text]),
            *(text % f"{Count(rejected[text], 'rejected row'):,} in {place}" for text in findings if rejected[text]),
        ]

    def _backfill(self, *columns: str) -> str:
        options = " ".join(f"--column {name}" for name in columns)
        return f"run forebay spark backfill --output {self._destination.root} {options}, and call delete_rows again"


def _history(table: DeltaTable) -> SchemaHistory:
    return SchemaHistory.from_properties(table.metadata().configuration)


def _rows(count: int) -> str:
    return f"{Count(count, 'row'):,}"
