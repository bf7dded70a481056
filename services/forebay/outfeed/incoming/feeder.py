"""One connection of a feeder: reads in bulk, has articles taken, and answers in the order of the commands."""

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
"""Octets of articles of one connection that may wait for their verdicts before it is read from again."""
MAX_PENDING_BATCHES = 64
"""Reads of one connection that may wait for their verdicts before it is read from again."""

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ListenerSettings:
    """How feeders are served."""

    address: str = "127.0.0.1"
    """To listen on."""
    port: int = 1119
    """To listen on; 0 takes a free one."""
    max_article_bytes: int = 1_000_000
    """Largest article in wire form. Larger ones are refused without being kept in memory."""
    connections: int = 100
    """At once; more are greeted with 400."""
    idle_seconds: float = 600.0
    """Without a command, after which a connection is ended with 400."""


@dataclass(slots=True)
class ListenerCounts:
    """What was seen since the start."""

    connections: int = 0
    refused_connections: int = 0
    truncated: int = 0
    """Articles that a connection ended within."""
    bytes_read: int = 0
    """Read from feeders."""
    answers: Counter[bytes] = field(default_factory=Counter)
    """By their three-digit code."""


@dataclass
class ListenerContext:
    """What the connections of one listener have in common."""

    intake: Intake
    settings: ListenerSettings
    counts: ListenerCounts = field(default_factory=ListenerCounts)
    claims: MessageIdClaims = field(default_factory=MessageIdClaims)
    feeders: "set[FeederConnection]" = field(default_factory=set)
    takes: set[asyncio.Task[list[IntakeResult]]] = field(default_factory=set)
    """Articles in work; those of a connection that has ended are finished too."""


class FeederConnection(asyncio.Protocol):
    """A connection. It ends itself when the sender leaves, is idle, or cannot be served any more."""

    def __init__(self, context: ListenerContext) -> None:
        self.closed = asyncio.Event()
        """The connection has ended."""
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
        """Take no more commands, answer those taken, then say 400 and why."""
        if not self._closing:
            self._closing = True
            self._batches.append(ReplyBatch.ending(reason))
            self._flush()

    def abort(self) -> None:
        """End the connection now."""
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
        """Send the answers up to the first that is open."""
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
        """Read only while there is room for what comes."""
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
    """Serves feeders until it is drained."""

    def __init__(self, intake: Intake, settings: ListenerSettings, tls: ssl.SSLContext | None = None) -> None:
        self.port = settings.port
        """The port listened on, once started."""
        self._context = ListenerContext(intake, settings)
        self._tls = tls
        self._server: asyncio.Server | None = None

    @property
    def connected(self) -> int:
        """Feeders that are connected."""
        return len(self._context.feeders)

    @property
    def counts(self) -> ListenerCounts:
        """What was seen since the start."""
        return self._context.counts

    async def start(self) -> None:
        """Listen. Raises `OSError` when the address is taken."""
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
        """Serve by other settings, connections that are open too; address and port stay as they were."""
        self._context.settings = settings
        for feeder in self._context.feeders:
            feeder.reader.max_article_bytes = settings.max_article_bytes

    async def drain(self, reason: str) -> None:
        """Take no connection and no command any more, answer what was taken, then end each connection with 400.

        Returns when all have ended and every article is settled. Cancelled, it cuts off those that do not read.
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
