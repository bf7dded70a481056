"""Lists the patterns, each with what it must get done."""

import inspect
from collections.abc import Callable
from typing import NamedTuple

KEYED = {"orderingKey": "header:key"}


class Site(NamedTuple):
    """The services that all patterns share, and a name for the pattern's own queue and threads."""

    store: str
    amqp_url: str
    router: str
    name: str


class Pattern(NamedTuple):
    run: Callable
    expected: object
    since: str
    """The first release in which it works."""
    broken_in: str
    queue: dict | None
    """The spec of its StoreQueue, if it needs one."""


PATTERNS: dict[str, Pattern] = {}


def pattern(expected, *, since="0.4.0", broken_in="", queue=None):
    """Register a plain or async function that takes a `Site`, and returns what it got done as a JSON value."""

    def register(run):
        PATTERNS[run.__name__] = Pattern(run, expected, since, broken_in, queue)
        return run

    return register


def patterns_of(version: str) -> dict[str, Pattern]:
    def numbers(text):
        return [int(each) for each in text.split(".")]

    return {name: each for name, each in PATTERNS.items() if numbers(each.since) <= numbers(version)}


def upgraded(function: Callable, **options) -> dict:
    """Return the options that an upgrade page tells a program to add, if this release has them."""
    return options if options.keys() <= inspect.signature(function).parameters.keys() else {}
