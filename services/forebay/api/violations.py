"""Converts pydantic validation errors to per-field messages that include a remedy."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from typing import Any, get_args

from pydantic import BaseModel, ValidationError
from pydantic_core import ErrorDetails

from forebay.api.errors import Path as Path
from forebay.api.errors import Violation as Violation
from forebay.api.model import Model
from forebay.api.values import quote_value


def violations(error: ValidationError, model: type[Model]) -> list[Violation]:
    """Return the violations in a validation error of `model`."""
    details = error.errors(include_url=False)
    # Pydantic does not count invalid items, so it may wrongly report their list as too short.
    ancestors = {detail["loc"][:depth] for detail in details for depth in range(len(detail["loc"]))}
    reported = (detail for detail in details if detail["type"] != "too_short" or detail["loc"] not in ancestors)
    return [found for detail in reported for found in _expand(detail, model)]


def unknown_fields(error: ValidationError) -> list[Path]:
    """Return the paths of the unknown fields in a validation error."""
    return [detail["loc"] for detail in error.errors(include_url=False) if detail["type"] == "extra_forbidden"]


def suggestion(word: str, known: Sequence[str]) -> str:
    """Return a remedy for an unknown word: the closest known word, or else all known words."""
    close = get_close_matches(word, known, n=1)
    return f"did you mean {close[0]}?" if close else f"expected one of {', '.join(known)}"


def _expand(detail: ErrorDetails, model: type[Model]) -> Iterator[Violation]:
    path = detail["loc"]
    if detail["type"] == "rules":
        for field, problem in detail["ctx"]["problems"]:
            yield Violation((*path, *field.split(".")), problem)
    elif detail["type"] == "missing" and path == ("spec",):
        yield Violation(path, "is required; add it, or write `spec: {}` to start from the defaults")
    elif detail["type"] == "extra_forbidden":
        known = [field.alias or name for name, field in _model_at(model, path[:-1]).model_fields.items()]
        yield Violation(path, f"is an unknown field; {suggestion(str(path[-1]), known)}")
    else:
        message = _MESSAGES.get(detail["type"])
        yield Violation(path, message(detail["input"], detail.get("ctx", {})) if message else detail["msg"])


def _model_at(model: type[BaseModel], path: Path) -> type[BaseModel]:
    """Return the model class of the nested object at `path`."""
    for part in path:
        if isinstance(part, str):
            field = next(field for name, field in model.model_fields.items() if (field.alias or name) == part)
            model = next(_models_in(field.annotation))
    return model


def _models_in(annotation: Any) -> Iterator[type[BaseModel]]:
    """Yield the model classes in an annotation such as `X`, `X | None` or `tuple[X, ...]`."""
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        yield annotation
    for argument in get_args(annotation):
        yield from _models_in(argument)


_MESSAGES: dict[str, Callable[[Any, Mapping[str, Any]], str]] = {
    "missing": lambda value, context: "is required; add it",
    "string_type": lambda value, context: f"{quote_value(value)} is not a string; quote it",
    "bool_type": lambda value, context: f"{quote_value(value)} is not a boolean; use true or false, without quotes",
    "literal_error": lambda value, context: f"{quote_value(value)} is not supported; expected {context['expected']}",
    "enum": lambda value, context: f"{quote_value(value)} is not supported; expected {context['expected']}",
    "model_type": lambda value, context: f"{quote_value(value)} is not a mapping; expected fields with values",
    "dict_type": lambda value, context: f"{quote_value(value)} is not a mapping; expected keys with values",
    "tuple_type": lambda value, context: f"{quote_value(value)} is not a list; use a list, even for one item",
    "too_short": lambda value, context: f"has {context['actual_length']} items; use at least {context['min_length']}",
    "too_long": lambda value, context: f"has {context['actual_length']} items; use at most {context['max_length']}",
}
