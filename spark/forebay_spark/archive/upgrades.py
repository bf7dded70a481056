"""Repairs what earlier releases have stored in an archive. The jobs that write to the archive apply these repairs.

Readers cannot write, so they also accept each form as it was stored.
"""

from dataclasses import replace

from deltalake import DeltaTable

from forebay_spark.archive.delta.log import Change, DeltaLog
from forebay_spark.archive.delta.records import EXAMINED, lasting_transaction, recorded_queue
from forebay_spark.archive.files import open_parquet
from forebay_spark.archive.parts import PART_NAME
from forebay_spark.archive.progress import QUEUE_PREFIX, Progress, QueueLayout, read_progress
from forebay_spark.archive.table import TableFile
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, Storage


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
