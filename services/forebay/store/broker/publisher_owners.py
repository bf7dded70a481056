"""Ensures that only one client at a time publishes under each publisher name.

Messages are deduplicated by publisher name, so those of a second client would be dropped as duplicates.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count

from forebay.common.errors import AbortedError, FailedPreconditionError, ServiceError
from forebay.store.broker.records import PUBLISHER
from forebay.store.broker.table import Table

MAX_RECORDS = 1024
"""Maximum number of publisher names for which the Store remembers the last owner.

Beyond this limit, the least recently used name of the user with the most names is forgotten.
"""
RETRY_SECONDS = 0.2

_ORDER = count()


@dataclass(eq=False, slots=True)
class NameHolder:
    """A gRPC stream that holds a publisher name, and so may publish under it."""

    end: Callable[[ServiceError], None]
    """Callback that stops the stream from publishing at once, with an error."""
    name: str = ""
    owner: str = ""
    first: int = 0
    """Sequence number of the stream's first message.

    If the stream sends no owner ID, this helps to tell a reconnecting publisher from another one with the same name.
    """
    digest: int = 0
    """Hash of the stream's first message.

    If the stream sends no owner ID, this helps to tell a reconnecting publisher from another one with the same name.
    """
    order: int = field(default_factory=_ORDER.__next__)
    """Serial number of the stream, which is higher for one that was opened later."""

    def continues(self, other: NameHolder) -> bool:
        """Return whether this stream may come from the same publisher as the earlier stream `other`.

        Both must have the same owner ID. This stream must also begin with a higher sequence number, or with the same
        number and message.
        """
        if self.owner != other.owner or self.order < other.order:
            return False
        return self.first > other.first or (self.first, self.digest) == (other.first, other.digest)


class PublisherOwners:
    """Ensures that only one gRPC stream at a time publishes under each publisher name.

    It also stores durably which client (owner) used each name last, because an earlier client may still reconnect.
    """

    def __init__(self, table: Table) -> None:
        self._table = table
        self._holders: dict[str, NameHolder] = {}
        self._names: dict[str, dict[str, None]] = {}
        """For each user, the publisher names whose last client is recorded on disk, least recently used first."""

    def load(self) -> None:
        """Load the publisher names that have a stored owner."""
        self._names = {}
        for name in PUBLISHER.keys(self._table):
            self._names.setdefault(_user_of(name), {})[name] = None

    async def hold(self, stream: NameHolder, *, acquire: bool) -> None:
        """Give a stream the sole use of its publisher name until `release`.

        An earlier stream of the same publisher is ended. Raises `FailedPreconditionError` if another publisher's stream
        holds the name. Raises `AbortedError` if the stream has an owner ID and another owner has used the name last,
        unless `acquire` is set.
        """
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
        """Raise `FailedPreconditionError` if a stream holds this publisher name. Sequence numbers would collide."""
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
    """Return the user prefix of a publisher name, which is the part before the first "/", or "" if it has none.

    `Session.publisher_name` adds this prefix.
    """
    user, separator, _ = name.partition("/")
    return user if separator else ""


def _in_use(name: str) -> FailedPreconditionError:
    problem = f"the publisher name '{name}' is in use: give each replica its own name, or none"
    return FailedPreconditionError(problem, reason="PUBLISHER_IN_USE", retry_after=RETRY_SECONDS)


def _replaced(name: str) -> AbortedError:
    problem = f"another publisher has taken over the name '{name}': give each replica its own name, or none"
    return AbortedError(problem, reason="PUBLISHER_REPLACED")
