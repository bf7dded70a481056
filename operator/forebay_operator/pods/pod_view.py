"""A snapshot of the status that one service pod reported."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cached_property

from forebay.api.spill_usage import SpillUsage
from forebay.common.errors import FieldViolation
from forebay.common.qualified_names import split
from forebay.pb.announcer.v1 import announcer_pb2
from forebay.pb.conduit.v1 import conduit_pb2
from forebay.pb.config.v1 import config_pb2
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.router.v1 import router_pb2
from forebay.pb.shovel.v1 import shovel_pb2
from forebay.pb.store.v1 import store_pb2
from forebay.runtime import Degradation, ResourceResult
from forebay.runtime.config.servicer import reported_spill_usage
from forebay_operator.pods.queue_summary import QueueSummary

ResultIndex = dict[tuple[str, str], ResourceResult]
"""A mapping from a resource's kind and UID to the result of applying it."""


@dataclass(frozen=True)
class PodView:
    """The status of one pod."""

    name: str
    ready: bool = False
    """Whether the service accepts requests."""
    reachable: bool = False
    """Whether the service responded."""
    problem: str = ""
    """The reason why a status or apply call failed, with the remedy; empty on success."""
    revision: int = 0
    """The applied configuration revision; 0 before the first."""
    version: str = ""
    """The software version, e.g. `1.2.3`."""
    parts: frozenset[str] = frozenset()
    """The names of the configuration parts that the pod has."""
    results: tuple[ResourceResult, ...] = ()
    """The result of applying each resource of the pod's current configuration."""
    known_index: ResultIndex | None = field(default=None, compare=False, repr=False)
    """A precomputed value for `result_index`, or None to compute it from `results`."""
    degradations: tuple[Degradation, ...] = ()
    peers: tuple[outfeed_pb2.PeerStatus, ...] = ()
    """An outfeed's peers, sorted by name. Like all kind-specific fields, it is empty until the pod is configured."""
    queues: tuple[store_pb2.QueueStatus, ...] = ()
    """A store's queues; empty on a mirror."""
    known_summary: QueueSummary | None = field(default=None, compare=False, repr=False)
    """A precomputed value for `queue_summary`, or None to compute it from `queues`."""
    members: tuple[str, ...] = ()
    """The in-sync replicas, primary first; set only on the primary of a store with mirrors."""
    usage: tuple[store_pb2.Usage, ...] = ()
    """The usage of a store's virtual hosts and users, measured against their limits."""

    forwarders: tuple[announcer_pb2.Forwarder, ...] = ()
    """An announcer's forwarders, sorted by name."""
    queue: announcer_pb2.GetQueueResponse | None = None
    """An announcer's job queue and swarm counts."""
    router: router_pb2.GetRouterResponse | None = None
    """A router's state and links."""
    conduit: conduit_pb2.GetNodeResponse | None = None
    """A conduit node's state and peers."""
    subscriptions: tuple[conduit_pb2.SubscriptionStatus, ...] | None = None
    """A conduit node's durable subscriptions; None if it cannot list them."""
    shovel: shovel_pb2.GetShovelResponse | None = None
    """A shovel's state, lag and counters."""
    spill_backlogs: tuple[config_pb2.SpillBacklog, ...] = ()
    """The pod's largest backlogs in its Spill."""
    packable_bytes: int = 0
    """The largest number of bytes that a Compaction could compress in any single backlog of this pod.

    Durable subscriptions are not included. They are reported in `spill_usage`.
    """
    spill_usage: SpillUsage | None = None
    warnings: tuple[Degradation, ...] = ()

    def result_of(self, kind: str, uid: str) -> ResourceResult | None:
        """Return the pod's result of applying one resource.

        Return None if the pod's configuration lacks that resource.
        """
        return self.result_index.get((kind, uid))

    def peer_of(self, uid: str) -> outfeed_pb2.PeerStatus | None:
        """Return the status of the peer with this UID, or None."""
        return self._peers.get(uid)

    def queue_of(self, uid: str) -> store_pb2.QueueStatus | None:
        """Return the status of the StoreQueue with this UID, or None."""
        return self.queue_summary.by_uid.get(uid)

    @cached_property
    def queue_summary(self) -> QueueSummary:
        """A summary of a Store pod's queues, with lookup tables by name and UID, and queue and message counts."""
        return self.known_summary or QueueSummary().extended(self.queues)

    @cached_property
    def queues_by_policy(self) -> Counter[tuple[str, bool, str]]:
        """The number of a Store's queues to which each policy applies.

        The key is the virtual host, whether the policy is an operator policy, and the policy's name.
        """
        return Counter(
            (split(queue.name)[0], operator, name)
            for queue in self.queues
            for operator, name in ((False, queue.policy), (True, queue.operator_policy))
            if name
        )

    def forwarder_of(self, name: str) -> announcer_pb2.Forwarder | None:
        """Return the status of the named forwarder, or None."""
        return self._forwarders.get(name)

    def degradations_of(self, kind: str, name: str) -> list[Degradation]:
        """Return the degradations that concern one child resource."""
        return self._degradations.get((kind, name), [])

    def links_of(self, name: str) -> list[router_pb2.LinkStatus]:
        """Return the statuses that this Router pod reports for the named RouterLink.

        The list is empty if the pod has neither tried to connect that link nor suspended it.
        """
        return [link for link in self.router.links if link.name == name] if self.router else []

    # Indexes, because a service can have thousands of children.
    @cached_property
    def result_index(self) -> ResultIndex:
        """The pod's apply results by resource kind and UID."""
        return self.known_index or _index(self.results)

    @cached_property
    def _degradations(self) -> dict[tuple[str, str], list[Degradation]]:
        found: dict[tuple[str, str], list[Degradation]] = {}
        for degradation in self.degradations:
            found.setdefault((degradation.kind, degradation.name), []).append(degradation)
        return found

    @cached_property
    def _peers(self) -> dict[str, outfeed_pb2.PeerStatus]:
        return {peer.uid: peer for peer in self.peers}

    @cached_property
    def _forwarders(self) -> dict[str, announcer_pb2.Forwarder]:
        return {forwarder.name: forwarder for forwarder in self.forwarders}


def build_view(
    name: str,
    status: config_pb2.GetStatusResponse,
    peers: Iterable[outfeed_pb2.PeerStatus] = (),
    queues: Iterable[store_pb2.QueueStatus] = (),
    members: Iterable[str] = (),
    forwarders: Iterable[announcer_pb2.Forwarder] = (),
    queue: announcer_pb2.GetQueueResponse | None = None,
    router: router_pb2.GetRouterResponse | None = None,
    conduit: conduit_pb2.GetNodeResponse | None = None,
    shovel: shovel_pb2.GetShovelResponse | None = None,
    usage: Iterable[store_pb2.Usage] = (),
    subscriptions: tuple[conduit_pb2.SubscriptionStatus, ...] | None = None,
    earlier: PodView | None = None,
    known_summary: QueueSummary | None = None,
) -> PodView:
    """Build the operator's record of a service's pod from the status that the pod has returned.

    `status` says for each resource whether the pod has applied it. If it lists only the changes, `earlier` has
    the rest.
    """
    results, index = _results(status, earlier if status.results_are_changes else None)
    return PodView(
        name,
        ready=status.ready,
        reachable=True,
        revision=status.revision,
        version=status.version,
        parts=frozenset(status.parts),
        results=results,
        known_index=index,
        degradations=tuple(
            Degradation(item.reason, item.message, item.kind, item.name) for item in status.degradations
        ),
        peers=tuple(peers),
        queues=tuple(queues),
        known_summary=known_summary,
        members=tuple(members),
        usage=tuple(usage),
        forwarders=tuple(forwarders),
        queue=queue,
        router=router,
        conduit=conduit,
        subscriptions=subscriptions,
        shovel=shovel,
        spill_backlogs=tuple(status.spill_backlogs),
        packable_bytes=status.packable_bytes,
        spill_usage=reported_spill_usage(status),
        warnings=tuple(Degradation(item.reason, item.message, item.kind, item.name) for item in status.warnings),
    )


def _results(
    status: config_pb2.GetStatusResponse, earlier: PodView | None
) -> tuple[tuple[ResourceResult, ...], ResultIndex | None]:
    """Return the result of applying each resource in a pod, and an index of those results.

    The index is None unless it can be derived from that of the `earlier` status.
    """
    new = tuple(map(_result, status.resources))
    if earlier is None:
        return new, None
    if outdated := set(map(_result, status.outdated_resources)):
        return (*(result for result in earlier.results if result not in outdated), *new), None
    return earlier.results + new, earlier.result_index | _index(new)


def _index(results: Iterable[ResourceResult]) -> ResultIndex:
    return {(result.kind, result.uid): result for result in results}


def _result(message: config_pb2.ResourceResult) -> ResourceResult:
    return ResourceResult(
        message.kind,
        message.namespace,
        message.name,
        message.uid,
        message.generation,
        tuple(FieldViolation(item.field, item.description) for item in message.violations),
        tuple(message.warnings),
    )
