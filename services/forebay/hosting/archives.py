"""Runs the continuous archives of `forebay up` as child processes, and restarts them as the operator would."""

import asyncio
import posixpath
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any, NamedTuple

import structlog

from forebay.api import ApiError, Manifests, read_files
from forebay.api.jobs.archive_job import STEADY_UPTIME, archive_arguments, restart_delay, store_arguments
from forebay.api.jobs.table_schema import HIGH_MISFIT_PERCENT
from forebay.api.v1alpha1 import Compaction, CompactionSpec
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.common.bucket_uris import is_in_bucket
from forebay.common.command_errors import InputError
from forebay.hosting.host_options import HostOptions
from forebay.hosting.job_runner import COMMAND, run_job, spark_options
from forebay.hosting.spark_program import check_installed, format_options

if TYPE_CHECKING:
    from forebay.hosting.service_group import ServiceGroup, ServiceGroupConfig
    from forebay.runtime.config.changes import Identity

POLL_SECONDS = 1.0
"""Seconds between checks for a new configuration, which may require starting or stopping archive jobs."""

log = structlog.stdlib.get_logger(__name__)


class JobCommand(NamedTuple):
    """The command-line arguments of a continuous archive's Spark job, or the reason why the job cannot run."""

    arguments: Sequence[str] = ()
    problem: str = ""


def local_output(spec: CompactionSpec, data: Path) -> str:
    """Return the local path or the URI to which an archive job writes its table.

    Each PersistentVolumeClaim in `spec.volumes` is replaced by the directory `volumes/CLAIM` in the data directory.
    """
    if is_in_bucket(spec.output):
        return spec.output
    path = PurePosixPath(posixpath.normpath(spec.output.removeprefix("file://")))
    mounts = [volume for volume in spec.volumes if path.is_relative_to(volume.path)]
    if not mounts:
        return str(path)
    mount = max(mounts, key=lambda volume: len(volume.path))
    return str(data.absolute() / "volumes" / mount.claim / path.relative_to(mount.path))


def job_command(
    compaction: Compaction, services: Mapping[Identity, ServiceResource], hosting: HostOptions
) -> JobCommand:
    """Return the Spark job's arguments for a continuous archive, or the reason why the job cannot run.

    The archived Stores must run in this process.
    """
    spec, addresses = compaction.spec, {}
    if spec.output == CompactionSpec.model_fields["output"].default:
        return JobCommand(problem="spec.output is missing; set it to a directory or a URI in object storage")
    for name in spec.archived_queues:
        if (store := services.get(("Store", compaction.metadata.namespace, name))) is None:
            return JobCommand(problem=f"Store {name} is not run by this process; add it to the manifests, and restart")
        addresses[name] = hosting.client_address(store)
    options = {
        "--output": local_output(spec, hosting.data),
        "--tls": hosting.tls,
        **spark_options(spec),
        "--status": "-",
    }
    return JobCommand(
        ["archive", *store_arguments(spec, addresses), *archive_arguments(spec), *format_options(options)]
    )


class LocalArchive:
    """Runs the Spark job of one continuous archive, and restarts it whenever it exits."""

    def __init__(self, name: str, command: JobCommand) -> None:
        self.command = command
        self.status: dict[str, Any] = {}
        """The part of a Compaction's status that the console shows."""
        self._name = name
        self._log = log.bind(compaction=name)
        self._attempts = 0
        self._task = asyncio.ensure_future(self._supervise())

    async def stop(self) -> None:
        """Stop the job, and wait until its process has exited."""
        self._task.cancel()
        await asyncio.gather(self._task, return_exceptions=True)

    async def _supervise(self) -> None:
        problem = self.command.problem
        try:
            check_installed()
        except InputError as error:
            problem = f"{error.message}. {error.remedy}"
        if problem:
            self._log.error("the archive cannot run", problem=problem)
            self._record("Failed", problem)
            return
        failures = 0
        while True:
            started = datetime.now(UTC)
            self._attempts += 1
            self._record("Starting", started=f"{started:%Y-%m-%dT%H:%M:%SZ}")
            try:
                problem = await self._run()
            except (OSError, ValueError) as error:
                problem = str(error)
            failures = failures + 1 if datetime.now(UTC) - started < STEADY_UPTIME else 0
            delay = restart_delay(failures).total_seconds()
            self._log.error("the archive has ended, and is restarted", problem=problem, seconds=delay)
            self._record("Retrying", problem)
            await asyncio.sleep(delay)

    async def _run(self) -> str:
        """Run the archive's Spark job until its process exits, and return a description of why it exited."""
        ended = await run_job([*COMMAND, *self.command.arguments], self._report)
        return ended.cause

    def _report(self, progress: dict[str, Any]) -> None:
        if self.status["lastRun"]["state"] != "Running":
            output = next(argument for argument in self.command.arguments if argument.startswith("--output="))
            self._log.info("the archive is running", output=output.partition("=")[2])
            self._record("Running")
        known = set(_errors(self.status.get("archive", {})))
        for error in _errors(progress):
            if error not in known:
                self._log.warning("the archive has a problem, and keeps trying", problem=error)
        self.status = {**self.status, "archive": progress}

    def _record(self, state: str, message: str = "", **more: str) -> None:
        run = {"name": self._name, "trigger": "Continuous", "state": state, "attempts": self._attempts}
        self.status = {**self.status, "lastRun": {**self.status.get("lastRun", {}), **run, "message": message, **more}}


def _errors(progress: Mapping[str, Any]) -> Iterator[str]:
    yield from (f"{queue['queue']}: {queue['error']}" for queue in progress.get("queues", ()) if "error" in queue)
    for queue in progress.get("queues", ()):
        if queue.get("gaps"):
            yield f"{queue['queue']}: messages or changes are missing from the archive; see `forebay spark gaps`"
        if queue.get("misfitPercent", 0) >= HIGH_MISFIT_PERCENT:
            yield f"{queue['queue']}: many of the latest rows do not fit the schema; see the column body_error"
    if progress.get("figures", {}).get("rowsRejected"):
        yield "rows that violate the table's constraints are kept in its _delta_log/.forebay/QUEUE/rejected"
    if "error" in progress:
        yield progress["error"]


class LocalArchives:
    """Runs a Spark job for each continuous archive in the manifests that is not suspended."""

    def __init__(self, services: Mapping[Identity, ServiceResource], hosting: HostOptions) -> None:
        self.jobs: dict[Identity, LocalArchive] = {}
        self._services = services
        self._hosting = hosting

    async def apply(self, compactions: Sequence[Compaction]) -> None:
        """Start, replace and stop jobs to match the resources."""
        wanted = {
            compaction.identity: job_command(compaction, self._services, self._hosting)
            for compaction in compactions
            if compaction.spec.is_continuous and not compaction.spec.suspend
        }
        await self._stop([identity for identity, job in self.jobs.items() if wanted.get(identity) != job.command])
        for identity in wanted.keys() - self.jobs.keys():
            self.jobs[identity] = LocalArchive(identity[-1], wanted[identity])

    async def follow(
        self, group: ServiceGroup, files: Sequence[Path], on_read: Callable[[Manifests], None] = lambda _: None
    ) -> None:
        """Run the archive jobs until cancelled, and update them whenever the services get a new configuration.

        For an update, the job definitions are read again from the local manifest files. They are not taken from the new
        configuration, because any client may have sent it, and a job's `sparkConf` can run arbitrary programs.
        """

        def revisions() -> list[int]:
            return [host.document.revision for host in group.hosts.values()]

        applied = revisions()
        await group.started.wait()
        try:
            await self.apply(group.manifests.of(Compaction))
            while True:
                await asyncio.sleep(POLL_SECONDS)
                if (current := revisions()) == applied:
                    continue
                applied = current
                try:
                    manifests = await asyncio.to_thread(read_files, files)
                    on_read(manifests)
                    await self.apply(manifests.of(Compaction))
                except (ApiError, OSError) as error:
                    if self.jobs:
                        log.warning("keeping the current archives", problems=str(error).splitlines())
        finally:
            await self._stop([*self.jobs])

    async def _stop(self, identities: Sequence[Identity]) -> None:
        await asyncio.gather(*(self.jobs.pop(identity).stop() for identity in identities))


@asynccontextmanager
async def run_archives(
    group: ServiceGroup, config: ServiceGroupConfig, on_read: Callable[[Manifests], None]
) -> AsyncIterator[LocalArchives]:
    """Run the Spark jobs of a service group's continuous archives for the duration of the block.

    `on_read` is called with the manifests whenever they are read again.
    """
    archives = LocalArchives(group.resources, group.hosting)
    task = asyncio.ensure_future(archives.follow(group, config.files, on_read))
    try:
        yield archives
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
