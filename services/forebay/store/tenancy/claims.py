"""Ends a user's exclusive right to consume a queue (a claim) when the user loses read access.

Otherwise nobody could consume from the queue.
"""

from forebay.runtime.monitoring.audit import record_action
from forebay.store.access.authenticator import Authenticator
from forebay.store.access.principal import Permission
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.live_queue import LiveQueue


class RevokedClaims:
    """Ends a user's exclusive right to consume a queue (a claim) once the user has lost read access to it.

    Each queue is also checked when it starts. This covers the queues that were crashed or closed when access was
    revoked.
    """

    def __init__(self, hub: QueueHub, authenticator: Authenticator) -> None:
        self._hub = hub
        self._authenticator = authenticator
        hub.listeners.started.append(self._check)

    def release(self) -> None:
        """In each running queue, end the exclusive right to consume if its holder has lost read access."""
        for process in self._hub.router.queues.values():
            if process.live:
                self._check(process.live)

    def _check(self, live: LiveQueue) -> None:
        name, queue = live.claim.user, live.core.spec.name
        if name and self._has_lost_access(name, queue):
            record_action("claim revoked", name, "", queue=queue, owner=live.claim.release())
            live.use()
            live.core.request_lazy_commit()

    def _has_lost_access(self, name: str, queue: str) -> bool:
        users = self._authenticator.users
        if user := users.by_name.get(name):
            return not user.may(Permission.READ, queue)
        # A mistake in a StoreUser, or a late Secret, must not hand an archive's messages to other consumers.
        return name not in users.configured
