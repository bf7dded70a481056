"""Deletes rows from a table and from its rejected rows, beside running jobs."""

import logging
from typing import TYPE_CHECKING

from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

log = logging.getLogger(__name__)


def delete_rows(
    table: str | Location, condition: str, *, spark: "SparkSession | None" = None, dry_run: bool = False
) -> int:
    """Delete the rows that match a condition, including those that a constraint has kept out of the table.

    Args:
        table: The path or URI of an archive's Delta table.
        condition: A condition in the SQL of deltalake's queries, such as `headers['user'] = 'ann'`.
        spark: A session whose executors rewrite the files, and whose settings for S3 apply. Without one, this process
            rewrites them.
        dry_run: Only count the matching rows that are in the table.

    Returns:
        The number of deleted rows.

    Raises:
        OptionError: The condition is empty, or the table is no archive.
        BusyError: Other writers keep committing first.
        OSError: The location cannot be accessed, or the condition is invalid.
    """
    # Every task imports this package, and few need deltalake.
    from forebay_spark.archive.conditions.evaluation import Deletion
    from forebay_spark.archive.conditions.text import has_array_subscript
    from forebay_spark.archive.delta.audit import Audit
    from forebay_spark.archive.delta.log import DeltaLog
    from forebay_spark.archive.destination import Destination
    from forebay_spark.archive.erasure.deletion import TableDeletion
    from forebay_spark.archive.erasure.rejected_rows import RejectedRows

    condition = condition.rstrip().removesuffix(";")
    if not condition.strip():
        raise OptionError("the condition is empty: specify one such as customer_id = 42")
    if has_array_subscript(condition):
        log.warning(
            "ARRAY[N] counts from 1 here, but from 0 in Spark SQL: try_element_at(ARRAY, N) is the same in both"
        )
    destination = Destination.open(Location.parse(table) if isinstance(table, str) else table, spark)
    delta_log = DeltaLog(destination)
    deletion = TableDeletion(destination, delta_log, condition)
    if dry_run:
        return deletion.count()
    audit = Audit(destination, delta_log)
    audit.repeat_lost_commits(thorough=True)
    deleted = deletion.run()
    audit.repeat_lost_commits(thorough=True)  # no job may be running that would notice it
    with delta_log.latest() as latest:
        return deleted + RejectedRows(destination.storage, destination.root).delete(latest, Deletion(condition))
