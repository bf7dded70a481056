"""Lets a shovel deliver messages to an Outfeed service, as Usenet articles."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager

from forebay.api.v1alpha1.shovel import OutfeedDestination
from forebay.client import ArticleTooLargeError, OfferSettings, OutfeedClient
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay.shovel.endpoints import Envelope, Location, Outcome

SETTINGS = OfferSettings(retry_timeout=0)


class ArticleWriter:
    """A shovel destination that sends each message body to an Outfeed as a Usenet article.

    An article that none of the Outfeed's peers wants counts as delivered, because the Outfeed has filtered it out on
    purpose. While the Outfeed has no peer at all, the article is retried.
    """

    def __init__(self, client: OutfeedClient) -> None:
        self._client = client

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """Offer the body of each message in `batch` to the Outfeed as a news article.

        The result lists the messages that were rejected, and those that must be retried.
        """
        outcome = Outcome()
        try:
            async for verdict in self._client.offer((envelope.message.body for envelope in batch), SETTINGS):
                if verdict.outcome == pb.OUTCOME_REJECTED:
                    outcome.undeliverable.append((batch[verdict.first], verdict.reason))
                elif verdict.outcome == pb.OUTCOME_NO_PEER and verdict.reason:
                    outcome.retry += batch[verdict.first : verdict.first + verdict.count]
                    outcome.problem = verdict.reason
                elif verdict.outcome == pb.OUTCOME_DUPLICATE:
                    outcome.duplicates += verdict.count
        except ArticleTooLargeError as error:
            # All earlier articles have their verdicts.
            reason = f"the article has {error.size} bytes, above the limit of {error.limit}"
            outcome.undeliverable.append((batch[error.number], reason))
            outcome.retry += batch[error.number + 1 :]
        return outcome


@asynccontextmanager
async def open_outfeed(_: OutfeedDestination, location: Location, __: str) -> AsyncIterator[ArticleWriter]:
    """Connect to an Outfeed."""
    async with OutfeedClient.connect(*location) as client:
        yield ArticleWriter(client)
