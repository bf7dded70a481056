"""Counts the messages that left a queue before they were read.

Expired messages are only counted, and any other missing message is treated as data loss.
"""

import logging
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import NamedTuple

from forebay.common.plurals import Count
from forebay.pb.store.v1 import store_pb2 as pb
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
    """Report lost messages: raise `DataLossError` if `fail` is set, and otherwise log a warning."""
    if fail:
        raise DataLossError(problem)
    log.warning("%s", problem)


def expired_between(last: QueueRanges, ends: Sequence[int], positions: pb.GetPositionsResponse) -> int:
    """Count the messages that expired between the end of the batch `last` and the positions `ends`.

    `positions` is the Store's response that lists the expired ranges.
    """
    return sum(
        _count_expired(range(start, end), level.expired, last.gaps)
        for start, end, level in zip(last.ends, ends, positions.levels, strict=True)
    )


def missing_between(last: QueueRanges, starts: Sequence[int], positions: pb.GetPositionsResponse) -> Missing:
    """Count the expired and lost messages between the end of the batch `last` and the positions `starts`.

    `starts` has one position per priority level, which must not be beyond the first message that the level still holds.
    """
    expired = expired_between(last, starts, positions)
    return Missing(expired, last.missing_before(starts) - expired)


def missing_in_page(start: int, page: pb.ReadRangeResponse, gaps: Sequence[range]) -> Missing:
    """Count the expired and lost messages in a `ReadRange` response that was requested from `start`.

    Positions in `gaps` are known to be empty, and are not counted.
    """
    positions = range(start, page.next)
    found = sum(span.end - span.start for span in page.positions)  # `decode_page` removes the messages
    if (absent := count_outside(positions, gaps) - found) <= 0:
        return Missing()
    expired = min(_count_expired(positions, page.expired, gaps), absent)
    return Missing(expired, absent - expired)


def check_page(queue: str, start: int, page: pb.ReadRangeResponse, gaps: Sequence[range], *, fail: bool) -> Missing:
    """Count the expired and lost messages in a `ReadRange` response.

    A loss raises `DataLossError` if `fail` is set, and otherwise logs a warning.
    """
    missing = missing_in_page(start, page, gaps)
    if missing.lost:
        problem = f"queue {queue} lost {Count(missing.lost, 'unread message')} from position {start} to {page.next - 1}"
        report_loss(f"{problem}: {LOSS_CAUSES}", fail=fail)
    return missing


def _count_expired(positions: range, expired: Iterable[pb.PositionRange], gaps: Sequence[range]) -> int:
    gaps = sorted(gaps, key=_START)
    count = 0
    for span in expired:
        if part := overlap(range(span.start, span.end), positions):
            near = gaps[bisect_right(gaps, part.start, key=_STOP) : bisect_left(gaps, part.stop, key=_START)]
            count += count_outside(part, near)
    return count
