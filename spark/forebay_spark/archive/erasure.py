"""Deletes rows from a table and from its rejected rows, beside running jobs."""

from typing import TYPE_CHECKING

from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location

if TYPE_CHECKING:
    from pyspark.sql import SparkSession


def delete_rows(table: str | Location, condition: str, *, spark: "SparkSession | None" = None) -> int:
    """Delete the rows that match a condition, including those that a constraint has kept out of the table.

    Args:
        table: The path or URI of an archive's Delta table.
        condition: A condition in the SQL of deltalake's queries, such as `headers['user'] = 'ann'`.
        spark: A session whose executors rewrite the files, and whose settings for S3 apply. Without one, this process
            rewrites them.

    Returns:
        The number of deleted rows.

    Raises:
        OptionError: The condition is empty, or the table is no archive.
        BusyError: Other writers keep committing first.
        OSError: The location cannot be accessed, or the condition is invalid.
    """
    # Every task imports this package, and few need deltalake.
    from forebay_spark.archive.conditions import Deletion
    from forebay_spark.archive.delta_audit import Audit
    from forebay_spark.archive.delta_deletion import TableDeletion
    from forebay_spark.archive.delta_log import DeltaLog
    from forebay_spark.archive.destination import Destination
    from forebay_spark.archive.rejected_rows import RejectedRows

    condition = condition.rstrip().removesuffix(";")
    if not condition.strip():
        raise OptionError("the condition is empty: specify one such as customer_id = 42")
    destination = Destination.open(Location.parse(table) if isinstance(table, str) else table, spark)
    log = DeltaLog(destination)
    audit = Audit(destination, log)
    audit.repeat_lost_commits(thorough=True)
    deleted = TableDeletion(destination, log, condition).run()
    audit.repeat_lost_commits(thorough=True)  # no job may be running that would notice it
    with log.latest() as latest:
        return deleted + RejectedRows(destination.storage, destination.root).delete(latest, Deletion(condition))
