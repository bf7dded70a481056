"""The disk space and memory of all queue indexes of a store, and the choice of those to checkpoint."""

from collections.abc import Callable
from threading import Lock
from typing import NamedTuple

from forebay.msgstore.queue_index.checkpoint_group import CheckpointGroup

MIN_GARBAGE_BYTES = 4096
"""Minimum bytes of obsolete records in a queue index for a checkpoint to be worthwhile: one disk block."""
IDLE_GARBAGE_BYTES = 256 << 10
"""Bytes of obsolete records at which an idle queue index is checkpointed to free that disk space."""
GARBAGE_BUDGET_BYTES = 64 << 20
"""Total bytes of obsolete records in all queue indexes above which even busy indexes are checkpointed.

If the indexes hold more live data than this, the size of the live data is the threshold instead.
"""
IDLE_ROUNDS = 3
"""A queue index counts as idle after more than this many periodic calls of `IndexUsage.due` without a write."""
MEMORY_BUDGET_BYTES = 32 << 20

Reclaim = Callable[[CheckpointGroup | None], None]


class Usage(NamedTuple):
    """The disk space and memory that one queue index uses, or all of them together, in bytes."""

    size: int = 0
    """Total size of the index files."""
    garbage: int = 0
    """Size of the records that are no longer needed."""
    memory: int = 0
    """Size of the entries that stay in memory until the next checkpoint."""


class IndexUsage:
    """The total disk space and memory of all queue indexes, used to choose which ones to checkpoint.

    Each index updates its share when it writes, and a closed index still counts. Thread-safe.
    """

    def __init__(self) -> None:
        self.total = Usage()
        self.memory_budget = MEMORY_BUDGET_BYTES
        """Limit in bytes on the messages that all queue indexes keep in memory until their next checkpoint."""
        self._lock = Lock()
        self._by_directory: dict[str, Usage] = {}
        self._with_garbage: dict[str, Reclaim] = {}
        """The checkpoint function of each open index that has obsolete records to free, by directory.

        Indexes that were passed to `skip` are left out.
        """
        self._with_memory: dict[str, Reclaim] = {}
        self._written: dict[str, int] = {}
        """When each index was last written to, as a count of `due` calls, by directory.

        It serves to find idle indexes, and lists only those with at least `IDLE_GARBAGE_BYTES` of obsolete records.
        """
        self._round = 0

    def update(self, directory: str, usage: Usage, reclaim: Reclaim | None) -> None:
        """Record the disk and memory usage of the queue index in `directory`.

        `reclaim` is the function that checkpoints the index, or None once it is closed.
        """
        with self._lock:
            old, total = self._by_directory.pop(directory, None) or Usage(), self.total
            self.total = Usage(
                total.size + usage.size - old.size,
                total.garbage + usage.garbage - old.garbage,
                total.memory + usage.memory - old.memory,
            )
            if usage.size:
                self._by_directory[directory] = usage
            if reclaim and usage.garbage >= MIN_GARBAGE_BYTES:
                self._with_garbage[directory] = reclaim
            else:
                self._with_garbage.pop(directory, None)
            if reclaim and usage.garbage >= IDLE_GARBAGE_BYTES:
                self._written[directory] = self._round
            else:
                self._written.pop(directory, None)
            if reclaim and usage.memory:
                self._with_memory[directory] = reclaim
            else:
                self._with_memory.pop(directory, None)

    def forget(self, directory: str) -> None:
        """Stop counting an index whose files have been deleted."""
        self.update(directory, Usage(), None)

    def exceeds_share(self, memory: int) -> bool:
        """Return whether a queue index that uses `memory` bytes takes too much of the shared memory budget.

        That is so if all indexes together exceed the budget, and this one uses at least half of what it would get if
        the budget were divided equally.
        """
        return self.total.memory > self.memory_budget and 2 * memory * len(self._with_memory) >= self.memory_budget

    def due(self, *, low_space: bool, limit: int | None = None) -> list[Reclaim]:
        """Choose the queue indexes to checkpoint now, to free disk space or memory.

        Return the checkpoint functions of up to `limit` indexes, the most useful first. Call it at regular intervals.
        """
        with self._lock:
            self._round += 1
            total, names = self.total, []
            if low_space:
                names = sorted(self._with_garbage, key=self._garbage, reverse=True)
            elif (excess := total.garbage - max(GARBAGE_BUDGET_BYTES, total.size - total.garbage)) > 0:
                names = _largest(self._with_garbage, self._garbage, excess)
            names += [name for name, written in self._written.items() if self._round - written > IDLE_ROUNDS]
            chosen = {name: self._with_garbage[name] for name in names}
            if (excess := total.memory - self.memory_budget) > 0:
                largest = _largest(self._with_memory, lambda name: self._by_directory[name].memory, excess)
                chosen = {name: self._with_memory[name] for name in largest} | chosen
            return list(chosen.values())[:limit]

    def skip(self, directory: str) -> None:
        """Stop choosing an index for checkpoints that free disk space, until it is next written to.

        Use it when a checkpoint would free too little.
        """
        with self._lock:
            self._with_garbage.pop(directory, None)
            self._written.pop(directory, None)

    def _garbage(self, directory: str) -> int:
        return self._by_directory[directory].garbage


def _largest(indexes: dict[str, Reclaim], size: Callable[[str], int], excess: int) -> list[str]:
    """Return the names of the largest queue indexes, just enough for their sizes to add up to `excess`."""
    chosen: list[str] = []
    for name in sorted(indexes, key=size, reverse=True):
        if excess <= 0:
            break
        chosen.append(name)
        excess -= size(name)
    return chosen
