"""Deletes rows from a table and from its rejected rows, beside running jobs."""

import logging
from typing import TYPE_CHECKING

from forebay_spark.errors import OptionError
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
    """Delete the rows that match a condition, including those that a constraint has kept out of the table.

    It logs a warning if the condition is outside the manual's checked language, or may miss rows that have its values.

    Args:
        table: The path or URI of an archive's Delta table.
        condition: A SQL condition, such as `headers['user'] = 'ann'`.
        spark: A session whose executors search and rewrite the files. Its settings for S3 apply, except with Spark
            Connect. Without a session, this process does the work.
        dry_run: Only count the matching rows that are in the table, and log the warnings.
        force: Also delete the rows that match only because no backfill has filled a column from their bodies.

    Returns:
        The number of deleted rows.

    Raises:
        OptionError: The condition is empty, the table is no archive, or a backfill would spare a matching row.
        BusyError: Other writers keep committing first.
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
        review_older_rows(destination, latest, condition)
    return count
