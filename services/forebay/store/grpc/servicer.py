"""gRPC handlers of StoreService."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import aclosing, closing, contextmanager
from functools import partial
from typing import Any

import grpc

from forebay.common.errors import UnavailableError, invalid_field
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.lifecycle.losses import Loss
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceServicer as GeneratedServicer
from forebay.pb.store.v1.store_pb2_grpc import add_StoreServiceServicer_to_server
from forebay.protocols.store.failures import ErrorSummary
from forebay.protocols.store.jobs import MAX_NAMED_JOBS, WORKER_ID_BYTES
from forebay.runtime.grpc.first_request import read_first_request
from forebay.runtime.grpc.handlers import Handler, send_heartbeats
from forebay.runtime.grpc.interceptor import current_client
from forebay.runtime.grpc.response_size import BATCH_BYTES
from forebay.runtime.memory import PROCESS
from forebay.store.access.principal import UNRESTRICTED, Principal
from forebay.store.broker.arguments import describe_ignored
from forebay.store.broker.broker import Broker
from forebay.store.broker.listing import Listing
from forebay.store.broker.session import Session
from forebay.store.grpc.consume_stream import ConsumeStream
from forebay.store.grpc.consumer import StreamConsumer
from forebay.store.grpc.owned_batches import OwnedBatches
from forebay.store.grpc.paging import cut_page
from forebay.store.grpc.publish_checks import CheckedBatches
from forebay.store.grpc.publish_stream import PublishStream
from forebay.store.grpc.reply_queues import open_reply_queue
from forebay.store.grpc.send_call import SendCall
from forebay.store.grpc.sessions import MqttSessions
from forebay.store.grpc.trace_stream import TraceStreams
from forebay.store.listeners.connections import Connections
from forebay.store.listeners.grpc_connections import client_address
from forebay.store.listeners.traffic import Traffic
from forebay.store.queueing.publishing.messages import PublishBatch, read_batch
from forebay.store.queueing.store_snapshot import StoreSnapshot
from forebay.store.tenancy import repairs
from forebay.store.tenancy.streams import counted_stream
from forebay.store.tenancy.usage import list_usage

Context = grpc.aio.ServicerContext[Any, Any]

SERVICE = pb.DESCRIPTOR.services_by_name["StoreService"].full_name
RETRY_SECONDS = 5.0
MAX_COUNT = 1000
"""Maximum number of messages in a Get or Browse response."""
DEFAULT_BROWSE_COUNT = 100
MAX_NAME_LENGTH = 255
"""Maximum length of the name of a publisher, consumer or claim owner."""
MAX_PREFETCH = 65_535
MAX_LEVELS = 256


class StoreServicer(GeneratedServicer):
    """Validates requests and passes them to the broker."""

    def __init__(
        self,
        broker: Callable[[], Broker],
        mqtt: Callable[[], MqttSessions],
        principal: Callable[[Context], Principal],
        connections: Connections,
        members: Callable[[], Sequence[str]],
        losses: Callable[[], Sequence[Loss]],
        comparisons: Callable[[], Sequence[pb.MirrorComparison]] = tuple,
        traffic: Callable[[], Traffic] = Traffic,
    ) -> None:
        """Create the servicer.

        `broker` and `mqtt` raise `UnavailableError` unless this pod serves clients. `members` lists the in-sync
        replicas. `traffic` returns the counters of the current call's connection.
        """
        self._traffic = traffic
        self._broker = broker
        self._mqtt = mqtt
        self._principal = principal
        self._connections = connections
        self._members = members
        self._comparisons = comparisons
        self._losses = losses
        self._publishing: set[PublishStream | SendCall] = set()
        self._consuming: set[ConsumeStream] = set()
        self._traces = TraceStreams()
        self._blocked = ""
        self._ending = asyncio.Event()

    def end(self) -> None:
        """End all streams once their pending responses have been sent."""
        self._ending.set()
        for publishing in self._publishing:
            publishing.end()
        for consuming in self._consuming:
            consuming.end()
        self._traces.end(shutdown_error())

    def block(self, reason: str) -> None:
        """Block all publishers for a reason, or unblock them if the reason is empty."""
        if reason != self._blocked:
            self._blocked = reason
            for stream in self._publishing:
                stream.block(reason)

    async def Publish(  # type: ignore[override]  # see `add_to_server`
        self, requests: AsyncIterator[PublishBatch], context: Context
    ) -> AsyncIterator[pb.PublishResponse]:
        """Serve a Publish stream. Requests arrive as `PublishBatch` values."""
        session = self._session(context)
        if self._ending.is_set():
            raise shutdown_error()
        with counted_stream(self._connections, session.principal):
            stream = PublishStream(session.broker.open_publisher, self._blocked, session.broker.intake)
            checked = CheckedBatches(requests, session, self._record_refusal, self._traffic())
            batches = OwnedBatches(checked, session.broker.publisher_owners, stream.fail)
            send_heartbeats(context, stream.heartbeat)
            with _registered(self._publishing, stream), closing(batches):
                async with aclosing(stream.run(batches)) as responses:
                    async for response in responses:
                        yield response

    async def Send(  # type: ignore[override]  # see `add_to_server`
        self, requests: AsyncIterator[PublishBatch], context: Context
    ) -> pb.SendResponse:
        """Serve a Send call, which publishes the messages of one request.

        The request is handled as a stream, so that reading it can wait until the memory budget allows it.
        """
        broker = self._broker()
        if self._ending.is_set():
            raise shutdown_error()
        call = SendCall(broker.publisher, self._blocked, broker.intake, broker.publisher_owners)
        self._publishing.add(call)
        try:
            return await call.run(requests, partial(self._session, context), self._record_refusal, self._traffic())
        finally:
            self._publishing.discard(call)

    def _record_refusal(self, reason: str) -> None:
        self._connections.refusals.record("MESSAGE_REFUSED", reason, current_client()[1])

    async def Consume(  # type: ignore[override]  # see `add_to_server`
        self, requests: AsyncIterator[pb.ConsumeRequest], context: Context
    ) -> AsyncIterator[bytes]:
        """Serve a Consume stream. Responses are already serialized."""
        session = self._session(context)
        if (first_request := await read_first_request(requests, self._ending, shutdown_error)) is None:
            return
        check_start(first_request)
        start = first_request.start
        budget = session.broker.deliveries
        with counted_stream(self._connections, session.principal), closing(session):
            find_queue = session.forwarding_source if start.forwarding and start.exclusive else session.queue
            queue = await open_reply_queue(session, start) if start.reply_key else find_queue(start.queue)
            address = str(client_address(current_client()[1]))
            peer = certificate_name(context) or address
            new_consumer = partial(
                StreamConsumer, queue, start, peer, budget, connection=address, traffic=self._traffic()
            )
            stream = ConsumeStream(new_consumer)
            send_heartbeats(context, bytes)
            with _registered(self._consuming, stream):
                async with aclosing(stream.run(requests)) as responses:
                    async for response in responses:
                        yield response
                        del response  # An idle stream must not keep its last response in memory.

    async def GetPublisher(self, request: pb.GetPublisherRequest, context: Context) -> pb.GetPublisherResponse:
        """Return the highest sequence number that the Store has accepted from a named publisher."""
        if not request.publisher:
            raise invalid_field("publisher", "is empty: only named publishers are remembered")
        check_name("publisher", request.publisher)
        session = self._session(context)
        number = await session.broker.last_number(session.publisher_name(request.publisher))
        return pb.GetPublisherResponse(last_number=number)

    async def Get(self, request: pb.GetRequest, context: Context) -> pb.GetResponse:
        """Remove and return messages."""
        count = checked_count("count", request.count, 1)
        return await self._session(context).queue(request.queue).get(count, request.max_response_bytes)

    async def Browse(self, request: pb.BrowseRequest, context: Context) -> pb.BrowseResponse:
        """Return messages without removing them, or a summary of their errors."""
        count = checked_count("count", request.count, DEFAULT_BROWSE_COUNT)
        queue, is_visible = self._session(context).searchable(request.queue, failed=request.failed)
        page = await queue.browse(request.position, count) if queue else pb.BrowseResponse()
        if is_visible:
            visible = (each for each in page.deliveries if is_visible(each.message))
            page = pb.BrowseResponse(deliveries=visible, next=page.next)
        if not request.summarize:
            return page
        summary = ErrorSummary()
        summary.add_messages(page.deliveries, request.queue, failed=request.failed)
        return pb.BrowseResponse(groups=summary.groups(), next=page.next)

    async def Purge(self, request: pb.PurgeRequest, context: Context) -> pb.PurgeResponse:
        """Empty a queue."""
        session = self._session(context)
        return pb.PurgeResponse(removed=await session.purge(session.inspect(request.queue)))

    async def Find(self, request: pb.FindRequest, context: Context) -> pb.FindResponse:
        """Return the messages that match a selector, without removing them."""
        count = checked_count("count", request.count, DEFAULT_BROWSE_COUNT)
        queue, is_visible = self._session(context).searchable(request.queue, failed=request.selector.failed)
        return await queue.find(request, count, is_visible) if queue else pb.FindResponse()

    async def DeleteMessages(self, request: pb.DeleteMessagesRequest, context: Context) -> pb.DeleteMessagesResponse:
        """Delete or count the messages that match a selector."""
        return await self._session(context).delete_messages(request)

    async def ReplayFailed(self, request: pb.ReplayFailedRequest, context: Context) -> pb.ReplayFailedResponse:
        """Move failed jobs back into their queue."""
        return await self._session(context).replay_failed(request)

    async def Trace(self, request: pb.TraceRequest, context: Context) -> AsyncIterator[pb.TraceResponse]:
        """Stream what happens to the messages of a queue."""
        session = self._session(context)
        if self._ending.is_set():
            raise shutdown_error()
        if request.selector.failed:
            raise invalid_field("selector.failed", "cannot be traced: omit it, to see each job as it fails")
        queue = session.inspect(request.queue)
        with counted_stream(self._connections, session.principal):
            send_heartbeats(context, pb.TraceResponse)
            async with aclosing(self._traces.run(queue, request, session.principal)) as responses:
                async for response in responses:
                    yield response

    async def Resend(self, request: pb.ResendRequest, context: Context) -> pb.ResendResponse:
        """Resend dead letters that were kept because no target had accepted them."""
        count = checked_count("count", request.count, MAX_COUNT)
        return await self._session(context).resend(request.queue, request.source_queue, count)

    async def ListQueues(self, request: pb.ListQueuesRequest, context: Context) -> pb.ListQueuesResponse:
        """List a page of queues, or all of them."""
        session = self._session(context)
        queues = session.broker.list_queues(session.principal, frozenset(request.uids))
        if not (request.page_size or request.page_token):
            return pb.ListQueuesResponse(queues=await queues.all())
        page = await cut_page(queues, request)
        return pb.ListQueuesResponse(queues=page.entries, next_page_token=page.next_token)

    async def GetQueue(self, request: pb.GetQueueRequest, context: Context) -> pb.GetQueueResponse:
        """Return the details of a queue."""
        session = self._session(context)
        await session.inspect(request.queue).read_oldest()
        return session.broker.describe_queue(session.inspect(request.queue))

    async def GetStore(self, request: pb.GetStoreRequest, context: Context) -> pb.GetStoreResponse:
        """Return the status of the store."""
        session = self._session(context)
        status = store_status(session.broker.snapshot(), self._members())
        status.comparisons.extend(self._comparisons())
        status.usage.extend(list_usage(self._connections, session.principal))
        if session.principal is UNRESTRICTED:  # They name the queues of all tenants.
            status.losses.extend(map(str, self._losses()))
        return status

    async def ClaimQueue(self, request: pb.ClaimQueueRequest, context: Context) -> pb.ClaimQueueResponse:
        """Give a reader the sole right to consume a queue. Others can still read it without removing messages."""
        if not request.owner:
            raise invalid_field("owner", "is empty: name the reader that claims the queue")
        check_name("owner", request.owner)
        session = self._session(context)
        token = await session.claimable(request.queue).claim(request.owner, session.principal.name)
        return pb.ClaimQueueResponse(token=token)

    async def ReleaseQueue(self, request: pb.ReleaseQueueRequest, context: Context) -> pb.ReleaseQueueResponse:
        """End a reader's exclusive claim on a queue."""
        session = self._session(context)
        if owner := await session.claimable(request.queue).release():
            session.record("claim released", queue=request.queue, owner=owner)
        return pb.ReleaseQueueResponse(owner=owner)

    async def GetPositions(self, request: pb.GetPositionsRequest, context: Context) -> pb.GetPositionsResponse:
        """Return a queue's positions, the offsets by which a reader such as Spark addresses its messages."""
        _check_levels("reached", request.reached)
        return await self._session(context).queue(request.queue).positions(request)

    async def ReadRange(self, request: pb.ReadRangeRequest, context: Context) -> bytes:  # type: ignore[override]
        """Return the messages in a range of queue positions (offsets), without removing them.

        The response is already serialized.
        """
        return await self._session(context).queue(request.queue).read_range(request)

    async def CommitPositions(self, request: pb.CommitPositionsRequest, context: Context) -> pb.CommitPositionsResponse:
        """Remove a queue's messages up to the positions (offsets) that a reader, such as Spark, has processed."""
        _check_levels("positions", request.positions)
        queue = self._session(context).queue(request.queue)
        removed = await queue.commit_positions(request.token, request.positions, request.incarnation)
        return pb.CommitPositionsResponse(removed=removed)

    async def DeclareQueue(self, request: pb.DeclareQueueRequest, context: Context) -> pb.DeclareQueueResponse:
        """Create a queue."""
        if request.queue.exclusive:
            raise invalid_field("queue.exclusive", "needs an AMQP connection: use auto_delete or x-expires")
        session = self._session(context)
        request.queue.rules = pb.QUEUE_RULES_FOREBAY
        queue = await session.declare_queue(request.queue)
        status = session.broker.with_declaration(queue.status())
        return pb.DeclareQueueResponse(status=status, notice=describe_ignored(request.queue))

    async def DeleteQueue(self, request: pb.DeleteQueueRequest, context: Context) -> pb.DeleteQueueResponse:
        """Delete a declared queue."""
        session = self._session(context)
        if request.must_exist:
            repairs.require_queue(session, request.queue)
        messages = await session.delete_queue(request.queue, if_unused=request.if_unused, if_empty=request.if_empty)
        return pb.DeleteQueueResponse(messages=messages)

    async def DeclareExchange(self, request: pb.DeclareExchangeRequest, context: Context) -> pb.DeclareExchangeResponse:
        """Create an exchange."""
        await self._session(context).declare_exchange(request.exchange)
        return pb.DeclareExchangeResponse()

    async def DeleteExchange(self, request: pb.DeleteExchangeRequest, context: Context) -> pb.DeleteExchangeResponse:
        """Delete a declared exchange."""
        session = self._session(context)
        if request.must_exist:
            repairs.require_exchange(session, request.exchange)
        await session.delete_exchange(request.exchange, if_unused=request.if_unused)
        return pb.DeleteExchangeResponse()

    async def Bind(self, request: pb.BindRequest, context: Context) -> pb.BindResponse:
        """Create a binding."""
        await self._session(context).bind(request.binding)
        return pb.BindResponse()

    async def Unbind(self, request: pb.UnbindRequest, context: Context) -> pb.UnbindResponse:
        """Remove a binding."""
        session = self._session(context)
        if request.must_exist:
            repairs.require_binding(session, request.binding)
        await session.unbind(request.binding)
        return pb.UnbindResponse()

    async def ListExchanges(self, request: pb.ListExchangesRequest, context: Context) -> pb.ListExchangesResponse:
        """List exchanges."""
        session = self._session(context)
        page = await cut_page(session.broker.list_exchanges(session.principal), request, request.offset)
        return pb.ListExchangesResponse(
            exchanges=page.entries, next_offset=page.next_offset, next_page_token=page.next_token
        )

    async def ListBindings(self, request: pb.ListBindingsRequest, context: Context) -> pb.ListBindingsResponse:
        """List bindings."""
        session = self._session(context)
        bindings = session.broker.list_bindings(session.principal, request.queue)
        page = await cut_page(bindings, request, request.offset)
        return pb.ListBindingsResponse(
            bindings=page.entries, next_offset=page.next_offset, next_page_token=page.next_token
        )

    async def ListConnections(self, request: pb.ListConnectionsRequest, context: Context) -> pb.ListConnectionsResponse:
        """List the connections that the caller may see."""
        principal = self._session(context).principal
        visible = self._connections.visible_to(principal)
        listing = Listing(
            visible,
            lambda call: (call.started, call.id),
            lambda call: call.status(),
            portable=False,
            exists=lambda call: bool(call.transport) or call in self._connections.grpc,
        )
        page = await cut_page(listing, request, request.offset)
        return pb.ListConnectionsResponse(
            connections=page.entries, next_offset=page.next_offset, next_page_token=page.next_token
        )

    async def ListClientEvents(
        self, request: pb.ListClientEventsRequest, context: Context
    ) -> pb.ListClientEventsResponse:
        """List recent client events, such as refused logins and disconnections, newest first.

        A caller with restricted permissions sees only the events of its own user.
        """
        principal = self._session(context).principal
        events = self._connections.events.newest_first()
        visible = (event for event in events if not principal.restricted or event.user == principal.name)
        return pb.ListClientEventsResponse(events=visible)

    async def ListSessions(self, request: pb.ListSessionsRequest, context: Context) -> pb.ListSessionsResponse:
        """List MQTT sessions."""
        principal = self._session(context).principal
        page = await cut_page(await self._mqtt().list_sessions(principal, request), request, request.offset)
        return pb.ListSessionsResponse(
            sessions=page.entries, next_offset=page.next_offset, next_page_token=page.next_token
        )

    async def DeleteSession(self, request: pb.DeleteSessionRequest, context: Context) -> pb.DeleteSessionResponse:
        """End MQTT sessions."""
        session = self._session(context)
        deleted = await self._mqtt().delete_sessions(session.principal, request)
        facts = {"owner": request.user, "messages": deleted.messages}
        if not request.HasField("offline"):
            session.record("session deleted", client_id=request.client_id, **facts)
        elif not request.offline.dry_run:
            pattern = request.offline.client_id_pattern
            seconds = request.offline.offline_for.ToSeconds()
            session.record("sessions deleted", pattern=pattern, offline_for=seconds, sessions=deleted.sessions, **facts)
        return deleted

    async def ListRetained(self, request: pb.ListRetainedRequest, context: Context) -> pb.ListRetainedResponse:
        """List retained MQTT messages."""
        principal = self._session(context).principal
        page = await cut_page(await self._mqtt().list_retained(principal, request), request, request.offset)
        return pb.ListRetainedResponse(
            messages=page.entries, next_offset=page.next_offset, next_page_token=page.next_token
        )

    async def DeleteRetained(self, request: pb.DeleteRetainedRequest, context: Context) -> pb.DeleteRetainedResponse:
        """Delete retained MQTT messages."""
        session = self._session(context)
        if not request.filter:
            raise invalid_field("filter", "is empty: name a topic, or # for all")
        request.virtual_host = _permitted_host(session, request.virtual_host or DEFAULT_HOST)
        return pb.DeleteRetainedResponse(deleted=await self._mqtt().delete_retained(session, request))

    async def LoadMqttState(self, request: pb.LoadMqttStateRequest, context: Context) -> pb.LoadMqttStateResponse:
        """Load the MQTT state of another broker."""
        session = self._session(context)
        request.virtual_host = _permitted_host(session, request.virtual_host or DEFAULT_HOST)
        return await self._mqtt().load_state(session, request)

    async def CloseConnections(
        self, request: pb.CloseConnectionsRequest, context: Context
    ) -> pb.CloseConnectionsResponse:
        """Close connections."""
        closed = repairs.close_connections(self._session(context), self._connections, request)
        return pb.CloseConnectionsResponse(closed=closed)

    def _session(self, context: Context) -> Session:
        certificate, peer = current_client()
        return Session(self._broker(), self._principal(context), peer, certificate)


def _permitted_host(session: Session, host: str) -> str:
    if host not in session.broker.hosts or not session.principal.may_enter(host):
        raise invalid_field("virtual_host", f"{host!r:.260} does not exist, or is not permitted: name another")
    return host


def _read_request(request: bytes) -> PublishBatch:
    if len(request) > BATCH_BYTES:
        PROCESS.expect(len(request))
        # The allocator keeps gRPC's receive buffers for gRPC's own threads, so the copies cannot reuse them.
        PROCESS.make_room(len(request))
    return read_batch(request)


def add_to_server(servicer: StoreServicer, server: grpc.aio.Server) -> None:
    """Register the servicer, with handlers for Publish, Send, Consume and ReadRange that leave messages serialized."""
    add_StoreServiceServicer_to_server(servicer, server)
    handlers: dict[str, Handler] = {
        "Publish": grpc.stream_stream_rpc_method_handler(
            servicer.Publish, _read_request, pb.PublishResponse.SerializeToString
        ),
        "Send": grpc.stream_unary_rpc_method_handler(servicer.Send, _read_request, pb.SendResponse.SerializeToString),
        "Consume": grpc.stream_stream_rpc_method_handler(servicer.Consume, pb.ConsumeRequest.FromString, None),
        "ReadRange": grpc.unary_unary_rpc_method_handler(servicer.ReadRange, pb.ReadRangeRequest.FromString, None),
    }
    # These override the generated handlers, because the last registration wins.
    server.add_registered_method_handlers(SERVICE, handlers)


def store_status(snapshot: StoreSnapshot, members: Sequence[str] = ()) -> pb.GetStoreResponse:
    """Build a GetStore response."""
    stats = snapshot.persistent, snapshot.transient
    return pb.GetStoreResponse(
        alarms=snapshot.alarms,
        messages=sum(store.messages for store in stats),
        live_bytes=sum(store.live_bytes for store in stats),
        garbage_bytes=sum(store.garbage_bytes for store in stats) + snapshot.indexes.garbage,
        index_bytes=snapshot.indexes.size - snapshot.indexes.garbage,
        disk_free=snapshot.disk_free,
        memory_bytes=snapshot.memory,
        members=members,
        resident_bytes=snapshot.resident,
        resident_limit=snapshot.resident_limit,
    )


def checked_count(field: str, value: int, default: int) -> int:
    """Return the requested message count `value`, or `default` if `value` is 0.

    Raises `InvalidArgumentError` if `value` exceeds `MAX_COUNT`.
    """
    if value > MAX_COUNT:
        raise invalid_field(field, f"{value} exceeds the maximum of {MAX_COUNT}: make several calls")
    return value or default


def check_name(field: str, name: str) -> None:
    """Raise `InvalidArgumentError` if a name is too long."""
    if len(name) > MAX_NAME_LENGTH:
        raise invalid_field(field, f"has {len(name)} characters: use at most {MAX_NAME_LENGTH}")


def check_start(first_request: pb.ConsumeRequest) -> None:
    """Raise `InvalidArgumentError` unless this is a valid first request of a Consume stream."""
    if not first_request.HasField("start"):
        raise invalid_field("start", "is missing: the first request must name the queue in start.queue")
    if len(first_request.ListFields()) > 1:
        raise invalid_field(
            "start", "must be the only field in the first request: set the initial credit in start.credit"
        )
    check_name("start.consumer", first_request.start.consumer)
    if first_request.start.prefetch > MAX_PREFETCH:
        raise invalid_field("start.prefetch", f"{first_request.start.prefetch} exceeds the maximum of {MAX_PREFETCH}")
    if first_request.start.HasField("worker"):
        _check_worker(first_request.start)


def _check_worker(start: pb.ConsumeStart) -> None:
    if start.no_ack or start.forwarding:
        raise invalid_field("start.worker", "cannot be combined with no_ack or forwarding: remove one of them")
    if (size := len(start.worker.id)) != WORKER_ID_BYTES:
        raise invalid_field("start.worker.id", f"has a length of {size}: use {WORKER_ID_BYTES} random bytes")
    if (count := len(start.worker.jobs)) > MAX_NAMED_JOBS:
        raise invalid_field("start.worker.jobs", f"has {count} entries: name at most {MAX_NAMED_JOBS}")


def certificate_name(context: Context) -> str:
    """Return the name in the caller's certificate, or ""."""
    auth = context.auth_context()
    names = auth.get("peer_dns", ()) or auth.get("x509_common_name", ())
    return next((name.decode(errors="replace") for name in names if name), "")


@contextmanager
def _registered[S](streams: set[S], stream: S) -> Iterator[None]:
    streams.add(stream)
    try:
        yield
    finally:
        streams.discard(stream)


def shutdown_error() -> UnavailableError:
    """Return the error for a stream that is interrupted by shutdown."""
    return UnavailableError("the service is shutting down", retry_after=RETRY_SECONDS)


def _check_levels(field: str, positions: Sequence[int]) -> None:
    if len(positions) > MAX_LEVELS:
        raise invalid_field(field, f"has {len(positions)} entries: send one per priority level")
