"""An index for looking up objects by MQTT topic or topic filter.

It uses a sorted list, which takes a fraction of the memory of a tree. No I/O.
"""

from bisect import bisect_left, insort
from collections.abc import Iterator
from itertools import chain, islice, takewhile
from operator import attrgetter
from typing import Protocol

MAX_CHUNK = 1024
"""Maximum length of each chunk of the sorted topic list.

The list is split into chunks so that an insertion shifts only a few elements.
"""
_AFTER_SEPARATOR = chr(ord("/") + 1)
_topic_of = attrgetter("topic")


class HasTopic(Protocol):
    """The type of the objects in a `TopicIndex`: anything with a `topic` attribute."""

    topic: str


class TopicIndex[T: HasTopic]:
    """A collection of objects that is sorted by MQTT topic, and can be searched with a topic filter.

    Do not change it while iterating over it.
    """

    def __init__(self) -> None:
        self._chunks: list[list[T]] = []
        self._lasts: list[str] = []
        """The last topic in each chunk of the sorted topic list. It is used to find a topic's chunk by bisection."""

    def __iter__(self) -> Iterator[T]:
        return chain.from_iterable(self._chunks)

    def get(self, topic: str) -> T | None:
        """Return the object that is stored under exactly this topic, or None."""
        found = self._first_from(topic)
        return found if found and found.topic == topic else None

    def add(self, value: T) -> None:
        """Add a value whose topic is new."""
        if not self._chunks:
            self._chunks.append([])
            self._lasts.append(value.topic)
        at = min(bisect_left(self._lasts, value.topic), len(self._chunks) - 1)
        chunk = self._chunks[at]
        insort(chunk, value, key=_topic_of)
        self._lasts[at] = chunk[-1].topic
        if len(chunk) > MAX_CHUNK:
            middle = len(chunk) // 2
            self._chunks[at : at + 1] = chunk[:middle], chunk[middle:]
            self._lasts.insert(at, chunk[middle - 1].topic)

    def remove(self, topic: str) -> None:
        """Remove the object that is stored under this topic. The topic must be in the index."""
        at = bisect_left(self._lasts, topic)
        chunk = self._chunks[at]
        del chunk[bisect_left(chunk, topic, key=_topic_of)]
        if chunk:
            self._lasts[at] = chunk[-1].topic
        else:
            del self._chunks[at], self._lasts[at]

    def matching(self, pattern: str) -> Iterator[T]:
        """Yield the stored objects whose topics match the MQTT topic filter `pattern`."""
        found = self._below("", pattern.split("/"))
        return (value for value in found if not value.topic.startswith("$")) if pattern[0] in "+#" else found

    def _below(self, prefix: str, levels: list[str]) -> Iterator[T]:
        """Yield the stored objects whose topics start with `prefix` and then match the rest of a filter.

        `prefix` consists of whole topic levels. `levels` has the filter's remaining levels.
        """
        level, *rest = levels
        may_end = rest in ([], ["#"])
        if level == "#":
            yield from takewhile(lambda entry: entry.topic.startswith(prefix), self._all_from(prefix))
        elif level == "+":
            start = prefix
            while (found := self._first_from(start)) and found.topic.startswith(prefix):
                name, separator, _ = found.topic.removeprefix(prefix).partition("/")
                if separator and rest:
                    yield from self._below(f"{prefix}{name}/", rest)
                elif not separator and may_end:
                    yield found
                start = prefix + name + (_AFTER_SEPARATOR if separator else "\0")
        else:
            if may_end and (found := self.get(prefix + level)):
                yield found
            if rest:
                yield from self._below(f"{prefix}{level}/", rest)

    def _first_from(self, topic: str) -> T | None:
        at = bisect_left(self._lasts, topic)
        if at == len(self._chunks):
            return None
        chunk = self._chunks[at]
        return chunk[bisect_left(chunk, topic, key=_topic_of)]

    def _all_from(self, topic: str) -> Iterator[T]:
        for at in range(bisect_left(self._lasts, topic), len(self._chunks)):
            chunk = self._chunks[at]
            yield from islice(chunk, bisect_left(chunk, topic, key=_topic_of), None)
