"""Writes a parsed condition in the SQL of deltalake's engine, and as a predicate for skipping files."""

import re
from collections import defaultdict
from itertools import batched

from forebay_spark.archive.conditions.language import Comparison, ElementSearch, Junction, Membership, Negation, Node
from forebay_spark.archive.conditions.syntax import TEXT
from forebay_spark.archive.conditions.values import ORDERINGS, Field, Kind, Value, comparison, sides

MAX_CHAIN = 16
"""Maximum number of conditions that one AND or OR joins. The engine's time grows with the square of that number."""
MAX_SKIPPING_LENGTH = 4000
"""Maximum length of a predicate for skipping files, in characters. deltalake expands its lists into chains of OR."""


def isolated(test: str) -> str:
    """Wrap a SQL test in `nullif(test, NULL)`, which hides it from the engine's optimizer.

    The optimizer could otherwise merge the test's IN list, or its equalities, with those of another test, and so turn a
    null result into true or false.
    """
    return f"nullif({test}, NULL)"


def engine_sql(node: Node, *, as_spark: bool, is_negated: bool = False) -> str:
    """Return a condition as one operand of the engine's SQL. Raises `ConditionError`.

    With `as_spark`, it has the meaning that Spark SQL gives it. `is_negated` says whether it is inside a NOT.
    """
    match node:
        case Comparison(field, operator, other):
            return f"({comparison(field, operator, other, as_spark=as_spark)})"
        case Membership(field, items):
            lists = defaultdict(list)  # by the cast that the field needs
            for item in items:
                left, right = sides(field, item, as_spark=as_spark)
                lists[left].append(right)
            return f"({' OR '.join(isolated(f'{left} IN ({", ".join(rights)})') for left, rights in lists.items())})"
        case ElementSearch():
            return _element_search(node, as_spark=as_spark, is_negated=is_negated)
        case Negation(inner):
            return f"(NOT {engine_sql(inner, as_spark=as_spark, is_negated=True)})"
        case Junction(operator, parts):
            parts = _with_lists(parts) if operator == "OR" else parts
            tests = [engine_sql(part, as_spark=as_spark, is_negated=is_negated) for part in parts]
            while len(tests) > MAX_CHAIN:
                tests = [isolated(f" {operator} ".join(chain)) for chain in batched(tests, MAX_CHAIN, strict=False)]
            return isolated(f" {operator} ".join(tests))
    return node


def _with_lists(alternatives: list[Node]) -> list[Node]:
    """Turn the equalities of each field among the parts of an OR into one IN list, which is much faster to plan."""
    lists: dict[str, Membership] = {}
    others = []
    for part in alternatives:
        if isinstance(part, Comparison) and part.operator == "=":
            lists.setdefault(part.field.sql, Membership(part.field, [])).items.append(part.other)
        else:
            others.append(part)
    return [*lists.values(), *others]


def _element_search(search: ElementSearch, *, as_spark: bool, is_negated: bool) -> str:
    array = search.array.sql
    if search.value.kind is Kind.NULL:
        return "CAST(NULL AS BOOLEAN)"
    element, value = sides(search.element, search.value, as_spark=False)
    test = f"array_has({array}, {value})"
    if not as_spark:
        return test
    if search.element.kind is Kind.NUMBER and sides(search.element, search.value, as_spark=True)[0] != element:
        test = f"({array} IS NULL AND CAST(NULL AS BOOLEAN))"  # Spark compares in a wider type, and may find none
    # Spark returns null instead of false if an element is null, which selects other rows only inside a NOT.
    return f"({test} OR nullif(array_position({array}, NULL) IS NOT NULL, true))" if is_negated else test


def skipping_predicate(node: Node) -> str:
    """Return a predicate for skipping files by their statistics, or "" if the condition is not simple enough.

    It compares columns only with quoted values. deltalake would convert an unquoted value to the column's type, and so
    treat `n < 1.5` as `n < 1`.
    """
    predicate = _skipping(node)
    return predicate if len(predicate) <= MAX_SKIPPING_LENGTH else ""


def _skipping(node: Node) -> str:
    match node:
        case Comparison(field, operator, other) if field.is_column and "DISTINCT" not in operator:
            value = _quoted(other, is_equality=operator not in ORDERINGS)
            return value and f"{field.sql} {operator} {value}"
        case Membership(field, items) if field.is_column:
            values = [_quoted(item, is_equality=True) for item in items]
            return f"{field.sql} IN ({', '.join(values)})" if all(values) else ""
        case Negation(inner):
            predicate = _skipping(inner)
            return predicate and f"NOT ({predicate})"
        case Junction(operator, parts):
            predicates = list(map(_skipping, parts))
            return f"({f' {operator} '.join(predicates)})" if all(predicates) else ""
    return ""


def _quoted(value: Field | Value, *, is_equality: bool) -> str:
    if isinstance(value, Field):
        return ""
    if is_equality and re.fullmatch(r"0|-?[1-9]\d*", value.sql):
        return f"'{value.sql}'"
    return value.sql if value.kind is Kind.TEXT and re.fullmatch(TEXT, value.sql) else ""
