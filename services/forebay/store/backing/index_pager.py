"""Writes paged-out messages and delivery counts to the queue index."""

from array import array
from collections.abc import Iterable, Sequence
from itertools import groupby

from forebay.msgstore import EntryBatch, QueueIndex
from forebay.msgstore.queue_index.segment import MAX_DELIVERIES
from forebay.store.backing.run import Run

MAX_COUNTED = MAX_DELIVERIES - 1
"""Highest delivery count that is recorded. The next value is reserved to mark a rejected message."""


class IndexPager:
    """Pages a queue's messages out of memory by making sure that the on-disk index has them.

    It implements `Pager`. Transient messages are added to the index only when they have to leave memory.
    """

    def __init__(self, index: QueueIndex) -> None:
        self._index = index
        self.soonest = 0
        """Lower bound on the earliest expiry among the messages that are only on disk (delta); 0 for none."""

    def page_out(self, run: Run) -> Run:
        """Make sure that a message batch's contents are on disk, and return the batch without them."""
        if run.contents is None:
            return run
        if not run.filed and not (run.stored and 0 not in run.stored):
            self._publish(run)
            run = run.in_index()
        return run.with_contents(None)

    def file(self, run: Run) -> None:
        """Add a batch of messages to the queue's on-disk index, unless it is already there."""
        if not run.filed:
            self._publish(run)

    def ensure_indexed(self, run: Run) -> None:
        """Make sure that the index has these messages and their expiries, so that they can leave memory entirely."""
        self.file(run)
        if run.expiries:
            self._index.set_expiries(run.first, run.expiries)
            if run.soonest:
                self.soonest = min(self.soonest or run.soonest, run.soonest)

    def refresh_soonest(self, seqs: range) -> None:
        """Recompute `soonest`, the earliest expiry time of the on-disk messages with these sequence numbers."""
        self.soonest = self._index.next_expiry(seqs)

    def _publish(self, run: Run) -> None:
        self._index.publish_batch(run_to_batch(run))
        record_deliveries(self._index, run.first, run.deliveries or ())


def run_to_batch(run: Run) -> EntryBatch:
    """Convert a batch of consecutive messages to index entries."""
    bodies: Sequence[bytes | None] | None = run.contents
    if bodies and run.stored:
        pairs = zip(run.stored, bodies, strict=True)
        bodies = [None if stored else body for stored, body in pairs] if 0 in run.stored else None
    return tuple.__new__(EntryBatch, (run.first, run.ids, run.sizes, run.expiries, bodies, run.persistent, None))


def count_delivery(index: QueueIndex, run: Run) -> None:
    """Increment the delivery count of these messages in the index."""
    if not run.filed:
        return
    if run.deliveries is None:
        index.deliver(range(run.first, run.first + len(run.ids)), 1)
    else:
        record_deliveries(index, run.first, (min(times + 1, MAX_COUNTED) for times in run.deliveries))


def deliveries_after_requeue(run: Run) -> array[int] | None:
    """Return the delivery counts that a batch of unacknowledged messages will have once it is requeued.

    The current delivery is added if the batch's `counted` flag is set. None means that all counts are 0.
    """
    if not run.counted:
        return run.deliveries
    if run.deliveries is None:
        return array("H", (1,)) * len(run)
    return array("H", [min(times + 1, MAX_COUNTED) for times in run.deliveries])


def record_deliveries(index: QueueIndex, first: int, deliveries: Iterable[int]) -> None:
    """Write the delivery counts of consecutive messages to the queue index, skipping counts of 0.

    `first` is the sequence number of the first message.
    """
    for times, group in groupby(deliveries):
        count = sum(1 for _ in group)
        if times:
            index.deliver(range(first, first + count), times)
        first += count
