"""Deletes rows from an archive's Delta table, even while other jobs are writing to it.

Matching rows are also deleted from the separate files that hold rows which violated a table constraint.
"""

import logging
from typing import TYPE_CHECKING

from forebay.util.plurals import Count
from forebay_spark.errors import OptionError, SparkCancelledError
from forebay_spark.runtime.locations import Location

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

log = logging.getLogger(__name__)


def delete_rows(
    table: str | Location,
    condition: str,
    *,
    spark: "SparkSession | None" = None,
    dry_run: bool = False,
    force: bool = False,
) -> int:
    """Delete the rows that match a SQL condition from an archive's Delta table.

    Matching rows are also deleted from the files that hold the rows which violated a table constraint.

    A warning is logged if the condition uses SQL outside the subset that the manual lists. A warning is also logged if
    the condition may miss rows that contain the values it searches for.

    Args:
        table: The path or URI of an archive's Delta table.
        condition: A SQL condition, such as `headers['user'] = 'ann'`.
        spark: A session whose executors search and rewrite the files. Its settings for S3 apply, except with Spark
            Connect. Without a session, this process does the work.
        dry_run: Only count the matching rows that are in the table, and log the warnings.
        force: Also delete the rows that match only because a column is still empty in them. Such rows were archived
            before the column was added, and no backfill has filled it from their message bodies yet.

    Returns:
        The number of deleted rows.

    Raises:
        OptionError: The condition is empty, the table is not an archive, or `force` is not set and a row would no
            longer match after a backfill.
        BusyError: Other writers keep committing first.
        SparkFailedError: A Spark job of the call was cancelled, or could not rewrite a file.
        OSError: The location cannot be accessed, or the condition is invalid.
    """
    # Every task imports this package, and few need deltalake.
    from forebay_spark.archive.conditions.evaluation import Deletion
    from forebay_spark.archive.delta.audit import Audit
    from forebay_spark.archive.delta.log import DeltaLog
    from forebay_spark.archive.destination import Destination
    from forebay_spark.archive.erasure.deletion import TableDeletion
    from forebay_spark.archive.erasure.rejected_rows import RejectedRows
    from forebay_spark.archive.erasure.review import review_condition, review_older_rows, review_selection
    from forebay_spark.archive.table import table_schema

    condition = condition.rstrip().removesuffix(";")
    if not condition.strip():
        raise OptionError("the condition is empty: specify one such as customer_id = 42")
    destination = Destination.open(Location.parse(table) if isinstance(table, str) else table, spark)
    delta_log = DeltaLog(destination)
    audit = Audit(destination, delta_log)
    if not dry_run:
        audit.repeat_lost_commits(thorough=True)
    deletion = TableDeletion(destination, delta_log, condition)
    with delta_log.latest() as latest:
        review_condition(destination, latest, condition)
        files = [] if force else deletion.candidates(latest, table_schema(latest))
        objection = review_selection(destination, latest, files, condition)
    if objection and not dry_run:
        raise OptionError(f"nothing was deleted, since {objection}")
    if objection:
        log.warning("%s", objection)
    if dry_run:
        count = deletion.count()
    else:
        count = deletion.run()
        audit.repeat_lost_commits(thorough=True)  # no job may be running that would notice it
    with delta_log.latest() as latest:
        if not dry_run:
            count += RejectedRows(destination.storage, destination.root).delete(latest, Deletion(condition))
        try:
            review_older_rows(destination, latest, condition)
        except SparkCancelledError as error:
            deleted = Count(0 if dry_run else count, "row was", "rows were")
            raise SparkCancelledError(f"{deleted} deleted before the cancellation: {error}") from error
    return count
