"""The gRPC handlers of ConduitService."""

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Protocol

import grpc

from forebay.common.ending import hand_over, until
from forebay.common.errors import FailedPreconditionError, NotFoundError, UnavailableError, invalid_field
from forebay.conduit.addresses import find_address
from forebay.conduit.declaration_handler import DeclarationHandler
from forebay.conduit.errors import RETRY_SECONDS, stopping, translate_errors
from forebay.conduit.node import ServiceNode
from forebay.conduit.statuses import (
    KINDS,
    connected_event,
    declaration,
    declaration_event,
    encode_page_token,
    node_status,
    paginate,
    peer_event,
)
from forebay.conduit.streams.answer_stream import AnswerStream
from forebay.conduit.streams.attachments import Attachment
from forebay.conduit.streams.declarations import Subscriber
from forebay.conduit.streams.publish_stream import PublishStream
from forebay.conduit.streams.publisher import Publisher
from forebay.conduit.streams.query_stream import QueryStream
from forebay.conduit.streams.subscribe_stream import SubscribeStream
from forebay.conduit.subscription_handler import SubscriptionHandler
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceServicer as GeneratedServicer
from forebay.protocols.conduit.declarations.declaration_registry import KnownDeclaration, inventory
from forebay.protocols.conduit.errors import UnknownPeerError, UnknownPublisherError
from forebay.runtime.grpc.first_request import read_first_request
from forebay.runtime.grpc.handlers import accepts_empty_responses, send_heartbeats
from forebay.runtime.grpc.interceptor import caller_of, current_client
from forebay.runtime.grpc.response_size import (
    batches,
    split,
)
from forebay.runtime.monitoring.audit import record_action

Context = grpc.aio.ServicerContext[Any, Any]

SERVICE = pb.DESCRIPTOR.services_by_name["ConduitService"].full_name
DEFAULT_PAGE_SIZE = 100
MAX_PAGE_SIZE = 1000
DEFAULT_CLOSE_REASON = "closed at a client's request"
FLUSH_SHARE = 0.05
"""Maximum fraction of the shutdown grace period spent waiting to send subscribers their queued samples.

The streams of slower subscribers stay open while the shutdown proceeds. An equal fraction, at the end of the grace
period, is reserved for closing the gRPC streams.
"""


class Stream(Protocol):
    """A long-running response stream."""

    def end(self) -> None:
        """End the stream because the service is shutting down."""


class ConduitServicer(GeneratedServicer):
    """Validates requests and connects streams to the node. The proto file documents each method."""

    def __init__(self) -> None:
        self.node: ServiceNode | None = None
        """The running node, or None until the service is configured."""
        self._ending = asyncio.Event()
        self._streams: set[Stream] = set()

    @property
    def has_queries(self) -> bool:
        """Whether a client is waiting for the replies to a query, or has a query to answer."""
        return any(
            isinstance(stream, QueryStream) or (isinstance(stream, AnswerStream) and stream.busy)
            for stream in self._streams
        )

    async def finish_queries(self) -> None:
        """Stop passing the queries of peers to clients, and wait until the running queries have finished."""
        for stream in self._streams:
            if isinstance(stream, AnswerStream):
                stream.refuse_queries()
        await until(lambda: not self.has_queries)

    def end(self) -> None:
        """End all long-running streams."""
        self._ending.set()
        for stream in self._streams:
            stream.end()

    async def flush_subscribers(self, deadline: float) -> None:
        """At shutdown, wait briefly until subscribers have been sent their queued samples.

        The streams of slower subscribers may stay open almost until `deadline`.
        """
        grace = deadline - asyncio.get_running_loop().time()
        margin = grace * FLUSH_SHARE
        # Streams go on while queries finish, and only their end shows which subscribers are behind.
        await hand_over(self._ending.wait(), grace - 2 * margin)
        await hand_over(until(lambda: not self._unflushed()), margin)
        for stream in self._unflushed():
            stream.linger(deadline - margin)

    def _unflushed(self) -> list[SubscribeStream]:
        return [stream for stream in self._streams if isinstance(stream, SubscribeStream) and not stream.is_flushed]

    async def Attach(self, request: pb.AttachRequest, context: Context) -> AsyncIterator[pb.AttachResponse]:
        """Open a client's session with the node, which lasts as long as this call.

        The first response has the token for the client's other calls. Later responses report refused or conflicting
        declarations.
        """
        node, changed = self._node(), asyncio.Event()
        client = node.attachments.attach(request.program, caller_of(context).names)
        client.wake = changed.set
        try:
            with self._set_on_shutdown(changed):
                yield pb.AttachResponse(client=client.token, peer_id=node.peer_id)
                send_heartbeats(context, pb.AttachResponse)
                while await self._wait_for_event(changed):
                    events, missed = client.take()
                    shown = [declaration_event(event, node.peer_id) for event in events]
                    for part in split(pb.AttachResponse(events=shown, missed=missed)):
                        yield part
        finally:
            node.attachments.detach(client)

    async def DeclareResource(self, request: pb.DeclareResourceRequest, context: Context) -> pb.DeclareResourceResponse:
        """Assign a numeric ID to a URI, and wait until the assignment has been accepted or refused."""
        return await self._handler(request.client, context).resource(request)

    async def DeclareSelection(
        self, request: pb.DeclareSelectionRequest, context: Context
    ) -> pb.DeclareSelectionResponse:
        """Declare a selection: a numeric ID that stands for a URI pattern."""
        return self._handler(request.client, context).selection(request)

    async def DeclareBinding(self, request: pb.DeclareBindingRequest, context: Context) -> pb.DeclareBindingResponse:
        """Declare an additional numeric ID for a resource or for a URI pattern."""
        return self._handler(request.client, context).binding(request)

    async def DeclarePublisher(
        self, request: pb.DeclarePublisherRequest, context: Context
    ) -> pb.DeclarePublisherResponse:
        """Declare a publisher."""
        return self._handler(request.client, context).publisher(request)

    async def DeclareSubscriber(
        self, request: pb.DeclareSubscriberRequest, context: Context
    ) -> pb.DeclareSubscriberResponse:
        """Declare a subscriber."""
        return self._handler(request.client, context).subscriber(request)

    async def DeclareToken(self, request: pb.DeclareTokenRequest, context: Context) -> pb.DeclareTokenResponse:
        """Declare a liveliness token."""
        return self._handler(request.client, context).token(request)

    async def Undeclare(self, request: pb.UndeclareRequest, context: Context) -> pb.UndeclareResponse:
        """Withdraw a declaration."""
        node, client = self._client(request.client, context)
        declared = client.declared.get(request.declaration)
        node.attachments.undeclare(client, request.declaration)
        return pb.UndeclareResponse(taken=declared.queue.taken if isinstance(declared, Subscriber) else None)

    async def Publish(
        self, request_iterator: AsyncIterator[pb.PublishRequest], context: Context
    ) -> AsyncIterator[pb.PublishResponse]:
        """Publish the batches of samples that a client streams, and stream back the outcome of each batch."""
        opening = await read_first_request(request_iterator, self._ending, stopping)
        if opening is None:
            return
        node, client = self._client(opening.client, context)
        publisher = node.attachments.get(client, opening.publisher, Publisher)
        if publisher.written:
            raise FailedPreconditionError(f"another stream is writing to publisher {opening.publisher}: close it first")
        publisher.written = True
        try:
            with self._running(PublishStream(publisher)) as stream:
                send_heartbeats(context, stream.heartbeat)
                async for response in stream.run(opening, request_iterator):
                    yield response
        finally:
            publisher.written = False

    async def GetPublisher(self, request: pb.GetPublisherRequest, context: Context) -> pb.GetPublisherResponse:
        """Return a publisher's status."""
        node, client = self._client(request.client, context)
        handle = node.attachments.get(client, request.publisher, Publisher).handle
        if not handle.exists:
            return pb.GetPublisherResponse(lost=handle.lost)
        audience = node.runtime.audience(handle.number)
        return pb.GetPublisherResponse(
            matched=audience.matched,
            lost=handle.lost,
            durable=audience.durable,
            absent_peer=audience.absent_peer,
            skipped=audience.skipped,
            isolated=audience.isolated,
            suspended_peer=audience.suspended_peer,
            unreliable=not handle.settings.reliable,
        )

    async def DrainPublisher(self, request: pb.DrainPublisherRequest, context: Context) -> pb.DrainPublisherResponse:
        """Wait until a publisher's samples are acknowledged or lost."""
        node, client = self._client(request.client, context)
        publisher = node.attachments.get(client, request.publisher, Publisher)
        position = request.position if request.HasField("position") else None
        if request.suspended and position is None:
            raise invalid_field("position", "is required with `suspended`: pass the position of the batch")
        outcome = None
        with translate_errors("publisher"):
            try:
                if request.suspended:
                    skip = request.suspended == pb.SUSPENDED_SKIP
                    outcome = await self._unless_ending(publisher.outcome(request.position, skip_suspended=skip))
                else:
                    await self._unless_ending(publisher.drained(position))
            except UnknownPublisherError:
                self._client(request.client, context)  # Raises the cause if the whole attachment has ended.
                raise
        handle = publisher.handle
        if outcome is not None:
            return pb.DrainPublisherResponse(lost=handle.lost, discarded=handle.discarded, **outcome._asdict())
        taken = None if position is None else handle.taken_from(position)
        return pb.DrainPublisherResponse(lost=handle.lost, discarded=handle.discarded, taken=taken)

    async def Subscribe(self, request: pb.SubscribeRequest, context: Context) -> AsyncIterator[pb.SubscribeResponse]:
        """Stream the samples that arrive for one of the client's subscribers."""
        node, client = self._client(request.client, context)
        subscriber = node.attachments.get(client, request.subscriber, Subscriber)
        if subscriber.read:
            raise FailedPreconditionError(f"another stream is reading subscriber {request.subscriber}: close it first")
        stream = SubscribeStream(subscriber, node.counters, request.max_response_bytes)
        subscriber.read = True
        send_heartbeats(context, pb.SubscribeResponse)
        try:
            with self._running(stream):
                async for response in stream.run():
                    if not response.last or accepts_empty_responses(context):
                        yield response
        finally:
            subscriber.stop_reading(stream.cut_off)
            if subscriber.queue.overrun:
                with suppress(NotFoundError):
                    node.attachments.undeclare(client, request.subscriber)

    async def ReportProgress(self, request: pb.ReportProgressRequest, context: Context) -> pb.ReportProgressResponse:
        """Record that the client is still handling the samples of one of its subscribers."""
        node, client = self._client(request.client, context)
        node.attachments.get(client, request.subscriber, Subscriber).queue.record_progress()
        return pb.ReportProgressResponse()

    async def Pull(self, request: pb.PullRequest, context: Context) -> pb.PullResponse:
        """Ask the peer nodes to send the samples that they have buffered for one of the client's subscribers."""
        node, client = self._client(request.client, context)
        subscriber = node.attachments.get(client, request.subscriber, Subscriber)
        if subscriber.is_withdrawn:  # Its stream ends with the reason.
            return pb.PullResponse()
        with translate_errors("subscriber"):
            node.runtime.participant.pull(subscriber.number, time.monotonic(), request.limit or None)
        node.runtime.advance()
        return pb.PullResponse()

    async def Query(self, request: pb.QueryRequest, context: Context) -> AsyncIterator[pb.QueryResponse]:
        """Query all peers."""
        node = self._node()
        if request.heartbeats:
            send_heartbeats(context, pb.QueryResponse)
        with self._running(QueryStream(node.runtime)) as stream, translate_errors("uri"):
            async for response in stream.run(request):
                yield response

    async def Answer(
        self, request_iterator: AsyncIterator[pb.AnswerRequest], context: Context
    ) -> AsyncIterator[pb.AnswerResponse]:
        """Stream the peers' queries for a URI to the client, and pass the client's replies back to the peers."""
        opening = await read_first_request(request_iterator, self._ending, stopping)
        if opening is None:
            return
        send_heartbeats(context, pb.AnswerResponse)
        with self._running(AnswerStream(self._node().runtime)) as stream:
            number = self._handler(opening.client, context).answering(opening.uri, stream)
            node, client = self._client(opening.client, context)
            try:
                async for response in stream.run(request_iterator):
                    yield response
            finally:
                with suppress(NotFoundError):
                    node.attachments.undeclare(client, number)

    async def WatchPeers(self, request: pb.WatchPeersRequest, context: Context) -> AsyncIterator[pb.WatchPeersResponse]:
        """Stream the current peers, then each session change."""
        node = self._node()
        if request.heartbeats:
            send_heartbeats(context, pb.WatchPeersResponse)
        with node.peers.watched() as watch, self._set_on_shutdown(watch.changed):
            yield pb.WatchPeersResponse(events=map(connected_event, node.runtime.peers))
            while await self._wait_for_event(watch.changed):
                if watch.overrun:
                    raise UnavailableError("peer events were not read fast enough: call WatchPeers again")
                for part in split(pb.WatchPeersResponse(events=map(peer_event, watch.take()))):
                    yield part

    async def ListDeclarations(
        self, request: pb.ListDeclarationsRequest, context: Context
    ) -> pb.ListDeclarationsResponse:
        """List one page of declarations."""
        node = self._node()
        if request.page_size > MAX_PAGE_SIZE:
            raise invalid_field("page_size", f"is {request.page_size}: must be at most {MAX_PAGE_SIZE}")
        try:
            page, next_token = paginate(
                self._declarations(node, request), request.page_token, request.page_size or DEFAULT_PAGE_SIZE
            )
        except ValueError:
            raise invalid_field("page_token", "is invalid: use the next_page_token of the previous page") from None
        fitting = next(batches(declaration(known, node.peer_id) for known in page))
        if len(fitting) < len(page):
            next_token = encode_page_token(page[len(fitting) - 1])
        return pb.ListDeclarationsResponse(declarations=fitting, next_page_token=next_token)

    def _declarations(self, node: ServiceNode, request: pb.ListDeclarationsRequest) -> Iterator[KnownDeclaration]:
        owner = b"" if request.peer_id == node.peer_id else request.peer_id
        for known in inventory(node.runtime.core.declarations):
            if request.peer_id and known.peer_id != owner:
                continue
            wanted = request.kind in {pb.DECLARATION_KIND_UNSPECIFIED, KINDS[known.kind]}
            if wanted and known.uri.startswith(request.prefix):
                yield known

    async def CloseSession(self, request: pb.CloseSessionRequest, context: Context) -> pb.CloseSessionResponse:
        """Close the session with a peer node, identified by its peer ID or address.

        If the peer is identified by its ID, this node also stops waiting for the durable subscriptions of that peer's
        ended sessions to reconnect.
        """
        node = self._node()
        reason = request.reason or DEFAULT_CLOSE_REASON
        peer_id = request.peer_id
        try:
            match request.WhichOneof("peer"):
                case "peer_id":
                    node.runtime.close_session(reason, peer_id=peer_id)
                case "address":
                    peers = node.runtime.peers
                    address = find_address(request.address, peers)
                    peer_id = next((peer.peer_id for peer in peers if peer.address == address), b"")
                    node.runtime.close_session(reason, address=address)
                case _:
                    raise invalid_field("peer", "is missing: specify peer_id or address")
        except UnknownPeerError as error:
            who = request.address or f"ID {peer_id.hex()}"
            raise NotFoundError(f"no session with peer {who}: call GetNode or WatchPeers to list the peers") from error
        return pb.CloseSessionResponse(peer_id=peer_id)

    async def GetNode(self, request: pb.GetNodeRequest, context: Context) -> pb.GetNodeResponse:
        """Return the node's status."""
        return node_status(self._node())

    async def CreateSubscription(
        self, request: pb.CreateSubscriptionRequest, context: Context
    ) -> pb.CreateSubscriptionResponse:
        """Create or change a durable subscription."""
        return await self._unless_ending(SubscriptionHandler(self._node()).create(request))

    async def GetSubscription(self, request: pb.GetSubscriptionRequest, context: Context) -> pb.GetSubscriptionResponse:
        """Return a durable subscription."""
        return await SubscriptionHandler(self._node()).get(request)

    async def ListSubscriptions(
        self, request: pb.ListSubscriptionsRequest, context: Context
    ) -> pb.ListSubscriptionsResponse:
        """List the durable subscriptions."""
        return await SubscriptionHandler(self._node()).list()

    async def DeleteSubscription(
        self, request: pb.DeleteSubscriptionRequest, context: Context
    ) -> pb.DeleteSubscriptionResponse:
        """Delete a durable subscription."""
        deleted = await SubscriptionHandler(self._node()).delete(request)
        record_action("subscription deleted", *current_client(), subscription=request.name)
        return deleted

    async def Consume(self, request: pb.ConsumeRequest, context: Context) -> AsyncIterator[pb.ConsumeResponse]:
        """Stream the stored samples of a durable subscription, starting with the oldest unacknowledged one."""
        with SubscriptionHandler(self._node()).consuming(request) as stream, self._running(stream):
            responses = stream.run()
            yield await anext(responses)
            send_heartbeats(context, stream.heartbeat)
            async for response in responses:
                yield response

    async def Acknowledge(self, request: pb.AcknowledgeRequest, context: Context) -> pb.AcknowledgeResponse:
        """Delete a durable subscription's consumed samples, up to the sequence number in the request."""
        return await SubscriptionHandler(self._node()).acknowledge(request)

    async def _unless_ending[T](self, work: Awaitable[T]) -> T:
        """Await `work` and return its result, unless the service shuts down first.

        Raises `UnavailableError` in that case.
        """
        working, ending = asyncio.ensure_future(work), asyncio.ensure_future(self._ending.wait())
        try:
            await asyncio.wait([working, ending], return_when=asyncio.FIRST_COMPLETED)
            if not working.done():
                raise stopping()
            return working.result()
        finally:
            working.cancel()
            ending.cancel()

    @contextmanager
    def _running[S: Stream](self, stream: S) -> Iterator[S]:
        """Return a context that tracks an open response stream, so that a shutdown of the service ends it."""
        if self._ending.is_set():
            stream.end()
        self._streams.add(stream)
        try:
            yield stream
        finally:
            self._streams.discard(stream)

    @contextmanager
    def _set_on_shutdown(self, changed: asyncio.Event) -> Iterator[None]:
        """Set an event if the service shuts down during the context."""
        with self._running(_ShutdownNotifier(changed)):
            yield

    async def _wait_for_event(self, changed: asyncio.Event) -> bool:
        """Wait for an event and clear it. Raises `UnavailableError` at shutdown."""
        await changed.wait()
        changed.clear()
        if self._ending.is_set():
            raise stopping()
        return True

    def _handler(self, token: bytes, context: Context) -> DeclarationHandler:
        return DeclarationHandler(*self._client(token, context))

    def _client(self, token: bytes, context: Context) -> tuple[ServiceNode, Attachment]:
        """Return the running node, and the session of the client that `token` identifies.

        Raises `NotFoundError` if there is no such session, and `UnavailableError` if the node is not running yet.
        """
        node = self._node()
        return node, node.attachments.find(token, caller_of(context).names)

    def _node(self) -> ServiceNode:
        if self.node is None:
            raise UnavailableError("the service has no valid configuration yet", retry_after=RETRY_SECONDS)
        return self.node


class _ShutdownNotifier:
    def __init__(self, changed: asyncio.Event) -> None:
        self._changed = changed

    def end(self) -> None:
        self._changed.set()
