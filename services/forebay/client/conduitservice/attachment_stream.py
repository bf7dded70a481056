"""Keeps the Attach stream open: reconnects after a failure and repeats all declarations."""

import asyncio
import math
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Generic, Protocol, TypeVar

import grpc
from grpc.aio import AioRpcError

from forebay.client.channels import channel_of, service_errors
from forebay.client.errors import ClosedError
from forebay.client.failures import is_outage, is_proxy_refusal
from forebay.client.handshake import handshake
from forebay.client.retrying import RETRYABLE_CODES, StreamRetry
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.runtime import BackoffSettings, ServiceError, SystemClock, from_rpc_error
from forebay.runtime.ending import EndSignal
from forebay.runtime.grpc.cancellation import cancellable, failed, raise_if_interrupted
from forebay.util.library_log import LibraryLogger

BACKOFF = BackoffSettings(0.2, 2.0)
MAX_EVENTS = 1000
"""Maximum unread events. Beyond it the oldest are dropped."""
UNAVAILABLE_CODES = frozenset(
    {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED, grpc.StatusCode.DEADLINE_EXCEEDED}
)
DETACHED_REASONS = frozenset({"NOT_ATTACHED", "NOT_DECLARED"})
"""Error reasons which mean that the service lost the attachment or is a different instance."""

StreamLostCallback = Callable[[bytes, AioRpcError], None]
"""Reports a lost stream, with its client token and the cause: see `AttachmentStream.cut`."""


TIMEOUT = 60.0
"""Timeout of a declaration in seconds. It is long because the node waits for peers, which may be unreachable."""

log = LibraryLogger(__name__)


class Redeclarable(Protocol):
    """A declaration that is repeated after reattaching."""

    writes: bool
    """If True, it is redeclared after the others, so that subscribers are in place for what it sends immediately."""
    last: bool
    """If True, it is redeclared after all others: a token, or a subscriber whose guard names publishers."""
    number: int
    """Declaration number in the current attachment."""
    client: bytes
    """Token of the attachment that it is declared under."""

    @property
    def over(self) -> bool:
        """Whether it is closed and must not be redeclared."""
        ...

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Declare it under a client token. Raises `AioRpcError`."""

    def lost(self) -> None:
        """Handle the loss of the connection. `declare` is called again after reattaching."""

    def fail(self, error: Exception) -> None:
        """Handle a permanent failure."""


class AttachmentStream:
    """Keeps one program attached to a node."""

    def __init__(self, stub: ConduitServiceStub, program: str, retry_timeout: float = math.inf) -> None:
        """`retry_timeout` is the number of seconds to keep trying to reattach."""
        self.declarations: dict[int, Redeclarable] = {}
        """Declarations in their original order, by the handle that the application knows."""
        self.client = b""
        """Token of the current attachment."""
        self.peer_id = b""
        self.attachments = 0
        """Number of successful attaches."""
        self.on_reattached: Callable[[dict[str, str]], None] = lambda _: None
        """Called with `StreamAges.hint` after the declarations have been repeated."""
        self.on_event: Callable[[pb.DeclarationEvent], None] = lambda _: None
        """Called when an event arrives, whether or not the application reads it."""
        self.end_signal = EndSignal()
        self._stub = stub
        self._program = program
        self._retrying = StreamRetry("attaching", BACKOFF, retry_timeout, SystemClock(), channel_of(stub))
        self._call: Any = None
        self._cause: AioRpcError | None = None
        """The error for which the call was cancelled."""
        self._attached = asyncio.Event()
        self._events: deque[pb.DeclarationEvent] = deque(maxlen=MAX_EVENTS)
        self._missed = 0
        """Events that the node or this queue has dropped since the last warning."""
        self._changed = asyncio.Event()
        self._error: Exception | None = None
        self._running: asyncio.Task[None] | None = None

    @property
    def is_attached(self) -> bool:
        """Whether the node has the attachment and its declarations at present."""
        return self._attached.is_set() and self._error is None

    async def begin(self) -> None:
        """Attach and stay attached. Raises `ServiceError` if the service is unavailable."""
        self.end_signal.future()  # Another thread could not create it.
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
        """Detach."""
        self._fail(ClosedError("the attachment is closed"))
        if self._running:
            self._running.cancel()
            await asyncio.wait([self._running])
        if self._call:
            self._call.cancel()

    async def attached(self) -> bytes:
        """Wait until attached and return the client token. Raises `ServiceError`, `ClosedError`."""
        if self._running is None:
            raise ClosedError("the attachment is not open: use it within `async with`")
        await self._attached.wait()
        if self._error:
            raise self._error
        return self.client

    def cut(self, client: bytes, cause: AioRpcError) -> None:
        """Reattach because another stream failed, unless `client` is already outdated.

        That stream may learn before this one why the service is stopping, so `cause` is the error that gets reported.
        """
        if client == self.client and self._call:
            self._cause = self._cause or cause
            self._call.cancel()

    async def undeclare(self, declared: Redeclarable) -> pb.UndeclareResponse | None:
        """Withdraw a declaration from the node, unless it ended with an earlier attachment. Raises `AioRpcError`."""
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
        """Yield declaration events. Raises `ServiceError` or `ClosedError` when the attachment ends."""
        while True:
            while self._events:
                if self._missed:
                    log.warning("declaration events were dropped, because they were read too late", events=self._missed)
                    self._missed = 0
                yield self._events.popleft()
            if self._error:
                raise self._error
            self._changed.clear()
            await self._changed.wait()

    async def _run(self) -> None:
        try:
            while True:
                try:
                    await self._follow()
                except AioRpcError as error:
                    self._attached.clear()
                    for each in self.declarations.values():
                        each.lost()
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
        """Queue events until the stream fails."""
        while True:
            response = await self._read()
            self._missed += response.missed + max(0, len(self._events) + len(response.events) - MAX_EVENTS)
            self._events.extend(response.events)
            for event in response.events:
                self.on_event(event)
            self._changed.set()

    async def _reattach(self, error: AioRpcError) -> None:
        """Reattach with backoff. Raises `ServiceError` on a permanent error or timeout."""
        while not self._attached.is_set():
            await self._retrying.wait_after(
                error if error.code() in RETRYABLE_CODES or not is_lost(error) else failed(str(error.details())),
                channel_of(self._stub),
                retry=is_proxy_refusal(error),  # of a publisher's batch, which ends only that attachment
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
        self.declarations = {handle: each for handle, each in self.declarations.items() if not each.over}
        for handle, each in sorted(self.declarations.items(), key=lambda item: (item[1].last, item[1].writes)):
            if handle not in self.declarations:
                continue
            try:
                with cancellable():
                    await each.declare(self._stub, self.client)
                if handle not in self.declarations and each.number:
                    # It was withdrawn before its new number was known.
                    await self.undeclare(each)
            except AioRpcError as error:
                if is_lost(error):
                    raise
                self.declarations.pop(handle, None)
                each.fail(from_rpc_error(error))

    def _fail(self, error: Exception) -> None:
        self._error = self._error or error
        self.end_signal.set(None if isinstance(error, ClosedError) else error)
        for each in self.declarations.values():
            each.fail(error)
        self._attached.set()
        self._changed.set()


def is_lost(error: AioRpcError) -> bool:
    """Return whether a call failed because the service or attachment was lost, rather than because of the request."""
    if error.code() in UNAVAILABLE_CODES or from_rpc_error(error).reason in DETACHED_REASONS:
        return True
    # gRPC itself refuses a request that is too large.
    return is_outage(error) and error.code() is not grpc.StatusCode.RESOURCE_EXHAUSTED


class DeclareResponse(Protocol):
    """A response that carries a declaration number."""

    declaration: int


A = TypeVar("A", bound=DeclareResponse)


class UnaryDeclaration(Generic[A]):
    """A declaration without a stream of its own: a resource, selection, binding or token."""

    def __init__(
        self, declared: str, declare: Callable[[ConduitServiceStub, bytes], Awaitable[A]], *, last: bool = False
    ) -> None:
        """The first argument is a label for the log; `declare` makes the call for a client token."""
        self.writes = self.last = last
        self.number = 0
        """Declaration number in the current attachment."""
        self.client = b""
        self.over = False
        self.answer: A
        """The response in the current attachment."""
        self._label = declared
        self._declare = declare

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Declare it under a client token. Raises `AioRpcError`."""
        self.answer = await self._declare(stub, client)
        self.number, self.client = self.answer.declaration, client

    def lost(self) -> None:
        """Handle the loss of the connection. `declare` is called again after reattaching."""

    def fail(self, error: Exception) -> None:
        """Handle a permanent failure."""
        log.warning("declaration lost", what=self._label, problem=str(error))
