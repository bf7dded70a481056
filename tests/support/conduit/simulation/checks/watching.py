"""Runs a check before and after each call of a function of the product."""

from inspect import iscoroutinefunction
from unittest.mock import patch


def watches(owner, name):
    """Mark a generator method of `Checks` as the observer of a method or a module's function.

    The observer gets the arguments of each call. Its one `yield` makes the call, and gives the result. If the call
    raises an exception, the observer does not continue.
    """

    def mark(observer):
        target = owner, name, iscoroutinefunction(getattr(owner, name))
        observer.targets = [*getattr(observer, "targets", ()), target]
        return observer

    return mark


class Checks:
    """The base class of a group of observers."""

    def __init__(self, facts):
        self.facts = facts
        self.report = facts.report

    def patches(self):
        for method_name, method in vars(type(self)).items():
            for owner, name, is_async in getattr(method, "targets", ()):
                wrap = _wrap_async if is_async else _wrap
                yield patch.object(owner, name, wrap(getattr(owner, name), getattr(self, method_name)))


def _wrap(function, observe):
    def watched(*arguments, **options):
        observer = observe(*arguments, **options)
        next(observer)
        result = function(*arguments, **options)
        _finish(observer, result)
        return result

    return watched


def _wrap_async(function, observe):
    async def watched(*arguments, **options):
        observer = observe(*arguments, **options)
        next(observer)
        result = await function(*arguments, **options)
        _finish(observer, result)
        return result

    return watched


def _finish(observer, result):
    try:
        observer.send(result)
    except StopIteration:
        return
    raise AssertionError("an observer must yield once")
