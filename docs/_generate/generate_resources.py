"""Generate docs/reference/resources.md from the resource models.

Usage: generate_resources.py [--check]

With --check, write nothing, and exit with status 1 if the page is out of date.
"""

import re
from collections.abc import Iterator
from datetime import timedelta
from enum import StrEnum
from pathlib import Path
from typing import Any, Literal, NamedTuple, get_args, get_origin

from generated_page import main
from pydantic import BaseModel
from pydantic.fields import FieldInfo

from forebay.api.model import Model
from forebay.api.quantities import format_duration
from forebay.api.v1alpha1 import API_VERSION, KINDS, Metadata, PeerDefaults, Resource
from forebay.api.v1alpha1.scheduling import Affinity, Toleration, TopologySpreadConstraint
from forebay.api.v1alpha1.workload import PodOptions
from forebay.api.values import Size, ValueType

PAGE = Path(__file__).parents[1] / "reference/resources.md"
INTRODUCTION = f"""\
# Resources

<!-- Generated from services/forebay/api by docs/_generate/generate_resources.py. Do not edit; run `make docs`. -->

Forebay is configured with custom resources of API version `{API_VERSION}`. The same YAML works with
`kubectl apply -f` in Kubernetes and with `forebay up -f` or `forebay serve -f` on a host.

Files are parsed strictly: unknown fields, duplicate keys and YAML aliases are errors. All errors in all files are
reported together, each with its file, line, field and remedy. Run `forebay validate -f` to check files without applying
them.

## Conventions

- A **duration** is a number with a unit: `500ms`, `30s`, `5m`, `1h30m` or `10d`.
- A **size** is a number of bytes, or a number with a unit: `KB` to `TB` (powers of 1000) or `KiB` to `TiB` (powers of
  1024). Kubernetes' forms, such as `10G` and `1.5Gi`, work too.
- Quote strings that YAML would read as another type, such as `on` or `12:30`.
- Credentials are never stored in a resource, which refers to a key of a Secret instead. Outside Kubernetes, put the
  Secret (`apiVersion: v1`, `kind: Secret`) among the manifest files.
- A field that a Peerfeed omits is taken from `spec.defaults` of its Outfeed. The Default column applies if both
  omit it.
"""
UNEXPANDED = (PeerDefaults, PodOptions, Affinity, Toleration, TopologySpreadConstraint)
"""Objects whose fields are described once on the page, or by Kubernetes."""
POD_OPTIONS = (
    "`spec.pod` of the five services, a Shovel, a Compaction and a ScheduledBackup, and "
    "`spec.managed.pod` of a Spill.\n"
    f"{PodOptions.__doc__}\n"
)
HEADER = ["| Field | Description | Type or unit | Default | Allowed values |", "|---|---|---|---|---|"]


class Row(NamedTuple):
    """The table row of one field."""

    path: str
    description: str
    unit: str = ""
    default: str = ""
    bounds: str = ""


def page() -> str:
    """Return the whole page."""
    parts = [INTRODUCTION, "## Common metadata\n", table(rows(Metadata, "metadata."))]
    for name, kind in KINDS.items():
        parts += [f"## {name}\n", f"{kind.__doc__}\n", table(kind_rows(kind)), *rule_list(kind)]
    return "\n".join([*parts, "## Pod options\n", POD_OPTIONS, table(rows(PodOptions, "pod."))])


def table(lines: Iterator[Row]) -> str:
    """Return rows as a Markdown table."""
    return "\n".join([*HEADER, *(f"| {' | '.join(row)} |" for row in lines), ""])


def kind_rows(kind: type[Resource]) -> Iterator[Row]:
    """Yield the rows of a kind: metadata fields that differ from the common ones, then the spec."""
    common = set(rows(Metadata, "metadata."))
    yield from (row for row in rows(field_model(kind.model_fields["metadata"]), "metadata.") if row not in common)
    yield from rows(field_model(kind.model_fields["spec"]), "spec.")


def rows(model: type[BaseModel], prefix: str) -> Iterator[Row]:
    """Yield the rows of a model's fields, each followed by those of its nested fields."""
    for name, field in model.model_fields.items():
        path = f"{prefix}{field.alias or name}"
        inner = next(models_in(field.annotation), None)
        many = "[]" if is_list(field) else ""
        yield Row(f"`{path}{many}`", description(field), unit(field), default(field), bounds(field))
        if inner and inner not in UNEXPANDED:
            yield from rows(inner, f"{path}{many}.")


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
        return "required"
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
    return (
        str(default_value).lower()
        if isinstance(default_value, bool)
        else f"{default_value:g}"
        if isinstance(default_value, float)
        else str(default_value)
    )


def bounds(field: FieldInfo) -> str:
    """Return the description of a field's allowed values."""
    if names := choices(field):
        return " or ".join(f"`{name}`" for name in names)
    value = value_type(field)
    return re.sub(r"([*_])", r"\\\1", value.bounds) if value else ""


def choices(field: FieldInfo) -> list[str]:
    """Return the values of an enum field, or an empty list."""
    if get_origin(field.annotation) is Literal:
        return list(get_args(field.annotation))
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


def rule_list(kind: type[Resource]) -> list[str]:
    """Return the Markdown list of a kind's validation rules."""
    found = list(rules(field_model(kind.model_fields["spec"]), "spec"))
    parents = [
        f"- `spec.{field}` must name an existing {parent or 'resource'}." for field, parent in kind.parents.items()
    ]
    return ["Validation rules:\n", "\n".join(found + parents) + "\n"] if found or parents else []


def rules(model: type[Model], path: str) -> Iterator[str]:
    """Yield the cross-field and transition rules of a model and its nested models."""
    yield from (f"- In `{path}`: {rule.text}" for rule in (*model.rules, *model.transitions))
    for name, field in model.model_fields.items():
        for inner in models_in(field.annotation):
            if inner is PeerDefaults:
                continue
            yield from rules(inner, f"{path}.{field.alias or name}")


if __name__ == "__main__":
    main(PAGE, page, Path(__file__), __doc__)
