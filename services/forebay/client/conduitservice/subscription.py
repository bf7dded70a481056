"""Receives a subscriber's samples through the service's Subscribe stream."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Self

from grpc.aio import AioRpcError

from forebay.client.channels import channel_of, service_errors
from forebay.client.conduitservice.attachment_stream import TIMEOUT, StreamLostCallback, is_lost
from forebay.client.conduitservice.progress_reporter import ProgressReporter
from forebay.client.errors import ClosedError
from forebay.client.failures import explain
from forebay.common.cancellation import clean_up
from forebay.common.grpc.cancellation import failed, is_cancelled, raise_if_interrupted
from forebay.common.grpc.limits import LARGE_MESSAGE_LIMIT
from forebay.common.library_log import LibraryLogger
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.protocols.conduit.unmatched import UNREAD, UNREAD_REMEDY

SILENT_CHECKS, CHECK_SECONDS = 100, 0.1
"""Timeout for reading a broken Subscribe stream: the number of idle checks, and the seconds between them.

Reading stops after that many consecutive checks find no new response. Checks are counted instead of elapsed time, so
that a handler that blocks the event loop does not use up the timeout.
"""
CLOSE_SECONDS = 1.0
"""Maximum seconds for which `close` keeps reading the Subscribe stream, to count the unread samples."""
MAX_KEPT_BYTES = 128 << 20
"""Maximum bytes of unread samples that a subscription keeps in memory when its stream is ending.

The client then reads everything that remains in the stream, and drops the samples beyond this limit. The limit is twice
the default size of the node's queue for a subscriber.
"""
UNCOUNTED = "a subscription closed before its stream ended, and may have more unread samples than it counted"

log = LibraryLogger(__name__)


class Subscription:
    """An async iterator of `Delivery` messages. Create it with `Attachment.subscribe`.

    Iteration continues after a reconnect. Samples that the node had already sent are still returned, but samples
    published while the client was disconnected are missed. Each such gap is logged and counted in `interruptions`.

    Iteration stops when the subscription is closed, and raises `ServiceError` on a permanent failure.
    """

    writes = False

    def __init__(
        self,
        request: Callable[[], pb.DeclareSubscriberRequest],
        forget: Callable[[Subscription], Awaitable[pb.UndeclareResponse | None]],
        cut: StreamLostCallback,
    ) -> None:
        """Create a subscription. The function `request` builds the gRPC request that declares it on the node.

        If the Subscribe stream is lost, the callback `cut` receives the client's session token and the error.
        """
        self.number = 0
        """The ID that the node gave this subscriber in the client's current session."""
        self.client = b""
        """The token that identifies the client session in which this subscriber was declared on the node."""
        self.missed = 0
        """Number of samples that were dropped because the application read too slowly.

        The node drops reliable samples only under the policy `SLOW_DROP`, and unreliable ones whenever its queue is
        full. The client also drops samples beyond `MAX_KEPT_BYTES` when a stream ends.
        """
        self.interruptions = 0
        """Number of times that the subscription has reconnected.

        Samples may have been lost during each reconnect, and the counter `missed` does not include those.
        """
        self.unread = 0
        """Number of samples that were received, but that the application has not read yet.

        After `close`, it also includes the samples that were still in transit.
        """
        self.last = bool(request().guard)
        self._request = request
        self._forget = forget
        self._on_stream_lost = cut
        self._stub: ConduitServiceStub
        self._call: Any = None
        """The current stream, or None while there is none."""
        self._reading: asyncio.Task[None] | None = None
        """The background task that reads from the Subscribe stream.

        It normally reads one response. After the stream was lost, it reads all the remaining responses.
        """
        self._changed = asyncio.Event()
        self._latest: Any = None
        """The most recently opened Subscribe call. It stays set after that call has ended."""
        self._received = 0
        """Number of samples that the latest Subscribe stream has delivered, plus those that it reported as dropped."""
        self._responses = 0
        self._is_closed = False
        self._waiting: deque[pb.Delivery] = deque()
        self._error: Exception | None = None
        self._progress = ProgressReporter(self._report_progress)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> pb.Delivery:
        """Wait for and return the next delivery."""
        await self._progress.end_handling()
        try:
            await self._fill()
        except ClosedError:
            raise StopAsyncIteration from None
        delivery = self._waiting.popleft()
        self.unread -= len(delivery.samples)
        self._progress.begin_handling()
        return delivery

    async def _report_progress(self) -> None:
        # Only the default policy has a time limit.
        if self._call and not self._request().slow:
            request = pb.ReportProgressRequest(client=self.client, subscriber=self.number)
            await self._stub.ReportProgress(request, timeout=TIMEOUT)

    async def _fill(self) -> None:
        """Read from the Subscribe stream until at least one delivery is buffered."""
        while not self._waiting:
            if isinstance(self._error, ClosedError):
                raise self._error
            if self._reading is None or self._reading.done():
                if self._error:
                    raise self._error
                if self._call:
                    self._start(self._read_current(self._call, self.client))
            self._changed.clear()
            await self._changed.wait()

    async def pull(self, limit: int = 0) -> None:
        """Request the samples that peers have buffered for a pull subscription. They arrive through the iterator.

        Args:
            limit: Maximum samples from each peer; 0 requests all.

        Raises:
            ServiceError: No peer supports pulls, or the call failed.
        """
        with service_errors(channel_of(self._stub)):
            request = pb.PullRequest(client=self.client, subscriber=self.number, limit=limit)
            await self._stub.Pull(request, timeout=TIMEOUT)

    async def close(self) -> None:
        """Undeclare the subscriber and stop the iteration. Samples that remain `unread` cause a warning."""
        await clean_up(self.withdraw(is_hurried=is_cancelled()))

    def withdraw(self, *, is_hurried: bool) -> Awaitable[None]:
        """Close the subscription at once, and return an awaitable that removes the subscriber from the node.

        Internal.
        """
        was_closed = self._is_closed
        self._is_closed = True
        self.fail(ClosedError("the subscription was closed"))
        return self._undeclare(CHECK_SECONDS if is_hurried else CLOSE_SECONDS, was_closed=was_closed)

    async def _undeclare(self, seconds: float, *, was_closed: bool) -> None:
        """Remove the subscriber from the node, and warn if the application left samples unread.

        To count those samples, keep reading the Subscribe stream for up to `seconds`.
        """
        response, is_cut_short = None, False
        try:
            response = await self._forget(self)
            if self._reading:
                await asyncio.wait([self._reading], timeout=seconds)
                is_cut_short = not self._reading.done()
        finally:
            if self._reading:
                self._reading.cancel()
            if response and response.HasField("taken"):
                self.unread += max(0, response.taken - self._received)
                is_cut_short = False
            if (self.unread or is_cut_short) and not was_closed:
                self._warn_of_unread(self.unread, UNCOUNTED if is_cut_short else UNREAD)

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Declare the subscriber on the node, and open its Subscribe stream.

        This is needed in every new session with the node. Internal: called on each connect. Raises `AioRpcError`.
        """
        request = self._request()
        request.client = client
        self.number = (await stub.DeclareSubscriber(request, timeout=TIMEOUT)).declaration
        self.interruptions += bool(self.client)
        self._stub, self.client = stub, client
        self.lost()
        if self._error:
            return
        self._received = 0
        self._call = self._latest = stub.Subscribe(
            pb.SubscribeRequest(client=client, subscriber=self.number, max_response_bytes=LARGE_MESSAGE_LIMIT)
        )
        self._changed.set()

    @property
    def over(self) -> bool:
        """Whether the subscription is closed or has failed."""
        return self._error is not None

    def lost(self) -> None:
        """Start reading the responses that remain in the Subscribe stream.

        Internal: called when the connection to the service is lost.
        """
        if call := self._call:
            self._call = None
            reading = self._start(self._read_rest(call, self._reading))
            reading.add_done_callback(lambda _: call.cancel())

    def fail(self, error: Exception) -> None:
        """End the subscription with `error`, unless it has already ended.

        Iteration returns the buffered samples, and then raises the error. A `ClosedError` is not raised, but stops the
        iteration after those samples. Internal: called by the client's session.
        """
        self._error = self._error or error
        self._progress.cancel()
        self.lost()
        self._changed.set()

    def _start(self, reading: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Read from the gRPC stream in a separate task, so that cancelling the caller does not cancel the stream."""
        self._reading = asyncio.create_task(reading)
        self._reading.add_done_callback(lambda _: self._changed.set())
        return self._reading

    async def _read_current(self, call: Any, client: bytes) -> None:
        """Read and buffer one response of the Subscribe stream.

        If the stream has ended, request a reconnect or fail the subscription, depending on the error.
        """
        try:
            self._keep(await self._receive(call))
        except AioRpcError as error:
            if call is not self._call:
                return
            self._call = None
            if is_lost(error):
                self._on_stream_lost(client, error)
            else:
                self.fail(explain(error, channel_of(self._stub)))

    async def _read_rest(self, call: Any, earlier: asyncio.Task[None] | None) -> None:
        """Read all remaining responses of a Subscribe stream that is ending, and buffer up to `MAX_KEPT_BYTES`.

        It reads without waiting for the application to consume the samples, because the node may be about to stop.
        """
        room, overflow = MAX_KEPT_BYTES - sum(delivery.ByteSize() for delivery in self._waiting), 0
        watch = asyncio.create_task(self._cancel_when_silent(call))
        try:
            if earlier:
                await earlier
            while True:
                response = await self._receive(call)
                if room > 0 or self._is_closed:
                    self._keep(response)
                else:
                    overflow += response.missed + _count(response)
                room -= response.ByteSize()
        except AioRpcError:
            pass
        finally:
            watch.cancel()
        if overflow:
            self.missed += overflow
            self._warn_of_unread(overflow)

    async def _cancel_when_silent(self, call: Any) -> None:
        checks, responses = 0, self._responses
        while checks < SILENT_CHECKS:
            await asyncio.sleep(CHECK_SECONDS)
            checks = checks + 1 if responses == self._responses else 0
            responses = self._responses
        log.warning("a subscription's stream fell silent before its end, so samples may be lost", uri=self._uri())
        call.cancel()

    async def _receive(self, call: Any) -> pb.SubscribeResponse:
        """Read the next response from a Subscribe stream. Raises `AioRpcError` when the stream has ended."""
        with raise_if_interrupted(lambda: failed("the stream was cut off")):
            response = await call.read()
        if not isinstance(response, pb.SubscribeResponse):
            raise failed("the service has ended the stream")
        if response.last:
            call.cancel()
            raise failed("the service is shutting down")
        self._responses += 1
        if call is self._latest:
            self._received += response.missed + _count(response)
        return response

    def _keep(self, response: pb.SubscribeResponse) -> None:
        self.missed += response.missed
        self.unread += _count(response)
        if not self._is_closed:
            self._waiting += response.deliveries
            self._changed.set()

    def _warn_of_unread(self, samples: int, event: str = UNREAD) -> None:
        log.warning(event, uri=self._uri(), samples=samples, remedy=UNREAD_REMEDY)

    def _uri(self) -> str:
        request = self._request()
        return request.uri or str(request.rid)


def _count(response: pb.SubscribeResponse) -> int:
    return sum(len(delivery.samples) for delivery in response.deliveries)
