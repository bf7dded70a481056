"""Accounts for positions without a message: those that expired are counted, and any others are a loss."""

import logging
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.errors import DataLossError
from forebay_spark.connector.ranges import QueueRanges, count_outside, overlap

log = logging.getLogger(__name__)

LOSS_CAUSES = "they overflowed the queue, were transient or damaged, or were consumed or purged while it was unclaimed"


class Missing(NamedTuple):
    """Numbers of messages that left the queue before they were read."""

    expired: int = 0
    lost: int = 0


def report_loss(problem: str, *, fail: bool) -> None:
    """Raise `DataLossError`, or log a warning if the user accepts losses."""
    if fail:
        raise DataLossError(problem)
    log.warning("%s", problem)


def missing_between(last: QueueRanges, starts: Sequence[int], positions: pb.GetPositionsResponse) -> Missing:
    """Return what is skipped if reading continues after `last` at `starts`, none of which exceeds its level's first."""
    expired = sum(
        _count_expired(range(end, start), level.expired, last.gaps)
        for end, start, level in zip(last.ends, starts, positions.levels, strict=True)
    )
    return Missing(expired, last.missing_before(starts) - expired)


def missing_in_page(start: int, page: pb.ReadRangeResponse, gaps: Sequence[range]) -> Missing:
    """Return what a page that was requested from `start` lacks, apart from `gaps`."""
    positions = range(start, page.next)
    if (absent := count_outside(positions, gaps) - len(page.messages)) <= 0:
        return Missing()
    expired = min(_count_expired(positions, page.expired, gaps), absent)
    return Missing(expired, absent - expired)


def check_page(queue: str, start: int, page: pb.ReadRangeResponse, gaps: Sequence[range], *, fail: bool) -> Missing:
    """Like `missing_in_page`, and report a loss."""
    missing = missing_in_page(start, page, gaps)
    if missing.lost:
        problem = f"queue {queue} lost {missing.lost} unread messages from position {start} to {page.next - 1}"
        report_loss(f"{problem}: {LOSS_CAUSES}", fail=fail)
    return missing


def _count_expired(positions: range, expired: Iterable[pb.PositionRange], gaps: Sequence[range]) -> int:
    gaps = [gap for gap in gaps if overlap(gap, positions)]
    return sum(count_outside(overlap(range(each.start, each.end), positions), gaps) for each in expired)
