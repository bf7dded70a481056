"""The blocking client for the conduit service."""

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import Any, Self
from weakref import WeakSet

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
from forebay.client.errors import ClientError
from forebay.client.secret import mount_of, read_pods
from forebay.client.sync.background import LOOP, SyncClient
from forebay.client.sync.callback_thread import CallbackThread
from forebay.client.sync.end_future import EndFuture
from forebay.client.sync.method_help import documented_like
from forebay.client.sync.unreachable_publishers import UnreachablePublishers
from forebay.client.sync.wrapping import Receiver, SyncHandle, blocking, listing, opening, refuse_async, without_exit
from forebay.common.arguments import Directory, Seconds, as_seconds
from forebay.pb.conduit.v1 import conduit_pb2 as pb

_CONSUMERS: WeakSet[Consumer] = WeakSet()


class SyncPublisher(SyncHandle[Publisher]):
    """A blocking version of the conduit `Publisher`, whose methods take the same arguments.

    The batches of concurrent calls can be sent in one gRPC request.
    """

    publish = blocking(Publisher.publish, "Publish a batch, and wait for its outcome.")
    deliver = blocking(
        Publisher.deliver,
        """Publish samples until a subscription has taken each, and return the number of attempts.

        Samples may arrive more than once. The call waits while there is an `obstacle`, such as a missing subscriber.
        Its only time limit is the client's `timeout`, after which it raises `DeadlineExceededError`.
        """,
    )
    """Publish samples, and wait until each one is in the queue of at least one subscription.

    The wait is limited by the client's `timeout`.
    """
    drained = blocking(Publisher.drained, "Wait until the subscribers have acknowledged all samples sent so far.")
    matched = blocking(Publisher.matched, "Return whether samples would reach a subscriber now.")
    obstacle = blocking(Publisher.obstacle, "Return why samples would not be delivered now, or an empty string.")

    _finalizer: object = None
    """A helper object that is garbage-collected together with this `SyncPublisher`.

    Its finalizer marks the underlying asyncio publisher as unused, so that it can be closed.
    """

    @property
    def unmatched(self) -> int:
        """Number of samples that the node accepted, but that reached no subscriber."""
        return self._target.unmatched

    @property
    def lost_samples(self) -> int:
        """Number of samples that the node accepted, but that are counted as lost for a subscribing peer.

        This happens when the peer closes, or its session ends, before it has confirmed receiving them.
        """
        return self._target.lost_samples

    def close(self) -> None:
        """Wait up to five seconds for the calls in flight, and undeclare the publisher."""
        LOOP.run(self._target.close, None)


class SyncSubscription(SyncHandle[Subscription]):
    """A blocking conduit `Subscription`. Iterate over it, or call `receive`."""

    pull = blocking(Subscription.pull, "Request the samples that peers have buffered for a pull subscription.")

    def __init__(self, target: Subscription, owner: SyncAttachment) -> None:
        """Wrap an asyncio `Subscription` for use from blocking code.

        Applications get this object from `SyncAttachment.subscribe`.
        """
        super().__init__(target, owner)
        target._progress.waits = False  # The application does not run on the event loop.
        self._receiver = Receiver(target, target._fill)

    @property
    def missed(self) -> int:
        """Number of samples dropped because they were read too slowly: unreliable ones, or any with `SLOW_DROP`."""
        return self._target.missed

    @property
    def interruptions(self) -> int:
        """Number of times that the subscription has reconnected. Samples may have been missed each time."""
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

    flush = blocking(Consumer.flush, "Wait until the node has deleted all samples that were acknowledged so far.")

    def __init__(self, target: Consumer, owner: SyncConduitClient) -> None:
        """Wrap the asyncio `Consumer` of a durable subscription for use from blocking code.

        Applications get this object from `SyncConduitClient.consume`.
        """
        super().__init__(target, owner)
        self._receiver = Receiver(target, target._fill)
        _CONSUMERS.add(target)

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
        LOOP.get()  # A forked process must not take its parent's deliveries.
        # The last delivery goes through the event loop, which then reads ahead.
        return self._target._take(leaving=1) or self._receiver.receive(timeout)

    def ack(self, delivery: DurableDelivery, count: int | None = None) -> None:
        """Acknowledge a delivery and all earlier ones. See `Consumer.ack`."""
        if count is None and self._target._may_gather(delivery):
            LOOP.get().call_soon_threadsafe(self._target._gather, delivery.incarnation, delivery.last_position)
        else:
            self._call(lambda consumer: consumer.ack(delivery, count))

    def stop(self) -> None:
        """End the iteration, but keep `ack` working until `close`. Any thread or signal handler may call it."""
        self._target._stopped = True
        LOOP.get().call_soon_threadsafe(self._target.stop)

    def close(self) -> None:
        """Close the consumer. Unacknowledged samples are delivered to the subscription's next consumer."""
        LOOP.run(partial(_release, self._client, self._target), None)


@LOOP.at_exit
def _flush_consumers() -> None:
    """At program exit, send the gathered acknowledgements of the consumers that were not closed."""
    with suppress(ClientError):  # A forked process cannot send them, and they belong to its parent.
        for consumer in list(_CONSUMERS):
            LOOP.run(consumer._hand_over, None)


class SyncResponder(SyncHandle[QueryResponder]):
    """Answers queries until it is closed. Create it with `SyncAttachment.answer`."""

    def close(self) -> None:
        """Stop answering."""
        LOOP.run(self._target.close, None)


class SyncAttachment(SyncHandle[Attachment]):
    """A blocking `Attachment`, whose methods take the same arguments. Create it with `SyncConduitClient.attach`."""

    resource = blocking(Attachment.resource, "Define a resource, and wait until the connected peers have accepted it.")
    selection = blocking(Attachment.selection, "Bind an ID to a URI pattern.")
    binding = blocking(Attachment.binding, "Declare an additional ID for the URI of a resource or selection.")
    token = blocking(Attachment.token, "Declare a liveliness token.")
    undeclare = blocking(Attachment.undeclare, "Withdraw a resource, selection, binding or token.")

    def __init__(self, target: Attachment, owner: SyncConduitClient) -> None:
        """Wrap an asyncio `Attachment` (a session with a conduit node) for use from blocking code.

        Applications get this object from `SyncConduitClient.attach`.
        """
        super().__init__(target, owner)
        self._ended = EndFuture()
        self._ended.follow(target.ended)
        self._unreachable = UnreachablePublishers()

    @property
    def attached(self) -> bool:
        """Whether this session is currently connected to the conduit node. It is False during a reconnect."""
        return self._target.attached

    @property
    def ended(self) -> Future[None]:
        """A future that completes when this session with the node has closed.

        If the client has given up reconnecting, the future fails with the error that caused that.
        """
        return self._ended

    @documented_like(Attachment.publisher)
    def publisher(
        self,
        resource: int | str,
        *,
        reliable: bool | None = None,
        congestion: pb.Congestion | None = None,
        deadline: Seconds | None = None,
        conduit: int = 0,
        switching: bool = False,
        history: int = 0,
        merge: bool = False,
    ) -> SyncPublisher:
        """Declare a publisher. Reuse it for all samples of the resource, because declaring takes a round trip.

        A publisher is closed automatically when it is garbage-collected, with two exceptions. Publishers with `history`
        stay open. So does the first garbage-collected publisher for each combination of resource and options.
        """
        options: dict[str, Any] = {
            "reliable": reliable,
            "congestion": congestion,
            "deadline": deadline,
            "conduit": conduit,
            "switching": switching,
            "merge": merge,
        }
        publisher = opening(Attachment.publisher, SyncPublisher)(self, resource, history=history, **options)
        if not history:  # Closing it would discard the history.
            publisher._finalizer = self._unreachable.watch(publisher._target, (resource, *options.values()))
        return publisher

    def subscribe(
        self,
        resource: int | str,
        *,
        mode: pb.SubscriptionMode | None = None,
        history: int = 0,
        slow: pb.Slow | None = None,
        queued_samples: int = 0,
        period: pb.Period | None = None,
    ) -> SyncSubscription:
        """Subscribe to the samples of a resource, or of all resources that match a pattern.

        See `Attachment.subscribe`.
        """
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
        """Close this session with the node, which removes its publishers, subscribers and other declarations.

        Calls that are in flight first get up to five seconds to finish.
        """
        LOOP.run(partial(_release, self._client, self._target), None)


class _OwningClient(ConduitClient):
    """A `ConduitClient` that also closes its open sessions and consumers when it is closed.

    They would otherwise keep running on the background loop that all blocking clients share.
    """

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
            force = attachment.publisher("/plant/press/force")
            force.publish([b"17", b"18"])
    """

    node = blocking(ConduitClient.node, "Get the node's status.")
    declarations = listing(ConduitClient.declarations, "Iterate over the declarations of the node and its peers.")
    close_session = blocking(ConduitClient.close_session, "Close the session with a peer.")
    create_subscription = blocking(
        ConduitClient.create_subscription, "Create a durable subscription, or change the limits of an existing one."
    )
    subscription = blocking(ConduitClient.subscription, "Get a durable subscription.")
    subscriptions = blocking(ConduitClient.subscriptions, "List the durable subscriptions.")
    delete_subscription = blocking(ConduitClient.delete_subscription, "Delete a durable subscription and its samples.")

    _list_pods: Callable[[], list[str]] | None = None

    @classmethod
    def from_secret(cls, directory: Directory | None = None, **options: Any) -> Self:
        """Create a client from a Secret that the operator wrote. See `ConduitClient.from_secret`."""
        client = super().from_secret(directory, **options)
        client._list_pods = partial(read_pods, client._address, mount_of(directory))
        return client

    def attach(self, program: str = "", *, retry_timeout: Seconds = math.inf) -> SyncAttachment:
        """Open a session with the node, in which to publish, subscribe and answer queries. See `ConduitClient.attach`.

        If the node is down, this raises `UnavailableError` at once. `retry_timeout` applies only to later reconnects.
        """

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
        """Send a query to the connected peers, and return their responses. See `ConduitClient.query`."""

        async def query() -> list[pb.QueryResponse]:
            return [reply async for reply in self._connected().query(uri, payload, deadline=deadline)]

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
