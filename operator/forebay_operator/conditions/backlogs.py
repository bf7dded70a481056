"""The backlogs that outlive their reader: queues that an archive has claimed, and durable subscriptions."""

import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from forebay.api.archive_claim import CLAIM_PREFIX
from forebay.pb.store.v1 import store_pb2
from forebay.runtime import Degradation
from forebay_operator.body import Body, name_of

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


@dataclass(frozen=True)
class BacklogKind:
    """How the backlogs of one service kind appear in a pod's view. A `source` is the name of one backlog."""

    reader: str
    """The kind of resource that reads them."""
    held: Callable[["PodView"], Mapping[str, bool]]
    """Returns, for each source whose state the pod knows, whether it is kept for a reader."""
    lacks: Callable[["PodView", str], bool]
    """Returns whether the pod shows that a source outside `held` does not exist."""
    abandoned: Callable[[Body, "PodView", str, str], Degradation | None]
    """Describes a held source, given the service, the view, the source and its former reader."""


def subscription_source(pod: str, subscription: str) -> str:
    """Return the name of a subscription among those of all pods."""
    return f"{pod}/{subscription}"


def _claims(view: "PodView") -> dict[str, bool]:
    running = (queue for queue in view.queues if queue.state == store_pb2.QUEUE_STATE_RUNNING)
    return {queue.name: queue.claimed_by.startswith(CLAIM_PREFIX) for queue in running}


def _lacks_queue(view: "PodView", source: str) -> bool:
    """Return whether a queue is gone. A mirror lists none, and one that is not running does not show its claim."""
    return bool(view.queues) and source not in view.queue_summary.by_name


def _abandoned_claim(store: Body, view: "PodView", source: str, reader: str) -> Degradation:
    queue = view.queue_summary.by_name[source]
    release = shlex.join(["kubectl", "forebay", "store", "release", name_of(store), source])
    message = (
        f"Compaction {reader} no longer archives queue {source!r}, whose claim keeps consumers out and suspends the "
        f"limits of policies: archive it again, or run `{release}` and then consume or delete it"
    )
    if queue.HasField("declaration"):
        return Degradation("ClaimAbandoned", message)
    return Degradation("ClaimAbandoned", message, "StoreQueue", queue.resource or queue.name)


def _subscriptions(view: "PodView") -> dict[str, bool]:
    return {subscription_source(view.name, each.name): True for each in view.subscriptions or ()}


def _lacks_subscription(view: "PodView", source: str) -> bool:
    return view.subscriptions is not None and source.startswith(subscription_source(view.name, ""))


def _abandoned_subscription(node: Body, view: "PodView", source: str, reader: str) -> Degradation | None:
    found = next(each for each in view.subscriptions or () if subscription_source(view.name, each.name) == source)
    if found.consumed:
        return None
    message = (
        f"Shovel {reader} no longer reads subscription {found.name}, which keeps filling: consume it, or discard its "
        f"samples with `kubectl forebay conduit subscriptions delete {name_of(node)} {found.name} --pod {view.name}`"
    )
    return Degradation("SubscriptionAbandoned", message)


BACKLOG_KINDS = {
    "Store": BacklogKind("Compaction", _claims, _lacks_queue, _abandoned_claim),
    "ConduitNode": BacklogKind("Shovel", _subscriptions, _lacks_subscription, _abandoned_subscription),
}


def has_ended(kind: BacklogKind, views: Sequence["PodView"], held: Mapping[str, bool], source: str) -> bool:
    """Return whether a backlog is known to be released or deleted. `held` combines that of all views."""
    if source in held:
        return not held[source]
    return any(kind.lacks(view, source) for view in views)
