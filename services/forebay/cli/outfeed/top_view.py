"""Implements `forebay outfeed top`: live peer statistics from one or more outfeeds."""

import asyncio
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from datetime import UTC
from pathlib import Path

from rich.console import Console, ConsoleOptions, RenderableType
from rich.live import Live
from rich.text import Text

from forebay.cli.options import Output
from forebay.cli.outfeed.peer_table import peer_line, shortened, state_name
from forebay.cli.output import make_table, message_to_dict, print_json_line, stdout
from forebay.cli.terminal import echo
from forebay.client import OutfeedClient
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay.runtime import UnavailableError

RETRY_SECONDS = 1.0
HEADERS = ("peer", "state", ">accepted/s", ">refused/s", ">rejected/s", ">accept %", ">backlog", ">oldest", ">conns")


@dataclass(frozen=True)
class TopOptions:
    """Options of `forebay top`, `forebay outfeed top` and `forebay store top`."""

    names: Sequence[str]
    """Names of the queues, peers or services to show, as given on the command line.

    If it is empty, all of them are shown.
    """
    interval: float
    """Seconds between samples."""
    output: Output
    once: bool = False
    """Whether to measure the rates over a single interval, print them and exit (`--once`)."""


@dataclass(frozen=True)
class TopRow:
    """One row of `forebay outfeed top`: the status and the article rates of one peer of an outfeed."""

    outfeed: str
    """Address of the service."""
    peer: pb.PeerStatus
    accepted: float
    """Articles per second that the peer has accepted since the previous status update.

    It is 0 for the first update. The fields `refused` and `rejected` have the rates of refused and rejected articles.
    """
    refused: float
    rejected: float

    @property
    def backlog(self) -> int:
        """Number of queued, deferred and in-flight articles."""
        counters = self.peer.counters
        return counters.queued + counters.deferred + counters.in_flight

    @property
    def accept_percentage(self) -> float | None:
        """The percentage of answered articles that the peer has accepted since the previous status update.

        If the peer answered none in that interval, the percentage is computed from its total counts. It is None if
        those are zero too.
        """
        counters = self.peer.counters
        recent = self.accepted + self.refused + self.rejected
        answered = recent or counters.accepted + counters.refused + counters.rejected
        return 100 * (self.accepted if recent else counters.accepted) / answered if answered else None


class PeerSamples:
    """The latest peer statistics from each outfeed that `forebay outfeed top` watches."""

    def __init__(self) -> None:
        self.errors: dict[str, str] = {}
        """Error messages of unreachable outfeeds, by address."""
        self._times: dict[str, float] = {}
        self._rows: dict[str, list[TopRow]] = {}

    def add(self, outfeed: str, response: pb.WatchPeersResponse) -> None:
        """Record an outfeed's latest peer statistics, and compute each peer's rates since its previous update."""
        time = response.time.ToDatetime(UTC).timestamp()
        before = {row.peer.name: row.peer for row in self._rows.get(outfeed, ())}
        seconds = time - self._times.get(outfeed, time)
        self._rows[outfeed] = [_row(outfeed, peer, before.get(peer.name), seconds) for peer in response.peers]
        self._times[outfeed] = time
        self.errors.pop(outfeed, None)

    def rows(self) -> list[TopRow]:
        """Return all peers, largest backlog first."""
        rows = [row for outfeed in self._rows.values() for row in outfeed]
        return sorted(rows, key=lambda row: (-row.backlog, row.peer.name, row.outfeed))


def _row(outfeed: str, peer: pb.PeerStatus, before: pb.PeerStatus | None, seconds: float) -> TopRow:
    def rate(name: str) -> float:
        if before is None or seconds <= 0:
            return 0.0
        # Counters reset when the service restarts.
        rise: int = getattr(peer.counters, name) - getattr(before.counters, name)
        return max(0, rise) / seconds

    return TopRow(outfeed, peer, rate("accepted"), rate("refused"), rate("rejected"))


class TopTable:
    """The `top` table. It has an outfeed column if there are several outfeeds."""

    def __init__(self, rows: Sequence[TopRow], title: str = "", notes: Iterable[str] = ()) -> None:
        self._rows = rows
        self._title = title
        self._notes = notes

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> Iterator[RenderableType]:
        if self._title:
            yield self._title
        several = len({row.outfeed for row in self._rows}) > 1
        table = make_table((*HEADERS, "outfeed") if several else HEADERS)
        table.columns[1].no_wrap = True
        for row in self._rows:
            table.add_row(*cells(row), *([row.outfeed] if several else []))
        yield table
        yield from map(Text, self._notes)


def cells(row: TopRow) -> list[str]:
    """Format a row in the order of `HEADERS`."""
    share = row.accept_percentage
    return [
        row.peer.name,
        state_name(row.peer),
        *(f"{rate:,.0f}" for rate in (row.accepted, row.refused, row.rejected)),
        "" if share is None else f"{share:.1f}",
        shortened(row.backlog),
        _age(row.peer),
        f"{len(row.peer.connections)}/{row.peer.max_connections}",
    ]


def _age(peer: pb.PeerStatus) -> str:
    if not peer.HasField("oldest_queued_age"):
        return ""
    seconds = peer.oldest_queued_age.ToSeconds()
    if seconds < 120:
        return f"{seconds} s"
    return f"{seconds // 60} min" if seconds < 7200 else f"{seconds // 3600} h"


async def watch_peers(watch: TopOptions, addresses: Sequence[str], tls: Path | None) -> None:
    """Show peers until interrupted, reconnecting to a service that becomes unavailable unless `once` is set."""
    view = _View(watch, several=len(addresses) > 1)
    following = [asyncio.create_task(_follow(watch, address, tls, view)) for address in addresses]
    try:
        with view.screen or nullcontext():
            await asyncio.gather(*following)
    finally:
        for task in following:
            task.cancel()
    if watch.once and watch.output is Output.TABLE:
        stdout().print(TopTable(view.samples.rows()))


async def _follow(watch: TopOptions, address: str, tls: Path | None, view: _View) -> None:
    async with OutfeedClient.connect(address, tls) as client:
        await client.peers(*watch.names)
        while True:
            try:
                await _sample(watch, client, address, view)
                if watch.once:
                    return
            except UnavailableError as error:
                if watch.once:
                    raise
                view.show_error(address, error)
                await asyncio.sleep(error.retry_after or RETRY_SECONDS)


async def _sample(watch: TopOptions, client: OutfeedClient, address: str, view: _View) -> None:
    """Display each peer status update of one outfeed until its stream ends. With `--once`, stop after two updates."""
    count = 0
    async for response in client.watch(*watch.names, interval=watch.interval):
        count += 1
        view.show(address, response, last=count == 2)
        if watch.once and count == 2:
            return


class _View:
    """Displays the updates of `forebay outfeed top` as a full-screen table, or as lines of text or JSON."""

    def __init__(self, watch: TopOptions, *, several: bool) -> None:
        self.samples = PeerSamples()
        self._watch = watch
        self._several = several
        live = sys.stdout.isatty() and watch.output is Output.TABLE and not watch.once
        self.screen = Live(console=stdout(), auto_refresh=False, screen=True) if live else None

    def show(self, address: str, response: pb.WatchPeersResponse, *, last: bool) -> None:
        """Record and display one update of the status of an outfeed's peers.

        With `--once`, JSON output is printed only if `last` is set, which marks the final update. Table output is then
        left to `watch_peers`.
        """
        self.samples.add(address, response)
        time = response.time.ToJsonString()
        if self.screen:
            self._refresh(time)
        elif self._watch.output is Output.JSON:
            if last or not self._watch.once:
                print_json_line({**({"outfeed": address} if self._several else {}), **message_to_dict(response)})
        elif not self._watch.once:
            for peer in response.peers:
                echo(time, *([address] if self._several else []), peer_line(peer))

    def show_error(self, address: str, error: UnavailableError) -> None:
        """Report that an outfeed is unavailable."""
        self.samples.errors[address] = f"waiting for the service at {address}: {error.message}"
        if self.screen:
            self._refresh("")
        else:
            echo(self.samples.errors[address], err=True)

    def _refresh(self, time: str) -> None:
        if self.screen:
            rows = self.samples.rows()
            reasons = [f"{row.peer.name}: {row.peer.reason}" for row in rows if row.peer.reason]
            table = TopTable(rows, f"{time}   Ctrl-C to exit".strip(), [*self.samples.errors.values(), *reasons])
            self.screen.update(table, refresh=True)
