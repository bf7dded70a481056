"""Aggregate outcomes for the report. Spark does the counting, and only the totals reach the driver."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime
from typing import NamedTuple

from pyspark.sql import Column, DataFrame, Row
from pyspark.sql import functions as sf

ACCEPTED = "accepted"
FINAL_REPLIES = (ACCEPTED, "refused", "rejected")
"""The outcomes with which an NNTP peer finally answers an offered article, so that it is not offered again."""
ORDER = (*FINAL_REPLIES, "deferred", "failed", "missing", "expired", "dropped", "dead-lettered")
TOP = 12
"""Maximum number of rows in the report's two rankings: reasons for unaccepted articles, and busiest newsgroups."""
MAX_POINTS = 240
"""Target number of points in the plot of a peer's backlog size. Each shows the peak within its time interval."""
INTERVAL_MINUTES = (1, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440)
"""The bucket lengths, in minutes, that the backlog plot can use. Each divides a day evenly."""
MAX_NAMED_PEERS = 8
"""Number of peers that get their own color in the plots."""
HOUR_MS = 3_600_000
MINUTE_MS = 60_000


class HourCount(NamedTuple):
    """Articles that a peer accepted in an hour."""

    hour: datetime
    """The start of the hour."""
    peer: str
    articles: int


class PeerTotal(NamedTuple):
    """Totals for one peer and outcome."""

    peer: str
    outcome: str
    articles: int
    size: int


class Refusal(NamedTuple):
    """Counts the articles that peers did not accept, for one outcome (such as "rejected") and one reason."""

    outcome: str
    reason: str
    articles: int
    peers: int


class BacklogPeak(NamedTuple):
    """A peer's largest backlog within one interval."""

    time: datetime
    peer: str
    articles: int


class GroupTotal(NamedTuple):
    """The number and total size of the articles that peers accepted in one newsgroup."""

    group: str
    articles: int
    size: int


@dataclass(frozen=True)
class ReportSummary:
    """All data shown in a report."""

    first: date
    last: date
    hours: Sequence[HourCount]
    totals: Sequence[PeerTotal]
    refusals: Sequence[Refusal]
    """The top reasons why articles were not accepted, most frequent first."""
    waiting: Sequence[BacklogPeak]
    groups: Sequence[GroupTotal]
    """The newsgroups with the most accepted articles, in descending order."""

    def count(self, outcome: str) -> int:
        """Return the number of articles with an outcome, across all peers."""
        return sum(total.articles for total in self.totals if total.outcome == outcome)

    @property
    def outcomes(self) -> list[str]:
        """The outcomes that occur, in display order."""
        found = {total.outcome for total in self.totals}
        return [outcome for outcome in ORDER if outcome in found] + sorted(found.difference(ORDER))

    @property
    def peers(self) -> list[str]:
        """All peers, by descending number of accepted articles."""
        counts = dict.fromkeys([total.peer for total in self.totals] + [waiting.peer for waiting in self.waiting], 0)
        counts.update((total.peer, total.articles) for total in self.totals if total.outcome == ACCEPTED)
        return sorted(counts, key=lambda peer: (-counts[peer], peer))

    @property
    def named(self) -> list[str]:
        """The peers that are plotted individually: those with the largest share of accepted articles or backlog."""
        shares: defaultdict[str, float] = defaultdict(float)
        for counts in (_accepted(self.totals), _peaks(self.waiting)):
            for peer, share in _shares(counts):
                shares[peer] = max(share, shares[peer])
        chosen = sorted(shares, key=lambda peer: (-shares[peer], peer))[:MAX_NAMED_PEERS]
        return [peer for peer in self.peers if peer in chosen]


def last_days(outcomes: DataFrame, count: int) -> tuple[date, date] | None:
    """Return the first and last date of the most recent `count` days of the outcome log.

    The period ends on the day of the newest row. Return None if there are no rows.
    """
    row = outcomes.agg(sf.max("day").alias("last"), sf.date_sub(sf.max("day"), count - 1).alias("first")).first()
    return (row["first"], row["last"]) if row and row["last"] else None


def summarize(outcomes: DataFrame, backlogs: DataFrame, first: date, last: date) -> ReportSummary:
    """Compute the report's figures from the article outcomes and the samples of peers' backlog sizes.

    Only the days from `first` to `last`, inclusive, are used.
    """
    span = sf.col("day").between(sf.lit(first), sf.lit(last))
    outcomes, backlogs = outcomes.filter(span), backlogs.filter(span)
    accepted = outcomes.filter(sf.col("outcome") == ACCEPTED)
    minutes = ((last - first).days + 1) * 1440 / MAX_POINTS
    interval = (
        next((interval for interval in INTERVAL_MINUTES if interval >= minutes), INTERVAL_MINUTES[-1]) * MINUTE_MS
    )
    return ReportSummary(
        first,
        last,
        _hours(accepted),
        _totals(outcomes),
        _refusals(outcomes.filter(sf.col("outcome") != ACCEPTED)),
        _backlog_peaks(backlogs, interval),
        _groups(accepted),
    )


def _hours(accepted: DataFrame) -> list[HourCount]:
    rows = accepted.groupBy(_interval_start(HOUR_MS).alias("at"), "peer").count().orderBy("at", "peer").collect()
    return [HourCount(_instant(row), row["peer"], row["count"]) for row in rows]


def _totals(outcomes: DataFrame) -> list[PeerTotal]:
    counted = outcomes.groupBy("peer", "outcome").agg(sf.count("*"), sf.sum("size"))
    return [PeerTotal(*row) for row in counted.orderBy("peer", "outcome").collect()]


def _refusals(others: DataFrame) -> list[Refusal]:
    counted = others.groupBy("outcome", "reason").agg(sf.count("*").alias("articles"), sf.countDistinct("peer"))
    return [Refusal(*row) for row in counted.orderBy(sf.desc("articles"), "outcome", "reason").limit(TOP).collect()]


def _backlog_peaks(backlogs: DataFrame, interval: int) -> list[BacklogPeak]:
    peak = sf.max(sf.col("queued") + sf.col("deferred")).alias("most")
    rows = backlogs.groupBy(_interval_start(interval).alias("at"), "peer").agg(peak).orderBy("at", "peer").collect()
    return [BacklogPeak(_instant(row), row["peer"], row["most"]) for row in rows]


def _groups(accepted: DataFrame) -> list[GroupTotal]:
    known = accepted.filter(sf.col("group") != "")
    counted = known.groupBy("group").agg(sf.count("*").alias("articles"), sf.sum("size"))
    return [GroupTotal(*row) for row in counted.orderBy(sf.desc("articles"), "group").limit(TOP).collect()]


def _interval_start(milliseconds: int) -> Column:
    """Return a Spark column with each row's `time` in Unix milliseconds, rounded down to a multiple of the argument."""
    return sf.unix_millis("time") - sf.unix_millis("time") % milliseconds


def _instant(row: Row) -> datetime:
    return datetime.fromtimestamp(row["at"] / 1000, UTC)


def _accepted(totals: Sequence[PeerTotal]) -> dict[str, int]:
    return {total.peer: total.articles for total in totals if total.outcome == ACCEPTED}


def _peaks(waiting: Sequence[BacklogPeak]) -> dict[str, int]:
    peaks: dict[str, int] = {}
    for _, peer, articles in waiting:
        peaks[peer] = max(articles, peaks.get(peer, 0))
    return peaks


def _shares(counts: dict[str, int]) -> list[tuple[str, float]]:
    combined = sum(counts.values()) or 1
    return [(peer, count / combined) for peer, count in counts.items()]
