"""Accounts for positions without a message: those that expired are counted, and any others are a loss."""

import logging
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.util.plurals import Count
from forebay_spark.connector.errors import DataLossError
from forebay_spark.connector.ranges import QueueRanges, count_outside, overlap

log = logging.getLogger(__name__)

LOSS_CAUSES = "they overflowed the queue, were transient or damaged, or were consumed or purged while it was unclaimed"
_START, _STOP = attrgetter("start"), attrgetter("stop")


class Missing(NamedTuple):
    """Numbers of messages that left the queue before they were read."""

    expired: int = 0
    lost: int = 0


def report_loss(problem: str, *, fail: bool) -> None:
    """Raise `DataLossError`, or log a warning if the user accepts losses."""
    if fail:
        raise DataLossError(problem)
    log.warning("%s", problem)


def expired_between(last: QueueRanges, ends: Sequence[int], positions: pb.GetPositionsResponse) -> int:
    """Return the number of messages after `last` and before `ends` that `positions` lists as expired."""
    return sum(
        _count_expired(range(start, end), level.expired, last.gaps)
        for start, end, level in zip(last.ends, ends, positions.levels, strict=True)
    )


def missing_between(last: QueueRanges, starts: Sequence[int], positions: pb.GetPositionsResponse) -> Missing:
    """Return what is skipped if reading continues after `last` at `starts`, none of which exceeds its level's first."""
    expired = expired_between(last, starts, positions)
    return Missing(expired, last.missing_before(starts) - expired)


def missing_in_page(start: int, page: pb.ReadRangeResponse, gaps: Sequence[range]) -> Missing:
    """Return what a page that was requested from `start` lacks, apart from `gaps`."""
    positions = range(start, page.next)
    found = sum(each.end - each.start for each in page.positions)  # `decode_page` removes the messages
    if (absent := count_outside(positions, gaps) - found) <= 0:
        return Missing()
    expired = min(_count_expired(positions, page.expired, gaps), absent)
    return Missing(expired, absent - expired)


def check_page(queue: str, start: int, page: pb.ReadRangeResponse, gaps: Sequence[range], *, fail: bool) -> Missing:
    """Like `missing_in_page`, and report a loss."""
    missing = missing_in_page(start, page, gaps)
    if missing.lost:
        problem = f"queue {queue} lost {Count(missing.lost, 'unread message')} from position {start} to {page.next - 1}"
        report_loss(f"{problem}: {LOSS_CAUSES}", fail=fail)
    return missing


def _count_expired(positions: range, expired: Iterable[pb.PositionRange], gaps: Sequence[range]) -> int:
    gaps = sorted(gaps, key=_START)
    count = 0
    for each in expired:
        if part := overlap(range(each.start, each.end), positions):
            near = gaps[bisect_right(gaps, part.start, key=_STOP) : bisect_left(gaps, part.stop, key=_START)]
            count += count_outside(part, near)
    return count
