"""Builds the arguments, restart delays and metrics of archive jobs, for both the operator and `forebay up`."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

from forebay.api.jobs.spark_options import INLINE_PREFIX, JOB_OPTIONS, Kind
from forebay.api.quantities import format_duration, format_size
from forebay.api.v1alpha1.compaction import CompactionSpec, ProtobufBodies, TableFormat
from forebay.api.v1alpha1.status import ArchiveProgress

if TYPE_CHECKING:
    from prometheus_client.core import Metric

FIRST_RESTART_DELAY, MAX_RESTART_DELAY = timedelta(seconds=10), timedelta(minutes=5)
STEADY_UPTIME = timedelta(minutes=10)
"""Time for which an archive job must run before its restart back-off is reset."""


def restart_delay(failures: int) -> timedelta:
    """Return the back-off before an archive job is restarted.

    `failures` is the number of consecutive runs that were shorter than `STEADY_UPTIME`.
    """
    return min(FIRST_RESTART_DELAY * (1 << min(max(failures - 1, 0), 10)), MAX_RESTART_DELAY)


def store_arguments(spec: CompactionSpec, addresses: Mapping[str, str]) -> list[str]:
    """Return an archive job's `--store` options.

    `addresses` has each Store's address by name. The form `NAME=ADDRESS` is used only for continuous archives and those
    whose spec requires Delta. The others may have a table too, whose rows and records name their Store `default`.
    """
    is_named = spec.is_continuous or (spec.archive is not None and spec.archive.table_format is TableFormat.DELTA)
    values = (f"{name}={addresses[name]}" if is_named else addresses[name] for name in spec.archived_queues)
    return [word for value in values for word in ("--store", value)]


def archive_arguments(spec: CompactionSpec) -> list[str]:
    """Convert a Compaction's `spec.archive` to the command-line options of the archive job.

    An unset field adds no option, so that the job's default applies.
    """
    archive = spec.archive
    if archive is None:
        return []
    arguments = [
        f"--queue={store}/{queue}" if archive.additional_stores else f"--queue={queue}"
        for store, queues in spec.archived_queues.items()
        for queue in queues
    ]
    for option in JOB_OPTIONS["archive"]:
        value = _field(archive, option.field)
        if option.kind is Kind.FLAG:
            arguments += [option.flag] if value else []
        elif value is not None:
            arguments.append(f"{option.flag}={_FORMATS.get(option.kind, str)(value)}")
    return arguments


def _field(value: Any, path: str) -> Any:
    for name in path.split("."):
        value = getattr(value, name) if name and value is not None else None
    return value


def _inline(descriptor_set: str) -> str:
    return INLINE_PREFIX + "".join(descriptor_set.split())


def protobuf_options(bodies: ProtobufBodies | None) -> dict[str, str]:
    """Return the command-line options that tell a Spark job the protobuf type of the message bodies."""
    if bodies is None:
        return {}
    options = {"--descriptor-set": _inline(bodies.descriptor_set), "--message": bodies.message}
    if bodies.message_depth:
        options["--message-depth"] = str(bodies.message_depth)
    return options


def one_line(schema: str | None) -> str | None:
    """Join the lines of a table schema, so that it can be passed as a command-line argument."""
    return schema and " ".join(filter(None, map(str.strip, schema.split("\n"))))


_FORMATS: dict[Kind, Callable[[Any], object]] = {
    Kind.SIZE: format_size,
    Kind.DURATION: format_duration,
    Kind.COLUMNS: one_line,
    Kind.DESCRIPTOR_SET: _inline,
}


def archive_metrics[LabelValues: tuple[str, ...]](
    prefix: str, labels: Sequence[str], archives: Mapping[LabelValues, ArchiveProgress]
) -> Iterator[Metric]:
    """Yield the Prometheus metrics of archive jobs.

    `archives` maps each job's label values, in the order of `labels`, to its progress.
    """
    from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

    by_queue = (*labels, "store", "queue")
    lag = GaugeMetricFamily(f"{prefix}_lag_messages", "Messages waiting to be archived.", labels=by_queue)
    commit = GaugeMetricFamily(
        f"{prefix}_last_commit_timestamp_seconds", "Time at which rows of a queue were last committed.", labels=by_queue
    )
    rows = CounterMetricFamily(f"{prefix}_rows", "Rows archived since the job started.", labels=labels)
    errors = CounterMetricFamily(f"{prefix}_body_errors", "Rows whose body does not fit the schema.", labels=labels)
    rejected = CounterMetricFamily(
        f"{prefix}_rejected_rows", "Rows that a constraint keeps out of the table.", labels=labels
    )
    misfits = GaugeMetricFamily(
        f"{prefix}_misfit_ratio", "Share of a queue's latest rows that do not fit the schema.", labels=by_queue
    )
    gaps = GaugeMetricFamily(f"{prefix}_gaps", "Gaps in the archive that are not cleared.", labels=by_queue)
    missing = GaugeMetricFamily(f"{prefix}_missing_messages", "Messages in those gaps.", labels=by_queue)
    for key, progress in archives.items():
        rows.add_metric(key, progress.figures.get("rows", 0))
        errors.add_metric(key, progress.figures.get("bodyErrors", 0))
        rejected.add_metric(key, progress.figures.get("rowsRejected", 0))
        for queue in progress.queues:
            series = (*key, queue.store, queue.queue)
            misfits.add_metric(series, (queue.misfit_percent or 0) / 100)
            gaps.add_metric(series, queue.gaps or 0)
            missing.add_metric(series, queue.missing_messages or 0)
            if queue.lag is not None:
                lag.add_metric(series, queue.lag)
            if queue.last_commit:
                commit.add_metric(series, datetime.fromisoformat(queue.last_commit).timestamp())
    yield from (lag, commit, rows, errors, rejected, misfits, gaps, missing)
