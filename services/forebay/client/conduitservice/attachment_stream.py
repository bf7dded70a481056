"""Keeps the Attach stream open: reconnects after a failure and repeats all declarations."""

import asyncio
import math
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Protocol

import grpc
from grpc.aio import AioRpcError

from forebay.client.channels import channel_of, service_errors
from forebay.client.errors import ClosedError
from forebay.client.failures import is_outage, is_proxy_refusal
from forebay.client.handshake import handshake
from forebay.client.retrying import RETRYABLE_CODES, StreamRetry
from forebay.common.backoff import BackoffSettings
from forebay.common.clock import SystemClock
from forebay.common.ending import EndSignal
from forebay.common.errors import ServiceError
from forebay.common.grpc.cancellation import cancellable, failed, raise_if_interrupted
from forebay.common.grpc.status import from_rpc_error
from forebay.common.library_log import LibraryLogger
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub

BACKOFF = BackoffSettings(0.2, 2.0)
MAX_EVENTS = 1000
"""Maximum number of declaration events that are queued for the application. The oldest are dropped beyond it."""
UNAVAILABLE_CODES = frozenset(
    {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED, grpc.StatusCode.DEADLINE_EXCEEDED}
)
DETACHED_REASONS = frozenset({"NOT_ATTACHED", "NOT_DECLARED"})
"""Error reasons which mean that the conduit service does not know this client's session or declaration.

Either the service has lost the session, or the call has reached another instance of the service.
"""

StreamLostCallback = Callable[[bytes, AioRpcError], None]
"""A callback that is called when a gRPC stream fails. It receives the client's session token and the error."""


TIMEOUT = 60.0
"""Timeout in seconds of a gRPC call that declares or undeclares something, such as a publisher.

It is long because the node waits for its peers, and they may be unreachable.
"""

log = LibraryLogger(__name__)


class Redeclarable(Protocol):
    """A declaration, such as a publisher or subscriber, that is made again after the client reconnects to the node."""

    writes: bool
    """Whether this declaration sends data, as a publisher or a liveliness token does.

    After a reconnect, such declarations are repeated after the subscribers, so that the subscribers miss none of their
    samples. The attribute `last` takes precedence over this order.
    """
    last: bool
    """Whether this declaration must be repeated after all others when the client reconnects.

    It is true for a liveliness token. It is also true for a subscriber that was declared with a `guard`, because the
    guard refers to publishers, which must exist first.
    """
    number: int
    """The ID that the node gave this declaration in the client's current session."""
    client: bytes
    """Opaque ID of the client's session with the node, in which this declaration was made."""

    @property
    def over(self) -> bool:
        """Whether the declaration is closed or has failed, so that it must not be made again after a reconnect."""
        ...

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Make the declaration in the client session that the token `client` identifies. Raises `AioRpcError`."""

    def lost(self) -> None:
        """Handle the loss of the connection to the node. `declare` is called again once the client has reconnected."""

    def fail(self, error: Exception) -> None:
        """Handle an error that ends this declaration permanently."""


class AttachmentStream:
    """Keeps a client's session with a conduit node open, and repeats its declarations after each reconnect."""

    def __init__(self, stub: ConduitServiceStub, program: str, retry_timeout: float = math.inf) -> None:
        """Prepare to open a client session with a conduit node.

        `program` is the client's display name. After a lost connection, the client tries to reconnect for
        `retry_timeout` seconds.
        """
        self.declarations: dict[int, Redeclarable] = {}
        """The client's publishers, subscribers and other declarations, in the order of their creation.

        Each key is the number by which the application refers to the declaration.
        """
        self.client = b""
        """Token with which the node identifies this client's current session."""
        self.peer_id = b""
        self.attachments = 0
        """Number of times that the client has successfully opened a session with the node."""
        self.on_reattached: Callable[[dict[str, str]], None] = lambda _: None
        """Called after a reconnect, once the client has repeated all its declarations.

        The argument is a dict of extra log fields. It has a hint if a proxy seems to limit the duration of calls.
        """
        self.on_event: Callable[[pb.DeclarationEvent], None] = lambda _: None
        """Called for each declaration event from the node, even if the application never reads those events."""
        self.end_signal = EndSignal()
        self.error: Exception | None = None
        """The error that has permanently ended the client's session with the node, or None."""
        self._stub = stub
        self._program = program
        self._retrying = StreamRetry("attaching", BACKOFF, retry_timeout, SystemClock(), channel_of(stub))
        self._call: Any = None
        self._cause: AioRpcError | None = None
        """The error of a failed gRPC stream, if that failure made the client end its session and reconnect.

        The method `cut` sets it. Otherwise it is None.
        """
        self._attached = asyncio.Event()
        self._events: deque[pb.DeclarationEvent] = deque(maxlen=MAX_EVENTS)
        self._missed = 0
        """Number of declaration events that the node or this client has dropped because they were read too late.

        It is reset whenever a warning reports them.
        """
        self._changed = asyncio.Event()
        self._running: asyncio.Task[None] | None = None

    @property
    def is_attached(self) -> bool:
        """Whether the client's session with the node is open, with all of its declarations in place."""
        return self._attached.is_set() and self.error is None

    async def begin(self) -> None:
        """Open the client's session with the node, and start a task that reopens it after failures.

        Raises `ServiceError` if the service is unavailable.
        """
        self.end_signal.future()  # Create the future now, because another thread could not.
        try:
            with service_errors(channel_of(self._stub)):
                await self._attach()
        except BaseException:
            if self._call:
                self._call.cancel()
            raise
        self._retrying.heard()
        self._attached.set()
        self._running = asyncio.get_running_loop().create_task(self._run(), name="conduit: attached")

    async def close(self) -> None:
        """Close the client's session with the node."""
        self._fail(ClosedError("the attachment is closed"))
        if self._running:
            self._running.cancel()
            await asyncio.wait([self._running])
        if self._call:
            self._call.cancel()

    async def attached(self) -> bytes:
        """Wait until the session with the node is open, and return its token. Raises `ServiceError`, `ClosedError`."""
        if self._running is None:
            raise ClosedError("the attachment is not open: use it within `async with`")
        await self._attached.wait()
        if self.error:
            raise self.error
        return self.client

    def cut(self, client: bytes, cause: AioRpcError) -> None:
        """End the client's session and reconnect, because one of its gRPC streams has failed.

        `client` is the session token of the failed stream. Nothing happens if that session has already been replaced.
        `cause` is the stream's error. It is reported as the reason, because it may be the first error to say why the
        service is stopping.
        """
        if client == self.client and self._call:
            self._cause = self._cause or cause
            self._call.cancel()

    async def undeclare(self, declared: Redeclarable) -> pb.UndeclareResponse | None:
        """Remove a declaration, such as a publisher, from the node.

        Nothing is sent if it belongs to an earlier session, because it ended with that session. Raises `AioRpcError`.
        """
        if declared.client != self.client:
            return None
        request = pb.UndeclareRequest(client=declared.client, declaration=declared.number)
        try:
            with raise_if_interrupted(lambda: failed("the client was closed")):
                return await self._stub.Undeclare(request, timeout=TIMEOUT)
        except AioRpcError as error:
            # A declaration disappears anyway with the service or the attachment.
            if not is_lost(error):
                raise
        return None

    async def events(self) -> AsyncIterator[pb.DeclarationEvent]:
        """Yield the node's events about declarations, such as the refusal of a resource.

        Raises `ServiceError` or `ClosedError` once the client's session has ended permanently.
        """
        while True:
            while self._events:
                if self._missed:
                    log.warning("declaration events were dropped, because they were read too late", events=self._missed)
                    self._missed = 0
                yield self._events.popleft()
            if self.error:
                raise self.error
            self._changed.clear()
            await self._changed.wait()

    async def _run(self) -> None:
        try:
            while True:
                try:
                    await self._follow()
                except AioRpcError as error:
                    self._attached.clear()
                    for declared in self.declarations.values():
                        declared.lost()
                    await self._reattach(error)
        except (ServiceError, ClosedError) as error:
            self._fail(error)

    async def _attach(self) -> None:
        if self._call:  # The streams of a half-finished attachment would otherwise stay open.
            self._call.cancel()
        self._cause = None
        self._call = self._stub.Attach(pb.AttachRequest(program=self._program))
        async with handshake():
            response = await self._read()
        self.client, self.peer_id = response.client, response.peer_id
        self.attachments += 1

    async def _read(self) -> pb.AttachResponse:
        with raise_if_interrupted(lambda: self._cause or failed("the attachment was cut off")):
            response = await self._call.read()
        if not isinstance(response, pb.AttachResponse):
            raise failed("the service has ended the attachment")
        return response

    async def _follow(self) -> None:
        """Read declaration events from the Attach stream and queue them for the application, until the stream fails."""
        while True:
            response = await self._read()
            self._missed += response.missed + max(0, len(self._events) + len(response.events) - MAX_EVENTS)
            self._events.extend(response.events)
            for event in response.events:
                self.on_event(event)
            self._changed.set()

    async def _reattach(self, error: AioRpcError) -> None:
        """Open a new session with the node, retrying with backoff, and repeat all declarations in it.

        Raises `ServiceError` on a permanent error or timeout.
        """
        while not self._attached.is_set():
            await self._retrying.wait_after(
                error if error.code() in RETRYABLE_CODES or not is_lost(error) else failed(str(error.details())),
                channel_of(self._stub),
                retry=is_proxy_refusal(error),  # A proxy that refuses a publisher's batch ends only that attachment.
            )
            try:
                await self._attach()
                await self._declare_again()
            except AioRpcError as other:
                error = other
            else:
                self._retrying.heard()
                self._attached.set()
                log.info("reattached", program=self._program, declarations=len(self.declarations))
                self.on_reattached(self._retrying.ages.hint())

    async def _declare_again(self) -> None:
        self.declarations = {handle: item for handle, item in self.declarations.items() if not item.over}
        for handle, declared in sorted(self.declarations.items(), key=lambda item: (item[1].last, item[1].writes)):
            if handle not in self.declarations:
                continue
            try:
                with cancellable():
                    await declared.declare(self._stub, self.client)
                if handle not in self.declarations and declared.number:
                    # It was withdrawn before its new number was known.
                    await self.undeclare(declared)
            except AioRpcError as error:
                if is_lost(error):
                    raise
                self.declarations.pop(handle, None)
                declared.fail(from_rpc_error(error))

    def _fail(self, error: Exception) -> None:
        self.error = self.error or error
        self.end_signal.set(None if isinstance(error, ClosedError) else error)
        for declared in self.declarations.values():
            declared.fail(error)
        self._attached.set()
        self._changed.set()


def is_lost(error: AioRpcError) -> bool:
    """Return whether a call failed because the service was unreachable or had lost the client's session.

    It returns False if the request itself was at fault.
    """
    if error.code() in UNAVAILABLE_CODES or from_rpc_error(error).reason in DETACHED_REASONS:
        return True
    # gRPC itself refuses a request that is too large.
    return is_outage(error) and error.code() is not grpc.StatusCode.RESOURCE_EXHAUSTED


class DeclareResponse(Protocol):
    """A gRPC response to a declare call. Its `declaration` field has the ID that the node gave the declaration."""

    declaration: int


class UnaryDeclaration[A: DeclareResponse]:
    """A declaration that is made with a single gRPC call, and needs no stream.

    Examples are a resource (a URI with a numeric ID) and a liveliness token.
    """

    def __init__(
        self, declared: str, declare: Callable[[ConduitServiceStub, bytes], Awaitable[A]], *, last: bool = False
    ) -> None:
        """Prepare a declaration that is made with a single gRPC call.

        `declared` is its label in the log. The function `declare` makes the call. It receives a stub and the token of
        the client's session.
        """
        self.writes = self.last = last
        self.number = 0
        """The ID that the node gave this declaration in the client's current session."""
        self.client = b""
        self.over = False
        self.answer: A
        """The node's response to this declaration in the client's current session."""
        self._label = declared
        self._declare = declare

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Make the declaration in the client session that the token `client` identifies. Raises `AioRpcError`."""
        self.answer = await self._declare(stub, client)
        self.number, self.client = self.answer.declaration, client

    def lost(self) -> None:
        """Do nothing when the connection to the node is lost.

        The client calls `declare` again once it has reconnected.
        """

    def fail(self, error: Exception) -> None:
        """Log a warning that this declaration has failed permanently, unless the program has closed the attachment."""
        if not isinstance(error, ClosedError):
            log.warning("declaration lost", what=self._label, problem=str(error))
