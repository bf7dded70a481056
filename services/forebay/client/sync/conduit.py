"""The blocking client for the conduit service."""

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from functools import partial
from typing import Any, Self

from forebay.client.conduitservice import (
    Attachment,
    ConduitClient,
    Consumer,
    DurableDelivery,
    Publisher,
    QueryResponder,
    Subscription,
)
from forebay.client.conduitservice.pods import Pods
from forebay.client.secret import mount_of, read_pods
from forebay.client.sync.background import LOOP, SyncClient
from forebay.client.sync.callback_thread import CallbackThread
from forebay.client.sync.end_future import EndFuture
from forebay.client.sync.wrapping import Receiver, SyncHandle, blocking, listing, opening, refuse_async, without_exit
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime.arguments import Directory, Seconds, as_seconds


class SyncPublisher(SyncHandle[Publisher]):
    """A blocking conduit `Publisher`, whose methods take the same arguments. Concurrent calls share requests."""

    publish = blocking(Publisher.publish)
    """Publish a batch, and return its outcome."""
    deliver = blocking(Publisher.deliver)
    """Publish samples until a subscription has taken each, and return the number of attempts."""
    drained = blocking(Publisher.drained)
    """Wait until the subscribers have acknowledged all samples sent so far."""
    matched = blocking(Publisher.matched)
    """Return whether samples would reach a subscriber now."""
    obstacle = blocking(Publisher.obstacle)
    """Return why samples would not be delivered now, or an empty string."""

    @property
    def unmatched(self) -> int:
        """Number of accepted samples that no subscriber took."""
        return self._target.unmatched

    @property
    def lost_samples(self) -> int:
        """Number of accepted samples that a subscribing peer had not taken when it left."""
        return self._target.lost_samples

    def close(self) -> None:
        """Wait up to five seconds for the calls in flight, and undeclare the publisher."""
        LOOP.run(self._target.close, None)


class SyncSubscription(SyncHandle[Subscription]):
    """A blocking conduit `Subscription`. Iterate over it, or call `receive`."""

    pull = blocking(Subscription.pull)
    """Request the samples that peers have buffered for a pull subscription."""

    def __init__(self, target: Subscription, owner: "SyncAttachment") -> None:
        """Applications use `SyncAttachment.subscribe`."""
        super().__init__(target, owner)
        self._receiver = Receiver(target, target._fill)

    @property
    def missed(self) -> int:
        """Number of samples dropped because they were read too slowly, with `SLOW_DROP`."""
        return self._target.missed

    @property
    def interruptions(self) -> int:
        """Number of reconnects, each of which may have cost samples."""
        return self._target.interruptions

    def __iter__(self) -> Iterator[pb.Delivery]:
        return iter(self.receive, None)

    def receive(self, timeout: Seconds | None = None) -> pb.Delivery | None:
        """Wait for the next delivery.

        Args:
            timeout: Seconds to wait. None means no limit.

        Returns:
            The delivery, or None after the timeout or once the subscription is closed.

        Raises:
            ServiceError: The subscription has failed permanently.
        """
        return self._receiver.receive(timeout)

    def close(self) -> None:
        """Undeclare the subscriber, and end the iteration in all threads."""
        LOOP.run(self._target.close, None)


class SyncDurableConsumer(SyncHandle[Consumer]):
    """A blocking `Consumer` of a durable subscription. Iterate over it, or call `receive`."""

    ack = blocking(Consumer.ack)
    """Acknowledge a delivery and all earlier ones, and wait until the node has deleted them."""

    def __init__(self, target: Consumer, owner: "SyncConduitClient") -> None:
        """Applications use `SyncConduitClient.consume`."""
        super().__init__(target, owner)
        self._receiver = Receiver(target, target._fill)

    def __iter__(self) -> Iterator[DurableDelivery]:
        return iter(self.receive, None)

    def receive(self, timeout: Seconds | None = None) -> DurableDelivery | None:
        """Wait for the next delivery.

        Args:
            timeout: Seconds to wait. None means no limit.

        Returns:
            The delivery, or None after the timeout or once the consumer is stopped or closed.

        Raises:
            ServiceError: The subscription was deleted, or the stream failed permanently.
        """
        return self._receiver.receive(timeout)

    def stop(self) -> None:
        """End the iteration, but keep `ack` working until `close`. Any thread or signal handler may call it."""
        LOOP.get().call_soon_threadsafe(self._target.stop)

    def close(self) -> None:
        """Leave the unacknowledged samples to the next consumer."""
        LOOP.run(partial(_release, self._client, self._target), None)


class SyncResponder(SyncHandle[QueryResponder]):
    """Answers queries until it is closed. Create it with `SyncAttachment.answer`."""

    def close(self) -> None:
        """Stop answering."""
        LOOP.run(self._target.close, None)


class SyncAttachment(SyncHandle[Attachment]):
    """A blocking `Attachment`, whose methods take the same arguments. Create it with `SyncConduitClient.attach`."""

    publisher = opening(Attachment.publisher, SyncPublisher)
    """Declare a `SyncPublisher`."""
    resource = blocking(Attachment.resource)
    """Define a resource, and wait until all peers have accepted it."""
    selection = blocking(Attachment.selection)
    """Bind an ID to a URI pattern."""
    binding = blocking(Attachment.binding)
    """Declare an additional ID for the URI of a resource or selection."""
    token = blocking(Attachment.token)
    """Declare a liveliness token."""
    undeclare = blocking(Attachment.undeclare)
    """Withdraw a resource, selection, binding or token."""

    def __init__(self, target: Attachment, owner: "SyncConduitClient") -> None:
        """Applications use `SyncConduitClient.attach`."""
        super().__init__(target, owner)
        self._ended = EndFuture()
        self._ended.follow(target.ended)

    @property
    def attached(self) -> bool:
        """Whether it is attached to the node at present. This is false while it reconnects."""
        return self._target.attached

    @property
    def ended(self) -> Future[None]:
        """Completes when the attachment has closed, or with the error for which it has given up reconnecting."""
        return self._ended

    def subscribe(
        self,
        resource: int | str,
        *,
        mode: "pb.SubscriptionMode | None" = None,
        history: int = 0,
        slow: "pb.Slow | None" = None,
        queued_samples: int = 0,
        period: pb.Period | None = None,
    ) -> SyncSubscription:
        """Declare a subscriber. See `Attachment.subscribe`."""
        return opening(Attachment.subscribe, SyncSubscription)(
            self, resource, mode=mode, history=history, slow=slow, queued_samples=queued_samples, period=period
        )

    def answer(self, uri: str, answer: Callable[[pb.PeerQuery], Iterable[tuple[str, bytes]]]) -> SyncResponder:
        """Answer the queries of peers with a plain function, which runs in another thread. See `Attachment.answer`."""
        refuse_async("answer", answer)
        thread = CallbackThread("forebay-answer")

        async def answer_in_thread(query: pb.PeerQuery) -> list[tuple[str, bytes]]:
            return await thread.run(without_exit(lambda: list(answer(query))))

        return opening(Attachment.answer, SyncResponder)(self, uri, answer_in_thread)

    def close(self) -> None:
        """Wait up to five seconds for the calls in flight, and withdraw all declarations."""
        LOOP.run(partial(_release, self._client, self._target), None)


class _OwningClient(ConduitClient):
    """Closes its attachments and consumers, which would otherwise remain on the shared loop."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.opened: set[Attachment | Consumer] = set()

    async def release(self, opened: Attachment | Consumer) -> None:
        if opened in self.opened:
            self.opened.remove(opened)
            await opened.__aexit__(None, None, None)

    async def close(self) -> None:
        try:
            await asyncio.gather(*map(self.release, list(self.opened)))
        finally:
            await super().close()


class SyncConduitClient(SyncClient[_OwningClient]):
    """A blocking `ConduitClient` that any number of threads can share. Its methods take the same arguments.

    Closing it also closes its attachments and consumers.

    Example:

        with SyncConduitClient("127.0.0.1:7449") as client, client.attach("press") as attachment:
            attachment.publisher("/plant/press/force").publish([b"17", b"18"])
    """

    node = blocking(ConduitClient.node)
    """Get the node's status."""
    declarations = listing(ConduitClient.declarations)
    """Iterate over the declarations of the node and its peers."""
    close_session = blocking(ConduitClient.close_session)
    """Close the session with a peer."""
    create_subscription = blocking(ConduitClient.create_subscription)
    """Create a durable subscription, or change the limits of an existing one."""
    subscription = blocking(ConduitClient.subscription)
    """Get a durable subscription."""
    subscriptions = blocking(ConduitClient.subscriptions)
    """List the durable subscriptions."""
    delete_subscription = blocking(ConduitClient.delete_subscription)
    """Delete a durable subscription and its samples."""

    _list_pods: Callable[[], list[str]] | None = None

    @classmethod
    def from_secret(cls, directory: Directory | None = None, **options: Any) -> Self:
        """Create a client from a Secret that the operator wrote. See `ConduitClient.from_secret`."""
        client = super().from_secret(directory, **options)
        client._list_pods = partial(read_pods, client._address, mount_of(directory))
        return client

    def attach(self, program: str = "", *, retry_timeout: Seconds = math.inf) -> SyncAttachment:
        """Attach to the node now, to publish, subscribe and answer queries. See `ConduitClient.attach`."""

        async def attach(client: _OwningClient) -> SyncAttachment:
            attachment = await client.attach(program, retry_timeout=retry_timeout).__aenter__()
            client.opened.add(attachment)
            return SyncAttachment(attachment, self)

        return self._call(attach)

    def consume(self, name: str, *, prefetch: int = 0, timeout: Seconds = math.inf) -> SyncDurableConsumer:
        """Open the consumer of a durable subscription now. See `ConduitClient.consume`."""

        async def consume(client: _OwningClient) -> SyncDurableConsumer:
            consumer = await client.consume(name, prefetch=prefetch, timeout=timeout).__aenter__()
            client.opened.add(consumer)
            return SyncDurableConsumer(consumer, self)

        return self._call(consume)

    def query(self, uri: str, payload: bytes = b"", *, deadline: Seconds = 10.0) -> list[pb.QueryResponse]:
        """Send a query to all peers, and return their responses. See `ConduitClient.query`."""

        async def query() -> list[pb.QueryResponse]:
            return [each async for each in self._connected().query(uri, payload, deadline=deadline)]

        seconds = None if self._timeout is None else self._timeout + as_seconds("deadline", deadline)
        return LOOP.run(query, seconds, self._describe_timeout)

    def _connect(self) -> _OwningClient:
        client = _OwningClient.connect(self._address, self._tls)
        if self._list_pods:
            client._pods = Pods(client._channel, self._list_pods, self._tls)
        return client

    def _problem(self, client: _OwningClient) -> str:
        return client._channel.problem


async def _release(owner: SyncClient[_OwningClient], opened: Attachment | Consumer) -> None:
    if owner._client:
        await owner._client.release(opened)
