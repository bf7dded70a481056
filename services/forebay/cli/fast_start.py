"""Shortens the start of a command, whose CPU time goes mostly to imports."""

import sys
from contextlib import suppress
from enum import Enum
from typing import Any

from typer.core import TyperArgument, TyperOption


def defer_imports() -> None:
    """Make every import lazy in those of Forebay's modules that are not loaded yet.

    Do not call this in a process that runs a service, where an import would delay messages.
    """
    sys.set_lazy_imports_filter(_may_defer)
    sys.set_lazy_imports("all")


def _may_defer(importer: str | None, *_: object) -> bool:
    # A refusal also overrides an explicit `lazy import`, with which `concurrent.futures` avoids `multiprocessing`.
    if importer == "concurrent.futures":
        return True
    # Libraries may rely on the side effects of imports, and generated protobuf modules do.
    return importer is not None and importer.startswith("forebay.") and not importer.startswith("forebay.pb.")


class _PlainValues:
    """Stands in for the object with which Typer converts the value of a parameter."""

    @staticmethod
    def coerce(value: Any, param: Any, ctx: Any) -> Any:
        with suppress(AttributeError):  # A Typer that describes parameters differently converts every value.
            if _is_final(value, param):
                return value
        original: Any = super(TyperOption if isinstance(param, TyperOption) else TyperArgument, param)
        return original.get_runtime_param().coerce(value, param=param, ctx=ctx)


def _is_final(value: Any, param: Any) -> bool:
    """Return whether a value needs no conversion or check: it is absent, a default number or choice, or free text."""
    declared = param.type_descriptor
    if value is None or (value is param.default and isinstance(value, int | float | Enum)):
        return value is None or type(value) is declared.validation_annotation
    info = declared.parameter_info
    if declared.is_path or any((info.parser, info.pattern, info.min_length, info.max_length)):
        return False
    return (type(value), declared.validation_annotation) in ((str, str), (list, list[str]))


def skip_needless_conversions() -> None:
    """Patch Typer so that it imports pydantic only for a value that needs a conversion or a check.

    That import would be a quarter of a client command's CPU time.
    """
    for parameter_class in (TyperArgument, TyperOption):
        parameter_class.get_runtime_param = lambda _: _PlainValues  # type: ignore[method-assign, assignment, return-value]
