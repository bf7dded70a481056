"""Imports a package's public names on first use, so that a program that needs few of them starts quickly."""

import sys
from collections.abc import Callable, Mapping, Sequence
from importlib import import_module


def lazy_exports(package: str, modules: Mapping[str, str]) -> Callable[[str], object]:
    """Return a module-level `__getattr__` function that imports a package's public names on first use.

    `modules` maps each name to the module that defines it. Module names may be relative to `package`.
    """

    def load(name: str) -> object:
        module = modules.get(name)
        if module is None:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        value = getattr(import_module(module, package), name)
        setattr(sys.modules[package], name, value)
        return value

    return load


def export_lazily(package: str, exports: Mapping[str, Sequence[str]]) -> None:
    """Make a package import its public names on first use, by setting its `__all__`, `__getattr__` and `__dir__`.

    `exports` maps each module to the names that it provides. For type checkers, the package must also import each name
    as `from module import Name as Name` under `if TYPE_CHECKING`.
    """
    modules = {name: module for module, names in exports.items() for name in names}
    names = sorted(modules)
    vars(sys.modules[package]).update(__all__=names, __getattr__=lazy_exports(package, modules), __dir__=names.copy)
