"""Tracks which clients the pods of each service may currently admit, which can lag behind the specs."""

from collections import defaultdict
from collections.abc import Callable, Collection

from forebay_operator.queue import Key


class AdmittedClients:
    """Tracks which client certificates the pods of each service may currently accept.

    A client is added before a configuration that allows it is sent to the pods. It is removed only after all pods have
    applied a configuration without it.
    """

    def __init__(self, put: Callable[[Key], None]) -> None:
        self._put = put
        self._clients: dict[Key, frozenset[str]] = {}
        self._waiting: defaultdict[Key, set[Key]] = defaultdict(set)

    def of(self, key: Key) -> frozenset[str]:
        """Return the names of the clients whose certificates the pods of the service `key` may currently accept."""
        return self._clients.get(key, frozenset())

    def may_admit(self, key: Key, client: str) -> bool:
        """Return whether the pods of the service `key` may currently accept a client's certificate.

        If the service has not been reconciled yet, the answer is True.
        """
        return key not in self._clients or client in self._clients[key]

    def queue_after_change(self, key: Key, waiting: Key) -> None:
        """Reconcile the service `waiting` again as soon as the service `key` accepts a different set of clients."""
        self._waiting[key].add(waiting)

    def add(self, key: Key, clients: Collection[str]) -> None:
        """Add to the clients whose certificates a service's pods may accept.

        Call this before sending the pods a configuration that allows those clients.
        """
        self.confirm(key, self.of(key).union(clients))

    def confirm(self, key: Key, clients: frozenset[str]) -> None:
        """Record that all pods of a service have applied a configuration that accepts exactly these clients."""
        if clients != self._clients.get(key):
            self._clients[key] = clients
            self._wake(key)

    def forget(self, key: Key) -> None:
        """Discard the record of the clients that a deleted service accepted."""
        self._clients.pop(key, None)
        self._wake(key)

    def _wake(self, key: Key) -> None:
        for waiting in self._waiting.pop(key, ()):
            self._put(waiting)
