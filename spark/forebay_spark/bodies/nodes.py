"""Finds the value at a path in many JSON documents at once. Values stay unparsed, so numbers keep all their digits."""

from collections.abc import Callable, Collection, Iterable
from functools import cached_property
from itertools import repeat
from typing import Any

import msgspec

from forebay_spark.bodies.documents import JSON_ERRORS, NULL
from forebay_spark.bodies.scalars import describe_misfit

Problems = dict[int, str]
"""Error texts for the values that could not be read or converted, by row index."""

_NULLS = NULL, msgspec.Raw(NULL)

decode_object = msgspec.json.Decoder(dict[str, msgspec.Raw] | None).decode
_decode_array = msgspec.json.Decoder(list[msgspec.Raw] | None).decode


def decode_each(decode: Callable[[Any], Any], texts: Iterable[Any]) -> tuple[list[Any], list[int]]:
    """Call `decode` on each JSON text.

    Return the results, with None for each failure, and the indexes of the texts that failed.
    """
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
    """The raw JSON text found at one path (such as `a.b[0]`) in each of many message bodies.

    There is one text per body, which is `null` if the body has nothing at that path.
    """

    def __init__(self, texts: list[Any], problems: Problems | None = None) -> None:
        self.texts = texts
        self.problems = problems or {}
        """Error texts, by row index, for the bodies in which the JSON path could not be followed."""
        self._children: dict[str | int, Nodes] = {}

    @cached_property
    def objects(self) -> tuple[list[Any], Problems]:
        """Each row's JSON value decoded as an object, and error texts by row index.

        A row whose value is not an object gets None.
        """
        return self._decode(decode_object, "an object")

    @cached_property
    def arrays(self) -> tuple[list[Any], Problems]:
        """Each row's JSON value decoded as an array, and error texts by row index.

        A row whose value is not an array gets None.
        """
        return self._decode(_decode_array, "an array")

    def child(self, step: str | int, siblings: Collection[str | int]) -> Nodes:
        """Return each row's JSON value for one field name or array index, `step`.

        If a row has no field with exactly that name, a name in another letter case matches. However, a different
        spelling that is listed in `siblings` belongs to another column, and does not match.
        """
        if step not in self._children:
            self._children[step] = self._element(step) if isinstance(step, int) else self._field(step, siblings)
        return self._children[step]

    def or_else(self, other: Nodes) -> Nodes:
        """Return each row's value, or that of `other` where it has none. Problems remain only without either."""
        pairs = zip(self.texts, other.texts, strict=True)
        texts = [second if first in _NULLS else first for first, second in pairs]
        problems = other.problems | self.problems
        return Nodes(texts, {row: problem for row, problem in problems.items() if bytes(texts[row]) == NULL})

    def _decode(self, decode: Callable[[Any], Any], expected: str) -> tuple[list[Any], Problems]:
        decoded, failed = decode_each(decode, self.texts)
        return decoded, self.problems | {row: describe_misfit(expected, self.texts[row]) for row in failed}

    def _element(self, index: int) -> Nodes:
        arrays, problems = self.arrays
        return Nodes([items[index] if items and index < len(items) else NULL for items in arrays], problems)

    def _field(self, name: str, siblings: Collection[str | int]) -> Nodes:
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
