"""A process's `Attach` stream: connects to a router, fails over and exchanges heartbeats."""

import asyncio
import math
from collections.abc import Callable, Sequence
from typing import Any

import grpc
from grpc.aio import AioRpcError

from forebay.client.retrying import StreamRetry
from forebay.library_log import LibraryLogger
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.router.core.liveness import HeartbeatTerms, transfer_seconds
from forebay.router.endpoint.host import BaseProcess
from forebay.runtime import ClientChannel
from forebay.runtime.cancellation import failed, raise_if_interrupted

Call = grpc.aio.StreamStreamCall[Any, pb.AttachResponse]

MAX_RECEIPT_DELAY = 0.01
"""Maximum seconds that a receipt waits for other traffic.

This exceeds most round trips: alone, a receipt costs as much as a message, but piggybacked it costs almost nothing.
"""
LEAVE_SECONDS = 5.0
"""Time to wait for the router to close the stream after the process has left."""

log = LibraryLogger(__name__)


class RouterStream:
    """Keeps a process attached to one of its routers."""

    def __init__(self, process: BaseProcess, channels: Sequence[ClientChannel]) -> None:
        """Take ownership of the channels; `close` closes them."""
        settings = process.settings
        self.attached = asyncio.Event()
        """Set while the process is attached."""
        self.attachments = 0
        """Number of successful attachments so far."""
        self._process = process
        self._channels = channels
        self._attempt = 0
        self._wakeup = asyncio.Event()
        self._heartbeat_due = False
        self._leaving = False
        self._last_heard = 0.0
        self._beating: asyncio.Future[None] | None = None
        self._unannounced_bytes = 0
        self._call: Call | None = None
        process.outgoing.wake = self._wakeup.set
        process.outgoing.wake_later = self._wake_later
        self._receipt_timer: asyncio.TimerHandle | None = None
        clock = process.clock
        self._initial_retry = StreamRetry("attaching", settings.backoff, settings.retry_timeout, clock)
        self._reconnect_retry = StreamRetry("attaching", settings.backoff, math.inf, clock)

    async def run(self) -> None:
        """Attach and reattach until the process leaves. Raises `ServiceError` if no router accepts it."""
        while not self._leaving:
            channel = self._channels[self._attempt % len(self._channels)]
            self._attempt += 1
            try:
                with raise_if_interrupted(lambda: failed("the stream was cancelled")):
                    await self._attach(RouterServiceStub(channel.get()))
            except AioRpcError as error:
                # Try the next router immediately, and back off only when all have failed.
                if self._attempt % len(self._channels) and error.code() is grpc.StatusCode.UNAVAILABLE:
                    continue
                await (self._reconnect_retry if self.attachments else self._initial_retry).wait_after(error, channel)

    async def _attach(self, stub: RouterServiceStub) -> None:
        """Run one stream until it ends."""
        process = self._process
        self._call = call = stub.Attach()
        try:
            hello = pb.Hello(process=process.name, incarnation=process.incarnation)
            await call.write(pb.AttachRequest(hello=hello))
            welcome = await self._read(call)
            self._welcomed(welcome.welcome)
            await self._exchange(call, welcome)
        finally:
            self._call = None
            self.attached.clear()
            call.cancel()

    async def _read(self, call: Call) -> pb.AttachResponse:
        response = await call.read()
        if response is grpc.aio.EOF:
            raise failed("the router closed the stream")
        return response  # type: ignore[return-value]

    def _welcomed(self, welcome: pb.Welcome) -> None:
        self._last_heard = self._process.clock.monotonic()
        self._reconnect_retry.heard()
        self.attachments += 1
        self._process.welcome(welcome)
        self.attached.set()

    async def _exchange(self, call: Call, first: pb.AttachResponse) -> None:
        """Write and read until the stream ends or the process leaves."""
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
        write: Callable[[pb.AttachRequest], Any] = call.write
        outgoing, clock = self._process.outgoing, self._process.clock
        while not receiving.done():
            self._wakeup.clear()
            while not receiving.done() and (request := outgoing.take(clock.monotonic())) is not None:
                self._heartbeat_due = False
                if self._receipt_timer is not None and not outgoing.has_receipts:
                    self._receipt_timer.cancel()
                    self._receipt_timer = None
                # `ByteSize` costs as much as serializing, so it is avoided where the size is known to be enough.
                if (size := outgoing.parcel_bytes) <= self._unannounced_bytes:
                    size = request.ByteSize()
                if size > self._unannounced_bytes:
                    await write(pb.AttachRequest(next_bytes=size))
                await write(request)
            if self._leaving:
                await write(pb.AttachRequest(leaving=True))
                await call.done_writing()
                return
            if self._heartbeat_due:
                self._heartbeat_due = False
                await write(pb.AttachRequest())
            await self._wakeup.wait()

    async def _receive(self, call: Call, response: pb.AttachResponse) -> None:
        process, clock = self._process, self._process.clock
        while True:
            self._last_heard = clock.monotonic()
            if announced := response.next_bytes:
                self._last_heard += transfer_seconds(announced)
            process.receive(response)
            following = await call.read()
            if following is grpc.aio.EOF:
                if self._leaving:
                    return
                raise failed("the router closed the stream")
            response = following  # type: ignore[assignment]
            if response.HasField("welcome"):
                self._start_heartbeats(call, response.welcome)
                process.outgoing.confirm_heartbeat(response.welcome.heartbeat_ms)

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
            self._wakeup.set()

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
        self._process.outgoing.flush_receipts()
        self._wakeup.set()

    async def close(self) -> None:
        """Close all channels."""
        for channel in self._channels:
            await channel.close()
