"""The names of a router's overflow queues and broadcast backlogs in Redis."""

import re

from forebay.router.backlog import ThreadId

_BACKLOG = re.compile(r"@held/([0-9a-f]{1,16})/(.+)")
"""The pattern of the Redis names under which a slow endpoint's broadcasts are stored.

These names begin with `@`. They cannot be confused with the names of overflow queues, which begin with a router's name,
because a router's name cannot contain `@`.
"""


def backlog_owner(thread: ThreadId) -> str:
    """Return the name under which a slow thread's broadcasts are stored in Redis."""
    return f"@held/{thread.incarnation:x}/{thread.name}"


def backlog_thread(owner: str) -> ThreadId | None:
    """Return the thread whose broadcasts are stored under this name, or None for an overflow queue."""
    found = _BACKLOG.fullmatch(owner)
    return ThreadId(found[2], int(found[1], 16)) if found else None


def describe_owner(owner: str) -> str:
    """Return a label for one of the router's queues in Redis, such as `thread NAME` or `connection NAME`.

    `owner` is the queue's internal name. For a connection's overflow queue, it has the form
    ROUTER/INCARNATION/NUMBER/OUTLET.
    """
    thread = backlog_thread(owner)
    return f"thread {thread.name}" if thread else f"connection {owner.split('/', 3)[-1]}"
