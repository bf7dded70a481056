"""Imports a package's public names on first use, also on Python 3.14, which has no lazy imports.

This is for packages of `forebay-client` that must be importable without the libraries that some of their names need.
"""

import sys
from collections.abc import Mapping, Sequence
from importlib import import_module


def export_lazily(package: str, exports: Mapping[str, Sequence[str]]) -> None:
    """Make a package import its public names on first use, by setting its `__all__`, `__getattr__` and `__dir__`.

    `exports` maps each module to the names that it provides. For type checkers, the package must also import each name
    as `from module import Name as Name` under `if TYPE_CHECKING`.
    """
    namespace = vars(sys.modules[package])
    modules = {name: module for module, names in exports.items() for name in names}

    def load(name: str) -> object:
        if name not in modules:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        namespace[name] = getattr(import_module(modules[name]), name)
        return namespace[name]

    names = sorted(modules)
    namespace.update(__all__=names, __getattr__=load, __dir__=names.copy)
