"""Sizes the tasks of a batch from its rows and the executors' cores."""

MIN_TASK_ROWS = 5000
"""No task gets fewer rows only to occupy a core: starting it would take longer than its work."""


def rows_per_task(rows: int, cores: int, max_rows: int) -> int:
    """Return the size, up to `max_rows`, at which the tasks of a batch keep all cores busy until its end."""
    needed = -(-rows // max_rows)
    full_waves = -(-needed // cores) * cores
    tasks = min(full_waves, rows // MIN_TASK_ROWS)
    return -(-rows // tasks) if tasks > needed else max_rows
