"""Builds the Job of a scheduled backup."""

from forebay.api.pods.builder import build_pod
from forebay.api.pods.container import ContainerSpec, secret_volume
from forebay.api.quantities import format_duration
from forebay.api.v1alpha1 import Outfeed, Store
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackup
from forebay.api.v1alpha1.workload import PodOptions
from forebay.common.object_storage.transfer import part_size
from forebay.common.sizes import MEBIBYTE
from forebay_operator.body import Body
from forebay_operator.compactions.run import DUE, GENERATION, TRIGGER, Run, Trigger, format_time
from forebay_operator.principals import server_name
from forebay_operator.resources.body import quantity
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.ownership import owned
from forebay_operator.resources.pod_spec import pod_base, with_cpu_limit
from forebay_operator.resources.purge import ignore_disruptions
from forebay_operator.resources.restore import with_storage
from forebay_operator.resources.spark_pods import COMPONENT, DRIVER
from forebay_operator.resources.spark_run import RUN
from forebay_operator.settings import Settings

ROLE = "backup"
CLIENT_TLS = "/etc/forebay/client-tls"
BASE_MEMORY = 256 * MEBIBYTE
REFUSED = 2
"""The exit status with which a backup reports a failure that a retry cannot fix."""


def certificate_secret(backup: ScheduledBackup) -> str:
    """Return the name of the Secret with the client certificate that a ScheduledBackup's Jobs use."""
    return f"{backup.metadata.name}-{ROLE}-tls"


def backup_job(backup: ScheduledBackup, target: Store | Outfeed, run: Run, settings: Settings) -> Body:
    """Build the Kubernetes Job for one run of a ScheduledBackup.

    Jobs are immutable, so create the result once and never apply it again.
    """
    memory = quantity(BASE_MEMORY + 2 * part_size(target.spec.storage.size))
    resources = {"requests": {"cpu": "50m", "memory": memory}, "limits": {"memory": memory}}
    process = ContainerSpec(
        name=ROLE,
        image=settings.image.name,
        command=_upload_command(backup, target, run),
        volumes=(secret_volume("tls", CLIENT_TLS, certificate_secret(backup)),),
        resources=with_cpu_limit(resources, settings),
    )
    base = pod_base(backup, ROLE, settings, settings.service)
    process = with_storage(process, backup.spec.object_storage, backup.spec.location)
    template = build_pod(base, backup.spec.pod or PodOptions(), process)
    template["metadata"]["labels"] |= {RUN: run.name, COMPONENT: DRIVER}
    template["spec"]["restartPolicy"] = "Never"
    refused = {"action": "FailJob", "onExitCodes": {"containerName": ROLE, "operator": "In", "values": [REFUSED]}}
    spec = {
        "backoffLimit": backup.spec.retries,
        "activeDeadlineSeconds": int(backup.spec.deadline.total_seconds()),
        "podFailurePolicy": {"rules": [ignore_disruptions(), refused]},
        "template": template,
    }
    job = owned(backup, ROLE, "batch/v1", "Job", run.name, spec=spec)
    annotations = {DUE: format_time(run.due), TRIGGER: run.trigger.value, GENERATION: str(run.generation)}
    job["metadata"]["annotations"] = annotations
    return job


def _upload_command(backup: ScheduledBackup, target: Store | Outfeed, run: Run) -> tuple[str, ...]:
    names, retention = ServiceNames.of(target), backup.spec.retention
    pinned = target.spec.restore_from and target.spec.restore_from.backup
    pruning = (
        f"--keep-last={retention.keep_last}",
        *([f"--keep-for={format_duration(retention.keep_for)}"] if retention.keep_for else ()),
        *([f"--keep={pinned}"] if pinned else ()),
    )
    return (
        *("forebay", "backup", "upload", backup.spec.location),
        f"--address={server_name(names.main, names.namespace)}:{target.spec.listeners.grpc.port}",
        f"--tls={CLIENT_TLS}",
        # The backup that follows a recovery must not delete its source before anyone has checked the result.
        *(pruning if run.trigger is Trigger.SCHEDULE else ()),
        *(() if backup.spec.is_exclusive else ["--no-exclusive"]),
        *([f"--take-over-from={backup.spec.take_over_from}"] if backup.spec.take_over_from else ()),
        "--report=/dev/termination-log",
    )
