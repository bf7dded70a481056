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
from forebay.console.server import ConsoleServer
from forebay.console.source import ConsoleError, Endpoint, Ref, Resource
from forebay.hosting.host_options import HostOptions
from forebay.runtime.errors import AddressError
from forebay.runtime.network.address import Address, parse_address

if TYPE_CHECKING:
    from forebay.hosting.archives import LocalArchives
    from forebay.hosting.service_group import ServiceGroup
    from forebay.hosting.spill_compactions import LocalCompactions

log = structlog.stdlib.get_logger(__name__)

URL_FILE = "console-url"


class LocalSource:
    """The services of a `ServiceGroup`, called through their gRPC listeners like any client would."""

    interval = 2.0

    def __init__(
        self, group: "ServiceGroup", hosting: HostOptions, *runners: "LocalArchives | LocalCompactions"
    ) -> None:
        self.title = f"forebay up · {hosting.data}"
        self._group = group
        self._hosting = hosting
        self._runners = runners
        self._revisions: list[int] = []
        self._resources: list[Resource] = []

    async def resources(self) -> Sequence[Resource]:
        """Return the resources that are applied now, which may differ from the files."""
        documents = {Ref(*identity): host.document for identity, host in self._group.hosts.items()}
        if (revisions := [each.revision for each in documents.values()]) != self._revisions:
            found = {service: self._group.resources[service].manifest()["spec"] for service in documents}
            for service, document in documents.items():
                found.update(_specs_of(service, document.manifests))
            self._revisions, self._resources = revisions, [Resource(ref, spec) for ref, spec in found.items()]
        statuses = {identity: job.status for runner in self._runners for identity, job in runner.jobs.items()}
        return [replace(each, status=statuses[each.ref]) if each.ref in statuses else each for each in self._resources]

    @asynccontextmanager
    async def connect(self, service: Ref) -> AsyncIterator[Endpoint]:
        """Yield a service's address. With TLS, the console presents the certificate of the services themselves."""
        if not self._group.hosts[service].started.is_set():
            raise ConsoleError("the service has not started yet", "Wait for its --start-later delay.")
        address = self._hosting.client_address(self._group.resources[service])
        tls = self._hosting.tls
        yield Endpoint(address, tls, address.rpartition("@")[0] if tls else "")

    def diagnose(self, service: Ref) -> str:
        """Return the remedy for an unreachable service."""
        return "See the log of `forebay up`."


def _specs_of(service: Ref, manifests: Sequence[dict[str, Any]]) -> Iterator[tuple[Ref, Any]]:
    """Yield the specs of a service, its children, and the kinds that no service runs.

    Each service has the whole document, but only its own part is sure to be current.
    """
    for body in manifests:
        each = objects.Resource(body)
        try:
            ref = Ref(each.kind, str(each.metadata.get("namespace", "default")), each.name)
            kind = RESOURCE_KINDS[each.kind]
            parent = ref.sibling(kind.parent, kind.parent_of(each.spec).name)
            if not (kind.is_service or kind.parent) or service in (ref, parent):
                yield ref, dict(each.spec)
        except (AttributeError, KeyError, TypeError, ValueError):
            continue  # the service has refused it, and reports that


@asynccontextmanager
async def open_console(
    address: Address | None, group: "ServiceGroup", hosting: HostOptions, *runners: "LocalArchives | LocalCompactions"
) -> AsyncIterator[str]:
    """Serve the console for the block, and yield its URL: empty without an address, or if it cannot be bound."""
    if address is None:
        yield ""
        return
    listeners = (each for service in group.resources.values() for each in listener_addresses(service, hosting).values())
    async with ConsoleServer(address, lambda: LocalSource(group, hosting, *runners)) as server:
        url = ""
        try:
            url = await server.start(reserved={parse_address(each).port for each in listeners})
        except AddressError as error:
            log.warning("continuing without the console", problem=str(error))
        yield url


def hide_url(url: str, data: Path) -> str:
    """Write the console's URL to a private file, since output is often logged. Returns what to print instead."""
    path = data / URL_FILE
    try:
        path.unlink(missing_ok=True)
        path.touch(mode=0o600, exist_ok=False)
        path.write_text(f"{url}\n")
    except OSError as error:  # A full disk must not keep the services from starting.
        return f"unavailable, because {path} cannot be written: {error.strerror}"
    return f"its URL is in {path}"
