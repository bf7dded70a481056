"""Keeps message bodies in memory while their only durable copy is in the write-ahead log.

Most messages are consumed so soon that their bodies never have to be written to a message file.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from threading import Lock

from forebay.msgstore.bodies.flying_writes import Put
from forebay.msgstore.record import HEAD_SIZE


class DeferredBodies:
    """The message bodies that are kept in memory until they are written to a message file. Thread-safe.

    Each body has a reference count. If the same body is in a message file too, its total count is the sum of the count
    here and the count in the message index.
    """

    def __init__(self) -> None:
        self.size_bytes = 0
        """Bytes that the message bodies in memory will take, with headers, once written to a message file."""
        self._lock = Lock()
        self._bodies: dict[bytes, bytes] = {}
        self._references: dict[bytes, int] = {}

    def __len__(self) -> int:
        return len(self._bodies)

    def add(self, puts: Iterable[Put]) -> None:
        """Keep message bodies in memory until they are written to message files.

        If a body is already here, only increase its reference count.
        """
        with self._lock:
            for id, parts, references in puts:
                if id not in self._bodies:
                    self._bodies[id] = body = b"".join(parts)
                    self.size_bytes += HEAD_SIZE + len(body)
                self._references[id] = self._references.get(id, 0) + references

    def ids(self) -> list[bytes]:
        """Return the IDs of the message bodies that wait to be written to message files, oldest first."""
        with self._lock:
            return list(self._bodies)

    def find(self, ids: Sequence[bytes]) -> dict[bytes, bytes]:
        """Return, by ID, the bodies that this object has in memory for `ids`. Other IDs are omitted."""
        with self._lock:
            return {id: self._bodies[id] for id in ids if id in self._bodies}

    def release(self, ids: Sequence[bytes]) -> list[bytes]:
        """Remove one reference from each in-memory body, and return the IDs that have no body in memory.

        A body is dropped with its last reference.
        """
        others = []
        with self._lock:
            for id in ids:
                references = self._references.get(id)
                if references is None:
                    others.append(id)
                elif references > 1:
                    self._references[id] = references - 1
                else:
                    self._drop(id)
        return others

    def hand_over(self, ids: Sequence[bytes], count: Callable[[list[tuple[bytes, int]]], Sequence[bool]]) -> None:
        """Stop keeping bodies in memory once they are in message files, and transfer their reference counts.

        `count` adds the references to the message index, and returns for each body whether the index has it. Only those
        bodies are dropped from memory.
        """
        with self._lock:
            references = [(id, self._references[id]) for id in ids if id in self._references]
            for (id, _), stored in zip(references, count(references), strict=True):
                if stored:
                    self._drop(id)

    def recount(self, references: Iterable[tuple[bytes, int]]) -> Iterator[tuple[bytes, int]]:
        """Replace the reference counts of the bodies in memory with those in `references`, a series of (ID, count).

        Yield the pairs that refer to other bodies. The counts change once the iterator is exhausted.
        """
        counts: Counter[bytes] = Counter()
        for id, count in references:
            if id in self._bodies:
                counts[id] += count
            else:
                yield id, count
        with self._lock:
            for id in list(self._bodies):
                self._references[id] = counts[id]
                if not counts[id]:
                    self._drop(id)

    def _drop(self, id: bytes) -> None:
        del self._references[id]
        self.size_bytes -= HEAD_SIZE + len(self._bodies.pop(id))
