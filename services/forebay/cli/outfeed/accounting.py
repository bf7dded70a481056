"""The delivery summary of `forebay up --offer`: article outcomes at the outfeed and at each peer."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from forebay.cli.outfeed.offer import OfferReport, verdict_counts
from forebay.cli.outfeed.peer_table import COLUMNS
from forebay.cli.output import print_table
from forebay.cli.terminal import echo
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

WAITING = ("deferred", "queued", "in_flight")
"""Names of the peer counters for articles that have no final outcome yet."""
ALWAYS_SHOWN = ("accepted", "refused", "rejected", "deferred", "queued")
"""Columns that are shown even if they are zero for every peer."""
REACHED = ("accepted", "refused")
"""Names of the counters for articles that have reached a peer.

An article counts as `refused` if the peer already had it.
"""


@dataclass(frozen=True)
class DeliverySummary:
    """A snapshot of how far `forebay up --offer` has got with delivering its articles to the peers."""

    files: int
    """Number of articles to offer."""
    report: OfferReport
    peers: Sequence[pb.PeerStatus]

    def problems(self) -> list[str]:
        """Describe undelivered articles and inconsistent counters. Empty if delivery is complete."""
        return [*self._article_problems(), *(problem for peer in self.peers for problem in peer_problems(peer))]

    def _article_problems(self) -> Iterator[str]:
        offer_counts = self.report.counts
        if offer_counts.judged < self.files:
            yield f"{self.files - offer_counts.judged} of {self.files} articles have no verdict"
        for rejected in self.report.rejected:
            yield f"{rejected.file} was rejected: {rejected.reason}"

    def plain(self) -> dict[str, Any]:
        """Return the summary as JSON-compatible data."""
        return {
            "articles": self.report.plain(),
            "peers": [
                {"name": peer.name, "offered": peer.counters.offered, **peer_columns(peer)} for peer in self.peers
            ],
            "problems": self.problems(),
        }

    def print(self) -> None:
        """Print the article and peer tables, and the result."""
        echo()
        counts = verdict_counts(self.report.counts)
        title = "Articles: offered = accepted + duplicate + no peer + rejected"
        print_table(title, [f">{name.replace('_', ' ')}" for name in counts], [tuple(counts.values())])
        shown = [
            name for name in COLUMNS if name in ALWAYS_SHOWN or any(peer_columns(peer)[name] for peer in self.peers)
        ]
        columns = ("peer", ">offered", *(f">{name.replace('_', ' ')}" for name in shown))
        rows = [(peer.name, peer.counters.offered, *map(peer_columns(peer).get, shown)) for peer in self.peers]
        print_table("Peers: offered = the sum of the columns after it", columns, rows)
        if problems := self.problems():
            echo("Missing:", *problems, sep="\n  ")
        else:
            echo("Delivery complete: every article reached every subscribed peer.")


def peer_columns(peer: pb.PeerStatus) -> dict[str, int]:
    """Return a peer's article counts by table column. Together they add up to the articles offered to the peer."""
    return {name: getattr(peer.counters, name) for name in COLUMNS}


def is_settled(peers: Iterable[pb.PeerStatus]) -> bool:
    """Return whether no peer has an article that is still waiting for its final outcome."""
    return not any(getattr(peer.counters, name) for peer in peers for name in WAITING)


def peer_problems(peer: pb.PeerStatus) -> Iterator[str]:
    """Describe a peer's undelivered articles and inconsistent counters."""
    columns, offered = peer_columns(peer), peer.counters.offered
    if sum(columns.values()) != offered:
        yield f"{peer.name}: the columns add up to {sum(columns.values())}, not to the {offered} offered"
    undelivered = {name: count for name, count in columns.items() if count and name not in REACHED}
    if undelivered:
        parts = ", ".join(f"{count} {name.replace('_', ' ')}" for name, count in undelivered.items())
        yield f"{peer.name}: {sum(undelivered.values())} of {offered} articles did not reach it: {parts}"
