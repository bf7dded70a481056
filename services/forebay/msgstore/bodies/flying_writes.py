"""Flying writes: messages that have been submitted to the store but are not yet in its index."""

from collections.abc import Sequence
from typing import NamedTuple

from forebay.msgstore.disk import Buffer


class Put(NamedTuple):
    """A request to store a message, or to add references if it is already stored."""

    id: bytes
    """The message's ID, 16 bytes long."""
    parts: Sequence[Buffer]
    """The body, as buffers to concatenate."""
    refs: int = 1
    """The number of references to add."""


class FlyingWrite:
    """A message that was submitted to the store and is still being written.

    Its reference count, `refs`, decreases if the message is removed meanwhile.
    """

    __slots__ = ("fresh", "id", "parts", "refs", "size")

    def __init__(self, put: Put) -> None:
        self.id, self.parts, self.refs = put
        self.size = len(self.parts[0]) if len(self.parts) == 1 else sum(map(len, self.parts))
        self.fresh = False
        """Whether the message ID is certain not to be stored yet, so that the writer need not look it up."""

    def body(self) -> bytes:
        """Return the body as one bytes object."""
        return b"".join(self.parts)


class FlyingWrites:
    """The writes that have been submitted but not yet indexed, by message ID and in submission order.

    Not thread-safe.
    """

    def __init__(self) -> None:
        self._first: dict[bytes, FlyingWrite] = {}
        self._later: dict[bytes, list[FlyingWrite]] = {}
        """The second and later writes in progress for a message ID.

        They are kept apart from the first write because they are rare, and a list for every ID would be wasteful.
        """

    def __bool__(self) -> bool:
        return bool(self._first)

    def add(self, write: FlyingWrite) -> bool:
        """Record that a message is being written. Return False if another write of the same ID is in progress."""
        first = self._first.setdefault(write.id, write)
        if first is write:
            return True
        first.fresh = False  # Another thread may commit the later write before it.
        self._later.setdefault(write.id, []).append(write)
        return False

    def add_all(self, writes: Sequence[FlyingWrite]) -> list[bool]:
        """Record that these messages are being written.

        The result for a message is False if another write of the same ID is in progress.
        """
        by_id = {write.id: write for write in writes}
        if len(by_id) < len(writes) or not self._first.keys().isdisjoint(by_id):
            return [self.add(write) for write in writes]
        self._first.update(by_id)
        return [True] * len(writes)

    def discard_all(self, writes: Sequence[FlyingWrite]) -> None:
        """Unregister writes that have completed or failed."""
        first, later = self._first, self._later
        for write in writes:
            if write.id in later:
                self.discard(write)
            else:
                del first[write.id]

    def discard(self, write: FlyingWrite) -> None:
        """Stop tracking a message write, because it has completed or failed."""
        id = write.id
        later = self._later.get(id)
        if later is None:
            del self._first[id]
            return
        if self._first[id] is write:
            self._first[id] = later.pop(0)
        else:
            later.remove(write)
        if not later:
            del self._later[id]

    def cancel_all(self, ids: Sequence[bytes]) -> list[bytes]:
        """Remove one reference from a pending write of each ID, and return the IDs that have no such write."""
        first = self._first
        return [id for id in ids if id not in first or not self.cancel(id)]

    def cancel(self, id: bytes) -> bool:
        """Remove one reference from an in-progress write of this message ID, and return whether there was one.

        The store removes references from in-progress writes first, and only then from its index. A write may skip a
        body because the index already has it, and this order keeps that index entry from being deleted meanwhile.
        """
        write = self.find(id)
        if write is None:
            return False
        write.refs -= 1
        return True

    def find(self, id: bytes) -> FlyingWrite | None:
        """Return the oldest write of this ID that still has references."""
        first = self._first.get(id)
        if first is None or first.refs:
            return first
        return next((write for write in self._later.get(id, ()) if write.refs), None)
