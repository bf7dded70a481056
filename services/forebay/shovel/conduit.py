"""A durable subscription as a source, and a conduit URI as a destination."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager

from forebay.api.v1alpha1.shovel import ConduitDestination, ConduitSource
from forebay.client.conduitservice import ConduitClient, Consumer, Publisher, SamplesLostError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.store.v1.store_pb2 import Message
from forebay.protocols.conduit.audience import NO_SUBSCRIBER
from forebay.runtime.grpc.proto_wire import field_header
from forebay.shovel.endpoints import BATCH_MESSAGES, FIRST_HOP, Envelope, Location, Outcome, Source, Stream

PREFETCH = 4 * BATCH_MESSAGES
"""Further batches arrive while one is being delivered and another acknowledged."""
BODY = Message.BODY_FIELD_NUMBER
URI_HEADER, PEER_HEADER = "x-conduit-uri", "x-conduit-peer"


class SubscriptionReader(Source):
    """Consumes a durable subscription, whose positions ascend and are never used twice within an incarnation."""

    cumulative = True

    def __init__(self, client: ConduitClient, consumer: Consumer, name: str) -> None:
        self._client = client
        self._consumer = consumer
        self._name = name

    async def read(self) -> list[Envelope]:
        """See `Source`."""
        batch = []
        for delivery in await self._consumer.read():
            stream, address = Stream(delivery.incarnation, ordered=True), delivery.uri.strip("/").replace("/", ".")
            common = Message(headers={URI_HEADER: delivery.uri, PEER_HEADER: delivery.peer_id.hex()})
            headers = common.SerializeToString() + FIRST_HOP
            for position, sample in enumerate(delivery.samples, delivery.position):
                content = b"".join((field_header(BODY, len(sample)), sample, headers))
                batch.append(Envelope(content, address, stream, position, delivery))
        return batch

    async def ack(self, batch: Sequence[Envelope]) -> None:
        """See `Source`."""
        last = batch[-1]
        await self._consumer.ack(last.receipt, last.number - last.receipt.position + 1)

    async def backlog(self) -> int:
        """See `Source`."""
        return (await self._client.subscription(self._name)).samples


@asynccontextmanager
async def open_subscription(spec: ConduitSource, location: Location, _: str) -> AsyncIterator[SubscriptionReader]:
    """Create the subscription if the spec asks for that, and become its consumer."""
    async with ConduitClient.connect(*location) as client:
        if new := spec.create:
            await client.create_subscription(
                spec.subscription,
                new.uri,
                max_samples=new.max_samples or 0,
                max_bytes=new.max_bytes or 0,
                max_stored_bytes=new.max_stored_bytes or 0,
            )
        async with client.consume(spec.subscription, prefetch=PREFETCH, timeout=0) as consumer:
            yield SubscriptionReader(client, consumer, spec.subscription)


class SampleWriter:
    """Publishes reliable samples, and waits until a subscription has taken them."""

    def __init__(self, publisher: Publisher, *, durable: bool = False, skip_suspended: bool = False) -> None:
        self._publisher = publisher
        self._durable = durable
        self._skip_suspended = skip_suspended

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """See `Destination`."""
        publisher = self._publisher
        # Unlike `Publisher.deliver`, this returns after one attempt, so that the shovel can report why it waits.
        if obstacle := await publisher.obstacle(durable=self._durable, skip_suspended=self._skip_suspended):
            return Outcome(list(batch), obstacle)
        client, lost, unmatched = publisher.client, publisher.lost_samples, publisher.unmatched
        result, taken = await publisher.attempt(
            [envelope.message.body for envelope in batch], skip_suspended=self._skip_suspended
        )
        if publisher.lost_samples > lost and not (self._skip_suspended and taken):
            return Outcome(list(batch), str(SamplesLostError(publisher.lost_samples - lost, "a subscriber was away")))
        if taken < result.accepted:
            # A problem would make the shovel back off, and offer a subscriber that has just appeared only one sample.
            is_for_new_subscriber = (publisher.client, publisher.unmatched) == (client, unmatched)
            return Outcome(list(batch[taken:]), "" if is_for_new_subscriber else NO_SUBSCRIBER)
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
    """Attach to a node, and declare a publisher that waits for window space indefinitely."""
    async with ConduitClient.connect(*location) as client, client.attach(shovel, retry_timeout=0) as attachment:
        publisher = await attachment.publisher(spec.uri, reliable=True, congestion=pb.CONGESTION_BLOCK, deadline=0)
        yield SampleWriter(publisher, durable=spec.durable, skip_suspended=spec.skip_suspended)
