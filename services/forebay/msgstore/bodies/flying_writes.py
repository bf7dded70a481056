"""Flying writes: messages that have been submitted to the store but are not yet in its index."""

from collections.abc import Sequence
from typing import NamedTuple

from forebay.msgstore.disk import Buffer


class Put(NamedTuple):
    """A request to store a message, or to add references if it is already stored."""

    id: bytes
    """16 bytes."""
    parts: Sequence[Buffer]
    """The body, as buffers to concatenate."""
    refs: int = 1
    """The number of references to add."""


class FlyingWrite:
    """A `Put` in progress. `refs` decreases if the message is removed before the write completes."""

    __slots__ = ("fresh", "id", "parts", "refs", "size")

    def __init__(self, put: Put) -> None:
        self.id, self.parts, self.refs = put
        self.size = len(self.parts[0]) if len(self.parts) == 1 else sum(map(len, self.parts))
        self.fresh = False
        """The ID was not stored at admission, and no other write can store it first, so it needs no second lookup."""

    def body(self) -> bytes:
        """Return the body as one bytes object."""
        return b"".join(self.parts)


class FlyingWrites:
    """The flying writes by message ID, in submission order. Not thread-safe."""

    def __init__(self) -> None:
        self._first: dict[bytes, FlyingWrite] = {}
        self._later: dict[bytes, list[FlyingWrite]] = {}
        """Further writes of the same ID. These are rare, so a list for every ID would be wasteful."""

    def __bool__(self) -> bool:
        return bool(self._first)

    def add(self, write: FlyingWrite) -> bool:
        """Register a write. Return False if another write of the same ID is flying."""
        first = self._first.setdefault(write.id, write)
        if first is write:
            return True
        first.fresh = False  # Another thread may commit the later write before it.
        self._later.setdefault(write.id, []).append(write)
        return False

    def add_all(self, writes: Sequence[FlyingWrite]) -> list[bool]:
        """Register writes, and return the result of `add` for each."""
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
        """Unregister a write that has completed or failed."""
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
        """Apply `cancel` to each ID, and return those for which it failed."""
        first = self._first
        return [id for id in ids if id not in first or not self.cancel(id)]

    def cancel(self, id: bytes) -> bool:
        """Remove one reference from a flying write of this ID. Return False if none has a reference left.

        Removes are absorbed here first, so an index entry that a flying write relies on cannot disappear.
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
