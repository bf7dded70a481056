"""Implements `forebay migrate rabbitmq`: converts the definitions, then shows the plan or moves the messages."""

import asyncio
import signal
from collections.abc import Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aiohttp

from forebay.cli.errors import INTERRUPTED, IncompleteError
from forebay.cli.manifests.importers import import_definitions
from forebay.cli.migrate.report import describe_progress, print_counts, print_plan, warn
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.cli.store.login import connect
from forebay.cli.store.progress import showing_progress
from forebay.cli.terminal import echo, echo_line
from forebay.client.store.client import Store
from forebay.migration.counts import QueueCounts
from forebay.migration.rabbitmq import plan
from forebay.migration.rabbitmq.definitions import Definitions, read_definitions
from forebay.migration.rabbitmq.endpoint import Endpoint
from forebay.migration.rabbitmq.management import ManagementApi
from forebay.migration.rabbitmq.migration import Migration
from forebay.migration.rabbitmq.pool import ConnectionPool
from forebay.migration.rabbitmq.queue_mover import Shared
from forebay.migration.rabbitmq.survey import Survey
from forebay.migration.saved_messages import DIRECTORY, SavedMessages
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime import ServiceError, SystemClock, configure_logs
from forebay.util.qualified_names import qualify
from forebay.util.termination import exit_now

CONCURRENT_BATCHES = 4
STORE_PROBE_SECONDS = 3.0
NAMED_QUEUES = 10
DELAYED = "the messages that it delays cannot be seen, and move only when they are due: follow until then"
AT_LIMIT = (
    "a message at its delivery limit is dropped if this command is killed or disconnected just as RabbitMQ sends it. "
    "To rule that out, first give the queue a dead-letter-exchange that leads to a queue, with a policy in RabbitMQ"
)


@dataclass(frozen=True)
class Job:
    """The options of the command."""

    dry_run: bool
    directory: Path | None
    store_name: str
    protect: bool
    moves: bool
    follows: bool
    idle_seconds: float
    retry_seconds: float
    patterns: Sequence[str]
    duplicates: Path
    output: Output


async def migrate_rabbitmq(endpoint: Endpoint, address: str, tls: Path | None, job: Job) -> None:
    """Run the command. Raises `CliError` or `ServiceError`, and `IncompleteError` if messages are left."""
    configure_logs("error")
    async with AsyncExitStack() as stack:
        api = ManagementApi(endpoint, await stack.enter_async_context(aiohttp.ClientSession()))
        overview = await api.overview()
        export = await api.definitions()
        definitions = read_definitions(export)
        report = _import(export, job) | {"warnings": _warnings(definitions)}
        listener = endpoint.choose_listener([(each.protocol, each.port) for each in overview.listeners])
        pool = await stack.enter_async_context(ConnectionPool(endpoint, listener, overview.cluster_name))
        store = await stack.enter_async_context(connect(address, tls))
        survey = Survey(api, pool, plan.Planner(definitions), job.patterns)
        await survey.list_queues()
        survey.check_patterns()
        if not job.moves:
            await survey.measure(await _queues_if_running(store))
            report["warnings"] += _risks(survey)
            _show(report, survey, job)
            return
        slots = asyncio.Semaphore(CONCURRENT_BATCHES)
        saved = SavedMessages(job.duplicates.with_name(DIRECTORY), overview.cluster_name)
        shared = Shared(pool, slots, asyncio.Event(), SystemClock(), job.retry_seconds, job.duplicates, saved, warn)
        migration = Migration(survey, store, shared)
        await migration.start()
        for risk in _risks(survey):
            echo(f"Warning: {risk}", err=True)
        try:
            await _move(migration, survey, shared.stopping, job)
        finally:
            _show(report, survey, job)
    if count := sum(each.may_have_messages and each.problem != plan.EXCLUSIVE for each in survey.counts.values()):
        problem = f"messages are left in {count:,} of RabbitMQ's queues"
        raise IncompleteError(problem, "Remove the causes, and run the command again.")


def _import(export: str, job: Job) -> dict[str, Any]:
    """Convert the definitions if that is asked for, and return the JSON report."""
    if job.moves and job.directory is None:
        return {}
    report = import_definitions(export, job.directory, job.store_name, protect=job.protect, dry_run=job.dry_run)
    if job.output is Output.TABLE:
        report.print()
        echo()
    return report.as_json()


def _warnings(definitions: Definitions) -> list[str]:
    delayed = (each for each in definitions.exchanges if each.type == "x-delayed-message")
    return [f"exchange {qualify(each.vhost, each.name)}: {DELAYED}" for each in delayed]


def _risks(survey: Survey) -> list[str]:
    """Name the quorum queues for which saving a message can come too late."""
    waiting = (name for name, counts in sorted(survey.counts.items()) if counts.left and name in survey.queues)
    names = [name for name in waiting if plan.may_drop_returns(survey.queues[name])]
    others = f" and {len(names) - NAMED_QUEUES:,} more" * (len(names) > NAMED_QUEUES)
    return [f"quorum queues {', '.join(map(repr, names[:NAMED_QUEUES]))}{others}: {AT_LIMIT}"] if names else []


async def _queues_if_running(store: Store) -> dict[str, pb.QueueStatus] | None:
    """A plan needs no Store, since it comes before the manifests."""
    try:
        async with asyncio.timeout(STORE_PROBE_SECONDS):
            return {each.name: each for each in await store.queues()}
    except (ServiceError, TimeoutError):
        return None


async def _move(migration: Migration, survey: Survey, stopping: asyncio.Event, job: Job) -> None:
    with _stopping_on_signals(stopping):
        async with showing_progress(lambda: describe_progress(list(survey.counts.values()))):
            try:
                await (migration.follow(job.idle_seconds) if job.follows else migration.move_waiting())
            finally:
                await migration.finish()
        await migration.reconcile()


@contextmanager
def _stopping_on_signals(stopping: asyncio.Event) -> Iterator[None]:
    """Let Ctrl-C and SIGTERM end the run in order. A second signal ends the process, which loses nothing either."""
    loop = asyncio.get_running_loop()
    signals = 0

    def stop(*_: object) -> None:
        nonlocal signals
        signals += 1
        if signals > 1:
            exit_now(INTERRUPTED)
        loop.call_soon_threadsafe(stopping.set)

    previous = {number: signal.signal(number, stop) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


def _show(report: dict[str, Any], survey: Survey, job: Job) -> None:
    queues = [survey.counts[name] for name in sorted(survey.counts)]
    if job.output is Output.JSON:
        print_json(report | {"queues": [each.as_json() for each in queues]})
        return
    (print_counts if job.moves else print_plan)(queues)
    for line in (*report["warnings"], *_next_steps(queues, job)):
        echo_line(line)


def _next_steps(queues: Sequence[QueueCounts], job: Job) -> Iterator[str]:
    if count := sum(each.possible_duplicates for each in queues):
        yield f"RabbitMQ had delivered {count:,} of the messages before. {job.duplicates} names them."
    if job.dry_run:
        yield "This was a dry run, so nothing was written or moved."
    elif not job.moves:
        yield f"No message was moved. Run `forebay up -f {job.directory}` or apply the manifests, then add --move."
