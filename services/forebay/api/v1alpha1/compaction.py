"""The Compaction resource: a Spark job on a Spill, an Outfeed or a Store, its triggers and its resources."""

from collections.abc import Iterator
from datetime import date, timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Literal, Self

from pydantic import Field, model_validator
from pydantic_core import PydanticCustomError

from forebay.api.jobs.message_type import MAX_INLINE_LENGTH, load_message_type
from forebay.api.jobs.table_schema import (
    MAX_MESSAGE_DEPTH,
    MAX_SCHEMA_LENGTH,
    MIN_MESSAGE_DEPTH,
    check_event_time,
    parse_schema,
)
from forebay.api.model import NO_CRD_DEFAULT, Items, Model, default_of
from forebay.api.rules import (
    AllowedWhen,
    ClusterRule,
    ConflictsWith,
    DeterminedBy,
    Distinct,
    ExactlyOne,
    Problem,
    RequiredWhen,
    Rule,
    Transition,
    error_context,
)
from forebay.api.v1alpha1.metadata import WORD, Metadata, Name, NamespaceName, Reference, Resource
from forebay.api.v1alpha1.object_storage import ObjectStorage as ObjectStorage
from forebay.api.v1alpha1.storequeue import Address, QueueReference
from forebay.api.v1alpha1.workload import PodOptions
from forebay.api.values import Duration, Flag, Integer, PlainText, PrefixedStringMap, Size, Text, ZoneName
from forebay.common.bucket_uris import BUCKET, is_azure_or_google
from forebay.common.sizes import GIBIBYTE

RunName = Annotated[
    str,
    Text(
        "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$",
        "lower-case letters, digits and '-', starting with a letter and ending with a letter or digit",
        max_length=40,
    ),
]
"""The name of a Compaction: an RFC 1035 label of at most 40 characters.

The limit leaves room for the suffix that is added to name each run.
"""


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
    str, ZoneName("^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+){0,2}$", "an IANA time zone, e.g. Europe/Berlin", max_length=64)
]
CoreRequest = Annotated[
    str, Text(r"^([1-9][0-9]{0,5}m|[1-9][0-9]{0,3}(\.[0-9]{1,3})?)$", "a CPU quantity, e.g. 100m or 1.5", max_length=8)
]
AbsolutePath = Annotated[str, Text("^(/[0-9A-Za-z._-]+)+$", "an absolute path, e.g. /mnt/reports")]
Uri = Annotated[
    str,
    Text(
        f"^({BUCKET}(/[0-9A-Za-z._=-]+)*|(file://)?(/[0-9A-Za-z._=-]+)+)$",
        "an absolute path or a file://, s3://, abfss:// or gs:// URI without a trailing slash, e.g. s3://lake/events",
    ),
]
Moment = Annotated[
    str,
    Text(
        r"^[0-9]{4}-[0-9]{2}-[0-9]{2}(T[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{1,6})?(Z|[+-][0-9]{2}:[0-9]{2}))?$",
        "a date in UTC or an RFC 3339 time, e.g. 2026-11-28 or 2026-11-28T09:30:00Z",
        max_length=32,
    ),
]
Day = Annotated[str, Text("^[0-9]{4}-[0-9]{2}-[0-9]{2}$", "a date, e.g. 2026-11-28", max_length=10)]
MAX_QUEUES = 100
MAX_ADDITIONAL_STORES, MAX_ADDITIONAL_QUEUES = 31, 20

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
    """Compress the backlogs that services keep in a Spill (Redis server)."""
    COMPACT_OUTCOMES = "compact-outcomes"
    """Convert an Outfeed's outcome log to Parquet."""
    FEED_REPORT = "feed-report"
    """Render an HTML report with plots from the Parquet files that `compact-outcomes` wrote."""
    VERIFY_MESSAGES = "verify-messages"
    """Verify the articles that an Outfeed stores on disk."""
    ARCHIVE = "archive"
    """Move the messages of a Store's queues to a Delta Lake table or to Parquet."""
    REPLAY = "replay"
    """Publish archived messages to a Store."""
    CONVERT_ARCHIVE = "convert-archive"
    """Convert a Store's Parquet archive to a Delta Lake table, in place."""
    BACKFILL = "backfill"
    """Parse the message bodies of rows that are already archived, to fill their typed columns."""


class TargetKind(StrEnum):
    """Kind of resource that a job operates on."""

    SPILL = "Spill"
    OUTFEED = "Outfeed"
    STORE = "Store"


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


class TableFormat(StrEnum):
    """Format of an archive."""

    PARQUET = "parquet"
    """Plain Parquet files."""
    DELTA = "delta"
    """A Delta Lake table."""


class TargetReference(Model):
    """Reference to a Spill, an Outfeed or a Store."""

    rules: ClassVar[tuple[Rule, ...]] = (AllowedWhen("namespace", "kind", ("Store",)),)

    kind: TargetKind
    """Kind of the target."""
    name: Name
    """Name of the target."""
    namespace: NamespaceName | None = None
    """Namespace of a shared Store, whose `spec.grants` must admit this resource's namespace.

    `archive` and `replay` then need `userRef`. Requires Kubernetes. Default: this namespace.
    """


class Threshold(Model):
    """Backlog size or queue depth that triggers a run."""

    rules: ClassVar[tuple[Rule, ...]] = (ExactlyOne(("size", "messages")),)

    size: Annotated[int, Size("1MB", "1TB")] | None = None
    """Amount of waiting data at which a run starts.

    For `archive`, it is the size of the ready messages in one queue. For `compact-spill`, it is the size of one
    backlog's uncompressed entries. An Outfeed's entries have about 70 bytes each. While an Outfeed's backlog exceeds
    `limits`, its compressed entries count too.

    Whatever the size, `compact-spill` also runs when the Spill is three quarters full and a tenth of its memory holds
    compressible data. Such a run does not apply `limits`.
    """
    messages: Annotated[int, Integer(1, 1_000_000_000, "messages")] | None = None
    """Number of ready messages in one queue at which a run starts. Only for `archive`."""
    gap: Annotated[timedelta, Duration("1m", "30d")] = timedelta(minutes=15)
    """Minimum time from the start of one run until the threshold may trigger another.

    This prevents continuous runs when a backlog is still above the threshold after its compaction. The wait is skipped
    if the next run would apply `limits` and the previous one did not.
    """


class SpillLimits(Model):
    """Limits that compaction enforces on the backlogs of Outfeeds."""

    max_age: Annotated[timedelta, Duration("1m", "365d")] | None = None
    """Maximum age of an entry, measured from the article's arrival. Older entries are dropped. Unlimited if omitted."""
    max_size: Annotated[int, Size("4KB", "1TB")] | None = None
    """Maximum size of one peer's backlog before compression.

    Beyond it, the oldest entries are dropped. Unlimited if omitted.
    """


class AdditionalStore(Model):
    """A Store whose queues are archived to the same table as those of the Compaction's target Store.

    It must be in the same namespace.
    """

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("queues"),)

    name: Name
    """Name of the Store."""
    queues: Annotated[Items[QueueReference], Field(min_length=1, max_length=MAX_ADDITIONAL_QUEUES)]
    """Names of queues of that Store."""


class ProtobufBodies(Model):
    """The protobuf message type with which archived message bodies are decoded."""

    descriptor_set: Annotated[str, PlainText(MAX_INLINE_LENGTH)]
    """A FileDescriptorSet in base64, as from `protoc --include_imports --descriptor_set_out`."""
    message: Annotated[str, PlainText(253)]
    """Full name of the message, e.g. `shop.v1.Order`."""
    message_depth: Annotated[int, Integer(MIN_MESSAGE_DEPTH, MAX_MESSAGE_DEPTH, "levels")] | None = None
    """Number of levels of nested messages that get typed columns.

    Deeper messages are stored as JSON text. It applies to a new table without `bodySchema`. Defaults to 8.
    """

    def problems(self) -> Iterator[Problem]:
        """Yield a validation error if the protobuf type cannot be loaded from the descriptor set."""
        try:
            load_message_type(self.descriptor_set.encode(errors="replace"), self.message)
        except ValueError as error:
            yield "protobuf", str(error)


_DELTA_FIELDS = ("bodySchema", "protobuf", "retention", "additionalStores")


class ArchiveOptions(Model):
    """Settings of the `archive` job, which moves messages from queues to the table at `output`."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Distinct("queues"),
        Distinct("additionalStores", key="name"),
        *(ConflictsWith("format", ("parquet",), field, "that needs a Delta table") for field in _DELTA_FIELDS),
    )

    queues: Annotated[Items[QueueReference], Field(min_length=1, max_length=MAX_QUEUES)]
    """Queues of the target Store. For a virtual host other than `/`, write `HOST::NAME`.

    Archived messages are removed from these queues.
    """
    max_rows_per_batch: Annotated[int, Integer(1, 1_000_000_000, "messages")] | None = None
    """Maximum number of messages that are written and committed together. Default: 1,000,000."""
    file_size: Annotated[int, Size("1MB", "10GB")] | None = None
    """Size up to which small Parquet files are merged. Default: 128MiB."""
    allow_data_loss: Flag = False
    """Whether a run succeeds even if it finds a new gap: a range of messages missing from the archive.

    If true, the job also keeps archiving a queue that was restored or recreated. Gaps are recorded and reported either
    way.
    """
    clear_gaps_until: Moment | None = None
    """Time up to which recorded gaps are cleared, so that they are no longer reported.

    A gap is a range of messages that the job found to be missing from the archive.
    """
    include_replays: Flag | None = None
    """Whether to archive messages that a `replay` job has published. Otherwise they are counted, but not stored."""
    format: TableFormat | None = None
    """Format of the archive: `delta` or `parquet`.

    `bodySchema`, `protobuf`, `retention` and `additionalStores` imply `delta`. Otherwise it defaults to the format of
    the existing archive, or to `delta`. On Azure and Google, it is always `delta`.
    """
    body_schema: Annotated[str, PlainText(MAX_SCHEMA_LENGTH)] | None = None
    """Columns to read from bodies and topics, or to compute with Spark SQL, e.g.
    `device STRING FROM $topic[1], watts INT FROM energy.power, kw DOUBLE AS watts / 1000`.

    Columns can be added or widened later. A value that does not fit is null, and its row keeps the body and the error.
    """
    protobuf: ProtobufBodies | None = None
    """Type of protobuf bodies. Without `bodySchema`, each field gets a column.

    Default: the table's setting, or JSON.
    """
    source_time_zone: Zone | None = None
    """Time zone of the times in bodies that have no offset. Default: the table's setting, or UTC."""
    event_time: Annotated[str, PlainText(253)] | None = None
    """`TIMESTAMP` or `DATE` column of `bodySchema` to partition by. Defaults to the time of receipt."""
    max_event_age: Annotated[timedelta, Duration("1d", "36500d")] | None = None
    """Maximum time by which a row's `eventTime` may precede the time that its message was received.

    A row with an earlier event time is partitioned by the receive time instead. Default: the table's setting, or 365d.
    """
    max_event_lead: Annotated[timedelta, Duration("1d", "36500d")] | None = None
    """Maximum time by which a row's `eventTime` may follow the time that its message was received.

    A row with a later event time is partitioned by the receive time instead. Default: the table's setting, or 1d.
    """
    drop_bodies: Flag | None = None
    """Whether to omit a message's raw body from the table if it was parsed with `bodySchema` without errors.

    Such messages cannot be replayed.
    """
    retention: Annotated[timedelta, Duration("1h", "365d")] | None = None
    """Time for which replaced files are kept for readers of older snapshots. Default: the table's setting, or 7d."""
    interval: Annotated[timedelta, Duration("1s", "10m")] | None = None
    """Time between commits. If set, one job runs continuously, and is restarted whenever it ends or the spec changes.

    It cannot be combined with `schedule` or `threshold`. `concurrency`, `retries` and `deadline` do not apply.
    """
    additional_stores: Annotated[Items[AdditionalStore], Field(max_length=MAX_ADDITIONAL_STORES)] | None = None
    """Other Stores whose queues go to the same table."""

    @property
    def table_format(self) -> TableFormat | None:
        """The archive's table format: `format` if it is set, else Delta if another field requires it, else None."""
        needs_delta = self.body_schema or self.protobuf or self.retention or self.additional_stores
        return self.format or (TableFormat.DELTA if needs_delta else None)

    def schema_problems(self) -> Iterator[Problem]:
        """Yield the errors in the schema and in the fields that depend on it."""
        for field, limit in (("maxEventAge", self.max_event_age), ("maxEventLead", self.max_event_lead)):
            if limit and self.event_time is None:
                yield field, "needs eventTime; set that, or remove this field"
        if self.protobuf:
            yield from self.protobuf.problems()
        if self.body_schema is None:
            dependent = {
                "eventTime": self.event_time is not None,
                "dropBodies": self.drop_bodies,
                "sourceTimeZone": self.source_time_zone,
            }
            for field, is_set in dependent.items():
                if is_set and not self.protobuf:
                    yield field, "needs bodySchema; set that, or remove this field"
            return
        field = "bodySchema"
        try:
            columns = parse_schema(self.body_schema)
            if self.drop_bodies and all(column.source != "body" for column in columns):
                yield "dropBodies", "would leave nothing of a body; add some of its fields to bodySchema"
            field = "eventTime"
            if self.event_time is not None:
                check_event_time(columns, self.event_time)
        except ValueError as error:
            yield field, str(error)


class BackfillOptions(Model):
    """The columns and rows that `backfill` fills in the table at `output`."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("queues"),)

    body_schema: Annotated[str, PlainText(MAX_SCHEMA_LENGTH)] | None = None
    """Columns to add to the table's schema or to correct, written as in `archive.bodySchema`."""
    protobuf: ProtobufBodies | None = None
    """Protobuf type with which message bodies are decoded. Default: the table's setting, or JSON."""
    source_time_zone: Zone | None = None
    """Time zone for timestamps in message bodies that lack a UTC offset. Default: the table's setting, or UTC."""
    columns: Annotated[Items[Annotated[str, PlainText(253)]], Field(max_length=100)] = ()
    """Columns to fill. Default: the columns in `bodySchema`, or all columns if that is omitted too."""
    allow_nulls: Flag | None = None
    """Whether to replace a stored value with null when the row's body yields no value for the column.

    By default, the stored value is kept.
    """
    revert: Flag | None = None
    """Whether the backfill may change a column back to a definition from an earlier version of the schema."""
    queues: Annotated[Items[QueueReference], Field(max_length=MAX_QUEUES)] = ()
    """Queues that the rows were archived from. All if omitted."""
    from_date: Day | None = None
    """Date of the first table partition to fill, inclusive."""
    until_date: Day | None = None
    """Date at which filling stops. The table partition of this date is not filled."""

    def problems(self) -> Iterator[Problem]:
        """Yield the errors in the schema and the dates."""
        if self.protobuf:
            yield from self.protobuf.problems()
        for field, text, parse in (
            ("bodySchema", self.body_schema, parse_schema),
            ("fromDate", self.from_date, date.fromisoformat),
            ("untilDate", self.until_date, date.fromisoformat),
        ):
            try:
                if text is not None:
                    parse(text)
            except ValueError as error:
                yield field, str(error)
        if self.from_date and self.until_date and self.from_date >= self.until_date:
            yield "fromDate", f"{self.from_date} is not before untilDate; swap or widen them"


class ReplayOptions(Model):
    """The messages that `replay` publishes, and their destination. A message must match all filters that are set.

    A destination is required: `toQueue`, `toExchange`, `address` or `allQueues`.
    """

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("queues"),)

    input: Uri
    """The archive: a URI in object storage, or a directory on one of `volumes`."""
    queues: Annotated[Items[QueueReference], Field(max_length=MAX_QUEUES)] = ()
    """Queues that the messages were archived from. All if omitted."""
    from_time: Moment | None = None
    """Start of the time range to replay, inclusive. It applies to the time at which a message was received."""
    until_time: Moment | None = None
    """End of the time range to replay, exclusive. It applies to the time at which a message was received."""
    where: Annotated[str, Text(r"^[^\x00]+$", "a Spark SQL condition", max_length=4096)] | None = None
    """Spark SQL condition on the archive's columns, e.g. `priority > 3`."""
    address: Address | None = None
    """Routing key to publish with. Defaults to each message's original routing key."""
    to_exchange: QueueReference | None = None
    """Exchange to publish to, in each message's original virtual host.

    To choose the virtual host, write `HOST::NAME`.
    """
    to_queue: QueueReference | None = None
    """Queue that receives all replayed messages, in each message's original virtual host.

    To choose the virtual host, write `HOST::NAME`.

    It cannot be combined with `address` or `toExchange`.
    """
    all_queues: Flag | None = None
    """Whether each message goes to every queue that is bound to its original exchange and routing key.

    It cannot be combined with another destination.
    """
    rate: Annotated[int, Integer(1, 1_000_000_000, "messages per second")] | None = None
    """Maximum number of messages to publish per second. Unlimited if omitted."""

    def destination_problems(self) -> Iterator[Problem]:
        """Yield an error if the destination is missing or ambiguous."""
        has_route = self.address or self.to_exchange
        if self.to_queue and has_route:
            yield "toQueue", "cannot be set together with address or toExchange; remove those"
        if self.all_queues and (self.to_queue or has_route):
            yield "allQueues", "cannot be set together with toQueue, toExchange or address; remove one"
        if not (self.all_queues or self.to_queue or has_route):
            yield "toQueue", "is missing; set it, toExchange or address, or set allQueues to reach every bound queue"


LIMIT_COVERS_REQUEST = ClusterRule(
    "!has(self.coreLimit) || !quantity(self.coreLimit).isLessThan(quantity(self.coreRequest))",
    "coreLimit",
    "must not be below coreRequest; raise it, or lower the request",
)


class SparkDriver(Model):
    """Resources of the Spark driver pod."""

    transitions: ClassVar[tuple[Transition, ...]] = (LIMIT_COVERS_REQUEST,)

    cores: Annotated[int, Integer(1, 64, "cores")] = 1
    """Number of concurrent tasks when the driver runs them itself, as with `engine: Job`."""
    core_request: CoreRequest = "100m"
    """CPU request of the driver pod."""
    core_limit: CoreRequest | None = None
    """CPU limit of the driver pod, at least `coreRequest`. Default: none."""
    memory: Annotated[int, Size("512MiB", "1TiB"), NO_CRD_DEFAULT] = GIBIBYTE
    """Java heap size of the driver. Default: 1GiB.

    In a SparkApplication that archives a single Store, the default is 512MiB if `cores` is 1 and the Store's message
    size limit is at most 16MiB.

    The pod gets 40% more memory for Python. That extra memory has a minimum of between 384 MiB and 1 GiB, depending on
    the job.
    """


class SparkExecutor(Model):
    """Resources of the Spark executor pods."""

    transitions: ClassVar[tuple[Transition, ...]] = (LIMIT_COVERS_REQUEST,)

    instances: Annotated[int, Integer(1, 1000, "pods")] = 1
    """Number of executor pods."""
    cores: Annotated[int, Integer(1, 64, "cores")] = 1
    """Number of concurrent tasks per executor."""
    core_request: CoreRequest = "100m"
    """CPU request of each executor pod."""
    core_limit: CoreRequest | None = None
    """CPU limit of each executor pod, at least `coreRequest`. Default: none."""
    memory: Annotated[int, Size("512MiB", "1TiB"), NO_CRD_DEFAULT] = GIBIBYTE
    """Java heap size of each executor. Default: 1GiB.

    In a SparkApplication that archives a single Store, the default is 512MiB if `cores` is 1 and the Store's message
    size limit is at most 16MiB.

    The pod gets 40% more memory for Python. That extra memory has a minimum of between 384 MiB and 1 GiB, depending on
    the job.
    """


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

    transitions: ClassVar[tuple[Transition, ...]] = (
        ClusterRule(
            "!self.?pod.?resources.hasValue()", "pod.resources", "cannot be set; use spec.driver and spec.executor"
        ),
        *(
            ClusterRule(
                f"!has(self.{field}) || !self.?archive.?interval.hasValue()",
                field,
                "cannot be set together with archive.interval; remove one of them",
            )
            for field in ("schedule", "threshold")
        ),
        ClusterRule(
            "!self.?archive.?additionalStores.hasValue()"
            " || self.archive.additionalStores.all(store, store.name != self.targetRef.name)",
            "archive.additionalStores",
            "cannot contain the target; list its queues in archive.queues",
        ),
    )
    rules: ClassVar[tuple[Rule, ...]] = (
        DeterminedBy(
            "targetRef.kind",
            "job",
            (
                ("compact-spill", "Spill"),
                ("compact-outcomes", "Outfeed"),
                ("feed-report", "Outfeed"),
                ("verify-messages", "Outfeed"),
                ("archive", "Store"),
                ("replay", "Store"),
                ("convert-archive", "Store"),
                ("backfill", "Store"),
            ),
        ),
        AllowedWhen("threshold", "job", ("compact-spill", "archive")),
        AllowedWhen("threshold.messages", "job", ("archive",)),
        AllowedWhen("userRef", "job", ("archive", "replay")),
        AllowedWhen("limits", "job", ("compact-spill",)),
        AllowedWhen("keepMessageIds", "job", ("compact-spill",)),
        AllowedWhen("archive", "job", ("archive",)),
        RequiredWhen("archive", "job", ("archive",)),
        AllowedWhen("backfill", "job", ("backfill",)),
        AllowedWhen("replay", "job", ("replay",)),
        RequiredWhen("replay", "job", ("replay",)),
        AllowedWhen(
            "objectStorage",
            "job",
            ("compact-outcomes", "feed-report", "archive", "replay", "convert-archive", "backfill"),
        ),
        Distinct("volumes", key="path"),
    )

    job: Job
    """Job to run.

    For a Spill, `compact-spill` packs the backlogs in Redis into compressed blocks, and applies `limits`.
    For an Outfeed, `compact-outcomes` converts the outcome log to Parquet, `feed-report` turns that Parquet
    into a report, and `verify-messages` checks the stored articles. For a Store, `archive` moves messages from queues
    to a table, `backfill` fills the columns of earlier rows, `replay` publishes archived messages again, and
    `convert-archive` converts the Parquet archive in `output` to Delta.
    """
    target_ref: TargetReference
    """Spill, Outfeed or Store that the job operates on."""
    user_ref: Reference | None = None
    """StoreUser in this namespace as which the job logs in. Only used in Kubernetes.

    If omitted, the job gets its own certificate, to which the Store's `spec.access` applies.
    """
    schedule: Schedule | None = None
    """Schedule in cron format.

    If omitted, runs are triggered by `threshold`. If both are omitted, the job runs once for each change of this spec,
    unless `archive.interval` makes it continuous. Without a schedule, a `replay` publishes the same selection only
    once, even if the spec changes.
    """
    time_zone: Zone = "Etc/UTC"
    """Time zone of the schedule."""
    suspend: Flag = False
    """Whether to stop starting new runs. An active run continues, and runs that become due meanwhile are skipped.

    A continuous archive is stopped.
    """
    concurrency: Concurrency = Concurrency.FORBID
    """Action when a run is due while another is active.

    `Forbid` skips the new run; `Replace` cancels the active one.
    """
    threshold: Threshold | None = None
    """Backlog size or queue depth that triggers a run, besides the schedule. For `compact-spill` and `archive`."""
    limits: SpillLimits | None = None
    """Age and size limits for the backlogs of Outfeeds. Only for `compact-spill`. If omitted, no article is lost."""
    keep_message_ids: Flag | None = None
    """Whether an Outfeed's backlogs keep their message IDs when they are compressed. Only for `compact-spill`.

    The Outfeed does not need the IDs, and they make the backlogs shrink less. Keep them if a program reads the column
    `message_id` of the Spark data source `forebay.spill`.
    """
    archive: ArchiveOptions | None = None
    """The queues to archive. Required for `archive`."""
    backfill: BackfillOptions | None = None
    """Columns and archived rows that the `backfill` job fills.

    Only for that job. If omitted, all are filled according to the table's schema.
    """
    replay: ReplayOptions | None = None
    """The archive and the messages to publish from it. Required for `replay`."""
    output: Uri = f"{OUTFEED_DATA}/reports"
    """Location of the table, the Parquet files or the report: a URI in object storage, or a directory on `volumes`.

    The default is on the Outfeed's volume, so `archive` must set it. Azure and Google hold only Delta tables.
    """
    object_storage: ObjectStorage | None = None
    """Endpoint and credentials for a URI in `output` or `replay.input`."""
    volumes: Annotated[Items[ClaimVolume], Field(max_length=20)] = ()
    """Additional PersistentVolumeClaims to mount in the driver and executors.

    The Outfeed's volume is mounted at `/var/lib/forebay`, unless `output` is in object storage.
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
    driver: SparkDriver = default_of(SparkDriver)
    """Resources of the Spark driver pod. With `engine: Job`, this pod does all the work."""
    executor: SparkExecutor = default_of(SparkExecutor)
    """Resources of the Spark executor pods. Ignored with `engine: Job`."""
    pod: PodOptions | None = None
    """Metadata, placement and identity of the driver and executors. A job that mounts an Outfeed's volume takes
    `tolerations` and `securityContext` from the Outfeed's `spec.pod` unless they are set here."""
    spark_conf: Annotated[dict[str, str], PrefixedStringMap("spark.", DENIED_KEYS, 100, 4096)] = Field(
        default_factory=dict
    )
    """Additional Spark configuration properties."""
    retries: Annotated[int, Integer(0, 20, "retries")] = 2
    """Number of times a failed run is retried, with increasing delays."""
    deadline: Annotated[timedelta, Duration("1m", "7d")] = timedelta(hours=6)
    """Maximum duration of a run, including its retries."""
    history: RunHistory = default_of(RunHistory)
    """Retention of finished runs and their pods."""

    @property
    def is_continuous(self) -> bool:
        """Whether the job is an archive that runs continuously, because `archive.interval` is set."""
        return self.archive is not None and self.archive.interval is not None

    @property
    def archived_queues(self) -> dict[str, tuple[str, ...]]:
        """The names of the queues to archive, by Store name, with the target Store first.

        Empty unless the job archives.
        """
        if self.archive is None:
            return {}
        others = {store.name: store.queues for store in self.archive.additional_stores or ()}
        return {self.target_ref.name: self.archive.queues, **others}

    @property
    def location(self) -> str:
        """The URI or path of the job's data: `replay.input` for a replay, and otherwise `output`."""
        return self.replay.input if self.replay else self.output

    def _cloud_problems(self) -> Iterator[Problem]:
        """Yield an error for each setting that needs Parquet files, which are not supported on Azure or Google."""
        if self.job in (Job.COMPACT_OUTCOMES, Job.FEED_REPORT, Job.CONVERT_ARCHIVE):
            yield "output", f"can hold only Delta tables, and {self.job} needs Parquet files; use S3 or a volume"
        if self.archive and self.archive.format is TableFormat.PARQUET:
            yield "archive.format", "cannot be parquet on Azure or Google Cloud Storage; set it to delta"

    @model_validator(mode="after")
    def check_cloud(self) -> Self:
        """Raise a validation error if the job is not supported on Azure or Google, and its location is there.

        The CRD does not check this, so the operator reports the error.
        """
        if is_azure_or_google(self.location) and (problems := list(self._cloud_problems())):
            raise PydanticCustomError("rules", "{text}", error_context(problems))
        return self

    @model_validator(mode="after")
    def check_archive(self) -> Self:
        """Raise a validation error for mistakes that the CRD's rules do not cover. The operator reports them."""
        if self.backfill and (problems := [(f"backfill.{field}", text) for field, text in self.backfill.problems()]):
            raise PydanticCustomError("rules", "{text}", error_context(problems))
        if self.replay and (problems := [(f"replay.{key}", text) for key, text in self.replay.destination_problems()]):
            raise PydanticCustomError("rules", "{text}", error_context(problems))
        if self.archive is None:
            return self
        problems = [(f"archive.{field}", problem) for field, problem in self.archive.schema_problems()]
        for field, value in (("schedule", self.schedule), ("threshold", self.threshold)):
            if self.is_continuous and value is not None:
                problems.append((field, "cannot be set together with archive.interval; remove one of them"))
        if any(store.name == self.target_ref.name for store in self.archive.additional_stores or ()):
            remedy = "list its queues in archive.queues instead"
            problems.append(("archive.additionalStores", f"contains the target {self.target_ref.name!r}; {remedy}"))
        if self.user_ref and self.archive.additional_stores:
            problems.append(("userRef", "is a user of only one Store; remove it, or archive.additionalStores"))
        if problems:
            raise PydanticCustomError("rules", "{text}", error_context(problems))
        return self


class CompactionMetadata(Metadata):
    """Metadata of a Compaction, whose name is the prefix of its runs' names."""

    name: RunName
    """Name of the resource, unique within its kind and namespace."""


class Compaction(Resource):
    """A Spark job that compacts a Spill's backlogs, processes an Outfeed's data, or archives a Store's queues."""

    parents: ClassVar[dict[str, str]] = {"targetRef": ""}

    kind: Literal["Compaction"] = "Compaction"
    """Kind of the resource."""
    metadata: CompactionMetadata
    """Standard object metadata."""
    spec: CompactionSpec
    """Desired state of the resource."""

    @property
    def target_namespace(self) -> str:
        """The namespace of the target."""
        return self.spec.target_ref.namespace or self.metadata.namespace
