"""A client process that runs inside the router, and talks to it by direct calls instead of a connection."""

import asyncio
from collections.abc import Sequence

from forebay.common.clock import Clock
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.host import BaseProcess
from forebay.protocols.router.endpoint.settings import ProcessSettings
from forebay.router.attachment import Attachment
from forebay.router.gateway.subscriber import MAX_PREFETCH
from forebay.router.processes import ProcessTable

SETTINGS = ProcessSettings(shutdown_timeout=2.0, prefetch=MAX_PREFETCH)
"""The settings of the client processes that the router runs internally on behalf of gRPC callers.

Their `prefetch` is set to the maximum, so that deliveries are limited only by the prefetch that each subscriber
requests.
"""
DORMANT_AFTER_SECONDS = 2 * SETTINGS.idle
"""Seconds without traffic after which the router suspends the periodic timer of a `Subscribe` stream.

This is twice the idle timeout for recipients, so the timer has already discarded their state by then.
"""


class EmbeddedProcess(BaseProcess):
    """A client process that runs inside the router, and hosts endpoints on behalf of one gRPC caller.

    The router's rules for endpoint names (`names`) are checked against the caller's certificate, as if the caller had
    connected with its own process.
    """

    def __init__(self, name: str, processes: ProcessTable, principals: Sequence[str], clock: Clock) -> None:
        """Attach to the router. Raises `ResourceExhaustedError` if it has too many processes."""
        super().__init__(name, SETTINGS, clock)
        attachment = processes.attach(pb.Hello(process=name, incarnation=self.incarnation), principals)
        self._stream = self.transport = EmbeddedTransport(self, attachment, processes)

    async def _tick(self) -> None:
        """Run the process's periodic checks, and suspend them while its `Subscribe` stream is idle.

        An idle stream also gets no notices about crashed processes. Both measures save work in a router that has many
        idle subscribers.
        """
        if self.incoming.subscription is None:
            return await super()._tick()
        transport = self.transport
        while True:
            transport.output_queue.wants_obituaries = transport.has_traffic.is_set()
            await transport.has_traffic.wait()
            self.now = self.clock.monotonic()
            ticking = self.spawn(super()._tick())
            while transport.has_traffic.is_set() or self._is_waiting():
                transport.has_traffic.clear()
                await self.clock.sleep(DORMANT_AFTER_SECONDS)
            ticking.cancel()

    def _is_waiting(self) -> bool:
        """Return whether the process has unhandled or unacknowledged messages, or is paused by a recipient."""
        return not self.outboxes.empty or any(thread.load or thread.gate.blockers for thread in self.threads.values())


class EmbeddedTransport:
    """Connects a client that runs inside the router to that router, with direct calls and no socket."""

    def __init__(self, process: BaseProcess, attachment: Attachment, processes: ProcessTable) -> None:
        self.attached = asyncio.Event()
        self.has_traffic = asyncio.Event()
        """An event that is set whenever a message, acknowledgement or signal passes to or from the router."""
        self.output_queue = attachment.output_queue
        self._process = process
        self._attachment = attachment
        self._processes = processes
        self._wakeup = asyncio.Event()
        self._leaving = False
        attachment.monitored = False
        attachment.output_queue.wake = process.outgoing.wake = self._wakeup.set
        process.outgoing.wake_later = process.outgoing.flush_receipts

    async def run(self) -> None:
        """Pass requests and responses between the in-process client and the router, until the client shuts down."""
        self._process.welcome(self._attachment.welcome())
        self.attached.set()
        while not self._leaving:
            self._wakeup.clear()
            self.send_pending()
            self.receive_pending()
            await asyncio.sleep(0)  # `wait` does not yield if the event is set
            await self._wakeup.wait()
        self.send_pending()
        self.receive_pending()
        self.send_pending()

    def receive_pending(self) -> None:
        """Deliver all responses that the router has queued for the in-router client process, synchronously."""
        while (response := self._attachment.take()) is not None:
            self._note_traffic(response)
            self._process.receive(response)

    def detach(self) -> None:
        """Disconnect the in-process client from the router at once.

        This passes on its queued requests, and then unregisters its Router threads.
        """
        self.send_pending()
        self._attachment.close()
        self.attached.clear()

    def send_pending(self) -> None:
        """Let the router handle everything that the process has queued."""
        while (request := self._process.outgoing.take(self._process.clock.monotonic())) is not None:
            if not self._attachment.over:
                self._note_traffic(request)
                self._attachment.handle(request)

    def _note_traffic(self, message: pb.AttachRequest | pb.AttachResponse) -> None:
        if not self.has_traffic.is_set() and message.HasField("freight"):
            self.output_queue.wants_obituaries = True
            self.has_traffic.set()

    def has_backlog(self) -> bool:
        """Return whether the router has queued traffic that this in-process client has not received yet."""
        return self._attachment.has_backlog

    def leave(self) -> None:
        """Ask the transport to stop, which makes its `run` coroutine return."""
        self._leaving = True
        self._wakeup.set()

    async def close(self) -> None:
        """Detach the process."""
        self.attached.clear()
        self._attachment.handle(pb.AttachRequest(leaving=True))
        self._processes.detach(self._attachment)
