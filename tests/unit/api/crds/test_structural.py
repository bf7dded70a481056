"""Structural schemas of models."""

import pytest

from forebay.api.crds.structural import field_schema, object_schema
from forebay.api.model import Model
from forebay.api.v1alpha1 import AnnouncerSpec
from forebay.api.v1alpha1.compaction import CompactionSpec
from unit.api.crds.samples import Sample

FIELDS = object_schema(Sample)["properties"]


def test_object_schema_lists_its_required_fields():
    schema = object_schema(Sample)
    assert (schema["type"], schema["required"]) == ("object", ["firstName"])


@pytest.mark.parametrize(
    ("field", "default"),
    [
        ("count", 5), ("share", 0.5), ("wait", "1m30s"), ("flag", False), ("color", "red"), ("labels", ["a"]),
        ("inner", {"name": "a", "size": "2KB"}),
    ],
)  # fmt: skip
def test_schema_default_is_complete_and_in_manifest_notation(field, default):
    assert FIELDS[field]["default"] == default


@pytest.mark.parametrize("field", ["firstName", "hush", "longest", "side", "inners"])
def test_required_null_and_empty_fields_have_no_schema_default(field):
    assert "default" not in FIELDS[field]


def test_multiline_field_docstring_becomes_a_one_line_description():
    assert FIELDS["firstName"]["description"] == "A name on two lines."


def test_optional_field_schema_has_its_plain_type_without_any_of():
    assert FIELDS["longest"]["type"] == "string"
    assert "anyOf" not in FIELDS["longest"]


@pytest.mark.parametrize(("field", "choices"), [("color", ["red", "blue"]), ("side", ["left", "right"])])
def test_enum_and_literal_fields_list_their_choices_in_the_schema(field, choices):
    assert (FIELDS[field]["type"], FIELDS[field]["enum"]) == ("string", choices)


def test_list_schema_uses_the_stricter_of_its_item_limits():
    assert (FIELDS["labels"]["minItems"], FIELDS["labels"]["maxItems"]) == (1, 7)
    assert FIELDS["inners"]["maxItems"] == 1000


def test_list_item_schema_includes_its_validation_rules():
    assert FIELDS["labels"]["items"]["x-kubernetes-validations"][0]["message"] == "expected small letters"


def test_distinct_list_is_a_set_and_one_with_a_key_a_map():
    assert FIELDS["labels"]["x-kubernetes-list-type"] == "set"
    assert FIELDS["inners"]["x-kubernetes-list-type"] == "map"
    assert FIELDS["inners"]["x-kubernetes-list-map-keys"] == ["name"]


def test_field_type_without_a_structural_schema_raises_type_error():
    class Odd(Model):
        """Has a field of no known type."""

        odd: dict[str, str]
        """A mapping."""

    with pytest.raises(TypeError, match="has no structural schema; annotate it with a type from"):
        object_schema(Odd)


def test_empty_list_is_omitted_from_an_object_default():
    assert field_schema(AnnouncerSpec.model_fields["torrents"], with_defaults=True)["default"] == {"mode": "off"}


@pytest.mark.parametrize("part", ["driver", "executor"])
def test_heap_of_a_spark_pod_has_its_released_default_only_in_python(part):
    field = CompactionSpec.model_fields[part]
    schema = field_schema(field, with_defaults=True)
    assert field.get_default(call_default_factory=True).memory == 1 << 30
    assert "memory" not in schema["default"]
    assert "default" not in schema["properties"]["memory"]
