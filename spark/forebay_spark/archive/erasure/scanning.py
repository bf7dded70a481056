"""Runs a function over a table's files: on the executors for many rows, or on the driver for few.

If a task fails, the driver processes that task's files itself. The scan therefore works even if the executors lack the
deltalake package, and it raises the same errors as it would without Spark. If the Spark job is cancelled, the scan
stops instead.
"""

import logging
import pickle
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from forebay_spark.archive.destination import Destination
from forebay_spark.archive.table import TableFile
from forebay_spark.archive.tasks import INTERRUPTIONS
from forebay_spark.errors import SparkFailedError
from forebay_spark.storage import ArrowFiles

type Examine[T] = Callable[[ArrowFiles, Sequence[TableFile]], Iterator[T]]
"""A function that `scan` runs on a group of the table's data files, and that yields results.

It must be picklable, because it may run on an executor.
"""

MIN_ROWS = 2_000_000
"""Minimum number of rows at which a scan runs on the Spark executors.

Smaller scans run on the driver, because workers start slowly.
"""
TASK_ROWS = 2_000_000
BYTES_PER_ROW = 100
"""Assumed size of a row in bytes, for dividing files among tasks.

A file counts as its number of rows, or as its size divided by this value if that is more.
"""
TASKS_PER_CORE = 8
"""Maximum number of tasks per core in one Spark job.

A larger scan runs as several jobs, and each job gets current storage credentials.
"""

log = logging.getLogger(__name__)


class _Outcome(NamedTuple):
    findings: bytes = b""
    problem: str = ""


def scan[T](destination: Destination, files: Sequence[TableFile], examine: Examine[T]) -> Iterator[T]:
    """Run `examine` on a table's data files, and yield its results in file order.

    A large scan runs on the Spark executors if possible. Exceptions from `examine` propagate to the caller.
    """
    rows = sum(map(_weight, files))
    if rows < MIN_ROWS or not destination.spark or destination.driver_files:
        yield from examine(destination.arrow_files(), files)
        return
    groups = list(_groups(files, min(TASK_ROWS, rows / destination.cores)))
    while groups:
        count = destination.cores * TASKS_PER_CORE
        wave, groups = groups[:count], groups[count:]
        for group, outcome in zip(wave, _run(destination, wave, examine), strict=True):
            if outcome.problem:
                log.info("the driver examines %d files, because a task has failed: %s", len(group), outcome.problem)
                yield from examine(destination.arrow_files(), group)
            else:
                yield from pickle.loads(outcome.findings)  # noqa: S301 - written by our own task


def _weight(file: TableFile) -> int:
    return max(file.rows or 0, file.size // BYTES_PER_ROW)


def _groups(files: Sequence[TableFile], rows: float) -> Iterator[list[TableFile]]:
    """Divide files into consecutive groups of about `rows` rows each."""
    group = []
    size = 0
    for file in files:
        group.append(file)
        size += _weight(file)
        if size >= rows:
            yield group
            group = []
            size = 0
    if group:
        yield group


def _run[T](destination: Destination, groups: Sequence[Sequence[TableFile]], examine: Examine[T]) -> list[_Outcome]:
    # Spark sends the code of a nested function, so this one starts even where our modules cannot be imported.
    def attempt(work: bytes) -> tuple[bytes, str]:
        try:
            return pickle.dumps(list(pickle.loads(work)())), ""  # noqa: S301 - written by our own driver
        except Exception as error:  # noqa: BLE001 - the driver repeats the work, and raises its own error
            return b"", type(error).__name__

    access = destination.arrow_files()
    tasks = [partial(attempt, pickle.dumps(partial(examine, access, group))) for group in groups]
    try:
        return [_Outcome(*result) for result in destination.run_tasks(tasks)]
    except INTERRUPTIONS:
        raise
    except SparkFailedError as error:
        return [_Outcome(problem=str(error))] * len(groups)
