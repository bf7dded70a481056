"""Implements `forebay up`."""

import asyncio
import os
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import structlog

from forebay.api import Manifests
from forebay.api.v1alpha1 import Outfeed
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.cli.async_runner import run_loop
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.hosting.compaction import BacklogCompaction
from forebay.cli.hosting.console import hide_url, open_console
from forebay.cli.hosting.drain_timeout import exit_on_drain_timeout
from forebay.cli.hosting.summary import report_start
from forebay.cli.options import Output
from forebay.cli.outfeed.article_files import ArticleSource, article_files
from forebay.cli.outfeed.local_feed import LocalFeed
from forebay.cli.outfeed.offer import OfferReport
from forebay.cli.outfeed.progress import Display, display
from forebay.cli.output import print_json
from forebay.common.errors import UnavailableError
from forebay.common.network.address import Address
from forebay.common.password_variable import PASSWORD
from forebay.hosting.addresses import grpc_address
from forebay.hosting.archives import run_archives
from forebay.hosting.ports import check_store_ports
from forebay.hosting.selection import (
    all_services,
    check_delayed_names,
    cluster_only,
    outfeed_with_peers,
)
from forebay.hosting.service_group import ServiceGroup, ServiceGroupConfig, open_service_group
from forebay.hosting.spill_compactions import LocalCompactions, run_compactions
from forebay.runtime import configure_logs
lazy from forebay.cli.spill.location import location_from_manifests

STOPPED = "the services were stopped"

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True)
class UpOptions:
    """Options of `forebay up` for offering articles and reporting on their delivery."""

    offer: Path | None
    """Directory of articles to offer."""
    until_delivered: bool
    deadline: float
    """Timeout for delivery, in seconds."""
    output: Output
    pace: float | None = None
    """Maximum articles to offer per second, or None for no limit."""
    compact: bool = False
    """Whether to compact the Outfeed's backlogs once all articles have been offered (`--compact`).

    Other services that are named by `--start-later` wait until the compaction has ended.
    """
    console: Address | None = None
    """Address of the web console, or None for no console."""


def run_up(config: ServiceGroupConfig, options: UpOptions) -> None:
    """Run all services until a signal stops them.

    With `--until-delivered`, the services also stop once all articles are delivered or the deadline has passed.
    """
    if options.until_delivered and not options.offer:
        raise InputError("--until-delivered requires --offer", "Specify a directory of articles with --offer.")
    if options.compact and not options.until_delivered:
        raise InputError(
            "--compact requires --until-delivered", "To compact a running service, use `forebay spark compact`."
        )
    # On a terminal, routine entries would bury the summary.
    configure_logs("warning" if options.offer or sys.stderr.isatty() else "info")
    run_loop(exit_on_drain_timeout(up(config, options)))


async def up(config: ServiceGroupConfig, options: UpOptions) -> None:
    """Run the services and, if requested, offer articles to one of them.

    Raises `IncompleteError` if not all articles were delivered, and any error that stops a service from running.
    """

    def select(manifests: Manifests) -> Sequence[ServiceResource]:
        services = all_services(manifests)
        check_delayed_names([*config.delays], services)
        return services

    files = article_files([options.offer] if options.offer else [])
    # The JSON output of an offer is only the delivery report, so nobody would learn the console's token.
    address = None if options.offer and options.output is Output.JSON else options.console
    async with (
        open_service_group(config, select) as group,
        run_compactions(group) as compactions,
        run_archives(group, config, compactions.apply) as archives,
        open_console(address, group, group.hosting, archives, compactions) as url,
    ):
        has_login = config.hosting.tls or group.login_stores or (config.broker and config.broker.has_login)
        is_secret = has_login or (address and not address.is_loopback)
        console = hide_url(url, config.hosting.data) if url and is_secret else url
        check_store_ports(group.resources.values())
        if config.files and os.environ.get(PASSWORD):
            log.warning(f"{PASSWORD} has no effect with -f: only the StoreUsers in the manifests can log in")
        for warning in cluster_only(group.manifests):
            log.warning(warning)
        on_started = partial(report_start, group, config, options.output, console)
        if options.offer is None:
            await group.run(on_started if config.broker else partial(report_and_log, on_started))
            return
        outfeed = outfeed_with_peers(group.manifests)
        feeding = LocalFeed(grpc_address(outfeed), config.hosting.tls, OfferReport(ArticleSource(files)), options.pace)
        compacting = prepare_compaction(config, group, outfeed, compactions) if options.compact else None
        stop_reason = await feed(group, outfeed.identity, feeding, compacting, options, on_started)
    if options.until_delivered:
        report_delivery(feeding, compacting, stop_reason, options)


def report_and_log(report: Callable[[], None]) -> None:
    """Call `report` to print the startup summary, and then lower the log level to `info`.

    Routine entries, such as the result of a reload, are logged from then on.
    """
    report()
    configure_logs("info")


def prepare_compaction(
    config: ServiceGroupConfig, group: ServiceGroup, outfeed: Outfeed, others: LocalCompactions
) -> BacklogCompaction:
    """Prepare the Spark job that compacts an Outfeed's backlogs in Redis, for `forebay up --compact`.

    Other services whose start is delayed, and the other compactions, do not start until this job has ended.
    """

    def release() -> None:
        group.release()
        others.is_held = False

    group.hold_delayed(outfeed.identity)
    others.is_held = True
    location = location_from_manifests(config.files, config.hosting.data, "", config.redis)
    return BacklogCompaction(location, release)


async def feed(
    group: ServiceGroup,
    identity: tuple[str, str, str],
    feeding: LocalFeed,
    compacting: BacklogCompaction | None,
    options: UpOptions,
    on_started: Callable[[], None],
) -> str:
    """Run the services, offer the article files to the Outfeed `identity`, and then shut the services down.

    Returns the reason for stopping early, or an empty string.
    """
    with display(options.output) as progress:
        # The display may have replaced standard error, so that log entries appear above its table.
        configure_logs("warning")
        # JSON output must be a single document, the delivery report.
        serving = asyncio.ensure_future(group.run(None if options.output is Output.JSON else on_started))
        started = group.started, group.hosts[identity].started
        work = asyncio.ensure_future(feed_and_compact(feeding, compacting, started, progress, options))
        deadline = options.deadline if options.until_delivered else None
        try:
            await asyncio.wait({serving, work}, timeout=deadline, return_when=asyncio.FIRST_COMPLETED)
            if serving.done():
                serving.result()
                return STOPPED
            if not work.done():
                return f"the deadline of {options.deadline:g} s passed"
            work.result()
            return ""
        except UnavailableError:
            # The services are draining and have closed the calls.
            return STOPPED
        finally:
            for task in (work, serving):
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)


async def feed_and_compact(
    feeding: LocalFeed,
    compacting: BacklogCompaction | None,
    started: Sequence[asyncio.Event],
    progress: Display,
    options: UpOptions,
) -> None:
    """Offer the articles and, if requested, run the compaction concurrently."""
    compaction_task = asyncio.ensure_future(compacting.run(feeding.offered, progress.step)) if compacting else None
    try:
        for event in started:
            await event.wait()
        await feeding.run(progress, options.until_delivered)
        if compaction_task:
            await compaction_task
    finally:
        if compaction_task:
            compaction_task.cancel()
            await asyncio.gather(compaction_task, return_exceptions=True)


def report_delivery(
    feeding: LocalFeed, compacting: BacklogCompaction | None, stop_reason: str, options: UpOptions
) -> None:
    """Print the delivery report. Raises `IncompleteError` if delivery is incomplete."""
    summary = feeding.summary
    if options.output is Output.JSON:
        print_json(summary.plain() | ({"compaction": compacting.to_dict()} if compacting else {}))
    else:
        summary.print()
        if compacting:
            compacting.print()
    if stop_reason or summary.problems():
        reason = f": {stop_reason}" if stop_reason else ""
        raise IncompleteError(f"not all articles were delivered to their peers{reason}")
