"""The conduit service: starts and reconfigures a node from its ConduitNode resource."""

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import grpc
import structlog
from prometheus_client.metrics_core import Metric

from forebay.api.v1alpha1 import ConduitNode
from forebay.common.clock import Clock
from forebay.common.ending import hand_over
from forebay.common.errors import FieldViolation
from forebay.conduit.configuration import ConduitEnvironment, NodeConfig, Selection, select
from forebay.conduit.configured_peers import ConfiguredPeers
from forebay.conduit.degradations import degradations, filling_subscriptions
from forebay.conduit.devices import admitted_devices, missing_key_files
from forebay.conduit.durable.formats import SubscriptionId
from forebay.conduit.durable.recovery import Recovered, recover
from forebay.conduit.node import ServiceNode
from forebay.conduit.service_metrics import service_metrics
from forebay.conduit.servicer import SERVICE, ConduitServicer
from forebay.conduit.specs import client_settings, restart_only_fields
from forebay.conduit.spilling.owners import parse_owner
from forebay.pb.conduit.v1.conduit_pb2_grpc import add_ConduitServiceServicer_to_server
from forebay.protocols.conduit.errors import ConduitError
from forebay.runtime.base_service import NOT_CONFIGURED, NamespacedName, Violations
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.service import Degradation
from forebay.spill import Spill, SpillError
from forebay.spill.binding import SpillBinding
from forebay.spill.resource import planned_url
from forebay.spill.service import SpillingService

RECOVERY_TIMEOUT = 3.0
"""Seconds that a starting node waits for Redis. After that it starts without its durable state, and loads it later."""

log = structlog.stdlib.get_logger(__name__)


class ConduitNodeService(SpillingService[ConduitNode, Selection]):
    """The conduit service: runs one pod's node of a ConduitNode resource."""

    name = "conduitnode"
    kind = "ConduitNode"
    outage_effect = "publishers that spill are blocked, and durable subscriptions cannot grow"
    loss_effect = "samples stored only there are lost"
    watched = (f"{SERVICE}/GetNode", f"{SERVICE}/ListSubscriptions")

    def __init__(
        self, identity: NamespacedName, directory: Path, environment: ConduitEnvironment, clock: Clock | None = None
    ) -> None:
        super().__init__(identity, directory, clock)
        self._environment = environment
        self._servicer = ConduitServicer()
        self._config: NodeConfig | None = None
        self._startup_spec: dict[str, object] = {}
        """The values at node startup of the spec fields that can change only with a restart, by field path."""
        self._spill = SpillBinding(
            self.name, directory, "/".join(identity), partial(_describe_owner, str(environment.ordinal)), identity[1]
        )
        self._peers = ConfiguredPeers(self._clock)
        self.node: ServiceNode | None = None
        """The running node, or None until a valid configuration has been applied and the node is listening."""

    def register(self, server: grpc.aio.Server) -> Sequence[str]:
        """Register ConduitService with the gRPC server."""
        add_ConduitServiceServicer_to_server(self._servicer, server)
        return [SERVICE]

    def _select(self, document: ConfigDocument, *, dry_run: bool) -> Selection:
        environment = self._environment
        if dry_run:
            environment = replace(environment, managed_url=planned_url(environment.managed_url))
        return select(document, self._identity, environment)

    def _can_run(self, selection: Selection) -> bool:
        return bool(selection.config or self._config)

    async def _configure(self, resource: ConduitNode, selection: Selection) -> Sequence[ResourceResult]:
        # While a key is temporarily missing, the last valid configuration stays in use.
        config = selection.config or self._config
        assert config is not None  # noqa: S101 checked by _can_run
        return selection.results_with(await self._apply_selection(resource, config, selection))

    async def _apply_selection(self, resource: ConduitNode, config: NodeConfig, selection: Selection) -> Violations:
        """Apply a configuration to the node, starting it if necessary, and return the errors."""
        violations: Violations = {}
        ours = violations.setdefault(("ConduitNode", self._identity[1]), [])
        spill_error = self._spill.apply(selection.url, selection.durability, resource.metadata.uid, lambda _: None)
        name, spill = str(self._environment.ordinal), self._spill.spill
        # Peers must find the durable subscriptions and retained samples in place as soon as the node listens.
        recovered = await _recover_promptly(spill, name) if spill and self.node is None else None
        problem = await self._open_node(resource, config) if self.node is None else None
        if self.node is None or problem:
            return violations | {("ConduitNode", self._identity[1]): [problem] if problem else []}
        self._applied, self._config = resource, config
        self.node.replicas = resource.spec.replicas
        self.node.peer_problems.remedy = config.remedy
        ours += self._restart_violations(resource)
        for missing in missing_key_files(resource, selection.document):
            log.error("a list of device keys is missing, so its devices are locked out", problem=str(missing))
        try:
            # Not from `config`, which can be outdated: a revocation must not wait for another error to be fixed.
            self.node.admit(admitted_devices(resource, selection.document))
        except ConduitError as error:
            ours.append(FieldViolation("spec.authentication.devices", str(error)))
        try:
            await self.node.configure(
                config.transport, client_settings(resource.spec), config.keys, resource.spec.resources
            )
        except ConduitError as error:
            ours.append(FieldViolation("spec", str(error)))
        if spill and self.node.spill_manager is None:
            self.node.spill_to(spill, name, recovered)
        if spill_error:
            reference = resource.spec.spill_ref
            violations["Spill", reference.name if reference else ""] = [FieldViolation("spec", spill_error)]
        return violations

    async def _open_node(self, resource: ConduitNode, config: NodeConfig) -> FieldViolation | None:
        """Start the node, or return the error that prevents it."""
        clients = client_settings(resource.spec)
        node = ServiceNode(config.settings, config.transport, clients, self._clock, self._tasks)
        try:
            await node.start()
        except OSError as error:
            log.error("cannot listen for peers", problem=str(error))
            return FieldViolation(
                "spec.listeners", f"{error.strerror or error}: choose another port or stop the process that is using it"
            )
        self.node = self._servicer.node = node
        self._startup_spec = restart_only_fields(resource.spec)
        return None

    def _restart_violations(self, resource: ConduitNode) -> Iterable[FieldViolation]:
        """Yield an error for each changed field that requires a restart."""
        for name, value in restart_only_fields(resource.spec).items():
            if value != self._startup_spec[name]:
                yield FieldViolation(
                    name, "cannot be changed while the service is running: restart it to apply the change"
                )

    def quiesce(self) -> None:
        """Begin the shutdown by ending all gRPC streams, so that clients reconnect to this or another pod.

        Running queries first get a limited time to finish.
        """
        if self._servicer.has_queries:
            self._tasks.spawn("last queries", self._finish_queries)
        else:
            self._end_streams()

    async def flush_streams(self, deadline: float) -> None:
        """At shutdown, wait briefly until subscribers have been sent their queued samples."""
        await self._servicer.flush_subscribers(deadline)

    async def _finish_queries(self) -> None:
        await hand_over(self._servicer.finish_queries())
        self._end_streams()

    def _end_streams(self) -> None:
        if self.node:
            self.node.withdraw_subscribers()
        self._servicer.end()

    async def drain(self) -> None:
        """Close the sessions, after waiting a limited time for peers to acknowledge the published samples."""
        if self.node:
            await self.node.close()
        elif self._spill.spill:
            await self._spill.spill.close()
        await super().drain()

    def collect(self) -> Iterable[Metric]:
        """Return the current metrics."""
        return [*service_metrics(self.node), *self._spill_metrics()] if self.node else ()

    def degradations(self) -> Sequence[Degradation]:
        """Return the service's current degradations."""
        if self.node is None or self._applied is None:
            return [NOT_CONFIGURED]
        return [*degradations(self.node, self._applied), *self._spill_degradations(), *self._unreachable_peers()]

    def _backlog_problem(self) -> str:
        manager = self.node.spill_manager if self.node else None
        return manager.problem if manager else ""

    def _backlog_warnings(self) -> Iterable[Degradation]:
        return filling_subscriptions(self.node) if self.node else ()

    def _unreachable_peers(self) -> list[Degradation]:
        # A node that does not scout never contacts these addresses.
        if self.node is None or self._applied is None or not self._applied.spec.scouting.enabled:
            return []
        # Finding the absent peers takes a lookup for each publisher, and this check is periodic.
        absent = self.node.absent_peers() if self.node.runtime.unreached else {}
        return self._peers.degradations(self.node.runtime, absent)


def _describe_owner(node: str, owner: str) -> str:
    if subscription := SubscriptionId.parse(node, owner):
        return f"subscription {subscription.name}"
    publisher = parse_owner(owner)
    return f"publisher {publisher.resource}" if publisher else "retained samples"


async def _recover_promptly(spill: Spill, name: str) -> Recovered | None:
    """Return what the node has stored in Redis, or None if that cannot be read in time."""
    with suppress(TimeoutError, SpillError):
        async with asyncio.timeout(RECOVERY_TIMEOUT):
            return await recover(spill, name)
    return None
