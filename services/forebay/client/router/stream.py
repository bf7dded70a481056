"""Keeps a client `Process` connected to a router, with failover and heartbeats on its `Attach` stream.

- When a router is unavailable, the next one is tried at once. After the last one in the list, the process backs off.
- The first connection gives up after `retry_timeout`. Reconnecting has no time limit, because the process still has
  messages to deliver. A permanent error ends both.
- If a proxy may have closed a stream because of a size limit, the next stream is throttled. A message that the proxy
  keeps refusing is dropped and reported, because it would otherwise block all later messages.
- When a router is about to stop, the process stops writing and reads the stream to its end, so that no acknowledgement
  is lost.
- A router may offer a plain socket as an alternative to gRPC. If that socket fails, the process falls back to gRPC,
  which either works or reports the cause.
"""

import asyncio
import math
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import grpc
from grpc.aio import AioRpcError

from forebay.client.failures import is_outage
from forebay.client.handshake import HANDSHAKE_SECONDS, handshake
from forebay.client.resending import Resending, may_be_cut, may_be_too_large
from forebay.client.retrying import StreamRetry
from forebay.client.router.pacing import Pacing, SentParcel
from forebay.client.router.socket_call import SocketCall, connect, required_id
from forebay.client.size_probe import probe_size
from forebay.common.grpc.cancellation import cancellable, failed, raise_if_interrupted
from forebay.common.grpc.channel import ClientChannel
from forebay.common.library_log import LibraryLogger
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.protocols.router.endpoint.host import BaseProcess
from forebay.protocols.router.liveness import HeartbeatTerms, transfer_seconds
from forebay.protocols.router.skal import DROP_TOO_LARGE

Call = grpc.aio.StreamStreamCall[Any, pb.AttachResponse] | SocketCall

ATTACH = f"/{pb.DESCRIPTOR.services_by_name['RouterService'].full_name}/Attach"
MAX_RECEIPT_DELAY = 0.01
"""Maximum seconds for which an acknowledgement waits to be sent together with other traffic.

The delay is longer than most round trips. An acknowledgement that is sent alone costs as much as a message, but one
that travels with a message costs almost nothing.
"""
LEAVE_SECONDS = 5.0
"""Seconds to wait for the router to close the stream after this process has closed its own side."""
SOCKET_SECONDS = 5.0
"""Timeout in seconds for connecting to the plain socket that a router offers as an alternative to gRPC.

If the timeout passes, the client uses gRPC.
"""
SOCKET_RETRY_SECONDS = 300.0
"""Seconds for which the client uses only gRPC after a connection to a router's plain socket has timed out.

Such a timeout suggests that a firewall blocks the socket.
"""

log = LibraryLogger(__name__)


class RouterStream:
    """Keeps a client `Process` connected to one of its routers, and reconnects when the stream breaks."""

    def __init__(self, process: BaseProcess, channels: Sequence[ClientChannel]) -> None:
        """Prepare to connect `process` to a router over one of `channels`. The method `close` later closes them."""
        settings = process.settings
        self.attached = asyncio.Event()
        """An event that is set while the client process is connected to a router."""
        self.attachments = 0
        """Number of times that this process has successfully connected to a router."""
        self._process = process
        self._channels = channels
        self._attempt = 0
        self._wakeup = asyncio.Event()
        self._heartbeat_due = False
        self._leaving = False
        self._has_left = False
        """Whether this process has told the router on the current stream that it is shutting down."""
        self._stop_due = False
        self._has_stopped = False
        """Whether this process has answered the router's shutdown notice on the current stream.

        After that answer, it sends nothing more on the stream.
        """
        self._last_heard = 0.0
        self._beating: asyncio.Future[None] | None = None
        self._unannounced_bytes = 0
        self._call: Call | None = None
        self._grpc_until: dict[ClientChannel, float] = {}
        process.outgoing.wake = self._wakeup.set
        process.outgoing.wake_later = self._wake_later
        self._receipt_timer: asyncio.TimerHandle | None = None
        self._leave_timer: asyncio.TimerHandle | None = None
        self._pacing = Pacing(process)
        self._resending = Resending()
        clock = process.clock
        self._initial_retry = StreamRetry("attaching", settings.backoff, settings.retry_timeout, clock)
        self._reconnect_retry = StreamRetry("attaching", settings.backoff, math.inf, clock)

    async def run(self) -> None:
        """Connect to a router, and reconnect after each failure, until the client process shuts down.

        Raises `ServiceError` on a permanent error, or if the first connection does not succeed within `retry_timeout`.
        """
        while not self._leaving:
            channel = self._channels[self._attempt % len(self._channels)]
            self._attempt += 1
            try:
                with raise_if_interrupted(lambda: failed("the stream was cancelled")):
                    await self._attach(channel)
            except AioRpcError as error:
                if self._leaving:
                    return
                await self._prepare_resending(error, channel)
                # Try the next router immediately, and back off only when all have failed.
                is_unavailable = error.code() is grpc.StatusCode.UNAVAILABLE or is_outage(error)
                if self._attempt % len(self._channels) and is_unavailable:
                    continue
                await (self._reconnect_retry if self.attachments else self._initial_retry).wait_after(error, channel)

    async def _prepare_resending(self, error: AioRpcError, channel: ClientChannel) -> None:
        was_cut, parcel = may_be_cut(error), self._pacing.unanswered()
        self._pacing.restart(was_cut=was_cut)
        if was_cut and parcel and may_be_too_large(parcel.size):
            await self._give_up_if_refused(parcel, channel)

    async def _give_up_if_refused(self, parcel: SentParcel, channel: ClientChannel) -> None:
        """Test whether a proxy refuses a message batch as too large, after the stream broke while sending it.

        If the proxy has refused the batch repeatedly, drop the batch.
        """
        receipt = parcel.receipt
        outcome = await probe_size(channel, ATTACH, parcel.size + parcel.other_bytes)
        if reason := self._resending.refusal(outcome, (receipt.incarnation, receipt.first), parcel.size):
            receipt.notice, receipt.extra = DROP_TOO_LARGE, reason
            log.error("a message was given up", sender=receipt.sender, recipient=receipt.recipient, problem=reason)
            self._process.incoming.freight(pb.Freight(receipts=[receipt]))
        else:
            self._process.outgoing.prefer(parcel.outbox)  # It may fit at the start of a stream.

    async def _attach(self, channel: ClientChannel) -> None:
        """Open one stream to a router, over gRPC or a plain socket that it offers, and run it until it ends."""
        process, stub = self._process, RouterServiceStub(channel.get())
        wants_socket = (
            process.settings.sockets and self._grpc_until.get(channel, -math.inf) <= process.clock.monotonic()
        )
        try:
            call, first = await self._greet(stub.Attach(), pb.Hello(wants_socket=wants_socket))
            if first.HasField("sockets"):
                await _finish(call)
                greeted = await self._greet_on_socket(first.sockets, channel)
                call, first = greeted or await self._greet(stub.Attach(), pb.Hello())
                if greeted:
                    channel.renew()  # closes the idle gRPC connection
            self._welcomed(first.welcome)
            await self._exchange(call, first)
        finally:
            self.attached.clear()
            self.cut()
            self._call = None

    async def _greet(self, call: Call, hello: pb.Hello) -> tuple[Call, pb.AttachResponse]:
        """Make `call` the current stream to the router, and send the opening `Hello` request on it.

        Returns the call and the router's first response.
        """
        self.cut()
        self._call = call
        hello.process, hello.incarnation = self._process.name, self._process.incarnation
        hello.returning = self.attachments > 0
        self._stop_due = self._has_stopped = False
        async with handshake():
            await call.write(pb.AttachRequest(hello=hello))
            response = await call.read()
        if not isinstance(response, pb.AttachResponse):
            raise failed("the router closed the stream")
        return call, response

    async def _greet_on_socket(
        self, offer: pb.SocketOffer, channel: ClientChannel
    ) -> tuple[Call, pb.AttachResponse] | None:
        """Open a stream on the router's socket and send the Hello.

        Returns None after any failure, and the caller then uses gRPC.
        """
        try:
            async with asyncio.timeout(SOCKET_SECONDS):
                call = await connect(offer, channel)
                return await self._greet(call, pb.Hello(socket_id=required_id(offer, channel))) if call else None
        except AioRpcError:
            return None
        except OSError as error:
            if isinstance(error, TimeoutError):
                self._grpc_until[channel] = self._process.clock.monotonic() + SOCKET_RETRY_SECONDS
            problem = str(error) or f"no answer within {SOCKET_SECONDS:g} s"
            router = channel.target.removeprefix("dns:///")
            log.warning(
                "cannot use the router's socket; using gRPC", router=router, tcp_port=offer.tcp_port, problem=problem
            )
            return None

    def _welcomed(self, welcome: pb.Welcome) -> None:
        self._last_heard = self._process.clock.monotonic()
        self._reconnect_retry.heard()
        self.attachments += 1
        self._process.welcome(welcome)
        self.attached.set()

    async def _exchange(self, call: Call, first: pb.AttachResponse) -> None:
        """Exchange messages with the router until the stream ends or this process shuts down."""
        self._start_heartbeats(call, first.welcome)
        receiving = asyncio.ensure_future(self._receive(call, first))
        receiving.add_done_callback(lambda _: self._wakeup.set())
        try:
            await self._write(call, receiving)
            if receiving.done():
                await receiving
            await asyncio.wait([receiving], timeout=LEAVE_SECONDS)
        except asyncio.InvalidStateError:
            await receiving  # raises the reason that the stream ended
        finally:
            tasks = [task for task in (receiving, self._beating) if task]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def _start_heartbeats(self, call: Call, welcome: pb.Welcome) -> None:
        if self._beating:
            self._beating.cancel()
        terms = HeartbeatTerms.of(welcome)
        self._unannounced_bytes = terms.unannounced_bytes
        self._beating = asyncio.ensure_future(self._heartbeat(call, terms))

    async def _write(self, call: Call, receiving: asyncio.Future[None]) -> None:
        """Send requests to the router, until the stream ends or this process has announced its shutdown."""
        outgoing, self._has_left = self._process.outgoing, False
        if isinstance(call, SocketCall):
            call.accept, call.pull, outgoing.wake = partial(self._handle, call), self._take, call.wake
            call.wake()
            while not (receiving.done() or self._has_left):
                self._wakeup.clear()
                await self._wakeup.wait()
            return
        outgoing.wake = self._wakeup.set
        while not receiving.done():
            self._wakeup.clear()
            while not receiving.done() and (requests := self._take()):
                for request in requests:
                    await call.write(request)
            if self._has_left:
                await call.done_writing()
                return
            await self._wakeup.wait()

    def _take(self) -> Sequence[pb.AttachRequest]:
        """Return the next requests to write to the router. The result is empty if there is nothing to send.

        Before a large request, the result has an extra request that tells the router its size.
        """
        outgoing = self._process.outgoing
        if self._has_left or self._has_stopped:
            return ()
        if self._stop_due and not self._leaving:
            self._has_stopped = True
            self.attached.clear()
            return (pb.AttachRequest(stopped=True),)
        heartbeat_due, self._heartbeat_due = self._heartbeat_due, False
        if (request := outgoing.take(self._process.clock.monotonic())) is None:
            if self._leaving:
                self._has_left = True
                self._wakeup.set()
            return (pb.AttachRequest(leaving=self._leaving),) if heartbeat_due or self._leaving else ()
        if self._leaving:
            self._restart_leave_timer()
        if self._pacing.is_active:
            self._pacing.note_request(request)
        if self._receipt_timer is not None and not outgoing.has_receipts:
            self._receipt_timer.cancel()
            self._receipt_timer = None
        # `ByteSize` costs as much as serializing, so it is avoided where the size is known to be enough.
        if (size := outgoing.parcel_bytes) <= self._unannounced_bytes:
            size = request.ByteSize()
        return (pb.AttachRequest(next_bytes=size), request) if size > self._unannounced_bytes else (request,)

    async def _receive(self, call: Call, first: pb.AttachResponse) -> None:
        self._process.receive(first)
        while isinstance(response := await call.read(), pb.AttachResponse):
            self._handle(call, response)
        if not self._leaving:
            raise failed("the router closed the stream")

    def _handle(self, call: Call, response: pb.AttachResponse) -> bool:
        self._last_heard = self._process.clock.monotonic()
        if announced := response.next_bytes:
            self._last_heard += transfer_seconds(announced)
        if response.HasField("welcome"):
            self._start_heartbeats(call, response.welcome)
            self._process.outgoing.confirm_heartbeat(response.welcome.heartbeat_ms)
        if response.stopping:
            self._stop_due = True
            self._process.outgoing.wake()
        self._process.receive(response)
        if self._pacing.is_active:
            self._pacing.note_response()
        return True

    async def _heartbeat(self, call: Call, terms: HeartbeatTerms) -> None:
        """Send heartbeats, and cancel the stream if the router is silent."""
        clock, heartbeat = self._process.clock, terms.interval
        while True:
            asleep = clock.monotonic()
            await clock.sleep(heartbeat)
            now = clock.monotonic()
            # A stalled event loop could not read either, so that time does not count as silence.
            self._last_heard += max(0.0, now - asleep - heartbeat)
            if now - self._last_heard > terms.timeout:
                log.warning("no heartbeat from the router; reconnecting", process=self._process.name)
                call.cancel()
                return
            self._heartbeat_due = True
            self._process.outgoing.wake()

    def _wake_later(self) -> None:
        if self._receipt_timer is None:
            self._receipt_timer = asyncio.get_running_loop().call_later(MAX_RECEIPT_DELAY, self._wake)

    def _wake(self) -> None:
        self._receipt_timer = None
        self._process.outgoing.flush_receipts()

    def cut(self) -> None:
        """Cancel the current stream, which causes a reconnect."""
        if self._call:
            self._call.cancel()

    def leave(self) -> None:
        """Announce a clean shutdown to the router, and stop reconnecting."""
        self._leaving = True
        self._restart_leave_timer()
        self._pacing.stop()
        self._process.outgoing.flush_receipts()
        self._process.outgoing.wake()

    def _restart_leave_timer(self) -> None:
        """Restart the timeout for writing one request while the process is shutting down.

        Each request gets a new timeout. A slow router therefore receives all remaining messages, while the stream to a
        stalled router is cancelled.
        """
        if self._leave_timer:
            self._leave_timer.cancel()
        seconds = HANDSHAKE_SECONDS + transfer_seconds(self._process.outgoing.parcel_bytes)
        self._leave_timer = asyncio.get_running_loop().call_later(seconds, self.cut)

    async def close(self) -> None:
        """Close all channels."""
        self._pacing.stop()
        if self._leave_timer:
            self._leave_timer.cancel()
        for channel in self._channels:
            await channel.close()


async def _finish(call: Any) -> None:
    """Close the sending side of a stream that is no longer needed, and wait briefly for the router to end it.

    Some proxies forward the router's end of the stream only after the client has closed its own side.
    """
    with suppress(AioRpcError, asyncio.InvalidStateError, TimeoutError), cancellable():
        async with asyncio.timeout(LEAVE_SECONDS):
            await call.done_writing()
            await call.read()
