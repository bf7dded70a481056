"""Counts open connections and channels against the limits of their virtual hosts and users."""

from collections import Counter

from forebay.runtime.errors import ResourceExhaustedError
from forebay.store.access.user import User
from forebay.store.budgets.quotas import Quota


class ConnectionUsage:
    """Methods that add raise `ResourceExhaustedError` at a limit, and then change nothing."""

    def __init__(self, memory: Quota, descriptors: Quota) -> None:
        self.connections: Counter[str] = Counter()
        """By login name, like `channels`."""
        self.channels: Counter[str] = Counter()
        self._memory = memory
        self._descriptors = descriptors
        self._charged: dict[object, tuple[str, str, int]] = {}

    def add(self, connection: object, host: str, user: User, size: int) -> None:
        """Count a connection that takes `size` bytes of memory."""
        _check(user, "connections", self.connections[user.name] + 1, user.login.limits.max_connections)
        if problem := self._memory.refusal(host, 1, size) or self._descriptors.refusal(host, 1, 1):
            raise ResourceExhaustedError(problem, reason="TOO_MANY_CONNECTIONS")
        self._charged[connection] = host, user.name, size
        self._charge(host, user.name, size, 1)

    def has_room(self, host: str, user: User, size: int) -> bool:
        """Return whether `add` would succeed."""
        limit = user.login.limits.max_connections
        if limit is not None and self.connections[user.name] >= limit:
            return False
        return not (self._memory.problem(host, 1, size) or self._descriptors.problem(host, 1, 1))

    def has_reserve(self, host: str) -> bool:
        """Return whether a virtual host is within its reserve, which holds even if streams have shrunk the budget."""
        return self._memory.reserves().unused(host) > 0

    def remove(self, connection: object) -> None:
        """Undo `add`, if it was called."""
        if charged := self._charged.pop(connection, None):
            self._charge(*charged, -1)

    def add_channels(self, user: User, change: int) -> None:
        """Count opened channels, or closed ones with a negative number."""
        if change > 0:
            _check(user, "channels", self.channels[user.name] + change, user.login.limits.max_channels)
        self.channels[user.name] += change

    def _charge(self, host: str, user: str, size: int, change: int) -> None:
        self.connections[user] += change
        self._memory.add(host, change, change * size)
        self._descriptors.add(host, change, change)


def _check(user: User, subject: str, wanted: int, limit: int | None) -> None:
    if limit is not None and wanted > limit:
        remedy = f"close some, or raise spec.limits.max{subject.capitalize()} of the StoreUser"
        problem = f"user {user.name!r} has reached its limit of {limit} {subject}: {remedy}"
        raise ResourceExhaustedError(problem, reason=f"TOO_MANY_{subject.upper()}")
