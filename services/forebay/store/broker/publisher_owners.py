"""Gives each publisher name one owner at a time. The messages of a second would be dropped as duplicates."""

from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count

from forebay.runtime.errors import AbortedError, FailedPreconditionError, ServiceError
from forebay.store.broker.records import PUBLISHER
from forebay.store.broker.table import Table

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
        self._names: dict[str, dict[str, None]] = {}
        """The recorded names by user, least recently used first."""

    def load(self) -> None:
        """Find the records in the table."""
        self._names = {}
        for name in PUBLISHER.keys(self._table):
            self._names.setdefault(_user_of(name), {})[name] = None

    async def hold(self, stream: NameHolder, *, acquire: bool) -> None:
        """Reserve a name until `release`. Raises `FailedPreconditionError` or `AbortedError` if it is another's."""
        last_owner = PUBLISHER.get(self._table, stream.name)
        if stream.owner and not acquire and last_owner not in (None, stream.owner):
            raise _replaced(stream.name)
        if holder := self._holders.get(stream.name):
            if not stream.continues(holder):
                raise _in_use(stream.name)
            holder.end(_replaced(stream.name))
        self._holders[stream.name] = stream
        if stream.owner or last_owner is not None:
            self._record(stream.name, stream.owner)
            await self._table.flush()

    def check_unused(self, name: str) -> None:
        """Raise `FailedPreconditionError` if a stream holds a name, since another's numbers would collide with its."""
        if name in self._holders:
            raise _in_use(name)

    def release(self, stream: NameHolder) -> None:
        """Free the name of a stream that has ended, if it still holds one."""
        if self._holders.get(stream.name) is stream:
            del self._holders[stream.name]

    def _record(self, name: str, owner: str) -> None:
        PUBLISHER.put(self._table, name, owner)
        own = self._names.setdefault(_user_of(name), {})
        own.pop(name, None)
        own[name] = None
        if sum(map(len, self._names.values())) > MAX_RECORDS:
            most = max(self._names.values(), key=len)
            oldest = next(iter(most))
            del most[oldest]
            PUBLISHER.delete(self._table, oldest)
            if not most:
                del self._names[_user_of(oldest)]


def _user_of(name: str) -> str:
    """Return the prefix that `Session.publisher_name` gives to the names of a user; empty if there is none."""
    user, separator, _ = name.partition("/")
    return user if separator else ""


def _in_use(name: str) -> FailedPreconditionError:
    problem = f"the publisher name '{name}' is in use: give each replica its own name, or none"
    return FailedPreconditionError(problem, reason="PUBLISHER_IN_USE", retry_after=RETRY_SECONDS)


def _replaced(name: str) -> AbortedError:
    problem = f"another publisher has taken over the name '{name}': give each replica its own name, or none"
    return AbortedError(problem, reason="PUBLISHER_REPLACED")
