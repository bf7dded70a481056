"""A process that runs inside the router, attached without a connection."""

import asyncio
from collections.abc import Sequence

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.host import BaseProcess
from forebay.protocols.router.endpoint.settings import ProcessSettings
from forebay.router.attachment import Attachment
from forebay.router.gateway.subscriber import MAX_PREFETCH
from forebay.router.processes import ProcessTable
from forebay.runtime.clock import Clock

SETTINGS = ProcessSettings(shutdown_timeout=2.0, prefetch=MAX_PREFETCH)
"""Only the prefetch of each member limits what a caller gives to it."""


class EmbeddedProcess(BaseProcess):
    """Hosts threads for one caller. The router's `names` rules apply to it as to the caller's own process."""

    def __init__(self, name: str, processes: ProcessTable, principals: Sequence[str], clock: Clock) -> None:
        """Attach to the router. Raises `ResourceExhaustedError` if it has too many processes."""
        super().__init__(name, SETTINGS, clock)
        attachment = processes.attach(pb.Hello(process=name, incarnation=self.incarnation), principals)
        self._stream = self.transport = EmbeddedTransport(self, attachment, processes)


class EmbeddedTransport:
    """Passes requests and responses directly between a process and its attachment."""

    def __init__(self, process: BaseProcess, attachment: Attachment, processes: ProcessTable) -> None:
        self.attached = asyncio.Event()
        self.outlet = attachment.outlet
        self._process = process
        self._attachment = attachment
        self._processes = processes
        self._wakeup = asyncio.Event()
        self._leaving = False
        attachment.monitored = False
        attachment.outlet.wake = process.outgoing.wake = self._wakeup.set
        process.outgoing.wake_later = process.outgoing.flush_receipts

    async def run(self) -> None:
        """Exchange requests and responses until the process leaves."""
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
        """Let the process handle everything that the router has queued."""
        while (response := self._attachment.take()) is not None:
            self._process.receive(response)

    def detach(self) -> None:
        """Send what is queued, and remove the process's threads from the router at once."""
        self.send_pending()
        self._attachment.close()
        self.attached.clear()

    def send_pending(self) -> None:
        """Let the router handle everything that the process has queued."""
        while (request := self._process.outgoing.take(self._process.clock.monotonic())) is not None:
            if not self._attachment.over:
                self._attachment.handle(request)

    def has_backlog(self) -> bool:
        """Return whether the router still has something for the process."""
        return self._attachment.has_backlog

    def leave(self) -> None:
        """Let `run` return."""
        self._leaving = True
        self._wakeup.set()

    async def close(self) -> None:
        """Detach the process."""
        self.attached.clear()
        self._attachment.handle(pb.AttachRequest(leaving=True))
        self._processes.detach(self._attachment)
