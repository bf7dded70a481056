"""Detects backlogs that a service still keeps for a reader that is gone.

Such a backlog is either a Store queue that an archive job has reserved for itself, or a durable subscription of a
ConduitNode.
"""

import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from forebay.api.jobs.archive_claim import CLAIM_PREFIX
from forebay.pb.store.v1 import store_pb2
from forebay.runtime import Degradation
from forebay_operator.body import Body, name_of

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


@dataclass(frozen=True)
class BacklogKind:
    """The functions that find one kind of backlog in the status that a pod reports.

    A backlog is either a Store queue or a durable subscription. Its name is passed in arguments called `source`.
    """

    reader: str
    """The kind of resource that reads these backlogs, such as Compaction or Shovel."""
    held: Callable[[PodView], Mapping[str, bool]]
    """A function that lists the running queues, or the subscriptions, in a pod's status.

    It maps each name to whether the pod is keeping the messages for a reader, such as an archive job.
    """
    lacks: Callable[[PodView, str], bool]
    """A function that returns whether a pod's status proves that a queue or subscription does not exist.

    It is called only for names that are missing from the result of the `held` function.
    """
    abandoned: Callable[[Body, PodView, str, str], Degradation | None]
    """A function that builds the warning about a queue or subscription whose reader is gone.

    Its arguments are the service, the pod's status, the name of the queue or subscription, and the name of the reader.
    It returns None for a subscription that still has a consumer.
    """


def subscription_source(pod: str, subscription: str) -> str:
    """Return `POD/SUBSCRIPTION`, which identifies a durable subscription across all pods of a ConduitNode."""
    return f"{pod}/{subscription}"


def _claims(view: PodView) -> dict[str, bool]:
    running = (queue for queue in view.queues if queue.state == store_pb2.QUEUE_STATE_RUNNING)
    return {queue.name: queue.claimed_by.startswith(CLAIM_PREFIX) for queue in running}


def _lacks_queue(view: PodView, source: str) -> bool:
    """Return whether a Store pod's status proves that the queue named `source` does not exist.

    The status of a mirror (a standby replica) lists no queues at all, so it proves nothing. A queue that is listed but
    not running still exists.
    """
    return bool(view.queues) and source not in view.queue_summary.by_name


def _abandoned_claim(store: Body, view: PodView, source: str, reader: str) -> Degradation:
    queue = view.queue_summary.by_name[source]
    release = shlex.join(["kubectl", "forebay", "store", "release", name_of(store), source])
    message = (
        f"Compaction {reader} no longer archives queue {source!r}, whose claim keeps consumers out and suspends the "
        f"limits of policies: archive it again, or run `{release}` and then consume or delete it"
    )
    if queue.HasField("declaration"):
        return Degradation("ClaimAbandoned", message)
    return Degradation("ClaimAbandoned", message, "StoreQueue", queue.resource or queue.name)


def _subscriptions(view: PodView) -> dict[str, bool]:
    return {subscription_source(view.name, entry.name): True for entry in view.subscriptions or ()}


def _lacks_subscription(view: PodView, source: str) -> bool:
    return view.subscriptions is not None and source.startswith(subscription_source(view.name, ""))


def _abandoned_subscription(node: Body, view: PodView, source: str, reader: str) -> Degradation | None:
    found = next(entry for entry in view.subscriptions or () if subscription_source(view.name, entry.name) == source)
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


def has_ended(kind: BacklogKind, views: Sequence[PodView], held: Mapping[str, bool], source: str) -> bool:
    """Return whether the queue or subscription `source` is known to be no longer kept for a reader.

    That is the case if the reader has released it, or if it was deleted. `held` maps the name of each queue or
    subscription that the pods report to whether it is still kept for a reader.
    """
    if source in held:
        return not held[source]
    return any(kind.lacks(view, source) for view in views)
