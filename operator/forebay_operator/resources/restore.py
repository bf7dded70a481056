"""Describes the init container that restores a backup, and its access to object storage."""

from dataclasses import replace

from forebay.api.pods.container import ContainerSpec, secret_volume
from forebay.api.v1alpha1 import Outfeed, Service, Store
from forebay.api.v1alpha1.scheduledbackup import BackupStorage
from forebay.api.v1alpha1.workload import CA_KEY
from forebay_operator.resources.object_storage import storage_credentials

STORAGE_CA = "/etc/forebay/object-storage"


def restore_containers(resource: Service, service: ContainerSpec) -> list[ContainerSpec]:
    """Return the init container that restores a backup onto an empty volume, if `spec.restoreFrom` is set.

    Only this container gets the credentials for the object storage. The service's main container does not.
    """
    source = resource.spec.restore_from if isinstance(resource, Store | Outfeed) else None
    if source is None:
        return []
    kind, namespace, name = resource.identity
    paths = {volume.name: volume.path for volume in service.volumes}
    command = (
        *("forebay", "backup", "bootstrap", kind, f"{namespace}/{name}", source.location),
        *(f"--{volume}={paths[volume]}" for volume in ("config", "data", "tls")),
        *([f"--backup={source.backup}"] if source.backup else ()),
        *(["--allow-empty"] if source.allow_empty else ()),
        "--report=/dev/termination-log",
    )
    container = ContainerSpec("restore", service.image, command, service.volumes, service.resources)
    return [with_storage(container, source.object_storage, source.location)]


def with_storage(container: ContainerSpec, storage: BackupStorage, location: str) -> ContainerSpec:
    """Add the object storage's credentials and CA to a container that runs `forebay backup`.

    The Secret is mounted as optional, so that a service that has already been restored can still start if the Secret is
    gone.
    """
    container = replace(container, storage=storage_credentials(storage, location), reports_errors=True)
    if not storage.secret_name:
        return container
    volume = secret_volume("object-storage", STORAGE_CA, storage.secret_name, {CA_KEY: CA_KEY}, optional=True)
    return replace(
        container,
        command=(*container.command, f"--optional-ca={STORAGE_CA}/{CA_KEY}"),
        volumes=(*container.volumes, volume),
    )
