"""The disk space and memory of all queue indexes of a store, and the choice of those to checkpoint."""

from collections.abc import Callable
from threading import Lock
from typing import NamedTuple

from forebay.msgstore.queue_index.checkpoint_group import CheckpointGroup

MIN_GARBAGE_BYTES = 4096
"""Less garbage than one block is not worth a checkpoint."""
IDLE_GARBAGE_BYTES = 256 << 10
"""Garbage at which an index is checkpointed once it is idle."""
GARBAGE_BUDGET_BYTES = 64 << 20
"""Garbage of all indexes above which busy ones are checkpointed too, unless there is even more live data."""
IDLE_ROUNDS = 3
"""Calls of `due` without a write after which an index is idle."""
MEMORY_BUDGET_BYTES = 32 << 20

Reclaim = Callable[[CheckpointGroup | None], None]


class Usage(NamedTuple):
    """The resources that one index or all use, in bytes."""

    size: int = 0
    """All files."""
    garbage: int = 0
    """Records that are no longer needed."""
    memory: int = 0
    """Entries that stay in memory until the next checkpoint."""


class IndexUsage:
    """Running totals, which each index updates when it writes. A closed index still counts. Thread-safe."""

    def __init__(self) -> None:
        self.total = Usage()
        self.memory_budget = MEMORY_BUDGET_BYTES
        """Memory for the entries that all indexes together have not checkpointed yet."""
        self._lock = Lock()
        self._by_directory: dict[str, Usage] = {}
        self._with_garbage: dict[str, Reclaim] = {}
        """Open indexes with garbage, except those that were skipped."""
        self._with_memory: dict[str, Reclaim] = {}
        self._written: dict[str, int] = {}
        """The round of the last write of those that have `IDLE_GARBAGE_BYTES`."""
        self._round = 0

    def update(self, directory: str, usage: Usage, reclaim: Reclaim | None) -> None:
        """Record an index's usage. `reclaim` checkpoints it, and is None once it is closed."""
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
        """Return whether the memory budget is exceeded, and an index that uses this much has its share of it."""
        return self.total.memory > self.memory_budget and 2 * memory * len(self._with_memory) >= self.memory_budget

    def due(self, *, low_space: bool, limit: int | None = None) -> list[Reclaim]:
        """Return up to `limit` checkpoints to run now, the most useful first. Call it at regular intervals."""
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
        """Leave an index's garbage alone until its next write, because a checkpoint would gain too little."""
        with self._lock:
            self._with_garbage.pop(directory, None)
            self._written.pop(directory, None)

    def _garbage(self, directory: str) -> int:
        return self._by_directory[directory].garbage


def _largest(indexes: dict[str, Reclaim], size: Callable[[str], int], excess: int) -> list[str]:
    """Return the fewest indexes whose sizes add up to `excess`."""
    chosen: list[str] = []
    for name in sorted(indexes, key=size, reverse=True):
        if excess <= 0:
            break
        chosen.append(name)
        excess -= size(name)
    return chosen
