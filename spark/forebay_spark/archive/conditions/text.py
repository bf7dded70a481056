"""Rewrites a user's SQL condition so that deltalake's SQL engine selects the intended rows.

- Column names match in any letter case, as in Spark.
- Both sides of every comparison are cast to matching types. This includes IN, BETWEEN, CASE, tuples and
  `array_contains`. See `conditions.values`.
- `element_at(a, i)` becomes `a[i]`. Both count from 1 here. In Spark, `element_at` counts from 1 but `a[i]` counts from
  0. Existing programs rely on counting from 1 here, so only `a[0]`, which would match nothing, is rejected.
- Mistakes that the engine would accept with an unintended meaning are rejected. These are chained comparisons such as
  `1 < n < 5`, and the date and time notations that `conditions.times` detects.
- An age test such as `now() - time > INTERVAL '1 month'` becomes a comparison of two times, so that it follows the
  calendar.
- Random values are rejected, because a condition is evaluated more than once.
- The predicate for skipping files by their statistics compares columns only with quoted values. deltalake would convert
  an unquoted value to the column's type, and so treat `n < 1.5` as `n < 1`. An integer in an equality test is quoted
  for this purpose.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from enum import Enum, auto
from itertools import pairwise

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.conditions.language import unchecked_parts
from forebay_spark.archive.conditions.syntax import (
    MALFORMED,
    TEXT,
    Case,
    Comparison,
    Expression,
    Group,
    Membership,
    ends_value,
    parse,
    tokenize,
    word,
)
from forebay_spark.archive.conditions.times import check_quoted_dates, check_time_format
from forebay_spark.archive.conditions.values import (
    ORDERINGS,
    Side,
    alternatives,
    comparison,
    equal_sides,
    equal_tuples,
    is_value,
    mirrored,
)

_CHOOSING_FUNCTIONS = {"COALESCE", "IFNULL", "NVL", "NULLIF"}
_RANDOM_FUNCTIONS = {"RANDOM", "RAND", "UUID"}
_WORDS_BEFORE_ARRAY = {"ARRAY", "AND", "OR", "NOT", "CASE", "WHEN", "THEN", "ELSE", "FROM"}


class Reading(Enum):
    """Another meaning that the author of a SQL condition may have intended.

    It is used only to warn the author, and does not change which rows are selected.
    """

    TEXTUAL_ORDER = auto()
    """The author may expect a comparison of text with a number to use text order, in which "10" < "9"."""
    NULL_ELEMENTS = auto()
    """The author may expect Spark's `array_contains`, which returns null instead of false for some arrays.

    Those are the arrays that have a null element.
    """


def prepare(
    condition: str, columns: Iterable[str], type_of: Callable[[str], pa.DataType], reading: Reading | None = None
) -> str:
    """Rewrite a condition for deltalake's engine. `type_of` gives an expression's type. Raises `ValueError`."""
    try:
        text = _Writer(type_of, reading).text(_read(condition, columns))
    except RecursionError:
        raise ValueError(MALFORMED) from None
    tokens = tokenize(text)
    if any(re.fullmatch(r"0+ ?\]", index) for index in _subscripts(tokens)):
        raise ValueError("an array has no element 0: use try_element_at(ARRAY, 1) for the first one")
    if any(name in _RANDOM_FUNCTIONS and after == "(" for name, after in pairwise(map(word, tokens))):
        raise ValueError("it has a random value: use only the values of a row")
    check_quoted_dates(tokens)
    return text


def find_unchecked(condition: str, columns: Iterable[str], type_of: Callable[[str], pa.DataType]) -> list[str]:
    """Describe the parts of a valid condition that are outside the documented and tested subset of SQL."""
    writer = _Writer(type_of)
    return unchecked_parts(_read(condition, columns), lambda field: type_of(writer.text(field)))


def used_names(condition: str) -> set[str]:
    """Return the words in a SQL condition that could be names of columns or struct fields, in lowercase."""
    pairs = pairwise(["", *map(str.strip, tokenize(condition))])
    return {token.strip("'\"`").lower() for previous, token in pairs if previous == "[" or not token.startswith("'")}


def sought_values(condition: str) -> set[str]:
    """Return the values that a SQL condition searches for: its nonempty string literals and its integers.

    Subscripts, as in `a[1]`, are left out. The strings are returned without their quotes, and without `%` wildcards at
    either end.
    """
    pairs = pairwise(["", *map(str.strip, tokenize(condition))])
    tokens = [token for previous, token in pairs if previous != "["]
    texts = {token[1:-1].replace("''", "'").strip("%") for token in tokens if re.fullmatch(TEXT, token)}
    return {*filter(None, texts), *filter(str.isdecimal, tokens)}


def reads_body_as_text(condition: str) -> bool:
    """Return whether a SQL condition casts the `body` column, or matches it with LIKE or ILIKE."""
    words = [name.strip('`"') for name in map(word, tokenize(condition)) if name not in ("NOT", ")")]
    return any(name == "BODY" and after in ("AS", ":", "LIKE", "ILIKE") for name, after in pairwise(words))


def skipping_predicate(condition: str, columns: Iterable[str]) -> str:
    """Rewrite a condition as a predicate for skipping files by their statistics.

    Raises `ValueError` unless the condition only compares columns with quoted values, or tests them for equality with
    integers.
    """
    return _quoted_comparisons(_read(condition, columns))


def has_array_subscript(condition: str) -> bool:
    """Return whether a condition has an array subscript, which would select another element in Spark SQL."""
    return any(not index.startswith("'") for index in _subscripts(tokenize(condition)))


def _read(condition: str, columns: Iterable[str]) -> Expression:
    spellings = {name.lower(): name for name in columns}  # in upper case, ß would equal ss

    def spelled(previous: str, token: str) -> str:
        name = token.strip()
        is_column = name.lower() in spellings and name.isidentifier() and word(previous) != "."
        return token.replace(name, spellings[name.lower()]) if is_column else token

    return parse([spelled(*pair) for pair in pairwise(["", *tokenize(condition)])])


def _subscripts(tokens: list[str]) -> Iterator[str]:
    """For each subscript in a SQL condition, such as `a[1]`, yield the text of the two tokens that follow `[`."""
    for position, (previous, token) in enumerate(pairwise(tokens)):
        if word(token) == "[" and ends_value(previous) and word(previous) not in _WORDS_BEFORE_ARRAY:
            yield "".join(tokens[position + 2 : position + 4]).strip()


class _Writer:
    """Writes a parsed SQL condition as text for deltalake's engine, with the casts that comparisons need."""

    def __init__(self, type_of: Callable[[str], pa.DataType], reading: Reading | None = None) -> None:
        self._reading = reading
        self._type_of = type_of

    def text(self, expression: Expression) -> str:
        return "".join(map(self._part, _flattened(expression))).strip()

    def _part(self, part: str | Group | Comparison | Membership | Case) -> str:
        match part:
            case Group([inner], "(", "") if _may_become_list(inner) and not _is_query(inner):
                return f" {_isolated(self.text(inner))} "
            case Group([[Membership(sought, [text])]], "(", function) if word(function) == "POSITION":
                return f"{function}({self.text(sought)} IN ({self.text(text)}))"
            case Group():
                return self._group(part)
            case Comparison([Comparison(operator=first)], second) if (
                first[0] == second[0] and {first, second} <= ORDERINGS
            ):
                raise ValueError(f"A {first} B {second} C is no range in SQL: write A {first} B AND B {second} C")
            case Comparison(left, operator, right) if _members(left) and operator not in ORDERINGS:
                first, second = equal_tuples(self._sides(left), self._sides(right))
                return f" {first} {operator} {second} "
            case Comparison(left, operator, right):
                return f" {self._comparison(left, operator, right)} "
            case Membership():
                return f" {self._membership(part)} "
            case Case():
                return f" {self._case(part)} "
        return part

    def _comparison(self, left: Expression, operator: str, right: Expression) -> str:
        first, second = self._side(left), self._side(right)
        return (
            self._age(left, operator, second)
            or self._age(right, mirrored(operator), first)
            or comparison(first, operator, second, textual_order=self._reading is Reading.TEXTUAL_ORDER)
        )

    def _age(self, age: Expression, operator: str, bound: Side) -> str:
        """Rewrite an age test, such as `A - B > INTERVAL x`, as a comparison of two times: `A - INTERVAL x > B`.

        Return "" for any other kind of comparison.
        """
        if not pa.types.is_interval(bound.kind) or "DISTINCT" in operator or not (terms := _difference(age)):
            return ""
        later, earlier = map(self._side, terms)
        if not pa.types.is_timestamp(later.kind):
            return ""
        return comparison(Side(f"{later.text} - ({bound.text})", self._type_of), operator, earlier)

    def _side(self, expression: Expression) -> Side:
        return Side(_value(expression) or self.text(expression), self._type_of)

    def _sides(self, expression: Expression) -> list[Side]:
        return [self._side(member) for member in _members(expression) or [expression]]

    def _group(self, group: Group) -> str:
        function = word(group.function)
        if function in _CHOOSING_FUNCTIONS:
            items = alternatives([self._side(item) for item in group.items])
        elif function in ("ARRAY_CONTAINS", "ARRAY_HAS") and len(group.items) == 2:
            array = self.text(group.items[0])
            element = Side(f"({array})[1]", self._type_of)
            items = [array, self._side(group.items[1]).beside(element)]
            if self._reading is Reading.NULL_ELEMENTS:
                has_null = f"array_position({array}, NULL) IS NOT NULL"
                return f" (array_has({', '.join(items)}) OR nullif({has_null}, true))"
        else:
            items = [self.text(item) for item in group.items]
        if function in ("DATE_FORMAT", "TO_CHAR") and len(items) == 2 and not Side(items[0], self._type_of).is_span:
            check_time_format(_value(group.items[1]))
        if function in ("ELEMENT_AT", "TRY_ELEMENT_AT") and len(items) == 2 and is_value(items[1]):
            return f" ({items[0]})[{items[1]}]"
        return f"{group.function}{group.opening}{', '.join(items)}{group.closing}"

    def _membership(self, membership: Membership) -> str:
        subject = self._sides(membership.subject)
        lists = defaultdict(list)  # by the conversion that the subject needs
        for item in membership.items:
            left, right = equal_tuples(subject, self._sides(item))
            lists[left].append(right)
        tests = [_isolated(f"{left} IN ({', '.join(items)})") for left, items in lists.items()]
        return tests[0] if len(tests) == 1 else f"({' OR '.join(tests)})"

    def _case(self, case: Case) -> str:
        subject, tests = self._case_tests(case)
        *results, otherwise = alternatives([self._side(result) for result in case.results])
        branches = [f"WHEN {test} THEN {result}" for test, result in zip(tests, results, strict=True)]
        return f"CASE {subject} {' '.join(branches)} ELSE {otherwise} END"

    def _case_tests(self, case: Case) -> tuple[str, list[str]]:
        """Return the SQL to write after the keyword CASE, and the SQL to write after each WHEN.

        The form `CASE value WHEN ...` is kept where possible, because deltalake evaluates it much faster than separate
        comparisons.
        """
        if not case.subject:
            return "", [self.text(test) for test in case.tests]
        subject = self._side(case.subject)
        pairs = [equal_sides(subject, self._side(test)) for test in case.tests]
        subjects = {left for left, _ in pairs}
        if len(subjects) == 1:
            return subjects.pop(), [right for _, right in pairs]
        return "", [f"({left}) = ({right})" for left, right in pairs]


def _isolated(test: str) -> str:
    """Wrap a SQL test in `nullif(test, NULL)`, which hides it from deltalake's optimizer.

    The optimizer could otherwise merge the test's IN list with another one, and so turn a null result into true or
    false.
    """
    return f"nullif({test}, NULL)"


def _may_become_list(expression: Expression) -> bool:
    """Return whether deltalake's SQL engine may optimize an expression, or its negation, into an IN list.

    For example, `a = 1 OR a = 2` can become `a IN (1, 2)`.
    """
    words = {word(part) for part in expression if isinstance(part, str)}
    operators = {part.operator for part in expression if isinstance(part, Comparison)}
    return "OR" in words or ("AND" in words and ("NOT" in words or operators <= {"<>", "!="}))


def _is_query(expression: Expression) -> bool:
    match expression:
        case [Comparison(first) | Membership(first), *_]:
            return _is_query(first)
        case [str(token) | Group(function=token), *_]:
            return word(token) in ("SELECT", "WITH")
    return False


def _is_or(part: object) -> bool:
    return isinstance(part, str) and word(part) == "OR"


def _flattened(expression: Expression) -> Expression:
    """Remove redundant parentheses from nested ORs, so that `A OR (B OR C)` becomes `A OR B OR C`.

    Otherwise `_isolated` would wrap each level in a function call, and exceed the nesting limit of deltalake's SQL
    engine.
    """
    joins = [*map(_is_or, expression)]
    if not any(joins):
        return expression
    joins = [True, *joins, True]
    parts: Expression = []
    for position, part in enumerate(expression):
        match part:
            case Group([inner], "(", "") if joins[position] and joins[position + 2] and any(map(_is_or, inner)):
                parts += [part] if _is_query(inner) else _flattened(inner)
            case _:
                parts.append(part)
    return parts


def _members(expression: Expression) -> list[Expression]:
    """Return the members of a tuple such as `(tenant, id)`, or an empty list for any other expression."""
    match expression:
        case [Group(items, "(", "")] if len(items) > 1:
            return items
    return []


def _difference(expression: Expression) -> list[Expression]:
    """Return the two terms of `A - B`, or an empty list for any other expression."""
    match expression:
        case [Group([inner], "(", "")]:
            return _difference(inner)
    signs = [
        (at, word(part)) for at, part in enumerate(expression) if isinstance(part, str) and word(part) in ("+", "-")
    ]
    match signs:
        case [(at, "-")]:
            return [expression[:at], expression[at + 1 :]]
    return []


def _value(expression: Expression) -> str:
    """Return an expression's text without parentheses if it is a single literal, or else ""."""
    match expression:
        case [Group([inner], "(", "")]:
            return _value(inner)
        case [str(token)]:
            text = token.strip()
        case [str(prefix), str(token)] if word(prefix) in ("-", "+", "DATE", "TIMESTAMP"):
            text = prefix.strip() + token.strip()
        case _:
            return ""
    return text if is_value(text) else ""


def _quoted_comparisons(expression: Expression) -> str:
    parts = []
    for part in expression:
        match part:
            case str() if word(part) in ("AND", "OR", "NOT"):
                parts.append(part)
            case Group([inner], "(", ""):
                parts.append(f"({_quoted_comparisons(inner)})")
            case Comparison([str(column)], operator, right) if _is_name(column) and "DISTINCT" not in operator:
                parts.append(f"{column} {operator} {_quoted(right, is_equality=operator not in ORDERINGS)}")
            case Membership([str(column)], items) if _is_name(column):
                parts.append(f"{column} IN ({', '.join(_quoted(item, is_equality=True) for item in items)})")
            case _:
                raise ValueError("the condition does not only compare columns with values")
    return " ".join(parts)


def _is_name(token: str) -> bool:
    return token.strip(' "').isidentifier() and not is_value(token.strip())


def _quoted(expression: Expression, *, is_equality: bool) -> str:
    value = _value(expression)
    if is_equality and re.fullmatch(r"-?\d+", value):
        return f"'{int(value)}'"
    if not re.fullmatch(TEXT, value):
        raise ValueError("the value cannot be quoted")
    return value
