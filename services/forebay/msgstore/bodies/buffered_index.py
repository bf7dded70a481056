"""An index of stored message bodies that is fast for short-lived messages.

The newest entries are in a dict. Only older ones move to the more compact `SlabIndex`.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from forebay.msgstore.bodies.index import Address, IndexEntry, Location
from forebay.msgstore.bodies.slab_index import SlabIndex

MAX_BUFFERED = 1 << 16
"""Maximum number of recent messages that the index keeps in its dict. The dict then takes about 14 MB."""


class BufferedIndex(SlabIndex):
    """A message index that keeps its newest entries in a dict, and older ones in a compact `SlabIndex`.

    The dict inserts, finds and releases entries several times faster, but takes more memory. Each entry is in exactly
    one of the two. When the dict is full, its oldest entries move to the `SlabIndex`. An entry also moves there before
    any of the less frequent operations is applied to it.
    """

    def __init__(self) -> None:
        super().__init__()
        self._buffered: dict[bytes, Location] = {}
        self._shared: dict[bytes, int] = {}
        """Reference counts of the recent messages, which are not in the `SlabIndex` yet, by message ID.

        A recent message that is not listed here has a count of 1.
        """

    def __len__(self) -> int:
        return super().__len__() + len(self._buffered)

    def find(self, ids: Sequence[bytes]) -> list[Location | None]:
        """Return the disk address and body size of each message ID, or None for an unknown ID."""
        found = list(map(self._buffered.get, ids))
        if not super().__len__() or None not in found:
            return found
        if not any(found):
            return super().find(ids)
        older = iter(super().find([id for id, location in zip(ids, found, strict=True) if not location]))
        return [location or next(older) for location in found]

    def insert(self, entries: Iterable[tuple[bytes, Address, int, int]]) -> None:
        """Add new messages to the index, each as (ID, disk address, body size, reference count)."""
        buffered, shared = self._buffered, self._shared
        for id, address, size, refs in entries:
            buffered[id] = address, size
            if refs != 1:
                shared[id] = refs
        if len(buffered) > MAX_BUFFERED:
            # Several batches at once, because each search for the oldest skips the dict's deleted entries.
            self._unbuffer(list(islice(buffered, len(buffered) - MAX_BUFFERED * 63 // 64)))

    def release(self, ids: Sequence[bytes]) -> list[Location]:
        """Decrease the reference count of each message by one.

        Delete the messages that reach 0 from the index, and return their disk locations.
        """
        buffered, shared = self._buffered, self._shared
        deleted: list[Location] = []
        older: list[bytes] = []
        for id in ids:
            if id not in buffered:
                older.append(id)
            elif id in shared and (refs := shared.pop(id)) > 1:
                shared[id] = refs - 1
            else:
                deleted.append(buffered.pop(id))
        return deleted + super().release(older)

    def count(self, counts: Sequence[tuple[bytes, int]]) -> list[bool]:
        """Increase the reference counts of messages, given as (ID, increase).

        Return for each whether it is in the index.
        """
        self._unbuffer([id for id, _ in counts])
        return super().count(counts)

    def move(self, moves: Sequence[tuple[bytes, Address, Address]]) -> list[bool]:
        """Update the disk addresses of moved messages, given as (ID, old address, new address).

        A message is skipped unless it still has the old address. Return for each whether it was updated.
        """
        self._unbuffer([id for id, _, _ in moves])
        return super().move(moves)

    def delete_object(self, id: bytes, old: Address) -> int | None:
        """Remove a message from the index if its disk address is still `old`.

        Return its body size, or None if nothing was removed.
        """
        self._unbuffer([id])
        return super().delete_object(id, old)

    def forget_counts(self) -> None:
        """Set the reference count of every message to zero, but keep the messages in the index."""
        self._unbuffer(list(self._buffered))
        super().forget_counts()

    def unowned(self) -> Iterator[list[bytes]]:
        """Yield the IDs of the messages whose reference count is zero, one list at a time."""
        self._unbuffer(list(self._buffered))
        return super().unowned()

    def pages(self) -> Iterator[list[IndexEntry]]:
        """Yield the index entry of every stored message, in lists of limited size and in any order."""
        self._unbuffer(list(self._buffered))
        return super().pages()

    def _unbuffer(self, ids: list[bytes]) -> None:
        """Move the entries of these message IDs from the dictionary buffer to the compact `SlabIndex`.

        IDs that are not in the buffer are ignored.
        """
        pop, refs = self._buffered.pop, self._shared.pop
        super().insert([(id, *location, refs(id, 1)) for id in ids if (location := pop(id, None))])
