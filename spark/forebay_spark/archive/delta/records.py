"""Stores how far each queue has been archived, atomically with the commits of a Delta table.

A Delta application transaction can hold only one number, which is too little for this information. The information is
therefore written to a new, immutable file, and the transaction holds that file's number. One commit can then both add a
batch of messages and switch to the new file.

Each file covers one queue name, with an entry for every Store that has a queue of that name.
"""

import json
import secrets
import time
from collections.abc import Iterable, Mapping

from deltalake import DeltaTable, Transaction

from forebay_spark.archive.progress import START_ELSEWHERE, ArchiveError, Progress, QueueLayout
from forebay_spark.archive.protected_files import copy_of, read_either
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage

EXAMINED = "forebay.examined"
"""Application ID of the Delta `txn` action that records how far the log was searched for RESTORE commits."""
_PREFIX = "forebay/"
_END_OF_TIME_MS = 253_402_300_799_000

Record = Mapping[str, Progress]
"""For one queue name, maps the name of each Store to how far that Store's queue has been archived."""


def record_number(table: DeltaTable, queue: str) -> int:
    """Return the number of the current file that records how far a queue is archived, or 0 if there is none."""
    return table.transaction_version(_application_id(queue)) or 0


def record_file(layout: QueueLayout, number: int) -> Location:
    """Return the location of a numbered file that records how far a queue is archived."""
    return layout.positions / f"{number}.json"


def read_record(storage: Storage, layout: QueueLayout, number: int) -> dict[str, Progress]:
    """Read the numbered file that records how far a queue is archived, and return its contents by Store.

    Raises `ArchiveError` or `OSError`.
    """
    file = record_file(layout, number)
    try:
        stores = json.loads(read_either(storage, layout.root, file))["stores"] if number else {}
        return {store: Progress.from_json(fields) for store, fields in stores.items()}
    except (FileNotFoundError, ValueError, KeyError, TypeError, AttributeError) as error:
        problem = "it is missing" if isinstance(error, FileNotFoundError) else error
        raise ArchiveError(
            f"cannot read {file} ({problem}): upgrade Forebay, restore it from a backup, or {START_ELSEWHERE}"
        ) from None


def write_record(
    storage: Storage, layout: QueueLayout, previous: int, record: Record, *, with_copy: bool = True
) -> Transaction:
    """Write how far a queue has been archived to a new numbered file.

    Return the Delta transaction that holds the file's number. The file takes effect when that transaction is committed.
    `with_copy` also writes its protected copy, which makes the archive look like a Delta table.
    """
    # While the clock is behind, the number after `previous` can belong to an attempt that was never committed.
    number = max(previous, time.time_ns() // 1000) + 1 + secrets.randbelow(1_000_000)
    data = json.dumps({"stores": {store: progress.to_json() for store, progress in record.items()}})
    file, line = record_file(layout, number), data.encode() + b"\n"
    storage.replace(file, line, None)
    if with_copy:
        storage.write(copy_of(layout.root, file), line)
    return lasting_transaction(_application_id(layout.queue), number)


def lasting_transaction(application_id: str, number: int) -> Transaction:
    """Return a Delta application transaction that never expires, because it is dated far in the future.

    If a table sets `delta.setTransactionRetentionDuration`, delta-spark discards the transactions that are older than
    that duration. It discards those without a timestamp immediately.
    """
    return Transaction(application_id, number, _END_OF_TIME_MS)


def largest_body(table: DeltaTable, storage: Storage, root: Location, queues: Iterable[str]) -> int:
    """Return the size of the largest body that was archived from these queues."""
    records = (read_record(storage, QueueLayout(root, queue), record_number(table, queue)) for queue in queues)
    return max((progress.largest_body for record in records for progress in record.values()), default=0)


def recorded_queue(application_id: str) -> str | None:
    """Return the queue whose progress a Delta transaction records, or None for any other transaction."""
    return application_id.removeprefix(_PREFIX) if application_id.startswith(_PREFIX) else None


def _application_id(queue: str) -> str:
    return _PREFIX + queue


class Records:
    """Reads and updates the records of how far each queue is archived, for one version of a Delta table.

    Each record is read on first use. Changes stay in memory until `write` stores them for the next commit.
    """

    def __init__(self, storage: Storage, root: Location, table: DeltaTable) -> None:
        self._storage = storage
        self._root = root
        self._table = table
        self._stored: dict[str, tuple[int, Record]] = {}
        self._changed: dict[str, dict[str, Progress]] = {}

    def __getitem__(self, queue: str) -> dict[str, Progress]:
        """Return how far a queue is archived, by Store, as a dict whose changes `write` will store.

        Raises `ArchiveError` or `OSError`.
        """
        if queue not in self._stored:
            number = record_number(self._table, queue)
            record = read_record(self._storage, QueueLayout(self._root, queue), number)
            self._stored[queue] = number, record
            self._changed[queue] = dict(record)
        return self._changed[queue]

    def write(self) -> list[Transaction]:
        """Write each changed progress record to a new file.

        Return the Delta transactions that make those files current. Raises `OSError`.
        """
        return [
            write_record(self._storage, QueueLayout(self._root, queue), number, self._changed[queue])
            for queue, (number, record) in self._stored.items()
            if self._changed[queue] != record
        ]
