"""Chooses how many rows each Spark task of a batch reads, given the row count and the number of cores."""

MIN_TASK_ROWS = 5000
"""Minimum rows per task when a batch is split into extra tasks just to keep more cores busy.

A smaller task would take longer to start than to do its work.
"""


def rows_per_task(rows: int, cores: int, max_rows: int) -> int:
    """Return how many rows each task of a batch should read, at most `max_rows`.

    The size is chosen so that the number of tasks is a multiple of `cores`, which leaves no core idle at the end of the
    batch. Tasks are not made smaller than `MIN_TASK_ROWS` for that purpose.
    """
    needed = -(-rows // max_rows)
    full_waves = -(-needed // cores) * cores
    tasks = min(full_waves, rows // MIN_TASK_ROWS)
    return -(-rows // tasks) if tasks > needed else max_rows
