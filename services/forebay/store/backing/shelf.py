"""Tracks fetched messages that exist only on disk, for a reader that remembers their positions itself."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import compress

from forebay.msgstore import QueueIndex
from forebay.msgstore.queue_index.records import ranges
from forebay.runtime.tasks import in_thread
from forebay.store.backing.held_messages import HeldMessages
from forebay.store.backing.loader import MessageLoader, batch_to_run
from forebay.store.backing.protocol import Bodies
from forebay.store.backing.queue_reader import LOAD_MESSAGES, split_by_size
from forebay.store.backing.queue_writer import QueueWriter
from forebay.store.backing.run import Run

ID_BYTES = 150
"""Estimated memory of the ID of a content that is in the message store."""
SPARSE = 8
"""Messages are read individually if a range has more than this many positions for each requested one."""


class Shelf:
    """For persistent messages in a queue that never requeues. After a restart they are ready again."""

    __slots__ = (
        "_bodies",
        "_held",
        "_ids",
        "_index",
        "_loader",
        "_on_unreadable",
        "_unidentified",
        "_writer",
        "count",
        "size_bytes",
    )

    def __init__(
        self,
        index: QueueIndex,
        bodies: Bodies,
        held: HeldMessages,
        loader: MessageLoader,
        writer: QueueWriter,
        on_unreadable: Callable[[Run], None],
    ) -> None:
        self.count = 0
        self.size_bytes = 0
        self._index = index
        self._bodies = bodies
        self._held = held
        self._loader = loader
        self._writer = writer
        self._on_unreadable = on_unreadable
        self._ids: dict[int, bytes] = {}
        self._unidentified: set[int] = set()
        """The blocks of `LOAD_MESSAGES` positions that may have messages whose IDs are missing from `_ids`."""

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
            self._note_ids(run)

    def _note_ids(self, run: Run) -> None:
        self._ids.update(compress(zip(run.seqs, run.ids, strict=True), run.stored or ()))

    def stored(self, within: range) -> list[range]:
        """Return the positions that still have a message, for a range without ready ones."""
        return list(self._held.without(self._index.holding(within)))

    def add_unread(self, within: range, count: int, size_bytes: int) -> None:
        """Take over messages that the queue has handed over, and whose sizes the reader knows."""
        self.count += count
        self.size_bytes += size_bytes
        blocks = range(within.start // LOAD_MESSAGES, (within.stop - 1) // LOAD_MESSAGES + 1)
        self._unidentified.update(each for each in blocks if self._index.may_have_stored(_block(each)))

    async def add_first(self, positions: Sequence[int], max_bytes: int) -> tuple[list[Run], int]:
        """Like `add_unread`, but read as many of these ascending positions as fit, and drop the unreadable ones.

        Returns the messages, and the position from which to continue.
        """
        cover = range(positions[0], positions[-1] + 1)
        is_sparse = sum(map(len, self._index.holding(cover))) > SPARSE * len(positions)
        read = await self._loader.read_ranges(list(ranges(positions)) if is_sparse else [cover])
        wanted = set(positions)
        runs = [part for runs in read for run in runs for part in _parts(run, wanted)]
        near, far = split_by_size(runs, max_bytes, at_least_one=True)
        loaded = await self._loader.contents(near)
        for run in loaded:
            self.count += len(run)
            self.size_bytes += run.size_bytes
            self._note_ids(run)
            wanted.difference_update(run.seqs)
        for run in near:
            for part in _parts(run, wanted):
                self._on_unreadable(part)
        return loaded, far[0].first if far else cover.stop

    def unidentified(self, positions: Iterable[int]) -> range | None:
        """Return a range that needs `identify` before these messages can be removed."""
        blocks = (each // LOAD_MESSAGES for each in positions) if self._unidentified else ()
        return next((_block(each) for each in blocks if each in self._unidentified), None)

    async def identify(self, block: range) -> None:
        """Read the IDs with which `remove` releases the contents in the message store."""
        for run in await self._loader.read_range(block):
            for seqs in self.stored(run.seqs) if run.stored else ():
                self._note_ids(run.part(seqs.start - run.first, seqs.stop - run.first))
        self._unidentified.discard(block.start // LOAD_MESSAGES)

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
            released = [self._ids.pop(each) for each in seqs if each in self._ids] if self._ids else []
            self._writer.acknowledge(seqs, self._bodies, released)


def _block(number: int) -> range:
    return range(number * LOAD_MESSAGES, (number + 1) * LOAD_MESSAGES)


def _parts(run: Run, positions: set[int]) -> Iterator[Run]:
    for seqs in ranges(sorted(positions.intersection(run.seqs))):
        yield run.part(seqs.start - run.first, seqs.stop - run.first)
