"""An outgoing NNTP connection: drives the handshake and the feed window over a socket, and enforces timeouts."""

import asyncio
import math
import ssl
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, cast

import structlog

from forebay.msgstore.disk import Buffer
from forebay.outfeed.errors import CompressionError
from forebay.outfeed.sending.close_reason import CloseCause, CloseReason
from forebay.outfeed.sending.dialer import NetworkSettings, dial
from forebay.outfeed.sending.feed import Feed
from forebay.outfeed.sending.feed_window import FeedWindow
from forebay.outfeed.sending.handshake import Handshake, HandshakeOptions, Login
from forebay.outfeed.sending.ihave_window import IhaveWindow
from forebay.outfeed.sending.no_check import NoCheckFilter, NoCheckSettings
from forebay.outfeed.sending.peer_tls import TlsSettings, ssl_context
from forebay.outfeed.sending.peer_transport import PeerTransport
from forebay.outfeed.sending.replies import MAX_LINE, TOO_LONG
from forebay.runtime.network.happy_eyeballs import demote

QUIT_TIMEOUT = 5.0
"""Seconds to wait for the reply to QUIT."""
log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ConnectionSettings:
    """Settings of one connection. Times are in seconds."""

    window: int = 100
    """Maximum number of unanswered articles; at least 1."""
    connect_timeout: float = 10.0
    """Seconds allowed to resolve the peer's host name, connect, and receive its NNTP greeting."""
    response_timeout: float = 300.0
    """Time to wait for an outstanding reply."""
    idle_timeout: float = 60.0
    """Time to keep the connection open while there is nothing to send."""
    lifetime: float = math.inf
    """Age at which the connection drains and closes, so that the next one resolves the host name again."""
    network: NetworkSettings = field(default_factory=NetworkSettings)
    tls: TlsSettings | None = None
    """TLS settings, or None for plain text."""
    compress: bool = False
    """Whether to try COMPRESS DEFLATE."""
    streaming: bool = True
    """Whether to try MODE STREAM. If false, or if the peer declines, articles are sent with IHAVE."""
    headfeed: bool = False
    """Whether to send only the headers of articles, which is announced to the peer with MODE HEADFEED.

    If the peer refuses that command, no articles are sent to it.
    """
    nocheck: NoCheckSettings = field(default_factory=NoCheckSettings)

    def handshake_options(self, login: Login | None) -> HandshakeOptions:
        """Return the options to negotiate before the first article."""
        starttls = self.tls is not None and self.tls.starttls
        is_optional = self.tls is not None and self.tls.is_optional
        return HandshakeOptions(starttls, login, self.compress, self.streaming, self.headfeed, is_optional)


class Phase(Enum):
    """The state of a connection."""

    CONNECTING = auto()
    GREETING = auto()
    FEEDING = auto()
    QUITTING = auto()
    ENDED = auto()


class Connection(asyncio.Protocol):
    """One outgoing NNTP connection, which sends the articles that `feed` supplies to a peer.

    It runs on the current event loop, and calls `feed` only from that loop.

    Call `connect` once, and then `poll` about once per second. Call `wake` whenever the feed has new articles to send.
    """

    def __init__(self, feed: Feed, settings: ConnectionSettings, login: Login | None = None) -> None:
        """Prepare a connection. `login` holds the AUTHINFO credentials, if any."""
        self.phase = Phase.CONNECTING
        self.close_requested = False
        """Whether the connection is closing on purpose: `close` was called, or it is idle or too old."""
        self.failed_internally = False
        """Whether the connection is closing because of an error in Forebay."""
        self._feed = feed
        self._settings = settings
        self._loop = asyncio.get_running_loop()
        self._transport = PeerTransport()
        self._host = ""
        self._address: tuple[Any, ...] | None = None
        self._securing: asyncio.Task[None] | None = None
        self._handshake = Handshake(settings.handshake_options(login))
        self._greeting = b""
        self._window: FeedWindow | IhaveWindow = FeedWindow(
            feed, settings.window, NoCheckFilter(settings.nocheck), self.wake
        )
        self._paused = False
        self._pump_scheduled = False
        self._active_at = self._loop.time()
        self._dialed_at = self._connected_at = self._active_at
        self._close_reason = ""
        self._deadline = math.inf

    @property
    def capacity(self) -> int:
        """Number of additional articles that the connection can take now."""
        return self._window.capacity if self.phase is Phase.FEEDING and not self._paused else 0

    @property
    def unanswered(self) -> int:
        """Number of commands awaiting a reply."""
        return self._window.unanswered

    @property
    def streams(self) -> bool:
        """Whether articles are sent with CHECK and TAKETHIS rather than IHAVE."""
        return isinstance(self._window, FeedWindow)

    @property
    def is_secured(self) -> bool:
        """Whether the connection uses TLS."""
        return self._settings.tls is not None and not self._handshake.lacks_tls

    @property
    def compresses(self) -> bool:
        """Whether compression is active."""
        return self._handshake.compresses

    @property
    def skips_check(self) -> bool:
        """Whether articles are sent without CHECK."""
        return self._window.nocheck.skips

    async def connect(self, host: str, port: int) -> None:
        """Open the TCP connection, which starts the handshake. Failures are reported through `Feed.down`."""
        timeout = self._settings.connect_timeout
        self._host, self._dialed_at = host, self._loop.time()
        try:
            async with asyncio.timeout(timeout):
                await self._open(host, port)
        except TimeoutError:
            self._connect_timed_out(f"no connection to {host} port {port}")
        except ssl.SSLError as error:
            self._end(CloseCause.TLS_FAILED, f"TLS handshake with {host} port {port} failed: {error}")
        except (OSError, UnicodeError) as error:
            self._end(CloseCause.CONNECT_FAILED, f"cannot connect to {host} port {port}: {error}")
        except asyncio.CancelledError:
            self._end(CloseCause.WANTED, "connecting was cancelled")
            raise
        except Exception as error:  # noqa: BLE001 - logged by `_fail`
            self._fail(error)

    async def _open(self, host: str, port: int) -> None:
        connection = await dial(host, port, self._settings.network)
        with suppress(OSError):
            self._address = connection.getpeername()
        tls = self._settings.tls
        if tls is None or tls.starttls:
            await self._loop.create_connection(lambda: self, sock=connection)
        else:
            context, name = ssl_context(tls), tls.server_name or host
            await self._loop.create_connection(lambda: self, sock=connection, ssl=context, server_hostname=name)
        if self.phase is Phase.ENDED:
            self._transport.abort()

    def _connect_timed_out(self, problem: str) -> None:
        demote(self._address)
        self._end(CloseCause.TIMEOUT, f"{problem} within {self._settings.connect_timeout:g} s")

    def wake(self) -> None:
        """Schedule sending. Calls within one event loop iteration are coalesced."""
        if not self._pump_scheduled:
            self._pump_scheduled = True
            self._loop.call_soon(self._pump)

    def poll(self, now: float) -> None:
        """Send what is ready and check the timeouts. `now` is event loop time."""
        if self.phase is Phase.GREETING and not self._handshake.greeted:
            if now - self._dialed_at >= self._settings.connect_timeout:
                self._connect_timed_out("no greeting")
        elif self.phase is Phase.GREETING:
            self._check_response_timeout(self._active_at, self._handshake.awaiting, now)
        elif self.phase is Phase.FEEDING:
            self._pump()
            self._check_window(now)
            self._check_lifetime(now)
        if now >= self._deadline:
            self._end(CloseCause.WANTED, self._close_reason)

    def close(self, reason: str, grace: float = 0.0) -> None:
        """Close the connection once the peer has answered all articles, or else after `grace` seconds.

        It closes at once if `grace` is 0 or the handshake is not complete. Unanswered articles are requeued.
        """
        if grace > 0 and self.phase in (Phase.FEEDING, Phase.QUITTING):
            self._drain_and_close(reason, self._loop.time() + grace)
        else:
            self.close_requested = True
            self._end(CloseCause.WANTED, reason)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Attach the transport and wait for the greeting."""
        self._transport.open(cast("asyncio.Transport", transport))
        if self.phase is Phase.CONNECTING:
            self.phase = Phase.GREETING
            self._active_at = self._connected_at = self._loop.time()
        # Otherwise `_open` aborts it: uvloop does not own the socket yet and would close the descriptor twice.

    def data_received(self, data: bytes) -> None:
        """Process replies from the peer."""
        self._active_at = self._loop.time()
        self._transport.wrote = False
        try:
            data = self._transport.unpacked(data)
            if self.phase is Phase.GREETING:
                self._receive_handshake(data)
            elif self.phase is Phase.FEEDING:
                self._receive_replies(data)
            else:
                self._end(CloseCause.WANTED, self._close_reason)
        except CompressionError as error:
            self._end(CloseCause.PROTOCOL_ERROR, str(error))
        except Exception as error:  # noqa: BLE001 - asyncio would report it as a lost connection
            self._fail(error)
        is_waiting = self.phase is not Phase.FEEDING or self._window.unanswered
        if is_waiting and self.phase is not Phase.ENDED and not self._transport.wrote:
            self._transport.acknowledge()

    def eof_received(self) -> None:
        """Handle the peer closing its side."""
        self._closed("the peer closed the connection")

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the loss of the socket."""
        self._closed(f"the connection was lost: {exc}" if exc else "the peer closed the connection")

    def _closed(self, reason: str) -> None:
        if self.phase is Phase.QUITTING:
            self._end(CloseCause.WANTED, self._close_reason)
        else:
            self._end(CloseCause.CONNECTION_LOST, reason)

    def pause_writing(self) -> None:
        """Stop sending while the write buffer is full."""
        self._paused = True

    def resume_writing(self) -> None:
        """Resume sending once the write buffer has drained."""
        self._paused = False
        self._pump()

    def _receive_handshake(self, data: bytes) -> None:
        self._greeting += data
        while self.phase is Phase.GREETING and b"\n" in self._greeting:
            line, _, self._greeting = self._greeting.partition(b"\n")
            self._step(line.removesuffix(b"\r"))
        if self.phase is Phase.FEEDING:
            self._receive_replies(self._greeting)
        elif len(self._greeting) > MAX_LINE:
            self._end(*TOO_LONG)

    def _step(self, line: bytes) -> None:
        compressed = self._handshake.compresses
        command = self._handshake.answer(line)
        if self._handshake.compresses and not compressed:
            self._transport.compress()
            self._greeting = self._transport.unpacked(self._greeting)
        self._proceed(command)

    def _proceed(self, command: bytes) -> None:
        if command:
            self._write([command])
        if self._handshake.refusal:
            self._end(*self._handshake.refusal)
        elif self._handshake.securing:
            self._secure()
        elif self._handshake.done:
            if not self._handshake.streams:
                self._window = IhaveWindow(self._feed, self._window.nocheck, self.wake)
            self.phase = Phase.FEEDING
            self._feed.up(self)

    def _secure(self) -> None:
        if self._greeting:
            # Buffered plain text would be mistaken for data that was protected by TLS.
            self._end(CloseCause.TLS_FAILED, "the peer sent unencrypted data after accepting STARTTLS")
        else:
            self._securing = self._loop.create_task(self._start_tls(), name="STARTTLS")

    async def _start_tls(self) -> None:
        settings = self._settings
        try:
            await self._transport.secure(self, settings.tls or TlsSettings(), self._host, settings.connect_timeout)
        except OSError as error:
            self._end(CloseCause.TLS_FAILED, f"TLS handshake failed: {error}")
        else:
            self._active_at = self._loop.time()
            self._proceed(self._handshake.secured())

    def _receive_replies(self, data: bytes) -> None:
        self._window.receive(data, self._loop.time(), self._pump)
        if self._window.error:
            self._end(*self._window.error)
        elif self._window.capacity > 0:
            self._pump()

    def _pump(self) -> None:
        self._pump_scheduled = False
        now = self._loop.time()
        try:
            while self.phase is Phase.FEEDING and not self._paused and (batch := self._window.fill(now)):
                self._write(batch)
        except Exception as error:  # noqa: BLE001 - the replies that were just read still have to be settled
            self._fail(error)
        if self._window.error:
            self._end(*self._window.error)
        if self.phase is Phase.FEEDING and self._close_reason and self._window.empty:
            self.phase = Phase.QUITTING
            self._deadline = min(self._deadline, now + QUIT_TIMEOUT)
            self._write([b"QUIT\r\n"])

    def _write(self, batch: list[Buffer]) -> None:
        if self.phase is not Phase.ENDED:
            self._transport.write(batch)

    def _check_window(self, now: float) -> None:
        waiting_since = self._window.waiting_since
        if waiting_since is not None:
            self._check_response_timeout(waiting_since, self._window.next_unanswered, now)
        elif self._window.empty and now - self._active_at >= self._settings.idle_timeout:
            self._drain_and_close("nothing to send", now + QUIT_TIMEOUT)

    def _check_lifetime(self, now: float) -> None:
        if now - self._connected_at >= self._settings.lifetime and not self._close_reason:
            self._drain_and_close("maximum connection lifetime reached", now + self._settings.response_timeout)

    def _drain_and_close(self, reason: str, deadline: float) -> None:
        self.close_requested = True
        self._close_reason = self._close_reason or reason
        self._deadline = min(self._deadline, deadline)
        self._window.taking = False
        self.wake()

    def _check_response_timeout(self, since: float, awaiting: str, now: float) -> None:
        timeout = self._settings.response_timeout
        if now - since >= timeout:
            self._end(CloseCause.TIMEOUT, f"no answer to {awaiting} within {timeout:g} s")

    def _fail(self, error: Exception) -> None:
        log.error("internal error on a peer connection", host=self._host, exc_info=error)
        self.failed_internally = True
        self._end(CloseCause.INTERNAL_ERROR, f"internal error ({type(error).__name__}); see the service's log")

    def _end(self, cause: CloseCause, reason: str) -> None:
        if self.phase is Phase.ENDED:
            return
        self.phase = Phase.ENDED
        self._transport.abort()
        if self._securing:
            self._securing.cancel()
        if tokens := self._window.abandon():
            self._feed.requeue(tokens)
        self._feed.down(self, CloseReason(cause, reason))
