"""Sets the docstrings and signatures that `help()` shows for the methods of the blocking clients.

Each method gets its parameters from the asyncio method that it wraps, but has its own text and return type.
"""

import inspect
import re
from collections.abc import Callable
from functools import update_wrapper
from typing import Any

_SECTION = re.compile(r"^(Args|Returns|Yields|Raises):(?:\n .*)+", re.MULTILINE)


def describe[F: Callable[..., Any]](call: F, method: Callable[..., Any], doc: str, result: object = ...) -> F:
    """Make the wrapper `call` look like `method` in help and editors, and return it.

    It gets the name and parameters of `method`, and the docstring `doc`. `result`, if given, replaces the return
    annotation.
    """
    update_wrapper(call, method)
    call.__doc__ = doc
    if result is not ...:
        call.__annotations__ = method.__annotations__ | {"return": result}
        vars(call)["__signature__"] = inspect.signature(method).replace(return_annotation=result)
    return documented_like(method)(call)


def documented_like[F: Callable[..., Any]](method: Callable[..., Any]) -> Callable[[F], F]:
    """Return a decorator that completes a docstring with the sections of `method` that it lacks, such as `Args`."""

    def complete(call: F) -> F:
        shared, own = (inspect.cleandoc(function.__doc__ or "") for function in (method, call))
        sections = {section[1]: section[0] for text in (shared, own) for section in _SECTION.finditer(text)}
        if call.__annotations__["return"] is None:
            sections.pop("Returns", None)
        call.__doc__ = "\n\n".join([_SECTION.sub("", own).strip(), *sections.values()])
        return call

    return complete
