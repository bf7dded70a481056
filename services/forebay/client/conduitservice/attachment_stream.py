"""The stream that attaches a program to a node: made again, with all that was declared, for as long as it is used."""

import asyncio
import math
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Generic, Protocol, TypeVar

import grpc
import structlog
from grpc.aio import AioRpcError

from forebay.client.channels import service_errors
from forebay.client.errors import ClosedError
from forebay.client.retrying import RETRIED, Retrying, is_torn
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.runtime import BackoffSettings, ServiceError, SystemClock, from_rpc_error
from forebay.runtime.cancellation import cancellable, cut_off, failed

BACKOFF = BackoffSettings(0.2, 2.0)
MAX_EVENTS = 1000
"""Events that wait to be read; of more the oldest are let go."""
UNAVAILABLE_CODES = frozenset(
    {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED, grpc.StatusCode.DEADLINE_EXCEEDED}
)
DETACHED_REASONS = frozenset({"NOT_ATTACHED", "NOT_DECLARED"})
"""Reasons by which a service tells that it has lost the attachment, or is another one."""

StreamLostCallback = Callable[[bytes, AioRpcError], None]
"""Tells that a stream of a client was lost, and why: see `AttachmentStream.cut`."""


TIMEOUT = 60.0
"""Seconds that a declaration may take: peers are asked, and those that are gone do not answer."""

log = structlog.stdlib.get_logger(__name__)


class Redeclarable(Protocol):
    """Something that is declared, and declared again after the service was lost."""

    writes: bool
    """It is declared again behind all others, which may be for what it writes at once."""
    number: int
    """The service's, of now."""
    client: bytes
    """Whose it is there."""

    @property
    def over(self) -> bool:
        """Whether it is not to be declared again."""
        ...

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Declare it for a client. Raises `AioRpcError`."""

    def lost(self) -> None:
        """The service was lost: it is to be declared again."""

    def fail(self, error: Exception) -> None:
        """It cannot be."""


class AttachmentStream:
    """Keeps one program attached to a node."""

    def __init__(self, stub: ConduitServiceStub, program: str, patience: float = math.inf) -> None:
        """`patience`: seconds for which it tries to attach again, once the service was lost."""
        self.declarations: dict[int, Redeclarable] = {}
        """By the numbers that the program knows; in the order in which they were declared."""
        self.client = b""
        """Who the program is for the service of now."""
        self.peer_id = b""
        self.attachments = 0
        """How often it was attached."""
        self._stub = stub
        self._program = program
        self._retrying = Retrying("attaching", BACKOFF, patience, SystemClock())
        self._call: Any = None
        self._cause: AioRpcError | None = None
        """Why the call was cut."""
        self._attached = asyncio.Event()
        self._events: deque[pb.DeclarationEvent] = deque(maxlen=MAX_EVENTS)
        self._changed = asyncio.Event()
        self._error: Exception | None = None
        self._running: asyncio.Task[None] | None = None

    async def begin(self) -> None:
        """Attach, and stay so. Raises `ServiceError` when the service is not there."""
        with service_errors():
            await self._attach()
        self._attached.set()
        self._running = asyncio.get_running_loop().create_task(self._run(), name="conduit: attached")

    async def close(self) -> None:
        """End it."""
        self._fail(ClosedError("the attachment is closed"))
        if self._running:
            self._running.cancel()
            await asyncio.wait([self._running])
        if self._call:
            self._call.cancel()

    async def attached(self) -> bytes:
        """Wait until it is attached; returns who the program is. Raises `ServiceError`, `ClosedError`."""
        if self._running is None:
            raise ClosedError("the attachment is not open: use it within `async with`")
        await self._attached.wait()
        if self._error:
            raise self._error
        return self.client

    def cut(self, client: bytes, cause: AioRpcError) -> None:
        """Something of that client broke: attach anew, if it is still the one of now.

        Other streams may learn before this one why the service ends: whoever is told of the loss is told their reason.
        """
        if client == self.client and self._call:
            self._cause = self._cause or cause
            self._call.cancel()

    async def events(self) -> AsyncIterator[pb.DeclarationEvent]:
        """What is told of declarations. Raises `ServiceError`, `ClosedError` at the end."""
        while True:
            while self._events:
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
        except ServiceError as error:
            self._fail(error)

    async def _attach(self) -> None:
        self._cause = None
        self._call = self._stub.Attach(pb.AttachRequest(program=self._program))
        response = await self._read()
        self.client, self.peer_id = response.client, response.peer_id
        self.attachments += 1

    async def _read(self) -> pb.AttachResponse:
        with cut_off(lambda: self._cause or failed("the attachment was cut off")):
            response = await self._call.read()
        if not isinstance(response, pb.AttachResponse):
            raise failed("the service has ended the attachment")
        return response

    async def _follow(self) -> None:
        """Take what is told, until the service is lost."""
        while True:
            self._events.extend((await self._read()).events)
            self._changed.set()

    async def _reattach(self, error: AioRpcError) -> None:
        """Attach again. Raises `ServiceError` when that is of no use any more."""
        while not self._attached.is_set():
            await self._retrying.wait_after(
                error if error.code() in RETRIED or not is_lost(error) else failed(str(error.details()))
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

    async def _declare_again(self) -> None:
        self.declarations = {handle: each for handle, each in self.declarations.items() if not each.over}
        for handle, each in sorted(self.declarations.items(), key=lambda item: item[1].writes):
            if handle not in self.declarations:
                continue
            try:
                with cancellable():
                    await each.declare(self._stub, self.client)
            except AioRpcError as error:
                if is_lost(error):
                    raise
                self.declarations.pop(handle, None)
                each.fail(from_rpc_error(error))

    def _fail(self, error: Exception) -> None:
        self._error = self._error or error
        for each in self.declarations.values():
            each.fail(error)
        self._attached.set()
        self._changed.set()


def is_lost(error: AioRpcError) -> bool:
    """Whether a call failed since the service is away, or has lost the attachment: not for what was asked."""
    failure = from_rpc_error(error)
    return error.code() in UNAVAILABLE_CODES or failure.reason in DETACHED_REASONS or is_torn(error.code(), failure)


class DeclareResponse(Protocol):
    """What the service says of a declaration."""

    declaration: int


A = TypeVar("A", bound=DeclareResponse)


class UnaryDeclaration(Generic[A]):
    """Something that a program has declared."""

    writes = False

    def __init__(self, declared: str, declare: Callable[[ConduitServiceStub, bytes], Awaitable[A]]) -> None:
        """`declared`: for the log; `declare` is called with the client that it is for."""
        self.number = 0
        """The service's, of now."""
        self.client = b""
        self.over = False
        self.answer: A
        """What the service of now has said."""
        self._label = declared
        self._declare = declare

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Declare it for a client. Raises `AioRpcError`."""
        self.answer = await self._declare(stub, client)
        self.number, self.client = self.answer.declaration, client

    def lost(self) -> None:
        """The service was lost."""

    def fail(self, error: Exception) -> None:
        """It is declared no more."""
        log.warning("declaration lost", what=self._label, problem=str(error))
