"""Runs `compact-spill` Compactions under `forebay up` when their size thresholds are reached.

- A run only compresses backlogs, and does not enforce the age and size limits, so that it drops no article.
- Only one job runs at a time, because each starts a JVM on the same machine as the services.
- A failed run is retried after `threshold.gap`, the minimum time between runs. Of several consecutive failures, only
  the first is logged.
"""

import asyncio
import tempfile
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NoReturn

import structlog

from forebay.api import ApiError, Manifests
from forebay.api.jobs.spill_threshold import SpillWatch, has_missed_a_service
from forebay.api.jobs.stored_bytes import AFTER, BEFORE
from forebay.api.spill_usage import combined_usage
from forebay.api.v1alpha1 import Compaction, CompactionSpec, Job, Spill
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.common.command_errors import InputError
from forebay.common.errors import FieldError
from forebay.hosting.job_runner import COMMAND, JobExit, run_job, spark_options
from forebay.hosting.managed_spills import spill_of
from forebay.hosting.spark_program import check_installed, format_options
lazy from forebay.hosting.service_group import ServiceGroup
lazy from forebay.runtime.config.changes import Identity
lazy from forebay.runtime.state import ServiceState
lazy from forebay.spill.resource import resolve_url

POLL_SECONDS = 1.0

log = structlog.stdlib.get_logger(__name__)


def packs_by_threshold(spec: CompactionSpec) -> bool:
    """Return whether `forebay up` can start a Compaction automatically when a Spill grows.

    That requires the job `compact-spill` and a `threshold` in the spec.
    """
    return spec.job is Job.COMPACT_SPILL and spec.threshold is not None


class LocalCompaction:
    """Decides when one `compact-spill` Compaction is due, runs its job, and keeps its status."""

    def __init__(self, resource: Compaction, now: Callable[[], float]) -> None:
        self.resource = resource
        self.status: dict[str, Any] = {}
        """The part of a Compaction's status that the console shows."""
        self._now = now
        self._watch = SpillWatch()
        self._started = float("-inf")
        self._warning = ""
        self._log = log.bind(compaction=resource.metadata.name)

    def is_due(self, services: Sequence[ServiceState]) -> bool:
        """Return whether the compaction job should start now.

        This compares the Compaction's threshold with the amount of data that the services have spilled to Redis.
        """
        threshold = self.resource.spec.threshold
        assert threshold is not None  # noqa: S101 others are not run
        self._watch.observe(combined_usage(service.spill_usage() for service in services))
        if self._now() < self._started + threshold.gap.total_seconds():
            return False
        size = threshold.size or 0
        is_reached = any(service.packable_bytes() >= size for service in services)
        return self._watch.needs_packing(threshold.size) or (is_reached and self._watch.has_new_entries(size))

    async def run(self, url: Callable[[], str], services: Mapping[str, str]) -> None:
        """Run the job once, and record its result. `services` has the kind of each service by its UID."""
        self._started = self._now()
        self._watch.run_started()
        run = {"name": self.resource.metadata.name, "trigger": "Threshold", "attempts": 1, "started": _timestamp()}
        self.status = {"lastRun": {**run, "state": "Running"}}
        problem, figures = await self._attempt(url, services)
        state = "Failed" if problem else "Succeeded"
        self.status = {
            "lastRun": {**run, "state": state, "ended": _timestamp(), "message": problem, "figures": figures}
        }
        if problem or has_missed_a_service(figures):
            self._watch.run_failed()
        if problem:
            self._warn_once("the Compaction cannot pack the backlogs", problem)
            return
        self._log.info("the backlogs were packed", bytes_before=figures.get(BEFORE), bytes_after=figures.get(AFTER))
        if figures.get("skipped", {}).get("no-permission"):
            problem = "the Redis user lacks the rights for durable subscriptions: grant it +zrange +zadd +zrem"
            self._warn_once("the Compaction has skipped backlogs", problem)
        else:
            self._warning = ""

    def _warn_once(self, warning: str, problem: str) -> None:
        if warning != self._warning:
            self._log.warning(warning, problem=problem)
        self._warning = warning

    async def _attempt(self, url: Callable[[], str], services: Mapping[str, str]) -> tuple[str, dict[str, Any]]:
        """Run the compaction job once, within its deadline.

        Returns its error message (empty on success) and statistics.
        """
        deadline = self.resource.spec.deadline
        try:
            check_installed()
            async with asyncio.timeout(deadline.total_seconds()):
                ended = await self._run_job(url(), services)
        except InputError as error:
            return f"{error.message}. {error.remedy}", {}
        except TimeoutError:
            return f"it did not finish within {deadline}; raise spec.deadline", {}
        except (ApiError, FieldError, OSError, ValueError) as error:
            return str(error), {}
        return ended.cause if ended.code else "", ended.figures

    async def _run_job(self, url: str, services: Mapping[str, str]) -> JobExit:
        spec = self.resource.spec
        # The URL may contain a password, and process arguments are visible to other users.
        with tempfile.TemporaryDirectory(prefix="forebay-") as directory:
            url_file = Path(directory) / "url"
            url_file.write_text(url)
            options = {
                "--service": [kind.lower() for kind in services.values()],
                "--uid": list(services),
                "--url-file": url_file,
                "--keep-message-ids": spec.keep_message_ids,
                **spark_options(spec),
            }
            return await run_job([*COMMAND, spec.job.value, *format_options(options)])


def _timestamp() -> str:
    return f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"


class LocalCompactions:
    """Runs the `compact-spill` Compactions in the manifests that are triggered by a size threshold."""

    def __init__(self, group: ServiceGroup, now: Callable[[], float] = time.monotonic) -> None:
        self.jobs: dict[Identity, LocalCompaction] = {}
        self.is_held = False
        """Whether the automatic compactions are suspended.

        They wait until the compaction requested with the `--compact` option has finished.
        """
        self._group = group
        self._now = now
        self.apply(group.manifests)

    def apply(self, manifests: Manifests) -> None:
        """Use these manifests from the next run on."""
        self._manifests = manifests
        self._resources = {resource.identity: resource for resource in manifests.resources}
        known = dict(self.jobs)
        self.jobs.clear()
        for item in manifests.of(Compaction):
            if packs_by_threshold(item.spec) and not item.spec.suspend:
                job = known.get(item.identity)
                self.jobs[item.identity] = (
                    job if job and job.resource.spec == item.spec else LocalCompaction(item, self._now)
                )

    async def follow(self) -> NoReturn:
        """Run the jobs whenever they are due, until cancelled."""
        await self._group.started.wait()
        while True:
            await asyncio.sleep(POLL_SECONDS)
            await self.run_due()

    async def run_due(self) -> None:
        """Run each job that is due now."""
        for identity in list(self.jobs):
            if (job := self.jobs.get(identity)) and not self.is_held:
                await self._run_if_due(job)

    async def _run_if_due(self, job: LocalCompaction) -> None:
        spill = self._resources.get(("Spill", job.resource.metadata.namespace, job.resource.spec.target_ref.name))
        if not isinstance(spill, Spill):
            return
        users = [service for service in self._group.resources.values() if self._uses(service, spill)]
        if job.is_due([self._group.hosts[user.identity].state for user in users]):
            await job.run(lambda: self._url(spill), {user.metadata.uid: user.kind for user in users})

    def _uses(self, running: ServiceResource, spill: Spill) -> bool:
        """Return whether a service uses a Spill, according to its most recently reloaded manifest."""
        reloaded = self._resources.get(running.identity)
        return spill.identity == spill_of(reloaded if isinstance(reloaded, type(running)) else running)

    def _url(self, spill: Spill) -> str:
        namespace = spill.metadata.namespace
        return resolve_url(spill, lambda secret, _: self._manifests.secret(namespace, secret), self._group.managed_url)


@asynccontextmanager
async def run_compactions(group: ServiceGroup) -> AsyncIterator[LocalCompactions]:
    """For the duration of the block, run a service group's Compactions whenever they reach their thresholds."""
    compactions = LocalCompactions(group)
    task = asyncio.ensure_future(compactions.follow())
    try:
        yield compactions
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
