"""Deletes rows from an archive's Delta table, even while other jobs are writing to it.

Matching rows are also deleted from the separate files that hold rows which violated a table constraint.
"""

import logging
from typing import TYPE_CHECKING

from forebay.common.plurals import Count
from forebay_spark.errors import MissedRowsError, OptionError, SparkCancelledError
from forebay_spark.runtime.locations import Location

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

log = logging.getLogger(__name__)


def delete_rows(
    table: str | Location,
    condition: str,
    *,
    spark: "SparkSession | None" = None,  # noqa: UP037 - `inspect.signature` would evaluate it
    dry_run: bool = False,
    force: bool = False,
) -> int:
    """Delete the rows that match a SQL condition from an archive's Delta table.

    Matching rows are also deleted from the files that hold the rows which violated a table constraint.

    The condition must be in the checked language that the manual lists. The call deletes only rows that Spark SQL would
    select too, and raises an error if it cannot be sure that it has found all of them. Dates, and times without an
    offset, are in UTC. If `spark` has another time zone, that is a doubt.

    Args:
        table: The path or URI of an archive's Delta table.
        condition: A SQL condition, such as `headers['user'] = 'ann'`.
        spark: A session whose executors search and rewrite the files. Its settings for S3 apply, except with Spark
            Connect. Without a session, this process does the work.
        dry_run: Only count the matching rows that are in the table, and log each doubt or missed row as a warning.
        force: Delete the matching rows despite doubts, and log missed rows as a warning. For example, a row can match
            only because it was archived before a column was added, and no backfill has filled that column yet.

    Returns:
        The number of deleted rows.

    Raises:
        OptionError: The condition is empty, the table is not an archive, or there is a doubt about a matching row.
            Nothing was deleted.
        MissedRowsError: The matching rows were deleted, but the condition has missed others, or cannot examine them.
        BusyError: Other writers keep committing first.
        SparkFailedError: A Spark job of the call was cancelled, or could not rewrite a file.
        OSError: The location cannot be accessed, or the condition is invalid or outside the checked language.
    """
    # Every task imports this package, and few need deltalake.
    from forebay_spark.archive.conditions.evaluation import CheckedCondition, Deletion
    from forebay_spark.archive.delta.audit import Audit
    from forebay_spark.archive.delta.log import DeltaLog
    from forebay_spark.archive.destination import Destination
    from forebay_spark.archive.erasure.deletion import TableDeletion
    from forebay_spark.archive.erasure.rejected_rows import RejectedRows
    from forebay_spark.archive.erasure.review import Review
    from forebay_spark.archive.table import table_schema

    condition = condition.rstrip().removesuffix(";")
    if not condition.strip():
        raise OptionError("the condition is empty: specify one such as customer_id = 42")
    destination = Destination.open(Location.parse(table) if isinstance(table, str) else table, spark)
    delta_log = DeltaLog(destination)
    audit = Audit(destination, delta_log)
    if not dry_run:
        audit.repeat_lost_commits(thorough=True)
    with delta_log.latest() as latest:
        schema = table_schema(latest)
    checked = CheckedCondition.parse(condition, schema)
    review = Review(destination, delta_log, checked)
    # The review cannot see the rows that arrive later.
    selection = checked if force or dry_run else checked.within_spark()
    deletion = TableDeletion(destination, delta_log, selection)
    doubts = []
    if not force:
        with delta_log.latest() as latest:
            candidates = deletion.candidates(latest)
        doubts = [*review.doubts(candidates), *(_zone_doubts(spark) if spark and checked.uses_time_zone else ())]
    if doubts and not dry_run:
        raise OptionError(f"nothing was deleted, since {'; and '.join(doubts)}. To delete these rows, pass force=True")
    if dry_run:
        count = deletion.count()
    else:
        count = deletion.run()
        audit.repeat_lost_commits(thorough=True)  # no job may be running that would notice it
        with delta_log.latest() as latest:
            count += RejectedRows(destination.storage, destination.root).delete(latest, Deletion(selection))
    deleted = Count(0 if dry_run else count, "row was", "rows were")
    try:
        misses = review.misses()
    except SparkCancelledError as error:
        raise SparkCancelledError(f"{deleted} deleted before the cancellation: {error}") from error
    except Exception as error:
        error.add_note(f"{deleted} deleted before the search for missed rows failed")
        raise
    if misses and not (force or dry_run):
        raise MissedRowsError(f"{deleted} deleted, but {'; and '.join(misses)}. To accept that, pass force=True")
    for finding in (*doubts, *misses):
        log.warning("%s", finding)
    return count


def _zone_doubts(spark: SparkSession) -> list[str]:
    zone = spark.conf.get("spark.sql.session.timeZone") or ""
    if zone.removeprefix("Etc/") in ("UTC", "GMT", "Z", "+00:00"):
        return []
    remedy = "write each time with an offset, or set spark.sql.session.timeZone to UTC"
    return [f"the condition's dates and times are in UTC, but the session reads them in {zone}: {remedy}"]
