"""Rollouts and scale-downs that the operator carries out itself, because they must wait for replication."""

from collections.abc import Sequence

import structlog

from forebay_operator.body import Body, identity_of, name_of
from forebay_operator.conditions import RolloutStep, Workload, out_of_sync
from forebay_operator.kube.kinds import STATEFUL_SET
from forebay_operator.pods import PodClient
from forebay_operator.reconcile.checks import check_ours
from forebay_operator.reconcile.configuration.config_publisher import poll_pods
from forebay_operator.reconcile.configuration.paused import Manifests
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.resources import ServiceNames

log = structlog.stdlib.get_logger(__name__)


async def with_needed_mirrors(store: Body, workload: Workload, clients: Sequence[PodClient], stored: Manifests) -> Body:
    """Return the Store's manifest, with a reduction of `spec.mirrors` undone while it is not yet safe.

    It is safe once the pods that will remain are in sync with the primary. Both the StatefulSet and the pods'
    configuration must keep the old count until then, because a primary stops replicating to pods beyond `spec.mirrors`.
    A reduction to 0 is not delayed.
    """
    wanted = store["spec"].get("mirrors", 0)
    previous = _deployed_mirrors(workload, stored().get(identity_of(store)))
    if not 0 < wanted < previous:
        return store
    staying = [f"{ServiceNames(*identity_of(store)).main}-{ordinal}" for ordinal in range(wanted + 1)]
    if not out_of_sync(workload, await poll_pods(clients), staying):
        return store
    return {**store, "spec": {**store["spec"], "mirrors": previous}}


def _deployed_mirrors(workload: Workload, configured: Body | None) -> int:
    """Return the number of mirrors that may hold a Store's confirmed messages.

    Both the StatefulSet and the stored manifest `configured` record it, and a mirror needs both to receive messages.
    Either may be missing: a resize replaces the StatefulSet, for example. Without both, the pods themselves count.
    The StatefulSet of a stopped Store has no replicas, which says nothing either.
    """
    counts = [configured["spec"].get("mirrors", 0)] if configured else []
    counts += [workload.replicas - 1] if workload.statefulset and workload.replicas else []
    ordinals = (int(name_of(pod).rpartition("-")[2]) for pod in workload.pods)
    return min(counts, default=max(ordinals, default=0))


async def clear_rolling_update(context: ReconcileContext, found: Body | None, objects: Sequence[Body]) -> None:
    """Remove the `rollingUpdate` settings from a StatefulSet whose update strategy changes to OnDelete.

    The API server rejects those settings together with OnDelete. Server-side apply would not remove them, because the
    operator is not their field manager.
    """
    if found is None or "rollingUpdate" not in found["spec"].get("updateStrategy", {}):
        return
    [wanted] = (body for body in objects if body["kind"] == STATEFUL_SET.kind)
    strategy = wanted["spec"]["updateStrategy"]
    if strategy["type"] == "OnDelete":
        check_ours(found, wanted)
        patch = {"spec": {"updateStrategy": {**strategy, "rollingUpdate": None}}}
        await context.kube.patch(STATEFUL_SET, found["metadata"]["namespace"], name_of(found), patch)


async def delete_pods(context: ReconcileContext, step: RolloutStep) -> None:
    """Delete the outdated pods that a rollout step lists.

    Raises `ConflictError` if a pod was replaced in the meantime.
    """
    for pod in step.delete:
        await context.kube.delete(pod, "Background")
        log.info("deleted", object="/".join(identity_of(pod)), step=step.message)
