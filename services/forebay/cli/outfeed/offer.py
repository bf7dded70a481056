"""Implements `forebay outfeed offer`."""

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from forebay.cli.errors import IncompleteError
from forebay.cli.options import Output
from forebay.cli.outfeed.articlefiles import article_files, read_articles
from forebay.cli.output import print_json, print_table
from forebay.client import ArticleTooLargeError, Offering, OfferSettings, Outcome, OutfeedClient, Tally


class Rejected(NamedTuple):
    """A file whose article was rejected."""

    file: str
    message_id: str
    reason: str


class OfferReport:
    """The verdicts on a list of article files."""

    def __init__(self, files: Sequence[Path]) -> None:
        self.files = files
        self.tally = Tally()
        self.rejected: list[Rejected] = []

    async def follow(self, offering: Offering) -> None:
        """Record all verdicts.

        Raises `ServiceError`, `ClientError`, `OSError`, or `IncompleteError` if a file is too large.
        """
        self.tally = offering.tally
        try:
            async for verdict in offering:
                if verdict.outcome == Outcome.OUTCOME_REJECTED:
                    self.rejected.append(Rejected(str(self.files[verdict.first]), verdict.message_id, verdict.reason))
        except ArticleTooLargeError as error:
            raise IncompleteError(
                f"{self.files[error.number]} is {error.size} bytes, over the gRPC limit of {error.limit}",
                f"Earlier files were offered ({self.tally.accepted} accepted). Omit it, or send it over NNTP.",
            ) from error

    def plain(self) -> dict[str, Any]:
        """Return the report as JSON-compatible data."""
        return {**verdict_counts(self.tally), "rejections": [each._asdict() for each in self.rejected]}


def verdict_counts(tally: Tally) -> dict[str, int]:
    """Return article counts by verdict."""
    return {
        "offered": tally.offered,
        "accepted": tally.accepted,
        "duplicate": tally.duplicate,
        "no_peer": tally.no_peer,
        "rejected": tally.rejected,
    }


async def offer_articles(
    paths: Sequence[Path], address: str, tls: Path | None, retry_timeout: float, output: Output
) -> None:
    """Offer files and print the results. Raises `IncompleteError` if any article is rejected."""
    files = article_files(paths)
    report = OfferReport(files)
    async with OutfeedClient.connect(address, tls) as client:
        await report.follow(client.offer(read_articles(files), OfferSettings(patience=retry_timeout)))
    if output is Output.JSON:
        print_json(report.plain())
    else:
        counts = verdict_counts(report.tally)
        print_table("", [f">{name.replace('_', ' ')}" for name in counts], [tuple(counts.values())])
        for each in report.rejected:
            print(f"rejected: {each.file}: {each.reason}", file=sys.stderr)
    if report.rejected:
        raise IncompleteError(f"{len(report.rejected)} of {report.tally.offered} articles were rejected")
