"""The shovel service, which moves messages from its configured source to its destination."""

import asyncio
import shutil
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import grpc
from prometheus_client.metrics_core import Metric
from structlog.contextvars import bound_contextvars

from forebay.api.v1alpha1 import Shovel
from forebay.api.v1alpha1 import shovel as api
from forebay.common.clock import Clock
from forebay.common.errors import UnavailableError
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.pb.shovel.v1.shovel_pb2_grpc import ShovelServiceServicer, add_ShovelServiceServicer_to_server
from forebay.runtime.base_service import NOT_CONFIGURED, BaseService, NamespacedName
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.host import cancel_and_wait
from forebay.runtime.service import Degradation
from forebay.shovel import conduit, outfeed, reporting, router, store_destination, store_source
from forebay.shovel.configuration import ResolvedEndpoint, Selection, ShovelEnvironment, select
from forebay.shovel.endpoints import Location
from forebay.shovel.progress import Progress
from forebay.shovel.pump import Pump

SERVICE = pb.DESCRIPTOR.services_by_name["ShovelService"].full_name
FINISH_SECONDS = 5.0
"""Seconds that a stopping shovel waits for the destination to confirm the current message batch.

Messages that are still unconfirmed after that are not acknowledged at the source.
"""
ACKNOWLEDGE_SECONDS = 3.0
"""Extra seconds that a stopping shovel gets if its last batch is not finished after `FINISH_SECONDS`.

It uses them to acknowledge the messages that the destination has confirmed.
"""
CERTIFICATES = "certificates"
"""Subdirectory of the shovel's data directory that holds client certificates for remote Stores.

The certificates are written there because the Store client reads them from files.
"""


def opener(spec: api.Endpoint, clock: Clock) -> Callable[..., Any]:
    """Return the function that connects to the kind of source or destination that `spec` describes.

    That function takes the spec, a location and a client name, and returns an async context manager.
    """
    openers: dict[type[api.Endpoint], Callable[..., Any]] = {
        api.StoreSource: partial(store_source.open_queue, clock=clock),
        api.ConduitSource: conduit.open_subscription,
        api.RouterSource: router.open_thread,
        api.StoreDestination: partial(store_destination.open_address, clock=clock),
        api.ConduitDestination: conduit.open_uri,
        api.RouterDestination: router.open_recipient,
        api.OutfeedDestination: outfeed.open_outfeed,
        api.DeadLetterDestination: partial(store_destination.open_address, clock=clock, dead_letters=True),
    }
    return openers[type(spec)]


class ShovelServicer(ShovelServiceServicer):
    """Serves ShovelService."""

    def __init__(self, status: Callable[[], pb.GetShovelResponse]) -> None:
        self._status = status

    async def GetShovel(self, request: pb.GetShovelRequest, context: object) -> pb.GetShovelResponse:  # noqa: N802
        """Return the status."""
        return self._status()


class ShovelService(BaseService[Shovel, Selection]):
    """The service that runs one Shovel, which moves messages from a source to a destination.

    It stores no messages or read positions itself, because the source keeps each message until the destination has
    confirmed it.
    """

    name = "shovel"
    kind = "Shovel"
    watched = (f"{SERVICE}/GetShovel",)

    def __init__(
        self, identity: NamespacedName, directory: Path, environment: ShovelEnvironment, clock: Clock | None = None
    ) -> None:
        super().__init__(identity, directory, clock)
        self.progress = Progress(self._clock)
        self._environment = environment
        self._endpoints: Mapping[str, ResolvedEndpoint] = {}
        self._pump: Pump | None = None
        self._running: asyncio.Task[None] | None = None

    def register(self, server: grpc.aio.Server) -> Sequence[str]:
        """Add the gRPC service, and return its name."""
        add_ShovelServiceServicer_to_server(ShovelServicer(self.status), server)
        return [SERVICE]

    def _select(self, document: ConfigDocument, *, dry_run: bool) -> Selection:
        return select(document, self._identity, self._environment)

    async def _configure(self, resource: Shovel, selection: Selection) -> Sequence[ResourceResult]:
        endpoints = selection.endpoints or self._endpoints
        max_hops = resource.spec.max_hops
        if resource.spec.pause or endpoints != self._endpoints or (self._pump and self._pump.max_hops != max_hops):
            await self._stop_pump()
        if self._pump is None and not resource.spec.pause:
            await self._start_pump(endpoints, max_hops)
        self._applied, self._endpoints = resource, endpoints
        return selection.results

    async def _start_pump(self, endpoints: Mapping[str, ResolvedEndpoint], max_hops: int) -> None:
        name, openers = self._identity[1], {}
        for role, endpoint in endpoints.items():
            tls = await asyncio.to_thread(self._certificate_directory, role, endpoint)
            client = f"shovel.{name}.dead-letters" if role == "deadLetter" else f"shovel.{name}"
            openers[role] = partial(
                opener(endpoint.spec, self._clock), endpoint.spec, Location(endpoint.address, tls), client
            )
        self._pump = Pump(
            name,
            openers["source"],
            openers["destination"],
            openers.get("deadLetter"),
            max_hops,
            self.progress,
            self._clock,
        )
        with bound_contextvars(shovel=name):
            self._running = self._tasks.spawn("pump", self._pump.run)

    def _certificate_directory(self, role: str, endpoint: ResolvedEndpoint) -> Path | None:
        """Return the directory of the TLS certificate for connecting to a source or destination.

        If that endpoint has its own certificate in a Secret, the files are first written to disk.
        """
        if not endpoint.certificate:
            return self._environment.tls
        directory = self.directory / CERTIFICATES / role
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        for file, content in endpoint.certificate.items():
            (directory / file).write_text(content.reveal())
        return directory

    async def _stop_pump(self) -> None:
        if self._pump and self._running:
            self._pump.stop()
            await asyncio.wait([self._running], timeout=FINISH_SECONDS)
            if self._pump.give_up():
                await asyncio.wait([self._running], timeout=ACKNOWLEDGE_SECONDS)
            await cancel_and_wait(self._running)
            await asyncio.to_thread(shutil.rmtree, self.directory / CERTIFICATES, ignore_errors=True)
        self._pump = self._running = None
        self.progress.disconnected()

    def quiesce(self) -> None:
        """Stop taking new batches from the source."""
        if self._pump:
            self._pump.stop()

    async def drain(self) -> None:
        """Finish the batch in flight, disconnect, and unlock the data directory."""
        await self._stop_pump()
        await super().drain()

    def status(self) -> pb.GetShovelResponse:
        """Return the status. Raises `UnavailableError` until the service is configured."""
        if self._applied is None:
            raise UnavailableError(NOT_CONFIGURED.message, reason="NOT_CONFIGURED")
        return reporting.status(self._applied, self._endpoints, self.progress)

    def memory_limit(self) -> int:
        """Return the shovel's memory limit in bytes (`spec.memory`), or 0 before it is configured.

        With a limit, the process returns the freed buffers of large messages to the operating system.
        """
        return self._applied.spec.memory if self._applied else 0

    def collect(self) -> Iterable[Metric]:
        """Return the current metrics."""
        return reporting.metrics(self._applied, self.progress) if self._applied else ()

    def degradations(self) -> Sequence[Degradation]:
        """Return the problems that currently make the shovel report itself as degraded."""
        if self._applied is None:
            return [NOT_CONFIGURED]
        busy_since = self._pump.busy_since if self._pump else None
        return list(reporting.degradations(self._applied, self.progress, self._clock.monotonic(), busy_since))

    def warnings(self) -> Sequence[Degradation]:
        """Return a warning if the shovel lags behind its source although it is running and no endpoint is failing."""
        if self._applied is None or any(found.reason == "DestinationFailing" for found in self.degradations()):
            return ()
        return list(reporting.warnings(self._applied, self.progress))
