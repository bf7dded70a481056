"""Tracks fetched messages that exist only on disk, for a reader that remembers their positions itself."""

from collections.abc import Iterable, Sequence
from itertools import compress

from forebay.msgstore import QueueIndex
from forebay.msgstore.queue_index.records import ranges
from forebay.runtime.tasks import in_thread
from forebay.store.backing.held_messages import HeldMessages
from forebay.store.backing.loader import MessageLoader, batch_to_run
from forebay.store.backing.protocol import Bodies
from forebay.store.backing.queue_writer import QueueWriter
from forebay.store.backing.run import Run

ID_BYTES = 150
"""Estimated memory of the ID of a content that is in the message store."""


class Shelf:
    """For persistent messages in a queue that never requeues. After a restart they are ready again."""

    __slots__ = ("_bodies", "_held", "_ids", "_index", "_loader", "_writer", "count", "size_bytes")

    def __init__(
        self, index: QueueIndex, bodies: Bodies, held: HeldMessages, loader: MessageLoader, writer: QueueWriter
    ) -> None:
        self.count = 0
        self.size_bytes = 0
        self._index = index
        self._bodies = bodies
        self._held = held
        self._loader = loader
        self._writer = writer
        self._ids: dict[int, bytes] = {}

    @property
    def memory_bytes(self) -> int:
        """Estimated memory."""
        return ID_BYTES * len(self._ids)

    def add(self, run: Run) -> None:
        """Take over a run that has just been fetched."""
        self._held.take(run.span)
        self.count += len(run.ids)
        self.size_bytes += run.size_bytes
        if run.stored:
            self._ids.update(compress(zip(run.seqs, run.ids, strict=True), run.stored))

    async def read(self, positions: Iterable[int]) -> list[Run]:
        """Return messages with their contents, omitting any that are unreadable."""
        wanted = list(ranges(sorted(positions)))
        batches = await in_thread(lambda: [batch for seqs in wanted for batch in self._index.read_batches(seqs)])
        return await self._loader.contents([batch_to_run(batch) for batch in batches])

    def remove(self, positions: Sequence[int], size_bytes: int) -> None:
        """Acknowledge messages of this total size, oldest first."""
        self.count -= len(positions)
        self.size_bytes -= size_bytes
        for seqs in ranges(sorted(positions)):
            self._index.acknowledge(seqs)
        if self._ids and (ids := [self._ids.pop(each) for each in positions if each in self._ids]):
            self._writer.releases.append((self._bodies, ids))
