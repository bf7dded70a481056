"""Counts open connections and channels against the limits of their virtual hosts and users."""

from collections import Counter

from forebay.common.errors import ResourceExhaustedError
from forebay.common.plurals import Count
from forebay.store.access.user import User
from forebay.store.budgets.memory_budget import MemoryQuota, Owner
from forebay.store.budgets.quotas import Quota


class ConnectionUsage:
    """Counts open connections and channels against the limits of their virtual hosts and users.

    If an addition would exceed a limit, the method raises `ResourceExhaustedError` and leaves the usage unchanged.
    """

    def __init__(self, memory: MemoryQuota, descriptors: Quota) -> None:
        self.connections: Counter[str] = Counter()
        """The number of open connections, by user name."""
        self.channels: Counter[str] = Counter()
        self._memory = memory
        self._descriptors = descriptors
        self._charged: dict[object, tuple[Owner, int]] = {}

    def add(self, connection: object, owner: Owner, user: User | None, size: int) -> None:
        """Count a connection that takes `size` bytes of memory.

        A connection without a user is charged only for memory.
        """
        if user:
            _check(user, "connections", self.connections[user.name] + 1, user.login.limits.max_connections)
        problem = self._memory.check(owner, 1, size) or (user and self._descriptors.refusal(owner.host, 1, 1))
        if problem:
            raise ResourceExhaustedError(problem, reason="TOO_MANY_CONNECTIONS")
        self._charged[connection] = self._charge(owner, size, 1), size

    def has_room(self, owner: Owner, user: User, size: int) -> bool:
        """Return whether `add` would succeed."""
        limit = user.login.limits.max_connections
        if limit is not None and self.connections[user.name] >= limit:
            return False
        return not (self._memory.login_problem(owner, 1, size) or self._descriptors.problem(owner.host, 1, 1))

    def remove(self, connection: object) -> None:
        """Stop counting a connection, if it was counted."""
        if charged := self._charged.pop(connection, None):
            self._charge(*charged, -1)

    def resize(self, connection: object, size: int) -> None:
        """Set a connection's charge in the memory budget to `size` bytes, unless it is no longer counted.

        Raises `ResourceExhaustedError` if there is no room.
        """
        if connection not in self._charged:
            return
        owner, before = self._charged[connection]
        if size == before:
            return
        if problem := self._memory.check(owner, 0, size - before):
            raise ResourceExhaustedError(
                f"no room for another channel or consumer: {problem}", reason="TOO_MANY_CHANNELS"
            )
        self._charged[connection] = self._memory.charge(owner, 0, size - before), size

    def add_channels(self, connection: object, user: User, change: int, size: int) -> None:
        """Add `change` to a user's number of open AMQP channels; it is negative if channels were closed.

        `size` is the memory in bytes that the connection now takes.
        """
        if change > 0:
            _check(user, "channels", self.channels[user.name] + change, user.login.limits.max_channels)
        self.resize(connection, size)
        self.channels[user.name] += change

    def _charge(self, owner: Owner, size: int, change: int) -> Owner:
        if owner.user:
            self.connections[owner.user] += change
            self._descriptors.add(owner.host, change, change)
        return self._memory.charge(owner, change, change * size)


def _check(user: User, subject: str, wanted: int, limit: int | None) -> None:
    if limit is not None and wanted > limit:
        remedy = f"close some, or raise spec.limits.max{subject.capitalize()} of the StoreUser"
        allowed = Count(limit, subject.removesuffix("s"))
        problem = f"user {user.name!r} has reached its limit of {allowed}: {remedy}"
        raise ResourceExhaustedError(problem, reason=f"TOO_MANY_{subject.upper()}")
