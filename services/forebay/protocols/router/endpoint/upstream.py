"""The upstream of a message: the threads of a finishing process whose work has led to it.

A thread refuses a message in whose upstream it is. So a pipeline finishes, although a cycle never would.
"""

from contextvars import ContextVar
from typing import TypeAlias

Upstream: TypeAlias = frozenset[object]
NO_UPSTREAM: Upstream = frozenset()
REMINDER = object()
"""In the upstream once a thread has accepted a message to itself from a timer or a task. It takes no second."""

CURRENT_UPSTREAM: ContextVar[Upstream] = ContextVar("forebay_router_upstream", default=NO_UPSTREAM)
"""The upstream of what a finishing handler sends. The tasks and callbacks that it starts inherit the value."""
