"""Finds the value at a path in many JSON documents at once. Values stay unparsed, so numbers keep all their digits."""

from collections.abc import Callable, Collection, Iterable
from functools import cached_property
from itertools import repeat
from typing import Any

import msgspec

from forebay_spark.bodies.documents import JSON_ERRORS, NULL
from forebay_spark.bodies.scalars import describe_misfit

Problems = dict[int, str]
"""What is wrong with some values, by their index."""

decode_object = msgspec.json.Decoder(dict[str, msgspec.Raw] | None).decode
_decode_array = msgspec.json.Decoder(list[msgspec.Raw] | None).decode


def decode_each(decode: Callable[[Any], Any], texts: Iterable[Any]) -> tuple[list[Any], list[int]]:
    """Return the decoded texts, and the indexes of those that failed, which are None."""
    decoded: list[Any] = []
    failed: list[int] = []
    pending = map(decode, texts)
    while True:
        try:
            decoded.extend(pending)  # keeps what precedes a failure
        except JSON_ERRORS:
            failed.append(len(decoded))
            decoded.append(None)
        else:
            return decoded, failed


class Nodes:
    """One JSON text for each row, which is `null` where there is no value."""

    def __init__(self, texts: list[Any], problems: Problems | None = None) -> None:
        self.texts = texts
        self.problems = problems or {}
        """What was wrong on the way to these values."""
        self._children: dict[str | int, Nodes] = {}

    @cached_property
    def objects(self) -> tuple[list[Any], Problems]:
        """The fields of each value, or None."""
        return self._decode(decode_object, "an object")

    @cached_property
    def arrays(self) -> tuple[list[Any], Problems]:
        """The elements of each value, or None."""
        return self._decode(_decode_array, "an array")

    def child(self, step: str | int, siblings: Collection[str | int]) -> "Nodes":
        """Return a field or an element. A field also matches in another case, unless a sibling has that spelling."""
        if step not in self._children:
            self._children[step] = self._element(step) if isinstance(step, int) else self._field(step, siblings)
        return self._children[step]

    def _decode(self, decode: Callable[[Any], Any], expected: str) -> tuple[list[Any], Problems]:
        decoded, failed = decode_each(decode, self.texts)
        return decoded, self.problems | {row: describe_misfit(expected, self.texts[row]) for row in failed}

    def _element(self, index: int) -> "Nodes":
        arrays, problems = self.arrays
        return Nodes([each[index] if each and index < len(each) else NULL for each in arrays], problems)

    def _field(self, name: str, siblings: Collection[str | int]) -> "Nodes":
        problems = dict(self.objects[1])
        try:
            return Nodes([fields[name] for fields in self._fields], problems)
        except KeyError:
            texts: list[Any] = list(map(dict.get, self._fields, repeat(name), repeat(NULL)))
        spellings = self._spellings.get(name.lower(), set()).difference(siblings)
        for row, fields in enumerate(self._fields) if spellings else ():
            if name not in fields and (found := fields.keys() & spellings):
                if len(found) == 1:
                    texts[row] = fields[found.pop()]
                else:
                    problems[row] = f"both {' and '.join(sorted(found)[:2])} match {name}: choose one with FROM"
        return Nodes(texts, problems)

    @cached_property
    def _fields(self) -> list[dict[str, Any]]:
        return [fields or {} for fields in self.objects[0]]

    @cached_property
    def _spellings(self) -> dict[str, set[str]]:
        spellings: dict[str, set[str]] = {}
        for name in set[str]().union(*self._fields):
            spellings.setdefault(name.lower(), set()).add(name)
        return spellings
