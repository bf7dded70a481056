"""Implements the `forebay announcer` commands: calls the service and prints the results."""

import secrets
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from forebay.cli.announcer.client_event import ClientEvent
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.options import Output
from forebay.cli.output import enum_name, message_to_dict, print_json, print_table
from forebay.cli.terminal import echo
from forebay.client import AnnouncerClient
from forebay.pb.announcer.v1 import announcer_pb2 as pb

ID_BYTES = 20
"""Length of an info hash and of a peer id."""
PEER_ID_PREFIX = b"-FB0001-"
"""Prefix of generated peer ids."""
SWARM_COLUMNS = ("info hash", ">seeders", ">leechers", ">downloaders", ">completed")
_CONDITION = pb.Forwarder.DESCRIPTOR.fields_by_name["condition"]


@dataclass(frozen=True)
class AnnounceOptions:
    """The arguments of `forebay announcer announce`."""

    info_hash: str
    port: int
    ip: str
    peer_id: str
    event: ClientEvent
    left: int | None
    numwant: int | None

    def message(self) -> pb.ClientAnnounce:
        """Build the gRPC announce message from the command-line arguments. Raises `InputError`."""
        event = "UNSPECIFIED" if self.event is ClientEvent.NONE else self.event.upper()
        random_id = PEER_ID_PREFIX + secrets.token_bytes(ID_BYTES - len(PEER_ID_PREFIX))
        return pb.ClientAnnounce(
            info_hash=parse_id("INFO_HASH", self.info_hash),
            peer_id=parse_id("--peer-id", self.peer_id) if self.peer_id else random_id,
            port=self.port,
            ip=self.ip,
            event=f"EVENT_{event}",
            left=self.left,
            numwant=self.numwant,
        )


def parse_id(where: str, text: str) -> bytes:
    """Decode an info hash or peer id from 40 hexadecimal digits. Raises `InputError`."""
    try:
        value = bytes.fromhex(text)
    except ValueError:
        value = b""
    if len(value) != ID_BYTES:
        raise InputError(f"invalid {where} {text!r}", "Specify exactly 40 hexadecimal digits.")
    return value


async def announce_client(client: AnnounceOptions, address: str, tls: Path | None, output: Output) -> None:
    """Send an announce and print the response. Raises `IncompleteError` if it is refused."""
    message = client.message()
    async with AnnouncerClient.connect(address, tls) as announcer:
        (answer,) = await announcer.announce([message])
    if output is Output.JSON:
        print_json(readable(answer))
    elif not answer.failure:
        print_table("", ("", ">"), answer_rows(answer))
        print_peers(answer.peers)
    if answer.failure:
        retry_hint = f"; retry in {answer.retry_after:g} s" if answer.retry_after else ""
        raise IncompleteError(f"the announce was refused: {answer.failure}{retry_hint}")


def print_peers(peers: Sequence[pb.Peer]) -> None:
    """Print the peers in a response, or "no peers"."""
    if peers:
        print_table("", ("peer", ">port"), ((peer.ip, peer.port) for peer in peers))
    else:
        echo("no peers")


def answer_rows(answer: pb.AnnounceAnswer) -> list[tuple[str, object]]:
    """Return the table rows for a response's counts and intervals."""
    return [
        ("seeders", answer.complete),
        ("leechers", answer.incomplete),
        ("completed", answer.downloaded),
        ("interval (s)", answer.interval),
        ("min interval (s)", answer.min_interval),
    ]


async def scrape_swarms(info_hashes: Sequence[str], address: str, tls: Path | None, output: Output) -> None:
    """Print the statistics of the given swarms."""
    wanted = [parse_id("INFO_HASH", text) for text in info_hashes]
    async with AnnouncerClient.connect(address, tls) as announcer:
        print_swarms(await announcer.scrape(*wanted), output)


async def show_swarms(limit: int | None, address: str, tls: Path | None, output: Output) -> None:
    """Print up to `limit` swarms, or all of them."""
    found: list[pb.Swarm] = []
    async with AnnouncerClient.connect(address, tls) as announcer:
        async for swarm in announcer.swarms():
            found.append(swarm)
            if len(found) == limit:
                break
    print_swarms(found, output)


def print_swarms(swarms: Iterable[pb.Swarm], output: Output) -> None:
    """Print swarms as a table or as JSON."""
    if output is Output.JSON:
        print_json([readable(swarm) for swarm in swarms])
    else:
        print_table("", SWARM_COLUMNS, map(swarm_row, swarms))


def swarm_row(swarm: pb.Swarm) -> tuple[object, ...]:
    """Return the table row for a swarm."""
    return (swarm.info_hash.hex(), swarm.complete, swarm.incomplete, swarm.downloaders, swarm.downloaded)


async def show_forwarders(enabled: Sequence[str], address: str, tls: Path | None, output: Output) -> None:
    """Enable the forwarders named in `enabled`, then print all forwarders."""
    async with AnnouncerClient.connect(address, tls) as announcer:
        for name in enabled:
            await announcer.enable(name)
        forwarders = await announcer.forwarders()
    if output is Output.JSON:
        print_json([readable(forwarder) for forwarder in forwarders])
        return
    columns = (
        "forwarder",
        "tracker",
        "condition",
        ">responses",
        ">mean ms",
        ">failures",
        ">last success",
        "reason or last error",
    )
    print_table("", columns, map(forwarder_row, forwarders))


def forwarder_row(forwarder: pb.Forwarder) -> tuple[object, ...]:
    """Return the table row for a forwarder."""
    mean = f"{forwarder.mean_response * 1000:.0f}" if forwarder.HasField("mean_response") else ""
    success = f"{forwarder.since_last_answer:.0f} s ago" if forwarder.HasField("since_last_answer") else ""
    reason = forwarder.reason
    if forwarder.suspended_for:
        reason += f", {forwarder.suspended_for:.0f} s remaining"
    elif forwarder.last_error and not reason:
        reason = f"{forwarder.last_error}, {forwarder.since_last_error:.0f} s ago"
    if forwarder.warning:
        reason = "; ".join(filter(None, (reason, f"warning: {forwarder.warning}")))
    condition = "failing" if forwarder.failing else enum_name(_CONDITION, forwarder.condition)
    return (forwarder.name, forwarder.tracker, condition, forwarder.answers, mean, forwarder.failures, success, reason)


async def show_queue(address: str, tls: Path | None, output: Output) -> None:
    """Print the queue status and the next scheduled jobs."""
    async with AnnouncerClient.connect(address, tls) as announcer:
        queue = await announcer.queue()
    if output is Output.JSON:
        print_json(readable(queue))
        return
    print_table("", ("", ">"), queue_rows(queue))
    if queue.next_scheduled:
        echo()
        columns = ("info hash", "forwarder", "peer id", ">seconds")
        print_table("Next scheduled", columns, map(_scheduled_row, queue.next_scheduled))


def queue_rows(queue: pb.GetQueueResponse) -> list[tuple[str, object]]:
    """Return a table row for each scalar field of the queue status."""
    names = [field.name for field in queue.DESCRIPTOR.fields if not field.is_repeated]
    return [(name.replace("_", " "), _shown(getattr(queue, name))) for name in names]


def _scheduled_row(job: pb.ScheduledJob) -> tuple[object, ...]:
    return (job.info_hash.hex(), job.forwarder, job.peer_id.hex(), f"{job.time_to_execution:.0f}")


def _shown(value: Any) -> object:
    if isinstance(value, bool):
        return "yes" if value else "no"
    return f"{value:.3g}" if isinstance(value, float) else value


def readable(message: Message) -> dict[str, Any]:
    """Convert a message to JSON-compatible values, with bytes in hexadecimal."""
    found: dict[str, Any] = _hexadecimal(message_to_dict(message))
    return found


def _hexadecimal(value: Any) -> Any:
    if isinstance(value, bytes):
        return value.hex()
    if isinstance(value, dict):
        return {name: _hexadecimal(item) for name, item in value.items()}
    return [_hexadecimal(item) for item in value] if isinstance(value, list) else value
