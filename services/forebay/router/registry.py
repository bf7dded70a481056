"""The directory of all Router threads in this router's domain, and how to reach each one."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice

from forebay.router.output_queue import OutputQueue


@dataclass(frozen=True, slots=True)
class ThreadRecord:
    """A Router thread that is registered in the domain."""

    name: str
    """Name of the thread, without the domain."""
    incarnation: int
    output_queue: OutputQueue
    """The output queue to the thread's process, or to the router that the process is attached to."""
    process: str
    """Name of its process."""
    router: str
    """Name of the router that its process is attached to."""
    since_ms: int
    """Registration time in milliseconds since the epoch."""


class ThreadRegistry:
    """The domain's Router threads, by their unique names."""

    def __init__(self) -> None:
        self.entries: dict[str, ThreadRecord] = {}
        self._names: list[str] = []
        """The thread names, sorted for pagination. Up to half of them can belong to removed threads."""

    def __len__(self) -> int:
        return len(self.entries)

    def add(self, entry: ThreadRecord) -> None:
        """Add a thread, replacing any other of its name."""
        index = bisect_left(self._names, entry.name)
        if self._names[index : index + 1] != [entry.name]:
            self._names.insert(index, entry.name)
        self.entries[entry.name] = entry

    def remove(self, name: str, output_queue: OutputQueue) -> bool:
        """Remove a thread if it is reached through this output queue, and return whether it was."""
        entry = self.entries.get(name)
        if entry is None or entry.output_queue is not output_queue:
            return False
        del self.entries[name]
        # Deleting a name moves all later ones, so the end of a process with many threads would take quadratic time.
        if len(self._names) > 2 * len(self.entries):
            self._names = list(filter(self.entries.__contains__, self._names))
        return True

    def at(self, output_queue: OutputQueue) -> list[ThreadRecord]:
        """Return the registered endpoints whose messages are sent through the output queue `output_queue`."""
        return [entry for entry in self.entries.values() if entry.output_queue is output_queue]

    def page(self, after: str, prefix: str, count: int) -> Iterator[ThreadRecord]:
        """Yield up to `count` threads whose names have the prefix and sort after `after`."""
        begin = max(bisect_left(self._names, prefix), bisect_right(self._names, after) if after else 0)
        names = map(self._names.__getitem__, range(begin, len(self._names)))
        for name in islice(filter(self.entries.__contains__, names), count):
            if not name.startswith(prefix):
                return
            yield self.entries[name]
