"""The problems that a running node reports in its status."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

from forebay.api.spill_usage import FILLING_PERCENT
from forebay.api.v1alpha1 import ConduitNode
from forebay.api.v1alpha1.conduitnode import SampleDurability
from forebay.common.plurals import Count
from forebay.protocols.conduit.audience import describe_absence
from forebay.runtime.service import Degradation

if TYPE_CHECKING:
    from forebay.conduit.node import ServiceNode


def degradations(node: ServiceNode, resource: ConduitNode) -> list[Degradation]:
    """Return the current problems of a configured node, for its status.

    The service itself adds the problems of its Spill and of unreachable configured peers.
    """
    found = [
        Degradation("ResourceRefused", f"resource {uri} was refused: {reason}; change or remove its id")
        for uri, reason in node.problems()
    ]
    found += [*node.losses.degradations(), *_blocked_subscriptions(node), *_not_persistent(node, resource)]
    found += [Degradation("NetworkUnavailable", problem) for problem in node.runtime.engine.network.problems]
    found += node.peer_problems.degradations()
    found += _absent_subscriptions(node)
    if node.spill_manager and (detached := node.spill_manager.detached):
        owner, reason = next(iter(detached.items()))
        spools = Count(len(detached), "spool stays in Redis because it", "spools stay in Redis because they")
        problem = f"{spools} cannot be published ({owner}: {reason})"
        found.append(Degradation("SpoolDetached", f"{problem}; correct the configuration and restart the node"))
    return found


def filling_subscriptions(node: ServiceNode) -> Iterator[Degradation]:
    """Yield a warning if durable subscriptions are so full that they will soon block publishers.

    The warning names the fullest subscription.
    """
    levels = [(*durable.fullest_limit, name) for name, durable in node.durable or () if not durable.full]
    if filling := [(percent, limit, name) for percent, limit, name in levels if percent >= FILLING_PERCENT]:
        percent, limit, name = max(filling)
        subject = Count(len(filling), "durable subscription")
        problem = f"{subject} will soon block publishers ({name} has used {percent}% of {limit})"
        yield Degradation("SubscriptionFilling", f"{problem}: consume it, raise that limit, or delete it")


def _absent_subscriptions(node: ServiceNode) -> Iterator[Degradation]:
    for peer_id, uri in node.absent_peers().items():
        problem = f"samples of {uri} wait or are lost, because {describe_absence(peer_id)}"
        yield Degradation("SubscriptionUnreachable", problem)


def _blocked_subscriptions(node: ServiceNode) -> Iterator[Degradation]:
    # An outage of Redis, which stops all of them, is reported once as SpillUnavailable.
    blocked = [
        (name, durable) for name, durable in node.durable or () if durable.full or durable.refusal or durable.problem
    ]
    if blocked and node.spill_manager and not node.spill_manager.problem:
        name, first = blocked[0]
        subject = Count(len(blocked), "durable subscription takes", "durable subscriptions take")
        problem = f"{subject} no samples ({name}: {first.obstacle})"
        yield Degradation("SubscriptionBlocked", f"{problem}; see `forebay conduit subscriptions list`")


def _not_persistent(node: ServiceNode, resource: ConduitNode) -> Iterator[Degradation]:
    configured = any(declared.durability is SampleDurability.PERSISTENT for declared in resource.spec.resources)
    if resource.spec.spill_ref is None:
        cause = "the node has no Spill; set spec.spillRef" if configured or node.retained.histories else ""
    else:
        cause = node.durable.retained_problem if node.durable else ""
    if cause:
        yield Degradation(
            "NotPersistent", f"samples with `durability: persistent` would not survive a restart: {cause}"
        )
