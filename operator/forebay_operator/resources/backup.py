"""Builds the Job of a scheduled backup, and the init container that restores one."""

from dataclasses import replace

from forebay.api.quantities import format_duration
from forebay.api.v1alpha1 import Outfeed, Store
from forebay.api.v1alpha1.scheduledbackup import BackupStorage, RestoreSource, ScheduledBackup
from forebay.api.v1alpha1.workload import PodOptions, PodSecurityContext
from forebay.runtime.s3.access import VARIABLES
from forebay.runtime.s3.transfer import part_size
from forebay.runtime.security.certificates import AUTHORITIES
from forebay.util.sizes import MEBIBYTE
from forebay_operator.body import Body
from forebay_operator.compactions.run import DUE, GENERATION, TRIGGER, Run, Trigger, format_time
from forebay_operator.principals import server_name
from forebay_operator.resources.body import quantity
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.ownership import owned
from forebay_operator.resources.pod_spec import (
    ContainerSpec,
    add_variables,
    mount,
    pod_template,
    secret_volume,
    volume_source,
)
from forebay_operator.resources.purge import ignore_disruptions
from forebay_operator.resources.spark_pods import COMPONENT, DRIVER
from forebay_operator.resources.spark_run import RUN
from forebay_operator.settings import Settings

ROLE = "backup"
CLIENT_TLS, STORAGE_CA = "/etc/forebay/client-tls", "/etc/forebay/object-storage"
BASE_MEMORY = 256 * MEBIBYTE
REFUSED = 2
"""The exit status of a backup that no retry can help."""


def certificate_secret(backup: ScheduledBackup) -> str:
    """Return the name of the Secret with the client certificate of the Jobs."""
    return f"{backup.metadata.name}-{ROLE}-tls"


def backup_job(backup: ScheduledBackup, target: Store | Outfeed, run: Run, settings: Settings) -> Body:
    """Build a run's Job. Jobs are immutable: create it, never re-apply it."""
    memory = quantity(BASE_MEMORY + 2 * part_size(target.spec.storage.size))
    process = ContainerSpec(
        name=ROLE,
        image=settings.image.name,
        command=_upload_command(backup, target, run),
        volumes=(secret_volume("tls", CLIENT_TLS, certificate_secret(backup)),),
        resources={"requests": {"cpu": "50m", "memory": memory}, "limits": {"memory": memory}},
    )
    template = pod_template(backup, ROLE, process, settings, settings.service, backup.spec.pod or PodOptions())
    template["metadata"]["labels"] |= {RUN: run.name, COMPONENT: DRIVER}
    template["spec"]["restartPolicy"] = "Never"
    _use_storage(template["spec"], template["spec"]["containers"][0], backup.spec.object_storage)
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
        "--report=/dev/termination-log",
    )


def with_restore(objects: list[Body], resource: Store | Outfeed) -> list[Body]:
    """Return a service's objects, with `spec.restoreFrom` applied to its StatefulSet."""
    if source := resource.spec.restore_from:
        [pod] = (body["spec"]["template"]["spec"] for body in objects if body["kind"] == "StatefulSet")
        _add_restore_container(pod, ServiceNames.of(resource), source)
    return objects


def _add_restore_container(pod: Body, names: ServiceNames, source: RestoreSource) -> None:
    """Add the init container that fills an empty volume. The service's own container gets no S3 credentials."""
    service = pod["containers"][0]
    paths = {each["name"]: each["mountPath"] for each in service["volumeMounts"]}
    shared = ("env", "image", "imagePullPolicy", "resources", "securityContext", "volumeMounts")
    command = [
        *("forebay", "backup", "bootstrap", names.kind, f"{names.namespace}/{names.name}", source.location),
        *(f"--{volume}={paths[volume]}" for volume in ("config", "data", "tls")),
        *([f"--backup={source.backup}"] if source.backup else ()),
        *(["--allow-empty"] if source.allow_empty else ()),
        "--report=/dev/termination-log",
    ]
    container = {"name": "restore", "command": command, **{name: service[name] for name in shared if name in service}}
    _use_storage(pod, container, source.object_storage)
    pod["initContainers"] = [container]


def _use_storage(pod: Body, container: Body, storage: BackupStorage) -> None:
    """Give a container the Secret's settings. All are optional, so that a restored service starts without it."""
    secret = storage.secret_ref.name
    volume = secret_volume("object-storage", STORAGE_CA, secret, {AUTHORITIES: AUTHORITIES})
    volume = replace(volume, source={"secret": {**volume.source["secret"], "optional": True}})
    pod["volumes"].append(volume_source(volume, PodSecurityContext()))  # a CA certificate is public
    container["volumeMounts"] = [*container["volumeMounts"], mount(volume)]
    container["command"].append(f"--optional-ca={STORAGE_CA}/{AUTHORITIES}")
    variables = [
        {"name": key, "valueFrom": {"secretKeyRef": {"name": secret, "key": key, "optional": True}}}
        for key in VARIABLES
    ]
    add_variables(container, variables)
    container["terminationMessagePolicy"] = "FallbackToLogsOnError"
