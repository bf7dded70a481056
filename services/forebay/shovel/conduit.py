"""Lets a shovel read from a durable conduit subscription, or publish to a conduit URI."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from datetime import UTC, datetime

from forebay.api.v1alpha1.shovel import ConduitDestination, ConduitSource
from forebay.client.conduitservice import ConduitClient, Consumer, Publisher
from forebay.common.grpc.proto_wire import field_header
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.store.v1.store_pb2 import Message
from forebay.protocols.conduit.audience import NO_DURABLE
from forebay.protocols.conduit.deliver_call import DeliverCall
from forebay.shovel.endpoints import BATCH_MESSAGES, FIRST_HOP, Envelope, Location, Outcome, Source, Stream

PREFETCH = 4 * BATCH_MESSAGES
"""Maximum number of samples that the shovel has received from a subscription and not acknowledged.

It is large enough for further batches to arrive while one batch is being delivered and another is being acknowledged.
"""
BODY = Message.BODY_FIELD_NUMBER
URI_HEADER = "x-conduit-uri"
PEER_HEADER = "x-conduit-peer"
TIME_HEADER = "x-conduit-time"
DURABLE_REMEDY = "; or, for a device, which cannot have one, set durable: false in the Shovel's destination"


class SubscriptionReader(Source):
    """A shovel source that consumes a durable conduit subscription.

    Each sample's position in the subscription is used for deduplication. Positions increase, and are not reused unless
    the subscription is deleted and created again.
    """

    cumulative = True

    def __init__(self, client: ConduitClient, consumer: Consumer, name: str) -> None:
        self._client = client
        self._consumer = consumer
        self._name = name

    async def read(self) -> list[Envelope]:
        """Wait for deliveries of the subscription, and return their samples in order."""
        batch = []
        for delivery in await self._consumer.read():
            stream, address = Stream(delivery.incarnation, ordered=True), delivery.uri.strip("/").replace("/", ".")
            common = Message(headers={URI_HEADER: delivery.uri, PEER_HEADER: delivery.peer_id.hex()})
            if delivery.time:
                common.headers[TIME_HEADER] = datetime.fromtimestamp(delivery.time, UTC).isoformat("T", "milliseconds")
            headers = common.SerializeToString() + FIRST_HOP
            for position, sample in enumerate(delivery.samples, delivery.position):
                content = b"".join((field_header(BODY, len(sample)), sample, headers))
                batch.append(Envelope(content, address, stream, position, delivery))
        return batch

    async def ack(self, batch: Sequence[Envelope]) -> None:
        """Acknowledge the last sample of `batch`, and with it all earlier ones."""
        last = batch[-1]
        await self._consumer.ack(last.receipt, last.number - last.receipt.position + 1)
        await self._consumer.flush()

    async def backlog(self) -> int:
        """Return the number of unacknowledged samples in the subscription."""
        return (await self._client.subscription(self._name)).samples


@asynccontextmanager
async def open_subscription(spec: ConduitSource, location: Location, _: str) -> AsyncIterator[SubscriptionReader]:
    """Open a durable conduit subscription as a shovel's source. Create it first if `spec.create` is set."""
    async with ConduitClient.connect(*location) as client:
        if new := spec.create:
            await client.create_subscription(
                spec.subscription,
                new.uri,
                max_samples=new.max_samples or 0,
                max_bytes=new.max_bytes or 0,
                max_stored_bytes=new.max_stored_bytes or 0,
                remove_limits=[field for field, value in new if value == 0],
            )
        async with client.consume(spec.subscription, prefetch=PREFETCH, timeout=0) as consumer:
            yield SubscriptionReader(client, consumer, spec.subscription)


class SampleWriter:
    """A shovel destination that publishes messages as reliable conduit samples.

    A message counts as delivered once a subscription has received it. With `durable`, a durable subscription must have
    stored it.
    """

    def __init__(self, publisher: Publisher, *, durable: bool = False, skip_suspended: bool = False) -> None:
        self._publisher = publisher
        self._durable = durable
        self._skip_suspended = skip_suspended

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """Publish the message bodies of `batch` as conduit samples, in one attempt.

        Returns the messages that must be retried or are undeliverable.
        """
        publisher = self._publisher
        # Unlike `Publisher.deliver`, this returns after one attempt, so that the shovel can report why it waits.
        if obstacle := await publisher.obstacle(durable=self._durable, skip_suspended=self._skip_suspended):
            return Outcome(list(batch), obstacle + (DURABLE_REMEDY if obstacle == NO_DURABLE else ""))
        samples = [envelope.message.body for envelope in batch]
        call = DeliverCall(samples, durable=self._durable, skip_suspended=self._skip_suspended)
        result, verdict = await publisher.attempt(call)
        if verdict.must_repeat:
            # Only a problem makes the shovel back off, and continue with a single sample.
            return Outcome(list(batch[verdict.delivered :]), verdict.problem)
        rest = list(batch[result.accepted :])
        if result.reason != "SAMPLE_TOO_LARGE":
            return Outcome(rest, (result.problem or "the node did not accept all samples") if rest else "")
        if len(rest) == 1:
            return Outcome(undeliverable=[(rest[0], result.problem)])
        # The node refuses the whole batch for one sample, so halve it until that sample is alone.
        half = len(rest) // 2
        outcome = await self.send(rest[:half], on_blocked)
        outcome.retry += rest[half:]
        return outcome


@asynccontextmanager
async def open_uri(spec: ConduitDestination, location: Location, shovel: str) -> AsyncIterator[SampleWriter]:
    """Connect to a conduit node, and yield a shovel destination that publishes samples to `spec.uri`.

    If the publisher's send window is full, it waits without a time limit.
    """
    async with ConduitClient.connect(*location) as client, client.attach(shovel, retry_timeout=0) as attachment:
        publisher = await attachment.publisher(spec.uri, reliable=True, congestion=pb.CONGESTION_BLOCK, deadline=0)
        yield SampleWriter(publisher, durable=spec.durable, skip_suspended=spec.skip_suspended)
