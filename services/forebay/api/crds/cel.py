"""Builds CEL expressions that check and compare field values, for Kubernetes validation rules.

Kubernetes rejects a rule if it cannot estimate a maximum cost for it. It knows no maximum size for the result of
`string()`, or for the items of a list literal. Where that size would affect the cost, these expressions avoid both, and
repeat subexpressions instead.

Before 1.34, Kubernetes also assumes that every integer-or-string field is 3 MB long. To keep the cost low, a size is
converted only once, and the schema's `pattern` checks its format.
"""

import json
from collections.abc import Iterable
from datetime import timedelta

from forebay.api.quantities import DURATION_PATTERN, parse_duration, parse_size
from forebay.api.v1alpha1.metadata import IPV4
from forebay.api.values import LABEL_KEY, Cpu, Duration, Number, PrefixedStringMap, Size, StringMap, ValueType

MILLISECOND = timedelta(milliseconds=1)
DAY = timedelta(days=1) // MILLISECOND


def literal(text: str) -> str:
    """Return a CEL string literal."""
    return json.dumps(text)


def literals(texts: Iterable[str]) -> str:
    """Return a CEL list of string literals."""
    return f"[{', '.join(map(literal, texts))}]"


def matches(operand: str, pattern: str) -> str:
    """Return an expression that tests a string against a regular expression."""
    return f"{operand}.matches({literal(pattern)})"


def has_field(path: str) -> str:
    """Return an expression that tests whether a field and its enclosing objects are set."""
    # Kubernetes 1.30 knows a field with this reserved name only in its escaped form.
    parts = ["__namespace__" if part == "namespace" else part for part in path.split(".")]
    return " && ".join(f"has({'.'.join(['self', *parts[: depth + 1]])})" for depth in range(len(parts)))


def comparable(operand: str, value: ValueType) -> str:
    """Return a CEL expression that converts `operand` to a form that `<` can compare.

    A size or CPU amount becomes a Kubernetes quantity, and a duration becomes milliseconds. For any other type,
    `operand` is returned unchanged.
    """
    if isinstance(value, Size | Cpu):
        return f"(type({operand}) == int ? quantity('0').add({operand}) : quantity({quantity_text(operand, value)}))"
    return milliseconds(operand) if isinstance(value, Duration) else operand


def quantity_text(operand: str, value: Size | Cpu) -> str:
    """Return an expression that converts a size to quantity syntax: 10MB to 10M, 16MiB to 16Mi, 4KB to 4k."""
    return operand if isinstance(value, Cpu) else f"{operand}.replace('KB', 'k').replace('B', '')"


def milliseconds(operand: str) -> str:
    """Return a CEL expression that converts a duration string to milliseconds.

    CEL's `duration()` has no unit for days, so the expression converts the days separately.
    """
    days = f"int('0' + {operand}.find('^[0-9]+d').replace('d', ''))"
    rest = f"duration({operand}.find('([0-9]+[hms]+)*$') + '0s')"
    return f"({days} * {DAY} + {rest}.getMilliseconds())"


def is_parsable(operand: str, value: ValueType) -> str:
    """Return an expression that tests whether `comparable` can parse the operand, or "" if it always can."""
    if isinstance(value, Size | Cpu):
        return f"(type({operand}) == int || isQuantity({quantity_text(operand, value)}))"
    return matches(operand, DURATION_PATTERN) if isinstance(value, Duration) else ""


def not_above(low: str, high: str, value: ValueType) -> str:
    """Return an expression that tests `low <= high` for two values of the same type."""
    first, second = comparable(low, value), comparable(high, value)
    return f"{first}.compareTo({second}) <= 0" if isinstance(value, Size | Cpu) else f"{first} <= {second}"


def number_within(value: Number) -> str:
    """Return an expression that checks the bounds of a number."""
    return f"self >= {float(value.minimum)} && self <= {float(value.maximum)}"


def size_within(value: Size) -> str:
    """Return an expression that checks the bounds of a size."""
    low, high = (parse_size(bound) for bound in (value.minimum, value.maximum))
    number = f"self >= {low} && self <= {high}"
    within = f"!size.isLessThan(quantity('{low}')) && !size.isGreaterThan(quantity('{high}'))"
    return f"type(self) == int ? {number} : [quantity({quantity_text('self', value)})].all(size, {within})"


def cpu_within(value: Cpu) -> str:
    """Return an expression that checks the bounds of an amount of CPU."""
    text = (
        f"quantity(self).isGreaterThan(quantity('0')) && !quantity(self).isGreaterThan(quantity('{value.max_cores}'))"
    )
    return f"type(self) == int ? self > 0 && self <= {value.max_cores} : isQuantity(self) && {text}"


def duration_within(value: Duration) -> str:
    """Return an expression that checks the format and bounds of a duration."""
    low, high = (parse_duration(bound) // MILLISECOND for bound in (value.minimum, value.maximum))
    duration = milliseconds("self")
    return f"{matches('self', DURATION_PATTERN)} && {duration} >= {low} && {duration} <= {high}"


def is_malformed_ipv6(operand: str) -> str:
    """Return a CEL expression that is true for a string that looks like an IPv6 address but is invalid.

    CEL's own `isIP` is not used, because it rejects valid addresses such as ::ffff:192.0.2.1.
    """
    group = "[0-9a-f]{1,4}"
    groups = f"{group}(:{group})*"
    full = f"({group}:){{6}}({group}:{group}|{IPV4})"
    short = f"({groups})?::({groups}|({group}:)*{IPV4})?"
    # `::` stands for at least one group, and an IPv4 address for two.
    too_long = matches(operand, "([^:]+:+){7}[^:/]|([^:]+:+){6}[0-9]+[.]")
    has_form = matches(operand, f"(?i)^({full}|{short})(/|$)")
    return f"{matches(operand, ':.*:')} && (!{has_form} || {operand}.contains('::') && {too_long})"


def keys_have_prefix(value: PrefixedStringMap) -> str:
    """Return a CEL expression that checks the keys of a map.

    Each key must start with `value.prefix`, and must not be in `value.denied`.
    """
    denied = f"{literals(value.denied)}.all(key, !(key in self))"
    return f"self.all(key, key.startsWith({literal(value.prefix)})) && {denied}"


def keys_allowed(value: StringMap) -> str:
    """Return an expression that checks that all keys of a map are well formed and none is reserved."""
    free = (
        f"!key.startsWith({literal(key)})" if key.endswith("/") else f"key != {literal(key)}" for key in value.reserved
    )
    return f"self.all(key, {' && '.join([matches('key', LABEL_KEY), *free])})"
