"""Remembers why clients were refused or disconnected."""

import time
from collections import OrderedDict

from forebay.pb.store.v1 import store_pb2 as pb

MAX_EVENTS = 1000
MAX_MESSAGE_LENGTH = 600


class ClientEvents:
    """The most recent events. Repeats are merged, so that a client in a loop does not displace the others."""

    def __init__(self) -> None:
        self._events: OrderedDict[tuple[str, ...], pb.ClientEvent] = OrderedDict()

    def add(self, host: str, event: pb.ClientEvent) -> None:
        """Record an event of a client on a host."""
        # A failed login has no user, so only its message tells the clients of one host or proxy apart.
        identity = event.message if event.reason == "LOGIN_FAILED" else event.user
        key = (host, identity, event.client_id, event.reason)
        earlier = self._events.pop(key, None)
        event.count = earlier.count + 1 if earlier else 1
        event.time.FromNanoseconds(time.time_ns())
        self._events[key] = event
        if len(self._events) > MAX_EVENTS:
            self._events.popitem(last=False)

    def newest_first(self) -> list[pb.ClientEvent]:
        """Return the events."""
        return list(reversed(self._events.values()))
