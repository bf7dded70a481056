"""Implementation of `forebay spill purge`."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from forebay.api.files.text_file import read_text
from forebay.cli.errors import InputError, UnreachableError
from forebay.cli.options import Output
from forebay.cli.output import print_json
from forebay.cli.spill.location import check_url_file
from forebay.cli.terminal import echo
from forebay.common.plurals import Count
from forebay.runtime import Secret
from forebay.spill import Depth, Spill, SpillSettings, SpillUnavailableError, purge
from forebay.spill.redis.address import with_options

PROGRESS_INTERVAL = 100
"""Number of Redis backlogs that are deleted between two progress messages."""


def read_url(url: str, file: Path | None, options: str = "") -> Secret:
    """Return the URL from --url or --url-file. Raises `InputError` unless exactly one is set, or `ManifestError`."""
    if bool(url) is (file is not None):
        raise InputError("specify the Redis URL with exactly one of --url and --url-file")
    check_url_file(file)
    return Secret(with_options(url if file is None else read_text(file), options))


async def describe_service(service: str, uid: str, url: Secret, wait: float) -> str:
    """Return a phrase with the number of a service's backlogs. Raises like `purge_service`."""
    async with _connected(Spill(SpillSettings(url.reveal()), service, uid), wait) as spill:
        return f"{Count(len(await spill.owners()), 'backlog'):,} of the {service} {uid}"


async def purge_service(service: str, uid: str, url: Secret, wait: float, output: Output) -> None:
    """Delete all keys of a service and print the totals.

    Raises `UnreachableError` if Redis is unreachable for `wait` seconds or fails later, or else `SpillError`.
    """
    owners, total = 0, Depth()
    async with _connected(Spill(SpillSettings(url.reveal()), service, uid), wait) as spill:
        async for depth in purge(spill, wait):
            owners, total = owners + 1, total + depth
            if owners % PROGRESS_INTERVAL == 0:
                echo(f"{Count(owners, 'owner')} deleted", err=True)
    if output is Output.JSON:
        print_json({"owners": owners, "entries": total.entries, "bytes": total.bytes})
    else:
        echo(
            f"{Count(owners, 'owner')} with {Count(total.entries, 'entry', 'entries')} deleted"
            if owners
            else "there is nothing to delete"
        )


@asynccontextmanager
async def _connected(spill: Spill, wait: float) -> AsyncIterator[Spill]:
    try:
        try:
            async with asyncio.timeout(wait):
                await spill.ready()
        except TimeoutError:
            raise UnreachableError(f"Redis did not become available within {wait:g} s: {spill.problem}") from None
        yield spill
    except SpillUnavailableError as error:
        raise UnreachableError(str(error), "Run the command again when Redis is available.") from error
    finally:
        await spill.close()
