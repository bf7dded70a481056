"""Shortens the start of a command, whose CPU time goes mostly to imports."""

import sys
from collections.abc import Sequence
from enum import Enum
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

from typer.core import TyperArgument, TyperOption


class _AllNames:
    def __contains__(self, name: str) -> bool:
        return True


class _DeferringLoader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__lazy_modules__"] = _AllNames()
        super().exec_module(module)


class _DeferringFinder:
    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        # A generated protobuf module imports others only to register their types.
        if not name.startswith("forebay.") or name.startswith("forebay.pb."):
            return None
        spec = PathFinder.find_spec(name, path, target)
        if spec and type(spec.loader) is SourceFileLoader:
            spec.loader = _DeferringLoader(name, spec.loader.path)
        return spec


def defer_imports() -> None:
    """Make every import lazy in those of Forebay's modules that are not loaded yet.

    Python's own switch is not used, because it also changes the imports of libraries. Do not call this in a process
    that runs a service, where an import would delay messages.
    """
    sys.meta_path.insert(0, _DeferringFinder)


class _PlainValues:
    """Stands in for the object with which Typer converts the value of a parameter."""

    @staticmethod
    def coerce(value: Any, param: Any, ctx: Any) -> Any:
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
