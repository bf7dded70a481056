"""Decides how to repeat a commit that another engine has overwritten, so that no row is doubled or undeleted."""

import json
import logging
from collections import Counter
from collections.abc import Iterable, Sequence
from datetime import date
from typing import Any

from deltalake import DeltaTable

from forebay_spark.archive.conditions import ConditionError, logged_deletion
from forebay_spark.archive.delta_actions import Entry, add_entry, logged_path
from forebay_spark.archive.delta_records import Records, read_record, recorded_queue
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import verify_files
from forebay_spark.archive.lost_rows import LostRows
from forebay_spark.archive.progress import ArchiveError, Progress, QueueLayout
from forebay_spark.archive.row_filter import FilterTask, StoredFile, kept_rows
from forebay_spark.archive.table import commit_file, live_paths, logged_location, read_entries, table_schema
from forebay_spark.runtime.locations import Location

log = logging.getLogger(__name__)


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

    def repeat(self, table: DeltaTable, records: Records) -> tuple[list[Entry], list[LostRows]]:
        """Update the records, and return the entries to commit and the messages that cannot be added again."""
        storage = self._destination.storage
        commits = [
            read_entries(storage, commit_file(self._root, version), b"{")
            for version in range(self._version, table.version() + 1)
        ]
        later = [entry for commit in commits for entry in commit]
        added, removed = _actions(self._entries, "add"), _actions(self._entries, "remove")
        live = live_paths(table, self._root, [each["path"] for each in (*added, *removed)])
        # A job that had not noticed the loss may have merged these files, or deleted rows from them.
        gone = {logged_location(self._root, each["path"]) for each in _actions(later, "remove")}
        missing = [each for each in added if each["path"] not in live and self._location(each) not in gone]
        self.outcome = "the job has repeated its commit"
        if added and not missing:
            self.outcome = "a checkpoint may have kept the job's commit, so check that the engine's own has its effect"
        if metadata := _actions(self._entries, "metaData"):
            if removed or _actions(later, "metaData"):
                self.outcome = "that change of the schema is lost, so run the job that made it again"
                return [], []
            return [{"metaData": metadata[0]}], []
        if removed:
            return self._rewrite(missing, [each for each in removed if each["path"] in live]), []
        superseded = self._restore_progress(records, later)
        new_rows = [each for each in missing if each["dataChange"] and _source(each)[:2] not in superseded]
        # The overwriting commit does not count: had it noticed the conflict, it would have come first.
        summaries = _actions((entry for commit in commits[1:] for entry in commit), "commitInfo")
        deletions = [each for each in summaries if each.get("operation") == "DELETE"]
        return self._append(table, new_rows, deletions, is_retyped=bool(_actions(later, "metaData")))

    def _rewrite(self, missing: list[dict[str, Any]], remaining: list[dict[str, Any]]) -> list[Entry]:
        """Repeat a merge, a backfill or a deletion if its inputs are unchanged, or if its results were used."""
        is_used = len(missing) < len(_actions(self._entries, "add"))
        has_inputs = len(remaining) == len(_actions(self._entries, "remove"))
        if (is_used or has_inputs) and all(self._destination.storage.exists(self._location(each)) for each in missing):
            changes = [] if is_used else [{"cdc": each} for each in _actions(self._entries, "cdc")]
            return [*({"add": each} for each in missing), *({"remove": each} for each in remaining), *changes]
        if any(each["dataChange"] for each in _actions(self._entries, "remove")):
            self.outcome = f"that {'call of delete_rows' if self.condition else 'backfill'} is undone, so run it again"
        else:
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
        partition = action["partitionValues"]
        file = StoredFile(self._location(action), partition["queue"], date.fromisoformat(partition["date"]))
        ((_, kept),) = kept_rows(destination, schema, [file], conditions)
        written, _ = FilterTask(file, kept, schema, destination.table_target(file.queue))()
        copies = verify_files(destination.arrow_files(), written)
        entries = [
            add_entry(logged_path(self._root, each), file.queue, each, schema, data_change=True) for each in copies
        ]
        # This tells a second attempt that the file was dealt with.
        marker = {key: action[key] for key in ("path", "partitionValues", "size")}
        return [*entries, {"remove": {**marker, "dataChange": False, "deletionTimestamp": action["modificationTime"]}}]

    def _record(self, queue: str, transaction: dict[str, Any]) -> dict[str, Progress]:
        try:
            return read_record(self._destination.storage, QueueLayout(self._root, queue), transaction["version"])
        except ArchiveError:  # a vacuum deletes only records that later ones have replaced
            return {}

    def _location(self, action: dict[str, Any]) -> Location:
        return logged_location(self._root, action["path"])


def _actions(entries: Iterable[Entry], kind: str) -> list[dict[str, Any]]:
    return [entry[kind] for entry in entries if entry.get(kind)]


def _source(action: dict[str, Any]) -> tuple[str, str, str]:
    """Return the queue, the Store and the incarnation of a batch's file."""
    first = json.loads(action["stats"]).get("minValues", {})
    return action["partitionValues"]["queue"], first.get("store", ""), first.get("incarnation", "")


def _is_ahead(lost: Progress, current: Progress | None, others: Iterable[Progress]) -> bool:
    if current is None:  # unless its Store has another name now
        return all(other.claim != lost.claim for other in others)
    return (lost.batch, len(lost.gaps)) > (current.batch, len(current.gaps))
