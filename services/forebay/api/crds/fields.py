"""Inspects the type annotations of model fields."""

from collections.abc import Iterator
from types import NoneType, UnionType
from typing import Annotated, Any, NamedTuple, Union, get_args, get_origin

from pydantic.fields import FieldInfo

from forebay.api.model import Model
from forebay.api.values import ValueType


class FieldType(NamedTuple):
    """The type of a field, with `Annotated` and `| None` unwrapped."""

    type: Any
    """The field's Python type: a class, a `tuple[X, ...]` or a `Literal`."""
    metadata: tuple[Any, ...]
    """The `Annotated` arguments, innermost first."""

    @property
    def value(self) -> ValueType | None:
        """The `ValueType` that validates the field, such as `Duration`, or None if its annotation has none."""
        return next((entry for entry in self.metadata if isinstance(entry, ValueType)), None)

    @property
    def item(self) -> FieldType | None:
        """The type of the list's items, or None if the field is not a list."""
        return unwrap(get_args(self.type)[0]) if get_origin(self.type) is tuple else None

    @property
    def model(self) -> type[Model] | None:
        """The model class, if the field is an object."""
        return self.type if isinstance(self.type, type) and issubclass(self.type, Model) else None


def unwrap(annotation: Any, metadata: tuple[Any, ...] = ()) -> FieldType:
    """Split an annotation into its type and its metadata."""
    origin = get_origin(annotation)
    if origin is Annotated:
        inner, *more = get_args(annotation)
        # Pydantic unpacks a Field only at the top of an annotation, not inside `X | None`.
        unpacked = (entry for extra in more for entry in (extra.metadata if isinstance(extra, FieldInfo) else (extra,)))
        return unwrap(inner, (*unpacked, *metadata))
    if origin in (Union, UnionType):
        [inner] = (part for part in get_args(annotation) if part is not NoneType)
        return unwrap(inner, metadata)
    return FieldType(annotation, metadata)


def field_type(field: FieldInfo) -> FieldType:
    """Return the type of a field."""
    return unwrap(field.annotation, tuple(field.metadata))


def named_fields(model: type[Model]) -> Iterator[tuple[str, FieldInfo]]:
    """Yield the fields of a model with their manifest names."""
    return ((field.alias or name, field) for name, field in model.model_fields.items())


def field_type_at(model: type[Model], path: str) -> FieldType:
    """Return the type of a model's nested field. `path` joins the field names, as in a manifest, with dots."""
    first, _, rest = path.partition(".")
    here = field_type(dict(named_fields(model))[first])
    return field_type_at(here.model, rest) if rest and here.model else here
