"""A Store queue as a source.

- A message is acknowledged only when the pump says so. If the stream ends first, the queue delivers it again.
- A message that expires in the shovel is requeued, so that its queue expires, counts and dead-letters it.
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
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime import Clock
from forebay.runtime.errors import ForebayError
from forebay.runtime.grpc.limits import LARGE_MESSAGE_LIMIT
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
from forebay.util.queue_depth import total_messages

PREFETCH = 2 * BATCH_MESSAGES
"""Unsettled deliveries, apart from held ones. The next batch arrives while one is being delivered. Acknowledgements are
not awaited, so only this limits how many confirmed messages a queue can redeliver."""
CREDIT_BYTES = 2 * BATCH_BYTES
"""What the Store may send beyond the responses that the shovel has finished reading."""
POSITION_BITS = 22
"""Bits of a message's position in its number. The time of receipt has the others, and the stream's name the rest."""
_POSITION_MASK = (1 << POSITION_BITS) - 1
ZERO_TTL_MS = 1000
"""Time within which a message with a TTL of 0 must be delivered, as in a Store."""
CLOSE_SECONDS = 3.0
"""Time for the Store to commit the last settlements and end the stream."""


class StreamingStore(Store):
    """Gives access to the Consume stream itself, because the shovel's credit follows rules of its own."""

    async def run_stream(self, stream: Callable[[StoreServiceStub], Awaitable[None]]) -> None:
        """Run a stream that fails when the primary is replaced; see `PrimaryRoute.run_stream`."""
        await self._route.run_stream(stream, self._route.endpoint())


class QueueReader(Source):
    """Consumes a queue.

    Positions alone do not identify messages: they are used again after a restore from a backup, or a restart that loses
    transient messages. So a number includes the time of receipt. Clocks can be set back, so streams are not ordered.
    """

    redelivers = True

    def __init__(self, store: StreamingStore, queue: pb.GetQueueResponse, shovel: str, clock: Clock) -> None:
        self._store = store
        self._name, self._uid = queue.status.name, queue.status.uid
        self._clock = clock
        self._offset: float | None = None
        """Converts the Store's clock, on which TTLs count, to the shovel's. None until the Store has reported it."""
        self._queue_ttl: int | None = None
        self._queue_ttl_from = 0
        """Time of receipt before which a message may have arrived under another TTL of the queue, which it keeps."""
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
        """What to send next."""
        self._credit = 0
        """Credit to grant; negative if deliveries that were held are not yet settled."""
        self._read_bytes = 0
        self._expired: dict[int, None] = {}
        """The numbers of the messages that were last returned as expired."""
        self._due = asyncio.Event()
        self._closing = False
        self._responses: asyncio.Queue[pb.ConsumeResponse | Exception] = asyncio.Queue(1)
        # A task of its own, because cancelling a read would end the stream.
        self._receiving = asyncio.create_task(self._receive())

    def _update(self, queue: pb.GetQueueResponse) -> None:
        self._stores_transients |= queue.status.always_persistent
        if not queue.now_ms:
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
        """See `Source`."""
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
        """Remove a message's TTL, and return when it expires."""
        # Another host's clock could be ahead of the Store's, so without that one the TTL counts from now.
        taken = self._clock.monotonic() if self._offset is None else message.taken_ms / 1000 + self._offset
        own = message.ttl_ms if message.HasField("ttl_ms") else None
        message.ClearField("ttl_ms")
        # A message that comes back after `expire` arrived while its queue had a longer TTL, which still applies to it.
        is_exempt = message.taken_ms < self._queue_ttl_from or number in self._expired
        ttls = [each for each in (own, None if is_exempt else self._queue_ttl) if each is not None]
        if not ttls:
            return None
        deadline = None if own is None else taken + own / 1000 if own else -inf
        return Expiry(taken + (min(ttls) or ZERO_TTL_MS) / 1000, deadline)

    async def ack(self, batch: Sequence[Envelope]) -> None:
        """See `Source`."""
        self._settle(batch, pb.DISPOSITION_ACK)

    def expire(self, batch: Sequence[Envelope]) -> None:
        """Requeue messages, so that the queue itself expires, counts and dead-letters them."""
        self._expired = dict.fromkeys([*self._expired, *(each.number for each in batch)][-2 * PREFETCH :])
        self._settle(batch, pb.DISPOSITION_REQUEUE)

    def hold(self, count: int) -> None:
        """See `Source`."""
        self._credit += count
        self._due.set()

    def _settle(self, batch: Sequence[Envelope], disposition: pb.Disposition) -> None:
        numbers, start = [each.receipt for each in batch], 0
        for at in range(1, len(numbers) + 1):
            if at == len(numbers) or numbers[at] != numbers[at - 1] + 1:
                self._request.settlements.add(first=numbers[start], count=at - start, disposition=disposition)
                start = at
        self._credit += len(numbers)
        self._due.set()

    async def backlog(self) -> int:
        """See `Source`. The queue's dead letters never reach the Shovel, so they would make its lag grow forever."""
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
        """Send the remaining settlements, and wait until the Store has ended the stream."""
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
    """Become the exclusive consumer of a queue."""
    async with StreamingStore.connect(*location) as store:
        reader = QueueReader(store, await store.queue(spec.queue), shovel, clock)
        try:
            yield reader
        finally:
            await reader.close()
