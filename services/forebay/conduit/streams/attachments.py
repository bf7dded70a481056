"""Tracks the gRPC clients that have a session with the node, and enforces quotas on their declarations."""

import secrets
from collections import Counter, deque
from collections.abc import Callable, Iterator
from enum import Enum
from itertools import count
from typing import Protocol

from forebay.common.errors import NotFoundError, ResourceExhaustedError
from forebay.protocols.conduit.declarations.events import DeclarationEvent

TOKEN_BYTES = 16
MAX_CLIENTS = 10_000
MAX_EVENTS = 1000
"""Maximum unread events per client. Beyond it the oldest are dropped and counted."""


class Quota(Enum):
    """A kind of object that clients declare on a node. Each kind has its own limit on how many may exist."""

    RESOURCES = "resources"
    PUBLISHERS = "publishers"
    SUBSCRIBERS = "subscribers"


class Declared(Protocol):
    """The interface of anything that a client declares on the node, such as a publisher or subscriber."""

    quota: Quota

    def forget(self) -> None:
        """Withdraw the declaration."""


class Attachment:
    """The session of one gRPC client with the node.

    It holds the client's secret token, its declarations such as publishers and subscribers, and its unread events.
    """

    def __init__(self, program: str, names: tuple[str, ...]) -> None:
        """`program` is a display name; `names` are the names in the client's certificate."""
        self.token = secrets.token_bytes(TOKEN_BYTES)
        """Secret that authorizes calls on behalf of this client."""
        self.program = program
        self.names = names
        self.declared: dict[int, Declared] = {}
        """Declarations by number."""
        self.wake: Callable[[], None] = _noop
        """Called when an event is queued."""
        self.missed = 0
        self._events: deque[DeclarationEvent] = deque()

    def emit(self, event: DeclarationEvent) -> None:
        """Queue an event that tells the client about a refused or conflicting declaration."""
        self._events.append(event)
        if len(self._events) > MAX_EVENTS:
            self._events.popleft()
            self.missed += 1
        self.wake()

    def take(self) -> tuple[list[DeclarationEvent], int]:
        """Remove and return the client's queued events, with the number of events dropped on overflow."""
        events, missed = list(self._events), self.missed
        self._events.clear()
        self.missed = 0
        return events, missed


class Attachments:
    """The registry of the gRPC clients that have a session with this node, and of their declarations.

    Each declaration, such as a publisher or subscriber, gets a numeric ID that is unique across all clients.
    """

    def __init__(self) -> None:
        self._clients: dict[bytes, Attachment] = {}
        self._numbers = count(1)
        self._counts: Counter[Quota] = Counter()

    def __len__(self) -> int:
        return len(self._clients)

    def __iter__(self) -> Iterator[Attachment]:
        return iter(self._clients.values())

    def usage(self, quota: Quota) -> int:
        """Return the number of declarations that count against a quota."""
        return self._counts[quota]

    def attach(self, program: str, names: tuple[str, ...]) -> Attachment:
        """Create a session for a new gRPC client. Raises `ResourceExhaustedError` if there are too many clients."""
        if len(self._clients) >= MAX_CLIENTS:
            raise ResourceExhaustedError(
                f"the limit of {MAX_CLIENTS} attached clients is reached: detach some", reason="TOO_MANY_CLIENTS"
            )
        client = Attachment(program, names)
        self._clients[client.token] = client
        return client

    def detach(self, client: Attachment) -> None:
        """Detach a client and withdraw all of its declarations."""
        del self._clients[client.token]
        for number in reversed(list(client.declared)):
            self._forget(client, number)

    def find(self, token: bytes, names: tuple[str, ...]) -> Attachment:
        """Return the client session with this token, if it was opened with the certificate names `names`.

        Raises `NotFoundError` otherwise.
        """
        client = self._clients.get(token)
        if client is None or client.names != names:
            raise NotFoundError("the client is not attached: call Attach and declare again", reason="NOT_ATTACHED")
        return client

    def declare(self, client: Attachment, quota: Quota, limit: int, make: Callable[[], Declared]) -> int:
        """Add the declaration that `make` creates and return its number.

        Raises `ResourceExhaustedError` if the quota is used up, and whatever `make` raises.
        """
        if self._counts[quota] >= limit:
            raise ResourceExhaustedError(
                f"clients have {self._counts[quota]} {quota.value} and limits.{quota.value} is {limit}: "
                "undeclare some or raise the limit",
                reason=f"TOO_MANY_{quota.name}",
                facts={"limit": str(limit)},
            )
        declared = make()
        number = next(self._numbers)
        client.declared[number] = declared
        self._counts[quota] += 1
        return number

    def undeclare(self, client: Attachment, number: int) -> None:
        """Withdraw a declaration. Raises `NotFoundError`."""
        if number not in client.declared:
            raise missing(number, "declaration")
        self._forget(client, number)

    def get[D: Declared](self, client: Attachment, number: int, kind: type[D]) -> D:
        """Return a client's declaration of the given type. Raises `NotFoundError`."""
        found = client.declared.get(number)
        if not isinstance(found, kind):
            raise missing(number, kind.__name__.lower())
        return found

    def _forget(self, client: Attachment, number: int) -> None:
        declared = client.declared.pop(number)
        self._counts[declared.quota] -= 1
        declared.forget()


def missing(number: int, kind_name: str) -> NotFoundError:
    """Build the error for an unknown declaration."""
    return NotFoundError(f"the client has no {kind_name} {number}: declare it first", reason="NOT_DECLARED")


def _noop() -> None:
    """Do nothing; the default `wake` callback."""
