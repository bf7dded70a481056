"""The console of `forebay up`: its listener, and its view of the services in this process."""

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import structlog

from forebay.api.kinds import RESOURCE_KINDS
from forebay.cli.hosting.summary import listener_addresses
from forebay.cli.kubectl import objects
from forebay.common.errors import AddressError
from forebay.common.network.address import Address, parse_address
from forebay.console.server import ConsoleServer
from forebay.console.source import ConsoleError, Endpoint, Ref, Resource
from forebay.hosting.host_options import HostOptions
from forebay.hosting.service_group import ServiceGroup
from forebay.hosting.spill_compactions import LocalCompactions

if TYPE_CHECKING:
    from forebay.hosting.archives import LocalArchives

log = structlog.stdlib.get_logger(__name__)

URL_FILE = "console-url"


class LocalSource:
    """Gives the web console access to the services that `forebay up` runs in this process.

    The console calls them through their gRPC listeners, like any other client.
    """

    interval = 2.0

    def __init__(self, group: ServiceGroup, hosting: HostOptions, *runners: LocalArchives | LocalCompactions) -> None:
        self.title = f"forebay up · {hosting.data}"
        self._group = group
        self._hosting = hosting
        self._runners = runners
        self._revisions: list[int] = []
        self._resources: list[Resource] = []

    async def resources(self) -> Sequence[Resource]:
        """Return the resources that the running services have applied, which may differ from the manifest files."""
        documents = {Ref(*identity): host.document for identity, host in self._group.hosts.items()}
        if (revisions := [document.revision for document in documents.values()]) != self._revisions:
            found = {service: self._group.resources[service].manifest()["spec"] for service in documents}
            for service, document in documents.items():
                found.update(_specs_of(service, document.manifests))
            self._revisions, self._resources = revisions, [Resource(ref, spec) for ref, spec in found.items()]
        statuses = {identity: job.status for runner in self._runners for identity, job in runner.jobs.items()}
        return [
            replace(entry, status=statuses[entry.ref]) if entry.ref in statuses else entry for entry in self._resources
        ]

    @asynccontextmanager
    async def connect(self, service: Ref) -> AsyncIterator[Endpoint]:
        """Yield the gRPC endpoint at which the web console calls a service.

        With TLS, the console authenticates with the same certificate that the services use.
        """
        if not self._group.hosts[service].started.is_set():
            raise ConsoleError("the service has not started yet", "Wait for its --start-later delay.")
        address = self._hosting.client_address(self._group.resources[service])
        tls = self._hosting.tls
        yield Endpoint(address, tls, address.rpartition("@")[0] if tls else "")

    def diagnose(self, service: Ref) -> str:
        """Return the remedy for an unreachable service."""
        return "See the log of `forebay up`."


def _specs_of(service: Ref, manifests: Sequence[dict[str, Any]]) -> Iterator[tuple[Ref, Any]]:
    """Yield the specs of a service, of its child resources, and of the resources that belong to no service.

    `manifests` is that service's copy of the whole configuration. The resources of other services are skipped, because
    this copy of them may be out of date.
    """
    for body in manifests:
        manifest = objects.Resource(body)
        try:
            ref = Ref(manifest.kind, str(manifest.metadata.get("namespace", "default")), manifest.name)
            kind = RESOURCE_KINDS[manifest.kind]
            parent = ref.sibling(kind.parent, kind.parent_of(manifest.spec).name)
            if not (kind.is_service or kind.parent) or service in (ref, parent):
                yield ref, dict(manifest.spec)
        except AttributeError, KeyError, TypeError, ValueError:
            continue  # the service has refused it, and reports that


@asynccontextmanager
async def open_console(
    address: Address | None, group: ServiceGroup, hosting: HostOptions, *runners: LocalArchives | LocalCompactions
) -> AsyncIterator[str]:
    """Run the web console for the duration of the `async with` block, and yield its URL.

    The URL is empty, and no console runs, if `address` is None or cannot be bound.
    """
    if address is None:
        yield ""
        return
    listeners = (
        listen for service in group.resources.values() for listen in listener_addresses(service, hosting).values()
    )
    async with ConsoleServer(address, lambda: LocalSource(group, hosting, *runners)) as server:
        url = ""
        try:
            url = await server.start(reserved={parse_address(listen).port for listen in listeners})
        except AddressError as error:
            log.warning("continuing without the console", problem=str(error))
        yield url


def hide_url(url: str, data: Path) -> str:
    """Write the web console's URL to a private file, and return a text that says where to find it.

    The URL itself is not printed, because a command's output often ends up in logs.
    """
    path = data / URL_FILE
    try:
        path.unlink(missing_ok=True)
        path.touch(mode=0o600, exist_ok=False)
        path.write_text(f"{url}\n")
    except OSError as error:  # A full disk must not keep the services from starting.
        return f"unavailable, because {path} cannot be written: {error.strerror}"
    return f"its URL is in {path}"
