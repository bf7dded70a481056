"""Defines the subset of SQL that is supported in conditions for deleting rows.

The subset consists of the syntax that the manual lists and that a property test verifies. deltalake's SQL engine
accepts much more, but some of that syntax has a different meaning in other SQL dialects. When you add syntax here, also
add a test generator for it to `tests/support/spark/random_conditions.py`.
"""

import re
from collections.abc import Callable, Iterator
from itertools import groupby

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.conditions.syntax import (
    DATE,
    TEXT,
    UNSIGNED,
    Case,
    Comparison,
    Expression,
    Group,
    Membership,
    word,
)
from forebay_spark.archive.conditions.values import TEXT_TYPES, is_numeric

_NAME = r'(?:[^\W\d]\w*|"[^"]+"|`[^`]+`)'
_KEY = rf"\[{TEXT}\]"
_PATH = rf"{_NAME}(?:\.{_NAME}|{_KEY})*"
_FIELD = (
    rf"{_PATH}|try_element_at\({_PATH}, [1-9]\d*\)(?:{_KEY})*"
    rf"|try_cast\(body +AS +STRING\)|try_cast\({_PATH} +AS +DOUBLE\)"
)
_TEXT_FUNCTIONS = ("LOWER", "UPPER", "TRIM")
_LIKE = ("LIKE", "ILIKE")
_NOW = r"(?:now\(\)|current_timestamp(?:\(\))?)"


def _interval(units: str) -> str:
    return rf"INTERVAL (?:'\d+ (?:{units})s?'|(?:'\d+'|\d+) (?:{units})s?)"


_DAYS = _interval("day|week|month|year")
_INTERVAL = _interval("second|minute|hour|day|week|month|year")
_VALUES = {
    "null": "NULL",
    "boolean": "TRUE|FALSE",
    "number": rf"[-+]?{UNSIGNED}",
    "quoted date": f"'{DATE}'",
    "text": TEXT,
    "date": rf"DATE ?'{DATE}'|current_date(?:\(\))?(?: ?[-+] ?{_DAYS})?",
    "time": rf"TIMESTAMP ?{TEXT}|{_NOW}(?: ?[-+] ?{_INTERVAL})?",
    "interval": _INTERVAL,
}
"""Patterns of the constant values, by kind. The first pattern that matches determines the kind."""


def unchecked_parts(condition: Expression, type_of: Callable[[Expression], pa.DataType]) -> list[str]:
    """Describe the parts of a valid condition that are outside the documented and tested subset of SQL.

    String literals are omitted, because they may be personal data.
    """
    parts = _Checker(type_of).condition(condition)
    return list(dict.fromkeys(" ".join(re.sub(TEXT, "'...'", part).split()) for part in parts))


class _Checker:
    """Walks a parsed condition, and yields the parts that are outside the documented and tested subset of SQL."""

    def __init__(self, type_of: Callable[[Expression], pa.DataType]) -> None:
        self._type_of = type_of

    def condition(self, expression: Expression) -> Iterator[str]:
        for is_operator, parts in groupby(expression, lambda part: _is_word(part, "AND", "OR")):
            if not is_operator:
                yield from self._predicate(list(parts))

    def _predicate(self, expression: Expression) -> Iterator[str]:
        match expression:
            case [first, *rest] if _is_word(first, "NOT"):
                yield from self._predicate(rest)
            case [Group([inner], "(", "")]:
                yield from self.condition(inner)
            case [Comparison(left, _, right)]:
                yield from self._comparison(left, right)
            case [Membership(subject, items)] if self._field_type(subject) is None:
                yield _text(subject)
            case [Membership(subject, items)]:
                for item in items:
                    yield from self._comparison(subject, item)
            case _ if not self._is_test(expression):
                yield _text(expression)

    def _is_test(self, expression: Expression) -> bool:
        match expression:
            case [*subject, operator, last] if _is_word(operator, "IS", "IS NOT") and _is_word(last, "NULL"):
                return self._field_type(subject) is not None
            case [*subject, negation, operator, pattern] if _is_word(negation, "NOT") and _is_word(operator, *_LIKE):
                return self._is_search(subject, [pattern])
            case [*subject, operator, pattern] if _is_word(operator, *_LIKE):
                return self._is_search(subject, [pattern])
            case [Group([subject, value], "(", function)] if word(function) == "CONTAINS":
                return self._is_search(subject, value)
            case [Group([subject, value], "(", function)] if word(function) == "ARRAY_CONTAINS":
                kind = self._field_type(subject)
                return _value_kind(value) in _comparable_values(getattr(kind, "value_type", None))
        return bool(_value_kind(expression) == "boolean" or self._field_type(expression) == pa.bool_())

    def _is_search(self, subject: Expression, value: Expression) -> bool:
        return self._field_type(subject) in TEXT_TYPES and _matches(TEXT, value)

    def _comparison(self, left: Expression, right: Expression) -> Iterator[str]:
        subject, other = (right, left) if _value_kind(left) else (left, right)
        value = _value_kind(other)
        if value == "interval" and self._is_age(subject):
            return
        kind = self._field_type(subject)
        if kind is None:
            yield _text(subject)
        elif value:
            if value not in _comparable_values(kind):
                yield f"the comparison of {_text(subject)} with a value of another type"
        elif (other_kind := self._field_type(other)) is None:
            yield _text(other)
        elif not _are_alike(kind, other_kind):
            yield f"the comparison of {_text(subject)} with {_text(other)}"

    def _is_age(self, expression: Expression) -> bool:
        match expression:
            case [Group([inner], "(", "")]:
                return self._is_age(inner)
            case [now, minus, *field] if _matches(_NOW, [now]) and _is_word(minus, "-"):
                return "time" in _comparable_values(self._field_type(field))
        return False

    def _field_type(self, expression: Expression) -> pa.DataType | None:
        match expression:
            case [Group([inner], "(", function)] if word(function) in _TEXT_FUNCTIONS:
                return pa.string() if _matches(TEXT, inner) or self._field_type(inner) in TEXT_TYPES else None
        is_field = _matches(_FIELD, expression) and not _value_kind(expression)
        return self._type_of(expression) if is_field else None


def _comparable_values(kind: pa.DataType | None) -> set[str]:
    """Return the kinds of SQL literal, such as "text", that a column of this type may be compared with."""
    if kind is None:
        return set()
    if kind in TEXT_TYPES:
        return {"null", "text", "quoted date", "number"}
    if is_numeric(kind):
        return {"null", "number"}
    if pa.types.is_timestamp(kind):
        return {"null", "text", "quoted date", "date", "time"}
    if kind == pa.date32():
        return {"null", "quoted date", "date", "time"}
    return {"null", "boolean"} if kind == pa.bool_() else set()


def _are_alike(first: pa.DataType, second: pa.DataType) -> bool:
    are_texts = first in TEXT_TYPES and second in TEXT_TYPES
    return are_texts or (first == second and bool(_comparable_values(first)))


def _value_kind(expression: Expression) -> str:
    return next((kind for kind, pattern in _VALUES.items() if _matches(pattern, expression)), "")


def _matches(pattern: str, expression: Expression) -> bool:
    return bool(re.fullmatch(pattern, _text(expression), re.IGNORECASE))


def _is_word(part: object, *words: str) -> bool:
    return isinstance(part, str) and word(part) in words


def _text(expression: Expression) -> str:
    """Return a shortened SQL text of a parsed expression.

    The right side of a comparison, an IN list and the body of a CASE are replaced with "...".
    """
    texts = []
    for part in expression:
        match part:
            case Group(items, opening, function):
                texts.append(f"{function}{opening}{', '.join(map(_text, items))}{part.closing}")
            case Comparison(left, operator):
                texts.append(f" {_text(left)} {operator} ...")
            case Membership(subject):
                texts.append(f" {_text(subject)} IN (...)")
            case Case():
                texts.append(" CASE ... END")
            case _:
                texts.append(part)
    return "".join(texts).strip()
