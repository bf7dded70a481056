"""The NNTP listener, which accepts articles from news servers and other feeders."""

import asyncio
import socket
import ssl
from collections import Counter, deque
from dataclasses import dataclass, field
from functools import partial
from operator import attrgetter
from typing import Any, cast

import structlog

from forebay.common.clock import SystemClock
from forebay.common.network.address import Address
from forebay.common.plurals import Count
from forebay.outfeed.errors import IntakeFullError
from forebay.outfeed.incoming.access import FeederSession, ListenerAccess, feeder_address
from forebay.outfeed.incoming.feeders import FeederStats, FeederTable, RejectedIds
from forebay.outfeed.incoming.gathered_input import GatheredInput
from forebay.outfeed.incoming.intake import Intake
from forebay.outfeed.incoming.nntp_input import CommandReader
from forebay.outfeed.incoming.nntp_server import MessageIdClaims, NntpServer, ReplyBatch
from forebay.outfeed.tcp_ack import acknowledge_now
from forebay.runtime.grpc.refusals import Refusals
from forebay.runtime.monitoring.throttled_log import DETAILED, ThrottledLog
from forebay.runtime.network.acceptor import TOO_MANY_CONNECTIONS, Acceptor, attach, bind_in_thread, peer_name

MAX_PENDING_BYTES = 4 << 20
"""A connection stops reading when this many bytes of its articles wait to be accepted or rejected."""
MAX_PENDING_BATCHES = 64
"""Maximum number of command batches that may wait for their replies on one connection.

At this limit, the connection stops reading input.
"""
MAX_TOTAL_PENDING_BYTES = 64 << 20
"""Limit on the bytes of articles, over all connections, that wait to be accepted or rejected.

At this limit, every connection that has such articles stops reading.
"""
MAX_BUFFERED_BYTES = 384 << 20
"""Limit on the bytes of incoming articles in memory, both complete and partly received.

Above it, the listener frees memory by closing connections that are in the middle of an article.
"""
GATHER_SECONDS = 0.002
"""Maximum seconds to wait for more pipelined commands before running those already received.

The actual wait can be shorter, because the event loop's timers can fire a millisecond early.
"""
CLOSE_SECONDS = 10.0
"""Seconds that a sending server has to read the last replies on a closing connection before it is aborted."""
TLS_SHUTDOWN_SECONDS = 5.0
"""Time that a feeder has to confirm the end of a TLS session."""
DEGRADATIONS = {TOO_MANY_CONNECTIONS: "FeedersRefused", "MEMORY_EXHAUSTED": "FeedersRefused"}

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ListenerSettings:
    """Settings of the NNTP listener."""

    address: str = "127.0.0.1"
    port: int = 1119
    """TCP port to listen on. 0 selects a free port."""
    max_article_bytes: int = 1_000_000
    """Maximum size in wire form. Larger articles are rejected without being buffered."""
    connections: int = 200
    """Maximum number of open connections. Further connections get the NNTP reply 400 and are closed."""
    connections_per_feeder: int = 100
    """Maximum number of open connections of one user or, before or without a login, one IP address."""
    idle_seconds: float = 600.0
    """Seconds without a command after which the listener sends the NNTP reply 400 and closes the connection."""
    login_seconds: float = 30.0
    """Time allowed for the TLS handshake and the login."""
    access: ListenerAccess = field(default_factory=ListenerAccess)

    @property
    def endpoint(self) -> tuple[str, int, bool]:
        """The listen address, the port, and whether connections start with TLS.

        Changing any of them requires a new listener.
        """
        return self.address, self.port, self.access.implicit_tls


@dataclass(slots=True)
class ListenerCounts:
    """Listener statistics since startup."""

    connections: int = 0
    refused_connections: int = 0
    truncated: int = 0
    """Articles cut short by a disconnect."""
    bytes_read: int = 0
    answers: Counter[bytes] = field(default_factory=Counter)
    """Number of replies that the listener has sent, by NNTP reply code. The initial 200 greeting is not counted."""
    feeders: FeederTable = field(default_factory=FeederTable)


@dataclass
class ListenerContext:
    """State shared by the connections of one listener."""

    intake: Intake
    settings: ListenerSettings
    counts: ListenerCounts = field(default_factory=ListenerCounts)
    claims: MessageIdClaims = field(default_factory=MessageIdClaims)
    feeders: set[FeederConnection] = field(default_factory=set)
    rejected: RejectedIds = field(default_factory=RejectedIds)
    refusals: Refusals = field(default_factory=lambda: Refusals(SystemClock(), DEGRADATIONS, "feeder refused"))
    pending_bytes: int = 0
    """Total bytes of the received articles that have not been accepted or rejected yet."""
    partial_bytes: int = 0
    """Total bytes buffered for articles that are only partly received."""
    takes: set[asyncio.Task[None]] = field(default_factory=set)
    """The running tasks that store received articles, one task per batch.

    A task runs to completion even if the connection that received its articles closes.
    """
    denials: ThrottledLog = field(default_factory=lambda: ThrottledLog("feeder denied", rate=DETAILED))
    draining: str = ""
    """The reason why the listener is shutting down, or "" if it is not.

    A connection that finishes its TLS handshake during the shutdown is closed with this reason.
    """

    def refused(self, reason: str, problem: str, peer: str) -> None:
        """Count and report an incoming connection that was refused because of a connection limit."""
        self.counts.refused_connections += 1
        self.refusals.record(reason, problem, peer)


class FeederConnection(asyncio.Protocol):
    """One incoming connection. Reads commands in bulk and replies in command order.

    It closes when the sender quits, is idle, or can no longer be served.
    """

    def __init__(self, context: ListenerContext) -> None:
        self.closed = asyncio.Event()
        self.reader = CommandReader(context.settings.max_article_bytes)
        self._context = context
        failed = partial(self._log_denial, "wrong user name or password")
        self._session = FeederSession(context.settings.access, failed, self._join, self._log_denial)
        self._server = NntpServer(self.reader, context.intake, context.claims, self._session, context.rejected)
        self._stats: FeederStats | None = None
        self._gathered = GatheredInput()
        self._gather_timer: asyncio.TimerHandle | None = None
        self._securing: asyncio.Task[None] | None = None
        """The STARTTLS handshake, while it runs."""
        self._early = b""
        """Decrypted input that arrived before the STARTTLS task had installed the TLS transport."""
        self._batches: deque[ReplyBatch] = deque()
        self._pending_bytes = 0
        self._partial_bytes = 0
        self._closing = False
        self._reading = True
        self._writable = True
        self._loop = asyncio.get_running_loop()
        self._active = self._loop.time()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:  # noqa: D102
        self._transport = transport = cast("asyncio.Transport", transport)
        context = self._context
        context.counts.connections += 1
        self._peer = transport.get_extra_info("peername") or ("",)
        self._idle = self._loop.call_later(context.settings.idle_seconds, self._check_idle)
        self._login_timer = self._loop.call_later(context.settings.login_seconds, self._check_login)
        if not context.settings.access.allows(self._peer[0]):
            context.counts.refused_connections += 1
            self._log_denial("the address is not in spec.listeners.nntp.allow: add it there")
            self._finish(ReplyBatch([b"502 your address is not allowed\r\n"], closing=True))
        elif context.draining:
            context.counts.refused_connections += 1
            self.end(context.draining)
        elif len(context.feeders) >= context.settings.connections:
            self._refuse(f"all {context.settings.connections} connections are in use", "maxConnections")
            self.end("too many connections, try again later")
        elif problem := self._join(feeder_address(self._peer[0])):
            self.end(problem)
        else:
            context.feeders.add(self)
            log.info("feeder connected", peer=self._peer)
            transport.write(b"200 Forebay ready, streaming supported\r\n")

    def _join(self, feeder: str) -> str:
        """Count this connection toward the connection limit of the sending server `feeder`.

        Return an error message if that server already has too many connections, and otherwise "".
        """
        limit = self._context.settings.connections_per_feeder
        self._leave()
        self._stats, self._server.feeder = self._context.counts.feeders.join(feeder, limit), feeder
        if self._stats:
            return ""
        self._refuse(f"{feeder} already has {Count(limit, 'connection')}", "maxConnectionsPerFeeder")
        return f"too many connections: the limit per feeder is {limit}"

    def _leave(self) -> None:
        if self._stats:
            self._context.counts.feeders.leave(self._stats)
            self._stats = None

    def _refuse(self, problem: str, setting: str) -> None:
        reason = f"{problem}: raise spec.listeners.nntp.{setting}"
        self._context.refused(TOO_MANY_CONNECTIONS, reason, self._peer[0])

    def data_received(self, data: bytes) -> None:  # noqa: D102
        if self._closing:
            return
        if self._securing:
            self._early += data
            return
        self._active = self._loop.time()
        self._context.counts.bytes_read += len(data)
        if self._stats:
            self._stats.received_bytes += len(data)
        self._gathered.add(data)
        self._advance()
        if self._gathered:
            acknowledge_now(self._transport)  # innfeed holds back the rest of its window until then.

    def _advance(self) -> None:
        """Run the buffered NNTP commands now, or wait so that more of them can be run together.

        It waits while this connection's earlier articles are being stored, or while more input is expected, unless the
        buffer is full.
        """
        gathered = self._gathered
        if self._pending_bytes and not gathered.is_full:
            return
        self._run(gathered.take_checks())
        if gathered.is_full or not gathered.expects_more:
            self._process()
        elif not self._gather_timer:
            self._gather_timer = self._loop.call_later(GATHER_SECONDS, self._process)

    def _process(self) -> None:
        """Run the NNTP commands that have been buffered so far."""
        if self._gather_timer:
            self._gather_timer.cancel()
            self._gather_timer = None
        self._run(self._gathered.take())

    def _run(self, data: bytes) -> None:
        if self._closing or not data:
            return
        for batch in self._server.receive(data):
            self._batches.append(batch)
            self._closing = self._closing or batch.closing
            if batch.securing:
                self._gathered.take()  # Plain text must not pass for text that TLS protected.
            if batch.articles:
                self._take(batch)
        self._count_partial()
        self._flush()
        self._limit_memory()

    def _count_partial(self) -> None:
        size = self.reader.partial_bytes
        self._context.partial_bytes += size - self._partial_bytes
        self._partial_bytes = size

    def _limit_memory(self) -> None:
        """Drop the longest-stalled incomplete articles until the listener is within its memory limit.

        Pausing the connections instead could leave all of them unable to finish.
        """
        context = self._context
        while context.partial_bytes and context.partial_bytes + context.pending_bytes > MAX_BUFFERED_BYTES:
            holders = [feeder for feeder in context.feeders if feeder._partial_bytes]
            min(holders, key=attrgetter("_active")).abandon_article()

    def abandon_article(self) -> None:
        """Discard the partly received article to free memory, and close the connection with the NNTP reply 400.

        That reply tells the sending server to offer the article again later.
        """
        remedy = "lower spec.listeners.nntp.maxConnections or spec.articles.maxSize"
        reason = f"incoming articles take over {MAX_BUFFERED_BYTES >> 20} MiB of memory: {remedy}"
        self._context.refusals.record("MEMORY_EXHAUSTED", reason, self._peer[0])
        self.reader.discard()
        self._count_partial()
        self._finish(ReplyBatch.ending("too many articles are arriving at once, try again later"))

    def eof_received(self) -> bool:
        """Handle the end of the sender's input: answer its remaining commands, then close the connection.

        A TLS connection is closed without waiting for those replies, because asyncio and uvloop cannot write to a
        half-closed TLS connection.
        """
        self._process()
        if self._securing or self._transport.get_extra_info("ssl_object"):
            return False
        self._finish(ReplyBatch(closing=True))
        return True

    def pause_writing(self) -> None:  # noqa: D102
        self._writable = False
        self._apply_backpressure()

    def resume_writing(self) -> None:  # noqa: D102
        self._writable = True
        self._apply_backpressure()

    def connection_lost(self, exc: Exception | None) -> None:  # noqa: D102
        if self.closed.is_set():
            return
        self._closing = True
        self._idle.cancel()
        self._login_timer.cancel()
        if self.reader.within_article:
            self._context.counts.truncated += 1
        if self in self._context.feeders:
            self._context.feeders.discard(self)
            self._leave()
            self._server.disconnected()
            within_article = self.reader.within_article
            log.info("feeder disconnected", peer=self._peer, within_article=within_article, error=exc and str(exc))
        self.reader.discard()
        self._count_partial()
        self.closed.set()

    def apply(self, settings: ListenerSettings) -> None:
        """Apply new listener settings, and close this connection if the new access rules exclude its client."""
        self.reader.max_article_bytes = settings.max_article_bytes
        denial = self._session.denial
        self._session.apply(settings.access)
        if not self._closing:
            self._idle.cancel()
            self._idle = self._loop.call_later(1.0, self._check_idle)
        if self._session.denial not in (b"", denial) or not settings.access.allows(self._peer[0]):
            self.end("the access rules changed")

    def end(self, reason: str) -> None:
        """Stop reading commands, answer those already read, then reply 400 with `reason` and close."""
        if self._securing:
            self._closing = True
            self._securing.cancel()
        else:
            self._process()
            self._finish(ReplyBatch.ending(reason))

    def _finish(self, last: ReplyBatch) -> None:
        if not self._closing:
            self._closing = True
            self._batches.append(last)
            self._flush()

    def _log_denial(self, reason: str) -> None:
        self._context.denials.warn(peer=self._peer, reason=reason)

    def _check_login(self) -> None:
        if self._session.denial:
            reason = f"no TLS handshake or login within {self._context.settings.login_seconds:g} s"
            self._log_denial(reason)
            self.end(reason)
            # A client that does not read would otherwise keep its place among the connections.
            self.abort()

    def _secure(self) -> None:
        self._transport.pause_reading()
        self._securing = self._loop.create_task(self._start_tls(), name="STARTTLS")
        self._securing.add_done_callback(self._secured)

    async def _start_tls(self) -> None:
        access = self._context.settings.access
        tls = access.optional_tls() if access.optional_tls else cast("ssl.SSLContext", access.tls)
        transport = await self._loop.start_tls(
            self._transport, self, tls, server_side=True, ssl_shutdown_timeout=TLS_SHUTDOWN_SECONDS
        )
        if transport is None:
            raise ConnectionError("the connection was lost")
        self._transport, self._reading = transport, True

    def _secured(self, task: asyncio.Task[None]) -> None:
        self._securing = None
        if not task.cancelled() and (error := task.exception()):
            self._log_denial(f"TLS handshake failed: {error}")
        elif not self._closing:
            self._session.secured()
            early, self._early = self._early, b""
            self.data_received(early)
            return
        # The event loop does not report the loss of a connection whose handshake is incomplete.
        self.abort()
        self.connection_lost(None)

    def abort(self) -> None:
        """Close the connection immediately."""
        self._transport.abort()

    def _take(self, batch: ReplyBatch) -> None:
        size = sum(map(len, batch.articles))
        self._pending_bytes += size
        self._context.pending_bytes += size
        task = self._loop.create_task(self._store(batch, size))
        self._context.takes.add(task)
        task.add_done_callback(self._context.takes.discard)

    async def _store(self, batch: ReplyBatch, size: int) -> None:
        """Store a batch of received articles, and send the replies to the server that sent them.

        The replies are sent directly from this task. The sender can then already transmit its next articles while these
        are being forwarded to the peers.
        """
        try:
            results = await self._context.intake.take(batch.articles, batch.message_ids)
        except asyncio.CancelledError:
            batch.refuse("shutting down")
            raise
        except IntakeFullError as error:
            batch.refuse(str(error))
        except Exception:
            log.exception("failed to accept articles")
            batch.refuse("internal error")
        else:
            self._server.settle(batch, results)
        finally:
            self._pending_bytes -= size
            self._context.pending_bytes -= size
            self._flush()
        self._gathered.committed(len(batch.answers))
        self._advance()

    def _flush(self) -> None:
        """Send the finished replies in order.

        Stop at the first batch whose articles have not been accepted or rejected yet.
        """
        answers: list[bytes] = []
        closing = securing = False
        while self._batches and self._batches[0].ready and not closing:
            batch = self._batches.popleft()
            answers += batch.answers
            closing, securing = batch.closing, batch.securing
        if answers and not self._transport.is_closing():
            self._count_answers(answers)
            self._transport.write(b"".join(answers))
        if closing:
            self._closing = True
            self._batches.clear()
            self._transport.close()
            # Closing waits for the replies to be read, and so does a shutdown.
            self._idle.cancel()
            self._idle = self._loop.call_later(CLOSE_SECONDS, self.abort)
        elif securing and not self._transport.is_closing():
            self._secure()
        self._apply_backpressure()

    def _count_answers(self, answers: list[bytes]) -> None:
        codes = [answer[:3] for answer in answers]
        for code in dict.fromkeys(codes):
            count = codes.count(code)
            self._context.counts.answers[code] += count
            if self._stats:
                self._stats.answers[code] += count

    def _apply_backpressure(self) -> None:
        if self._securing or self._transport.is_closing():
            return
        # A connection waits only for its own verdicts, whose arrival resumes it.
        limit = MAX_PENDING_BYTES if self._context.pending_bytes < MAX_TOTAL_PENDING_BYTES else 1
        can_read = self._writable and self._pending_bytes < limit and len(self._batches) < MAX_PENDING_BATCHES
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


class Listener:
    """The NNTP server that accepts connections from news servers that send articles. Stop it with `drain`."""

    def __init__(self, intake: Intake, settings: ListenerSettings) -> None:
        self.port = settings.port
        """The bound port, once started."""
        self._context = ListenerContext(intake, settings)
        self._acceptor: Acceptor | None = None
        self._handshakes: set[asyncio.Task[None]] = set()
        self._implicit_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._implicit_tls.sni_callback = self._select_certificate

    @property
    def settings(self) -> ListenerSettings:
        """The settings in effect."""
        return self._context.settings

    @property
    def connected(self) -> int:
        """Number of connected feeders."""
        return len(self._context.feeders)

    @property
    def counts(self) -> ListenerCounts:
        """Statistics since startup."""
        return self._context.counts

    @property
    def feeders(self) -> FeederTable:
        """Statistics by feeder."""
        return self._context.counts.feeders

    @property
    def refusal(self) -> str:
        """Messages that explain why connections were recently refused at a limit, or "" if none was refused."""
        return "; ".join(found.message for found in self._context.refusals.degradations())

    async def start(self) -> None:
        """Start listening. Raises `OSError` if the address is unavailable."""
        listeners = await bind_in_thread(Address(self.settings.address, self.port))
        self._acceptor = Acceptor(listeners, self._accept, self._context.refused)
        self.port = self._acceptor.port

    def _accept(self, accepted: socket.socket, peer: Any) -> None:
        task = asyncio.create_task(self._connect(accepted, peer))
        self._handshakes.add(task)
        task.add_done_callback(self._handshakes.discard)

    async def _connect(self, accepted: socket.socket, peer: Any) -> None:
        options: dict[str, Any] = {}
        if self.settings.access.implicit_tls:
            options = {
                "ssl": self._implicit_tls,
                "ssl_handshake_timeout": self.settings.login_seconds,
                "ssl_shutdown_timeout": TLS_SHUTDOWN_SECONDS,
            }
        try:
            await attach(FeederConnection(self._context), accepted, **options)
        except OSError as error:
            self._context.refusals.record("HANDSHAKE_FAILED", f"the handshake failed: {error!r}", peer_name(peer))

    def _select_certificate(self, connection: ssl.SSLSocket | ssl.SSLObject, *_: object) -> None:
        """Make a TLS handshake use the current certificate, so that renewing it needs no new listening socket."""
        if tls := self.settings.access.tls:
            connection.context = tls

    def apply(self, settings: ListenerSettings) -> None:
        """Apply new settings to the listener and its open connections.

        The address, the port and the use of implicit TLS must be unchanged.
        """
        self._context.settings = settings
        self._context.rejected.clear()
        for feeder in list(self._context.feeders):
            feeder.apply(settings)

    def poll(self) -> None:
        """Log a summary of the "feeder denied" warnings that rate limiting has suppressed. Call this periodically."""
        self._context.denials.poll()

    async def drain(self, reason: str) -> None:
        """Stop accepting connections and commands, answer pending commands, and close connections with 400.

        Return once all connections are closed and all articles in progress are stored or refused. If it is cancelled,
        the remaining connections are aborted.
        """
        if self._acceptor is None:
            return
        self._acceptor.close()
        self._context.draining = reason
        feeders = list(self._context.feeders)
        for feeder in feeders:
            feeder.end(reason)
        try:
            for feeder in feeders:
                await feeder.closed.wait()
            if self._context.takes:
                await asyncio.wait(self._context.takes)  # Unlike `gather`, it does not cancel them.
        finally:
            for feeder in feeders:
                feeder.abort()
