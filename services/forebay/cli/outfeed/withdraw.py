"""Implements `forebay outfeed withdraw`."""

from collections.abc import Sequence
from pathlib import Path

from forebay.cli.blocking_input import STANDARD_INPUT, read_input
from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import enum_name, message_to_dict, print_json, print_listing
from forebay.client import OutfeedClient
from forebay.outfeed.incoming.article import message_id_problem
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

MAX_INPUT_BYTES = 64 << 20
_STATE = pb.Withdrawal.DESCRIPTOR.fields_by_name["state"]


async def withdraw_articles(arguments: Sequence[str], address: str, tls: Path | None, output: Output) -> None:
    """Withdraw articles and print the results. Raises `InputError`, and withdraws none, if a message ID is invalid."""
    message_ids = [_checked(argument, "an argument") for argument in arguments if argument != "-"]
    if "-" in arguments:
        message_ids += parse_list(await read_input(STANDARD_INPUT, MAX_INPUT_BYTES + 1))
    async with OutfeedClient.connect(address, tls) as client:
        results = await client.withdraw(*message_ids)
    if output is Output.JSON:
        print_json([message_to_dict(result) for result in results])
    else:
        rows = ((result.message_id, enum_name(_STATE, result.state), result.peers) for result in results)
        print_listing(("message-id", "state", ">peers"), rows)


def parse_list(data: bytes) -> list[str]:
    """Parse a list of message IDs with one ID per line, skipping blank lines. Raises `InputError`."""
    if len(data) > MAX_INPUT_BYTES:
        raise InputError(f"standard input is over the limit of {MAX_INPUT_BYTES >> 20} MiB", "Split the list.")
    lines = map(str.strip, data.decode("utf-8-sig", "replace").splitlines())
    return [_checked(line, f"line {number}") for number, line in enumerate(lines, 1) if line]


def _checked(message_id: str, place: str) -> str:
    if message_id_problem(message_id.encode("utf-8", "replace")) or not message_id.isascii():
        raise InputError(f"{place} is not a message-id: {message_id!r:.300}", "Write it as <name@domain>, in UTF-8.")
    return message_id
