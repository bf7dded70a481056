"""Repairs what earlier releases have stored in an archive. The jobs that write to the archive apply these repairs.

Readers cannot write, so they also accept each form as it was stored.
"""

from contextlib import suppress
from dataclasses import replace

from deltalake import DeltaTable

from forebay_spark.archive.delta.log import Change, DeltaLog
from forebay_spark.archive.delta.records import (
    EXAMINED,
    lasting_transaction,
    record_file,
    record_number,
    recorded_queue,
)
from forebay_spark.archive.files import UNIQUE_NAME, open_parquet
from forebay_spark.archive.parts import PART_NAME
from forebay_spark.archive.progress import QUEUE_PREFIX, Progress, QueueLayout, read_progress
from forebay_spark.archive.protected_files import copy_of, table_queues
from forebay_spark.archive.replay_key import REPLAYS
from forebay_spark.archive.table import TableFile
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, ConflictError, Storage


def renew_positions(log: DeltaLog, files: ArrowFiles, checkpoint: Location) -> None:
    """Commit the Delta transactions that can expire again, in a form that cannot.

    These transactions record how far each queue is archived. Releases before 0.7.0 wrote them without a time. Archiving
    a new batch would also renew a queue's transaction, but an idle queue has no new batches.
    """
    names = _expiring_applications(files, checkpoint)

    def prepare(table: DeltaTable) -> Change:
        numbers = {name: table.transaction_version(name) for name in names}
        return Change((), [lasting_transaction(name, n) for name, n in numbers.items() if n is not None])

    if names:
        log.commit(prepare)


def _expiring_applications(files: ArrowFiles, checkpoint: Location) -> list[str]:
    """Return the application IDs of the archive job's `txn` actions that have no `lastUpdated` time in a checkpoint."""
    try:
        with open_parquet(files, files.open(), checkpoint) as parquet:
            transactions = parquet.read(["txn"]).drop_null().to_pylist()
    except FileNotFoundError:  # another engine's checkpoint of this version has another name
        return []
    untimed = (row["txn"]["appId"] for row in transactions if row["txn"].get("lastUpdated") is None)
    return [name for name in untimed if recorded_queue(name) or name == EXAMINED]


def protect_files(storage: Storage, root: Location, table: DeltaTable) -> None:
    """Protect the files that releases before 0.12.0, or a Parquet archive, have left where a vacuum can delete them.

    Raises `OSError`.
    """
    files = [file.location for file in storage.files(root / REPLAYS)]
    for queue in table_queues(storage, root):
        layout = QueueLayout(root, queue)
        move_rejected_rows(storage, layout)
        files.append(record_file(layout, record_number(table, queue)))
        files += (file.location for file in storage.files(layout.cleared))
    for file in files:
        if storage.version(copy := copy_of(root, file)) is None:
            with suppress(FileNotFoundError, ConflictError):
                storage.replace(copy, storage.read(file), None)


def earlier_rejected(layout: QueueLayout) -> Location:
    """Return the directory in which releases before 0.12.0 keep a queue's rejected rows."""
    return layout.work / "rejected"


def move_rejected_rows(storage: Storage, layout: QueueLayout) -> None:
    """Move the rejected rows that releases before 0.12.0 have written to their protected place. Raises `OSError`."""
    for file in (each.location for each in storage.files(earlier_rejected(layout))):
        if UNIQUE_NAME.fullmatch(file.name):
            target = layout.rejected / file.name
            try:
                storage.move_if_unchanged(file, target, None)
            except FileNotFoundError, ConflictError:  # another run has moved it, or was killed after its copy
                if storage.exists(target):
                    storage.delete(file)


def has_invalid_uri(file: TableFile) -> bool:
    """Return whether a file must be rewritten because its logged queue directory has an unescaped colon.

    delta-spark cannot read a table that has such a path. These paths come from earlier releases, or from converting a
    Parquet archive. Empty files, and files whose queue or date is null, are not rewritten.
    """
    directory = file.logged_path.partition("/")[0]
    return file.is_replaceable and file.rows != 0 and directory.startswith(QUEUE_PREFIX) and ":" in directory


def is_unconverted_part(storage: Storage, root: Location, file: Location) -> bool:
    """Return whether a file belongs to a plain Parquet archive that shares the directory of the Delta table `root`.

    A release without Delta support can have written such an archive. A vacuum must not delete its files.
    """
    if not PART_NAME.fullmatch(file.name):
        return False
    layout = QueueLayout(root, file.parent.parent.name.removeprefix(QUEUE_PREFIX))
    progress = read_progress(storage, layout, has_parts=False)
    return progress is not None and not progress.converted


def may_have_unrecorded_batch(progress: Progress) -> bool:
    """Return whether a Parquet archive can have files of the next batch, although its progress record lists no moves.

    The releases that wrote records without a revision moved a batch's files into place before they recorded them.
    """
    return not progress.revision


def after_unrecorded_batch(progress: Progress) -> Progress:
    """Return the record to store once the files of an unrecorded batch are deleted. Their names are not used again."""
    return replace(progress, batch=progress.batch + 1)
