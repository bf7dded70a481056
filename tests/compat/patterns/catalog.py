"""Lists the patterns, each with what it must get done."""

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
    queue: dict | None
    """The spec of its StoreQueue, if it needs one."""


PATTERNS: dict[str, Pattern] = {}


def pattern(expected, *, queue=None):
    """Register a plain or async function that takes a `Site`, and returns what it got done as a JSON value."""

    def register(run):
        PATTERNS[run.__name__] = Pattern(run, expected, queue)
        return run

    return register
