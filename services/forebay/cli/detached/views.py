"""Implementation of `forebay detached` and `kubectl forebay detached`."""

from pathlib import Path

from forebay.api.quantities import format_duration
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import message_to_dict, print_json, print_table
from forebay.cli.terminal import echo, echo_line
from forebay.client import LifecycleClient
from forebay.common.plurals import Count
from forebay.pb.lifecycle.v1 import lifecycle_pb2 as pb


async def list_detached(address: str, tls: Path | None, output: Output) -> None:
    """Print the data that a service still keeps for queues or peers that have left its configuration."""
    async with LifecycleClient.connect(address, tls) as client:
        found = await client.detached()
    if output is Output.JSON:
        print_json([message_to_dict(data) for data in found])
    elif found:
        print_table("", ("kind", "name", "id", ">messages", "purged in", "to get it back"), map(_row, found))
    else:
        echo("No data is detached.")


async def reattach(source: str, target: str, swap: bool, address: str, tls: Path | None, output: Output) -> None:
    """Give the retained data of a removed queue or peer to the queue or peer `target`, and print the result."""
    async with LifecycleClient.connect(address, tls) as client:
        response = await client.reattach(source, target, swap=swap)
    data = response.data
    owner = f"{data.kind} {target or data.name}"
    if output is Output.JSON:
        print_json(message_to_dict(response))
    elif response.attached:
        echo_line(f"Moved {Count(data.messages, 'detached message'):,} to {owner}.")
    else:
        echo_line(f"{owner} is not configured. Apply it, and it adopts the {Count(data.messages, 'message'):,}.")


async def describe_detached(source: str, address: str, tls: Path | None) -> str:
    """Describe the detached data with this name or ID. Raises `InputError` if there is none."""
    async with LifecycleClient.connect(address, tls) as client:
        found = [data for data in await client.detached() if source in (data.id, data.name)]
    if len(found) != 1:
        problem = f"{len(found)} sets of detached data have" if found else "no detached data has"
        raise InputError(f"{problem} the name or ID {source!r}", "Give one of the IDs in `forebay detached list`.")
    return _contents(found[0])


def _contents(data: pb.DetachedData) -> str:
    content = "the unreadable data" if data.error else f"{Count(data.messages, 'message'):,}"
    return f"{content} of {data.kind} {data.name or data.id}"


async def purge_detached(source: str, address: str, tls: Path | None, output: Output) -> None:
    """Permanently delete the retained data of a removed queue or peer, and print what was deleted."""
    async with LifecycleClient.connect(address, tls) as client:
        data = await client.purge(source)
    if output is Output.JSON:
        print_json(message_to_dict(data))
    else:
        echo_line(f"Purged {_contents(data)}.")


def _row(data: pb.DetachedData) -> tuple[str, ...]:
    return (
        data.kind,
        data.name or "(unknown)",
        data.id,
        "?" if data.error else f"{data.messages:,}",
        format_duration(data.retention_left.ToTimedelta()),
        data.error or ("apply it again" if data.adoptable else "reattach it"),
    )
