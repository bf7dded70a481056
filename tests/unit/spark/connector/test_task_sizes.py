"""Tasks are sized from the backlog and the cores."""

import pytest

from forebay_spark.connector.task_sizes import rows_per_task


@pytest.mark.parametrize(
    ("rows", "cores", "tasks"),
    [(0, 8, 0), (100, 8, 1), (20_000, 8, 4), (100_000, 8, 8), (100_000, 1, 1), (600_000, 2, 4), (1_000_000, 1, 4)],
)
def test_tasks_fill_the_cores_unless_they_would_be_tiny(rows, cores, tasks):
    assert -(-rows // rows_per_task(rows, cores, 250_000)) == tasks
