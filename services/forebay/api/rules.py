"""Declarative cross-field validation rules. They are evaluated here and translated to CEL in `crds.validations`.

Fields are named as in manifests, relative to the object; `a.b` refers to a nested field. A transition rule restricts
updates. Only Kubernetes has the previous object, so only Kubernetes enforces transition rules.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cache
from typing import Any, Protocol

from pydantic.alias_generators import to_snake

Problem = tuple[str, str]
"""A field name and an error message that includes the remedy."""


class Rule(Protocol):
    """A constraint between the fields of an object."""

    def problems(self, value: Any) -> Iterable[Problem]:
        """Yield the violations of the rule."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""


class Transition(Protocol):
    """A constraint on updates of an object."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""

    @property
    def problem(self) -> Problem:
        """Return the field name and the error message for an update that violates this rule."""


@dataclass(frozen=True)
class ExactlyOne:
    """Exactly one of several fields must be set."""

    fields: tuple[str, ...]

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"Exactly one of {join_names(self.fields, 'and')} must be set."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if no field is set, and one for each extra field."""
        present = [field for field in self.fields if get_field(value, field) not in (None, (), "")]
        if not present:
            yield self.missing
        for extra in present[1:]:
            yield self.excess(extra, present[0])

    @property
    def missing(self) -> Problem:
        """The validation error for an object that sets none of the fields."""
        return self.fields[0], f"is required; set one of {join_names(self.fields, 'or')}"

    def excess(self, extra: str, first: str) -> Problem:
        """Return the validation error for the field `extra`, which must not be set because `first` already is."""
        return extra, f"cannot be set together with {first}; remove one of them"


@dataclass(frozen=True)
class AtLeastOne:
    """At least one of several optional fields must be set."""

    fields: tuple[str, ...]

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"At least one of {join_names(self.fields, 'and')} must be set."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if no field is set."""
        if all(get_field(value, field) is None for field in self.fields):
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return ExactlyOne(self.fields).missing


@dataclass(frozen=True)
class AtMostOne:
    """A validation rule that two optional fields must not both be set."""

    fields: tuple[str, str]

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"At most one of {join_names(self.fields, 'and')} may be set."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if both fields are set."""
        if all(get_field(value, field) is not None for field in self.fields):
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return ExactlyOne(self.fields).excess(self.fields[1], self.fields[0])


@dataclass(frozen=True)
class NotAbove:
    """If both fields are set, `low` must not exceed `high`."""

    low: str
    high: str

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.low}` must not exceed `{self.high}`."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if `low` exceeds `high`."""
        low, high = get_field(value, self.low), get_field(value, self.high)
        if low is not None and high is not None and low > high:
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.low, f"must not exceed {self.high}; lower it or raise {self.high}"


@dataclass(frozen=True)
class NotAboveReplicas:
    """A validation rule that a field must not exceed the number of replicas, which is `mirrors` plus one."""

    field: str
    mirrors: str

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` must not exceed `{self.mirrors}` + 1."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if the field's value is greater than the number of replicas."""
        if (get_field(value, self.field) or 0) > get_field(value, self.mirrors) + 1:
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, f"must not exceed {self.mirrors} + 1; lower it or raise {self.mirrors}"


@dataclass(frozen=True)
class NotEqual:
    """If both fields are set, their values must differ."""

    field: str
    other: str
    when: tuple[str, ...] = ()
    """If not empty, the rule only applies while one of these fields is set."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        condition = f" if {join_names(self.when, 'or')} is set" if self.when else ""
        return f"`{self.field}` must differ from `{self.other}`{condition}."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if the values are equal."""
        named = get_field(value, self.field)
        applies = not self.when or any(get_field(value, field) is not None for field in self.when)
        if applies and named is not None and named == get_field(value, self.other):
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, f"must differ from {self.other}; change one of them"


@dataclass(frozen=True)
class HasPositivePattern:
    """A non-empty list of patterns must contain one that is not an exclusion."""

    field: str

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` must contain at least one pattern without a `!` or `@` prefix."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if all patterns are exclusions."""
        patterns = get_field(value, self.field)
        if patterns and all(pattern.startswith(("!", "@")) for pattern in patterns):
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, "has only exclusions and matches nothing; start with '*' or another positive pattern"


@dataclass(frozen=True)
class Distinct:
    """The items of a list must be unique, compared by their field `key` if one is specified."""

    field: str
    key: str = ""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        items = f"two items with the same `{self.key}`" if self.key else "duplicates"
        return f"`{self.field}` must not contain {items}."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error for each duplicated value."""
        items = get_field(value, self.field) or ()
        counts = Counter(get_field(item, self.key) if self.key else item for item in items)
        for named in (name for name, count in counts.items() if count > 1):
            yield self.field, f"contains {named!r} more than once; remove the duplicate"


@dataclass(frozen=True)
class DeterminedBy:
    """A validation rule that certain values of the field `other` each require a specific value of the field `field`."""

    field: str
    other: str
    pairs: tuple[tuple[str, str], ...]
    """The required combinations. Each pair is (value of the field `other`, value that `field` must then have)."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        cases = ", ".join(f"`{required}` for `{value}`" for value, required in self.pairs)
        return f"`{self.field}` is determined by `{self.other}`: {cases}."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if the field is set to another than the required value."""
        required = dict(self.pairs).get(get_field(value, self.other))
        if required is not None and get_field(value, self.field) not in (None, required):
            yield self.problem(get_field(value, self.other), required)

    def problem(self, value: str, required: str) -> Problem:
        """Return the error for when `other` is `value` and the field is not `required`."""
        return self.field, f"must be {required} when {self.other} is {value}; change one of them"


@dataclass(frozen=True)
class AllowedWhen:
    """A field may only be set when `other` has one of `values`."""

    field: str
    other: str
    values: tuple[str, ...]

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` is only allowed when `{self.other}` is {join_names(self.values, 'or')}."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if the field is set when it is not allowed."""
        if get_field(value, self.field) is not None and get_field(value, self.other) not in self.values:
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, f"is only allowed when {self.other} is {join_names(self.values, 'or')}; remove it"


@dataclass(frozen=True)
class ConflictsWith:
    """A validation rule that the field `field` must not have one of `values` while the field `other` is set."""

    field: str
    values: tuple[str, ...]
    other: str
    reason: str
    """The reason for the rule, which follows the word "because" in its error message."""
    unless: tuple[str, ...] = ()
    """Further fields that make the conflicting combination valid, if any one of them is set."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` {self._restriction}."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield the conflict, if there is one."""
        conflict = get_field(value, self.field) in self.values and get_field(value, self.other) is not None
        if conflict and all(get_field(value, field) is None for field in self.unless):
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, f"{self._restriction}; {'add one of these' if self.unless else 'remove one of them'}"

    @property
    def _restriction(self) -> str:
        without = f" without {' or '.join(self.unless)}" if self.unless else ""
        return f"cannot be {join_names(self.values, 'or')} while {self.other} is set{without}, because {self.reason}"


@dataclass(frozen=True)
class RequiredWhen:
    """A field must be set when `other` has one of `values`."""

    field: str
    other: str
    values: tuple[str, ...]

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` is required when `{self.other}` is {join_names(self.values, 'or')}."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if the field is missing when it is required."""
        if get_field(value, self.field) is None and get_field(value, self.other) in self.values:
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return (
            self.field,
            f"is required when {self.other} is {join_names(self.values, 'or')}; set it or change {self.other}",
        )


@dataclass(frozen=True)
class MatchesUnless:
    """A validation rule: the text in `field` must match `pattern`, unless the field `other` is set."""

    field: str
    pattern: str
    expected: str
    other: str

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"Unless `{self.other}` is set, `{self.field}` must be {self.expected}."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if the field does not match the pattern, unless the field `other` is set."""
        text = get_field(value, self.field)
        if text is not None and get_field(value, self.other) is None and not re.fullmatch(self.pattern, text):
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, f"must be {self.expected}; correct it or set {self.other}"


@dataclass(frozen=True)
class RequiresFlag:
    """A validation rule that the flag `field` may be true only if the flag `other` is true too.

    The flag `other` must have a default value.
    """

    field: str
    other: str

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` requires `{self.other}`."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if the flag `field` is true but the flag `other` is not."""
        if get_field(value, self.field) and not get_field(value, self.other):
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, f"cannot be true while {self.other} is false; change one of them"


@dataclass(frozen=True)
class RequiresDefault:
    """A validation rule that the field `field` may be set only while the field `other` has its default value."""

    field: str
    other: str
    default: int | str
    reason: str
    """The reason for the rule, which follows the word "because" in its error message."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` requires `{self.other}` to be `{self.default}`, because {self.reason}."

    def problems(self, value: Any) -> Iterator[Problem]:
        """Yield an error if `field` is set although `other` differs from its default value."""
        if get_field(value, self.field) is not None and get_field(value, self.other) != self.default:
            yield self.problem

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, f"requires {self.other} to be {self.default}, because {self.reason}; remove one of them"


@dataclass(frozen=True)
class Immutable:
    """A field cannot be changed after creation."""

    field: str
    reason: str
    """The reason for the rule, which follows the word "because" in its error message."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` is immutable because {self.reason}."

    @property
    def problem(self) -> Problem:
        """Return the field name and the error message for an update that changes the field."""
        return self.field, f"is immutable because {self.reason}; revert it or create a new resource"


@dataclass(frozen=True)
class SetOnce:
    """A field can be added after creation, but cannot be changed or removed once set."""

    field: str
    reason: str
    """The reason for the rule, which follows the word "because" in its error message."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` can be added later, but not changed or removed, because {self.reason}."

    @property
    def problem(self) -> Problem:
        """Return the field name and the error message for an update that changes or removes the field."""
        problem = f"cannot be changed or removed once set, because {self.reason}"
        return self.field, f"{problem}; revert it or create a new resource"


@dataclass(frozen=True)
class FixedPresence:
    """A field cannot be added or removed after creation, although its content can change."""

    field: str
    reason: str
    """The reason for the rule, which follows the word "because" in its error message."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` cannot be added or removed because {self.reason}."

    @property
    def problem(self) -> Problem:
        """Return the field name and the error message for an update that adds or removes the field."""
        problem = f"cannot be added or removed because {self.reason}; revert it or create a new resource"
        return self.field, problem


@dataclass(frozen=True)
class StaysPositive:
    """A positive number cannot be reduced to 0."""

    field: str
    reason: str
    """The reason for the rule, which follows the word "because" in its error message."""

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"`{self.field}` cannot be reduced to 0 because {self.reason}."

    @property
    def problem(self) -> Problem:
        """Return the field name and the error message for an update that reduces the field to 0."""
        return self.field, f"cannot be reduced to 0 because {self.reason}; use 1 or more, or create a new resource"


@dataclass(frozen=True)
class ClusterRule:
    """A validation rule that is written directly as a CEL expression.

    Only Kubernetes evaluates it, through the CRD.
    """

    expression: str
    """The CEL expression that Kubernetes evaluates. It is true if the object is valid."""
    field: str
    message: str

    @property
    def text(self) -> str:
        """The sentence that describes this validation rule in the generated API documentation."""
        return f"in a cluster, `{self.field}` {self.message}."

    @property
    def problem(self) -> Problem:
        """The validation error to report when this rule is violated."""
        return self.field, self.message


def get_field(value: Any, field: str) -> Any:
    """Return a field's value by its dotted manifest name, or None if an enclosing object is not set."""
    for name in _attribute_names(field):
        value = None if value is None else getattr(value, name)
    return value


@cache
def _attribute_names(field: str) -> tuple[str, ...]:
    return tuple(map(to_snake, field.split(".")))


def join_names(fields: Iterable[str], conjunction: str) -> str:
    """Join field names into a phrase for a message, such as "`a`, `b` and `c`".

    With the conjunction "or", the names get no backticks.
    """
    *others, last = (f"`{field}`" if conjunction != "or" else field for field in fields)
    return f"{', '.join(others)} {conjunction} {last}" if others else last


def find_problems(rules: Iterable[Rule], value: Any) -> list[Problem]:
    """Return the violations of all rules."""
    return [problem for rule in rules for problem in rule.problems(value)]


def error_context(problems: list[Problem]) -> dict[str, Any]:
    """Pack (field, message) pairs into the context dict of a pydantic error.

    Each message can later be reported for its own field.
    """
    text = "; ".join(f"{field} {what}" for field, what in problems)
    return {"text": text, "problems": problems}
