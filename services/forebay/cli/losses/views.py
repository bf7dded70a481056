"""Implementation of `forebay losses` and `kubectl forebay losses`."""

from collections.abc import Sequence
from pathlib import Path

from forebay.cli.options import Output
from forebay.cli.output import message_to_dict, print_json, print_table
from forebay.cli.terminal import echo
from forebay.client import LifecycleClient
from forebay.pb.lifecycle.v1 import lifecycle_pb2 as pb

COLUMNS = ("reason", "kind", "name", ">messages", ">damaged records", "last found")


async def list_losses(address: str, tls: Path | None, output: Output) -> None:
    """Print what a service has found missing or damaged on its disk."""
    async with LifecycleClient.connect(address, tls) as client:
        _print("", await client.losses(), output)


async def clear_losses(address: str, tls: Path | None, output: Output) -> None:
    """Clear a service's record of missing or damaged data, and print the entries that were cleared."""
    async with LifecycleClient.connect(address, tls) as client:
        _print("Cleared", await client.clear_losses(), output)


def _print(title: str, losses: Sequence[pb.Loss], output: Output) -> None:
    if output is Output.JSON:
        print_json([message_to_dict(loss) for loss in losses])
    elif losses:
        print_table(title, COLUMNS, map(_row, losses))
    else:
        echo("No loss is recorded.")


def _row(loss: pb.Loss) -> tuple[object, ...]:
    return loss.reason, loss.kind, loss.name, loss.messages, loss.records, loss.time.ToJsonString()
