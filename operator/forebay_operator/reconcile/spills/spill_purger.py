"""Purges the keys of deleted services from a Spill with a Job, after their retention period."""

from collections.abc import Collection, Sequence
from datetime import datetime

import structlog

from forebay.api.annotations import PURGE
from forebay.api.v1alpha1 import Spill
from forebay_operator.body import Body
from forebay_operator.compactions.run import format_time
from forebay_operator.errors import ConflictError
from forebay_operator.kube.kinds import JOB, POD
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.checks import check_ours
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.resources import SpillNames, purge_job
from forebay_operator.resources.labels import UID

DETACHED_AT = "detachedAt"
POD_POLL_SECONDS = 5.0

log = structlog.stdlib.get_logger(__name__)


class SpillPurger:
    """Creates and tracks purge Jobs."""

    def __init__(self, context: ReconcileContext) -> None:
        self._context = context

    async def purge(self, spill: Spill, key: Key, services: Sequence[Body], alive: Collection[str]) -> list[Body]:
        """Mark deleted services as detached, and purge those that are due. Returns those that still have keys."""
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
            return has_succeeded(job)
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


def is_due(spill: Spill, service: Body, now: datetime) -> bool:
    """Return whether the retention of a deleted service's keys has ended, or the user has asked to purge them."""
    requested = spill.metadata.annotations.get(PURGE, "").replace(",", " ").split()
    detached_for = now - datetime.fromisoformat(service[DETACHED_AT])
    return service["uid"] in requested or detached_for >= spill.spec.detached_retention


def has_succeeded(job: Body) -> bool:
    """Return whether a Job completed successfully."""
    conditions = job.get("status", {}).get("conditions", [])
    return any(each["type"] == "Complete" and each["status"] == "True" for each in conditions)
