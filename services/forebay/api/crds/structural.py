"""Builds Kubernetes structural schemas from the models.

Pydantic's JSON Schema output is not usable because a structural schema allows no `$ref` and no unions with null.
"""

from collections.abc import Iterable
from enum import StrEnum
from typing import Any, Literal, get_args, get_origin

from annotated_types import MaxLen, MinLen
from pydantic import TypeAdapter
from pydantic.fields import FieldInfo

from forebay.api.crds.fields import FieldType, field_type, named_fields
from forebay.api.crds.validations import Validation, model_validations, value_validations
from forebay.api.model import NO_CRD_DEFAULT, Model
from forebay.api.rules import Distinct

Schema = dict[str, Any]
VALIDATIONS = "x-kubernetes-validations"


def object_schema(model: type[Model], *, with_defaults: bool = True) -> Schema:
    """Return the CRD schema of a model, including its validation rules.

    If the model's unset fields are inherited from another resource, the schema has no defaults.
    """
    with_defaults = with_defaults and not model.inherits
    properties = {name: field_schema(field, with_defaults) for name, field in named_fields(model)}
    for rule in model.rules:
        if isinstance(rule, Distinct):
            properties[rule.field] |= distinct(rule)
    required = [name for name, field in named_fields(model) if field.is_required()]
    schema: Schema = {"type": "object", "properties": properties}
    return schema | ({"required": required} if required else {}) | validations_schema(model_validations(model))


def field_schema(field: FieldInfo, with_defaults: bool) -> Schema:
    """Return the schema of a field with its description and, if requested, its default."""
    return {
        "description": " ".join((field.description or "").split()),
        **_type_schema(field_type(field), with_defaults),
        **(default(field) if with_defaults else {}),
    }


def default(field: FieldInfo) -> Schema:
    """Return `{"default": value}` for a field's CRD schema, or an empty dict if it gets no default there.

    A field gets none if it is required, if its default is None or an empty list, or if it is marked with
    `NO_CRD_DEFAULT`.
    """
    value = None if field.is_required() else field.get_default(call_default_factory=True)
    if value in (None, ()) or NO_CRD_DEFAULT in field.metadata:
        return {}
    adapter: TypeAdapter[Any] = TypeAdapter(field.rebuild_annotation())
    members = type(value).model_fields if isinstance(value, Model) else {}
    omitted = {name for name, member in members.items() if NO_CRD_DEFAULT in member.metadata}
    dumped = adapter.dump_python(value, mode="json", by_alias=True, exclude_none=True, exclude=omitted)
    return {"default": without_empty(dumped)}


def without_empty(value: Any) -> Any:
    """Return a copy of nested dicts without the keys whose value is an empty list."""
    if not isinstance(value, dict):
        return value
    return {name: without_empty(item) for name, item in value.items() if item != []}


def distinct(rule: Distinct) -> Schema:
    """Return the schema entries that make Kubernetes reject duplicate list items."""
    if rule.key:
        return {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": [rule.key]}
    return {"x-kubernetes-list-type": "set"}


def validations_schema(validations: Iterable[Validation]) -> Schema:
    """Return the `x-kubernetes-validations` entry of a schema, or an empty dict if there are no rules."""
    bodies = [validation.body() for validation in validations]
    return {VALIDATIONS: bodies} if bodies else {}


def _type_schema(type_: FieldType, with_defaults: bool) -> Schema:
    if type_.value:
        return type_.value.schema() | validations_schema(value_validations(type_.value))
    if type_.item:
        return _list_schema(type_, type_.item, with_defaults)
    if type_.model:
        return object_schema(type_.model, with_defaults=with_defaults)
    return {"type": "boolean"} if type_.type is bool else {"type": "string", "enum": _choices(type_.type)}


def _list_schema(type_: FieldType, item: FieldType, with_defaults: bool) -> Schema:
    max_items = min(entry.max_length for entry in type_.metadata if isinstance(entry, MaxLen))
    min_items = max((entry.min_length for entry in type_.metadata if isinstance(entry, MinLen)), default=0)
    schema: Schema = {"type": "array", "items": _type_schema(item, with_defaults), "maxItems": max_items}
    _drop_size_rules(schema["items"])
    return schema | ({"minItems": min_items} if min_items else {}) | {"x-kubernetes-list-type": "atomic"}


def _drop_size_rules(schema: Schema) -> None:
    """Remove the CEL rules that check sizes from the schema of a list's items.

    Before Kubernetes 1.34, those rules exceed the cost limit. The operator checks the sizes instead.
    """
    schema[VALIDATIONS] = [check for check in schema.get(VALIDATIONS, ()) if "quantity(" not in check["rule"]]
    if not schema[VALIDATIONS]:
        del schema[VALIDATIONS]
    for nested in schema.get("properties", {}).values():
        _drop_size_rules(nested)


def _choices(kind: Any) -> list[str]:
    if get_origin(kind) is Literal:
        return list(get_args(kind))
    if isinstance(kind, type) and issubclass(kind, StrEnum):
        return [str(member) for member in kind]
    raise TypeError(f"{kind} has no structural schema; annotate it with a type from forebay.api.values")
