"""The announcer's entry point for the runtime: applies configurations and reports degradations."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import grpc
from aiohttp import web
from prometheus_client.metrics_core import Metric

from forebay.announcer.configuration import Selection, select
from forebay.announcer.frontends.stats_page import PATH
from forebay.announcer.persistence.job_store import describe_owner
from forebay.announcer.service_metrics import service_metrics
from forebay.announcer.servicer import SERVICE, AnnouncerServicer
from forebay.announcer.tracker import Tracker
from forebay.api.v1alpha1 import Announcer
from forebay.common.clock import Clock
from forebay.common.errors import FieldViolation
from forebay.pb.announcer.v1.announcer_pb2_grpc import add_AnnouncerServiceServicer_to_server
from forebay.runtime.base_service import NOT_CONFIGURED, NamespacedName, Violations
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.host_environment import HostEnvironment
from forebay.runtime.service import Degradation
from forebay.spill.binding import SpillBinding
from forebay.spill.resource import planned_url
from forebay.spill.service import SpillingService

if TYPE_CHECKING:
    from aiohttp.typedefs import Handler


class AnnouncerService(SpillingService[Announcer, Selection]):
    """Runs one Announcer resource."""

    name = "announcer"
    kind = "Announcer"
    outage_effect = "a restart would lose pending jobs"
    loss_effect = "jobs in memory are stored again, and overflow jobs are lost"
    watched = (f"{SERVICE}/ListForwarders", f"{SERVICE}/GetQueue")

    def __init__(
        self, identity: NamespacedName, directory: Path, environment: HostEnvironment, clock: Clock | None = None
    ) -> None:
        super().__init__(identity, directory, clock)
        self._environment = environment
        self._servicer = AnnouncerServicer(self._clock)
        self._tracker: Tracker | None = None
        self._spill = SpillBinding(self.name, directory, label=describe_owner, resource=identity[1])

    @property
    def tracker(self) -> Tracker | None:
        """The running tracker; None until a valid configuration is applied."""
        return self._tracker

    def register(self, server: grpc.aio.Server) -> Sequence[str]:
        """Add the gRPC service, and return its name."""
        add_AnnouncerServiceServicer_to_server(self._servicer, server)
        return [SERVICE]

    def pages(self) -> Mapping[str, Handler]:
        """Return the handler of the full `/stats` page."""
        return {PATH.decode(): self._stats}

    async def _stats(self, request: web.Request) -> web.Response:
        if self._tracker is None:
            raise web.HTTPServiceUnavailable(text="the Announcer has no valid configuration yet: see /readyz\n")
        page = self._tracker.full_stats(request.rel_url.raw_query_string.encode(errors="replace"))
        return web.Response(body=page.body, status=page.status, headers={"Content-Type": page.content_type.decode()})

    def _select(self, document: ConfigDocument, *, dry_run: bool) -> Selection:
        managed_url = self._environment.managed_url
        return select(document, self._identity, planned_url(managed_url) if dry_run else managed_url)

    async def _configure(self, resource: Announcer, selection: Selection) -> Sequence[ResourceResult]:
        tracker, spec = self._tracker, resource.spec
        forwarders, paused = selection.forwarders, selection.paused
        if tracker is None:
            tracker = Tracker(spec, self.directory, self._clock)
            await tracker.open(forwarders, paused)
            tracker.start(self._tasks)
            self._tracker = self._servicer.tracker = tracker
        else:
            rejected = selection.rejected("Forwarder")
            kept = [state.spec for state in tracker.dispatcher.forwarders.all() if state.name in rejected]
            tracker.configure(spec, [*forwarders, *kept], paused)
        violations: Violations = {}
        persist_jobs = partial(tracker.persist_jobs, tasks=self._tasks)
        if problem := self._spill.apply(selection.url, selection.durability, resource.metadata.uid, persist_jobs):
            violations["Spill", spec.spill_ref.name if spec.spill_ref else ""] = [FieldViolation("spec", problem)]
        for protocol, problem in (await tracker.listen(self._environment.listen_address)).items():
            found = violations.setdefault(("Announcer", self._identity[1]), [])
            found.append(FieldViolation(f"spec.listeners.{protocol}", problem))
        self._applied = resource
        return selection.results_with(violations)

    def quiesce(self) -> None:
        """Do nothing: announces are accepted until `drain` closes the listeners."""

    async def drain(self) -> None:
        """Stop listening, finish in-flight requests and persist all state."""
        if self._tracker:
            await self._tracker.close(self._tasks)
        if self._spill.spill:
            await self._spill.spill.close()
        await super().drain()

    def memory_limit(self) -> int:
        """Return the configured memory limit in bytes, or 0 before a configuration is applied.

        The announcer refuses new clients when its memory use nears this limit.
        """
        return self._applied.spec.memory if self._applied else 0

    def collect(self) -> Iterable[Metric]:
        """Return the current metrics."""
        return [*service_metrics(self._tracker), *self._spill_metrics()] if self._tracker else ()

    def degradations(self) -> Sequence[Degradation]:
        """Return the announcer's current problems, such as a disabled upstream tracker or a failed listener."""
        if self._tracker is None or self._applied is None:
            return [NOT_CONFIGURED]
        return [*degradations(self._tracker), *self._spill_degradations()]

    def _backlog_problem(self) -> str:
        jobs = self._tracker.jobs if self._tracker else None
        return jobs.problem if jobs else ""


def degradations(tracker: Tracker) -> list[Degradation]:
    """Return the problems of a running announcer, such as disabled upstream trackers or failed listeners."""
    found = [
        Degradation(
            "ForwarderDisabled",
            f"the forwarder is disabled ({state.reason}): fix the cause, then enable it or change its spec",
            "Forwarder",
            state.name,
        )
        for state in tracker.disabled()
    ]
    for state in tracker.dispatcher.forwarders.all():
        if state.disabled:
            continue
        if state.breaker.is_open:
            problem = (
                f"the forwarder is suspended ({state.reason}), and misses new announces until its tracker recovers"
            )
        elif error := state.unresolved_error:
            problem = f"no announce has succeeded since the last error ({error.reason})"
        else:
            continue
        remedy = "check the tracker and spec.url"
        found.append(Degradation("ForwarderUnavailable", f"{problem}: {remedy}", "Forwarder", state.name))
    found += [
        Degradation("NotListening", f"{problem} (retrying automatically)")
        for problem in tracker.listeners.problems.values()
    ]
    found += tracker.refusals.degradations()
    if tracker.blocked.problem:
        found.append(
            Degradation(
                "SnapshotFailed", f"{tracker.blocked.problem}; a restart would re-enable the disabled forwarders"
            )
        )
    if tracker.swarms.problem:
        found.append(Degradation("SnapshotFailed", f"{tracker.swarms.problem}; a restart would lose peers"))
    return found
