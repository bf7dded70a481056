"""Remembers why clients were refused or disconnected."""

import time
from collections import OrderedDict

from forebay.pb.store.v1 import store_pb2 as pb

MAX_EVENTS = 1000
MAX_FAILED_LOGINS_PER_HOST = 100
"""Maximum number of failed-login events kept per client IP address, so that one client cannot displace the rest."""
MAX_MESSAGE_LENGTH = 600


class ClientEvents:
    """A log of recent client events, such as refused logins and disconnections.

    Repeats of an event are merged, so that one client in a retry loop does not push out the events of other clients.
    """

    def __init__(self) -> None:
        self._events: OrderedDict[tuple[str, ...], pb.ClientEvent] = OrderedDict()

    def add(self, host: str, event: pb.ClientEvent) -> None:
        """Record a client event from the network address `host`.

        It replaces an earlier event of the same client with the same reason, and continues that event's count.
        """
        # A failed login has no user, so only its message tells the clients of one host or proxy apart.
        identity = event.message if event.reason == "LOGIN_FAILED" else event.user
        key = (host, identity, event.client_id, event.reason)
        earlier = self._events.pop(key, None)
        event.count = earlier.count + 1 if earlier else 1
        event.time.FromNanoseconds(time.time_ns())
        self._events[key] = event
        if event.reason == "LOGIN_FAILED" and not earlier:
            self._limit_failed_logins(host)
        if len(self._events) > MAX_EVENTS:
            self._events.popitem(last=False)

    def _limit_failed_logins(self, host: str) -> None:
        keys = [key for key in self._events if key[0] == host and key[-1] == "LOGIN_FAILED"]
        if len(keys) > MAX_FAILED_LOGINS_PER_HOST:
            del self._events[keys[0]]

    def newest_first(self) -> list[pb.ClientEvent]:
        """Return the recorded client events, such as refused logins, newest first."""
        return list(reversed(self._events.values()))
