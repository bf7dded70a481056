"""Repairs a Delta table after another engine, such as delta-spark, has overwritten a commit.

The repair must neither duplicate rows nor bring back deleted ones. A change that cannot be repeated is recorded as a
gap, which tells the user that something is missing from the archive.

What happens to the archive job's overwritten commit depends on its kind:

- New messages: their files are added again, and the queue's progress is restored, because the queue no longer has them.
  This is skipped if another run has since archived the same batch.

- New messages, followed by a DELETE or a schema change: their files are copied with the current column types and
  without the rows that the DELETE matches. The messages become a gap if the log does not state the DELETE's condition
  exactly, or if a file is gone.

- A file merge, backfill or deletion: it is repeated if its input files are still in the table, or if a later commit has
  used its output. Otherwise it would undo the other engine's change, so a merge is skipped and a backfill is lost. A
  deletion's condition is also applied again, because the other engine may have moved the rows to new files.

- A schema change: it is repeated on the table's current files. It is lost if a later schema change exists, which it
  would undo, or if a new value does not fit.

The table may also ignore the other engine's commit, if a checkpoint or a merge was written before that commit arrived:

- The commit is repeated unchanged if its input files are still in the table and the schema is the same.

- Otherwise, a DELETE with an exact condition is applied again to the messages received up to its time. Any other change
  is lost.

- If the table has both the commit's new files and those of the later merge, their rows are duplicated, so the commit is
  undone.
"""

import json
import logging
import time
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import UTC, date, datetime
from typing import Any

from deltalake import DeltaTable, Schema

from forebay_spark.archive.conditions.evaluation import Condition, logged_deletion
from forebay_spark.archive.delta.actions import Entry, add_entry, logged_path
from forebay_spark.archive.delta.lost_rows import LostRows, last_receipt
from forebay_spark.archive.delta.records import Records, read_record, recorded_queue
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.row_filter import FilterTask, StoredFile, kept_rows
from forebay_spark.archive.files import verify_files
from forebay_spark.archive.progress import ArchiveError, Progress, QueueLayout
from forebay_spark.archive.schemas.changes import Widening
from forebay_spark.archive.table import (
    arrow_schema,
    commit_file,
    live_paths,
    logged_location,
    read_entries,
    table_schema,
)
from forebay_spark.errors import ConditionError
from forebay_spark.runtime.locations import Location

log = logging.getLogger(__name__)

_REPEATABLE = {"add", "remove", "cdc", "metaData", "protocol", "txn", "domainMetadata"}


class OverwrittenCommit:
    """Plans the repair of a commit that another engine has overwritten. Methods raise `ForebayError` and `OSError`."""

    def __init__(self, destination: Destination, version: int, entries: Sequence[Entry]) -> None:
        self._destination = destination
        self._root = destination.root
        self._version = version
        self._entries = entries
        summary = next(iter(_actions(entries, "commitInfo")), {})
        self.condition: str = summary.get("operationParameters", {}).get("predicate", "")
        """The SQL condition of the overwritten commit if it was a deletion, or else empty."""
        self.outcome = ""
        """A phrase that says how the overwritten commit was repaired. `repeat` sets it, for use in a warning."""
        self.deletions: set[Condition] = set()
        """The SQL conditions of the deletions that must run again after the repair is committed."""
        self.is_change_lost = False
        """Whether a change to existing rows or to the schema is lost, because it cannot be committed again.

        Lost batches of new messages are reported separately.
        """
        self._widening = Widening(destination)

    def repeat(self, table: DeltaTable, records: Records) -> tuple[list[Entry], list[LostRows]]:
        """Plan the repair of the overwritten commit, and update `records`, which say how far each queue is archived.

        Return the Delta log entries to commit, and the messages that cannot be added again.
        """
        storage = self._destination.storage
        commits = [
            read_entries(storage, commit_file(self._root, version), b"{")
            for version in range(self._version, table.version() + 1)
        ]
        self.outcome = "the job has repeated its commit"
        self.is_change_lost = False
        entries, lost = self._repeat_own(table, records, commits)
        if self.condition:
            self.is_change_lost |= not self._delete_again(table, self._entries)
        if self._entries and commits:
            entries += self._repeat_hidden(table, commits[0], commits[1:])
        if self.is_change_lost:
            self.outcome = "one of the two changes is lost"
        return entries, lost

    def _repeat_own(
        self, table: DeltaTable, records: Records, commits: Sequence[Sequence[Entry]]
    ) -> tuple[list[Entry], list[LostRows]]:
        later = [entry for commit in commits for entry in commit]
        added, removed = _actions(self._entries, "add"), _actions(self._entries, "remove")
        live = live_paths(table, self._root, [action["path"] for action in (*added, *removed)])
        # A job that had not noticed the loss may have merged these files, or deleted rows from them.
        gone = {logged_location(self._root, action["path"]) for action in _actions(later, "remove")}
        missing = [action for action in added if action["path"] not in live and self._location(action) not in gone]
        if metadata := _actions(self._entries, "metaData"):
            return self._change_schema(table, metadata[0], _actions(later, "metaData")), []
        if removed:
            return self._rewrite(missing, [action for action in removed if action["path"] in live]), []
        superseded = self._restore_progress(records, later)
        new_rows = [action for action in missing if action["dataChange"] and _source(action)[:2] not in superseded]
        # The overwriting commit does not count: had it noticed the conflict, it would have come first.
        summaries = _actions((entry for commit in commits[1:] for entry in commit), "commitInfo")
        deletions = [summary for summary in summaries if summary.get("operation") == "DELETE"]
        return self._append(table, new_rows, deletions, is_retyped=bool(_actions(later, "metaData")))

    def _repeat_hidden(
        self, table: DeltaTable, entries: Sequence[Entry], commits: Sequence[Sequence[Entry]]
    ) -> list[Entry]:
        """Return the log entries that repair another engine's late commit, if the table ignores that commit.

        That happens if a checkpoint or a merge was written before the commit arrived. The entries repeat the commit if
        possible, or undo it if it has duplicated rows.
        """
        changes = [entry for entry in entries if entry.keys() & _REPEATABLE]
        if any(all(entry in commit for entry in changes) for commit in commits):  # by an earlier attempt
            return []
        later = [entry for commit in commits for entry in commit]
        added, removed = _paths(entries, "add"), _paths(entries, "remove") - _paths(entries, "add")
        live = live_paths(table, self._root, added | removed)
        known = live | _paths(later, "remove")
        metadata = _actions(entries, "metaData")
        is_altered = bool(_actions(later, "metaData"))
        lacks_metadata = metadata and not is_altered and not _has_metadata(table, metadata[0])
        if added <= known and not (removed & known) - _paths(later, "add") and not lacks_metadata:
            return []
        self.outcome = "the job has repeated that engine's commit, which arrived late"
        if removed <= live and not is_altered and not _actions(self._entries, "metaData"):
            return changes
        if metadata or any(
            action.get("dataChange") for action in (*_actions(entries, "add"), *_actions(entries, "remove"))
        ):
            self.is_change_lost |= not self._delete_again(table, entries)
        # If both its files and those of the later merge count, their rows are doubled.
        return _undo(entries, _paths(later, "remove")) if removed and added and added <= live else []

    def _delete_again(self, table: DeltaTable, entries: Sequence[Entry]) -> bool:
        """Schedule the DELETE in a commit's log entries to run again, by adding its condition to `deletions`.

        The condition is restricted to the messages that were received no later than the last one in the files that the
        commit removed. If that time is unknown, the commit's own time is the limit. Return False if the commit is not a
        DELETE, or if `logged_deletion` refuses its condition.
        """
        summary = next(iter(_actions(entries, "commitInfo")), {})
        if summary.get("operation") == "DELETE":
            with suppress(ConditionError):
                condition, until_ms = logged_deletion(summary, time.time(), table_schema(table))
                until = last_receipt(self._destination, map(self._location, _actions(entries, "remove")))
                until = until or datetime.fromtimestamp((until_ms or 0) / 1000, UTC)
                self.deletions.add(condition.until(until))
                return True
        return False

    def _change_schema(self, table: DeltaTable, metadata: dict[str, Any], later: list[dict[str, Any]]) -> list[Entry]:
        """Return the Delta log entries that repeat an overwritten schema change.

        The table's current files are rewritten with the wider column types where needed. Nothing is repeated if another
        schema change has followed, or if a value does not fit the schema.
        """
        if later:
            self.is_change_lost = metadata not in later
            return []
        schema = arrow_schema(Schema.from_json(metadata["schemaString"]))
        try:
            return [{"metaData": metadata}, *self._widening.entries(table, schema)]
        except ArchiveError:  # a new value does not fit
            self.is_change_lost = True
            return []

    def _rewrite(self, missing: list[dict[str, Any]], remaining: list[dict[str, Any]]) -> list[Entry]:
        """Return the Delta log entries that redo an overwritten commit which had replaced data files.

        Such a commit is a file merge, a backfill or a deletion. It is redone only if its input files are still in the
        table, or if a later commit has used its output files. Otherwise the result is empty.
        """
        is_used = len(missing) < len(_actions(self._entries, "add"))
        has_inputs = len(remaining) == len(_actions(self._entries, "remove"))
        if (is_used or has_inputs) and all(
            self._destination.storage.exists(self._location(action)) for action in missing
        ):
            changes = [] if is_used else [{"cdc": action} for action in _actions(self._entries, "cdc")]
            return [*({"add": action} for action in missing), *({"remove": action} for action in remaining), *changes]
        if not self.condition:
            self.is_change_lost = any(action["dataChange"] for action in _actions(self._entries, "remove"))
            self.outcome = "that merge is left to the next one"
        return []

    def _restore_progress(self, records: Records, later: Sequence[Entry]) -> set[tuple[str, str]]:
        """Put back the records of how far each queue is archived, as the overwritten commit had written them.

        A queue is skipped if another run of the job has since archived the same batch again. Return the skipped queues
        as (queue, Store) pairs.
        """
        superseded = set()
        for transaction in _actions(self._entries, "txn"):
            if (queue := recorded_queue(transaction["appId"])) is None:
                continue
            following = [
                self._record(queue, txn) for txn in _actions(later, "txn") if txn["appId"] == transaction["appId"]
            ]
            record = records[queue]
            for store, lost in self._record(queue, transaction).items():
                rivals = (newer[store] for newer in following if store in newer and newer[store].batch == lost.batch)
                if any(rival.committed_at != lost.committed_at for rival in rivals):
                    superseded.add((queue, store))
                elif _is_ahead(lost, record.get(store), record.values()):
                    record[store] = lost
        return superseded

    def _append(
        self, table: DeltaTable, files: list[dict[str, Any]], deletions: list[dict[str, Any]], *, is_retyped: bool
    ) -> tuple[list[Entry], list[LostRows]]:
        entries: list[Entry] = []
        lost: Counter[tuple[str, str, str]] = Counter()
        for file in files:
            try:
                if deletions or is_retyped:
                    logged = [logged_deletion(info, 0, table_schema(table)) for info in deletions]
                    entries += self._copy(table, file, [deletion.condition.sql for deletion in logged])
                    continue
                if self._destination.storage.exists(self._location(file)):
                    entries.append({"add": file})
                    continue
            except ConditionError, ArchiveError, FileNotFoundError:
                pass
            log.warning("the rows of %s cannot be added to the table again", self._location(file))
            lost[_source(file)] += json.loads(file["stats"])["numRecords"]
        return entries, [LostRows(*source, count, ()) for source, count in lost.items()]

    def _copy(self, table: DeltaTable, action: dict[str, Any], conditions: Sequence[str]) -> list[Entry]:
        """Copy a data file of an overwritten commit, and return the Delta log entries that add the copy.

        The copy has the table's current column types. It omits the rows that match `conditions`, which come from DELETE
        statements that ran while the file was missing from the table.
        """
        destination, schema = self._destination, table_schema(table)
        queue = action["partitionValues"]["queue"]
        file = StoredFile(self._location(action), queue, date.fromisoformat(action["partitionValues"]["date"]))
        ((_, kept),) = kept_rows(destination.arrow_files(), schema, [file], conditions)
        written, _ = FilterTask(file, kept, schema, destination.table_target(queue))()
        copies = verify_files(destination.arrow_files(), written)
        entries = [
            add_entry(logged_path(self._root, copy), (queue, file.day), copy, schema, data_change=True)
            for copy in copies
        ]
        # This tells a second attempt that the file was dealt with.
        return [*entries, {"remove": _file_fields(action) | {"deletionTimestamp": action["modificationTime"]}}]

    def _record(self, queue: str, transaction: dict[str, Any]) -> dict[str, Progress]:
        try:
            return read_record(self._destination.storage, QueueLayout(self._root, queue), transaction["version"])
        except ArchiveError:  # a vacuum deletes only records that later ones have replaced
            return {}

    def _location(self, action: dict[str, Any]) -> Location:
        return logged_location(self._root, action["path"])


def _actions(entries: Iterable[Entry], kind: str) -> list[dict[str, Any]]:
    return [entry[kind] for entry in entries if entry.get(kind)]


def _paths(entries: Iterable[Entry], kind: str) -> set[str]:
    return {action["path"] for action in _actions(entries, kind)}


def _undo(entries: Sequence[Entry], replaced: set[str]) -> list[Entry]:
    """Return the Delta log entries that undo a commit.

    They remove the files that it added, and add back the files that it removed, except those in `replaced`.
    """
    now = int(time.time() * 1000)
    inputs = [action for action in _actions(entries, "remove") if action["path"] not in replaced]
    return [
        *({"add": _file_fields(action) | {"modificationTime": now}} for action in inputs),
        *({"remove": _file_fields(action) | {"deletionTimestamp": now}} for action in _actions(entries, "add")),
    ]


def _file_fields(action: dict[str, Any]) -> dict[str, Any]:
    return {**{key: action[key] for key in ("path", "partitionValues", "size")}, "dataChange": False}


def _has_metadata(table: DeltaTable, metadata: dict[str, Any]) -> bool:
    has_schema = table.schema() == Schema.from_json(metadata["schemaString"])
    return has_schema and table.metadata().configuration == metadata.get("configuration", {})


def _source(action: dict[str, Any]) -> tuple[str, str, str]:
    """Return the queue, Store and queue incarnation ID of the rows that a Delta `add` action adds."""
    first = json.loads(action["stats"]).get("minValues", {})
    return action["partitionValues"]["queue"], first.get("store", ""), first.get("incarnation", "")


def _is_ahead(lost: Progress, current: Progress | None, others: Iterable[Progress]) -> bool:
    if current is None:  # unless its Store has another name now
        return all(other.claim != lost.claim for other in others)
    return (lost.batch, len(lost.gaps)) > (current.batch, len(current.gaps))
