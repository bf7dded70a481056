"""The gRPC handlers of `RouterService`."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from typing import Any

import grpc

from forebay.api.access.methods import ATTACH, PARTS
from forebay.common.ending import hand_over, until
from forebay.common.errors import UnavailableError, invalid_field
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceServicer as GeneratedServicer
from forebay.pb.router.v1.router_pb2_grpc import add_RouterServiceServicer_to_server
from forebay.router.attach_requests import read_attach_request
from forebay.router.attach_stream import AttachStream
from forebay.router.attachment import Attachment
from forebay.router.links.link_stream import LinkStream
from forebay.router.node import RouterNode
from forebay.router.processes import RETRY_SECONDS
from forebay.router.shutdown import STEP_SECONDS, finish_work
from forebay.router.socket_connection import Connection
from forebay.router.socket_listeners import SocketListeners
from forebay.router.statuses import link_statuses, process_status, thread_status
from forebay.router.switch import Switch
from forebay.router.traces import Trace
from forebay.runtime.grpc.first_request import read_first_request
from forebay.runtime.grpc.handlers import Handler, send_heartbeats
from forebay.runtime.grpc.interceptor import caller_of
from forebay.runtime.grpc.response_size import (
    batches,
    split,
)
from forebay.runtime.security.access import Caller

Context = grpc.aio.ServicerContext[Any, Any]

SERVICE = pb.DESCRIPTOR.services_by_name["RouterService"].full_name
DEFAULT_PAGE_SIZE = 100
MAX_PAGE_SIZE = 1000
MAX_QUEUED_CHANGES = 10_000
"""Number of unread alarm changes above which a watcher's stream is ended."""


class RouterServicer(GeneratedServicer):
    """Validates requests and connects streams to the router node."""

    def __init__(self) -> None:
        self.node: RouterNode | None = None
        """The running router; None until the service is configured."""
        self.sockets: SocketListeners | None = None
        """The Unix and TCP listeners; None until the gRPC server listens."""
        self.denied_parts: Callable[[Caller, str], frozenset[str]] = lambda caller, method: frozenset()
        """A callback that returns which operations of a gRPC method are forbidden to a caller.

        For `Attach`, the operations are sending and receiving. See `Authorizer.denied_parts`.
        """
        self.grace = 0.0
        """The grace period: the seconds that the router has to finish its work after `stop` is called."""
        self._stopping: asyncio.Task[None] | None = None
        self._ending = asyncio.Event()
        self._streams: dict[AttachStream, tuple[Attachment, Caller]] = {}
        self._links: set[LinkStream] = set()

    def stop(self) -> None:
        """Refuse new work, and end the streams once the router has finished the work that it has."""
        self._ending.set()
        if self.node and not self._stopping:
            self._stopping = asyncio.create_task(finish_work(self.node, self.grace))
            self._stopping.add_done_callback(lambda _: self.end())

    async def stopped(self) -> None:
        """Wait for the shutdown that `stop` began to finish, and then close the Unix and TCP listeners."""
        if self._stopping:
            await self._stopping
            # Closing a socket would discard its last responses.
            await hand_over(until(lambda: not self._streams), STEP_SECONDS)
        if self.sockets:
            await self.sockets.close()

    def end(self) -> None:
        """End all long-running streams at once."""
        self._ending.set()
        for stream in self._streams:
            stream.end()
        for link in self._links:
            link.end()
        if self.node:
            self.node.gateway.end_subscriptions()

    def apply_roles(self) -> None:
        """Apply changed access rules to the attached processes."""
        for attachment, caller in self._streams.values():
            denied = self.denied_parts(caller, ATTACH)
            # The server ends the stream of a caller that has lost the whole method.
            if not denied.issuperset(PARTS[ATTACH]):
                attachment.restrict(denied)

    async def Send(self, request: pb.SendRequest, context: Context) -> pb.SendResponse:
        """Send the caller's messages, and return when all of them are acknowledged."""
        self._refuse_if_stopping()
        return await self._node().gateway.send(request, caller_of(context).names)

    async def Request(self, request: pb.RequestRequest, context: Context) -> pb.RequestResponse:
        """Send a request, and return its reply."""
        self._refuse_if_stopping()
        return await self._node().gateway.request(request, caller_of(context).names)

    def _refuse_if_stopping(self) -> None:
        if self._ending.is_set():
            raise UnavailableError("the router is shutting down: call again", reason="DROPPED")

    async def Subscribe(self, request_iterator: AsyncIterator[pb.SubscribeRequest], context: Context) -> None:
        """Register a Router thread on the caller's behalf, and stream its messages to the caller."""
        gateway = self._node().gateway
        if (opening := await read_first_request(request_iterator, self._ending, stopping)) is None:
            return
        if self._ending.is_set():
            raise stopping()
        if not opening.HasField("start") or opening.acks or opening.drain:
            raise invalid_field("start", "is required, and must be the only field, in the first request")
        send_heartbeats(context, pb.SubscribeResponse)
        await gateway.subscribe(opening.start, caller_of(context).names, request_iterator, context.write)

    async def Attach(self, request_iterator: AsyncIterator[pb.AttachRequest], context: Context) -> None:
        """Attach a process over gRPC. If it asks for a Unix or TCP socket and there is one, offer that instead."""
        self._node()
        if (opening := await read_first_request(request_iterator, self._ending, stopping)) is None:
            return
        if opening.hello.wants_socket and self.sockets and (offer := self.sockets.offer()):
            await context.write(pb.AttachResponse(sockets=offer))
        else:
            with self._attached(opening, caller_of(context), "grpc") as stream:
                await stream.run(opening, request_iterator, context.write)

    async def attach_socket(self, opening: pb.AttachRequest, connection: Connection, caller: Caller, kind: str) -> None:
        """Attach a process that has connected to a socket."""
        with self._attached(opening, caller, kind) as stream:
            await stream.run_socket(opening, connection)

    @contextmanager
    def _attached(self, opening: pb.AttachRequest, caller: Caller, transport: str) -> Iterator[AttachStream]:
        processes = self._node().processes
        if self._ending.is_set():
            raise stopping()
        if not opening.HasField("hello"):
            raise invalid_field("hello", "is required in the first request")
        attachment = processes.attach(opening.hello, caller.names)
        attachment.restrict(self.denied_parts(caller, ATTACH))
        attachment.transport = transport
        stream = AttachStream(attachment, processes)
        self._streams[stream] = attachment, caller
        try:
            yield stream
        finally:
            del self._streams[stream]

    async def Link(  # type: ignore[override]  # see `add_to_server`
        self, request_iterator: AsyncIterator[pb.LinkRequest], context: Context
    ) -> AsyncIterator[pb.LinkRequest]:
        """Accept a link from another router. Responses are sent as `LinkRequest`, which has the same encoding."""
        node = self._node()
        neighbors, names = node.neighbors, caller_of(context).names
        if (hello := await self._hello(request_iterator)) is None:
            return
        if not hello.link:
            neighbors.check(hello, names)
            yield pb.LinkRequest(hello=neighbors.hello(0, 0))
            if (hello := await self._hello(request_iterator)) is None:
                return
        neighbor = neighbors.open(hello, names)
        stream = LinkStream(neighbors, neighbor, node.switch.clock)
        self._links.add(stream)
        try:
            yield pb.LinkRequest(hello=neighbors.hello(hello.link, 0))
            async for request in stream.run(request_iterator):
                yield request
        finally:
            self._links.discard(stream)

    async def ListThreads(self, request: pb.ListThreadsRequest, context: Context) -> pb.ListThreadsResponse:
        """List the threads of the domain."""
        switch = self._switch()
        if request.page_size > MAX_PAGE_SIZE:
            raise invalid_field(
                "page_size", f"{request.page_size} is above {MAX_PAGE_SIZE}: use a smaller page size and page_token"
            )
        count = request.page_size or DEFAULT_PAGE_SIZE
        found = list(switch.registry.page(request.page_token, request.prefix, count + 1))
        threads = next(batches(thread_status(switch, entry) for entry in found[:count]))
        response = pb.ListThreadsResponse(threads=threads)
        if len(found) > len(threads):
            response.next_page_token = found[len(threads) - 1].name
        return response

    async def ListAlarms(self, request: pb.ListAlarmsRequest, context: Context) -> pb.ListAlarmsResponse:
        """List the active alarms."""
        raised = self._switch().alarms.raised()[request.offset :]
        page = next(batches(raised))
        return pb.ListAlarmsResponse(alarms=page, more=len(page) < len(raised))

    async def WatchAlarms(
        self, request: pb.WatchAlarmsRequest, context: Context
    ) -> AsyncIterator[pb.WatchAlarmsResponse]:
        """Stream the active alarms, and then their changes."""
        board = self._switch().alarms
        changes, wakeup = board.raised(), asyncio.Event()

        def changed(alarm: pb.Alarm) -> None:
            shown = pb.Alarm()
            shown.CopyFrom(alarm)
            changes.append(shown)
            wakeup.set()

        send_heartbeats(context, pb.WatchAlarmsResponse)
        with board.watched(changed), self._wake_on_shutdown(wakeup):
            while True:
                # Cleared before the first yield, because changes go on arriving while a response is written.
                parts = split(pb.WatchAlarmsResponse(alarms=changes))
                changes.clear()
                for part in parts:
                    yield part
                await self._wait(wakeup)
                if len(changes) > MAX_QUEUED_CHANGES:
                    raise UnavailableError("alarms change faster than they are read: watch again")

    async def ClearAlarm(self, request: pb.ClearAlarmRequest, context: Context) -> pb.ClearAlarmResponse:
        """Clear an alarm."""
        return pb.ClearAlarmResponse(alarm=self._switch().alarms.clear(request.name, request.origin))

    async def Trace(self, request: pb.TraceRequest, context: Context) -> AsyncIterator[pb.TraceResponse]:
        """Stream copies of the messages that pass this router."""
        traces, wakeup = self._switch().traces, asyncio.Event()
        trace = Trace(request.address, wakeup.set, request.max_response_bytes)
        if request.heartbeats:
            send_heartbeats(context, pb.TraceResponse)
        with traces.watched(trace), self._wake_on_shutdown(wakeup):
            yield pb.TraceResponse()
            while await self._wait(wakeup):
                while response := trace.take():
                    for part in split(response):
                        yield part

    async def GetRouter(self, request: pb.GetRouterRequest, context: Context) -> pb.GetRouterResponse:
        """Return the router's status."""
        node = self._node()
        switch = node.switch
        return pb.GetRouterResponse(
            router=switch.settings.router,
            domain=switch.settings.domain,
            processes=[process_status(attachment) for attachment in node.processes],
            links=link_statuses(node),
            routes=node.neighbors.routes(),
            threads=len(switch.registry),
            messages=switch.messages,
            dropped=switch.dropped,
            spilled_octets=node.spilled_bytes,
            alarms=len(switch.alarms.raised()),
        )

    @contextmanager
    def _wake_on_shutdown(self, wakeup: asyncio.Event) -> Iterator[None]:
        """Set the event `wakeup` if the service shuts down while the `with` block is running."""

        async def wake() -> None:
            await self._ending.wait()
            wakeup.set()

        waking = asyncio.ensure_future(wake())
        try:
            yield
        finally:
            waking.cancel()

    async def _wait(self, wakeup: asyncio.Event) -> bool:
        """Wait for `wakeup` and return True. Raises `UnavailableError` if the service is shutting down."""
        await wakeup.wait()
        wakeup.clear()
        if self._ending.is_set():
            raise stopping()
        return True

    async def _hello(self, requests: AsyncIterator[pb.LinkRequest]) -> pb.LinkHello | None:
        """Read the other router's hello, or return None if it closes the stream first."""
        if (opening := await read_first_request(requests, self._ending, stopping)) is None:
            return None
        if not opening.HasField("hello"):
            raise invalid_field("hello", "is required in the first request")
        return opening.hello

    def _node(self) -> RouterNode:
        if self.node is None:
            raise UnavailableError("the service has no valid configuration yet", retry_after=RETRY_SECONDS)
        return self.node

    def _switch(self) -> Switch:
        return self._node().switch


def add_to_server(servicer: RouterServicer, server: grpc.aio.Server) -> None:
    """Register the RPC handlers of `servicer` with a gRPC server."""
    add_RouterServiceServicer_to_server(servicer, server)
    link: Handler = grpc.stream_stream_rpc_method_handler(
        servicer.Link, pb.LinkRequest.FromString, pb.LinkRequest.SerializeToString
    )
    attach: Handler = grpc.stream_stream_rpc_method_handler(
        servicer.Attach, read_attach_request, pb.AttachResponse.SerializeToString
    )
    # These replace the generated handlers.
    server.add_registered_method_handlers(SERVICE, {"Link": link, "Attach": attach})


def stopping() -> UnavailableError:
    """Return the error for calls that are interrupted by a shutdown."""
    return UnavailableError("the service is shutting down", retry_after=RETRY_SECONDS)
