"""Deletes the expired versions from a Delta table's log. Their statistics and conditions quote deleted values.

- Every retained version must stay readable, so the log is cut at a checkpoint that none of them precedes.
- A checkpoint in several parts may be incomplete, so the log is not cut there. Each vacuum writes a whole one.
- After `DROP FEATURE`, protected checkpoints hide the versions that needed the feature. The log is cut only beyond all
  of them, and commits are deleted before checkpoints. deltalake's own cleanup does neither.
- A later checkpoint may share a sidecar file with an earlier one, and a checkpoint in progress has not named its own.
  So a sidecar is deleted only if it is a day old, and no remaining checkpoint names it.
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
from forebay_spark.archive.table import COMMIT_NAME, LOG
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import FileInfo, Storage

SIDECAR_SECONDS = timedelta(days=1).total_seconds()
_VERSIONED = re.compile(r"\d{20}\.(json|crc|checkpoint\..+|\d{20}\.compacted\.json)")
_WHOLE_CHECKPOINT = re.compile(r"\d{20}\.checkpoint\.(parquet|[0-9a-f-]{36}\.(json|parquet))")


def clean_log(storage: Storage, root: Location, table: DeltaTable, stopping: Callable[[], bool]) -> None:
    """Delete what the table's properties allow. Raises `OSError`."""
    if not cleans_log(table):
        return
    listed = storage.files(root / LOG)
    limit = time.time() - log_retention(table).total_seconds()
    files = [file for file in listed if file.location.parent == root / LOG and _VERSIONED.fullmatch(file.location.name)]
    first = _first_kept_version(files, limit, table.version())
    if first < protected_version(table):
        return
    expired = [file.location for file in files if _version(file.location) < first]
    checkpoints = [file.location for file in files if _version(file.location) >= first and _is_whole(file.location)]
    old = (file.location for file in listed if file.modified < min(limit, time.time() - SIDECAR_SECONDS))
    sidecars = _unused_sidecars(storage, [file for file in old if file.parent == root / LOG / "_sidecars"], checkpoints)
    for file in (*sorted(expired, key=lambda file: ".checkpoint." in file.name), *sidecars):
        if stopping():
            return
        storage.delete(file)


def _first_kept_version(files: Sequence[FileInfo], limit: float, latest: int) -> int:
    recent = (file.location for file in files if file.modified >= limit and COMMIT_NAME.fullmatch(file.location.name))
    retained = min([latest, *map(_version, recent)])
    checkpoints = (_version(file.location) for file in files if _is_whole(file.location))
    return max((version for version in checkpoints if version <= retained), default=0)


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
