"""Examines the rows of many files on the executors, and those of a few on the driver.

The driver also examines the files of every task that fails. Executors therefore need no deltalake, and an error is the
same as without a session.
"""

import logging
import pickle
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple, TypeVar

from forebay_spark.archive.destination import Destination
from forebay_spark.archive.table import TableFile
from forebay_spark.errors import SparkFailedError
from forebay_spark.storage import ArrowFiles

T = TypeVar("T")
Examine = Callable[[ArrowFiles, Sequence[TableFile]], Iterator[T]]
"""Yields its findings in some files. It must be picklable."""

MIN_ROWS = 2_000_000
"""The driver examines fewer rows itself, because workers need seconds to start."""
TASK_ROWS = 2_000_000
BYTES_PER_ROW = 100
"""A file of larger rows counts as its size divided by this."""
TASKS_PER_CORE = 8
"""The tasks of one Spark job, which share their credentials."""

log = logging.getLogger(__name__)


class _Outcome(NamedTuple):
    findings: bytes = b""
    problem: str = ""


def scan(destination: Destination, files: Sequence[TableFile], examine: Examine[T]) -> Iterator[T]:
    """Yield the findings of `examine`, in the order of the files. Raises what that raises."""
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
    """Divide files into consecutive groups, each of which ends once it has about that many rows."""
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


def _run(destination: Destination, groups: Sequence[Sequence[TableFile]], examine: Examine[T]) -> list[_Outcome]:
    # Spark sends the code of a nested function, so this one starts even where our modules cannot be imported.
    def attempt(work: bytes) -> tuple[bytes, str]:
        try:
            return pickle.dumps(list(pickle.loads(work)())), ""  # noqa: S301 - written by our own driver
        except Exception as error:  # noqa: BLE001 - the driver repeats the work, and raises its own error
            return b"", type(error).__name__

    access = destination.arrow_files()
    tasks = [partial(attempt, pickle.dumps(partial(examine, access, group))) for group in groups]
    try:
        return [_Outcome(*each) for each in destination.run_tasks(tasks)]
    except SparkFailedError as error:
        return [_Outcome(problem=str(error))] * len(groups)
