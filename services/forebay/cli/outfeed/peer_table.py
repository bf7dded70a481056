"""Formats peer status as a table or as single lines."""

from collections.abc import Callable, Iterator, Sequence

from rich.console import Console, ConsoleOptions, RenderableType
from rich.table import Table

from forebay.cli.output import enum_name, make_table
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

COLUMNS = ("accepted", "refused", "rejected", "deferred", "expired", "dropped", "dead_lettered", "queued", "in_flight")
"""The names of the counters that divide a peer's articles by outcome. They add up to the articles offered to it."""
_SHOWN = ("offered", "accepted", "refused", "rejected", "deferred")
_STATE = pb.PeerStatus.DESCRIPTOR.fields_by_name["state"]
_UNLIMITED_WIDTH = 10_000


def state_name(peer: pb.PeerStatus) -> str:
    """Return a peer's state in lower-case words."""
    return enum_name(_STATE, peer.state).replace("_", " ")


class PeerTable:
    """A table with the status of an outfeed's peers, one row per peer.

    The column `queued` counts all articles waiting to be sent. `backlog` counts the queued and deferred articles that
    are in Redis. `rate` is in articles per second. On a narrow terminal, numbers are abbreviated and `queued` is
    omitted.
    """

    def __init__(self, peers: Sequence[pb.PeerStatus], title: str = "") -> None:
        self._peers = peers
        self._title = title

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> Iterator[RenderableType]:
        if self._title:
            yield self._title
        table = self._table((*_SHOWN, "queued"), "{:,}".format)
        if console.measure(table, options=options.update(width=_UNLIMITED_WIDTH)).maximum > options.max_width:
            table = self._table(_SHOWN, shortened)
        yield table
        for peer in self._peers:
            if peer.reason:
                yield f"{peer.name}: {peer.reason}"

    def _table(self, fields: Sequence[str], text: Callable[[int], str]) -> Table:
        table = make_table(("peer", "state", *(f">{name}" for name in (*fields, "backlog", "rate"))))
        name, state = table.columns[:2]
        name.overflow, state.no_wrap = "fold", True
        for peer in self._peers:
            numbers = [*(getattr(peer.counters, name) for name in fields), peer.backlog.entries]
            table.add_row(peer.name, state_name(peer), *map(text, (*numbers, round(peer.articles_per_second))))
        return table


def shortened(number: int) -> str:
    """Abbreviate a number to about six characters, rounding down to thousands or millions."""
    if number < 100_000:
        return f"{number:,}"
    return f"{number // 1000:,}K" if number < 10_000_000 else f"{number // 1_000_000:,}M"
