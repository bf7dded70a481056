"""Remembers which messages of a queue may be transient, although a reader has claimed the queue.

A claim is a reader's sole right to consume the queue. Messages that arrive after the claim are stored durably, but
earlier transient ones are not.
"""

from collections.abc import Callable, Iterable, Mapping

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.backing.priority_queue import RANK

BACKLOG_MARK = NOT_A_GAP + b"backlog:"
"""Name prefix of the counters in the queue's index that record where transient messages may be.

Each counter stores one range of positions. The range's end follows the prefix in the name, and its start is the value.
"""


class TransientBacklog:
    """The ranges of queue positions whose messages may be transient, and so may be lost in a restart.

    These messages were already in the queue when a reader took the sole right to consume it. There is one range per
    priority level. The ranges are stored in the queue's index.
    """

    def __init__(self, mark: Callable[[bytes, int], None], marks: Mapping[bytes, int]) -> None:
        self._mark = mark
        self.ranges = [
            range(start, int(name.removeprefix(BACKLOG_MARK)))
            for name, start in marks.items()
            if name.startswith(BACKLOG_MARK)
        ]

    def replace(self, ranges: Iterable[range]) -> None:
        """Store new ranges of queue positions whose messages may be transient, and delete the old ranges."""
        kept = [span for span in ranges if span]
        starts = {span.stop: REMOVED for span in self.ranges} | {span.stop: span.start for span in kept}
        for stop, start in starts.items():
            self._mark(b"%s%d" % (BACKLOG_MARK, stop), start)
        self.ranges = kept

    def forget_before(self, position: int) -> None:
        """Remove everything before `position` from the range of queue positions that may hold transient messages.

        Only the priority level of `position` is affected.
        """
        self.replace(
            range(max(span.start, position), span.stop) if span.start >> RANK == position >> RANK else span
            for span in self.ranges
        )
