"""The calls that a server has in progress, and the limits on their number."""

import asyncio
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from forebay.runtime.errors import ResourceExhaustedError, ServiceError
from forebay.runtime.memory import PROCESS
from forebay.runtime.security.access import CONFIG, HEALTH, REFLECTION, Caller

if TYPE_CHECKING:
    from forebay.runtime.security.peer_certificates import PeerCertificate

ADMINISTRATIVE = (
    HEALTH,
    CONFIG,
    "forebay.backup.v1.BackupService",
    "forebay.lifecycle.v1.LifecycleService",
    "forebay.store.v1.MirrorService",
    "forebay.store.v1.StoreService/CloseConnections",
    "forebay.store.v1.StoreService/GetQueue",
    "forebay.store.v1.StoreService/ListClientEvents",
    "forebay.store.v1.StoreService/ListConnections",
    "forebay.store.v1.StoreService/Purge",
)
"""Services and methods whose calls have a limit of their own, as have those that the operator watches.

A tenant's calls of them do not count as administrative, so that it cannot use that limit up."""
MAX_ADMINISTRATIVE_CALLS = 1000
MIN_UNARY_CALLS = 200
"""Unary calls may use the memory that streams leave, and always this many."""
UNARY_SHARE, PRESSURE_SHARE = 0.75, 0.5
"""Fractions of a limit above which a tenant gets only an equal part: for unary calls, and near the memory limit."""
STREAM_CONNECTIONS = 0.8
"""Fraction of the connections that may carry clients' streams. The rest remain for other calls."""
MAX_REFUSED_CONNECTIONS = 50
"""Clients whose streams were refused may stay connected until there are this many, or connections are short."""
RETRY_SECONDS = 2.0


class CallKind(StrEnum):
    """Calls are counted separately by kind, so that no kind can lock out another."""

    STREAM = "streams"
    UNARY = "unary calls"
    ADMINISTRATIVE = "administrative calls"
    WATCH = "health and reflection streams"
    """Every client may open these, and some libraries do so for each connection."""


@dataclass(slots=True, eq=False)
class OpenCall:
    """One call in progress."""

    method: str
    caller: Caller
    peer: str
    """Address of the client's end of the connection."""
    certificate: "PeerCertificate | None" = None
    origin: str = ""
    """Address of the client itself, which differs from `peer` if another pod has forwarded the call."""
    metadata: Mapping[str, str | bytes] = field(default_factory=dict, repr=False)
    login: object = None
    """The user whose password it has sent, in the service's own terms."""
    tenant: str = ""
    """The group of callers that pays for it. All callers without one form a group too."""
    is_administrator: bool = False
    """Whether it may make administrative calls although it has a tenant."""
    has_connection_limit: bool = False
    """Whether the connections of its user are limited."""
    kind: CallKind | None = None
    """The limit against which it counts, while it does."""
    deadline: asyncio.Timeout | None = None
    """The scope that interrupts a stream's handler; None once that has ended."""
    error: ServiceError | None = None
    """The reason given to `end`."""
    sending: int = 0
    """Size of the serialized response that is being written; 0 if there is none."""
    sending_since: float = 0.0

    def end(self, error: ServiceError) -> None:
        """Interrupt a stream's handler, and end the call with an error."""
        if self.deadline and self.error is None:
            self.error = error
            self.deadline.reschedule(0)


class OpenCalls:
    """Admits and tracks calls. Stopping a gRPC server ends calls for the clients, but does not wait for the handlers.

    Args:
        limit: Maximum number of streams, and separately of unary calls.
        stream_limit: Returns a lower limit for streams, or None.
        connections: Number of connections that the server accepts.
        watched: Further administrative methods.
    """

    def __init__(
        self, limit: int, stream_limit: Callable[[], int | None], connections: int, watched: Collection[str] = ()
    ) -> None:
        self.streams: set[OpenCall] = set()
        """Calls with a response stream, administrative ones included."""
        self.too_many_refused = asyncio.Event()
        """Set when `take_refused_peers` should be called."""
        self._max_refused = min(MAX_REFUSED_CONNECTIONS, connections * (1 - STREAM_CONNECTIONS) / 4)
        self._limit = limit
        self._stream_limit = stream_limit
        self._stream_connections = int(connections * STREAM_CONNECTIONS)
        self._administrative = {*ADMINISTRATIVE, *watched}
        self._counts = dict.fromkeys(CallKind, 0)
        self._tenants = {kind: Counter[str]() for kind in CallKind}
        self._peers: Counter[str] = Counter()
        self._refused_peers: set[str] = set()
        self._tracked = 0
        self._idle = asyncio.Event()
        self._idle.set()

    @property
    def stream_limit(self) -> int:
        """The current maximum number of clients' streams."""
        lower = self._stream_limit()
        return self._limit if lower is None else min(self._limit, lower)

    @property
    def connections(self) -> int:
        """The number of connections that carry a call."""
        return len(self._peers)

    def track(self, call: OpenCall, *, streaming: bool) -> None:
        """Track a call until `untrack`, whether or not it is admitted."""
        self._tracked += 1
        self._idle.clear()
        if streaming:
            self.streams.add(call)

    def untrack(self, call: OpenCall) -> None:
        """Undo `track`."""
        self.streams.discard(call)
        self._tracked -= 1
        if not self._tracked:
            self._idle.set()

    def admit(self, call: OpenCall, kind: CallKind) -> None:
        """Count a call against a limit until `release`. Raises `ResourceExhaustedError` above it."""
        self._check(kind, call)
        self._count(kind, call, 1)
        call.kind = kind

    def release(self, call: OpenCall) -> None:
        """Stop counting a call, if it was admitted."""
        if call.kind:
            self._count(call.kind, call, -1)
            call.kind = None

    def note_failure(self, call: OpenCall, error: Exception) -> None:
        """Note the error of a handler, since the service may have a stream limit of its own."""
        if isinstance(error, ResourceExhaustedError) and error.reason == "TOO_MANY_STREAMS":
            self._note_refused(call.peer)

    def kind_of(self, call: OpenCall, *, streaming: bool) -> CallKind:
        """Return the limit against which a call counts."""
        service = call.method.partition("/")[0]
        if streaming and service in (HEALTH, REFLECTION):
            return CallKind.WATCH
        is_listed = call.method in self._administrative or service in self._administrative
        if is_listed and (call.is_administrator or not call.tenant):
            return CallKind.ADMINISTRATIVE
        return CallKind.STREAM if streaming else CallKind.UNARY

    def _count(self, kind: CallKind, call: OpenCall, change: int) -> None:
        self._counts[kind] += change
        for counts, key in (self._peers, call.peer), (self._tenants[kind], call.tenant):
            if count := counts.get(key, 0) + change:
                counts[key] = count
            else:
                counts.pop(key)

    def _check(self, kind: CallKind, call: OpenCall) -> None:
        if kind is CallKind.STREAM:
            try:
                self._check_stream(call)
            except ResourceExhaustedError:
                self._note_refused(call.peer)
                raise
        elif kind is CallKind.UNARY:
            self._check_unary(call)
        else:
            self._check_total(kind, MAX_ADMINISTRATIVE_CALLS if kind is CallKind.ADMINISTRATIVE else self.stream_limit)

    def _check_total(self, kind: CallKind, limit: int) -> None:
        if self._counts[kind] >= limit:
            raise _exhausted("TOO_MANY_CALLS", limit, f"{kind.value}: make fewer at a time")

    def _check_unary(self, call: OpenCall) -> None:
        limit = self._limit
        if self._counts[CallKind.UNARY] < min(limit, MIN_UNARY_CALLS) * PRESSURE_SHARE:
            return  # Nothing below can refuse it, and measuring the memory is not free.
        if (fitting := self._stream_limit()) is not None:
            limit = min(limit, max(MIN_UNARY_CALLS, fitting - self._counts[CallKind.STREAM]))
        self._check_total(CallKind.UNARY, limit)
        self._check_share(CallKind.UNARY, call.tenant, limit, UNARY_SHARE if call.tenant else 1.0)

    def _check_share(self, kind: CallKind, tenant: str, limit: int, share: float) -> None:
        """Above a fraction of the limit, refuse the tenants that have an equal part of that fraction, or more."""
        is_short = PROCESS.pressure()
        divided = int(limit * (PRESSURE_SHARE if is_short else share))
        tenants = self._tenants[kind]
        part = max(1, divided // (len(tenants) + (tenant not in tenants)))
        if self._counts[kind] < divided or tenants[tenant] < part:
            return
        subject = f"virtual host {tenant!r} has" if tenant else "callers without a user have"
        cause = "near its memory limit" if is_short else "busy"
        problem = f"the service is {cause}, and {subject} {tenants[tenant]} {kind.value}"
        raise ResourceExhaustedError(
            f"{problem}: use fewer at a time, or raise the service's memory limit",
            reason="TOO_MANY_STREAMS" if kind is CallKind.STREAM else "TOO_MANY_CALLS",
            retry_after=RETRY_SECONDS,
            facts={"limit": str(part)},
        )

    def _check_stream(self, call: OpenCall) -> None:
        if self._counts[CallKind.STREAM] >= (limit := self.stream_limit):
            remedy = "close some" if limit == self._limit else "close some, or raise the service's memory limit"
            raise _exhausted("TOO_MANY_STREAMS", limit, f"streams: {remedy}")
        self._check_share(CallKind.STREAM, call.tenant, limit, 1.0)
        if len(self._peers) >= self._stream_connections and call.peer not in self._peers:
            remedy = "share connections between streams, or raise the service's limit of open files"
            raise _exhausted("TOO_MANY_STREAMS", self._stream_connections, f"connections with streams: {remedy}")

    def _note_refused(self, peer: str) -> None:
        self._refused_peers.add(peer)
        if len(self._refused_peers) > self._max_refused:
            self.too_many_refused.set()

    def take_refused_peers(self) -> set[str]:
        """Return, once, the connections on which a stream was refused and that carry no call now."""
        self.too_many_refused.clear()
        peers, self._refused_peers = self._refused_peers, set()
        return peers - self._peers.keys()

    async def wait_idle(self) -> None:
        """Wait until no call is in progress."""
        await self._idle.wait()


def _exhausted(reason: str, limit: int, what: str) -> ResourceExhaustedError:
    return ResourceExhaustedError(
        f"the service is at its limit of {limit} {what}",
        reason=reason,
        retry_after=RETRY_SECONDS,
        facts={"limit": str(limit)},
    )
