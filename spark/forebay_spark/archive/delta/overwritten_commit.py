"""Decides how to repeat a commit that another engine has overwritten, so that no row is doubled or undeleted.

The job's own commit:

- A batch adds its files again and advances its progress, because its queue no longer has the messages. It is dropped
  if another run has written the same batch since, which would double its rows.
- If a DELETE or a schema change has followed, the batch's files are copied, without the rows that the DELETE would
  have found and with the present types. They become a gap if that condition is not exact, or if a file is gone.
- A merge, backfill or deletion is repeated if its inputs are still in the table, or if a later commit has used its
  results. Otherwise its files would undo the other engine's change: a merge is dropped, and a backfill is lost.
- A deletion also runs again, because the other engine may have moved its rows to new files.
- A schema change is repeated, with the files that the table has now. It is lost if another one has followed, which it
  would undo, or if a new value does not fit.

The other engine's commit, if a checkpoint or a merge was written before it arrived and ignores it:

- It is repeated as it is if its inputs are still in the table, and the schema has not changed.
- Otherwise a DELETE with an exact condition runs again, on the messages up to its time. Any other change is lost.
- If both its new files and those of the later merge are in the table, it is undone, because their rows are doubled.

A lost change is recorded as a gap.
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

from forebay_spark.archive.conditions.evaluation import ConditionError, check_condition, logged_deletion
from forebay_spark.archive.conditions.syntax import tokenize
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
from forebay_spark.runtime.locations import Location

log = logging.getLogger(__name__)

_REPEATABLE = {"add", "remove", "cdc", "metaData", "protocol", "txn", "domainMetadata"}


class OverwrittenCommit:
    """The entries of a lost commit. Methods raise `ForebayError` and `OSError`."""

    def __init__(self, destination: Destination, version: int, entries: Sequence[Entry]) -> None:
        self._destination = destination
        self._root = destination.root
        self._version = version
        self._entries = entries
        summary = next(iter(_actions(entries, "commitInfo")), {})
        self.condition: str = summary.get("operationParameters", {}).get("predicate", "")
        """That of a deletion."""
        self.outcome = ""
        """What `repeat` has decided, for the log."""
        self.deletions: set[str] = set()
        """The conditions of the rows to delete after its commit, wherever they are now."""
        self.is_change_lost = False
        """Whether a change other than a batch cannot be repeated."""
        self._widening = Widening(destination)

    def repeat(self, table: DeltaTable, records: Records) -> tuple[list[Entry], list[LostRows]]:
        """Update the records, and return the entries to commit and the messages that cannot be added again."""
        storage = self._destination.storage
        commits = [
            read_entries(storage, commit_file(self._root, version), b"{")
            for version in range(self._version, table.version() + 1)
        ]
        self.outcome = "the job has repeated its commit"
        self.is_change_lost = False
        entries, lost = self._repeat_own(table, records, commits)
        if self.condition:
            self._delete_again(table, self._entries)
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
        live = live_paths(table, self._root, [each["path"] for each in (*added, *removed)])
        # A job that had not noticed the loss may have merged these files, or deleted rows from them.
        gone = {logged_location(self._root, each["path"]) for each in _actions(later, "remove")}
        missing = [each for each in added if each["path"] not in live and self._location(each) not in gone]
        if metadata := _actions(self._entries, "metaData"):
            return self._change_schema(table, metadata[0], _actions(later, "metaData")), []
        if removed:
            return self._rewrite(missing, [each for each in removed if each["path"] in live]), []
        superseded = self._restore_progress(records, later)
        new_rows = [each for each in missing if each["dataChange"] and _source(each)[:2] not in superseded]
        # The overwriting commit does not count: had it noticed the conflict, it would have come first.
        summaries = _actions((entry for commit in commits[1:] for entry in commit), "commitInfo")
        deletions = [each for each in summaries if each.get("operation") == "DELETE"]
        return self._append(table, new_rows, deletions, is_retyped=bool(_actions(later, "metaData")))

    def _repeat_hidden(
        self, table: DeltaTable, entries: Sequence[Entry], commits: Sequence[Sequence[Entry]]
    ) -> list[Entry]:
        """Repeat the other engine's commit if a checkpoint or a merge was written before it arrived, and ignores it."""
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
            each.get("dataChange") for each in (*_actions(entries, "add"), *_actions(entries, "remove"))
        ):
            self.is_change_lost |= not self._delete_again(table, entries)
        # If both its files and those of the later merge count, their rows are doubled.
        return _undo(entries, _paths(later, "remove")) if removed and added and added <= live else []

    def _delete_again(self, table: DeltaTable, entries: Sequence[Entry]) -> bool:
        """Note a commit's deletion, without the messages that came later. Return False unless it states one exactly."""
        summary = next(iter(_actions(entries, "commitInfo")), {})
        if summary.get("operation") == "DELETE":
            with suppress(ConditionError):
                condition, until_ms = logged_deletion(summary, time.time())
                check_condition(table_schema(table), condition)
                until = last_receipt(self._destination, map(self._location, _actions(entries, "remove")))
                until = until or datetime.fromtimestamp((until_ms or 0) / 1000, UTC)
                expression = "".join(tokenize(condition))  # without comments and a final semicolon
                self.deletions.add(f"({expression}) AND (timestamp IS NULL OR timestamp <= '{until.isoformat()}')")
                return True
        return False

    def _change_schema(self, table: DeltaTable, metadata: dict[str, Any], later: list[dict[str, Any]]) -> list[Entry]:
        """Repeat a change of the schema, and widen the files that the table has now, unless another has followed."""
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
        """Repeat a merge, a backfill or a deletion if its inputs are unchanged, or if its results were used."""
        is_used = len(missing) < len(_actions(self._entries, "add"))
        has_inputs = len(remaining) == len(_actions(self._entries, "remove"))
        if (is_used or has_inputs) and all(self._destination.storage.exists(self._location(each)) for each in missing):
            changes = [] if is_used else [{"cdc": each} for each in _actions(self._entries, "cdc")]
            return [*({"add": each} for each in missing), *({"remove": each} for each in remaining), *changes]
        if not self.condition:
            self.is_change_lost = any(each["dataChange"] for each in _actions(self._entries, "remove"))
            self.outcome = "that merge is left to the next one"
        return []

    def _restore_progress(self, records: Records, later: Sequence[Entry]) -> set[tuple[str, str]]:
        """Advance the records again. Return each queue and Store whose batch another run has written anew."""
        superseded = set()
        for transaction in _actions(self._entries, "txn"):
            if (queue := recorded_queue(transaction["appId"])) is None:
                continue
            following = [
                self._record(queue, each) for each in _actions(later, "txn") if each["appId"] == transaction["appId"]
            ]
            record = records[queue]
            for store, lost in self._record(queue, transaction).items():
                rivals = (each[store] for each in following if store in each and each[store].batch == lost.batch)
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
                    entries += self._copy(table, file, [logged_deletion(each, 0).condition for each in deletions])
                    continue
                if self._destination.storage.exists(self._location(file)):
                    entries.append({"add": file})
                    continue
            except (ConditionError, ArchiveError, FileNotFoundError):
                pass
            log.warning("the rows of %s cannot be added to the table again", self._location(file))
            lost[_source(file)] += json.loads(file["stats"])["numRecords"]
        return entries, [LostRows(*source, count, ()) for source, count in lost.items()]

    def _copy(self, table: DeltaTable, action: dict[str, Any], conditions: Sequence[str]) -> list[Entry]:
        """Copy a file with the table's present types, and without the rows that later deletions would have found."""
        destination, schema = self._destination, table_schema(table)
        queue = action["partitionValues"]["queue"]
        file = StoredFile(self._location(action), queue, date.fromisoformat(action["partitionValues"]["date"]))
        ((_, kept),) = kept_rows(destination.arrow_files(), schema, [file], conditions)
        written, _ = FilterTask(file, kept, schema, destination.table_target(queue))()
        copies = verify_files(destination.arrow_files(), written)
        entries = [
            add_entry(logged_path(self._root, each), (queue, file.day), each, schema, data_change=True)
            for each in copies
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
    """Exchange the files of a commit for its inputs again, except for those that were replaced since."""
    now = int(time.time() * 1000)
    inputs = [each for each in _actions(entries, "remove") if each["path"] not in replaced]
    return [
        *({"add": _file_fields(each) | {"modificationTime": now}} for each in inputs),
        *({"remove": _file_fields(each) | {"deletionTimestamp": now}} for each in _actions(entries, "add")),
    ]


def _file_fields(action: dict[str, Any]) -> dict[str, Any]:
    return {**{key: action[key] for key in ("path", "partitionValues", "size")}, "dataChange": False}


def _has_metadata(table: DeltaTable, metadata: dict[str, Any]) -> bool:
    has_schema = table.schema() == Schema.from_json(metadata["schemaString"])
    return has_schema and table.metadata().configuration == metadata.get("configuration", {})


def _source(action: dict[str, Any]) -> tuple[str, str, str]:
    """Return the queue, the Store and the incarnation of a batch's file."""
    first = json.loads(action["stats"]).get("minValues", {})
    return action["partitionValues"]["queue"], first.get("store", ""), first.get("incarnation", "")


def _is_ahead(lost: Progress, current: Progress | None, others: Iterable[Progress]) -> bool:
    if current is None:  # unless its Store has another name now
        return all(other.claim != lost.claim for other in others)
    return (lost.batch, len(lost.gaps)) > (current.batch, len(current.gaps))
