"""A fake of a gRPC channel, which connects the real client to the real servicer. It has no deadlines."""

import asyncio
from contextlib import aclosing
from contextvars import Context
from functools import partial
from inspect import isawaitable

from grpc import StatusCode
from grpc.aio import EOF, AioRpcError, Metadata

from forebay.common.errors import ServiceError
from forebay.common.grpc.cancellation import failed
from forebay.common.grpc.status import DETAILS_KEY, to_status
from support.conduit.simulation.loop import CLOCK_STEP
from support.conduit.simulation.model import FaultKind
from support.store.simulation.loop import PROCESS

REQUEST_LIMIT = 100_000
"""Far below the real limit, so that a request that exceeds it is cheap."""
MAX_LAG = 1.5
UNREAD_RESPONSES = 2
"""Number of responses that a client leaves unread before flow control stops the servicer."""


class GrpcNetwork:
    def __init__(self, world):
        self.world = world
        self.calls = {}
        """The calls that a servicer is handling, as an ordered set."""

    def open_channel(self, *_):
        """Replaces `open_channel`."""
        return FakeChannel(self, PROCESS.get().machine)

    def reset(self, machine):
        """Break the connections from or to a machine."""
        for call in [call for call in self.calls if machine in (call.client, call.node)]:
            call.abort(failed("Connection reset by peer"))


class FakeChannel:
    """Replaces `ClientChannel`, and the gRPC channel that it returns."""

    secure = uses_machine_cas = has_login = has_worked = False
    problem = server_name = ""
    send_limit = REQUEST_LIMIT

    def __init__(self, network, client):
        self.target = f"{client.node.host}:7449"
        self._network = network
        self._client = client

    def get(self):
        return self

    def unary_unary(self, path, **_):
        return partial(FakeCall, self._network, self._client, path.rpartition("/")[2])

    unary_stream = stream_stream = unary_unary

    def renew(self):
        pass

    async def close(self):
        pass


class FakeContext:
    """The context of a call without TLS and metadata."""

    auth_context = dict
    peer = str
    invocation_metadata = tuple


class FakeCall:
    """A call of any shape. Its requests and responses each take half of the client's round trip."""

    def __init__(self, network, client, method, request=None, timeout=None):
        self.client = client
        self.node = client.node
        self._method = method
        self._network = network
        self._world = network.world
        self._requests = asyncio.Queue()
        self._responses = asyncio.Queue()
        self._was_read = asyncio.Event()
        self._is_over = False
        self._handling = None
        self._delayed_until = 0
        server = self._world.processes[client.node]
        if server.servicer is None or FaultKind.OUTAGE in self._world.faults[client]:
            self._transmit(self._respond, failed("Connection refused"))
            return
        network.calls[self] = None
        self._handling = server.spawn(self._handle(getattr(server.servicer, method), is_streaming=request is None))
        if request is not None:
            self._transmit(self._requests.put_nowait, self._copy(request), self._lag())

    async def write(self, request):
        if self._is_over:
            raise asyncio.InvalidStateError("RPC already finished.")
        if request.ByteSize() > REQUEST_LIMIT:
            self.abort(failed("Sent message larger than max", StatusCode.RESOURCE_EXHAUSTED))
            return
        self._transmit(self._requests.put_nowait, self._copy(request))
        if getattr(request, "samples", None) and FaultKind.FLAPPING in self._world.faults[self.client]:
            self._transmit(self._network.reset, self.client)
        await asyncio.sleep(0)

    async def read(self):
        try:
            response = await self._responses.get()
        except asyncio.CancelledError:
            self.cancel()
            raise
        self._was_read.set()
        if response is EOF or isinstance(response, BaseException):
            self._responses.put_nowait(response)  # for the next read
        if isinstance(response, BaseException):
            raise response
        return response

    def __await__(self):
        return self.read().__await__()

    async def __aiter__(self):
        while (response := await self.read()) is not EOF:
            yield response

    def cancel(self):
        self.abort(asyncio.CancelledError())

    def abort(self, error):
        """End the call at the client now, and at the server after the requests that are on their way."""
        self._respond(error)
        self._network.calls.pop(self, None)
        if self._handling:
            self._transmit(self._handling.cancel, "the client has left")

    def _respond(self, response):
        if not self._is_over:
            self._is_over = response is EOF or isinstance(response, BaseException)
            self._responses.put_nowait(response)

    def _copy(self, message):
        data = message.SerializeToString()
        self._world.note_traffic(data)
        return message.FromString(data)

    def _lag(self):
        is_late = FaultKind.LAG in self._world.faults[self.client] and self._method == "DrainPublisher"
        return self._world.loop.random.uniform(0, MAX_LAG) if is_late else 0

    def _stream_lag(self):
        loop = self._world.loop
        if self._method == "Publish" and FaultKind.STREAM_LAG in self._world.faults[self.client]:
            self._delayed_until = max(self._delayed_until, loop.now + loop.random.uniform(0, MAX_LAG) ** 2 / MAX_LAG)
        self._delayed_until += CLOCK_STEP  # Keeps the order.
        return max(0, self._delayed_until - loop.now)

    def _transmit(self, arrive, item, lag=0):
        self._world.loop.call_later(self.client.round_trip / 2 + lag, arrive, item, context=Context())

    async def _handle(self, method, *, is_streaming):
        try:
            result = method(self._read_requests() if is_streaming else await self._requests.get(), FakeContext())
            if isawaitable(result):
                self._transmit(self._respond, self._copy(await result), self._lag())
            else:
                async with aclosing(result):
                    async for response in result:
                        self._transmit(self._respond, self._copy(response), self._stream_lag())
                        await self._until_room()
                self._transmit(self._respond, EOF, self._stream_lag())
        except ServiceError as error:
            details = Metadata((DETAILS_KEY, to_status(error).SerializeToString()))
            self._transmit(self._respond, AioRpcError(error.code, Metadata(), details, str(error)), self._stream_lag())
        finally:
            self._network.calls.pop(self, None)

    async def _until_room(self):
        while self._responses.qsize() >= UNREAD_RESPONSES:
            self._was_read.clear()
            await self._was_read.wait()

    async def _read_requests(self):
        while True:
            yield await self._requests.get()
