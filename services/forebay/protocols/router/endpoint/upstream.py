"""Breaks message loops between the endpoints of a process while that process shuts down.

Each message carries its "upstream": the set of endpoints whose handlers led to it being sent. An endpoint refuses a
message if it is itself in that set. A pipeline such as A to B to C can therefore finish its work, while a loop such as
A to B to A, which might never finish, is stopped.
"""

from contextvars import ContextVar

type Upstream = frozenset[object]
NO_UPSTREAM: Upstream = frozenset()
REMINDER = object()
"""A marker that lets an endpoint send itself one message during shutdown, such as from a flush timer.

Normally an endpoint refuses any message that it has caused itself. One with manual acknowledgement accepts a message
from its own timer or task, and this marker is added to that message's set of causes. A message whose causes already
include the marker gets no such exception, so the endpoint cannot loop.
"""

CURRENT_UPSTREAM: ContextVar[Upstream] = ContextVar("forebay_router_upstream", default=NO_UPSTREAM)
"""During shutdown, the endpoints of this process whose handlers led to the message being handled.

An endpoint in this set refuses what the current handler sends, which breaks message loops. Tasks and callbacks that the
handler starts inherit the value.
"""
