"""Remembers where a queue may have transient messages from before its claim. Later ones are stored durably."""

from collections.abc import Callable, Iterable, Mapping

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.backing.priority_queue import RANK

BACKLOG_MARK = NOT_A_GAP + b"backlog:"
"""Followed by the end of a range of positions. The value is its start."""


class TransientBacklog:
    """One range of positions for each priority level, stored as marks."""

    def __init__(self, mark: Callable[[bytes, int], None], marks: Mapping[bytes, int]) -> None:
        self._mark = mark
        self.ranges = [
            range(start, int(name.removeprefix(BACKLOG_MARK)))
            for name, start in marks.items()
            if name.startswith(BACKLOG_MARK)
        ]

    def replace(self, ranges: Iterable[range]) -> None:
        """Store other ranges."""
        kept = [each for each in ranges if each]
        starts = {each.stop: REMOVED for each in self.ranges} | {each.stop: each.start for each in kept}
        for stop, start in starts.items():
            self._mark(b"%s%d" % (BACKLOG_MARK, stop), start)
        self.ranges = kept

    def forget_before(self, position: int) -> None:
        """Forget the positions before this one in its level."""
        self.replace(
            range(max(each.start, position), each.stop) if each.start >> RANK == position >> RANK else each
            for each in self.ranges
        )
