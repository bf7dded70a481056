"""Knows which clients the pods of each service may admit. That can lag behind the specs."""

from collections import defaultdict
from collections.abc import Callable, Collection

from forebay_operator.queue import Key


class AdmittedClients:
    """A client counts from before a configuration has it until all pods have confirmed one without it."""

    def __init__(self, put: Callable[[Key], None]) -> None:
        self._put = put
        self._clients: dict[Key, frozenset[str]] = {}
        self._waiting: defaultdict[Key, set[Key]] = defaultdict(set)

    def of(self, key: Key) -> frozenset[str]:
        """Return the clients that a service is known to admit."""
        return self._clients.get(key, frozenset())

    def may_admit(self, key: Key, client: str) -> bool:
        """Return whether a service may admit a client, as one does that has not been reconciled yet."""
        return key not in self._clients or client in self._clients[key]

    def queue_after_change(self, key: Key, waiting: Key) -> None:
        """Queue `waiting` once more is known about the service `key`."""
        self._waiting[key].add(waiting)

    def add(self, key: Key, clients: Collection[str]) -> None:
        """Record the clients of a configuration that some pods may have."""
        self.confirm(key, self.of(key).union(clients))

    def confirm(self, key: Key, clients: frozenset[str]) -> None:
        """Record the clients of the configuration that all pods have."""
        if clients != self._clients.get(key):
            self._clients[key] = clients
            self._wake(key)

    def forget(self, key: Key) -> None:
        """Drop a deleted service."""
        self._clients.pop(key, None)
        self._wake(key)

    def _wake(self, key: Key) -> None:
        for waiting in self._waiting.pop(key, ()):
            self._put(waiting)
