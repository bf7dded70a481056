"""Offers article files to an outfeed started by `forebay up`, and tracks their delivery to the peers."""

import asyncio
from collections.abc import AsyncIterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from forebay.cli.outfeed.accounting import DeliverySummary, is_settled
from forebay.cli.outfeed.article_files import paced
from forebay.cli.outfeed.offer import OfferReport
from forebay.cli.outfeed.progress import Display
from forebay.client import OutfeedClient
from forebay.common.clock import SystemClock
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

POLL_SECONDS = 0.2
"""Interval between peer status updates."""


@dataclass
class LocalFeed:
    """Offers article files to an outfeed of `forebay up`, and follows their delivery to its peers."""

    address: str
    tls: Path | None
    report: OfferReport
    pace: float | None = None
    """Maximum articles per second; None means no limit."""
    peers: Sequence[pb.PeerStatus] = ()
    offered: asyncio.Event = field(default_factory=asyncio.Event)
    """Set once the outfeed has responded to every offered article."""

    @property
    def summary(self) -> DeliverySummary:
        """A snapshot of the offered articles' outcomes so far, at the outfeed and at each peer."""
        return DeliverySummary(self.report.source.expected, self.report, self.peers)

    async def run(self, display: Display, until_delivered: bool) -> None:
        """Offer all article files and display the progress until cancelled.

        With `until_delivered`, return once no peer has articles pending.
        """
        async with OutfeedClient.connect(self.address, self.tls) as client:
            offering = asyncio.ensure_future(self.report.follow(client.offer(self._articles())))
            try:
                await self._follow(client, offering, display, until_delivered)
            finally:
                offering.cancel()
                await asyncio.gather(offering, return_exceptions=True)

    def _articles(self) -> AsyncIterable[bytes]:
        articles = self.report.source
        return paced(articles, self.pace, SystemClock()) if self.pace else articles

    async def _follow(
        self, client: OutfeedClient, offering: asyncio.Future[None], display: Display, until_delivered: bool
    ) -> None:
        async for response in client.watch(interval=POLL_SECONDS):
            self.peers = response.peers
            if offered := offering.done():
                await offering
                # The streamed counters may be older than the last verdict.
                self.peers = await client.peers()
            display.show(self.summary, offered)
            if offered:
                self.offered.set()
            if until_delivered and offered and is_settled(self.peers):
                return
