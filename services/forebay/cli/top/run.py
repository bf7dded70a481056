"""Implements `forebay top`: finds the running services, polls their statistics, and displays them."""

import asyncio
import sys
from collections.abc import Mapping, Sequence
from contextlib import AsyncExitStack, nullcontext
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from rich.live import Live

from forebay.cli.errors import START_SERVICES, CliError, UnreachableError
from forebay.cli.options import Output
from forebay.cli.output import print_json_line, stdout
from forebay.cli.status.report import default_addresses, is_refused
from forebay.cli.top.sampler import Sampler
from forebay.cli.top.view import as_json, as_tables, select_rows

REMEDY = f"Use --data or --address to find the services. {START_SERVICES}"


@dataclass(frozen=True)
class TopOptions:
    """Options of `forebay top`, `forebay outfeed top` and `forebay store top`."""

    names: Sequence[str]
    """Names of the queues, peers or services to show. If it is empty, all of them are shown."""
    interval: float
    """Seconds between samples."""
    output: Output
    once: bool = False
    """Whether to measure the rates over a single interval, print them and exit (`--once`)."""


async def show_top(
    options: TopOptions, addresses: Sequence[str], tls: Path | None, recorded: Mapping[str, str]
) -> None:
    """Show live statistics of the services at `addresses`, until interrupted.

    If `addresses` is empty, use the addresses in `recorded`, which are those of the services that `forebay up` has
    started. If that is empty too, use the default addresses.

    Raises `UnreachableError` if no service answers or, with `options.once`, if any service does not answer.
    """
    expected = addresses or recorded
    async with AsyncExitStack() as stack:
        samplers = [
            await stack.enter_async_context(Sampler(address, tls, recorded.get(address, "")))
            for address in expected or default_addresses()
        ]
        await _sample(samplers)
        if not expected:
            samplers = [sampler for sampler in samplers if sampler.items or not is_refused(sampler.problems[0])]
        if not any(sampler.items for sampler in samplers):
            raise _unreachable(samplers)
        for name in options.names:
            if not select_rows(samplers, [name]):
                raise CliError(f"no queue, peer or service is named {name!r}", "Omit the name to see them all.")
        await (_show_once if options.once else _follow)(samplers, options)


async def _sample(samplers: Sequence[Sampler]) -> None:
    await asyncio.gather(*(sampler.sample() for sampler in samplers))


def _unreachable(samplers: Sequence[Sampler]) -> UnreachableError:
    problems = "\n".join(f"{sampler.address}: {sampler.problems[0]}" for sampler in samplers)
    return UnreachableError(problems or "no service is running at a default address", REMEDY)


async def _show_once(samplers: Sequence[Sampler], options: TopOptions) -> None:
    await asyncio.sleep(options.interval)
    await _sample(samplers)
    _show(samplers, options, None)
    if failed := [sampler for sampler in samplers if not sampler.items]:
        raise _unreachable(failed)


async def _follow(samplers: Sequence[Sampler], options: TopOptions) -> None:
    is_live = sys.stdout.isatty() and options.output is Output.TABLE
    screen = Live(console=stdout(), auto_refresh=False, screen=True) if is_live else None
    # Each service has its own task, so that a slow one delays no other.
    tasks = [asyncio.create_task(sampler.follow(options.interval)) for sampler in samplers]
    try:
        with screen or nullcontext():
            while True:
                _show(samplers, options, screen)
                failed, _ = await asyncio.wait(tasks, timeout=options.interval)
                for task in failed:
                    task.result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)


def _show(samplers: Sequence[Sampler], options: TopOptions, screen: Live | None) -> None:
    time = datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    if screen:
        tables = as_tables(samplers, options.names, f"{time}   Ctrl-C to exit", screen.console.height)
        screen.update(tables, refresh=True)
    elif options.output is Output.JSON:
        print_json_line(as_json(samplers, options.names, time))
    else:
        stdout().print(as_tables(samplers, options.names, time))
