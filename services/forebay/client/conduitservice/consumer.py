"""Reads a durable subscription through the service's Consume stream, and acknowledges its samples.

- After a reconnect, the node sends the unacknowledged samples again. The consumer recognizes by their positions which
  ones it already has, and skips them.
- A subscription that was deleted and created again has a new incarnation ID. Earlier positions do not apply to it.
- Once the consumer has found the subscription on one of the node's pods, it keeps using that pod.
- An acknowledgement covers all earlier samples, so only the latest of a quick series is sent.
"""

import asyncio
import math
import time
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import aclosing, nullcontext, suppress
from types import TracebackType
from typing import Any, NamedTuple, Self

from grpc.aio import AioRpcError

from forebay.client.channels import channel_of, service_errors
from forebay.client.conduitservice.attachment_stream import BACKOFF, TIMEOUT
from forebay.client.conduitservice.pods import Pods, stub_of
from forebay.client.errors import ClosedError
from forebay.client.handshake import handshake
from forebay.client.main_import import check_may_receive
from forebay.client.retrying import StreamRetry
from forebay.common.cancellation import clean_up, detach
from forebay.common.clock import SystemClock
from forebay.common.ending import HANDOVER_SECONDS
from forebay.common.errors import ForebayError, ServiceError
from forebay.common.grpc.cancellation import cancel_requests, cancellable, failed, raise_if_interrupted
from forebay.common.grpc.limits import LARGE_MESSAGE_LIMIT
from forebay.common.grpc.status import from_rpc_error
from forebay.common.library_log import LibraryLogger
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub

GATHER_SECONDS = 0.05
"""For how long after the node has confirmed an acknowledgement the following ones are gathered."""

log = LibraryLogger(__name__)


class DurableDelivery(NamedTuple):
    """A batch of consecutive samples from a durable subscription, all with the same URI and publishing peer.

    Each sample has a position, which is its sequence number in the subscription. Together with the subscription's ID
    (`incarnation`), the position identifies the sample even after a redelivery or restart.
    """

    incarnation: str
    """A random ID of the durable subscription. It changes if the subscription is deleted and created again."""
    position: int
    """The sequence number of this delivery's first sample in the durable subscription.

    The remaining samples are numbered consecutively. Later deliveries have higher numbers.
    """
    peer_id: bytes
    """ID of the peer that published the samples."""
    rid: int
    uri: str
    """The URI under which the samples were published. Empty if no URI is defined for their resource ID."""
    samples: list[bytes]
    time: float = 0.0
    """When the node took the samples, as Unix time, to within a second."""

    @property
    def last_position(self) -> int:
        """The sequence number of this delivery's last sample in the durable subscription."""
        return self.position + len(self.samples) - 1


class Consumer:
    """An async iterator of `DurableDelivery`. Create it with `ConduitClient.consume` and use it with `async with`.

    If the connection is lost, it reconnects and continues after the last sample that it returned. Samples that are not
    acknowledged when it closes go to the next consumer.
    """

    def __init__(
        self,
        stub: ConduitServiceStub,
        name: str,
        prefetch: int = 0,
        timeout: float = math.inf,
        *,
        pods: Pods | None = None,
    ) -> None:
        """Create a consumer of the durable subscription `name`.

        `timeout` is the number of seconds to keep retrying while the service or its Redis storage is unavailable.
        """
        self.incarnation = ""
        """The random ID of the durable subscription. It changes if the subscription is deleted and created again."""
        self.dropped = 0
        """Number of samples that the durable subscription has dropped since it was created.

        The count is updated with each response from the node.
        """
        self._stub = stub
        self._pods = pods
        self._request = pb.ConsumeRequest(name=name, prefetch=prefetch, max_response_bytes=LARGE_MESSAGE_LIMIT)
        self._timeout = timeout
        self._call: Any = None
        self._open = False
        self._position = 0
        """The sequence number of the last sample that this consumer has received.

        If the node sends samples up to this number again, they are skipped.
        """
        self._waiting: deque[DurableDelivery] = deque()
        self._reading: asyncio.Task[None] | None = None
        self._stopped = False
        self._acknowledged = self._confirmed = 0
        """The highest position whose acknowledgement was gathered, and the highest that the node has confirmed."""
        self._gathers_until = -math.inf
        self._sending: asyncio.Future[None] | None = None
        self._is_ending = False
        self._starved = asyncio.Event()
        """Set while the consumer waits for the node, whose prefetch limit may need the gathered acknowledgements."""

    async def __aenter__(self) -> Self:
        """Open the stream. Raises `ServiceError` if the subscription does not exist or has a consumer."""
        check_may_receive("a consumer")
        if not self._open:
            await (self._open_free_copy(self._pods) if self._pods else self._open_stream())
        return self

    async def _open_free_copy(self, pods: Pods) -> None:
        refusals = []
        async with aclosing(pods.copies_to_consume(self._request.name)) as channels:
            async for channel in channels:
                self._stub = stub_of(channel)
                try:
                    return await self._open_stream()
                except ServiceError as error:
                    if error.reason != "CONSUMER_ATTACHED":
                        raise
                    refusals.append(error)
        raise refusals[-1]

    async def _open_stream(self) -> None:
        try:
            with service_errors(channel_of(self._stub)):
                await self._receive()
        except asyncio.CancelledError:
            call, self._call = self._call, None
            if call:
                call.cancel()
            raise
        self._open = True

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._open = False
        tasks = [task for task in (self._reading, self._sending) if task]
        try:
            # The stream is still open, so the next consumer cannot start before these acknowledgements.
            await self._hand_over()
        finally:
            for work in filter(None, (*tasks, self._call)):
                work.cancel()
        if tasks:
            await clean_up(asyncio.gather(*tasks, return_exceptions=True))

    async def _hand_over(self) -> None:
        """Try for a few seconds to send the gathered acknowledgements, and gather no more."""
        self._is_ending = True
        problem = "the consumer ended before the node had answered"
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(HANDOVER_SECONDS):
                    await self.flush()
        except ForebayError as error:
            problem = str(error)
        finally:
            if self._acknowledged > self._confirmed:
                name, self._acknowledged = self._request.name, 0
                log.warning("acknowledged samples may be delivered again", subscription=name, problem=problem)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> DurableDelivery:
        """Wait for the next batch of samples from the durable subscription, and return it."""
        with suppress(ClosedError):
            while not self._stopped:
                if delivery := self._take():
                    return delivery
                await self._fill()
        raise StopAsyncIteration

    def _take(self, *, leaving: int = 0) -> DurableDelivery | None:
        """Return the next delivery if more than `leaving` have arrived. Any thread may call this."""
        with suppress(IndexError):
            if self._open and not self._stopped and len(self._waiting) > leaving:
                return self._waiting.popleft()
        return None

    def stop(self) -> None:
        """Stop iterating over this consumer's deliveries. Call this on the event loop's thread.

        `ack` keeps working until the consumer is closed.
        """
        self._stopped = True
        if self._reading:
            self._reading.cancel()

    async def read(self) -> list[DurableDelivery]:
        """Wait for deliveries. Cancelling this call loses none.

        Returns:
            All deliveries that have arrived, at least one; none after `stop`.

        Raises:
            NotFoundError: The subscription was deleted.
            ServiceError: The stream failed permanently.
            ClosedError: The consumer is closed.
        """
        await self._fill()
        if self._stopped:
            return []
        deliveries = list(self._waiting)
        self._waiting.clear()
        return deliveries

    async def ack(self, delivery: DurableDelivery, count: int | None = None) -> None:
        """Acknowledge a delivery and all earlier ones, so that the node deletes them.

        The call waits for the node, unless later deliveries have already arrived and the node has confirmed an
        acknowledgement in the last 50 ms. The acknowledgement is then sent within 0.1 s, and `flush` waits for it.

        Args:
            delivery: The last delivery that has been processed.
            count: Number of its leading samples to acknowledge. Default: all.

        Raises:
            ValueError: `count` is out of range.
            ServiceError: The subscription was deleted or created again, or the call failed permanently.
        """
        count = len(delivery.samples) if count is None else count
        if not 0 <= count <= len(delivery.samples):
            raise ValueError(f"count is {count}: must be between 0 and {len(delivery.samples)}")
        position = delivery.position + count - 1
        if self._may_gather(delivery):
            self._gather(delivery.incarnation, position)
        else:
            await self._acknowledge(delivery.incarnation, position)

    def _may_gather(self, delivery: DurableDelivery) -> bool:
        """Return whether the acknowledgement of `delivery` need not wait. Any thread may call this."""
        has_backlog = delivery.incarnation == self.incarnation and delivery.last_position < self._position
        return has_backlog and not self._is_ending and time.monotonic() < self._gathers_until

    def _gather(self, incarnation: str, position: int) -> None:
        if incarnation == self.incarnation:
            self._acknowledged = max(self._acknowledged, position)
            if self._sending is None or self._sending.done():
                self._sending = detach(self._send_gathered())

    async def flush(self) -> None:
        """Wait until the node has deleted all samples that were acknowledged so far.

        Raises:
            ServiceError: The subscription was deleted or created again, or the call failed permanently.
        """
        if self._acknowledged > self._confirmed:
            await self._acknowledge(self.incarnation, self._acknowledged)

    async def _send_gathered(self) -> None:
        """Send the gathered acknowledgements if no `ack` does. After a failure, the next `ack` waits, and raises."""
        while self._acknowledged > self._confirmed:
            seconds = self._gathers_until + GATHER_SECONDS - time.monotonic()
            if seconds > 0 and not self._starved.is_set():
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._starved.wait(), seconds)
            else:
                await self.flush()

    async def _acknowledge(self, incarnation: str, position: int) -> None:
        request = pb.AcknowledgeRequest(name=self._request.name, incarnation=incarnation, position=position)
        await self._retry("acknowledging", lambda: self._stub.Acknowledge(request, timeout=TIMEOUT))
        if incarnation == self.incarnation and position > self._confirmed:
            self._confirmed, self._gathers_until = position, time.monotonic() + GATHER_SECONDS

    async def _fill(self) -> None:
        while self._open and not self._stopped and not self._waiting:
            # A task of its own, because cancelling a read would end the stream.
            if self._reading is None:
                self._starved.set()
                self._reading = asyncio.ensure_future(self._retry("consuming", self._receive))
            reading = self._reading
            await asyncio.wait([reading])
            if self._open and not self._stopped and reading is self._reading:
                self._reading = None
                reading.result()
        if not self._open:
            raise ClosedError("the consumer is not open: use it within `async with`")

    async def _retry[T](self, operation: str, call: Callable[[], Awaitable[T]]) -> T:
        retry = None
        while True:
            channel = channel_of(self._stub)
            try:
                with cancellable(cancel_requests()):
                    return await call()
            except AioRpcError as error:
                if self._pods and (pod := self._pods.pod_after_scaling(channel, from_rpc_error(error))):
                    self._stub = stub_of(pod)
                    continue
                retry = retry or StreamRetry(operation, BACKOFF, self._timeout, SystemClock(), channel_of(self._stub))
                # The node may not have noticed yet that this consumer's previous stream has ended.
                own = from_rpc_error(error).reason == "CONSUMER_ATTACHED"
                await retry.wait_after(failed(str(error.details())) if own else error, channel_of(self._stub))

    async def _receive(self) -> None:
        """Read one response from the Consume stream, and buffer its new samples.

        The stream is opened first if necessary. Raises `AioRpcError`.
        """
        limit = nullcontext() if self._call else handshake()
        self._call = self._call or self._stub.Consume(self._request)
        try:
            with raise_if_interrupted(lambda: failed("the stream was cut off")):
                async with limit:
                    response = await self._call.read()
            if not isinstance(response, pb.ConsumeResponse):
                raise failed("the service has ended the stream")
        except AioRpcError:
            self._call = None
            raise
        if response.incarnation != self.incarnation:
            self.incarnation = response.incarnation
            self._position = self._acknowledged = self._confirmed = 0
        self.dropped = response.dropped
        for stored in response.deliveries:
            seen = max(0, self._position + 1 - stored.position)
            if samples := stored.samples[seen:]:
                position, taken_at = stored.position + seen, stored.unix_micros / 1e6
                self._waiting.append(
                    DurableDelivery(
                        self.incarnation, position, stored.peer_id, stored.rid, stored.uri, samples, taken_at
                    )
                )
                self._position = position + len(samples) - 1
                self._starved.clear()
