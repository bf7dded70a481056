"""Writes the statuses of a service's child resources, such as StoreQueues, in the background.

A configuration change therefore does not have to wait for thousands of status writes.
"""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from itertools import islice

import structlog

from forebay_operator.body import Body, Identity, identity_of, is_terminating
from forebay_operator.conditions import ResourceIssue, is_paused, paused_status
from forebay_operator.conditions.common import find_condition
from forebay_operator.errors import ForbiddenError, InvalidError, KubeError, ReconcileError
from forebay_operator.pods import PodView
from forebay_operator.queue import Key
from forebay_operator.reconcile.checks import check_allowed, to_issue
from forebay_operator.reconcile.status_writer import StatusWriter
from forebay_operator.settings import Settings
from forebay_operator.team_names import is_foreign
from forebay_operator.teams.admission import not_granted

StatusFunction = Callable[[Body, Sequence[PodView], datetime, ResourceIssue | None], Body]

BATCH = 50
"""Maximum number of child resources whose statuses are written in one batch.

Between batches, other tasks can run, and newer data from the service's pods is picked up.
"""
REST_FACTOR = 20
MAX_REST_SECONDS = 30.0
"""Maximum pause in seconds between two passes that recompute the statuses of all of a service's children.

Below this limit, the pause is `REST_FACTOR` times the CPU time of the last pass.
"""

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True)
class ChildReport:
    """The data from which the statuses of a service's child resources, such as StoreQueues, are computed.

    It includes what the service's pods reported and the problems that the operator found.
    """

    service: Body | None
    children: Sequence[Body]
    views: Sequence[PodView]
    issues: Mapping[Identity, ResourceIssue]
    shared: ResourceIssue | None
    """A problem that affects all child resources of the service, or None.

    A child that has a problem of its own reports that problem in its place.
    """
    functions: Mapping[str, StatusFunction]
    """The function that computes a child's status, by the child's kind."""
    pod_cause: str = ""
    """The reason that Kubernetes gives for a pod of the service not running, or an empty string."""

    def status_of(self, child: Body, settings: Settings, now: datetime) -> Body:
        """Return a child resource's status. It reveals nothing about the service to a namespace that has no access."""
        status = self._own_status(child, settings, now)
        if self.pod_cause:
            status["conditions"] = list(map(self._with_pod_cause, status["conditions"]))
        return status

    def _with_pod_cause(self, condition: Body) -> Body:
        """Put the reason why the service's pod is not running into a child resource's ServiceNotReady condition.

        It replaces the usual message, which refers users to the service's own conditions. Users in another namespace
        may not read those.
        """
        if (condition["type"], condition["reason"]) != ("Ready", "ServiceNotReady"):
            return condition
        return condition | {"message": f"waiting for the service: {self.pod_cause}"}

    def _own_status(self, child: Body, settings: Settings, now: datetime) -> Body:
        function = self.functions[child["kind"]]
        own = self.issues.get(identity_of(child))
        if not is_foreign(child):
            return (
                paused_status(child, now) if is_paused(child) else function(child, self.views, now, own or self.shared)
            )
        is_granted = child["metadata"]["namespace"] in self._granted
        issue = own or (self.shared if is_granted else to_issue(not_granted(child)))
        try:
            check_allowed(child, settings)
        except ReconcileError as error:
            issue = to_issue(error)
        return function(child, self.views if is_granted else (), now, issue)

    @cached_property
    def _granted(self) -> set[str]:
        return {grant["namespace"] for grant in self.service["spec"].get("grants", ())} if self.service else set()


@dataclass
class Backlog:
    """The pending status updates for the child resources of one service, such as its queues.

    A child counts as changed if its manifest is no longer the same Python object.
    """

    report: ChildReport
    children: dict[Identity, Body] = field(default_factory=dict)
    changed: dict[Identity, None] = field(default_factory=dict)
    """The child resources whose statuses are written first, as an ordered set.

    They have changed, a problem with them has appeared, changed or ended, or the service was still applying them.
    """
    applying: set[Identity] = field(default_factory=set)
    """The child resources whose status says that the service is still applying them.

    Their statuses are computed again after the next observation of the service.
    """
    remaining: dict[Identity, None] = field(default_factory=dict)
    """The child resources that the current pass has not processed yet.

    A pass recomputes the status of every child, to pick up changes in what the pods report.
    """
    needs_pass: bool = False
    pass_seconds: float = 0.0
    """CPU seconds spent on recomputing the status of every child resource, in the current or most recent pass."""
    updated: asyncio.Event = field(default_factory=asyncio.Event)

    def update(self, report: ChildReport) -> None:
        """Store a newer `ChildReport` for the service.

        Child resources that have changed since the previous report are added to `changed`, so that their statuses are
        written first.
        """
        children = {identity_of(child): child for child in report.children}
        due = {identity for identity, child in children.items() if self.children.get(identity) is not child}
        due |= self.applying
        due |= {identity for identity, _ in report.issues.items() ^ self.report.issues.items()}
        self.changed |= dict.fromkeys(filter(due.__contains__, children))
        self.applying = set()
        self.report = report
        self.children = children
        self.needs_pass = True
        self.updated.set()

    def start_pass(self) -> None:
        """Mark every child resource of the service as needing its status recomputed."""
        self.remaining = dict.fromkeys(self.children)
        self.needs_pass = False
        self.pass_seconds = 0.0

    def take(self, due: dict[Identity, None]) -> list[Body]:
        """Remove the next batch of child resources from the pending set `due`, and return their manifests.

        Children that were deleted, or are being deleted, are left out of the result.
        """
        batch = list(islice(due, BATCH))
        for identity in batch:
            del due[identity]
        return [child for identity in batch if (child := self.children.get(identity)) and not is_terminating(child)]


class ChildStatuses:
    """Writes the statuses of child resources, such as queues, in the background.

    Each status is computed from the latest observation of the child's service. A failed write is retried after the next
    observation.
    """

    def __init__(self, writer: StatusWriter, settings: Settings, now: Callable[[], datetime]) -> None:
        self._writer = writer
        self._settings = settings
        self._now = now
        self._backlogs: dict[Key, Backlog] = {}
        self._new_backlogs: asyncio.Queue[tuple[Key, Backlog]] = asyncio.Queue()

    def submit(self, key: Key, report: ChildReport) -> None:
        """Schedule the status updates of a service's child resources.

        They are computed from `report` and written in the background.
        """
        if key not in self._backlogs:
            self._backlogs[key] = Backlog(report)
            self._new_backlogs.put_nowait((key, self._backlogs[key]))
        self._backlogs[key].update(report)

    def forget(self, key: Key) -> None:
        """Drop the unwritten statuses of a service."""
        if backlog := self._backlogs.pop(key, None):
            backlog.children = {}
            backlog.updated.set()

    async def run(self) -> None:
        """Write statuses until cancelled. Each service has its own task, so that a slow one delays no other."""
        async with asyncio.TaskGroup() as tasks:
            while True:
                key, backlog = await self._new_backlogs.get()
                tasks.create_task(self._serve(key, backlog), name=f"statuses {key}")

    async def flush(self) -> None:
        """Write all pending statuses of child resources now. Use this when the background task `run` is not running."""
        for backlog in list(self._backlogs.values()):
            if backlog.needs_pass:
                backlog.start_pass()
            while backlog.changed or backlog.remaining:
                await self._advance(backlog)

    async def _serve(self, key: Key, backlog: Backlog) -> None:
        structlog.contextvars.bind_contextvars(resource=str(key))
        rested = 0.0
        while self._backlogs.get(key) is backlog:
            backlog.updated.clear()
            if backlog.remaining:
                rested = time.monotonic() + min(MAX_REST_SECONDS, REST_FACTOR * backlog.pass_seconds)
            elif backlog.needs_pass and time.monotonic() >= rested:
                backlog.start_pass()
            if backlog.changed or backlog.remaining:
                await self._advance(backlog)
                continue
            with suppress(TimeoutError):
                async with asyncio.timeout(max(0.0, rested - time.monotonic()) if backlog.needs_pass else None):
                    await backlog.updated.wait()

    async def _advance(self, backlog: Backlog) -> None:
        """Write up to two batches of statuses for a service's child resources.

        The first batch has children that have changed. The second continues the periodic refresh of all children.
        """
        try:
            await self._write(self._due(backlog, backlog.changed))
            started = time.thread_time()
            due = self._due(backlog, backlog.remaining)
            backlog.pass_seconds += time.thread_time() - started
            await self._write(due)
        except KubeError as error:
            log.warning("failed to write a status", problem=str(error))
        except Exception:
            log.exception("unexpected error in writing a status")
        await asyncio.sleep(0)

    def _due(self, backlog: Backlog, identities: dict[Identity, None]) -> list[tuple[Body, Body]]:
        """Take the next batch of child resources from `identities`, and compute their statuses.

        Return (resource, new status) pairs for those whose status has to be written.
        """
        now = self._now()
        due = []
        for child in backlog.take(identities):
            try:
                status = backlog.report.status_of(child, self._settings, now)
            except Exception:
                log.exception("unexpected error in computing a status", child="/".join(identity_of(child)))
                continue
            ready = find_condition(status["conditions"], "Ready")
            if ready and ready.reason == "Applying":
                backlog.applying.add(identity_of(child))
            if self._writer.is_due(child, status):
                due.append((child, status))
        return due

    async def _write(self, due: Sequence[tuple[Body, Body]]) -> None:
        # The administrator of another namespace must not be able to fill the log.
        with suppress(ForbiddenError, InvalidError):
            await self._writer.write_all(pair for pair in due if is_foreign(pair[0]))
        await self._writer.write_all(pair for pair in due if not is_foreign(pair[0]))
