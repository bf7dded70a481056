"""Keeps fetched messages of a queue on disk, without tracking each one in memory.

The code that fetched them remembers their positions, and reads or removes them by position.
"""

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
"""Estimated bytes of memory for the message store ID of one fetched message that is kept only on disk."""
SPARSE = 8
"""Threshold for reading requested messages one by one, instead of reading their whole range.

They are read one by one if the range holds more than this many stored messages for each requested one.
"""


class Shelf:
    """Keeps fetched messages of a queue on disk, without tracking each one in memory.

    The code that fetched them remembers their positions, and reads or removes them by position. The messages must be
    persistent, and their queue must never requeue. After a restart, they are back in the queue as ready messages.
    """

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
        """The blocks of queue positions whose message IDs must be loaded before messages can be removed.

        Each block covers `LOAD_MESSAGES` positions, and is given by its number.
        """

    @property
    def memory_bytes(self) -> int:
        """Estimated bytes of memory for the message IDs that this object keeps for fetched messages on disk."""
        return ID_BYTES * len(self._ids)

    def add(self, run: Run) -> None:
        """Stop tracking a just-fetched batch as unacknowledged messages in memory, and keep it only on disk."""
        self._held.take(run.span)
        self.count += len(run.ids)
        self.size_bytes += run.size_bytes
        if run.stored:
            self._note_ids(run)

    def _note_ids(self, run: Run) -> None:
        self._ids.update(compress(zip(run.seqs, run.ids, strict=True), run.stored or ()))

    def stored(self, within: range) -> list[range]:
        """Return the positions within a range at which a fetched message is still kept on disk.

        The range must not include messages that have yet to be fetched.
        """
        return list(self._held.without(self._index.holding(within)))

    def add_unread(self, within: range, count: int, size_bytes: int) -> None:
        """Start tracking the messages in a range of positions as fetched, without reading them from disk.

        The queue must already have removed them from its ready messages. `count` and `size_bytes` are their number and
        total size.
        """
        self.count += count
        self.size_bytes += size_bytes
        blocks = range(within.start // LOAD_MESSAGES, (within.stop - 1) // LOAD_MESSAGES + 1)
        self._unidentified.update(block for block in blocks if self._index.may_have_stored(_block(block)))

    async def add_first(self, positions: Sequence[int], max_bytes: int) -> tuple[list[Run], int]:
        """Read the messages at these ascending positions from disk, up to `max_bytes`, and track them as fetched.

        The first message is read even if it is larger. Unreadable messages are dropped. Returns the messages, and the
        position from which to continue.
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
        """Return a block of positions whose message IDs must be loaded before these messages can be removed.

        Pass it to `identify`. Return None if nothing has to be loaded.
        """
        blocks = (position // LOAD_MESSAGES for position in positions) if self._unidentified else ()
        return next((_block(block) for block in blocks if block in self._unidentified), None)

    async def identify(self, block: range) -> None:
        """Load the message IDs of a block of positions, which `remove` needs to release their stored contents."""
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
        """Acknowledge the on-disk messages at these positions, oldest first. `size_bytes` is their total size."""
        self.count -= len(positions)
        self.size_bytes -= size_bytes
        for seqs in ranges(sorted(positions)):
            released = [self._ids.pop(seq) for seq in seqs if seq in self._ids] if self._ids else []
            self._writer.acknowledge(seqs, self._bodies, released)


def _block(number: int) -> range:
    return range(number * LOAD_MESSAGES, (number + 1) * LOAD_MESSAGES)


def _parts(run: Run, positions: set[int]) -> Iterator[Run]:
    for seqs in ranges(sorted(positions.intersection(run.seqs))):
        yield run.part(seqs.start - run.first, seqs.stop - run.first)
