"""The storage, gRPC methods and memory that a Compaction's job uses."""

import posixpath
from pathlib import PurePosixPath

from forebay.api.v1alpha1 import CompactionSpec, Job, TargetKind
from forebay.common.bucket_uris import is_in_bucket
from forebay.common.sizes import GIBIBYTE, MEBIBYTE

_STORE, _OUTCOME_LOG = "forebay.store.v1.StoreService", "forebay.outfeed.v1.OutcomeLogService"
_METHODS = {
    Job.ARCHIVE: (_STORE, ("ClaimQueue", "GetPositions", "ReadRange", "CommitPositions", "ReleaseQueue")),
    Job.REPLAY: (_STORE, ("Publish",)),
    Job.COMPACT_OUTCOMES: (_OUTCOME_LOG, ("ListOutcomeFiles", "ReadOutcomeFile", "ReleaseOutcomeFiles")),
}
LOCAL = "/var/data"
"""Spark's shuffle directory. Spark uses volumes whose names start with `spark-local-dir-` for it."""
SCRATCH = (("tmp", "/tmp"), ("spark-local-dir-1", LOCAL))  # noqa: S108 private to the pod
"""Writable emptyDir volumes, as name and mount path."""
_EPHEMERAL = (*(path for _, path in SCRATCH), "/dev/shm")  # noqa: S108 only compared
"""The directories that a run can write without a volume."""


def min_overhead(spec: CompactionSpec) -> int | None:
    """Return the minimum bytes that a Spark pod needs outside the Java heap, or None for Spark's default.

    A job that calls a Forebay service, and a backfill job, need more than the default. They start additional Python
    processes, each of which loads Arrow and gRPC.
    """
    return GIBIBYTE if called_methods(spec) or spec.job is Job.BACKFILL else None


def overhead_of(heap: int, minimum: int) -> int:
    """Return Spark's memory overhead for a PySpark pod, in bytes.

    It is 40% of the Java heap, but at least `minimum`.
    """
    return max(minimum, heap * 2 // 5 // MEBIBYTE * MEBIBYTE)


def uses_bucket(spec: CompactionSpec) -> bool:
    """Return whether the job reads or writes a bucket."""
    has_location = spec.job not in (Job.COMPACT_SPILL, Job.VERIFY_MESSAGES)
    return has_location and is_in_bucket(spec.location)


def mounts_outfeed(spec: CompactionSpec) -> bool:
    """Return whether the job mounts an Outfeed's volume, which ties its pods to the Outfeed's node."""
    return spec.target_ref.kind is TargetKind.OUTFEED and not uses_bucket(spec)


def called_methods(spec: CompactionSpec) -> list[str]:
    """Return the full names of the gRPC methods that a Compaction's job calls on its target service."""
    if spec.job not in _METHODS or mounts_outfeed(spec):
        return []
    service, methods = _METHODS[spec.job]
    return [f"{service}/{method}" for method in methods]


def location_problem(spec: CompactionSpec) -> str:
    """Return why a job cannot use the configured location for its Parquet files, or an empty string.

    For example, a pod's own disk is refused. The job removes messages from the queue or log after it has written them,
    so they would be lost when the pod is deleted.
    """
    field = "spec.replay.input" if spec.replay else "spec.output"
    uri = spec.location
    path = PurePosixPath(posixpath.normpath(uri.removeprefix("file://")))
    # Outcomes may also go to the Outfeed's volume, or to one that sparkConf mounts.
    loses_outcomes = spec.job is Job.COMPACT_OUTCOMES and any(map(path.is_relative_to, _EPHEMERAL))
    if uses_bucket(spec) or not (spec.target_ref.kind is TargetKind.STORE or loses_outcomes):
        return ""
    mounts = [volume for volume in spec.volumes if path.is_relative_to(volume.path)]
    if not mounts:
        return f"{field} {uri} is not on a volume: use object storage, or mount a claim there with spec.volumes"
    writes_archive = spec.job in (Job.ARCHIVE, Job.CONVERT_ARCHIVE, Job.BACKFILL)
    if writes_archive and max(mounts, key=lambda volume: len(volume.path)).read_only:
        return f"{field} {uri} is on a read-only volume: remove readOnly from its entry in spec.volumes"
    return ""
