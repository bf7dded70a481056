"""Describe one field of a resource model: its text, type, default and allowed values."""

import re
from collections.abc import Iterator
from datetime import timedelta
from enum import StrEnum
from typing import Any, Literal, get_args, get_origin

from pydantic import BaseModel
from pydantic.fields import FieldInfo

from forebay.api.model import Model
from forebay.api.quantities import format_duration
from forebay.api.values import Size, ValueType

NAME_FORMS = {
    "DNS label": "lower-case letters, digits and '-', starting and ending with a letter or digit",
    "DNS subdomain": "lower-case letters, digits, '-' and '.', starting and ending with a letter or digit",
}
"""Kubernetes' terms for the two forms of a name, which the conventions define once for all rows."""


def description(field: FieldInfo) -> str:
    """Return a field's description on one line."""
    return " ".join((field.description or "").split())


def unit(field: FieldInfo) -> str:
    """Return a field's unit, or its type if it has no unit."""
    if next(models_in(field.annotation), None):
        return "object"
    if value := value_type(field):
        return getattr(value, "unit", "") or value.kind
    if bool in type_parts(field.annotation):
        return "boolean"
    return "enum" if choices(field) else "map of strings"


def default(field: FieldInfo) -> str:
    """Return the Default cell of a field."""
    if field.is_required():
        return "**Required**"
    default_value = field.get_default(call_default_factory=True)
    first = default_value[0] if isinstance(default_value, tuple) and default_value else default_value
    if first is None or isinstance(first, BaseModel) or first in ((), {}, ""):
        return ""
    return f"`{format_default(default_value, value_type(field))}`"


def format_default(default_value: Any, value: ValueType | None) -> str:
    """Format a default value in manifest syntax."""
    if isinstance(default_value, timedelta):
        return format_duration(default_value)
    if isinstance(default_value, tuple):
        return ", ".join(default_value)
    if isinstance(value, Size):
        return str(value.write(default_value))
    if isinstance(default_value, bool):
        return str(default_value).lower()
    if isinstance(default_value, float):
        return f"{default_value:g}"
    return str(default_value)


def bounds(field: FieldInfo) -> str:
    """Return the description of a field's allowed values."""
    if names := choices(field):
        return " or ".join(f"`{name}`" for name in names)
    value = value_type(field)
    if not value:
        return ""
    terms = {form: f"a [{term}](index.md#conventions)" for term, form in NAME_FORMS.items()}
    return terms.get(value.bounds) or re.sub(r"([*_])", r"\\\1", value.bounds)


def choices(field: FieldInfo) -> list[str]:
    """Return the values of an enum field, or an empty list."""
    if literal := next((part for part in type_parts(field.annotation) if get_origin(part) is Literal), None):
        return list(get_args(literal))
    kinds = (part for part in type_parts(field.annotation) if isinstance(part, type) and issubclass(part, StrEnum))
    return [str(member) for member in next(kinds, ())]


def value_type(field: FieldInfo) -> ValueType | None:
    """Return the value type of a scalar field or of a list's items."""
    return next(
        (item for item in (*field.metadata, *type_parts(field.annotation)) if isinstance(item, ValueType)), None
    )


def models_in(annotation: Any) -> Iterator[type[Model]]:
    """Yield the model classes in an annotation."""
    return (part for part in type_parts(annotation) if isinstance(part, type) and issubclass(part, Model))


def is_list(field: FieldInfo) -> bool:
    """Return whether a field is a list."""
    return any(get_origin(part) is tuple for part in type_parts(field.annotation))


def field_model(field: FieldInfo) -> type[Model]:
    """Return the model class of an object field."""
    return next(models_in(field.annotation))


def type_parts(annotation: Any) -> Iterator[Any]:
    """Yield an annotation and, recursively, its arguments and metadata."""
    yield annotation
    for argument in (*get_args(annotation), *getattr(annotation, "__metadata__", ())):
        yield from type_parts(argument)
