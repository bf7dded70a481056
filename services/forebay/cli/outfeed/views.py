"""Implements the `forebay outfeed` commands that inspect and control peers."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from forebay.cli.blocking_input import check_readable
from forebay.cli.options import ArticleForm, Output
from forebay.cli.outfeed.article_files import ArticleSource
from forebay.cli.outfeed.peer_table import PeerTable
from forebay.cli.output import enum_name, message_to_dict, print_json, print_table, stdout
from forebay.cli.terminal import echo
from forebay.client import OutfeedClient
from forebay.common.plurals import Count
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

_REFUSED = pb.Refusal.DESCRIPTOR.fields_by_name["outcome"]
_OUTCOME = pb.ExplainResponse.DESCRIPTOR.fields_by_name["outcome"]


class DeadLetterFilter(NamedTuple):
    """A dead-letter filter. The default matches all."""

    message_ids: Sequence[str] = ()
    reason: str = ""
    """Case-insensitive substring of the reason."""


async def show_peers(names: Sequence[str], address: str, tls: Path | None, output: Output) -> None:
    """Print the status of peers."""
    async with OutfeedClient.connect(address, tls) as client:
        _print_peers(await client.peers(*names), output)


async def explain_article(file: str, form: ArticleForm, address: str, tls: Path | None, output: Output) -> None:
    """Print which peers would receive each article in `file`.

    If `file` is a message ID in angle brackets, the outfeed's stored article with that ID is used instead.
    """
    async with OutfeedClient.connect(address, tls) as client:
        if file.startswith("<") and file.endswith(">"):
            _print_explanation(await client.explain_stored(file), output)
        else:
            check_readable([Path(file)], "To explain a stored article, give its message ID as '<ID>', with the quotes.")
            async for article in ArticleSource([Path(file)], form):
                _print_explanation(await client.explain(article), output)


def _print_explanation(response: pb.ExplainResponse, output: Output) -> None:
    if output is Output.JSON:
        print_json(message_to_dict(response))
        return
    outcome = enum_name(_OUTCOME, response.outcome).replace("_", " ")
    title = " ".join(filter(None, (response.message_id, "would be", outcome, response.reason)))
    rows = [(peer.peer, "yes" if peer.wanted else "no", peer.rule, peer.detail) for peer in response.peers]
    print_table(title, ("peer", "receives", "rule", "detail"), rows)


async def show_refusals(names: Sequence[str], address: str, tls: Path | None, output: Output) -> None:
    """Print the replies with which peers declined articles."""
    async with OutfeedClient.connect(address, tls) as client:
        peers = await client.refusals(*names)
    if output is Output.JSON:
        print_json([message_to_dict(peer) for peer in peers])
        return
    rows = [
        (peer.peer, f"{row.articles:,}", enum_name(_REFUSED, row.outcome).replace("_", " "), row.text)
        for peer in peers
        for row in peer.refusals
    ]
    print_table("" if rows else "no peer has refused anything", ("peer", ">articles", "outcome", "text"), rows)


async def pause_peer(peer: str, address: str, tls: Path | None, output: Output) -> None:
    """Pause a peer and print its status."""
    async with OutfeedClient.connect(address, tls) as client:
        _print_peers([await client.pause(peer)], output)


async def resume_peer(peer: str, address: str, tls: Path | None, output: Output) -> None:
    """Resume a peer and print its status."""
    async with OutfeedClient.connect(address, tls) as client:
        _print_peers([await client.resume(peer)], output)


async def flush_peer(peer: str, address: str, tls: Path | None, output: Output) -> None:
    """Flush a peer's memory queue and print the number of articles moved."""
    async with OutfeedClient.connect(address, tls) as client:
        entries = await client.flush(peer)
    _print_entries(entries, f"moved to the backlog of {peer}", output)


async def show_dead_letters(
    peer: str, selection: DeadLetterFilter, limit: int, address: str, tls: Path | None, output: Output
) -> None:
    """Print up to `limit` matching dead letters of a peer."""
    letters: list[pb.DeadLetter] = []
    async with OutfeedClient.connect(address, tls) as client:
        async for letter in client.dead_letters(peer, *selection.message_ids, reason=selection.reason):
            letters.append(letter)
            if len(letters) == limit:
                break
    if output is Output.JSON:
        print_json([message_to_dict(letter) for letter in letters])
        return
    rows = (
        (letter.message_id, letter.dead_letter_time.ToJsonString(), letter.tries, letter.size, letter.reason)
        for letter in letters
    )
    print_table(f"{len(letters)} dead-lettered for {peer}", ("message-id", "time", ">tries", ">bytes", "reason"), rows)


async def replay_dead_letters(
    peer: str, selection: DeadLetterFilter, address: str, tls: Path | None, output: Output
) -> None:
    """Requeue matching dead letters and print their number."""
    async with OutfeedClient.connect(address, tls) as client:
        entries = await client.replay(peer, *selection.message_ids, reason=selection.reason)
    _print_entries(entries, f"requeued for {peer}", output)


async def describe_dead_letters(peer: str, selection: DeadLetterFilter, address: str, tls: Path | None) -> str:
    """Return a phrase with the number of matching dead letters."""
    async with OutfeedClient.connect(address, tls) as client:
        count = sum([1 async for _ in client.dead_letters(peer, *selection.message_ids, reason=selection.reason)])
    return f"{Count(count, 'dead letter'):,} of {peer}"


async def purge_dead_letters(
    peer: str, selection: DeadLetterFilter, address: str, tls: Path | None, output: Output
) -> None:
    """Delete matching dead letters and print their number."""
    async with OutfeedClient.connect(address, tls) as client:
        entries = await client.purge_dead_letters(peer, *selection.message_ids, reason=selection.reason)
    _print_entries(entries, f"deleted for {peer}", output)


def _print_peers(peers: Sequence[pb.PeerStatus], output: Output) -> None:
    if output is Output.JSON:
        print_json([message_to_dict(peer) for peer in peers])
    else:
        stdout().print(PeerTable(peers))


def _print_entries(entries: int, what: str, output: Output) -> None:
    if output is Output.JSON:
        print_json({"entries": entries})
    else:
        echo(f"{Count(entries, 'article')} {what}")
