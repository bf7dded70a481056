"""Translates value types and cross-field rules to `x-kubernetes-validations` entries."""

from collections.abc import Iterator
from functools import singledispatch
from typing import Any, NamedTuple

from forebay.api.crds import cel
from forebay.api.crds.fields import field_type, field_type_at, named_fields
from forebay.api.model import Model
from forebay.api.rules import (
    AllowedWhen,
    AtLeastOne,
    AtMostOne,
    ClusterRule,
    ConflictsWith,
    DeterminedBy,
    Distinct,
    ExactlyOne,
    FixedPresence,
    HasPositivePattern,
    Immutable,
    MatchesUnless,
    NotAbove,
    NotAboveReplicas,
    NotEqual,
    Problem,
    RequiredWhen,
    RequiresDefault,
    RequiresFlag,
    SetOnce,
    StaysPositive,
)
from forebay.api.values import (
    Cpu,
    Duration,
    ExternalName,
    IpText,
    Number,
    PatternMap,
    PrefixedStringMap,
    RegularExpression,
    SchemaText,
    Size,
    StringMap,
    Text,
    UnreservedText,
    ValueType,
    ZoneName,
)

REQUIRED, FORBIDDEN = "FieldValueRequired", "FieldValueForbidden"


class Validation(NamedTuple):
    """One CEL validation rule of a schema."""

    rule: str
    """CEL expression that is true for a valid value."""
    message: str
    field: str = ""
    """Path of the nested field that the error is reported on."""
    reason: str = ""
    """Kubernetes error reason. If empty, it is FieldValueInvalid."""
    only_on_create: bool = False
    """Whether the rule is checked only when a resource is created.

    Otherwise, an existing resource that breaks it could not be updated, and could not even get a status.
    """
    message_expression: str = ""
    """CEL expression for a message that quotes the invalid value. `message` is used if it fails."""
    reads_old: bool = False
    """Whether `rule` reads `oldSelf`, which has no value when a resource is created."""

    def body(self) -> dict[str, Any]:
        """Return the entry as it appears in a schema."""
        path = f".{self.field}" if self.field else ""
        body: dict[str, Any] = {"rule": self.rule, "message": self.message, "reason": self.reason, "fieldPath": path}
        body |= {"messageExpression": self.message_expression, "optionalOldSelf": self.reads_old}
        if self.only_on_create:
            body |= {"rule": f"oldSelf.hasValue() || {self.rule}", "optionalOldSelf": True}
        return {name: value for name, value in body.items() if value}


def value_validations(value: ValueType) -> Iterator[Validation]:
    """Yield the CEL validation rules for a field of the type `value`.

    They cover the checks that a CRD schema cannot express, or for which it would give an unhelpful error message.
    """
    if isinstance(value, UnreservedText):
        rule = f"{cel.matches('self', value.pattern)} && !self.startsWith({cel.literal(value.prefix)})"
        yield Validation(rule, f"expected {value.expected}")
    elif isinstance(value, ExternalName):
        free = (f"!self.endsWith({cel.literal(suffix)})" for suffix in value.reserved)
        yield Validation(" && ".join([cel.matches("self", value.pattern), *free]), f"expected {value.expected}")
    elif isinstance(value, ZoneName):
        # An unknown zone, like an invalid regular expression below, is an error that fails the rule.
        rule = f"{cel.matches('self', value.pattern)} && timestamp('2026-01-01T00:00:00Z').getHours(self) >= 0"
        yield Validation(rule, f"expected {value.expected}")
    elif isinstance(value, IpText):
        rule = f"{cel.matches('self', value.pattern)} && !({cel.is_malformed_ipv6('self')})"
        yield Validation(rule, f"expected {value.expected}")
    elif isinstance(value, RegularExpression):
        yield Validation("''.find(self) == ''", f"expected {value.bounds}")
    elif isinstance(value, Text) and not (value.secret or isinstance(value, SchemaText)):
        yield Validation(cel.matches("self", value.pattern), f"expected {value.expected}")
    else:
        yield from _bounds_validations(value)


def _bounds_validations(value: ValueType) -> Iterator[Validation]:
    if isinstance(value, Cpu):
        yield Validation(cel.cpu_within(value), f"expected {value.bounds}")
    elif isinstance(value, Size):
        remedy = "as a number with a unit, e.g. 10MB or 16MiB"
        yield Validation(cel.size_within(value), f"expected {value.bounds}, {remedy}")
    elif isinstance(value, Duration):
        remedy = "as a number with a unit, e.g. 500ms, 5m or 10d"
        yield Validation(cel.duration_within(value), f"expected {value.bounds}, {remedy}")
    elif isinstance(value, Number):
        # Schema bounds do not work here: Kubernetes truncates them to integers when the value is an integer.
        yield Validation(cel.number_within(value), f"expected {value.bounds}")
    elif isinstance(value, PatternMap):
        yield Validation(f"!({cel.literal(value.reserved)} in self)", f"{value.reserved} is reserved; use another key")
    elif isinstance(value, PrefixedStringMap):
        yield Validation(cel.keys_have_prefix(value), f"expected {value.expected}")
    elif isinstance(value, StringMap) and value.reserved:
        # Selectors are nested in lists, where this rule would cost too much.
        yield Validation(cel.keys_allowed(value), f"has an invalid or reserved key; use {value.bounds}")


def model_validations(model: type[Model]) -> Iterator[Validation]:
    """Yield a model's CEL validation rules: its cross-field and update rules, and format checks of secret fields."""
    for rule in (*model.rules, *model.transitions):
        yield from rule_validations(rule, model)
    # Kubernetes quotes a value that fails its own rule, so secrets are checked by a rule on the enclosing object.
    for name, field in named_fields(model):
        value = field_type(field).value
        if isinstance(value, Text) and value.secret:
            rule = f"!{cel.has_field(name)} || {cel.matches(f'self.{name}', value.pattern)}"
            yield Validation(rule, f"expected {value.expected}", name)


@singledispatch
def rule_validations(rule: Any, model: type[Model]) -> Iterator[Validation]:
    """Yield the validations for a cross-field or transition rule."""
    raise NotImplementedError(type(rule).__name__)


@rule_validations.register
def _(rule: ExactlyOne, model: type[Model]) -> Iterator[Validation]:
    is_set = {field: _is_set(model, field) for field in rule.fields}
    yield _validation(" || ".join(f"({test})" for test in is_set.values()), rule.missing, REQUIRED)
    for position, extra in enumerate(rule.fields):
        for first in rule.fields[:position]:
            yield _validation(f"!({is_set[first]} && {is_set[extra]})", rule.excess(extra, first), FORBIDDEN)


@rule_validations.register
def _(rule: AtLeastOne, model: type[Model]) -> Iterator[Validation]:
    yield _validation(" || ".join(map(cel.has_field, rule.fields)), rule.problem, REQUIRED)


@rule_validations.register
def _(rule: AtMostOne, model: type[Model]) -> Iterator[Validation]:
    yield _validation(f"!({' && '.join(map(cel.has_field, rule.fields))})", rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: NotAbove, model: type[Model]) -> Iterator[Validation]:
    value = _ordered_type(model, rule.low)
    low, high = f"self.{rule.low}", f"self.{rule.high}"
    needed = [
        cel.has_field(rule.low),
        cel.has_field(rule.high),
        cel.is_parsable(low, value),
        cel.is_parsable(high, value),
    ]
    yield _validation(f"!({' && '.join(filter(None, needed))}) || {cel.not_above(low, high, value)}", rule.problem)


@rule_validations.register
def _(rule: NotAboveReplicas, model: type[Model]) -> Iterator[Validation]:
    yield _validation(f"!has(self.{rule.field}) || self.{rule.field} <= self.{rule.mirrors} + 1", rule.problem)


@rule_validations.register
def _(rule: NotEqual, model: type[Model]) -> Iterator[Validation]:
    needed = f"{cel.has_field(rule.field)} && {cel.has_field(rule.other)}"
    if rule.when:
        needed += f" && ({' || '.join(map(cel.has_field, rule.when))})"
    yield _validation(f"!({needed}) || self.{rule.field} != self.{rule.other}", rule.problem)


@rule_validations.register
def _(rule: HasPositivePattern, model: type[Model]) -> Iterator[Validation]:
    positive = f"self.{rule.field}.exists(item, !item.startsWith('!') && !item.startsWith('@'))"
    yield _validation(f"!({_is_set(model, rule.field)}) || {positive}", rule.problem)


@rule_validations.register
def _(rule: Distinct, model: type[Model]) -> Iterator[Validation]:
    # Enforced by `x-kubernetes-list-type` instead.
    return iter(())


@rule_validations.register
def _(rule: DeterminedBy, model: type[Model]) -> Iterator[Validation]:
    for value, required in rule.pairs:
        agrees = f"!({cel.has_field(rule.field)}) || self.{rule.field} == {cel.literal(required)}"
        pair = f"self.{rule.other} != {cel.literal(value)} || {agrees}"
        yield _validation(pair, rule.problem(value, required))


@rule_validations.register
def _(rule: AllowedWhen, model: type[Model]) -> Iterator[Validation]:
    allowed = f"{cel.has_field(rule.other)} && self.{rule.other} in {cel.literals(rule.values)}"
    yield _validation(f"!({cel.has_field(rule.field)}) || {allowed}", rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: ConflictsWith, model: type[Model]) -> Iterator[Validation]:
    both_set = f"{cel.has_field(rule.other)} && {cel.has_field(rule.field)}"
    conflict = f"{both_set} && self.{rule.field} in {cel.literals(rule.values)}"
    exceptions = "".join(f" || {cel.has_field(field)}" for field in rule.unless)
    yield _validation(f"!({conflict}){exceptions}", rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: MatchesUnless, model: type[Model]) -> Iterator[Validation]:
    exempt = f"!{cel.has_field(rule.field)} || {cel.has_field(rule.other)}"
    yield _validation(f"{exempt} || {cel.matches(f'self.{rule.field}', rule.pattern)}", rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: RequiresFlag, model: type[Model]) -> Iterator[Validation]:
    yield _validation(f"!has(self.{rule.field}) || !self.{rule.field} || self.{rule.other}", rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: RequiresDefault, model: type[Model]) -> Iterator[Validation]:
    default = cel.literal(rule.default) if isinstance(rule.default, str) else rule.default
    yield _validation(f"!{cel.has_field(rule.field)} || self.{rule.other} == {default}", rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: RequiredWhen, model: type[Model]) -> Iterator[Validation]:
    needed = f"self.{rule.other} in {cel.literals(rule.values)}"
    if any(name == rule.other and field.default is None for name, field in named_fields(model)):
        needed = f"{cel.has_field(rule.other)} && {needed}"
    yield _validation(f"!({needed}) || {cel.has_field(rule.field)}", rule.problem, REQUIRED)


@rule_validations.register
def _(rule: Immutable, model: type[Model]) -> Iterator[Validation]:
    new, old = f"self.{rule.field}", f"oldSelf.{rule.field}"
    same = f"{new} == {old}"
    if dict(named_fields(model))[rule.field].default is None:
        same = f"has({new}) ? has({old}) && {same} : !has({old})"
    yield _validation(same, rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: SetOnce, model: type[Model]) -> Iterator[Validation]:
    field = rule.field
    yield _validation(
        f"!has(oldSelf.{field}) || (has(self.{field}) && self.{field} == oldSelf.{field})", rule.problem, FORBIDDEN
    )


@rule_validations.register
def _(rule: FixedPresence, model: type[Model]) -> Iterator[Validation]:
    yield _validation(f"has(self.{rule.field}) == has(oldSelf.{rule.field})", rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: StaysPositive, model: type[Model]) -> Iterator[Validation]:
    old, new = f"oldSelf.{rule.field}", f"self.{rule.field}"
    was = f"has({old}) && {old} > 0"
    yield _validation(f"!({was}) || (has({new}) && {new} > 0)", rule.problem, FORBIDDEN)


@rule_validations.register
def _(rule: ClusterRule, model: type[Model]) -> Iterator[Validation]:
    yield _validation(rule.expression, rule.problem)


def _ordered_type(model: type[Model], field: str) -> ValueType:
    """Return the `ValueType` of a field that a rule compares with `<=`. Raises `TypeError` if it has none."""
    value = field_type_at(model, field).value
    if value is None:
        raise TypeError(f"{model.__name__}.{field} is not a scalar, so it cannot be compared")
    return value


def _is_set(model: type[Model], field: str) -> str:
    """Return an expression that tests whether a field is set and, if it is a list, not empty."""
    return (
        f"{cel.has_field(field)} && self.{field}.size() > 0"
        if field_type_at(model, field).item
        else cel.has_field(field)
    )


def _validation(rule: str, problem: Problem, reason: str = "") -> Validation:
    field, message = problem
    return Validation(rule, message, field, reason)
