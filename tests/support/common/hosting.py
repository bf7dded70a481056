"""Imports a module of `forebay.hosting`, also in a program that runs against an older release."""

from importlib import import_module
from importlib.util import find_spec
from types import ModuleType


def hosting_module(name: str) -> ModuleType:
    """Return the module, which release 0.5.0 and earlier ones keep below `forebay.cli`."""
    package = "forebay.hosting" if find_spec("forebay.hosting") else "forebay.cli.hosting"
    return import_module(f"{package}.{name}")
