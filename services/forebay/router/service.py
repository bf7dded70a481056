"""The router service: builds a router node from the configuration and runs it in the service runtime."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

import grpc
from prometheus_client.metrics_core import Metric

from forebay.api.access.methods import LINK
from forebay.api.access.policy import Policy
from forebay.api.v1alpha1 import AccessRule, Router
from forebay.common.clock import Clock
from forebay.common.errors import CertificateError, FieldViolation
from forebay.common.network.address import Address, with_alias
from forebay.pb.router.v1.router_pb2 import SEVERITY_ERROR
from forebay.protocols.router.skal import ALARM_BLOCK_LIMIT, ALARM_RECIPIENT_STALLED
from forebay.router.configuration import RouterEnvironment, Selection, select
from forebay.router.links.settings import LinksSettings
from forebay.router.node import RouterNode
from forebay.router.overflow.owners import describe_owner
from forebay.router.service_metrics import service_metrics
from forebay.router.servicer import SERVICE, RouterServicer, add_to_server
from forebay.router.socket_listeners import SocketListeners
from forebay.router.specs import domain_rules, retry_settings, router_settings
from forebay.runtime.base_service import NOT_CONFIGURED, NamespacedName, Violations
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.grpc.socket_context import GrpcServerInfo
from forebay.runtime.service import Degradation
from forebay.spill.binding import SpillBinding
from forebay.spill.resource import planned_url
from forebay.spill.service import SpillingService

GROUP_LOSS_SECONDS = 300.0
"""Time for which the router stays degraded after a group message was lost."""
MAX_NAMED_ALARMS = 3
"""Maximum number of alarms about paused senders, and of errors, that the Router's status message names."""


class RouterService(SpillingService[Router, Selection]):
    """The service that runs one replica of a Router: it applies the configuration and serves the gRPC API."""

    name = "router"
    kind = "Router"
    outage_effect = "senders retain messages that exceed the queues"
    loss_effect = "senders resend the messages that they keep, and others are lost"
    watched = (f"{SERVICE}/GetRouter", f"{SERVICE}/ListAlarms")

    def __init__(
        self, identity: NamespacedName, directory: Path, environment: RouterEnvironment, clock: Clock | None = None
    ) -> None:
        super().__init__(identity, directory, clock)
        self._environment = environment
        replicas = environment.server_name
        self._replica_rules = [AccessRule(principal=replicas, methods=(LINK,))] if replicas else []
        self._servicer = RouterServicer()
        self._links: LinksSettings = LinksSettings()
        self._spill = SpillBinding(self.name, directory, label=describe_owner, resource=identity[1])
        self.node: RouterNode | None = None
        """The running router; None until the service is configured."""

    @property
    def router_name(self) -> str:
        """Name of this router within its domain."""
        return self._environment.name or self._identity[1]

    def register(self, server: grpc.aio.Server) -> Sequence[str]:
        """Add the gRPC service, and return its name."""
        add_to_server(self._servicer, server)
        return [SERVICE]

    def listening(self, server: GrpcServerInfo) -> None:
        """Prepare the Unix and TCP sockets over which clients can connect without gRPC.

        They use the certificates and access rules of the gRPC server, which is now listening.
        """
        self._servicer.sockets = SocketListeners(server, self._servicer.attach_socket)
        self._servicer.grace = server.grace
        self._servicer.denied_parts = server.guard.authorizer.denied_parts

    def _select(self, document: ConfigDocument, *, dry_run: bool) -> Selection:
        environment = self._environment
        if dry_run:
            environment = replace(environment, managed_url=planned_url(environment.managed_url))
        return select(document, self._identity, environment)

    def _apply_users(self, selection: Selection) -> None:
        self._servicer.apply_roles()

    async def _configure(self, resource: Router, selection: Selection) -> Sequence[ResourceResult]:
        violations = await self._apply_to_node(resource, selection)
        self._applied = resource
        return selection.results_with(violations)

    async def _apply_to_node(self, router: Router, selection: Selection) -> Violations:
        settings = router_settings(router.spec, self.router_name)
        links = self._links_settings(router, selection)
        violations: Violations = {}
        ours = violations.setdefault(("Router", self._identity[1]), [])
        node = self.node or RouterNode(settings, links, self._clock, self._tasks)
        # Before any process can attach, so that a returning thread finds its backlog.
        if problem := self._spill.apply(
            selection.url, selection.durability, router.metadata.uid, lambda spill: node.spill(spill, self.router_name)
        ):
            violations["Spill", router.spec.spill_ref.name if router.spec.spill_ref else ""] = [
                FieldViolation("spec", problem)
            ]
        problem = ""
        try:
            if self.node is None:
                self.node = self._servicer.node = node
                problem = await node.start()
            else:
                problem = await node.configure(settings, links)
                ours += _restart_required(router, node)
        except CertificateError as error:
            ours.append(FieldViolation("spec.tls", f"cannot create links: {error}"))
        self._links = links
        if problem:
            ours.append(
                FieldViolation(
                    "spec.listeners.udp", f"{problem}: choose another port or stop the process that is using it"
                )
            )
        if problem := await self._listen(router):
            ours.append(FieldViolation("spec.listeners.tcp", problem))
        return violations

    async def _listen(self, router: Router) -> str:
        sockets, tcp = self._servicer.sockets, router.spec.listeners.tcp
        address = Address(tcp.address or "", tcp.port) if tcp else None
        if sockets:
            sockets.limit_memory(router.spec.memory)
        return await sockets.configure(unix=router.spec.unix_socket, tcp=address) if sockets else ""

    def _links_settings(self, router: Router, selection: Selection) -> LinksSettings:
        """Return the settings of all links. A link whose resource is invalid keeps its previous settings."""
        spec, environment = router.spec, self._environment
        kept = [link for link in self._links.links if link.name in selection.rejected("RouterLink")]
        # Keep the previous key while the Secret is missing.
        key = selection.key or (self._links.key if spec.listeners.udp else b"")
        listen = ""
        if spec.listeners.udp and key:
            listen = str(Address(spec.listeners.udp.address or environment.listen_address, spec.listeners.udp.port))
        return LinksSettings(
            peers=tuple(
                dict.fromkeys(
                    [
                        *environment.replica_addresses(router),
                        *(with_alias(peer, environment.aliases) for peer in spec.peers),
                    ]
                )
            ),
            links=(*selection.links, *kept),
            tls=environment.tls,
            udp_listen=listen,
            key=key,
            access=domain_rules(spec, environment.server_name),
            retry=retry_settings(spec.retry),
            server_name=environment.server_name,
        )

    def access(self) -> Policy:
        """Return the Router's access rules, extended so that its pods may link to each other."""
        return super().access().including(self._replica_rules)

    def quiesce(self) -> None:
        """Begin a graceful shutdown, in which the router finishes its work in progress.

        The streams of the client processes are then closed, so that the clients fail over to another router.
        """
        self._servicer.stop()

    async def drain(self) -> None:
        """Close the links and unlock the data directory. Senders retain their unacknowledged messages."""
        await self._servicer.stopped()
        if self.node:
            await self.node.close()
        await super().drain()

    def collect(self) -> Iterable[Metric]:
        """Return the current metrics."""
        return [*service_metrics(self.node), *self._spill_metrics()] if self.node else ()

    def degradations(self) -> Sequence[Degradation]:
        """Return the current degradations."""
        if self.node is None or self._applied is None:
            return [NOT_CONFIGURED]
        return [*degradations(self.node), *self._spill_degradations()]

    def _backlog_problem(self) -> str:
        return self.node.spill_problem if self.node else ""

    def warnings(self) -> Sequence[Degradation]:
        """Report the alarms, and the warnings about the Spill."""
        return [*self._alarm_warnings(), *super().warnings()]

    def _alarm_warnings(self) -> Sequence[Degradation]:
        """Return a status warning that summarizes the router's active alarms, if there are any.

        Alarms are only a warning, because applications raise them for their own purposes, and some stay active until
        they are cleared by hand.
        """
        alarms = self.node.switch.alarms.raised() if self.node else []
        if not alarms:
            return ()
        # These comments name the thread that holds up others. An active stall comes before past events.
        names = (ALARM_RECIPIENT_STALLED, ALARM_BLOCK_LIMIT)
        pauses = dict.fromkeys(alarm.comment for name in names for alarm in reversed(alarms) if alarm.name == name)
        errors = dict.fromkeys(f"error {alarm.name}" for alarm in reversed(alarms) if alarm.severity == SEVERITY_ERROR)
        named = [*list(pauses)[:MAX_NAMED_ALARMS], *list(errors)[:MAX_NAMED_ALARMS]]
        remedy = "see `forebay router alarms`, and clear the resolved ones"
        problem = "; ".join([f"active router alarms: {len(alarms):,}", *named, remedy])
        return [Degradation("Alarms", problem, self.kind, self._identity[1])]


def _restart_required(router: Router, node: RouterNode) -> Iterable[FieldViolation]:
    """Yield a violation for each changed field that takes effect only after a restart."""
    running = node.switch.settings.domain
    if router.spec.domain != running:
        yield FieldViolation("spec.domain", f"cannot change while running (still {running}): restart the service")


def degradations(node: RouterNode) -> list[Degradation]:
    """Return the degradations of a configured router."""
    found = [_link_degradation(name, problem) for name, problem in node.problems()]
    found += node.switch.refusals.degradations()
    if node.switch.queue_memory.is_short:
        problem = "memory is short, so the queues are limited further: speed up their readers, or raise spec.memory"
        found.append(Degradation("MemoryNearLimit", problem))
    lost_at = node.switch.group_loss_at
    if lost_at is not None and node.switch.clock.monotonic() - lost_at < GROUP_LOSS_SECONDS:
        problem = (
            "a slow or disconnected member or link has missed group messages: "
            "see `forebay router alarms` and forebay_router_dropped_total"
        )
        found.append(Degradation("GroupMessagesLost", problem))
    return found


def _link_degradation(name: str, problem: str) -> Degradation:
    if name.startswith("peer "):
        return Degradation("PeerUnlinked", f"{name.removeprefix('peer ')} of this domain is not linked: {problem}")
    return Degradation("LinkDown", f"the link is down and being retried: {problem}", "RouterLink", name)
