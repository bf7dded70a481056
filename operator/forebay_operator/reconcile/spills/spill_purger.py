"""Deletes the Redis keys that deleted services have left in a Spill.

A Kubernetes Job does that once the keys' retention period has ended.
"""

from collections.abc import Collection, Sequence
from datetime import datetime

import structlog

from forebay.api.annotations import PURGE
from forebay.api.v1alpha1 import Spill
from forebay_operator.body import Body
from forebay_operator.compactions.containers import failed_attempts, has_sidecar, pod_phase
from forebay_operator.compactions.run import format_time
from forebay_operator.errors import ConflictError
from forebay_operator.kube.kinds import JOB, POD
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.checks import check_ours
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.resources import SpillNames, purge_job
from forebay_operator.resources.labels import UID

DETACHED_AT = "detachedAt"
JOB_UID = "batch.kubernetes.io/controller-uid"
POD_POLL_SECONDS = 5.0

log = structlog.stdlib.get_logger(__name__)


class SpillPurger:
    """Creates and tracks the Kubernetes Jobs that delete the Redis keys of deleted services from a Spill."""

    def __init__(self, context: ReconcileContext) -> None:
        self._context = context

    async def purge(self, spill: Spill, key: Key, services: Sequence[Body], alive: Collection[str]) -> list[Body]:
        """Clean up the Redis keys of deleted services, and return the Spill's new `status.services`.

        A service whose UID is not in `alive` gets a timestamp that starts its retention period. When its keys are due
        for deletion, a Job deletes them, and the service is then dropped from the list.
        """
        now, remaining = self._context.now(), []
        for recorded in services:
            service = {name: value for name, value in recorded.items() if name != DETACHED_AT}
            if service["uid"] not in alive:
                if DETACHED_AT not in recorded:
                    log.warning(
                        "the keys of a deleted service are retained", service=service["kind"], uid=service["uid"]
                    )
                service[DETACHED_AT] = recorded.get(DETACHED_AT, format_time(now))
                if is_due(spill, service, now) and await self._is_purged(spill, key, service["kind"], service["uid"]):
                    continue
            remaining.append(service)
        return remaining

    async def _is_purged(self, spill: Spill, key: Key, kind: str, uid: str) -> bool:
        job = await self._context.kube.find(JOB, key.namespace, SpillNames.of(spill).purge(uid))
        wanted = purge_job(spill, kind, uid, self._context.settings)
        if job is not None:
            check_ours(job, wanted)
            return has_succeeded(job) or await self._has_container_succeeded(job)
        if await self._context.kube.list_all(POD, key.namespace, f"{UID}={uid}"):
            # A terminating pod may still write.
            self._context.put(key, Depth.RECONCILE, POD_POLL_SECONDS)
            return False
        try:
            await self._context.kube.create(wanted)
        except ConflictError:
            self._context.put(key)
        else:
            log.info("purging the keys of a deleted service", service=kind, uid=uid)
        return False

    async def _has_container_succeeded(self, job: Body) -> bool:
        """Return whether the purge of an incomplete Job has succeeded, and stop what only a sidecar keeps running."""
        kube, metadata = self._context.kube, job["metadata"]
        pods = await kube.list_all(POD, metadata["namespace"], f"{JOB_UID}={metadata['uid']}")
        if any(has_sidecar(pod) and pod_phase(pod) == "Succeeded" for pod in pods):
            await kube.delete(job, "Background")
            return True
        for pod in failed_attempts(pods):
            await kube.delete(pod, "Background")
        return False


def is_due(spill: Spill, service: Body, now: datetime) -> bool:
    """Return whether the Redis keys of a deleted service should be deleted now.

    That is the case if their retention period has ended, or if the user has requested it with an annotation on the
    Spill.
    """
    requested = spill.metadata.annotations.get(PURGE, "").replace(",", " ").split()
    detached_for = now - datetime.fromisoformat(service[DETACHED_AT])
    return service["uid"] in requested or detached_for >= spill.spec.detached_retention


def has_succeeded(job: Body) -> bool:
    """Return whether a Job completed successfully."""
    conditions = job.get("status", {}).get("conditions", [])
    return any(item["type"] == "Complete" and item["status"] == "True" for item in conditions)
