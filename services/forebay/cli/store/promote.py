"""Implements `forebay store promote` and `kubectl forebay promote`."""

from pathlib import Path

from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import message_to_dict, print_json, print_table
from forebay.cli.terminal import echo
from forebay.client.channels import open_channel, service_errors
from forebay.common.errors import WRONG_SERVICE, UnimplementedError
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.pb.store.v1.mirror_pb2_grpc import MirrorServiceStub

TIMEOUT = 60.0


async def promote(accept_data_loss: bool, address: str, tls: Path | None, output: Output) -> None:
    """Print the risks of making the Store pod at `address` the primary, and promote it if `accept_data_loss` is set."""
    channel = open_channel(address, tls)
    try:
        with service_errors():
            request = pb.PromoteRequest(accept_data_loss=accept_data_loss)
            response = await MirrorServiceStub(channel.get()).Promote(request, timeout=TIMEOUT)
    except UnimplementedError as error:
        if error.reason == WRONG_SERVICE:
            raise
        raise InputError(f"{address} is not a Store with mirrors", "Only such a Store has a primary.") from None
    finally:
        await channel.close()
    if output is Output.JSON:
        print_json(message_to_dict(response))
        return
    name = response.replicas[0].name
    echo(f"No primary was elected: {response.problem}.")
    print_table("", ("pod", "cluster", ">epoch", ">step", ">messages", "state"), map(_row, response.replicas))
    echo(f"Promoting {name}:", *(f"  - {risk}" for risk in response.risks), sep="\n")
    echo("  - The other pods copy its data, and keep their own in the directory `retained` of their volumes.")
    if response.promoted:
        echo(f"{name} is now the primary.")
    else:
        echo("Nothing was changed. To promote it, repeat the command with --accept-data-loss.")


def _row(replica: pb.ReplicaStatus) -> tuple[object, ...]:
    state = replica.state
    flags = {"damaged": state.damaged, "incomplete": state.incomplete, "suspect": state.suspect}
    condition = ", ".join(name for name, is_set in flags.items() if is_set) or (
        "intact" if replica.has_data else "empty"
    )
    return (
        replica.name,
        state.cluster[:8] or "-",
        state.position.epoch,
        state.position.step,
        replica.messages,
        condition,
    )
