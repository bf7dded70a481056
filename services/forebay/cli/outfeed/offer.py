"""Implements `forebay outfeed offer`."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from forebay.cli.errors import IncompleteError
from forebay.cli.options import ArticleForm, Output
from forebay.cli.outfeed.article_files import ArticleFileError, ArticleSource, article_files
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo
from forebay.client import OfferCounts, OfferSettings, OfferStream, Outcome, OutfeedClient


class Rejected(NamedTuple):
    """An article that the outfeed rejected, with the file that it came from and the reason."""

    file: str
    message_id: str
    reason: str


class OfferReport:
    """The outfeed's responses to offered article files: counts by outcome, and the rejected articles."""

    def __init__(self, source: ArticleSource) -> None:
        self.source = source
        self.counts = OfferCounts()
        self.rejected: list[Rejected] = []

    async def follow(self, offering: OfferStream) -> None:
        """Read the outfeed's response to each offered article, and record the counts and the rejections.

        Raises `ServiceError`, `ClientError`, `OSError`, or `IncompleteError` if a file cannot be split into articles.
        """
        self.counts = offering.counts
        try:
            async for verdict in offering:
                if verdict.outcome == Outcome.OUTCOME_REJECTED:
                    self.rejected.append(
                        Rejected(self.source.origin(verdict.first), verdict.message_id, verdict.reason)
                    )
        except ArticleFileError as error:
            raise IncompleteError(
                error.message,
                f"Earlier articles were offered ({self.counts.accepted} accepted), and later ones were not.",
            ) from error

    def plain(self) -> dict[str, Any]:
        """Return the report as JSON-compatible data."""
        return {**verdict_counts(self.counts), "rejections": [entry._asdict() for entry in self.rejected]}


def verdict_counts(offer_counts: OfferCounts) -> dict[str, int]:
    """Return article counts by verdict."""
    return {
        "offered": offer_counts.offered,
        "accepted": offer_counts.accepted,
        "duplicate": offer_counts.duplicate,
        "no_peer": offer_counts.no_peer,
        "rejected": offer_counts.rejected,
    }


async def offer_articles(
    paths: Sequence[Path], form: ArticleForm, address: str, tls: Path | None, retry_timeout: float, output: Output
) -> None:
    """Offer files and print the results. Raises `IncompleteError` if any article is rejected."""
    report = OfferReport(ArticleSource(article_files(paths), form))
    async with OutfeedClient.connect(address, tls) as client:
        await report.follow(client.offer(report.source, OfferSettings(retry_timeout=retry_timeout)))
    if output is Output.JSON:
        print_json(report.plain())
    else:
        counts = verdict_counts(report.counts)
        print_table("", [f">{name.replace('_', ' ')}" for name in counts], [tuple(counts.values())])
        for rejected in report.rejected:
            echo(f"rejected: {rejected.file}: {rejected.reason}", err=True)
    if report.rejected:
        raise IncompleteError(f"{len(report.rejected)} of {report.counts.offered} articles were rejected")
