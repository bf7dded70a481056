"""An asynchronous, pipelined connection to Redis, and the TLS and login arguments for redis-py.

Unlike redis-py's pipeline, this always uses the same connection and never reconnects. That is necessary because WAITAOF
confirms only the writes sent on its own connection, and because a lease on a backlog is valid only on the Redis process
that granted it.
"""

import asyncio
import ssl
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Sequence
from functools import lru_cache
from typing import Any

import structlog
from redis.asyncio.connection import AbstractConnection, UnixDomainSocketConnection
from redis.exceptions import ConnectionError as RedisConnectionError
from redis.exceptions import RedisError, ResponseError

from forebay.common.private_file import PrivateFile
from forebay.common.security.verification import EXCLUDED_CHECKS
from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Address, Deployment, Endpoint
from forebay.spill.redis.replies import Reply
from forebay.spill.redis.scripts import Command
from forebay.spill.redis.tcp import TcpConnection, TlsConnection
from forebay.spill.settings import SpillSettings, TlsFiles

KEEPALIVE_SECONDS = 2.0
"""Interval of the commands that keep a server or proxy from closing a connection as idle."""
WRITE_BYTES = 16 << 10
"""Bytes of encoded Redis commands to collect before writing them to the socket together."""

Send = Callable[[Sequence[Command]], Awaitable[list[Reply]]]

log = structlog.stdlib.get_logger(__name__)


def new_connection(address: Address, endpoint: Endpoint | None, settings: SpillSettings) -> AbstractConnection:
    """Return an unopened redis-py connection. `endpoint` is None for a Unix socket."""
    common: dict[str, Any] = {
        "db": address.db,
        "username": address.username,
        "password": address.password,
        "socket_timeout": None,
        "socket_connect_timeout": settings.connect_timeout,
        "protocol": 2,
    }
    if address.deployment is Deployment.UNIX or endpoint is None:
        return UnixDomainSocketConnection(path=address.path, **common)
    common |= {"host": endpoint.host, "port": endpoint.port}
    if not address.tls:
        return TcpConnection(**common)
    return TlsConnection(**tls_arguments(address, settings.tls), **common)


class PipelinedConnection:
    """A Redis connection on which concurrent callers send batches of commands without waiting for each other.

    Replies are matched to the batches by their order. The first failure breaks the connection permanently and fails all
    pending batches.
    """

    def __init__(self, connection: AbstractConnection, on_broken: Callable[[SpillUnavailableError], None]) -> None:
        self._connection = connection
        self._on_broken = on_broken
        self._to_send: asyncio.Queue[Sequence[Command]] = asyncio.Queue()
        self._pending: deque[tuple[int, asyncio.Future[list[Reply]]]] = deque()
        self._error: SpillUnavailableError | None = None
        self._tasks: list[asyncio.Task[None]] = []

    async def open(self) -> None:
        """Connect and authenticate. Raises `redis.exceptions.RedisError`."""
        await self._connection.connect()  # type: ignore[no-untyped-call]
        self._tasks = [
            asyncio.create_task(self._guard(self._send())),
            asyncio.create_task(self._guard(self._receive())),
            asyncio.create_task(self._keep_alive()),
        ]

    async def run(self, commands: Sequence[Command], deadline: float) -> list[Reply]:
        """Send commands and return their replies.

        Raises `SpillUnavailableError` if the connection breaks or the replies take longer than `deadline` seconds. A
        timeout breaks the connection too, because late replies could be mistaken for those of later commands.
        """
        if self._error:
            raise SpillUnavailableError(str(self._error))
        future = self._submit(commands)
        try:
            async with asyncio.timeout(deadline):
                return await future
        except TimeoutError:
            error = SpillUnavailableError(f"Redis did not answer within {deadline:g} s")
            self.fail(error)
            raise error from None

    def fail(self, error: SpillUnavailableError) -> None:
        """Mark the connection as broken, and fail all pending batches."""
        if self._error:
            return
        self._error = error
        self._on_broken(error)
        for _, future in self._pending:
            if not future.done():
                future.set_exception(error)
        self._pending.clear()

    async def close(self, reason: str) -> None:
        """Close the connection, and fail all pending batches with `reason`."""
        self.fail(SpillUnavailableError(reason))
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self._connection.disconnect(nowait=True)

    def _submit(self, commands: Sequence[Command]) -> asyncio.Future[list[Reply]]:
        future: asyncio.Future[list[Reply]] = asyncio.get_running_loop().create_future()
        self._to_send.put_nowait(commands)
        self._pending.append((len(commands), future))
        return future

    async def _keep_alive(self) -> None:
        while True:
            await asyncio.sleep(KEEPALIVE_SECONDS)
            if not (self._pending or self._error):
                # Unlike PING, TIME is in every service's ACL. Nobody waits for the reply.
                self._submit([("TIME",)]).cancel()

    async def _send(self) -> None:
        while True:
            for packed in self._pack(await self._to_send.get()):
                try:
                    await self._connection.send_packed_command(packed, check_health=False)
                except RuntimeError as error:
                    # uvloop's error for a socket that has just closed: https://github.com/MagicStack/uvloop/issues/506
                    raise RedisConnectionError("the socket is closed") from error

    def _pack(self, commands: Sequence[Command]) -> Iterator[list[bytes]]:
        """Encode Redis commands, and yield them in chunks, one for each write to the socket.

        Each chunk is encoded on demand, so that a large batch does not block the event loop.
        """
        packed: list[bytes] = []
        nbytes = 0
        for command in commands:
            parts = self._connection.pack_command(*command)
            packed += parts
            nbytes += sum(map(len, parts))
            if nbytes >= WRITE_BYTES:
                yield packed
                packed, nbytes = [], 0
        if packed:
            yield packed

    async def _receive(self) -> None:
        while True:
            # Read even while idle, to notice a disconnect immediately.
            replies = [await self._read()]
            if not self._pending:
                raise RedisConnectionError("Redis sent an unsolicited reply")
            number, future = self._pending[0]
            while len(replies) < number:
                replies.append(await self._read())
            self._pending.popleft()
            if not future.done():
                future.set_result(replies)

    async def _read(self) -> Reply:
        try:
            return await self._connection.read_response(disable_decoding=True)
        except ResponseError as error:
            return error

    async def _guard(self, work: Coroutine[Any, Any, None]) -> None:
        try:
            await work
        except (RedisError, OSError) as error:
            self.fail(SpillUnavailableError(f"the connection to Redis broke: {error}"))
        except Exception as error:
            log.exception("unexpected error on the Redis connection")
            self.fail(SpillUnavailableError(f"unexpected error on the Redis connection: {error!r}"))


def tls_arguments(address: Address, files: TlsFiles) -> dict[str, Any]:
    """Return the certificate arguments of a TLS connection. Options of the URL take precedence over `files`."""
    options = address.options
    certificate, key = files.cert_file, files.key_file
    if options.ssl_cert_data:
        certificate, key = _as_file(f"{options.ssl_cert_data}\n{options.ssl_key_data}"), None
    elif options.ssl_certfile:
        certificate, key = options.ssl_certfile, options.ssl_keyfile or None
    ca_file = _as_file(options.ssl_ca_data) if options.ssl_ca_data else options.ssl_ca_certs or files.ca_file
    return {
        "ssl_ca_certs": ca_file,
        "ssl_certfile": certificate,
        "ssl_keyfile": key,
        "ssl_exclude_verify_flags": [EXCLUDED_CHECKS],
    }


def sentinel_arguments(address: Address, endpoint: Endpoint, files: TlsFiles, timeout: float) -> list[dict[str, Any]]:
    """Return the sets of redis-py connection arguments to try for a Sentinel, in order.

    If the URL has a Sentinel password, only that is tried. Otherwise, the master's credentials are tried first, if
    there are any, and then no login.
    """
    options = address.options
    common: dict[str, Any] = {"socket_timeout": timeout, "socket_connect_timeout": timeout, "protocol": 2}
    if address.tls and options.sentinel_tls != "false":
        common |= {"ssl": True, **tls_arguments(address, files)}
    logins: list[dict[str, str | None]] = [{}]
    if options.sentinel_password:
        logins = [{"username": options.sentinel_username or None, "password": options.sentinel_password}]
    elif address.password:
        logins.insert(0, {"username": address.username, "password": address.password})
    return [{"host": endpoint.host, "port": endpoint.port, **common, **login} for login in logins]


def check_ca_bundle(pem: str) -> None:
    """Raise `ssl.SSLError` unless the text holds certificates."""
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(_as_file(pem))


def check_key_pair(certificate: str, key: str) -> None:
    """Raise `ssl.SSLError` unless the key is unencrypted and matches the certificate."""
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_cert_chain(_as_file(f"{certificate}\n{key}"), password="")


def _as_file(pem: str) -> str:
    """Return the path of a file that contains the PEM text, because `ssl` loads keys only from files."""
    return _cached_file(pem).path


@lru_cache(64)
def _cached_file(pem: str) -> PrivateFile:
    return PrivateFile(pem.replace("\ufeff", "").encode())
