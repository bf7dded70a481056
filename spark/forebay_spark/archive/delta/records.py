"""Stores the progress of a Delta table's queues.

A Delta transaction holds one number. Here it names an immutable file with the progress of one queue name in every
Store, so the commit that adds a batch's files also replaces that record.
"""

import json
import secrets
import time
from collections.abc import Iterable, Mapping

from deltalake import DeltaTable, Transaction

from forebay_spark.archive.files import open_parquet
from forebay_spark.archive.progress import START_ELSEWHERE, ArchiveError, Progress, QueueLayout
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, Storage

EXAMINED = "forebay.examined"
"""The transaction that has the version up to which the log was searched for a RESTORE."""
_PREFIX = "forebay/"
_END_OF_TIME_MS = 253_402_300_799_000

Record = Mapping[str, Progress]
"""The progress of one queue name, by Store."""


def record_number(table: DeltaTable, queue: str) -> int:
    """Return the number of a queue's current record, or 0 if it has none."""
    return table.transaction_version(_application_id(queue)) or 0


def read_record(storage: Storage, layout: QueueLayout, number: int) -> dict[str, Progress]:
    """Return the record with a number. Raises `ArchiveError` or `OSError`."""
    file = layout.positions / f"{number}.json"
    try:
        stores = json.loads(storage.read(file))["stores"] if number else {}
        return {store: Progress.from_json(fields) for store, fields in stores.items()}
    except (FileNotFoundError, ValueError, KeyError, TypeError, AttributeError) as error:
        problem = "it is missing" if isinstance(error, FileNotFoundError) else error
        raise ArchiveError(
            f"cannot read {file} ({problem}): upgrade Forebay, restore it from a backup, or {START_ELSEWHERE}"
        ) from None


def write_record(storage: Storage, layout: QueueLayout, previous: int, record: Record) -> Transaction:
    """Store a record under a new number, and return the transaction that makes it count."""
    # While the clock is behind, the number after `previous` can belong to an attempt that was never committed.
    number = max(previous, time.time_ns() // 1000) + 1 + secrets.randbelow(1_000_000)
    data = json.dumps({"stores": {store: progress.to_json() for store, progress in record.items()}})
    storage.replace(layout.positions / f"{number}.json", data.encode() + b"\n", None)
    return lasting_transaction(_application_id(layout.queue), number)


def lasting_transaction(application_id: str, number: int) -> Transaction:
    """Return a transaction that `delta.setTransactionRetentionDuration` cannot expire.

    With that property, delta-spark forgets the transactions that are older, and at once those that have no time.
    """
    return Transaction(application_id, number, _END_OF_TIME_MS)


def expiring_applications(files: ArrowFiles, checkpoint: Location) -> list[str]:
    """Return the IDs of the jobs' transactions in a checkpoint that have no time, as before release 0.7.0."""
    try:
        with open_parquet(files, files.open(), checkpoint) as parquet:
            transactions = parquet.read(["txn"]).drop_null().to_pylist()
    except FileNotFoundError:  # another engine's checkpoint of this version has another name
        return []
    untimed = (each["txn"]["appId"] for each in transactions if each["txn"].get("lastUpdated") is None)
    return [name for name in untimed if recorded_queue(name) or name == EXAMINED]


def largest_body(table: DeltaTable, storage: Storage, root: Location, queues: Iterable[str]) -> int:
    """Return the size of the largest body that was archived from these queues."""
    records = (read_record(storage, QueueLayout(root, queue), record_number(table, queue)) for queue in queues)
    return max((progress.largest_body for record in records for progress in record.values()), default=0)


def recorded_queue(application_id: str) -> str | None:
    """Return the queue whose record a transaction names, or None for another transaction."""
    return application_id.removeprefix(_PREFIX) if application_id.startswith(_PREFIX) else None


def _application_id(queue: str) -> str:
    return _PREFIX + queue


class Records:
    """The records of one version, read on demand, and the changes that a commit makes to them."""

    def __init__(self, storage: Storage, root: Location, table: DeltaTable) -> None:
        self._storage = storage
        self._root = root
        self._table = table
        self._stored: dict[str, tuple[int, Record]] = {}
        self._changed: dict[str, dict[str, Progress]] = {}

    def __getitem__(self, queue: str) -> dict[str, Progress]:
        """Return a queue's record, which the caller may change. Raises `ArchiveError` or `OSError`."""
        if queue not in self._stored:
            number = record_number(self._table, queue)
            record = read_record(self._storage, QueueLayout(self._root, queue), number)
            self._stored[queue] = number, record
            self._changed[queue] = dict(record)
        return self._changed[queue]

    def write(self) -> list[Transaction]:
        """Store the records that have changed, and return their transactions. Raises `OSError`."""
        return [
            write_record(self._storage, QueueLayout(self._root, queue), number, self._changed[queue])
            for queue, (number, record) in self._stored.items()
            if self._changed[queue] != record
        ]
