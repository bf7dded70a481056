"""Tracks the sequence number up to which all work is complete.

Work items start in order, but may complete in any order.
"""

from collections.abc import Iterable, Sequence


class Checkpoint:
    """Tracks unfinished work items by sequence number, to tell up to which number all work is complete.

    `low_water` gives that number.

    Numbers are added in increasing order, but a completed number may be added again. Completing a number that is
    unknown or already complete has no effect.
    """

    def __init__(self, position: int) -> None:
        """Create a tracker in which all work up to the sequence number `position` counts as complete."""
        self._last = position
        self._waiting: set[int] = set()

    def __len__(self) -> int:
        """Return the number of positions that have been added and are not complete yet."""
        return len(self._waiting)

    def __contains__(self, position: int) -> bool:
        """Return whether the work item with this sequence number has been added and is still unfinished."""
        return position in self._waiting

    def filter_pending(self, positions: Iterable[int]) -> set[int]:
        """Return the sequence numbers among `positions` whose work items are still unfinished."""
        return self._waiting.intersection(positions)

    @property
    def low_water(self) -> int:
        """The highest sequence number up to which all work items are complete.

        Computing it scans all unfinished items.
        """
        return min(self._waiting) - 1 if self._waiting else self._last

    def add(self, positions: Sequence[int]) -> None:
        """Start tracking the work items with these sequence numbers as unfinished."""
        self._waiting.update(positions)
        if positions:
            self._last = max(self._last, positions[-1])

    def done(self, positions: Iterable[int]) -> None:
        """Mark the work items with these sequence numbers as complete."""
        self._waiting.difference_update(positions)
