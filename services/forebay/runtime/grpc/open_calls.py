"""Tracks the gRPC calls that a server has in progress, and limits their number."""

import asyncio
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

from forebay.common.errors import ResourceExhaustedError, ServiceError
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
"""The gRPC services and methods that are administrative, and so have their own limit on concurrent calls.

The status methods that the operator polls share that limit. Calls from a tenant, such as a virtual host's user, count
against the ordinary limits unless the caller is an administrator. This keeps a tenant from using up the administrative
limit.
"""
MAX_ADMINISTRATIVE_CALLS = 1000
MIN_UNARY_CALLS = 200
"""The lowest value to which a shortage of memory can reduce the limit on concurrent unary calls.

The limit is higher if the open streams leave enough memory for more calls.
"""
UNARY_SHARE, PRESSURE_SHARE = 0.75, 0.5
"""Fractions of the limit on concurrent calls that are divided equally among tenants.

Once that fraction is in use, a tenant that already has its share is refused. A tenant is a group of callers, such as a
virtual host. `UNARY_SHARE` applies to unary calls, except those with an empty tenant. `PRESSURE_SHARE` applies to both
unary calls and streams while the process is near its memory limit.
"""
STREAM_CONNECTIONS = 0.8
"""Fraction of a server's connection limit that is available to clients with streaming calls.

The remaining connections are reserved for other calls.
"""
MAX_REFUSED_CONNECTIONS = 50
"""Maximum number of connections that may stay open after a stream on them was refused.

A server with a low connection limit uses a smaller number.
"""
RETRY_SECONDS = 2.0


class CallKind(StrEnum):
    """The category of a gRPC call for concurrency limits.

    Each is counted separately, so that none can lock out another.
    """

    STREAM = "streams"
    UNARY = "unary calls"
    ADMINISTRATIVE = "administrative calls"
    WATCH = "health and reflection streams"
    """Health watch and reflection streams.

    They are counted separately because every client may open them, and some libraries do so for each connection.
    """


@dataclass(slots=True, eq=False)
class OpenCall:
    """One call in progress."""

    method: str
    caller: Caller
    peer: str
    """Address of the client's end of the connection."""
    certificate: PeerCertificate | None = None
    origin: str = ""
    """Address of the client itself, which differs from `peer` if another pod has forwarded the call."""
    metadata: Mapping[str, str | bytes] = field(default_factory=dict, repr=False)
    request_id: str = ""
    login: object = None
    """The user who made the call, as identified by its password, or None if the call has no login.

    Each service chooses the type of this object.
    """
    tenant: str = ""
    """The group of callers, such as a virtual host, whose limits apply to this call.

    All calls with an empty tenant form one group.
    """
    is_administrator: bool = False
    """Whether the caller is an administrator, although it belongs to a tenant such as a virtual host.

    If so, its calls of administrative methods count against the separate limit for those methods.
    """
    has_connection_limit: bool = False
    """Whether the user who made this call is limited to a maximum number of connections."""
    kind: CallKind | None = None
    """The category whose concurrency limit this gRPC call counts against, such as unary calls.

    It is None while the call is not counted.
    """
    deadline: asyncio.Timeout | None = None
    """The timeout scope around a stream's handler, which `end` expires to interrupt it.

    It is None for a unary call, and while the handler is not running.
    """
    error: ServiceError | None = None
    """The error with which `end` has interrupted this call, or None."""
    sending: int = 0
    """Size of the serialized response that is being written; 0 if there is none."""
    sending_since: float = 0.0

    def end(self, error: ServiceError) -> None:
        """End this streaming call with `error`, by interrupting its handler."""
        if self.deadline and self.error is None:
            self.error = error
            self.deadline.reschedule(0)


class OpenCalls:
    """Tracks the gRPC calls that a server has in progress, and refuses calls that exceed its concurrency limits.

    Tracking also lets a shutdown wait for the handlers that are still running. Stopping a gRPC server ends the calls
    for the clients, but does not wait for their handlers.

    Args:
        limit: Maximum number of streaming calls. Unary calls have a separate limit of the same size.
        stream_limit: A function that returns a lower limit for streaming calls, or None if only `limit` applies.
        connections: Number of connections that the server accepts.
        watched: The status methods that the operator polls. They count against the limit for administrative calls.
    """

    def __init__(
        self, limit: int, stream_limit: Callable[[], int | None], connections: int, watched: Collection[str] = ()
    ) -> None:
        self.streams: set[OpenCall] = set()
        """Calls with a response stream, administrative ones included."""
        self.too_many_refused = asyncio.Event()
        """An event that is set when too many clients keep a connection open after their gRPC stream was refused.

        The server should then get their addresses from `take_refused_peers` and close those connections.
        """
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
        """The number of concurrent streaming calls that the server currently allows its clients."""
        lower = self._stream_limit()
        return self._limit if lower is None else min(self._limit, lower)

    @property
    def connections(self) -> int:
        """The number of connections that carry a call."""
        return len(self._peers)

    def track(self, call: OpenCall, *, streaming: bool) -> None:
        """Record a gRPC call as in progress until `untrack` is called. This includes calls that are then refused."""
        self._tracked += 1
        self._idle.clear()
        if streaming:
            self.streams.add(call)

    def untrack(self, call: OpenCall) -> None:
        """Record that a gRPC call is no longer in progress."""
        self.streams.discard(call)
        self._tracked -= 1
        if not self._tracked:
            self._idle.set()

    def admit(self, call: OpenCall, kind: CallKind) -> None:
        """Count a call against the concurrency limit of its `kind`, until `release` is called.

        Raises `ResourceExhaustedError` if that limit is reached, if the call's tenant has used up its share of a busy
        server, or if no further connection may carry a stream.
        """
        self._check(kind, call)
        self._count(kind, call, 1)
        call.kind = kind

    def release(self, call: OpenCall) -> None:
        """Stop counting a call against its concurrency limit. This does nothing unless `admit` has counted it."""
        if call.kind:
            self._count(call.kind, call, -1)
            call.kind = None

    def note_failure(self, call: OpenCall, error: Exception) -> None:
        """If a call's handler failed with `TOO_MANY_STREAMS`, record that its connection had a stream refused.

        A service raises that error if it has its own limit on streams. The recorded connections are closed when there
        are too many of them.
        """
        if isinstance(error, ResourceExhaustedError) and error.reason == "TOO_MANY_STREAMS":
            self._note_refused(call.peer)

    def kind_of(self, call: OpenCall, *, streaming: bool) -> CallKind:
        """Return the category of a call, which decides the concurrency limit that it counts against."""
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
        """Refuse a call if the server is busy and the call's tenant already has its equal share of the calls.

        A tenant is a group of callers, such as a virtual host. The server is busy once the fraction `share` of `limit`
        is in use. Under memory pressure, that fraction is `PRESSURE_SHARE` instead.
        """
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
        """Return the client addresses of the connections to close because a stream on them was refused.

        Connections that still carry another call are left out. The record of refused connections is then cleared.
        """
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
