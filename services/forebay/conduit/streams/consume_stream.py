"""The Consume stream: sends a durable subscription's stored samples to a consumer, up to its prefetch limit."""

from collections import deque
from collections.abc import AsyncGenerator

from forebay.common.errors import FailedPreconditionError, UnavailableError
from forebay.conduit.durable.subscription import DurableSubscription
from forebay.conduit.errors import RETRY_SECONDS, stopping
from forebay.conduit.streams.subscribe_stream import ENVELOPE_BYTES
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime.grpc.response_size import batches, exceeds_receive_limit, receive_limit
from forebay.spill import SpillAnswerError, SpillError

DEFAULT_PREFETCH = 4096
MAX_PREFETCH = 65_536


class ConsumeStream:
    """One Consume call. It starts at the oldest unacknowledged sample."""

    def __init__(self, subscription: DurableSubscription, request: pb.ConsumeRequest) -> None:
        self._subscription = subscription
        self._prefetch = request.prefetch or DEFAULT_PREFETCH
        self._receive_limit = receive_limit(request.max_response_bytes)
        self._sent: deque[range] = deque()
        """The sequence numbers of the samples that the consumer has yet to acknowledge.

        There is one range for each batch that it was sent.
        """
        self._cursor = 0
        self._ended = False

    def end(self) -> None:
        """End the stream because the service is shutting down."""
        self._ended = True
        self._subscription.changed.wake()

    async def run(self) -> AsyncGenerator[pb.ConsumeResponse]:
        """Yield responses with the subscription's stored samples. The first response has no samples.

        Raises `ServiceError`.
        """
        subscription, log = self._subscription, self._subscription.log
        await subscription.ready()
        yield self._response([])
        while True:
            await subscription.ready()
            if self._ended:
                raise stopping()
            self._cursor, end = max(self._cursor, log.state.acknowledged), log.end
            credit = self._credit(log.state.acknowledged)
            if credit <= 0 or self._cursor >= end:
                await subscription.changed.wait()
                continue
            deliveries = await self._read(credit)
            if not deliveries:
                self._cursor = end
            for delivery in deliveries:
                self._sent.append(range(delivery.position, delivery.position + len(delivery.samples)))
                self._cursor = self._sent[-1][-1]
            for part in filter(None, batches(deliveries)):
                yield self._response(part)

    def heartbeat(self) -> pb.ConsumeResponse:
        """Return a keepalive response without samples.

        A completely empty response would make clients think that the subscription had been recreated.
        """
        return self._response([])

    def _credit(self, acknowledged: int) -> int:
        """Return how many more samples the consumer may be sent before it reaches its prefetch limit."""
        sent = self._sent
        while sent and sent[0][-1] <= acknowledged:
            sent.popleft()
        if sent:
            sent[0] = range(max(sent[0].start, acknowledged + 1), sent[0].stop)
        return self._prefetch - sum(map(len, sent))

    async def _read(self, count: int) -> list[pb.Delivery]:
        try:
            deliveries = await self._subscription.log.read(self._cursor, count)
        except SpillAnswerError as error:
            raise FailedPreconditionError(str(error), reason="UNREADABLE") from error
        except SpillError as error:
            self._subscription.check_lease()
            problem = f"the Spill cannot be used: {error}"
            raise UnavailableError(problem, reason="SPILL_UNAVAILABLE", retry_after=RETRY_SECONDS) from error
        if deliveries and (size := deliveries[0].ByteSize() + ENVELOPE_BYTES) > self._receive_limit:
            raise exceeds_receive_limit(size, self._receive_limit)
        return deliveries

    def _response(self, deliveries: list[pb.Delivery]) -> pb.ConsumeResponse:
        identity, state = self._subscription.identity, self._subscription.log.state
        return pb.ConsumeResponse(incarnation=identity.incarnation, deliveries=deliveries, dropped=state.dropped)
