"""Deletes rows from a table and from its rejected rows, beside running jobs."""

from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location


def delete_rows(table: str | Location, condition: str) -> int:
    """Delete the rows that match a condition, including those that a constraint has kept out of the table.

    Args:
        table: The path or URI of an archive's Delta table.
        condition: An SQL condition, as deltalake's `delete` takes it.

    Returns:
        The number of deleted rows.

    Raises:
        OptionError: The condition is empty, or the table is no archive.
        BusyError: Other writers keep committing first.
        OSError: The location cannot be accessed, or the condition is invalid.
    """
    # Executors import this package, and need not have deltalake.
    from forebay_spark.archive.delta_log import DeltaLog
    from forebay_spark.archive.destination import Destination
    from forebay_spark.archive.rejected_rows import Deletion, RejectedRows

    if not condition.strip():
        raise OptionError("the condition is empty: specify one such as customer_id = 42")
    destination = Destination.open(Location.parse(table) if isinstance(table, str) else table, None)
    log = DeltaLog(destination)
    deleted: int = log.update(lambda latest: latest.delete(condition)).get("num_deleted_rows") or 0
    with log.latest() as latest:
        return deleted + RejectedRows(destination.storage, destination.root).delete(latest, Deletion(condition))
