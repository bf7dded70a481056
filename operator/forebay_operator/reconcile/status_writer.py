"""Writes statuses and posts Events, with bounded concurrency and a per-resource Event rate limit."""

import asyncio
import os
import uuid
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from itertools import islice

import structlog

from forebay_operator.body import Body
from forebay_operator.conditions import Event, status_patch, transition_events
from forebay_operator.conditions.kstatus import with_kstatus
from forebay_operator.errors import ConflictError, KubeError, NotFoundError
from forebay_operator.kube import FIELD_MANAGER, KubeClient, kind_of

MAX_CONCURRENT_WRITES = 8
BATCH = 100
MAX_NAME_LENGTH = 253
WRITE_TIME_RETENTION = timedelta(minutes=1)
"""Time for which the last write of a status is remembered, for throttling."""

log = structlog.stdlib.get_logger(__name__)

MAX_EVENTS = 25
"""Maximum burst of Events per resource, the same as in Kubernetes' own clients."""
REFILL = timedelta(minutes=5)
"""Interval at which a resource's Event budget regains one Event."""


class StatusWriter:
    """Writes the statuses of resources, and posts a Kubernetes Event when a condition changes."""

    def __init__(self, kube: KubeClient, now: Callable[[], datetime]) -> None:
        self._kube = kube
        self._now = now
        self._written: dict[str, datetime] = {}
        """The time of the last status write of each recently written resource, by UID, oldest first."""
        self._budget = EventBudget(now)
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_WRITES)

    async def write_all(self, statuses: Iterable[tuple[Body, Body]]) -> None:
        """Write the status of each resource. Raises the first error after all were attempted."""
        failures: list[BaseException] = []
        rest = iter(statuses)
        # Computing thousands at once would block the event loop.
        while some := list(islice(rest, BATCH)):
            results = await asyncio.gather(*(self.write(*pair) for pair in some), return_exceptions=True)
            failures += [result for result in results if result is not None]
        if failures:
            raise failures[0]

    def is_due(self, resource: Body, status: Body) -> bool:
        """Return whether `status` has to be written to the resource now.

        It does not if nothing has changed, or if the only changes are rate-limited and the last write was recent.
        """
        old = resource.get("status", {})
        new = with_kstatus(resource, status, self._now())
        written = self._written.get(resource["metadata"]["uid"])
        return old != new and status_patch(old, new, written, self._now()) is not None

    async def write(self, resource: Body, status: Body) -> None:
        """Patch a resource's status if it changed, and update `resource` in place.

        Does nothing if the resource was deleted or modified since it was read.
        """
        uid, old = resource["metadata"]["uid"], resource.get("status", {})
        status = with_kstatus(resource, status, self._now())
        patch = status_patch(old, status, self._written.get(uid), self._now())
        if patch is None:
            return
        version = resource["metadata"]["resourceVersion"]
        async with self._slots:
            written = await self._send(resource, version, patch)
            if written is None:
                return
            self._remember(uid)
            # A watch event may already have updated `resource` with this write or a later one.
            if resource["metadata"]["resourceVersion"] == version:
                resource["metadata"]["resourceVersion"] = written
                resource["status"] = status
            for event in transition_events(old, status):
                if self._budget.take(uid):
                    await self._post(resource, event)

    async def _send(self, resource: Body, version: str, patch: Body) -> str | None:
        """Patch a resource's status, and return its new resourceVersion.

        Return None if the resource was deleted or modified in the meantime. The next reconcile then writes the status
        of a modified resource.
        """
        metadata = resource["metadata"]
        body = {"metadata": {"resourceVersion": version}, "status": patch}
        target = kind_of(resource), metadata["namespace"], metadata["name"]
        try:
            return await self._kube.patch_quietly(*target, body, "status")
        except NotFoundError, ConflictError:
            return None

    async def _post(self, resource: Body, event: Event) -> None:
        try:
            await self._kube.create(event_body(resource, event, self._now()))
        except KubeError as error:
            # The condition carries the same information, and a terminating namespace rejects Events.
            log.info("failed to post an Event", problem=str(error))

    def _remember(self, uid: str) -> None:
        now = self._now()
        self._written.pop(uid, None)
        while self._written and abs(now - next(iter(self._written.values()))) > WRITE_TIME_RETENTION:
            del self._written[next(iter(self._written))]
        self._written[uid] = now


def event_body(resource: Body, event: Event, now: datetime) -> Body:
    """Build a core/v1 Event about a resource."""
    metadata, suffix = resource["metadata"], uuid.uuid4().hex[:16]
    moment = now.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": event_name(metadata["name"], suffix), "namespace": metadata["namespace"]},
        "involvedObject": {
            "apiVersion": resource["apiVersion"],
            "kind": resource["kind"],
            "name": metadata["name"],
            "namespace": metadata["namespace"],
            "uid": metadata["uid"],
            "resourceVersion": metadata["resourceVersion"],
        },
        "type": event.type,
        "reason": event.reason,
        "message": event.message,
        "source": {"component": FIELD_MANAGER},
        "reportingComponent": FIELD_MANAGER,
        "reportingInstance": os.environ.get("HOSTNAME", FIELD_MANAGER),
        "firstTimestamp": moment,
        "lastTimestamp": moment,
        "count": 1,
    }


def event_name(resource: str, suffix: str) -> str:
    """Return an Event name that fits the length limit."""
    return f"{resource[: MAX_NAME_LENGTH - len(suffix) - 1].rstrip('.-')}.{suffix}"


class EventBudget:
    """A token bucket per resource, so that a flapping peer cannot flood the cluster with Events."""

    def __init__(self, now: Callable[[], datetime]) -> None:
        self._now = now
        self._full: dict[str, datetime] = {}
        """The time at which each resource's token bucket for Events will be full again, by the resource's UID.

        Entries for full buckets are removed.
        """

    def take(self, uid: str) -> bool:
        """Consume a token for a resource, and return whether one was available."""
        now = self._now()
        latest = now + MAX_EVENTS * REFILL
        # Capped, because the clock may have been set back.
        full = min(max(now, self._full.pop(uid, now)), latest)
        is_left = full + REFILL <= latest
        self._full[uid] = full + REFILL if is_left else full
        while next(iter(self._full.values())) <= now:
            del self._full[next(iter(self._full))]
        return is_left
