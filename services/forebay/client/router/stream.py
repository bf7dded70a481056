"""A process's `Attach` stream: connects to a router, fails over, sends heartbeats and dispatches what arrives."""

import asyncio
import math
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Protocol

import grpc
import structlog
from google.protobuf.message import DecodeError
from grpc.aio import AioRpcError

from forebay.client.retrying import StreamRetry
from forebay.client.router.thread import Thread, ThreadHost
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.router.core.address import split
from forebay.router.core.events import Crashed
from forebay.router.core.flags import MULTICAST, REPLY, URGENT
from forebay.router.core.groups import GroupFilters
from forebay.router.core.message import decode
from forebay.router.core.sequencing import Disposition, SequenceTracker
from forebay.router.core.skal import DROP_NAMES, DROP_NO_RECIPIENT
from forebay.runtime import ClientChannel
from forebay.runtime.cancellation import failed, raise_if_interrupted

Call = grpc.aio.StreamStreamCall[Any, pb.AttachResponse]

MAX_MISSED_HEARTBEATS = 3
"""Missed heartbeats after which the router is considered dead."""
MAX_RECEIPT_DELAY = 0.01
"""Maximum seconds that a receipt waits for other traffic.

This exceeds most round trips: alone, a receipt costs as much as a message, but piggybacked it costs almost nothing.
"""
LEAVE_SECONDS = 5.0
"""Time to wait for the router to close the stream after the process has left."""

log = structlog.stdlib.get_logger(__name__)


class StreamHost(ThreadHost, Protocol):
    """The part of `Process` that its stream uses."""

    name: str
    incarnation: int
    threads: dict[str, Thread]
    filters: GroupFilters

    def welcome(self, welcome: pb.Welcome) -> None:
        """Handle the start of a new attachment."""

    def receive(self, response: pb.AttachResponse) -> None:
        """Handle a response from the router."""


class RouterStream:
    """Keeps a process attached to one of its routers."""

    def __init__(self, process: StreamHost, channels: Sequence[ClientChannel]) -> None:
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
        self._call: Call | None = None
        process.outgoing.wake = self._wakeup.set
        process.outgoing.wake_later = self._wake_later
        self._receipt_timer: asyncio.TimerHandle | None = None
        clock = process.clock
        self._initial_retry = StreamRetry("attaching", settings.backoff, settings.patience, clock)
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
                await (self._reconnect_retry if self.attachments else self._initial_retry).wait_after(error)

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
        heartbeat = first.welcome.heartbeat_ms / 1000
        receiving = asyncio.ensure_future(self._receive(call, first))
        beating = asyncio.ensure_future(self._heartbeat(call, heartbeat))
        receiving.add_done_callback(lambda _: self._wakeup.set())
        try:
            await self._write(call, receiving)
            if receiving.done():
                await receiving
            await asyncio.wait([receiving], timeout=LEAVE_SECONDS)
        except asyncio.InvalidStateError:
            await receiving  # raises the reason that the stream ended
        finally:
            receiving.cancel()
            beating.cancel()
            await asyncio.gather(receiving, beating, return_exceptions=True)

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
            process.receive(response)
            following = await call.read()
            if following is grpc.aio.EOF:
                if self._leaving:
                    return
                raise failed("the router closed the stream")
            response = following  # type: ignore[assignment]

    async def _heartbeat(self, call: Call, heartbeat: float) -> None:
        """Send heartbeats, and cancel the stream if the router is silent."""
        clock = self._process.clock
        while True:
            asleep = clock.monotonic()
            await clock.sleep(heartbeat)
            now = clock.monotonic()
            # A stalled event loop could not read either, so that time does not count as silence.
            self._last_heard += max(0.0, now - asleep - heartbeat)
            if now - self._last_heard > MAX_MISSED_HEARTBEATS * heartbeat:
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


class FreightDispatcher:
    """Delivers incoming parcels, signals, receipts and crash notices to threads, and queues the receipts."""

    def __init__(self, process: StreamHost) -> None:
        self._process = process
        self._sequences = SequenceTracker()
        self._parts: dict[str, Callable[[Any], None]] = {
            "parcels": self._parcels,
            "signals": self._signals,
            "receipts": self._receipts,
            "obituaries": self._obituaries,
        }

    def freight(self, freight: pb.Freight) -> None:
        """Dispatch the contents of one response."""
        # ListFields returns only the fields that are set, in field number order.
        for part, value in freight.ListFields():
            self._parts[part.name](value)

    def _parcels(self, parcels: Iterable[pb.Parcel]) -> None:
        for parcel in parcels:
            if parcel.flags & MULTICAST:
                self._multicast(parcel)
            else:
                self._parcel(parcel)

    def _signals(self, signals: Iterable[pb.Signal]) -> None:
        for signal in signals:
            self._signal(signal)

    def _obituaries(self, obituaries: Iterable[pb.Obituary]) -> None:
        for obituary in obituaries:
            self._obituary(obituary)

    def _parcel(self, parcel: pb.Parcel) -> None:
        thread = self._process.local(parcel.recipient)
        receipt = self._process.outgoing.receipt
        if thread is None or (thread.ending and not parcel.flags & REPLY):
            # A thread that is ending reports a shutdown; one that has ended is unknown.
            outcome = pb.OUTCOME_SHUTDOWN if thread else pb.OUTCOME_NO_RECIPIENT
            receipt(parcel, parcel.first, parcel.count, outcome, f"in process {self._process.name}")
            return
        disposition, skip, expected = self._sequences.check(parcel)
        if disposition is Disposition.GAP:
            receipt(parcel, expected, 1, pb.OUTCOME_GAP)
            return
        self._process.outgoing.received(parcel)
        if disposition is Disposition.TAKE:
            self._deliver(parcel, skip, thread)

    def _deliver(self, parcel: pb.Parcel, skip: int, thread: Thread) -> None:
        try:
            messages = decode(parcel, skip)
        except DecodeError:
            log.error("cannot decode a batch of received messages", sender=parcel.sender, recipient=parcel.recipient)
            return
        if thread.deliver(messages, parcel.sender, parcel.flags):
            self._process.outgoing.signal(thread.address, parcel.sender, pb.SIGNAL_KIND_XOFF)

    def _multicast(self, parcel: pb.Parcel) -> None:
        """Deliver to every member whose filter matches, without flow control."""
        disposition, skip, _ = self._sequences.check(parcel)
        if disposition is not Disposition.TAKE:
            return
        group = split(parcel.recipient)[0]
        urgent = parcel.flags & URGENT != 0
        for message in decode(parcel, skip):
            for name in self._process.filters.matching_threads(group, message.name):
                thread = self._process.threads[name]
                if not thread.ending:
                    thread.queue.put(message, urgent=urgent)
                    thread.gate.wake()

    def _signal(self, signal: pb.Signal) -> None:
        thread = self._process.local(signal.recipient)
        if signal.kind == pb.SIGNAL_KIND_NTF_XON:
            if thread is None or thread.ending or thread.queue.low:
                self._process.outgoing.signal(signal.recipient, signal.sender, pb.SIGNAL_KIND_XON)
            else:
                thread.gate.waiters.add(signal.sender)
        elif thread is None:
            return
        elif signal.kind == pb.SIGNAL_KIND_XOFF:
            thread.gate.xoff(signal.sender)
        elif signal.kind == pb.SIGNAL_KIND_XON:
            thread.gate.xon(signal.sender)

    def _receipts(self, receipts: Iterable[pb.Receipt]) -> None:
        now = self._process.clock.monotonic()
        for receipt in receipts:
            owned = self._process.outboxes.get(receipt.incarnation)
            if owned is None:
                continue
            outbox, thread = owned
            if receipt.outcome == pb.OUTCOME_GAP:
                outbox.gap(receipt.first, now)
            else:
                chunks = outbox.resolve(receipt.first, receipt.count)
                if receipt.outcome != pb.OUTCOME_RECEIVED:
                    thread.drop_receipt(outbox, chunks, receipt, DROP_NAMES[receipt.outcome])
                thread.gate.received(outbox)
            if outbox.waiting:
                self._process.outgoing.ready(outbox)

    def _obituary(self, obituary: pb.Obituary) -> None:
        """Stop waiting for crashed threads, and drop the unacknowledged messages to them.

        Their sequence numbers are retained: a process that was only disconnected comes back and retransmits.
        """
        names = frozenset(obituary.threads)
        extra = f"process {obituary.process} has crashed: {obituary.reason}"
        for outbox, thread in self._process.outboxes.to(names):
            thread.report_dropped(outbox, list(outbox.abandon()), DROP_NO_RECIPIENT, extra)
            thread.gate.received(outbox)
        event = Crashed(obituary.process, tuple(obituary.threads), obituary.reason)
        for thread in self._process.threads.values():
            for name in names.intersection(thread.gate.blockers):
                thread.gate.xon(name)
            thread.notify(event)

    def forget(self, address: str) -> None:
        """Discard the sequence numbers received for a thread that has ended."""
        self._sequences.forget_recipient(address)
