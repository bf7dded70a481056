"""Field value types: accepted values, error messages and schemas."""

from datetime import timedelta
from typing import Annotated

import pytest
from pydantic import Field, ValidationError

from forebay.api.model import Model
from forebay.api.values import (
    Duration,
    Flag,
    Integer,
    JsonObject,
    Number,
    PatternMap,
    PrefixedStringMap,
    SchemaText,
    Size,
    Text,
    quote_value,
)


class Sample(Model):
    """One value of each type."""

    count: Annotated[int, Integer(1, 100, "things")] = 5
    """A count."""
    share: Annotated[float, Number(0, 1, "")] = 0.5
    """A fraction."""
    wait: Annotated[timedelta, Duration("1s", "1h")] = timedelta(seconds=30)
    """A duration."""
    space: Annotated[int, Size("1KB", "1GB")] = 1_000_000
    """A size."""
    word: Annotated[str, Text("^[a-z]+$", "small letters", max_length=5)] = "abc"
    """A word."""
    hush: Annotated[str, Text("^[a-z]+$", "small letters", secret=True)] = "abc"
    """A secret."""
    texts: Annotated[dict[str, str], PrefixedStringMap("a.", ("a.b",), 2, 5)] = Field(default_factory=dict)
    """Texts by key."""
    words: Annotated[dict[str, str], PatternMap(SchemaText("^[a-z]+$", "small letters"), 2, "own")] = Field(
        default_factory=dict
    )
    """Words by key."""
    facts: Annotated[dict, JsonObject()] = Field(default_factory=dict)
    """Anything."""
    flag: Flag = False
    """A flag."""


def problem(field, value):
    with pytest.raises(ValidationError) as caught:
        Sample.model_validate({field: value}, by_name=False)
    return caught.value.errors()[0]["msg"]


@pytest.mark.parametrize(
    ("field", "value", "read"),
    [
        ("count", 1, 1), ("count", 100, 100),
        ("share", 0, 0.0), ("share", 1, 1.0), ("share", 0.25, 0.25),
        ("wait", "1s", timedelta(seconds=1)), ("wait", "60m", timedelta(hours=1)),
        ("wait", timedelta(minutes=2), timedelta(minutes=2)),
        ("space", "1KB", 1000), ("space", 1_000_000_000, 1_000_000_000), ("space", "1KiB", 1024),
        ("word", "abcde", "abcde"), ("flag", True, True),
        ("texts", {"a.c": "", "a.": "abcde"}, {"a.c": "", "a.": "abcde"}), ("facts", {"a": [1]}, {"a": [1]}),
    ],
)  # fmt: skip
def test_field_value_within_bounds_is_accepted(field, value, read):
    assert getattr(Sample.model_validate({field: value}, by_name=False), field) == read


@pytest.mark.parametrize(
    ("field", "value", "message"),
    [
        ("words", {"a": "b", "c": "D"}, "key 'c': 'D' is invalid; expected small letters"),
        ("count", 0, "0 is too small; expected 1 to 100"),
        ("count", 101, "101 is too large; expected 1 to 100"),
        ("count", "7", "'7' is not an integer; expected 1 to 100"),
        ("count", True, "true is not an integer; expected 1 to 100"),
        ("count", 1.0, "1.0 is not an integer; expected 1 to 100"),
        ("share", 1.5, "1.5 is too large; expected 0 to 1"),
        ("share", -0.1, "-0.1 is too small; expected 0 to 1"),
        ("share", float("nan"), "nan is not a number; expected 0 to 1"),
        ("share", "0.5", "'0.5' is not a number; expected 0 to 1"),
        ("share", False, "false is not a number; expected 0 to 1"),
        ("wait", "999ms", "999ms is too small; expected 1s to 1h"),
        ("wait", "1h1ms", "1h1ms is too large; expected 1s to 1h"),
        ("wait", 30, "30 is not a duration; expected 1s to 1h, as a string with a unit"),
        ("wait", "30", "'30' is not a duration; write 30s if you mean seconds"),
        ("space", "999B", "999B is too small; expected 1KB to 1GB"),
        ("space", 1_000_000_001, "1000000001B is too large; expected 1KB to 1GB"),
        ("space", -1, "-1B is too small; expected 1KB to 1GB"),
        ("space", True, "true is not a size; expected 1KB to 1GB"),
        ("space", "5mi", "'5mi' is not a size; write 5MiB"),
        ("word", "ABC", "'ABC' is invalid; expected small letters"),
        ("word", "abcdef", "is too long (6 characters); use at most 5"),
        ("word", "abc\n", r"'abc\n' is invalid; expected small letters"),
        ("word", 5, "5 is not a string (quote it if necessary); expected small letters"),
        ("texts", {"a.c": 1}, "is not a map of strings; quote each value"),
        ("texts", ["a.c"], "is not a map of strings; quote each value"),
        ("texts", {"b.c": ""}, f"'b.c' is invalid; expected {PrefixedStringMap('a.', (), 2, 5).expected}"),
        ("texts", {"a.b": ""}, f"'a.b' is invalid; expected {PrefixedStringMap('a.', (), 2, 5).expected}"),
        ("texts", {f"a.{n}c": "" for n in range(3)}, "is too large; use at most 2 entries of up to 5 characters"),
        ("texts", {"a.c": "abcdef"}, "is too large; use at most 2 entries of up to 5 characters"),
        ("facts", [1], "[1] is not an object"),
        ("hush", "PASS", "the value is invalid; expected small letters"),
        ("hush", 123, "the value is not a string (quote it if necessary); expected small letters"),
    ],
)  # fmt: skip
def test_invalid_field_value_error_states_the_expected_values(field, value, message):
    assert problem(field, value) == message


@pytest.mark.parametrize("value", ["true", 1, 0, "yes", None])
def test_boolean_field_rejects_strings_numbers_and_null(value):
    assert "boolean" in problem("flag", value)


def test_long_value_is_truncated_in_the_error_message():
    assert len(problem("count", "x" * 10_000)) < 120


def test_durations_and_sizes_round_trip_through_json():
    sample = Sample(wait=timedelta(seconds=90), space=16 * 1024**2)
    assert sample.model_dump(mode="json")["wait"] == "1m30s"
    assert sample.model_dump(mode="json")["space"] == "16MiB"
    assert Sample.model_validate_json(sample.model_dump_json()) == sample


@pytest.mark.parametrize(
    ("value", "schema"),
    [
        (Integer(1, 100, "things"), {"type": "integer", "minimum": 1, "maximum": 100}),
        (Number(0, 1, ""), {"type": "number"}),
        (Duration("1s", "1h"), {"type": "string", "minLength": 2, "maxLength": 40}),
        (Text("^[a-z]+$", "small letters", max_length=5), {"type": "string", "maxLength": 5}),
        (
            PrefixedStringMap("a.", (), 2, 5),
            {"type": "object", "additionalProperties": {"type": "string", "maxLength": 5}, "maxProperties": 2},
        ),
        (JsonObject(), {"type": "object", "x-kubernetes-preserve-unknown-fields": True}),
    ],
)
def test_value_schema_states_the_type_and_limits(value, schema):
    assert value.schema() == schema


def test_size_schema_accepts_an_integer_or_a_string():
    schema = Size("1KB", "1GB").schema()
    assert schema["x-kubernetes-int-or-string"] is True
    assert [each["type"] for each in schema["anyOf"]] == ["integer", "string"]


def test_model_fields_are_immutable():
    with pytest.raises(ValidationError, match="frozen"):
        Sample().count = 7


def test_quote_value_uses_yaml_notation():
    assert [quote_value(value) for value in (None, True, "a", 1)] == ["null", "true", "'a'", "1"]
