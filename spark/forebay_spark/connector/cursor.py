"""Tracks a reader's place in a queue from batch to batch, for streaming queries and the archive job.

- Committing a batch removes its messages from the queue. The caller does so only after it has stored its result.
  Committing the same batch again after a crash has no effect.
- Messages that expired before they were read are only counted. Any other missing message is data loss.
- A queue that was restored or recreated reuses its positions for different messages. The last batch is then not
  committed, because that would remove unread messages. If the user accepts data loss, reading starts again at the
  oldest message.
- A Store cannot tell whether it was restored from a volume snapshot or has only crashed. To detect such a restore, the
  cursor checks that the last messages it read still have the same receive times.
"""

from collections.abc import Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from functools import partial

from forebay.client.store.client import Store
from forebay.common.errors import FailedPreconditionError
from forebay.common.plurals import Count
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.missing import LOSS_CAUSES, Missing, missing_between, missing_in_page, report_loss
from forebay_spark.connector.queue_lane import first_time
from forebay_spark.connector.ranges import LEVEL_POSITIONS, QueueRanges

REPLACED = "QUEUE_REPLACED"


class QueueCursor:
    """Tracks how far a reader has read one queue. Methods raise `ServiceError` and `DataLossError`.

    `last` is the latest batch of an earlier run. The constructor checks that the queue has not been restored or
    recreated since that batch, and the Store repeats this check in `positions` and `commit`. The constructor changes
    nothing in the Store.

    Call `claim` to get the exclusive right to remove messages, and `commit` to remove them. With `read_only`, call
    neither.
    """

    def __init__(
        self,
        connection: StoreConnection,
        queue: str,
        last: QueueRanges | None,
        *,
        fail_on_loss: bool,
        read_only: bool = False,
        skips_gaps: bool = False,
    ) -> None:
        """Create a cursor that continues reading `queue` after the batch `last`.

        With `fail_on_loss`, lost messages cause an error. `skips_gaps` relaxes that: only a restored or recreated queue
        is then an error.
        """
        self._fail_on_gap = fail_on_loss and not skips_gaps
        self._connection = connection
        self._fail_on_loss = fail_on_loss
        self._read_only = read_only
        self._owner = ""
        self._token: int | None = None
        self._committed: list[int] = []
        self._reached: Sequence[int] = ()
        self._replaced = False
        """Whether the queue was restored or recreated while this cursor was reading it.

        `resume` clears this flag when it restarts reading at the oldest message.
        """
        self._has_diverged = False
        """Whether a position of the last batch read now holds a different message, as happens after a restore."""
        self.queue = queue
        self.stale: QueueRanges | None = None
        """The last batch of an earlier run, if the queue has since been restored or recreated.

        It is set only if the user accepts data loss. The caller must remove this batch from its own checkpoint before
        it calls `positions`.
        """
        positions = connection.call(lambda store: store.positions(queue, period=last.period if last else 0))
        self.claimed_by = positions.claimed_by
        """The name of the reader that had claimed (reserved) the queue when this cursor was created, if any."""
        self.incarnation = positions.incarnation
        """The queue's last known incarnation ID, which changes when it is restored or recreated."""
        if last and self._is_stale(last, positions, verify=True):
            self.stale = last
        elif last and (last.incarnation or not read_only):  # no observation was recorded without an incarnation
            self._reached = last.ends

    def claim(self, owner: str) -> None:
        """Acquire the exclusive right to remove the queue's messages, under the name `owner`.

        An earlier reader with the same name loses that right, even if it is still running.
        """
        self._owner, self._token = owner, self._connection.call(lambda store: store.claim(self.queue, owner))
        if self.stale and self.stale.incarnation == self.incarnation:
            # The Store cannot know that it runs on a snapshot. These positions prove it, and end the incarnation.
            unreached = [end | LEVEL_POSITIONS - 1 for end in self.stale.ends]
            with suppress(FailedPreconditionError):
                self._reserve(unreached if self._has_diverged else self.stale.ends, self.stale.period).result()
            self.incarnation = self._connection.positions(self.queue).incarnation

    def release(self) -> None:
        """Release the claim on the queue, if this cursor has taken it."""
        if self._token is not None:
            self._connection.call(lambda store: store.release(self.queue))
            self._token = None

    def request_positions(self) -> Future[pb.GetPositionsResponse]:
        """Start asking the Store for the queue's first and next message positions, without waiting.

        Pass the returned future to `positions`. This lets the requests for several queues run concurrently.
        """
        return self._reserve(self._reached)

    def positions(self, request: Future[pb.GetPositionsResponse] | None = None) -> pb.GetPositionsResponse:
        """Return the first and the next message position of each priority level of the queue.

        Unless the cursor is read-only, the Store also reserves the positions, so that it does not reuse them for other
        messages after a failover. The call fails if the cursor has lost its exclusive right to remove the queue's
        messages.
        """
        request = request or self.request_positions()
        try:
            positions = request.result()
        except FailedPreconditionError as error:
            if error.reason != REPLACED:
                raise
            self._report_replaced()
            self._replaced, self._committed = True, []
            self.incarnation = self._connection.positions(self.queue).incarnation
            if self._owner:
                self.claim(self._owner)
            positions = self._reserve(()).result()
        self.incarnation, self._reached = positions.incarnation, ends_of(positions)
        return positions

    def commit(self, batch: QueueRanges | None) -> int:
        """Remove the messages up to the end of a processed batch from the queue, and return their number."""
        if batch is None or batch == self.stale or self._replaced or batch.ends == self._committed:
            return 0
        token, incarnation = self._token or 0, batch.incarnation or self.incarnation
        try:
            removed = self._connection.call(
                lambda store: store.commit(self.queue, token, batch.ends, incarnation=incarnation)
            )
        except FailedPreconditionError as error:
            if error.reason not in (REPLACED, "POSITION_NOT_RESERVED"):
                raise
            if self._fail_on_loss:  # otherwise `positions` reports it, and starts over
                self._report_replaced()
            return 0
        self._committed = batch.ends
        return removed

    def resume(self, last: QueueRanges | None, positions: pb.GetPositionsResponse) -> QueueRanges:
        """Return the batch after which reading of the queue continues, which is normally `last`.

        If there is no last batch, or the queue was restored or recreated, return an empty batch at the head of the
        queue.
        """
        stale, self.stale = self.stale, None
        replaced, self._replaced = self._replaced, False
        # A restore cannot escape the running owner of a claim, since nobody else reserves positions.
        verify = self._read_only and last is not None and last.ends != ends_of(positions)
        if last is None or last == stale or replaced or self._is_stale(last, positions, verify=verify):
            return QueueRanges.at_head(positions)
        if lost := missing_between(last, [level.first for level in positions.levels], positions).lost:
            report_loss(
                f"queue {self.queue} lost {Count(lost, 'unread message')}: {LOSS_CAUSES}", fail=self._fail_on_gap
            )
        return last

    def with_last_times(self, previous: QueueRanges, batch: QueueRanges) -> QueueRanges:
        """Return `batch` with the receive time of the last message of each priority level filled in.

        A later run compares these times with the queue, to detect that the Store was restored from a snapshot.
        """
        known = dict(zip(previous.ends, previous.last_times, strict=False))
        times = (self._time_before(level.stop) if level else known.get(level.stop, 0) for level in batch.levels)
        return replace(batch, last_times=tuple(times))

    def count_missing(
        self, previous: QueueRanges, batch: QueueRanges, positions: pb.GetPositionsResponse, rows: int
    ) -> Missing:
        """Count the messages that expired or were lost between the end of `previous` and the end of `batch`.

        `rows` is the number of messages that were actually read in `batch`. `positions` is the Store's response from
        which `batch` was planned. Call this before committing the batch.
        """
        skipped = missing_between(previous, [level.start for level in batch.levels], positions)
        absent = max(batch.rows - rows, 0)
        # A task fails at a loss unless losses are accepted, so only then is it necessary to read the batch again.
        lost = min(self._count_lost(batch), absent) if absent and not self._fail_on_gap else 0
        return Missing(skipped.expired + absent - lost, skipped.lost + lost)

    def _count_lost(self, batch: QueueRanges) -> int:
        lost = 0
        for level in batch.levels:
            start = level.start
            while start < level.stop:
                page = self._connection.call(
                    partial(
                        Store.read_range, queue=self.queue, start=start, end=level.stop, incarnation=batch.incarnation
                    )
                )
                lost += missing_in_page(start, page, batch.gaps).lost
                start = page.next
        return lost

    def _reserve(self, reached: Sequence[int], period: int = 0) -> Future[pb.GetPositionsResponse]:
        token = None if self._read_only else self._token or 0
        return self._connection.start(
            lambda store: store.positions(
                self.queue, token, incarnation=self.incarnation, reached=reached, period=period, observe=self._read_only
            )
        )

    def _is_stale(self, last: QueueRanges, positions: pb.GetPositionsResponse, *, verify: bool) -> bool:
        """Return whether the queue was restored or recreated since the batch `last`, and report it as a loss.

        The queue's positions do not always reveal a restore, because other readers can advance them afterwards. With
        `verify`, this also checks that the batch's last messages still have the same receive times.
        """
        if last.continues_in(positions, read_only=self._read_only):
            recorded = zip(last.ends, last.last_times if verify else (), strict=False)
            self._has_diverged = any(time and self._time_before(end) not in (0, time) for end, time in recorded)
            if not self._has_diverged:
                return False
        self._report_replaced(same_id=positions.queue_id == last.queue_id)
        return True

    def _time_before(self, end: int) -> int:
        return first_time(self._connection, self.queue, self.incarnation, range(end - 1, end)) or 0

    def _report_replaced(self, *, same_id: bool = True) -> None:
        event = "restored to an older state or created again" if same_id else "replaced by another"
        report_loss(f"queue {self.queue} was {event}, so unread messages may be lost", fail=self._fail_on_loss)


def ends_of(positions: pb.GetPositionsResponse) -> Sequence[int]:
    """Return, for each priority level of a queue, the position that follows its last message."""
    return [level.next for level in positions.levels]
