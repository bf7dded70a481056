"""Reads single fields from a spec that may be invalid as a whole."""

from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from typing import Any

from pydantic import TypeAdapter

from forebay.api.model import Model


def stated_field(model: type[Model], spec: Any, name: str, previous: Any) -> Any:
    """Return the value of one field in a new, possibly invalid spec.

    It returns `previous` if the value is invalid, or if the field is missing and may just be misspelled.
    """
    if not isinstance(spec, Mapping):
        return previous
    field = model.model_fields[name]
    if field.alias in spec:
        with suppress(ValueError):
            return _adapter(model, name).validate_python(spec[field.alias])
        return previous
    # An unknown field may be this one, misspelled.
    is_omitted = spec.keys() <= {known.alias for known in model.model_fields.values()}
    return field.get_default(call_default_factory=True) if is_omitted else previous


@cache
def _adapter(model: type[Model], name: str) -> TypeAdapter[Any]:
    return TypeAdapter(model.model_fields[name].rebuild_annotation())
