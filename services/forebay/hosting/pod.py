"""Runs one service in a Kubernetes pod.

The initial configuration comes from a mounted Secret. The operator sends later ones with the Apply call.
"""

import asyncio
import dataclasses
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import structlog

from forebay.api import ParsedManifest, read_objects
from forebay.api.v1alpha1 import ConduitNode, Outfeed, Router, Shovel, Store
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.common.command_errors import ConfigurationError, InputError
from forebay.common.errors import InvalidArgumentError
from forebay.hosting.addresses import cluster_address
from forebay.hosting.data_directories import adopt_volume, warn_of_unused
from forebay.hosting.host_options import HostOptions
from forebay.hosting.replicas import conduit_pod, router_pod_environment, store_cluster
from forebay.hosting.service_kind import ServiceKind, service_kind
from forebay.hosting.shutdown_limit import limit_shutdown
from forebay.msgstore import RealDisk, replace
from forebay.runtime import ConfigDocument, Host, HostSettings, ResourceResult, Service, serve
from forebay.runtime.base_service import BaseService
from forebay.runtime.config.document import decode
from forebay.runtime.config.parts import INDEX, MOUNT_SUFFIX, assemble, read_parts
from forebay.runtime.host_environment import HostEnvironment
from forebay.runtime.network.dual_stack import EVERYWHERE
from forebay.runtime.service import ResourceService
lazy from forebay.outfeed import OutfeedEnvironment, OutfeedService
lazy from forebay.router.service import RouterService
lazy from forebay.shovel.configuration import ShovelEnvironment
lazy from forebay.shovel.service import ShovelService
lazy from forebay.store.service import StoreService

REVISION, DOCUMENT = "revision", "document"
"""Names of two files in a pod's mounted configuration.

One has the revision as a decimal number. The other has the configuration document, as encoded by
`forebay.runtime.config.document.encode`. A large configuration has an index and several pieces instead of the document
file.
"""
REMEDY = "The operator writes the configuration. The pod restarts until it is valid."
APPLIED = "revision"
"""File in the data directory that records the last applied revision."""
POLL_SECONDS = 5.0
"""Interval between checks of the mounted configuration. Kubernetes can take two minutes to update it."""
CLIENT_TLS = "client-tls"
"""Name of the directory in which the operator mounts a Shovel's client certificate.

It is next to the directory of the server certificate.
"""

log = structlog.stdlib.get_logger(__name__)


class PodHost(Host):
    """Runs the service of a pod, and keeps it from returning to an older configuration after a restart.

    It saves the last applied revision on disk, because the Secret that is mounted in a restarted container can be older
    than the configuration that the operator last sent. If the service applied the older one, it would stop serving any
    queue or peer added since. It would then confirm messages without storing them for that queue or peer.
    """

    def __init__(self, service: Service, settings: HostSettings, directory: Path, document: ConfigDocument) -> None:
        """Prepare to run a service whose data is in `directory`.

        The initial configuration `document` is ignored if its revision is older than the last applied one.
        """
        self._directory = directory
        self.min_revision = last_applied_revision(directory)
        """The lowest configuration revision that this pod may apply.

        It is read from the data directory, which records the last applied revision.
        """
        self.stale = document.revision < self.min_revision
        if isinstance(service, BaseService):
            service.admit_no_clients()
        super().__init__(service, settings, None if self.stale else document)

    async def _apply(self, document: ConfigDocument) -> Sequence[ResourceResult]:
        try:
            await asyncio.to_thread(replace, RealDisk(self._directory), APPLIED, str(document.revision).encode())
        except OSError as error:
            # A full disk must not block a change that may free it.
            log.warning("cannot record the applied revision", revision=document.revision, reason=error.strerror)
        return await super()._apply(dataclasses.replace(document, from_kubernetes=True))


def last_applied_revision(directory: Path) -> int:
    """Return the last applied revision, or 0 if there is none."""
    with suppress(FileNotFoundError, ValueError):
        return int((directory / APPLIED).read_text())
    return 0


async def run(hosting: HostOptions, resource: ServiceResource, directory: Path, document: ConfigDocument) -> None:
    """Run one service in a Kubernetes pod.

    `document` is the configuration that is mounted at `directory`. If it is older than the last applied one, the
    service waits for a newer configuration.
    """
    data = hosting.directory(resource)
    await adopt_volume(data)
    warn_of_unused([data])
    service = make_pod(resource, service_host(resource), data, hosting.tls)
    host = PodHost(service, hosting.settings(resource), data, document)
    if host.stale:
        last = host.min_revision
        log.warning(
            "the mounted configuration is older than the last applied one", revision=document.revision, last=last
        )
        host.tasks.spawn("mounted configuration watcher", lambda: watch_mounted_config(host, directory, last))
    await serve([host], on_stop=limit_shutdown)


def make_pod(resource: ServiceResource, service: str, directory: Path, tls: Path | None) -> ResourceService:
    """Create the Forebay service that runs in this pod.

    `service` is the DNS name of its Kubernetes Service. Raises `SettingsError`.
    """
    identity = resource.metadata.namespace, resource.metadata.name
    environment = HostEnvironment(listen_address=EVERYWHERE, tls=tls)
    if isinstance(resource, Outfeed):
        return OutfeedService(identity, directory, OutfeedEnvironment(**vars(environment), target_host=service_host))
    if isinstance(resource, Store) and resource.spec.mirrors:
        return StoreService(identity, directory, cluster=store_cluster(resource, service, tls))
    if isinstance(resource, Router):
        return RouterService(identity, directory, router_pod_environment(service, environment))
    if isinstance(resource, ConduitNode):
        return conduit_pod(identity, directory, service, environment)
    if isinstance(resource, Shovel):
        client_tls = tls.with_name(CLIENT_TLS) if tls else None
        return ShovelService(identity, directory, ShovelEnvironment(address=cluster_address, tls=client_tls))
    return service_kind(resource).make(identity, directory, environment)


async def watch_mounted_config(host: Host, directory: Path, min_revision: int) -> None:
    """Poll the configuration that is mounted in the pod, and apply it once its revision reaches `min_revision`.

    Polling stops as soon as any configuration is applied, such as by an Apply call.
    """
    while not host.configuration.revisions.current:
        await asyncio.sleep(POLL_SECONDS)
        with suppress(ConfigurationError):
            document = await asyncio.to_thread(read_document, directory)
            if host.state.ready and document.revision >= min_revision:
                await host.configuration.apply(document)


def service_host(resource: ServiceResource) -> str:
    """Return the DNS name of a service's Kubernetes Service."""
    return f"{resource.metadata.name}-{service_kind(resource).lower_name}.{resource.metadata.namespace}.svc"


def read_document(directory: Path) -> ConfigDocument:
    """Read the mounted configuration. Raises `ConfigurationError` if it is missing or invalid."""
    try:
        # Kubernetes updates both files by swapping a symlink. Resolve it once so that both are of the same version.
        resolved = (directory / REVISION).resolve(strict=True).parent
        revision = (resolved / REVISION).read_text()
        has_parts = (resolved / INDEX).exists()
        data = (resolved / (INDEX if has_parts else DOCUMENT)).read_bytes()
    except (OSError, UnicodeDecodeError) as error:
        problem = error.strerror if isinstance(error, OSError) else f"{REVISION} is not valid text"
        raise ConfigurationError(f"{directory} contains no configuration: {problem}", REMEDY) from error
    if not (revision.strip().isascii() and revision.strip().isdigit()):
        raise ConfigurationError(f"{directory / REVISION} is not a number", REMEDY)
    try:
        if has_parts:
            directories = resolved, directory.with_name(directory.name + MOUNT_SUFFIX)
            return assemble(int(revision), read_parts(data, partial(_read_piece, directories)))
        return decode(int(revision), data)
    except InvalidArgumentError as error:
        raise ConfigurationError(f"{directory}: {error.message}", REMEDY) from error


def _read_piece(directories: Iterable[Path], name: str) -> bytes | None:
    for directory in directories:
        with suppress(OSError):
            return (directory / name).read_bytes()
    return None


def find_resource(document: ConfigDocument, kind: ServiceKind, name: str) -> ServiceResource:
    """Return the resource of a kind whose NAMESPACE/NAME is `name`.

    Raises `InputError` if it is not in the document, and `ConfigurationError` if it is invalid.
    """
    candidates = [parsed for parsed in read_objects(document.manifests) if parsed.kind == kind.title]
    found = next((parsed for parsed in candidates if _namespaced_name(parsed) == name), None)
    if found is None:
        names = ", ".join(map(_namespaced_name, candidates)) or "none"
        wanted = f"{kind.title} {name or 'without a name'}"
        raise InputError(f"the configuration has no {wanted}", f"Set --name to one of: {names}.")
    # A missing dependency, such as a Spill, must not prevent listening: a later Apply can supply it.
    if not isinstance(found.resource, kind.model):
        raise ConfigurationError(f"the {kind.title} {name} is invalid: {_join(found.violations)}", REMEDY)
    return found.resource


def _namespaced_name(parsed: ParsedManifest) -> str:
    return f"{parsed.namespace}/{parsed.name}"


def _join(violations: Iterable[object]) -> str:
    return "; ".join(map(str, violations))
