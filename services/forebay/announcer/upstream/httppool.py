"""Connections to all HTTP trackers, kept for a while and used again."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, NamedTuple, cast

from aiohappyeyeballs import start_connection

from forebay.announcer.errors import HttpError
from forebay.announcer.upstream.dns_cache import Names
from forebay.announcer.upstream.httpreply import HttpReply, ReplyReader, TooLongError

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable


KEPT_ALIVE = 60.0
"""Seconds that an unused connection is kept."""
MOST_KEPT = 512
"""Unused connections that are kept."""
NEXT_ADDRESS = 0.25
"""Seconds after which the next address of a host is tried beside the one before (RFC 8305)."""


class Origin(NamedTuple):
    """Where a connection goes."""

    secure: bool
    host: str
    port: int


class HttpPool:
    """As many connections as there are requests: whoever asks bounds these, and how long each takes."""

    def __init__(self, tls: ssl.SSLContext) -> None:
        self._tls = tls
        self._names = Names()
        self._open: set[HttpConnection] = set()
        self._unused: dict[Origin, list[HttpConnection]] = {}
        self._kept = 0
        self._sweeper: asyncio.TimerHandle | None = None
        self._emptied = asyncio.Event()

    async def ask(self, origin: Origin, request: bytes) -> HttpReply:
        """The answer to a request.

        Raises `HttpError` (no HTTP, or cut short), `TooLongError`, and `OSError` when there is no connection.
        """
        while (kept := self._take(origin)) is not None:
            try:
                return await self._exchange(kept, origin, request)
            except (HttpError, OSError):
                # The tracker has closed it while the request was on its way, which says nothing about the tracker.
                if not kept.silent:
                    raise
        return await self._exchange(await self._connect(origin), origin, request)

    async def close(self) -> None:
        """Close all connections; by now nobody asks any more."""
        if self._sweeper:
            self._sweeper.cancel()
        await self._names.close()
        for connection in list(self._open):
            connection.abort()
        while self._open:
            self._emptied.clear()
            await self._emptied.wait()

    async def _exchange(self, connection: HttpConnection, origin: Origin, request: bytes) -> HttpReply:
        reply = await connection.ask(request)
        if connection.usable:
            self._keep(origin, connection)
        return reply

    async def _connect(self, origin: Origin) -> HttpConnection:
        addresses = await self._names.addresses(origin.host, origin.port)
        sock = await start_connection(addresses, happy_eyeballs_delay=NEXT_ADDRESS, interleave=1)
        connection = HttpConnection(self._lost)
        self._open.add(connection)
        try:
            await asyncio.get_running_loop().create_connection(
                lambda: connection,
                sock=sock,
                ssl=self._tls if origin.secure else None,
                server_hostname=origin.host if origin.secure else None,
            )
        except BaseException:
            sock.close()
            self._lost(connection)
            raise
        return connection

    def _lost(self, connection: HttpConnection) -> None:
        self._open.discard(connection)
        self._emptied.set()

    def _take(self, origin: Origin) -> HttpConnection | None:
        """The connection that was used last: it is the likeliest to be open still."""
        unused = self._unused.get(origin, [])
        while unused:
            self._kept -= 1
            connection = unused.pop()
            if connection.usable:
                return connection
        self._unused.pop(origin, None)
        return None

    def _keep(self, origin: Origin, connection: HttpConnection) -> None:
        if self._kept >= MOST_KEPT:
            connection.abort()
            return
        self._unused.setdefault(origin, []).append(connection)
        self._kept += 1
        if self._sweeper is None:
            self._sweeper = asyncio.get_running_loop().call_later(KEPT_ALIVE, self._sweep)

    def _sweep(self) -> None:
        """Close what nobody has used for long."""
        loop = asyncio.get_running_loop()
        late = loop.time() - KEPT_ALIVE
        for origin, unused in list(self._unused.items()):
            fresh = [connection for connection in unused if connection.usable and connection.since > late]
            for connection in set(unused).difference(fresh):
                connection.abort()
            self._kept -= len(unused) - len(fresh)
            if fresh:
                self._unused[origin] = fresh
            else:
                del self._unused[origin]
        self._sweeper = loop.call_later(KEPT_ALIVE, self._sweep) if self._unused else None


class HttpConnection(asyncio.Protocol):
    """Whoever gives a request up, gives the connection up: the answer to it could still come."""

    def __init__(self, lost: Callable[[HttpConnection], None]) -> None:
        """`lost` is called with it once it is closed."""
        self._lost = lost
        self._reader = ReplyReader()
        self._answer: asyncio.Future[HttpReply] | None = None
        self._transport: asyncio.Transport
        self._is_closed = False
        self.since = 0.0
        """When it was used last, by the clock of the loop."""

    @property
    def usable(self) -> bool:
        """Another request may go out on it."""
        return self._reader.keeps and not self._is_closed

    @property
    def silent(self) -> bool:
        """Nothing has come of the answer to the last request."""
        return not self._reader.octets

    async def ask(self, request: bytes) -> HttpReply:
        """Send a request, and wait for the answer.

        Raises `HttpError` (no HTTP, or cut short), `TooLongError`, and `OSError` when the connection broke.
        """
        loop = asyncio.get_running_loop()
        self._reader.begin()
        self._answer = loop.create_future()
        try:
            self._transport.write(request)
            return await self._answer
        finally:
            self._answer = None
            self.since = loop.time()
            if not self._reader.keeps:
                self.abort()

    def abort(self) -> None:
        """Close it at once."""
        self._is_closed = True
        self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """It is open."""
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        """A part of the answer. What nobody has asked for ends the connection."""
        if self._answer is None or self._answer.done():
            self.abort()
            return
        try:
            reply = self._reader.feed(data)
        except (HttpError, TooLongError) as error:
            self._answer.set_exception(error)
        else:
            if reply is not None:
                self._answer.set_result(reply)

    def connection_lost(self, exc: Exception | None) -> None:
        """It is closed, by whomever."""
        self._is_closed = True
        if self._answer is not None and not self._answer.done():
            self._end(self._answer, exc)
        self._lost(self)

    def _end(self, answer: asyncio.Future[HttpReply], exc: Exception | None) -> None:
        try:
            if exc is not None:
                raise exc
            answer.set_result(self._reader.end())
        except Exception as error:  # noqa: BLE001 - else an error of ours would end as a timeout of the tracker
            answer.set_exception(error)
