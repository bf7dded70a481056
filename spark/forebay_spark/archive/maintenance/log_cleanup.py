"""Deletes expired versions from a Delta table's log.

This is part of erasing data, because old commits contain deleted values in their file statistics and DELETE conditions.
The log is always deleted up to a checkpoint, which is chosen as follows:

- Every state that the table had during the retention period should stay readable. The oldest such state was made by the
  last expired commit, so the checkpoint is at or before that commit.
- Erasing values on time takes priority. If that checkpoint would keep deleted values for more than one vacuum interval
  beyond the retention period, the oldest state is deleted too. For the same reason, the retention period is not rounded
  to midnight.
- Multi-part checkpoints are not used, because they may be incomplete. Each vacuum writes a single-file checkpoint.
- After `DROP FEATURE`, Delta protects the checkpoints that let readers skip the versions which needed that feature. The
  log is deleted only once all of those checkpoints can go, and commits are deleted before checkpoints. deltalake's own
  cleanup follows neither rule.

A checkpoint's sidecar file is deleted only if no remaining checkpoint refers to it, since checkpoints can share
sidecars. It is then deleted together with its expired checkpoint. A sidecar without any checkpoint may belong to one
that is still being written, so it is deleted only if it was at least a day old at the last midnight UTC.
"""

import json
import re
import time
from collections.abc import Callable, Sequence
from datetime import timedelta
from urllib.parse import unquote

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay_spark.archive.delta.properties import cleans_log, log_retention, protected_version
from forebay_spark.archive.table import COMMIT_NAME, LOG, read_entries
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import FileInfo, Storage

VACUUM_SECONDS = 3600.0
"""Minimum seconds between two vacuums of the Delta table while the archive job runs continuously."""
_DAY = timedelta(days=1).total_seconds()
_VERSIONED = re.compile(r"\d{20}\.(json|crc|checkpoint\..+|\d{20}\.compacted\.json)")
_STAGED = re.compile(r"\d{20}\.[0-9a-f-]{36}\.json")
_WHOLE_CHECKPOINT = re.compile(r"\d{20}\.checkpoint\.(parquet|[0-9a-f-]{36}\.(json|parquet))")


def clean_log(storage: Storage, root: Location, table: DeltaTable, stopping: Callable[[], bool]) -> None:
    """Delete the expired versions of the log, as far as the table's properties allow. Raises `OSError`."""
    if not cleans_log(table):
        return
    listed = storage.files(root / LOG)
    limit = time.time() - log_retention(table).total_seconds()
    files = [file for file in listed if file.location.parent == root / LOG and _VERSIONED.fullmatch(file.location.name)]
    first = _first_kept_version(storage, files, limit, table.version())
    if not first or first < protected_version(table):
        return
    expired = [file.location for file in listed if _is_expired(root / LOG, file.location, first)]
    sidecars = [file for file in listed if file.location.parent == root / LOG / "_sidecars"]
    checkpoints = [file.location for file in files if _version(file.location) >= first and _is_whole(file.location)]
    unused = _unused_sidecars(storage, _old_sidecars(storage, sidecars, expired), checkpoints)
    for file in (*sorted(expired, key=lambda file: ".checkpoint." in file.name), *unused):
        if stopping():
            return
        storage.delete(file)


def _first_kept_version(storage: Storage, files: Sequence[FileInfo], limit: float, latest: int) -> int:
    commits = {_version(file.location): file for file in files if COMMIT_NAME.fullmatch(file.location.name)}
    first_recent = min([latest + 1, *(version for version, file in commits.items() if file.modified >= limit)])
    checkpoints = {_version(file.location) for file in files if _is_whole(file.location)}
    first = max((version for version in checkpoints if version < first_recent), default=0)
    if first_recent > latest or first_recent not in checkpoints:
        return first
    kept = (file for version, file in commits.items() if first <= version < first_recent)
    overdue = (file.location for file in kept if file.modified < limit - VACUUM_SECONDS)
    return first_recent if any(_exposes_erased_values(storage, commit, first) for commit in overdue) else first


def _exposes_erased_values(storage: Storage, commit: Location, first: int) -> bool:
    """Return whether a commit file in the Delta log still reveals values of deleted rows.

    Such values can appear in the commit's SQL condition, or in the min/max statistics of the files that it removed.
    `first` is the oldest version that the log would keep.
    """
    for entry in read_entries(storage, commit, b"{"):
        parameters = (entry.get("commitInfo") or {}).get("operationParameters") or {}
        removal = entry.get("remove") or {}
        if parameters.get("predicate") not in (None, "[]"):
            return True
        if removal.get("dataChange") and (_version(commit) > first or removal.get("stats")):
            return True
    return False


def _is_expired(log: Location, file: Location, first: int) -> bool:
    if file.parent == log / "_staged_commits" and _STAGED.fullmatch(file.name):
        return _version(file) <= first
    if file.parent != log or not _VERSIONED.fullmatch(file.name):
        return False
    return _version(file) <= first if file.name.endswith(".compacted.json") else _version(file) < first


def _old_sidecars(storage: Storage, sidecars: Sequence[FileInfo], expired: Sequence[Location]) -> list[Location]:
    """Return the Delta checkpoint sidecar files that cannot belong to a checkpoint that is still being written.

    These are the files from before yesterday (UTC), and newer files that belong to an expired checkpoint.
    """
    yesterday = (time.time() // _DAY - 1) * _DAY
    recent = [file.location for file in sidecars if file.modified >= yesterday]
    doubtful = set(_unused_sidecars(storage, recent, list(filter(_is_whole, expired))))
    return [file.location for file in sidecars if file.location not in doubtful]


def _unused_sidecars(storage: Storage, sidecars: list[Location], checkpoints: Sequence[Location]) -> list[Location]:
    for checkpoint in checkpoints:
        if not sidecars:
            break
        used = {path.rpartition("/")[2] for path in _sidecar_paths(storage, checkpoint)}
        sidecars = [file for file in sidecars if file.name not in used]
    return sidecars


def _sidecar_paths(storage: Storage, checkpoint: Location) -> list[str]:
    data = storage.read(checkpoint)
    try:
        if checkpoint.name.endswith(".json"):
            entries = [json.loads(line) for line in data.splitlines() if b'"sidecar"' in line]
        else:
            entries = pq.ParquetFile(pa.BufferReader(data)).read(["sidecar"]).drop_null().to_pylist()
    except ValueError as error:
        raise OSError(f"cannot read {checkpoint}: {error}") from None
    return [unquote(entry["sidecar"]["path"]) for entry in entries if entry.get("sidecar")]


def _version(file: Location) -> int:
    return int(file.name.partition(".")[0])


def _is_whole(file: Location) -> bool:
    return bool(_WHOLE_CHECKPOINT.fullmatch(file.name))
