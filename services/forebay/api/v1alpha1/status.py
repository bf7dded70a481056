"""The `status` of each resource kind, as written by the operator: conditions and key statistics."""

from collections.abc import Sequence
from datetime import datetime
from typing import Annotated, Any, ClassVar, Literal, Self

from pydantic import ConfigDict, Field

from forebay.api.model import Items, Model
from forebay.api.rules import Distinct, Rule
from forebay.api.v1alpha1.metadata import Name
from forebay.api.values import Integer, JsonObject, ParsedText, PlainText, Text

Count = Annotated[int, Integer(0, 2**53, "")]
Kind = Annotated[str, Text(r"^[A-Z][A-Za-z]*$", "a word that starts with a capital letter", max_length=63)]


Failure = Annotated[str, Text(r"^[^\x00]*$", "text", max_length=4096)]
Timestamp = Annotated[str, Text(r"^[0-9-]{10}T[0-9:.]{8,15}Z$", "a UTC timestamp, e.g. 2026-01-31T12:00:00Z")]


class Condition(Model):
    """A standard Kubernetes status condition."""

    type: Kind
    """Type of the condition."""
    status: Literal["True", "False", "Unknown"]
    """Status of the condition: True, False or Unknown."""
    observed_generation: Count | None = None
    """Generation of the resource that the condition is based on."""
    last_transition_time: Timestamp
    """Time at which the status last changed."""
    reason: Annotated[str, Text(r"^[A-Z][A-Za-z0-9]*$", "a word that starts with a capital letter", max_length=256)]
    """Machine-readable reason for the status, in CamelCase."""
    message: Annotated[str, Text(r"^[^\x00]*$", "text", max_length=4096)]
    """Human-readable explanation, with a remedy if there is one."""


class Status(Model):
    """Status fields common to all kinds."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("conditions", key="type"),)

    observed_generation: Count | None = None
    """Generation of the resource that this status is based on."""
    conditions: Annotated[Items[Condition], Field(max_length=16)] = ()
    """Current conditions of the resource: Ready, Paused, and others specific to the kind."""


MAX_VERSION_LENGTH = 255


class ServiceStatus(Status):
    """Status fields common to all services."""

    revision: Count | None = None
    """Revision number of the configuration that the operator most recently wrote for the service."""
    version: Annotated[str, PlainText(MAX_VERSION_LENGTH)] | None = None
    """Forebay version of the responding pods. During an upgrade, their versions separated by commas."""


class SpillUser(Model):
    """A service that has stored data in a Spill's Redis server."""

    kind: Kind
    """Kind of the service."""
    name: Name
    """Name of the service."""
    uid: Annotated[str, Text(r"^[0-9A-Za-z-]+$", "letters, digits and '-'", max_length=64)]
    """UID of the service, which is part of its Redis keys."""
    detached_at: Timestamp | None = None
    """Time at which the operator noticed that the service was deleted.

    Its Redis keys are purged `spec.detachedRetention` after this time.
    """


MAX_BACKLOG_NAME = 255


class LargeBacklog(Model):
    """One of the backlogs that take the most memory in a Spill."""

    kind: Kind
    """Kind of the service."""
    service: Name
    """Name of the service."""
    name: Annotated[str, PlainText(MAX_BACKLOG_NAME)]
    """Type and name of the receiver whose undelivered messages form the backlog, e.g. `peer east`."""
    memory_bytes: Count
    """Estimated memory that the backlog uses in Redis, in bytes. Rounded to two significant digits."""


class SpillStatus(Status):
    """Observed state of a Spill."""

    rules: ClassVar[tuple[Rule, ...]] = (*Status.rules, Distinct("services", key="uid"))

    services: Items[SpillUser] = ()
    """Services that have keys in the Spill. A deleted service is listed until its keys are purged."""
    service_count: Count | None = None
    """Number of services that have keys in the Spill, as listed in `services`."""
    backlog: Count | None = None
    """Number of articles queued in the Spill, across all services. Rounded to two significant digits."""
    fill: Annotated[int, Integer(0, 100, "%")] | None = None
    """Percentage of the Redis server's `maxmemory` that is in use.

    Absent if `maxmemory` is not set, or if no service is connected.
    """
    largest_backlogs: Items[LargeBacklog] = ()
    """The five largest backlogs of the running services, the largest first. Those under 64 KiB are left out."""


class OutfeedStatus(ServiceStatus):
    """Observed state of an Outfeed."""

    peers: Annotated[str, Text(r"^[0-9]+/[0-9]+$", "connected/total, e.g. 2/3", max_length=32)] | None = None
    """Connected peers and total peers, e.g. 2/3."""
    backlog: Count | None = None
    """Number of articles queued for all peers. Rounded to two significant digits."""


class PeerfeedStatus(Status):
    """Observed state of a Peerfeed."""

    connections: Count | None = None
    """Number of open connections."""
    backlog: Count | None = None
    """Number of articles queued for the peer. Rounded to two significant digits."""


MAX_LISTED_LIMITS = 100
MAX_LISTED_READERS = 2000


class LimitUsage(Model):
    """Current usage of one limit of a virtual host or user, such as its maximum number of connections."""

    virtual_host: Annotated[str, PlainText(255)] | None = None
    """Name of the virtual host."""
    user: Annotated[str, PlainText(255)] | None = None
    """Login name of the user."""
    resource: Annotated[str, PlainText(32)]
    """The quantity that the limit applies to, e.g. `connections`."""
    used: Count
    """Current amount of the limited quantity. Rounded to two significant digits."""
    limit: Count
    """Configured maximum of the limited quantity."""


class BacklogReader(Model):
    """Records which Compaction has exclusive use of a queue, or which Shovel reads a durable subscription."""

    source: Annotated[str, PlainText(1024)]
    """Name of the queue that a Compaction reads, or `POD/NAME` of the durable subscription that a Shovel reads."""
    namespace: Name
    """Namespace of the Compaction or Shovel."""
    name: Name
    """Name of the Compaction or Shovel, which may have been deleted."""


class StoreStatus(ServiceStatus):
    """Observed state of a Store."""

    queues: Annotated[str, Text(r"^[0-9]+/[0-9]+$", "running/total, e.g. 2/3", max_length=32)] | None = None
    """Running queues and total queues, e.g. 2/3."""
    messages: Count | None = None
    """Number of messages in all queues and states. Rounded to two significant digits."""
    limits: Annotated[Items[LimitUsage], Field(max_length=MAX_LISTED_LIMITS)] = ()
    """Current usage of the limits that are set on virtual hosts and users. The first 100 are listed."""
    primary: Name | None = None
    """The primary pod of a Store with mirrors; absent while there is none."""
    members: Annotated[Items[Name], Field(max_length=16)] = ()
    """The in-sync replicas, the primary first. Each holds every confirmed message and can take over."""
    in_sync: Annotated[str, Text(r"^[0-9]+/[0-9]+$", "in-sync/total, e.g. 2/3", max_length=32)] | None = None
    """In-sync replicas and total pods, e.g. 2/3."""
    readers: Annotated[Items[BacklogReader], Field(max_length=MAX_LISTED_READERS)] = ()
    """The queues that Compactions have claimed for their exclusive use, each with its Compaction.

    At most 2,000 are listed.
    """


class EffectiveSetting(Model):
    """The value of one queue setting after policies and defaults are applied, and the source of that value."""

    name: Annotated[str, PlainText(64)]
    """Name of the queue setting, as in a StoreQueue's spec."""
    value: Annotated[str, PlainText(300)]
    """Value of the setting."""
    source: Annotated[str, PlainText(600)]
    """Where the value comes from, e.g. `resource`, `Store default`, `policy NAME` or `operator policy NAME`.

    It is `claim` if the value applies because the queue is claimed for exclusive use, as by a Compaction.
    """


class StoreQueueStatus(Status):
    """Observed state of a StoreQueue."""

    messages: Count | None = None
    """Number of messages, including delayed ones and waiting dead letters. Rounded to two significant digits."""
    ready: Count | None = None
    """Number of messages ready for delivery. Rounded to two significant digits."""
    unacknowledged: Count | None = None
    """Number of messages delivered but not yet acknowledged. Rounded to two significant digits."""
    failed: Count | None = None
    """Number of failed jobs that the queue keeps, apart from its messages. Rounded to two significant digits."""
    consumers: Count | None = None
    """Number of consumers."""
    settings: Annotated[Items[EffectiveSetting], Field(max_length=32)] = ()
    """Values of the queue's settings after policies are applied.

    Only settings that policies can change are listed. Absent if the spec alone determines them.
    """


class StoreExchangeStatus(Status):
    """Observed state of a StoreExchange."""


class StoreUserStatus(Status):
    """Observed state of a StoreUser."""


class StorePolicyStatus(Status):
    """Observed state of a StorePolicy."""

    queues: Count | None = None
    """Number of queues to which the policy applies. Rounded to two significant digits."""


class StoreImportStatus(Status):
    """Observed state of a StoreImport."""


class AnnouncerStatus(ServiceStatus):
    """Observed state of an Announcer."""

    peers: Count | None = None
    """Number of peers across all torrents. Rounded to two significant digits."""
    torrents: Count | None = None
    """Number of torrents with at least one peer. Rounded to two significant digits."""
    forwarders: Annotated[str, Text(r"^[0-9]+/[0-9]+$", "enabled/total, e.g. 2/3", max_length=32)] | None = None
    """Working Forwarders and total Forwarders, e.g. 2/3."""
    queued: Count | None = None
    """Number of announces that wait to be forwarded to upstream trackers. Rounded to two significant digits."""
    fill: Annotated[int, Integer(0, 100, "%")] | None = None
    """How full the queue of announces to forward is, in percent."""


class ForwarderStatus(Status):
    """Observed state of a Forwarder."""

    state: Literal["Enabled", "Failing", "Suspended", "Disabled", "Paused"] | None = None
    """State of forwarding to this tracker. Announces are forwarded only in the states `Enabled` and `Failing`.

    `Failing` ends when an announce succeeds.
    `Suspended` ends after a timeout. `Disabled` ends when the forwarder is enabled through the API or its spec changes.
    `Paused` ends when `spec.pause` is cleared.
    """
    answers: Count | None = None
    """Number of responses since the Announcer started. Rounded to two significant digits."""
    mean_milliseconds: Count | None = None
    """Mean response time in milliseconds, weighted towards recent responses. Rounded to two significant digits."""


class RouterStatus(ServiceStatus):
    """Observed state of a Router."""

    threads: Count | None = None
    """Number of threads (named message endpoints) in the Router's domain. Rounded to two significant digits."""
    processes: Count | None = None
    """Number of processes attached to all pods. Rounded to two significant digits."""
    links: Annotated[str, Text(r"^[0-9]+/[0-9]+$", "up/total, e.g. 2/3", max_length=32)] | None = None
    """Connected RouterLinks and total RouterLinks, e.g. 2/3."""
    alarms: Count | None = None
    """Number of active alarms. Rounded to two significant digits."""


class RouterLinkStatus(Status):
    """Observed state of a RouterLink."""

    state: Literal["Up", "Down", "Suspended"] | None = None
    """State of the link. A `Down` link is retried periodically; a `Suspended` link is not."""
    router: Annotated[str, Text(r"^[^\x00]*$", "text", max_length=300)] | None = None
    """Name of the remote router."""
    waiting: Count | None = None
    """Number of bytes queued for the link. Rounded to two significant digits."""


class ConduitNodeStatus(ServiceStatus):
    """Observed state of a ConduitNode."""

    peers: Count | None = None
    """Number of distinct peers of all pods, excluding this resource's own pods. Rounded to two significant digits."""
    resources: Count | None = None
    """Number of resources (URIs for samples) that the node knows. Rounded to two significant digits."""
    undelivered: Count | None = None
    """Number of samples dropped or timed out since the pods started. Rounded to two significant digits."""
    readers: Annotated[Items[BacklogReader], Field(max_length=MAX_LISTED_READERS)] = ()
    """The durable subscriptions that Shovels read, each with its Shovel. At most 2,000 are listed."""


class ShovelStatus(ServiceStatus):
    """Observed state of a Shovel."""

    state: Literal["Starting", "Running", "Retrying", "Paused"] | None = None
    """State of the shovel. It is `Retrying` while an endpoint has a problem."""
    backlog: Count | None = None
    """Number of messages waiting in the source. Rounded to two significant digits."""
    lag_seconds: Count | None = None
    """Time for which the oldest message in the source has waited, in seconds. Rounded to two significant digits."""
    delivered: Count | None = None
    """Number of messages delivered since the pod started. Rounded to two significant digits."""
    dead_lettered: Count | None = None
    """Number of messages dead-lettered since the pod started. Rounded to two significant digits."""


class RunStatus(Model):
    """Observed state of one run of a Compaction or a ScheduledBackup."""

    name: Name
    """Name of the run's SparkApplication or Job."""
    trigger: Literal["Schedule", "Threshold", "Change", "Continuous"]
    """Cause of the run: the schedule, the size threshold, a change of the spec, or `archive.interval`."""
    pack_only: bool | None = None
    """True if the run only compresses backlogs, and does not apply `limits`.

    Such a run starts when the Spill or a backlog is filling up, or when a durable subscription reaches the threshold.
    """
    generation: Count
    """The resource's `metadata.generation` at the time that the run was started."""
    due: Timestamp
    """Scheduled time of the run, or the time at which it was triggered if it was not scheduled."""
    state: Annotated[str, Text("^[A-Z][A-Za-z]*$", "a word that starts with a capital letter", max_length=63)]
    """State of the run.

    Active states are Pending, Starting, Running, Retrying, SubmissionFailed, Suspended and Unknown. Final states are
    Succeeded, Failed, DeadlineExceeded and Cancelled.
    """
    attempts: Count = 0
    """Number of attempts so far."""
    created: Timestamp
    """Time at which the run was created."""
    started: Timestamp | None = None
    """Time at which the run started."""
    ended: Timestamp | None = None
    """Time at which the run finished."""
    message: Annotated[str, Text(r"^[^\x00]*$", "text", max_length=4096)] = ""
    """Reason that the run failed or is blocked."""
    figures: Annotated[dict[str, Any], JsonObject()] = Field(default_factory=dict)
    """Statistics reported by the job: entries and bytes read and written, drops by reason, and duration.

    For `compact-spill`, `storedBytesBefore` and `storedBytesAfter` are the total size of the backlogs in Redis before
    and after the run. `storedBytesBeforeByBacklog` and `storedBytesAfterByBacklog` map the names of the ten largest
    backlogs to their sizes.
    """
    failures: Annotated[Items[Failure], Field(max_length=100)] = ()
    """Errors of a partially failed job. The list may be truncated."""
    failures_left: Count = 0
    """Number of errors omitted from `failures`."""


MAX_ARCHIVE_ERROR = 300
ArchiveError = Annotated[str, PlainText(MAX_ARCHIVE_ERROR)]
CommitTime = Annotated[
    str,
    ParsedText(
        r"^[0-9-]{10}T[0-9:]{8}Z$", "a UTC timestamp, e.g. 2026-01-31T12:00:00Z", 20, parse=datetime.fromisoformat
    ),
]


class ArchiveQueueProgress(Model):
    """Progress of a continuously running archive job on one of its queues."""

    model_config = ConfigDict(extra="ignore")

    store: Annotated[str, PlainText(512)]
    """Name of the Store."""
    queue: Annotated[str, PlainText(512)]
    """Name of the queue."""
    lag: Count | None = None
    """Number of messages waiting to be archived. Absent while the Store does not answer."""
    last_commit: CommitTime | None = None
    """Time at which rows were last committed. It does not advance while the queue is empty."""
    error: ArchiveError | None = None
    """Reason that the latest attempt failed."""
    misfit_percent: Count | None = None
    """Percentage of recent rows whose message body does not fit the schema.

    About the last thousand rows are counted. Absent if it is 0.
    """
    fields_unread: Items[Annotated[str, PlainText(64)]] | None = None
    """JSON fields that no column reads. Their values remain in the column `body`. The ten newest are listed."""
    fields_discarded: Items[Annotated[str, PlainText(64)]] | None = None
    """JSON fields that no column reads, and that are being discarded because of `dropBodies`."""
    columns_empty: Items[Annotated[str, PlainText(64)]] | None = None
    """Columns that have no value in the latest 100 rows, or in any row of this run."""
    gaps: Count | None = None
    """Number of recorded gaps that an administrator has not cleared.

    A gap means that messages or changes are missing from the archive.
    """
    missing_messages: Count | None = None
    """Number of messages that are known to be missing from the archive.

    It covers the recorded gaps that an administrator has not cleared, as far as their size is known.
    """
    last_gap: CommitTime | None = None
    """Time at which the most recent gap was found.

    A gap records messages or changes that are missing from the archive.
    """


class ArchiveProgress(Model):
    """Progress of an archive job that runs continuously, moving messages from queues to a table."""

    model_config = ConfigDict(extra="ignore")  # the job's image may be newer than the operator

    lag: Count | None = None
    """Number of messages waiting in all queues whose Store answers."""
    last_commit: CommitTime | None = None
    """Time of the latest commit, of any queue."""
    figures: Annotated[dict[str, Any], JsonObject()] = Field(default_factory=dict)
    """Counters of the active run.

    For example, `rows` counts archived rows, and `bodyErrors` counts message bodies that do not fit the schema.
    """
    queues: Items[ArchiveQueueProgress] = ()
    """Progress by queue."""
    error: ArchiveError | None = None
    """Reason that the table's files could not be merged or vacuumed."""

    @classmethod
    def of(
        cls, queues: Sequence[ArchiveQueueProgress], figures: dict[str, Any] | None = None, error: str | None = None
    ) -> Self:
        """Build an archive's overall progress from that of its queues.

        `figures` are the job's statistics, of which only non-negative integers are kept.
        """
        lags = [queue.lag for queue in queues if queue.lag is not None]
        return cls(
            lag=min(sum(lags), 2**53) if lags else None,
            last_commit=max((queue.last_commit for queue in queues if queue.last_commit), default=None),
            figures={
                name: count for name, count in (figures or {}).items() if type(count) is int and 0 <= count < 2**53
            },
            queues=tuple(queues),
            error=error,
        )


class CompactionStatus(Status):
    """Observed state of a Compaction."""

    archive: ArchiveProgress | None = None
    """Progress of a continuous archive, updated about once a minute."""
    last_run: RunStatus | None = None
    """Most recent run."""
    earlier_runs: Annotated[Items[RunStatus], Field(max_length=10)] = ()
    """Previous runs, newest first."""
    next_run: Timestamp | None = None
    """Start time of the next scheduled run, or the time at which a continuous archive restarts."""
    schedule: Annotated[str, Text(r"^[^\x00]*$", "text", max_length=300)] | None = None
    """Schedule currently applied, with its time zone."""
    scheduled_until: Timestamp | None = None
    """Time up to which the operator has started or skipped the scheduled runs."""
