"""Gives each publisher name one owner at a time. The messages of a second would be dropped as duplicates."""

from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count

from forebay.runtime.errors import AbortedError, FailedPreconditionError, ServiceError
from forebay.store.broker.table import Table

PREFIX = "publisher/"
"""A key continues with the publisher's name. Its value is the last owner, or empty for a stream without one."""
MAX_RECORDS = 1024
"""Names whose last owner is stored. Beyond it, the user with the most loses its oldest."""
RETRY_SECONDS = 0.2

_ORDER = count()


@dataclass(eq=False, slots=True)
class NameHolder:
    """A stream that may publish under a name."""

    end: Callable[[ServiceError], None]
    """Stops the stream at once from publishing."""
    name: str = ""
    owner: str = ""
    first: int = 0
    """Without an owner: the number of its first message."""
    digest: int = 0
    """Without an owner: a hash of that message."""
    order: int = field(default_factory=_ORDER.__next__)
    """A stream that was opened later has a higher one."""

    def continues(self, other: "NameHolder") -> bool:
        """Return whether this stream can be a reconnect of the publisher of another."""
        if self.owner != other.owner or self.order < other.order:
            return False
        return self.first > other.first or (self.first, self.digest) == (other.first, other.digest)


class PublisherOwners:
    """The open stream of each name, and its last owner. That is stored, because an earlier one may still reconnect."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._holders: dict[str, NameHolder] = {}
        self._keys: dict[str, dict[str, None]] = {}
        """The keys of the records by user, least recently used first."""

    def load(self) -> None:
        """Find the records in the table."""
        self._keys = {}
        for key in self._table.values:
            if key.startswith(PREFIX):
                self._keys.setdefault(_user_of(key), {})[key] = None

    async def hold(self, stream: NameHolder, *, acquire: bool) -> None:
        """Reserve a name until `release`. Raises `FailedPreconditionError` or `AbortedError` if it is another's."""
        key = PREFIX + stream.name
        owner = stream.owner.encode()
        if owner and not acquire and self._table.values.get(key, owner) != owner:
            raise _replaced(stream.name)
        if holder := self._holders.get(stream.name):
            if not stream.continues(holder):
                raise _in_use(stream.name)
            holder.end(_replaced(stream.name))
        self._holders[stream.name] = stream
        if owner or key in self._table.values:
            self._record(key, owner)
            await self._table.flush()

    def check_unused(self, name: str) -> None:
        """Raise `FailedPreconditionError` if a stream holds a name, since another's numbers would collide with its."""
        if name in self._holders:
            raise _in_use(name)

    def release(self, stream: NameHolder) -> None:
        """Free the name of a stream that has ended, if it still holds one."""
        if self._holders.get(stream.name) is stream:
            del self._holders[stream.name]

    def _record(self, key: str, owner: bytes) -> None:
        self._table.put(key, owner)
        own = self._keys.setdefault(_user_of(key), {})
        own.pop(key, None)
        own[key] = None
        if sum(map(len, self._keys.values())) > MAX_RECORDS:
            most = max(self._keys.values(), key=len)
            oldest = next(iter(most))
            del most[oldest]
            self._table.delete(oldest)
            if not most:
                del self._keys[_user_of(oldest)]


def _user_of(key: str) -> str:
    """Return the prefix that `Session.publisher_name` gives to the names of a user; empty if there is none."""
    user, separator, _ = key.removeprefix(PREFIX).partition("/")
    return user if separator else ""


def _in_use(name: str) -> FailedPreconditionError:
    problem = f"the publisher name '{name}' is in use: give each replica its own name, or none"
    return FailedPreconditionError(problem, reason="PUBLISHER_IN_USE", retry_after=RETRY_SECONDS)


def _replaced(name: str) -> AbortedError:
    problem = f"another publisher has taken over the name '{name}': give each replica its own name, or none"
    return AbortedError(problem, reason="PUBLISHER_REPLACED")
