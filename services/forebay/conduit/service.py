"""The conduit service: what the runtime hosts, put together from a configuration."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import structlog

from forebay.conduit.configuration import Surroundings, select
from forebay.conduit.core.errors import ConduitError
from forebay.conduit.node import ServiceNode
from forebay.conduit.servicemetrics import service_metrics
from forebay.conduit.servicer import SERVICE, ConduitServicer
from forebay.conduit.specs import client_settings, lasting
from forebay.pb.conduit.v1.conduit_pb2_grpc import add_ConduitServiceServicer_to_server
from forebay.runtime.changes import Plan
from forebay.runtime.clock import SystemClock
from forebay.runtime.data_directory import DataFolder
from forebay.runtime.errors import FieldViolation
from forebay.runtime.service import Degradation, ResourceService
from forebay.spill.binding import SpillBinding
from forebay.spill.planning import planned_url

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from pathlib import Path

    import grpc
    from prometheus_client.metrics_core import Metric

    from forebay.api.v1alpha1 import AccessRule, ConduitNode
    from forebay.conduit.configuration import Identity, NodeConfig, Selection
    from forebay.runtime.clock import Clock
    from forebay.runtime.document import ConfigDocument
    from forebay.runtime.revisions import ResourceResult
    from forebay.runtime.tasks import Supervisor

Violations = dict[tuple[str, str], list[FieldViolation]]
"""What could not be brought about, by kind and name."""

log = structlog.stdlib.get_logger(__name__)

_NOT_CONFIGURED = Degradation("NotConfigured", "there is no valid configuration yet: see the results of the last Apply")


class ConduitNodeService(ResourceService):
    """One node of a configuration's ConduitNode."""

    name = "conduitnode"
    watched = (f"{SERVICE}/GetNode",)

    def __init__(self, identity: Identity, folder: Path, environment: Surroundings, clock: Clock | None = None) -> None:
        """`identity` is the namespace and name of the ConduitNode."""
        self._identity = identity
        self.resource = "ConduitNode", *identity
        self.folder = folder
        """Where its lock is, and the name under which it comes back to its Spill."""
        self._environment = environment
        self._clock = clock or SystemClock()
        self._data = DataFolder(folder)
        self._servicer = ConduitServicer()
        self._tasks: Supervisor
        self._resource: ConduitNode | None = None
        self._parts: NodeConfig | None = None
        self._startup_spec: dict[str, object] = {}
        """What of its spec holds for as long as it runs, by field."""
        self._spill = SpillBinding(self.name, folder, "/".join(identity))
        self.node: ServiceNode | None = None
        """None until it is configured."""

    def register(self, server: grpc.aio.Server) -> Sequence[str]:
        """ConduitService."""
        add_ConduitServiceServicer_to_server(self._servicer, server)
        return [SERVICE]

    async def start(self, tasks: Supervisor) -> None:
        """Lock the folder. Raises `SettingsError` when another process uses it."""
        self._tasks = tasks
        await self._data.take()

    async def apply(self, document: ConfigDocument) -> Sequence[ResourceResult]:
        """Make a configuration the one in force; a ConduitNode with a fault stays as it was."""
        selection = select(document, self._identity, self._environment)
        if not selection.present:
            log.error("the configuration does not have our ConduitNode", conduitnode="/".join(self._identity))
            return selection.results
        # Without a key, which may be missing for the moment, the last ones go on.
        parts, resource = selection.parts or self._parts, selection.node or self._resource
        if parts is None or resource is None:
            log.error("the configuration has no sound ConduitNode of ours", conduitnode="/".join(self._identity))
            return selection.results
        violations = await self._apply_selection(resource, parts, selection)
        return [result.but(*violations.get((result.kind, result.name), ())) for result in selection.results]

    async def plan(self, document: ConfigDocument) -> Plan:
        """Return the results that `apply` would give."""
        environment = replace(self._environment, managed_url=planned_url(self._environment.managed_url))
        return Plan(select(document, self._identity, environment).results)

    async def _apply_selection(self, resource: ConduitNode, parts: NodeConfig, selection: Selection) -> Violations:
        """Bring everything in line with a configuration."""
        violations: Violations = {}
        ours = violations.setdefault(("ConduitNode", self._identity[1]), [])
        problem = await self._open_node(resource, parts) if self.node is None else None
        if self.node is None or problem:
            return violations | {("ConduitNode", self._identity[1]): [problem] if problem else []}
        self._resource, self._parts = resource, parts
        ours += self._restart_violations(resource)
        try:
            await self.node.configure(
                parts.transport, client_settings(resource.spec), parts.keys, resource.spec.resources
            )
        except ConduitError as error:
            ours.append(FieldViolation("spec", str(error)))
        on_open = partial(self.node.spill_to, name=str(self._environment.ordinal))
        if spill_error := self._spill.apply(selection.url, selection.durability, resource.metadata.uid, on_open):
            spill = resource.spec.spill_ref
            violations["Spill", spill.name if spill else ""] = [FieldViolation("spec", spill_error)]
        return violations

    async def _open_node(self, resource: ConduitNode, parts: NodeConfig) -> FieldViolation | None:
        """Open the node; what keeps it from that."""
        clients = client_settings(resource.spec)
        node = ServiceNode(parts.settings, parts.transport, clients, self._clock, self._tasks)
        try:
            await node.start()
        except OSError as error:
            log.error("cannot listen for peers", problem=str(error))
            return FieldViolation("spec.listeners", f"{error.strerror or error}: give another port, or end who has it")
        self.node = self._servicer.node = node
        self._startup_spec = lasting(resource.spec)
        return None

    def _restart_violations(self, resource: ConduitNode) -> Iterable[FieldViolation]:
        """What only a restart changes."""
        for name, value in lasting(resource.spec).items():
            if value != self._startup_spec[name]:
                yield FieldViolation(name, "stays as it was until the service is started again: restart it")

    def quiesce(self) -> None:
        """Let streams end; clients attach again, here or elsewhere."""
        self._servicer.end()

    async def drain(self) -> None:
        """End the sessions once peers have what was published."""
        if self.node:
            await self.node.close()
        await self._data.release()

    def collect(self) -> Iterable[Metric]:
        """All figures of this moment."""
        return service_metrics(self.node) if self.node else ()

    def degradations(self) -> Sequence[Degradation]:
        """What the service does without."""
        if self.node is None or self._resource is None:
            return [_NOT_CONFIGURED]
        return degradations(self.node, self._resource)

    def access(self) -> Sequence[AccessRule]:
        """Who may call what."""
        return self._resource.spec.access if self._resource else ()


def degradations(node: ServiceNode, resource: ConduitNode) -> list[Degradation]:
    """What a configured node does without now."""
    found = [
        Degradation("ResourceRefused", f"the resource {uri} is not declared: {reason}; give it another id, or none")
        for uri, reason in node.problems()
    ]
    spill = resource.spec.spill_ref
    if spill is None:
        return found
    spill_error = "where its Redis is cannot be told: see what is wrong with it"
    if node.spill_manager:
        spill_error = node.spill_manager.problem
        found += node.spill_manager.losses.degradations("samples stored only there are lost")
        if detached := node.spill_manager.detached:
            owner, reason = next(iter(detached.items()))
            problem = f"{len(detached)} spools stay in Redis because they cannot be published ({owner}: {reason})"
            found.append(Degradation("SpoolDetached", f"{problem}; correct the configuration and restart the node"))
    if spill_error:
        problem = f"samples cannot be spilled ({spill_error}); publishers that spill wait"
        found.append(Degradation("SpillUnavailable", problem, "Spill", spill.name))
    return found
