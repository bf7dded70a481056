"""Bodies that are durable in the write-ahead log. Most lose their references before they need a message file."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from threading import Lock

from forebay.msgstore.bodies.flying_writes import Put
from forebay.msgstore.record import HEAD_SIZE


class DeferredBodies:
    """Bodies in memory, with reference counts. If a message file has one too, the two counts add up. Thread-safe."""

    def __init__(self) -> None:
        self.size_bytes = 0
        """The size that their records would have."""
        self._lock = Lock()
        self._bodies: dict[bytes, bytes] = {}
        self._references: dict[bytes, int] = {}

    def __len__(self) -> int:
        return len(self._bodies)

    def add(self, puts: Iterable[Put]) -> None:
        """Add bodies, or references to them."""
        with self._lock:
            for id, parts, references in puts:
                if id not in self._bodies:
                    self._bodies[id] = body = b"".join(parts)
                    self.size_bytes += HEAD_SIZE + len(body)
                self._references[id] = self._references.get(id, 0) + references

    def ids(self) -> list[bytes]:
        """Return the IDs of all bodies, oldest first."""
        with self._lock:
            return list(self._bodies)

    def find(self, ids: Sequence[bytes]) -> dict[bytes, bytes]:
        """Return those of these bodies that are here."""
        with self._lock:
            return {id: self._bodies[id] for id in ids if id in self._bodies}

    def release(self, ids: Sequence[bytes]) -> list[bytes]:
        """Remove one reference from each ID, and return the IDs that have none here."""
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
        """Pass the references of bodies to `count`, and drop those for which it returns True."""
        with self._lock:
            references = [(id, self._references[id]) for id in ids if id in self._references]
            for (id, _), stored in zip(references, count(references), strict=True):
                if stored:
                    self._drop(id)

    def recount(self, references: Iterable[tuple[bytes, int]]) -> Iterator[tuple[bytes, int]]:
        """Yield the references to other bodies. Once all have been read, replace the counts."""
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
