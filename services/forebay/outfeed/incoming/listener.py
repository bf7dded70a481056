"""The NNTP listener, which accepts articles from news servers and other feeders."""

import asyncio
import ssl
from collections import Counter, deque
from dataclasses import dataclass, field
from functools import partial
from typing import cast

import structlog

from forebay.outfeed.errors import IntakeFullError
from forebay.outfeed.incoming.intake import Intake, IntakeResult
from forebay.outfeed.incoming.nntpinput import CommandReader
from forebay.outfeed.incoming.nntpserver import MessageIdClaims, NntpServer, ReplyBatch
from forebay.runtime.dualstack import dualstack_socket

MAX_PENDING_BYTES = 4 << 20
"""Bytes of articles awaiting verdicts at which a connection stops reading."""
MAX_PENDING_BATCHES = 64
"""Batches awaiting verdicts at which a connection stops reading."""

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ListenerSettings:
    """Settings of the NNTP listener."""

    address: str = "127.0.0.1"
    port: int = 1119
    """0 selects a free port."""
    max_article_bytes: int = 1_000_000
    """Maximum size in wire form. Larger articles are rejected without being buffered."""
    connections: int = 100
    """Maximum number of open connections. Further ones are greeted with 400."""
    idle_seconds: float = 600.0
    """Time without a command after which a connection is closed with 400."""


@dataclass(slots=True)
class ListenerCounts:
    """Listener statistics since startup."""

    connections: int = 0
    refused_connections: int = 0
    truncated: int = 0
    """Articles cut short by a disconnect."""
    bytes_read: int = 0
    answers: Counter[bytes] = field(default_factory=Counter)
    """Replies sent, by code."""


@dataclass
class ListenerContext:
    """State shared by the connections of one listener."""

    intake: Intake
    settings: ListenerSettings
    counts: ListenerCounts = field(default_factory=ListenerCounts)
    claims: MessageIdClaims = field(default_factory=MessageIdClaims)
    feeders: "set[FeederConnection]" = field(default_factory=set)
    takes: set[asyncio.Task[list[IntakeResult]]] = field(default_factory=set)
    """Batches being stored. They run to completion even if their connection closes."""


class FeederConnection(asyncio.Protocol):
    """One incoming connection. Reads commands in bulk and replies in command order.

    It closes when the sender quits, is idle, or can no longer be served.
    """

    def __init__(self, context: ListenerContext) -> None:
        self.closed = asyncio.Event()
        self.reader = CommandReader(context.settings.max_article_bytes)
        self._context = context
        self._server = NntpServer(self.reader, context.intake, context.claims)
        self._batches: deque[ReplyBatch] = deque()
        self._pending_bytes = 0
        self._closing = False
        self._reading = True
        self._writable = True
        self._loop = asyncio.get_running_loop()
        self._active = self._loop.time()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:  # noqa: D102
        self._transport = transport = cast("asyncio.Transport", transport)
        context = self._context
        context.counts.connections += 1
        self._idle = self._loop.call_later(context.settings.idle_seconds, self._check_idle)
        if len(context.feeders) >= context.settings.connections:
            context.counts.refused_connections += 1
            self.end("too many connections, try again later")
            return
        context.feeders.add(self)
        log.info("feeder connected", peer=transport.get_extra_info("peername"))
        transport.write(b"200 Forebay ready, streaming supported\r\n")

    def data_received(self, data: bytes) -> None:  # noqa: D102
        if self._closing:
            return
        self._active = self._loop.time()
        self._context.counts.bytes_read += len(data)
        for batch in self._server.receive(data):
            self._batches.append(batch)
            self._closing = self._closing or batch.closing
            if batch.articles:
                self._take(batch)
        self._flush()

    def pause_writing(self) -> None:  # noqa: D102
        self._writable = False
        self._apply_backpressure()

    def resume_writing(self) -> None:  # noqa: D102
        self._writable = True
        self._apply_backpressure()

    def connection_lost(self, exc: Exception | None) -> None:  # noqa: D102
        self._closing = True
        self._idle.cancel()
        self._server.disconnected()
        if self.reader.within_article:
            self._context.counts.truncated += 1
        if self in self._context.feeders:
            self._context.feeders.discard(self)
            peer = self._transport.get_extra_info("peername")
            log.info(
                "feeder disconnected", peer=peer, within_article=self.reader.within_article, error=exc and str(exc)
            )
        self.closed.set()

    def end(self, reason: str) -> None:
        """Stop reading commands, answer those already read, then reply 400 with `reason` and close."""
        if not self._closing:
            self._closing = True
            self._batches.append(ReplyBatch.ending(reason))
            self._flush()

    def abort(self) -> None:
        """Close the connection immediately."""
        self._transport.abort()

    def _take(self, batch: ReplyBatch) -> None:
        size = sum(map(len, batch.articles))
        self._pending_bytes += size
        task = self._loop.create_task(self._context.intake.take(batch.articles))
        self._context.takes.add(task)
        task.add_done_callback(partial(self._taken, batch, size))

    def _taken(self, batch: ReplyBatch, size: int, task: "asyncio.Task[list[IntakeResult]]") -> None:
        self._context.takes.discard(task)
        self._pending_bytes -= size
        if task.cancelled():
            batch.refuse("shutting down")
        elif (error := task.exception()) is None:
            batch.fill(task.result())
        elif isinstance(error, IntakeFullError):
            batch.refuse(str(error))
        else:
            log.error("failed to accept articles", exc_info=error)
            batch.refuse("internal error")
        self._flush()

    def _flush(self) -> None:
        """Send replies, up to the first batch that still awaits its verdicts."""
        answers: list[bytes] = []
        closing = False
        while self._batches and self._batches[0].ready and not closing:
            batch = self._batches.popleft()
            answers += batch.answers
            closing = batch.closing
        if answers and not self._transport.is_closing():
            self._context.counts.answers.update([answer[:3] for answer in answers])
            self._transport.write(b"".join(answers))
        if closing:
            self._closing = True
            self._batches.clear()
            self._transport.close()
        self._apply_backpressure()

    def _apply_backpressure(self) -> None:
        if self._transport.is_closing():
            return
        can_read = (
            self._writable and self._pending_bytes < MAX_PENDING_BYTES and len(self._batches) < MAX_PENDING_BATCHES
        )
        if can_read and not self._reading:
            self._transport.resume_reading()
        elif self._reading and not can_read:
            self._transport.pause_reading()
        self._reading = can_read

    def _check_idle(self) -> None:
        settings = self._context.settings
        left = self._active + settings.idle_seconds - self._loop.time()
        if self._batches or left > 0:
            self._idle = self._loop.call_later(max(left, 1.0), self._check_idle)
        elif self._closing:
            self.abort()
        else:
            self.end(f"no command for {settings.idle_seconds:g} s")
            self._idle = self._loop.call_later(settings.idle_seconds, self.abort)


class Listener:
    """An NNTP server that accepts feeders until it is drained."""

    def __init__(self, intake: Intake, settings: ListenerSettings, tls: ssl.SSLContext | None = None) -> None:
        self.port = settings.port
        """The bound port, once started."""
        self._context = ListenerContext(intake, settings)
        self._tls = tls
        self._server: asyncio.Server | None = None

    @property
    def connected(self) -> int:
        """Number of connected feeders."""
        return len(self._context.feeders)

    @property
    def counts(self) -> ListenerCounts:
        """Statistics since startup."""
        return self._context.counts

    async def start(self) -> None:
        """Start listening. Raises `OSError` if the address is unavailable."""
        context, loop = self._context, asyncio.get_running_loop()
        address = context.settings.address
        if sock := dualstack_socket(address, self.port):
            self._server = await loop.create_server(lambda: FeederConnection(context), sock=sock, ssl=self._tls)
        else:
            self._server = await loop.create_server(
                lambda: FeederConnection(context), address, self.port, ssl=self._tls
            )
        self.port = self._server.sockets[0].getsockname()[1]

    def apply(self, settings: ListenerSettings) -> None:
        """Apply new settings, including to open connections. The address and port do not change."""
        self._context.settings = settings
        for feeder in self._context.feeders:
            feeder.reader.max_article_bytes = settings.max_article_bytes

    async def drain(self, reason: str) -> None:
        """Stop accepting connections and commands, answer pending commands, and close each connection with 400.

        Returns once all connections are closed and all articles are settled. If cancelled, aborts the remaining ones.
        """
        if self._server is None:
            return
        self._server.close()
        feeders = list(self._context.feeders)
        for feeder in feeders:
            feeder.end(reason)
        try:
            await asyncio.gather(
                *(feeder.closed.wait() for feeder in feeders), *self._context.takes, return_exceptions=True
            )
        finally:
            for feeder in feeders:
                feeder.abort()
