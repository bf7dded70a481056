"""Adds missing minimum and maximum statistics of data files to the Delta log.

A file can lack them if an earlier release or another Delta writer wrote it, or if a column was added later.
"""

from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay_spark.archive.columns import conform
from forebay_spark.archive.delta.actions import Entry, add_entry
from forebay_spark.archive.delta.log import DeltaLog, Revision
from forebay_spark.archive.delta.statistics import STATISTICS_PROPERTY, bounded_columns
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import FOOTER_READERS, UNIQUE_NAME, DataFile, open_parquet
from forebay_spark.archive.table import TableFile, table_files, table_schema
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles

FILES_PER_COMMIT = 2000


def repair_statistics(destination: Destination, log: DeltaLog, stopping: Callable[[], bool]) -> None:
    """Add missing minimum and maximum statistics of data files to the Delta log.

    Then list the columns that have them in the table property `delta.dataSkippingStatsColumns`.

    Raises `ForebayError` or `OSError`.
    """
    root = destination.root
    with log.latest() as table:
        schema = table_schema(table)
        listed = table.metadata().configuration.get(STATISTICS_PROPERTY, "").split(",")
        files = table_files(table, root)
    wanted = bounded_columns(schema).names
    if not all(file.is_replaceable for file in files):
        wanted = [name for name in wanted if name in listed]
    has_new_columns = not set(wanted) <= set(listed)
    pending = [file for file in files if file.is_replaceable and (has_new_columns or file.lacks_bounds)]
    for start in range(0, len(pending), FILES_PER_COMMIT):
        if stopping():
            return
        access = destination.arrow_files()
        describe = partial(_describe, access, access.open(), schema)
        with ThreadPoolExecutor(FOOTER_READERS) as pool:
            actions = dict(pool.map(describe, pending[start : start + FILES_PER_COMMIT]))
        log.commit(partial(_of_live_files, root, actions))
    if wanted and wanted != listed:
        log.set_properties(lambda _: {STATISTICS_PROPERTY: ",".join(wanted)})


def _of_live_files(root: Location, actions: Mapping[Location, Entry], table: DeltaTable) -> Revision | None:
    live = [actions[file.location] for file in table_files(table, root) if file.location in actions]
    return Revision(live) if live else None


def _describe(access: ArrowFiles, file_system: Any, schema: pa.Schema, file: TableFile) -> tuple[Location, Entry]:
    with open_parquet(access, file_system, file.location) as parquet:
        is_own = UNIQUE_NAME.fullmatch(file.location.name)
        footer = parquet.metadata if is_own else _measure(parquet, bounded_columns(schema))
    described = DataFile(file.location, file.date, file.size, footer)
    return file.location, add_entry(file.logged_path, file.partition, described, schema, data_change=False)


def _measure(parquet: pq.ParquetFile, columns: pa.Schema) -> pq.FileMetaData:
    """Read `columns` from a Parquet file, and return a new footer with the statistics that Arrow computes for them.

    The file's own footer may lack minimum and maximum values, as Spark's does for timestamps.
    """
    footers: list[pq.FileMetaData] = []
    names = {name.lower() for name in columns.names}
    stored = [name for name in parquet.schema_arrow.names if name.lower() in names]
    with pq.ParquetWriter(pa.MockOutputStream(), columns, compression="none", metadata_collector=footers) as writer:
        for rows in parquet.iter_batches(columns=stored, use_threads=False):
            writer.write_batch(conform(rows, columns))
    return footers[0]
