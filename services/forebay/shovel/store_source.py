"""Lets a shovel read messages from a Store queue.

- A message is acknowledged only when the shovel's `Pump` calls `ack`. If the stream ends before that, the queue
  delivers the message again.
- A message that expires while it waits in the shovel is requeued. The queue then treats it like any other expired
  message: it counts it and dead-letters it.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from math import inf
from typing import Any

from grpc.aio import AioRpcError

from forebay.api.v1alpha1.shovel import StoreSource
from forebay.client import Store
from forebay.client.channels import service_errors
from forebay.client.request_writer import RequestWriter
from forebay.client.shovel import HOPS_HEADER
from forebay.client.store.messages import mark_forwarded
from forebay.client.store.primary_discovery import cut_off
from forebay.common.clock import Clock
from forebay.common.errors import ForebayError
from forebay.common.grpc.limits import LARGE_MESSAGE_LIMIT
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.protocols.store.queue_depth import total_messages
from forebay.runtime.host import cancel_and_wait
from forebay.shovel.endpoints import (
    BATCH_BYTES,
    BATCH_MESSAGES,
    FIRST_HOP,
    EndpointError,
    Envelope,
    Expiry,
    Location,
    Source,
    Stream,
    parse_hops,
)

PREFETCH = 2 * BATCH_MESSAGES
"""Maximum number of unacknowledged deliveries, not counting those that wait to be dead-lettered.

It is two batches, so that the next batch arrives while one is being delivered. The shovel does not wait for its
acknowledgements to become durable. This limit is therefore the only bound on how many already forwarded messages the
queue can redeliver.
"""
CREDIT_BYTES = 2 * BATCH_BYTES
"""The byte limit for flow control: how far the Store may send ahead of what the shovel has finished reading."""
POSITION_BITS = 22
"""Number of low bits of a message's deduplication number that are taken from its position in the queue.

The upper bits of that number are the time at which the Store received the message. The remaining bits of the position
become part of the name of the deduplication sequence (`Stream.name`).
"""
_POSITION_MASK = (1 << POSITION_BITS) - 1
ZERO_TTL_MS = 1000
"""Milliseconds within which a message with a TTL of 0 must be delivered. A Store allows the same time."""
CLOSE_SECONDS = 3.0
"""Seconds that a closing shovel waits for the Store to commit its last acks and requeues and end the stream."""


class StreamingStore(Store):
    """A Store client that exposes the raw Consume stream, because the shovel does its own flow control."""

    async def run_stream(self, stream: Callable[[StoreServiceStub], Awaitable[None]]) -> None:
        """Run a gRPC stream to the Store's primary pod. The stream fails if a failover replaces that pod."""
        await self._route.run_stream(stream, self._route.endpoint())


class QueueReader(Source):
    """A shovel source that consumes a Store queue.

    Each message gets a number for deduplication. Its queue position alone would not be unique, because positions are
    reused after a restore from a backup, or after a restart that loses transient messages. The number therefore
    includes the time at which the Store received the message. Clocks can be set back, so the numbers do not always
    increase.
    """

    redelivers = True

    def __init__(self, store: StreamingStore, queue: pb.GetQueueResponse, shovel: str, clock: Clock) -> None:
        self._store = store
        self._name, self._uid = queue.status.name, queue.status.uid
        self._clock = clock
        self._offset: float | None = None
        """Seconds to add to a Store timestamp to convert it to the shovel's monotonic clock.

        This is needed because TTLs count from the Store's timestamps. It is None until the Store reports its time.
        """
        self._queue_ttl: int | None = None
        self._queue_ttl_from = 0
        """The Store's time, in milliseconds, from which the queue's current TTL applies to arriving messages.

        A message that the Store received earlier keeps the TTL under which it arrived.
        """
        self._stores_transients = False
        self._update(queue)
        self._start = pb.ConsumeStart(
            queue=self._name,
            consumer=shovel,
            exclusive=True,
            forwarding=True,
            unlimited_prefetch=True,
            credit=PREFETCH,
            credit_bytes=CREDIT_BYTES,
            max_response_bytes=LARGE_MESSAGE_LIMIT,
        )
        self._request = pb.ConsumeRequest()
        """The next Consume request, in which acknowledgements, requeues and flow-control credit are collected."""
        self._credit = 0
        """Flow-control credit, in messages, that the next request will grant to the Store.

        `hold` grants extra credit for undeliverable messages, and later takes it back. That can make this value
        negative until those messages are settled.
        """
        self._read_bytes = 0
        self._expired: dict[int, None] = {}
        """The deduplication numbers of the messages that the shovel has recently requeued because they had expired.

        If the Store delivers one again, the queue's current TTL does not apply to it.
        """
        self._due = asyncio.Event()
        self._closing = False
        self._responses: asyncio.Queue[pb.ConsumeResponse | Exception] = asyncio.Queue(1)
        # A task of its own, because cancelling a read would end the stream.
        self._receiving = asyncio.create_task(self._receive())

    def _update(self, queue: pb.GetQueueResponse) -> None:
        self._stores_transients |= queue.status.always_persistent
        if not queue.now_ms:  # A queue that is not running reports no time.
            return
        ttl = queue.ttl_ms if queue.HasField("ttl_ms") else None
        if self._offset is None:
            # The Store would not deliver an older message if this TTL applied to it.
            self._queue_ttl_from = queue.now_ms - (ttl or ZERO_TTL_MS)
        elif ttl != self._queue_ttl:
            self._queue_ttl_from = queue.now_ms
        self._queue_ttl = ttl
        # The response is older than this, so no message expires early.
        self._offset = self._clock.monotonic() - queue.now_ms / 1000

    async def read(self) -> list[Envelope]:
        """Wait for the next response of the Consume stream, and return its messages in order."""
        self._request.credit_bytes += self._read_bytes
        self._read_bytes = 0
        self._due.set()
        response = await self._responses.get()
        if isinstance(response, Exception):
            raise response
        self._read_bytes = response.credit_bytes
        batch = []
        block, stream, queue_ttl = -1, Stream("", ordered=False), self._queue_ttl
        for delivery in response.deliveries:
            message, position = delivery.message, delivery.position
            if position >> POSITION_BITS != block:
                block = position >> POSITION_BITS
                stream = Stream(f"{self._uid}/{block:x}", ordered=False)
            number = message.taken_ms << POSITION_BITS | position & _POSITION_MASK
            expiry = self._take_expiry(message, number) if queue_ttl is not None or message.HasField("ttl_ms") else None
            address, publisher = message.address, message.publisher
            # The source's own fields would count against the destination's size limit.
            message.taken_ms = message.number = 0
            message.address = message.publisher = message.only_queue = ""
            if self._stores_transients:
                message.transient = False
            # The copy is routed at once, and by its address: exchanges are local to their Store.
            message.ClearField("exchange")
            message.delay_ms = 0
            mark_forwarded(message)
            if HOPS_HEADER in message.headers:
                hops = parse_hops(message.headers[HOPS_HEADER])
                message.headers[HOPS_HEADER] = str(hops + 1)
                content = message.SerializeToString()
            else:
                hops, content = 0, message.SerializeToString() + FIRST_HOP
            batch.append(Envelope(content, address, stream, number, delivery.number, publisher, None, hops, expiry))
        return batch

    def _take_expiry(self, message: pb.Message, number: int) -> Expiry | None:
        """Compute when a message expires, and remove the TTL field from the message.

        Both the message's own TTL and the queue's TTL count. Returns None if neither applies.
        """
        # Another host's clock could be ahead of the Store's, so without that one the TTL counts from now.
        taken = self._clock.monotonic() if self._offset is None else message.taken_ms / 1000 + self._offset
        own = message.ttl_ms if message.HasField("ttl_ms") else None
        message.ClearField("ttl_ms")
        # A message that comes back after `expire` arrived while its queue had a longer TTL, which still applies to it.
        is_exempt = message.taken_ms < self._queue_ttl_from or number in self._expired
        ttls = [ttl for ttl in (own, None if is_exempt else self._queue_ttl) if ttl is not None]
        if not ttls:
            return None
        deadline = None if own is None else taken + own / 1000 if own else -inf
        return Expiry(taken + (min(ttls) or ZERO_TTL_MS) / 1000, deadline)

    async def ack(self, batch: Sequence[Envelope]) -> None:
        """Acknowledge the messages of `batch` to the Store. The acks are sent with the next Consume request."""
        self._settle(batch, pb.DISPOSITION_ACK)

    def expire(self, batch: Sequence[Envelope]) -> None:
        """Requeue messages, so that the queue itself expires, counts and dead-letters them."""
        self._expired = dict.fromkeys([*self._expired, *(sent.number for sent in batch)][-2 * PREFETCH :])
        self._settle(batch, pb.DISPOSITION_REQUEUE)

    def hold(self, count: int) -> None:
        """Let the Store send `count` more messages, to make up for messages that stay unacknowledged.

        A negative `count` takes that extra flow-control credit back.
        """
        self._credit += count
        self._due.set()

    def _settle(self, batch: Sequence[Envelope], disposition: pb.Disposition) -> None:
        numbers, start = [sent.receipt for sent in batch], 0
        for at in range(1, len(numbers) + 1):
            if at == len(numbers) or numbers[at] != numbers[at - 1] + 1:
                self._request.settlements.add(first=numbers[start], count=at - start, disposition=disposition)
                start = at
        self._credit += len(numbers)
        self._due.set()

    async def backlog(self) -> int:
        """Return the number of messages in the source queue, except those that it is waiting to dead-letter.

        The shovel never receives those messages, so counting them would make its lag grow forever.
        """
        self._update(queue := await self._store.queue(self._name))
        return total_messages(queue.status) - queue.status.dead_letters_pending

    async def _write(self, call: Any) -> None:
        with suppress(AioRpcError, asyncio.InvalidStateError):  # `_receive` gets the error.
            await call.write(pb.ConsumeRequest(start=self._start))
            async with RequestWriter(call) as requests:
                requests.start(pb.ConsumeRequest)
                while not self._closing:
                    self._due.clear()
                    request, self._request = self._request, pb.ConsumeRequest()
                    request.credit = max(self._credit, 0)
                    self._credit -= request.credit
                    if request.ByteSize():
                        await requests.write(request)
                    await self._due.wait()
            # The unsettled deliveries return to the queue without counting against its `deliveryLimit`.
            self._request.last_seen = 0
            await call.write(self._request)
            await call.done_writing()

    async def _receive(self) -> None:
        failure: Exception = EndpointError("the store has ended the Consume stream")
        try:
            with service_errors(), cut_off():
                await self._store.run_stream(self._stream)
        except ForebayError as error:
            failure = error
        if not self._closing:
            await self._responses.put(failure)

    async def _stream(self, stub: StoreServiceStub) -> None:
        consume: Any = stub.Consume
        call = consume()
        writing = asyncio.create_task(self._write(call))
        try:
            while response := await call.read():
                if response.deliveries and not self._closing:
                    await self._responses.put(response)
                del response  # It may be large.
        finally:
            call.cancel()
            await cancel_and_wait(writing)

    async def close(self) -> None:
        """Send the remaining acks and requeues to the Store, and wait up to `CLOSE_SECONDS` for the stream to end."""
        self._closing = True
        self._due.set()
        with suppress(asyncio.QueueEmpty):
            self._responses.get_nowait()
        try:
            await asyncio.wait([self._receiving], timeout=CLOSE_SECONDS)
        finally:
            await cancel_and_wait(self._receiving)


@asynccontextmanager
async def open_queue(spec: StoreSource, location: Location, shovel: str, *, clock: Clock) -> AsyncIterator[QueueReader]:
    """Connect to a Store, and yield a shovel source that is the exclusive consumer of the queue `spec.queue`."""
    async with StreamingStore.connect(*location) as store:
        reader = QueueReader(store, await store.queue(spec.queue), shovel, clock)
        try:
            yield reader
        finally:
            await reader.close()
