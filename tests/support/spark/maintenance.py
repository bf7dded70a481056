"""Runs the maintenance of a Delta table."""

from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.maintenance.housekeeping import Maintenance


def maintain(table, *queues):
    Maintenance(table, DeltaLog(table), queues).run(lambda _: None, lambda: False)
