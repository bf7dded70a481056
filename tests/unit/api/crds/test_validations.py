"""Translation of rules to CEL. The expressions are evaluated in tests with a real API server."""

import pytest

from forebay.api.crds.validations import model_validations, rule_validations, value_validations
from forebay.api.rules import (
    AllowedWhen,
    DeterminedBy,
    Distinct,
    ExactlyOne,
    FixedPresence,
    HasPositivePattern,
    Immutable,
    NotAbove,
    NotEqual,
    RequiredWhen,
    SetOnce,
    StaysPositive,
)
from forebay.api.values import Duration, Integer, Number, PrefixedStringMap, Size, Text
from unit.api.crds.samples import Sample


def bodies(rule, model=Sample):
    return [validation.body() for validation in rule_validations(rule, model)]


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (Text("^a$", "an a"), "expected an a"),
        (Number(0.05, 1, ""), "expected 0.05 to 1"),
        (Size("1KB", "1GiB"), "expected 1KB to 1GiB, as a number with a unit, e.g. 10MB or 16MiB"),
        (
            PrefixedStringMap("a.", ("a.b",), 9, 9),
            "expected keys that start with a. and are not reserved for the operator",
        ),
        (Duration("1s", "1h"), "expected 1s to 1h, as a number with a unit, e.g. 500ms, 5m or 10d"),
    ],
)
def test_cel_message_states_the_expected_values(value, message):
    [validation] = value_validations(value)
    assert validation.body() == {"rule": validation.rule, "message": message}


def test_integer_field_needs_no_cel_rule():
    assert list(value_validations(Integer(1, 9, ""))) == []


def test_regex_is_escaped_in_its_cel_rule():
    [validation] = value_validations(Text(r'^\S"$', "a quote"))
    assert validation.rule == r'self.matches("^\\S\"$")'


def test_cel_rule_of_a_secret_field_is_placed_on_the_parent_object():
    assert list(value_validations(Text("^[0-9]+$", "digits", secret=True))) == []
    [validation] = model_validations(Sample)
    assert validation.body() == {
        "rule": '!has(self.hush) || self.hush.matches("^[0-9]+$")',
        "message": "expected digits",
        "fieldPath": ".hush",
    }


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        (
            ExactlyOne(("hush", "inners")),
            [
                (".hush", "FieldValueRequired", "is required; set one of hush or inners"),
                (".inners", "FieldValueForbidden", "cannot be set together with hush; remove one of them"),
            ],
        ),
        (NotAbove("wait", "longest"), [(".wait", None, "must not exceed longest; lower it or raise longest")]),
        (NotEqual("inner.name", "hush"), [(".inner.name", None, "must differ from hush; change one of them")]),
        (HasPositivePattern("labels"), [(".labels", None, HasPositivePattern("labels").problem[1])]),
        (Immutable("hush", "so"), [(".hush", "FieldValueForbidden", Immutable("hush", "so").problem[1])]),
        (SetOnce("hush", "so"), [(".hush", "FieldValueForbidden", SetOnce("hush", "so").problem[1])]),
        (FixedPresence("hush", "so"), [(".hush", "FieldValueForbidden", FixedPresence("hush", "so").problem[1])]),
        (StaysPositive("count", "so"), [(".count", "FieldValueForbidden", StaysPositive("count", "so").problem[1])]),
        (
            DeterminedBy("hush", "side", (("left", "1"),)),
            [(".hush", None, DeterminedBy("hush", "side", ()).problem("left", "1")[1])],
        ),
        (
            AllowedWhen("hush", "side", ("left",)),
            [(".hush", "FieldValueForbidden", AllowedWhen("hush", "side", ("left",)).problem[1])],
        ),
        (
            RequiredWhen("hush", "side", ("left",)),
            [(".hush", "FieldValueRequired", RequiredWhen("hush", "side", ("left",)).problem[1])],
        ),
        (Distinct("labels"), []),
    ],
)
def test_cel_rule_has_a_field_path_reason_and_message(rule, expected):
    found = bodies(rule)
    assert [(body["fieldPath"], body.get("reason"), body["message"]) for body in found] == expected


@pytest.mark.parametrize(
    ("rule", "expression"),
    [
        (NotAbove("count", "count"), "!(has(self.count) && has(self.count)) || self.count <= self.count"),
        (
            NotEqual("inner.name", "hush"),
            "!(has(self.inner) && has(self.inner.name) && has(self.hush)) || self.inner.name != self.hush",
        ),
        (
            Immutable("hush", "so"),
            "has(self.hush) ? has(oldSelf.hush) && self.hush == oldSelf.hush : !has(oldSelf.hush)",
        ),
        (SetOnce("hush", "so"), "!has(oldSelf.hush) || (has(self.hush) && self.hush == oldSelf.hush)"),
        (FixedPresence("hush", "so"), "has(self.hush) == has(oldSelf.hush)"),
        (
            StaysPositive("count", "so"),
            "!(has(oldSelf.count) && oldSelf.count > 0) || (has(self.count) && self.count > 0)",
        ),
        (
            DeterminedBy("hush", "side", (("left", "1"),)),
            'self.side != "left" || !(has(self.hush)) || self.hush == "1"',
        ),
        (
            AllowedWhen("hush", "side", ("left", "right")),
            '!(has(self.hush)) || has(self.side) && self.side in ["left", "right"]',
        ),
        (
            RequiredWhen("hush", "side", ("left", "right")),
            '!(has(self.side) && self.side in ["left", "right"]) || has(self.hush)',
        ),
    ],
)
def test_each_rule_translates_to_the_expected_cel_expression(rule, expression):
    [body] = bodies(rule)
    assert body["rule"] == expression


def test_unknown_rule_type_cannot_be_translated_to_cel():
    with pytest.raises(NotImplementedError, match="str"):
        list(rule_validations("no rule", Sample))


def test_not_above_rule_requires_scalar_fields():
    with pytest.raises(TypeError, match=r"Sample\.inner is not a scalar"):
        bodies(NotAbove("inner", "count"))
