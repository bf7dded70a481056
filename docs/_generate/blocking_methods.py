"""A Griffe extension that shows the generated methods of the blocking clients as `help()` does."""

import inspect
import re
from pkgutil import resolve_name
from typing import Any

import griffe

PACKAGE = "forebay.client.sync"


class ShowBlockingMethods(griffe.Extension):
    """Reads these classes at run time, because their source has assignments in place of most methods."""

    def on_class(self, *, cls: griffe.Class, **_: Any) -> None:
        """Replace each such assignment with a method, and complete the docstrings of the other methods."""
        if not cls.path.startswith(f"{PACKAGE}."):
            return
        for name, function in vars(resolve_name(cls.path)).items():
            if name.startswith("_") or not inspect.isfunction(function):
                continue
            if cls.members[name].is_attribute:
                cls.set_member(name, _as_method(cls.members[name], function))
            cls.members[name].docstring = griffe.Docstring(
                inspect.getdoc(function) or "", parent=cls.members[name], parser="google"
            )


def _as_method(attribute: griffe.Attribute, function: Any) -> griffe.Function:
    original = inspect.unwrap(function)
    source = attribute.modules_collection[f"{original.__module__}.{original.__qualname__}"]
    result = function.__annotations__["return"]
    returns = source.returns if result == original.__annotations__["return"] else _as_written(result)
    return griffe.Function(
        attribute.name,
        parameters=griffe.Parameters(*source.parameters),
        returns=returns,
        lineno=attribute.lineno,
        endlineno=attribute.endlineno,
    )


def _as_written(annotation: object) -> str:
    """Return a type as the source writes it: without modules, except for `pb`."""
    return re.sub(r"[\w.]+\.", lambda module: "pb." if module[0].endswith("_pb2.") else "", str(annotation))
