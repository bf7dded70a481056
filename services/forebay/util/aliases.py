"""Keeps the former names of arguments, attributes and dataclass fields working."""

from collections.abc import Callable
from dataclasses import is_dataclass
from functools import wraps
from inspect import iscoroutinefunction
from operator import attrgetter
from typing import Any, TypeVar

T = TypeVar("T", bound=Callable[..., Any])


def renamed(**names: str) -> Callable[[T], T]:
    """Return a decorator that lets a function or dataclass accept the old names of renamed keyword arguments.

    For example, `@renamed(old="new")` treats the argument `old` as `new`. A dataclass also gets an attribute for each
    old name. To make type checkers accept the old names, declare them as keyword-only fields under `if TYPE_CHECKING`.
    """

    def decorate(target: Any) -> Any:
        if not is_dataclass(target):
            return _accepting(target, names, overrides=False)
        # `dataclasses.replace` passes every current field, besides the former name that its caller gave.
        target.__init__ = _accepting(target.__init__, names, overrides=True)  # type: ignore[method-assign, misc]
        for former, current in names.items():
            setattr(target, former, former_attribute(current))
        return target

    return decorate


def former_attribute(current: str) -> Any:
    """Return a property that serves as the old name of the renamed attribute `current`, and can read and set it."""

    def assign(instance: object, value: object) -> None:
        setattr(instance, current, value)

    return property(attrgetter(current), assign, doc=f"Former name of `{current}`.")


def _accepting(function: Callable[..., Any], names: dict[str, str], *, overrides: bool) -> Callable[..., Any]:
    @wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        for former in names.keys() & keywords.keys():
            if names[former] in keywords and not overrides:
                raise TypeError(f"{former} is the former name of {names[former]}: give only {names[former]}")
            keywords[names[former]] = keywords.pop(former)
        return function(*arguments, **keywords)

    @wraps(function)
    async def call_async(*arguments: Any, **keywords: Any) -> Any:
        return await call(*arguments, **keywords)

    wrapper = call_async if iscoroutinefunction(function) else call
    vars(wrapper)["former_names"] = names
    return wrapper
