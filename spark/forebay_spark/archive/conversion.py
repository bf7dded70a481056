"""Converts an archive of plain Parquet files into a Delta table, without copying the files."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace

from deltalake.transaction import AddAction

from forebay_spark.archive.columns import TABLE_SCHEMA
from forebay_spark.archive.delta.actions import add_action
from forebay_spark.archive.delta.archive import check_table_location, has_commits
from forebay_spark.archive.delta.log import DeltaLog, create_table
from forebay_spark.archive.delta.records import write_record
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import FOOTER_READERS, read_footer
from forebay_spark.archive.parquet_archive import ParquetLedger, date_of
from forebay_spark.archive.parts import Part, find_parts
from forebay_spark.archive.progress import WORK, ArchiveError, QueueLayout, parquet_queues
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.archive.sources import DEFAULT_STORE
from forebay_spark.archive.table import table_files
from forebay_spark.archive.upgrades import protect_files
from forebay_spark.errors import BusyError, OptionError


def convert_archive(destination: Destination) -> dict[str, int]:
    """Convert a Parquet archive to a Delta table, unless it already is one.

    Return the table's numbers of queues, files and rows.

    Raises `ForebayError` or `OSError`.
    """
    if not has_commits(destination):
        _convert(destination)
    log = DeltaLog(destination)
    apply_options(destination, log, TableOptions(), ())
    with log.latest() as table:
        protect_files(destination.storage, destination.root, table)
        files = table_files(table, destination.root)
    rows = sum(file.rows or 0 for file in files)
    return {"queues": len({file.queue for file in files}), "files": len(files), "rows": rows}


def _convert(destination: Destination) -> None:
    storage, root = destination.storage, destination.root
    if not (layouts := [QueueLayout(root, queue) for queue in parquet_queues(storage, root)]):
        raise OptionError(f"{root} is not an archive: specify the directory that contains {WORK} and queue=NAME")
    check_table_location(destination)
    storage.check_fencing(root)
    with ExitStack() as locks:
        ledgers = [
            ParquetLedger(destination, layout, locks.enter_context(storage.lock(layout.work))) for layout in layouts
        ]
        actions, transactions = [], []
        for layout, ledger in zip(layouts, ledgers, strict=True):
            _check_own_files(destination, layout)
            actions += _add_actions(destination, layout.queue, ledger.parts())
        # Mark the queues as converted only now, so that an unreadable file leaves a working Parquet archive.
        for layout, ledger in zip(layouts, ledgers, strict=True):
            ledger.commit(replace(ledger.progress, converted=True))
            progress = replace(ledger.progress, converted=False, revision="")
            transactions.append(write_record(storage, layout, 0, {DEFAULT_STORE: progress}, with_copy=False))
        if parquet_queues(storage, root) != [layout.queue for layout in layouts]:
            raise BusyError(f"an archive job has added a queue to {root}: stop it, and run convert-archive again")
        optional = {name for _, names in actions for name in names}
        create_table(destination, [action for action, _ in actions], transactions, optional=optional)


def _check_own_files(destination: Destination, layout: QueueLayout) -> None:
    """Raise `ArchiveError` if a queue's directory has Parquet files that the archive job did not write.

    The converted Delta table would omit their rows, and a vacuum could delete them.
    """
    for file in destination.storage.files(layout.data):
        if file.location.path.match("[!._]*.parquet") and not find_parts([file]):
            raise ArchiveError(f"{file.location} was not written by the archive job: move it out of the archive")


def _add_actions(destination: Destination, queue: str, parts: list[Part]) -> list[tuple[AddAction, set[str]]]:
    """Return the Delta `add` action for each Parquet file, together with the optional columns that the file has."""
    files = destination.arrow_files()
    file_system = files.open()

    def describe(part: Part) -> tuple[AddAction, set[str]]:
        file = read_footer(files, file_system, part.location, date_of(part))
        return add_action(destination.root, queue, file, TABLE_SCHEMA), file.optional_columns

    with ThreadPoolExecutor(FOOTER_READERS) as pool:
        return list(pool.map(describe, parts))
