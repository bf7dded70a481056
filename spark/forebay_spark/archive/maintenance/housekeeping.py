"""Maintains a Delta table: merges small data files, and vacuums files that the table no longer uses."""

import math
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.common.errors import ForebayError
from forebay_spark.archive.columns import LEVEL_BITS, file_schema
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.delta.rewrites import Replacement, Rewrite, in_waves
from forebay_spark.archive.destination import Count, Destination
from forebay_spark.archive.files import open_parquet, verify_files
from forebay_spark.archive.maintenance.log_cleanup import VACUUM_SECONDS
from forebay_spark.archive.maintenance.repair import repair_statistics
from forebay_spark.archive.maintenance.vacuum import Vacuum
from forebay_spark.archive.parts import small_neighbors
from forebay_spark.archive.table import OWN_NAME, TableFile, table_files, table_schema
from forebay_spark.archive.tasks import MergeTask
from forebay_spark.archive.upgrades import has_invalid_uri
from forebay_spark.runtime.locations import Location

ALWAYS_MERGED_BYTES = 256 << 10


def plan_merges(files: Iterable[TableFile], target_bytes: int) -> Iterator[list[TableFile]]:
    """Yield groups of small data files that should each be merged into one file.

    A group's files are consecutive, and have the same queue, Store, date and priority level.
    """
    series: dict[object, dict[tuple[int, Location], TableFile]] = defaultdict(dict)
    for file in files:
        if not file.is_replaceable or file.rows == 0:
            continue
        positions = file.positions or range(1)
        # Files that were converted or rewritten can mix sources and levels, and form series of their own.
        levels = positions[0] >> LEVEL_BITS, positions[-1] >> LEVEL_BITS
        series[file.queue, file.date, file.store, file.incarnation, levels][positions.start, file.location] = file
    for by_position in series.values():
        for group in small_neighbors([by_position[key] for key in sorted(by_position)], target_bytes):
            # A replaced file stays for the retention, so a file is rewritten only once that doubles its size.
            while group and group[0].size > max(sum(file.size for file in group[1:]), ALWAYS_MERGED_BYTES):
                del group[0]
            if len(group) > 1:
                yield group


class Maintenance:
    """Maintains a Delta table: merges and repairs the files of the given queues, and vacuums old files.

    It is safe to run while other jobs write to the table.
    """

    def __init__(self, destination: Destination, log: DeltaLog, queues: Collection[str]) -> None:
        self._destination = destination
        self._root = destination.root
        self._log = log
        self._queues = queues
        self._checked: set[TableFile] = set()
        self._vacuum = Vacuum(destination, log)
        self._next_vacuum = -math.inf

    def run(self, count: Count, stopping: Callable[[], bool]) -> None:
        """Add missing file statistics, merge small files, and vacuum the table if a vacuum is due.

        If one of these steps fails, the remaining steps still run, and the error is raised afterwards.
        """
        failures: list[Exception] = []
        try:
            repair_statistics(self._destination, self._log, stopping)
        except (ForebayError, OSError) as error:
            failures.append(error)
        with self._log.latest() as table:
            files = [file for file in table_files(table, self._root) if file.queue in self._queues]
            schema = file_schema(table_schema(table))

        def merge(wave: Sequence[list[TableFile]]) -> None:
            if not stopping():
                count({"filesCompacted": self._merge(wave, schema)})

        # One task for each core, so that the batches of the queues wait for one merge at most.
        groups = list(plan_merges(files, self._destination.file_bytes))
        planned = {file for group in groups for file in group}
        misnamed = {file for file in files if has_invalid_uri(file)} - planned
        groups += ([file] for file in misnamed)
        try:
            groups += ([file] for file in self._with_string_views(set(files) - planned - misnamed))
        except (ForebayError, OSError) as error:
            failures.append(error)
        failures += (error for _, error in in_waves(groups, self._destination.cores, merge))
        if time.monotonic() >= self._next_vacuum and not stopping():
            self._vacuum.run(count, stopping)
            self._next_vacuum = time.monotonic() + VACUUM_SECONDS
        if failures:
            raise failures[0]

    def _with_string_views(self, files: set[TableFile]) -> Iterator[TableFile]:
        """Yield the data files that have columns of Arrow's `string_view` type.

        deltalake produces such files when it rewrites data, but its own Arrow reader cannot filter on those columns.
        See https://github.com/delta-io/delta-rs/issues/4579.
        """
        self._checked &= files
        access = self._destination.arrow_files()
        file_system = access.open()
        for file in files - self._checked:
            if file.is_replaceable and file.rows != 0 and not OWN_NAME.fullmatch(file.location.name):
                with open_parquet(access, file_system, file.location) as parquet:
                    has_views = pa.string_view() in parquet.schema_arrow.types
                if has_views:
                    yield file
                else:
                    self._checked.add(file)

    def _merge(self, groups: Sequence[list[TableFile]], schema: pa.Schema) -> int:
        """Merge each group of files into one file in a separate task, and commit the results.

        Return the number of files that were replaced.
        """
        destination = self._destination
        replacement = Replacement(self._root, data_change=False)
        tasks = [
            MergeTask(
                [file.location for file in group], schema, group[0].date, destination.table_target(group[0].queue)
            )
            for group in groups
        ]
        written = destination.run_tasks(tasks)
        merged = verify_files(destination.arrow_files(), written)
        replacement.rewrites = [Rewrite(group, [file]) for group, file in zip(groups, merged, strict=True)]
        self._log.reload()
        self._log.commit(replacement.prepare)
        return sum(len(rewrite.old) for rewrite in replacement.rewrites)
