"""The blocking client for the outfeed service."""

from collections.abc import Iterable, Iterator
from functools import partial

from forebay.client.chunks import chunks
from forebay.client.errors import ArticleTooLargeError
from forebay.client.outfeed.article_batcher import check_articles
from forebay.client.outfeed.client import OutfeedClient
from forebay.client.settings import OfferSettings
from forebay.client.sync.background import SyncClient
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb


class SyncOutfeedClient(SyncClient[OutfeedClient]):
    """A blocking `OutfeedClient` that any number of threads can share. Every call can raise `ServiceError`.

    Example:

        with SyncOutfeedClient("127.0.0.1:7119") as outfeed:
            [verdict] = outfeed.offer([article])
    """

    def _connect(self) -> OutfeedClient:
        return OutfeedClient.connect(self._address, self._tls)

    def _problem(self, client: OutfeedClient) -> str:
        return client._channel.problem

    def offer(self, articles: Iterable[bytes], settings: OfferSettings | None = None) -> list[pb.Verdict]:
        """Send Usenet articles to the outfeed, and return its verdicts, which say what it did with each.

        The timeout applies to each chunk of up to 1,024 articles.

        After an error, offer all of them again: the service deduplicates by message ID, except an `AddressedArticle`.

        Args:
            articles: RFC 5536 articles, with CRLF line endings and no dot-stuffing.
            settings: Batch sizes and retry behavior.

        Returns:
            The verdicts, in order. Each covers one or more consecutive articles, which are numbered from 0.

        Raises:
            ArticleTooLargeError: An article exceeds the gRPC limit.
        """
        verdicts: list[pb.Verdict] = []
        first = 0
        for chunk in chunks(check_articles(articles), len):
            verdicts += self._call(partial(_offer, chunk, first, settings))
            first += len(chunk)
        return verdicts

    def explain(self, article: bytes) -> pb.ExplainResponse:
        """Report which peers would receive an article. See `OutfeedClient.explain`."""
        return self._call(lambda client: client.explain(article))

    def peers(self, *names: str) -> list[pb.PeerStatus]:
        """Return the status of the named peers, or of all. See `OutfeedClient.peers`."""
        return self._call(lambda client: client.peers(*names))

    def pause(self, peer: str) -> pb.PeerStatus:
        """Stop sending to a peer. See `OutfeedClient.pause`."""
        return self._call(lambda client: client.pause(peer))

    def resume(self, peer: str) -> pb.PeerStatus:
        """Resume sending to a peer. See `OutfeedClient.resume`."""
        return self._call(lambda client: client.resume(peer))

    def dead_letters(self, peer: str, *message_ids: str, reason: str = "") -> Iterator[pb.DeadLetter]:
        """Iterate over a peer's dead letters. See `OutfeedClient.dead_letters`."""
        return self._iterate(lambda client: client.dead_letters(peer, *message_ids, reason=reason))

    def replay(self, peer: str, *message_ids: str, reason: str = "") -> int:
        """Requeue a peer's dead letters, and return their number. See `OutfeedClient.replay`."""
        return self._call(lambda client: client.replay(peer, *message_ids, reason=reason))

    def purge_dead_letters(self, peer: str, *message_ids: str, reason: str = "") -> int:
        """Delete a peer's dead letters, and return their number. See `OutfeedClient.purge_dead_letters`."""
        return self._call(lambda client: client.purge_dead_letters(peer, *message_ids, reason=reason))

    def withdraw(self, *message_ids: str) -> list[pb.Withdrawal]:
        """Remove articles from the backlogs and dead letters of all peers. See `OutfeedClient.withdraw`."""
        return self._call(lambda client: client.withdraw(*message_ids))


async def _offer(
    articles: list[bytes], first: int, settings: OfferSettings | None, client: OutfeedClient
) -> list[pb.Verdict]:
    try:
        verdicts = await client.offer(articles, settings)
    except ArticleTooLargeError as error:
        raise ArticleTooLargeError(first + error.number, error.size, error.limit) from None
    for verdict in verdicts:
        verdict.first += first
    return verdicts
