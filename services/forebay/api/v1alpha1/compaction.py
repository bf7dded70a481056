"""The Compaction resource: a Spark job on a Spill or an Outfeed that runs on a schedule, at a size, or once."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.rules import AllowedWhen, DeterminedBy, Distinct, Rule
from forebay.api.v1alpha1.metadata import WORD, Metadata, Name, Resource
from forebay.api.v1alpha1.spill import GIBIBYTE
from forebay.api.v1alpha1.workload import PodOptions
from forebay.api.values import Duration, Flag, Integer, PrefixedStringMap, Size, Text

RunName = Annotated[
    str,
    Text(
        "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$",
        "lower-case letters, digits and '-', starting with a letter and ending with a letter or digit",
        max_length=40,
    ),
]
"""Prefix of run names: an RFC 1035 label, short enough for a suffix."""


def _field(value: str) -> str:
    """Return the regular expression for one cron field: a list of values, ranges and steps."""
    part = rf"(\*|{value}(-{value})?)(/[1-9][0-9]?)?"
    return f"{part}(,{part})*"


_FIELDS = (
    "[0-5]?[0-9]",
    "([01]?[0-9]|2[0-3])",
    "(0?[1-9]|[12][0-9]|3[01])",
    "(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))",
    "([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat))",
)
_SCHEDULE = f"^(@(hourly|daily|midnight|weekly|monthly|yearly|annually)|{' +'.join(map(_field, _FIELDS))})$"
Schedule = Annotated[
    str,
    Text(
        _SCHEDULE,
        "a cron schedule (minute, hour, day of month, month, day of week), e.g. 30 2 * * * or @daily",
        max_length=200,
    ),
]
Zone = Annotated[
    str, Text("^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+){0,2}$", "an IANA time zone, e.g. Europe/Berlin", max_length=64)
]
CoreRequest = Annotated[
    str, Text(r"^([1-9][0-9]{0,5}m|[1-9][0-9]{0,3}(\.[0-9]{1,3})?)$", "a CPU quantity, e.g. 100m or 1.5", max_length=8)
]
AbsolutePath = Annotated[str, Text("^(/[0-9A-Za-z._-]+)+$", "an absolute path, e.g. /mnt/reports")]

OUTFEED_DATA = "/var/lib/forebay"
"""Mount path of an Outfeed's volume."""
DENIED_KEYS = (
    "spark.master",
    "spark.app.name",
    "spark.kubernetes.namespace",
    "spark.kubernetes.container.image",
    "spark.kubernetes.driver.container.image",
    "spark.kubernetes.executor.container.image",
    "spark.kubernetes.driver.master",
    "spark.kubernetes.driver.pod.name",
    "spark.kubernetes.driver.podTemplateFile",
    "spark.kubernetes.executor.podTemplateFile",
    *(
        f"spark.kubernetes.authenticate.{part}{secret}"
        for part in ("", "driver.", "executor.")
        for secret in ("serviceAccountName", "oauthToken", "oauthTokenFile")
    ),
)
"""Spark configuration keys that Spark operators reject or that Forebay's operator sets itself."""


class Job(StrEnum):
    """The Spark job to run."""

    COMPACT_SPILL = "compact-spill"
    """Drop duplicate and over-limit entries of all services of a Spill."""
    COMPACT_OUTCOMES = "compact-outcomes"
    """Convert an Outfeed's outcome log to Parquet."""
    FEED_REPORT = "feed-report"
    """Render an HTML report with plots from that Parquet data."""
    VERIFY_MESSAGES = "verify-messages"
    """Verify the articles that an Outfeed stores on disk."""


class TargetKind(StrEnum):
    """Kind of resource that a job operates on."""

    SPILL = "Spill"
    OUTFEED = "Outfeed"


class Engine(StrEnum):
    """Kubernetes resource that runs a job."""

    SPARK_APPLICATION = "SparkApplication"
    """A SparkApplication, run by a Spark operator with separate executor pods."""
    JOB = "Job"
    """A Kubernetes Job that runs Spark in a single pod."""


class Concurrency(StrEnum):
    """Action taken when a run is due while another is active."""

    FORBID = "Forbid"
    """Skip the new run."""
    REPLACE = "Replace"
    """Cancel the active run."""


class TargetReference(Model):
    """Reference to a Spill or an Outfeed in the same namespace."""

    kind: TargetKind
    """Kind of the target."""
    name: Name
    """Name of the target."""


class Threshold(Model):
    """Backlog size that triggers a run."""

    size: Annotated[int, Size("1MB", "1TB")]
    """Size of one peer's spilled entries at which a run starts. An entry uses about 70 bytes."""
    gap: Annotated[timedelta, Duration("1m", "30d")] = timedelta(minutes=15)
    """Minimum time from the start of any run to a size-triggered run.

    This prevents continuous runs, since entries that are still needed stay however large they are.
    """


class SpillLimits(Model):
    """Limits that compaction enforces in addition to dropping duplicates."""

    max_age: Annotated[timedelta, Duration("1m", "365d")] | None = None
    """Maximum age of an entry, measured from the article's arrival. Older entries are dropped. Unlimited if omitted."""
    max_size: Annotated[int, Size("4KB", "1TB")] | None = None
    """Maximum size of one peer's entries. The oldest entries beyond it are dropped. Unlimited if omitted."""


class SparkDriver(Model):
    """Resources of the Spark driver pod."""

    cores: Annotated[int, Integer(1, 64, "cores")] = 1
    """Number of concurrent tasks when the driver runs them itself, as with `engine: Job`."""
    core_request: CoreRequest = "100m"
    """CPU request of the driver pod."""
    memory: Annotated[int, Size("512MiB", "1TiB")] = GIBIBYTE
    """Java heap size of the driver. The pod gets 40% more, and at least 384 MiB more, for Python."""


class SparkExecutor(Model):
    """Resources of the Spark executor pods."""

    instances: Annotated[int, Integer(1, 1000, "pods")] = 1
    """Number of executor pods."""
    cores: Annotated[int, Integer(1, 64, "cores")] = 1
    """Number of concurrent tasks per executor."""
    core_request: CoreRequest = "100m"
    """CPU request of each executor pod."""
    memory: Annotated[int, Size("512MiB", "1TiB")] = GIBIBYTE
    """Java heap size of each executor. The pod gets 40% more, and at least 384 MiB more, for Python."""


class ClaimVolume(Model):
    """A PersistentVolumeClaim mounted in the driver and executors."""

    claim: Name
    """Name of the PersistentVolumeClaim."""
    path: AbsolutePath
    """Mount path."""
    read_only: Flag = False
    """Whether the volume is mounted read-only."""


class RunHistory(Model):
    """Retention of finished runs and their pods."""

    succeeded: Annotated[int, Integer(0, 100, "runs")] = 3
    """Number of successful runs to retain."""
    failed: Annotated[int, Integer(0, 100, "runs")] = 3
    """Number of failed runs to retain."""
    keep: Annotated[timedelta, Duration("1h", "365d")] = timedelta(days=7)
    """Maximum time to retain a finished run."""


class CompactionSpec(Model):
    """Desired state of a Compaction."""

    rules: ClassVar[tuple[Rule, ...]] = (
        DeterminedBy(
            "targetRef.kind",
            "job",
            (
                ("compact-spill", "Spill"),
                ("compact-outcomes", "Outfeed"),
                ("feed-report", "Outfeed"),
                ("verify-messages", "Outfeed"),
            ),
        ),
        AllowedWhen("threshold", "job", ("compact-spill",)),
        AllowedWhen("limits", "job", ("compact-spill",)),
        Distinct("volumes", key="path"),
    )

    job: Job
    """Job to run: `compact-spill`, `compact-outcomes`, `feed-report` (reads the output of `compact-outcomes`) or
    `verify-messages`.
    """
    target_ref: TargetReference
    """Spill or Outfeed that the job operates on."""
    schedule: Schedule | None = None
    """Schedule in cron format.

    If omitted, runs are triggered by `threshold`. If both are omitted, the job runs once for each change of this spec.
    """
    time_zone: Zone = "Etc/UTC"
    """Time zone of the schedule."""
    suspend: Flag = False
    """Whether to stop starting new runs. An active run continues, and runs that become due meanwhile are skipped."""
    concurrency: Concurrency = Concurrency.FORBID
    """Action when a run is due while another is active.

    `Forbid` skips the new run; `Replace` cancels the active one.
    """
    threshold: Threshold | None = None
    """Backlog size that triggers a run, in addition to the schedule. Only for `compact-spill`."""
    limits: SpillLimits | None = None
    """Age and size limits to enforce. Only for `compact-spill`. If omitted, only duplicates are dropped."""
    output: AbsolutePath = f"{OUTFEED_DATA}/reports"
    """Directory for the Parquet files and the report of jobs on an Outfeed.

    The default is on the Outfeed's volume; it can also be on one of `volumes`.
    """
    volumes: Annotated[Items[ClaimVolume], Field(max_length=20)] = ()
    """Additional PersistentVolumeClaims to mount in the driver and executors.

    The Outfeed's volume is mounted at `/var/lib/forebay`.
    """
    engine: Engine = Engine.SPARK_APPLICATION
    """Resource that runs the job: `SparkApplication`, which requires a Spark operator, or `Job`, a single-pod
    Kubernetes Job.
    """
    image: Annotated[str, Text(WORD, "a container image name", max_length=512)] | None = None
    """Container image with Spark and Forebay's jobs. Defaults to the operator's setting."""
    spark_version: (
        Annotated[str, Text(r"^[0-9]+\.[0-9]+\.[0-9]+$", "a three-part version, e.g. 4.3.0", max_length=20)] | None
    ) = None
    """Spark version of the image. Defaults to the operator's setting."""
    driver: SparkDriver = SparkDriver()
    """Resources of the Spark driver pod. With `engine: Job`, this pod does all the work."""
    executor: SparkExecutor = SparkExecutor()
    """Resources of the Spark executor pods. Ignored with `engine: Job`."""
    pod: PodOptions | None = None
    """Metadata, placement and identity of the driver and executors. A job on an Outfeed takes `tolerations` and
    `securityContext` from the Outfeed's `spec.pod` unless they are set here."""
    spark_conf: Annotated[dict[str, str], PrefixedStringMap("spark.", DENIED_KEYS, 100, 4096)] = Field(
        default_factory=dict
    )
    """Additional Spark configuration properties."""
    retries: Annotated[int, Integer(0, 20, "retries")] = 2
    """Number of times a failed run is retried, with increasing delays."""
    deadline: Annotated[timedelta, Duration("1m", "7d")] = timedelta(hours=6)
    """Maximum duration of a run, including its retries."""
    history: RunHistory = RunHistory()
    """Retention of finished runs and their pods."""


class CompactionMetadata(Metadata):
    """Metadata of a Compaction, whose name is the prefix of its runs' names."""

    name: RunName
    """Name of the resource, unique within its kind and namespace."""


class Compaction(Resource):
    """A Spark job that compacts a Spill, or compacts, reports on or verifies the data of an Outfeed."""

    parents: ClassVar[dict[str, str]] = {"targetRef": ""}

    kind: Literal["Compaction"] = "Compaction"
    """Kind of the resource."""
    metadata: CompactionMetadata
    """Standard object metadata."""
    spec: CompactionSpec
    """Desired state of the resource."""
