"""Compares what the sender of one URI was told with what its handlers saw.

Counts do not name their samples. So that one cannot excuse an unrelated loss, it applies only to a span: a sender's
count to its batch, and a subscriber's to the gap between the samples that it handled before and after the report.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple


class Batch(NamedTuple):
    """Confirmed samples, and what their sender was told."""

    numbers: range
    attempts: float = 1
    unmatched: int = 0
    lost: int = 0


class Report(NamedTuple):
    """A subscriber's count, for a gap that lies after `earliest` to `latest` handled samples."""

    kind: str
    count: int
    earliest: int
    latest: int


class Excuse(NamedTuple):
    kind: str
    count: int
    span: range


class Inbox:
    """What one subscribing program saw."""

    def __init__(self) -> None:
        self.handled: list[int] = []
        self.reports: list[Report] = []

    def report(self, kind: str, count: int, *, behind: int = 0, ahead: int = 0) -> None:
        """Record a count, whose gap may lie some samples behind or ahead of the handler."""
        if count:
            self.reports.append(Report(kind, count, len(self.handled) - behind, len(self.handled) + ahead))

    def total(self, *kinds: str) -> int:
        return sum(each.count for each in self.reports if each.kind in kinds)


class Ledger:
    """The samples are numbered from 0. Check it once all `count` of them are confirmed."""

    def __init__(self, count: int, subscribers: int) -> None:
        self.count = count
        self.batches: list[Batch] = []
        self.inboxes = [Inbox() for _ in range(subscribers)]

    def assert_complete(self) -> None:
        """Assert that each sample was handled or counted."""
        missing = sorted(set(range(self.count)).difference(*(each.handled for each in self.inboxes)))
        # Using the span that ends first for the earliest samples finds an assignment if there is one.
        excuses = sorted(self._excuses(), key=lambda each: each.span.stop)
        for _, count, span in excuses:
            first = bisect_left(missing, span.start)
            del missing[first : min(first + count, bisect_left(missing, span.stop))]
        assert not missing, (
            f"{len(missing)} confirmed samples from {missing[0]} to {missing[-1]} were neither handled nor counted; "
            f"the counts are {excuses}"
        )

    def assert_no_surplus(self) -> None:
        """Assert that no sample was handled or counted more often than it was sent."""
        is_repeated = any(each.attempts > 1 for each in self.batches)
        for inbox in self.inboxes:
            copies = Counter(inbox.handled)
            for batch in self.batches:
                most = max(copies.get(number, 0) for number in batch.numbers)
                assert most <= batch.attempts, f"a sample of {batch} arrived {most} times"
            assert is_repeated or inbox.handled == sorted(inbox.handled), "samples arrived out of order"
            sent = sum(len(each.numbers) * each.attempts - each.unmatched for each in self.batches)
            seen = len(inbox.handled) + inbox.total("missed", "unread", "abandoned")
            assert seen <= sent, f"{seen} samples were handled or counted, but only {sent} matched: {inbox.reports}"

    def _excuses(self) -> Iterator[Excuse]:
        for batch in self.batches:
            if batch.unmatched or batch.lost:
                yield Excuse("lost" if batch.lost else "unmatched", batch.unmatched + batch.lost, batch.numbers)
        for inbox in self.inboxes:
            for report in inbox.reports:
                yield Excuse(report.kind, report.count, self._gap(inbox.handled, report))

    def _gap(self, handled: list[int], report: Report) -> range:
        before = handled[report.earliest - 1] if report.earliest else -1
        after = handled[report.latest] if report.latest < len(handled) else self.count
        # Within a batch that was repeated, any sample may follow any other.
        repeated = [each.numbers for each in self.batches if each.attempts > 1]
        return range(
            min((each.start for each in repeated if before in each), default=before + 1),
            max((each.stop for each in repeated if after in each), default=after),
        )
