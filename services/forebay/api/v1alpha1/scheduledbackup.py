"""The ScheduledBackup resource, and the backup that a new Store or Outfeed starts from."""

from datetime import timedelta
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import Immutable, Transition
from forebay.api.v1alpha1.compaction import Schedule, Zone
from forebay.api.v1alpha1.metadata import Name, Resource, ServiceMetadata
from forebay.api.v1alpha1.object_storage import ObjectStorage
from forebay.api.v1alpha1.status import Count, RunStatus, Status, Timestamp
from forebay.api.v1alpha1.workload import PodOptions
from forebay.api.values import Duration, Flag, Integer, Text
from forebay.common.bucket_uris import BUCKET, FORMS

LOCATION = Text(
    f"^{BUCKET}(/[0-9A-Za-z_=-][0-9A-Za-z._=-]*)*/?$",
    f"{FORMS}, with letters, digits and '._=-' in the path",
    max_length=512,
)
BACKUP_NAME = "[0-9]{8}T[0-9]{6}Z-[0-9a-f]{12}"
BackupLocation = Annotated[str, LOCATION]
WRITER = Text("^[0-9A-Za-z][0-9A-Za-z-]*$", "letters, digits and '-', such as a UID", max_length=64)
Writer = Annotated[str, WRITER]
BackupName = Annotated[
    str, Text(f"^{BACKUP_NAME}$", "the name of a backup, e.g. 20261128T030000Z-3f2a9c1e77b0", max_length=29)
]


class BackupStorage(ObjectStorage):
    """Endpoint and credentials for the location of backups."""


class RestoreSource(Model):
    """The backup in object storage from which a new Store or Outfeed restores its data."""

    location: BackupLocation
    """The `spec.location` of the ScheduledBackup that wrote the backup."""
    object_storage: BackupStorage
    """Endpoint and credentials of the storage. The credentials must allow listing and reading objects."""
    backup: BackupName | None = None
    """Name of the backup, which must exist. Defaults to the latest one."""
    allow_empty: Flag = False
    """Whether the service starts empty if the location has no backup yet.

    One manifest then serves both for the first installation and for recovery.

    A mistyped path has no backups either, so remove this field once the first backup exists. An unreachable server or a
    missing bucket is always an error.
    """


class BackupTarget(Model):
    """Reference to a Store or an Outfeed in the same namespace."""

    kind: Literal["Store", "Outfeed"]
    """Kind of the target."""
    name: Name
    """Name of the target."""


class BackupRetention(Model):
    """Which backups to keep.

    A verified backup is deleted only if neither `keepLast` nor `keepFor` keeps it. Deletion happens after a scheduled
    backup has been verified. Earlier unverified backups are then deleted too.
    """

    keep_last: Annotated[int, Integer(1, 10_000, "backups")] = 7
    """Number of most recent backups to keep, however old they are."""
    keep_for: Annotated[timedelta, Duration("1h", "3650d")] | None = None
    """Minimum time for which each verified backup is kept, even if there are more than `keepLast` backups."""


class ScheduledBackupSpec(Model):
    """Desired state of a ScheduledBackup."""

    transitions: ClassVar[tuple[Transition, ...]] = (
        Immutable("targetRef", "the status describes the backups of that service"),
    )

    target_ref: BackupTarget
    """Store or Outfeed to back up."""
    schedule: Schedule
    """Schedule in cron format. A backup is also taken when the resource is created and when its spec changes."""
    time_zone: Zone = "Etc/UTC"
    """Time zone of the schedule."""
    suspend: Flag = False
    """Whether to stop starting backups. An active one continues."""
    location: BackupLocation
    """Directory in an existing bucket or container, for the backups of this service only."""
    object_storage: BackupStorage
    """Endpoint and credentials of the storage.

    The credentials must allow listing, reading, writing and deleting objects.
    """
    exclusive: Flag | None = None
    """Whether to reserve `location` for this Store or Outfeed, identified by its UID. Default: true.

    Backups from a copy with the same name, as in a recovery drill, are then refused. If you delete and recreate the
    target, set `takeOverFrom`. With `false`, a backup is still refused if another UID has reserved the location.
    """
    take_over_from: Writer | None = None
    """ID of the previous owner of the backup location, from which this resource takes the location over.

    Copy the ID from the error of the refused backup. Setting it implies `exclusive`. It can stay in the manifest
    afterward, because it permits a takeover only from that owner.
    """
    retention: BackupRetention = default_of(BackupRetention)
    """How many backups are kept, and for how long. Deleting the ScheduledBackup does not delete its backups."""
    retries: Annotated[int, Integer(0, 20, "retries")] = 20
    """Number of times a failed backup is retried, with increasing delays."""
    deadline: Annotated[timedelta, Duration("1m", "7d")] = timedelta(hours=2)
    """Maximum duration of a backup, including its retries. A backup is overdue this long after its scheduled time."""
    pod: PodOptions | None = None
    """Settings of the pod that copies the backup."""

    @property
    def is_exclusive(self) -> bool:
        """Whether the backup location is reserved for one target."""
        return self.exclusive is not False or self.take_over_from is not None


class ScheduledBackup(Resource):
    """A schedule on which a Store or an Outfeed is backed up to object storage."""

    parents: ClassVar[dict[str, str]] = {"targetRef": ""}

    kind: Literal["ScheduledBackup"] = "ScheduledBackup"
    """Kind of the resource."""
    metadata: ServiceMetadata
    """Standard object metadata."""
    spec: ScheduledBackupSpec
    """Desired state of the resource."""


class LastBackup(Model):
    """The most recent verified backup."""

    time: Timestamp
    """Time at which the backup's run was created.

    The backup has every message that was confirmed but not yet delivered at that time.
    """
    name: BackupName | None = None
    """Name of the backup, for use in `spec.restoreFrom.backup`.

    Absent if the backup's pod was deleted before its result was read.
    """
    location: BackupLocation | None = None
    """Location of the backup, for use in `spec.restoreFrom.location`. Absent whenever `name` is absent."""
    bytes: Count | None = None
    """Size of the backup archive, in bytes."""


class ScheduledBackupStatus(Status):
    """Observed state of a ScheduledBackup."""

    last_backup: LastBackup | None = None
    """Most recent verified backup."""
    last_run: RunStatus | None = None
    """Most recent run."""
    earlier_runs: Annotated[Items[RunStatus], Field(max_length=10)] = ()
    """Previous runs, newest first."""
    next_run: Timestamp | None = None
    """Start time of the next scheduled run."""
