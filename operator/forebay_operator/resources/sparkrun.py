"""The name, arguments and Spark configuration of a Compaction run, for either engine."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from forebay.api.quantities import format_duration, format_size
from forebay.api.v1alpha1 import Compaction, Job, Outfeed, Spill
from forebay.api.v1alpha1.compaction import OUTFEED_DATA
from forebay_operator.body import Body
from forebay_operator.compactions import Trigger
from forebay_operator.compactions.run import DUE, GENERATION, TRIGGER, format_time
from forebay_operator.resources.names import CompactionNames
from forebay_operator.resources.ownership import owned
from forebay_operator.resources.purge import server
from forebay_operator.settings import Settings

ROLE = "compaction"
RUN = "forebay.dev/run"
"""The pod label that holds the run's name."""
MAIN_FILE = "local:///opt/forebay/jobs.py"
"""The jobs' entry point in the image."""
RESULT_FILE = "/dev/termination-log"
"""The file for a job's statistics, which Kubernetes copies into the pod's status."""
MEBIBYTE = 1024**2


@dataclass(frozen=True)
class SparkRun:
    """A run that is about to be created."""

    compaction: Compaction
    target: Spill | Outfeed
    services: Sequence[Mapping[str, str]]
    """The services that use the target, if it is a Spill: kind, name and uid of each."""
    trigger: Trigger
    due: datetime
    """The scheduled time, or the current time for an unscheduled run."""

    @property
    def name(self) -> str:
        """The object's name. Two runs of one generation in the same minute have the same name."""
        return CompactionNames.of(self.compaction).run(self.compaction.metadata.generation, self.due)

    @property
    def arguments(self) -> list[str]:
        """The job's command-line arguments."""
        return [self.compaction.spec.job.value, *_ARGUMENTS[self.compaction.spec.job](self), "--figures", RESULT_FILE]

    def configuration(self, needed: Mapping[str, str]) -> dict[str, str]:
        """Return the Spark configuration: the engine's `needed` settings, overridden by `spec.sparkConf`."""
        # A run reports through its statistics, not through the Spark UI.
        return {"spark.ui.enabled": "false", **needed, **self.compaction.spec.spark_conf}


def run_object(run: SparkRun, api_version: str, kind: str, spec: Body) -> Body:
    """Build a run's object. It must never change, or the Spark operator would restart the run."""
    body = owned(run.compaction, ROLE, api_version, kind, run.name, spec=spec)
    annotations = {
        DUE: format_time(run.due),
        TRIGGER: run.trigger.value,
        GENERATION: str(run.compaction.metadata.generation),
    }
    body["metadata"] |= {"annotations": annotations}
    return body


def run_image(run: SparkRun, settings: Settings) -> str:
    """Return the image for a run's pods."""
    return run.compaction.spec.image or (settings.spark.image.name if settings.spark.image else "")


def mebibytes(size: int) -> str:
    """Format bytes as a JVM memory size."""
    return f"{size // MEBIBYTE}m"


def _spill_arguments(run: SparkRun) -> Iterator[str]:
    assert isinstance(run.target, Spill)  # noqa: S101 guaranteed by validation
    yield from server(run.target)[0]
    for service in run.services:
        yield from ("--service", service["kind"].lower(), "--uid", service["uid"])
    limits = run.compaction.spec.limits
    if limits and limits.max_age is not None:
        yield from ("--max-age", format_duration(limits.max_age))
    if limits and limits.max_size is not None:
        yield from ("--max-bytes", format_size(limits.max_size))


def _outcomes_arguments(run: SparkRun) -> Iterator[str]:
    yield from ("--outcomes", f"{_data(run)}/outcomes", "--to", f"{run.compaction.spec.output}/outcomes")


def _report_arguments(run: SparkRun) -> Iterator[str]:
    output = run.compaction.spec.output
    yield from ("--outcomes", f"{output}/outcomes", "--to", f"{output}/{run.target.metadata.name}.html")


def _verify_arguments(run: SparkRun) -> Iterator[str]:
    yield from ("--data", _data(run))


def _data(run: SparkRun) -> str:
    """Return the Outfeed's data directory on its mounted volume."""
    metadata = run.target.metadata
    return f"{OUTFEED_DATA}/outfeed/{metadata.namespace}.{metadata.name}"


_ARGUMENTS = {
    Job.COMPACT_SPILL: _spill_arguments,
    Job.COMPACT_OUTCOMES: _outcomes_arguments,
    Job.FEED_REPORT: _report_arguments,
    Job.VERIFY_MESSAGES: _verify_arguments,
}
