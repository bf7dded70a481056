"""A pool of keep-alive connections to upstream HTTP trackers."""

import asyncio
import ssl
from collections.abc import Callable
from typing import NamedTuple, cast

from forebay.announcer.errors import HttpError
from forebay.announcer.upstream.dns_cache import DnsCache
from forebay.announcer.upstream.http_reply import HttpReply, ReplyReader, TooLongError
from forebay.announcer.wire.addresses import packed
from forebay.runtime.network.happy_eyeballs import connect_any, demote

IDLE_TIMEOUT = 60.0
"""Seconds to keep an idle connection."""
MAX_IDLE = 512
"""Maximum idle connections across all trackers."""


class Origin(NamedTuple):
    """The destination of a connection."""

    secure: bool
    host: str
    port: int


class HttpPool:
    """A pool of keep-alive connections to upstream HTTP trackers.

    It opens one connection per concurrent request, so the caller must limit the number and duration of requests.
    """

    def __init__(self, tls: ssl.SSLContext) -> None:
        self._tls = tls
        self._dns = DnsCache()
        self._open: set[HttpConnection] = set()
        self._idle: dict[Origin, list[HttpConnection]] = {}
        self._idle_count = 0
        self._sweeper: asyncio.TimerHandle | None = None
        self._emptied = asyncio.Event()

    async def request(self, origin: Origin, request: bytes) -> HttpReply:
        """Send a serialized request and return the reply.

        Raises `HttpError` for an invalid or truncated reply, `TooLongError`, or `OSError` if the connection fails.
        """
        while (reused := self._take(origin)) is not None:
            try:
                return await self._exchange(reused, origin, request)
            except HttpError, OSError:
                # If the tracker closed an idle connection just as we reused it, try another instead of failing.
                if not reused.received_nothing:
                    raise
        return await self._exchange(await self._connect(origin), origin, request)

    async def close(self) -> None:
        """Close all connections. No requests may be in progress."""
        if self._sweeper:
            self._sweeper.cancel()
        await self._dns.close()
        for connection in list(self._open):
            connection.abort()
        while self._open:
            self._emptied.clear()
            await self._emptied.wait()

    async def _exchange(self, connection: HttpConnection, origin: Origin, request: bytes) -> HttpReply:
        try:
            reply = await connection.request(request)
        except BaseException:
            demote(connection.peer)
            raise
        if connection.usable:
            self._release(origin, connection)
        return reply._replace(local_address=connection.local_address)

    async def _connect(self, origin: Origin) -> HttpConnection:
        sock = await connect_any(await self._dns.addresses(origin.host, origin.port))
        connection = HttpConnection(self._on_lost)
        self._open.add(connection)
        try:
            connection.peer = sock.getpeername()
            connection.local_address = packed(sock.getsockname()[0])
            await asyncio.get_running_loop().create_connection(
                lambda: connection,
                sock=sock,
                ssl=self._tls if origin.secure else None,
                server_hostname=origin.host if origin.secure else None,
            )
        except BaseException:
            sock.close()
            demote(connection.peer)
            self._on_lost(connection)
            raise
        return connection

    def _on_lost(self, connection: HttpConnection) -> None:
        self._open.discard(connection)
        self._emptied.set()

    def _take(self, origin: Origin) -> HttpConnection | None:
        """Return the most recently used idle connection, which is the most likely to be still open."""
        idle = self._idle.get(origin, [])
        while idle:
            self._idle_count -= 1
            connection = idle.pop()
            if connection.usable:
                return connection
        self._idle.pop(origin, None)
        return None

    def _release(self, origin: Origin, connection: HttpConnection) -> None:
        if self._idle_count >= MAX_IDLE:
            connection.abort()
            return
        self._idle.setdefault(origin, []).append(connection)
        self._idle_count += 1
        if self._sweeper is None:
            self._sweeper = asyncio.get_running_loop().call_later(IDLE_TIMEOUT, self._sweep)

    def _sweep(self) -> None:
        """Close connections that have been idle for too long."""
        loop = asyncio.get_running_loop()
        cutoff = loop.time() - IDLE_TIMEOUT
        for origin, idle in list(self._idle.items()):
            fresh = [connection for connection in idle if connection.usable and connection.last_used > cutoff]
            for connection in set(idle).difference(fresh):
                connection.abort()
            self._idle_count -= len(idle) - len(fresh)
            if fresh:
                self._idle[origin] = fresh
            else:
                del self._idle[origin]
        self._sweeper = loop.call_later(IDLE_TIMEOUT, self._sweep) if self._idle else None


class HttpConnection(asyncio.Protocol):
    """A connection that carries one request at a time.

    Abandoning a request closes the connection, because its reply could still arrive.
    """

    def __init__(self, on_lost: Callable[[HttpConnection], None]) -> None:
        """Create a connection. `on_lost` is called with it once it is closed."""
        self._on_lost = on_lost
        self._reader = ReplyReader()
        self._response: asyncio.Future[HttpReply] | None = None
        self._transport: asyncio.Transport
        self._is_closed = False
        self.last_used = 0.0
        """Event loop time at which the last request ended."""
        self.peer: tuple[str, int] | None = None
        """Socket address of the tracker."""
        self.local_address = b""

    @property
    def usable(self) -> bool:
        """Whether the connection can carry another request."""
        return self._reader.keep_alive and not self._is_closed

    @property
    def received_nothing(self) -> bool:
        """Whether no byte of the reply to the last request has arrived."""
        return not self._reader.received

    async def request(self, data: bytes) -> HttpReply:
        """Send a serialized request and wait for the reply.

        Raises `HttpError` for an invalid or truncated reply, `TooLongError`, or `OSError` if the connection breaks.
        """
        loop = asyncio.get_running_loop()
        self._reader.begin()
        self._response = loop.create_future()
        try:
            self._transport.write(data)
            return await self._response
        finally:
            self._response = None
            self.last_used = loop.time()
            if not self._reader.keep_alive:
                self.abort()

    def abort(self) -> None:
        """Close the connection immediately."""
        self._is_closed = True
        self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport."""
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        """Parse part of the reply. Unsolicited data closes the connection."""
        if self._response is None or self._response.done():
            self.abort()
            return
        try:
            reply = self._reader.feed(data)
        except (HttpError, TooLongError) as error:
            self._response.set_exception(error)
        else:
            if reply is not None:
                self._response.set_result(reply)

    def connection_lost(self, exc: Exception | None) -> None:
        """Complete or fail the pending request, and notify the pool."""
        self._is_closed = True
        if self._response is not None and not self._response.done():
            self._end(self._response, exc)
        self._on_lost(self)

    def _end(self, response: asyncio.Future[HttpReply], exc: Exception | None) -> None:
        try:
            if exc is not None:
                raise exc
            response.set_result(self._reader.end())
        except Exception as error:  # noqa: BLE001 - otherwise a bug here would look like a tracker timeout
            response.set_exception(error)
