"""The UDP transport of links: one socket that carries the sessions with all other routers."""

import asyncio
import secrets
import socket
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable
from typing import Any

import structlog
from google.protobuf.message import DecodeError

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.links.datagrams import Datagram, DatagramCodec, Fragmenter, Kind, Reassembler
from forebay.runtime.address import parse_address
from forebay.runtime.clock import Clock
from forebay.runtime.errors import UnavailableError

MAX_SESSIONS = 1000
MAX_COOKIES = 1000
"""Cookies issued to callers that have not opened their session yet."""
MAX_QUEUED = 1000
"""Unread messages above which a session is closed."""
INIT_SECONDS = 0.2
INIT_ATTEMPTS = 10
"""INIT datagrams sent before the other router counts as unreachable."""
POLL_SECONDS = 0.025
"""Interval of the checks for missing fragments."""
BURST = 32
"""Datagrams sent without a pause, so that socket buffers do not overflow."""
BURST_SECONDS = 0.001
UDP_MAX_FRAMES = 16
"""Window size of a UDP link."""

Address = tuple[Any, ...]

log = structlog.stdlib.get_logger(__name__)


class UdpSession:
    """An ordered message stream to and from one router."""

    def __init__(self, endpoint: "UdpEndpoint", address: Address, caller: bool, number: int, cookie: int) -> None:
        """`caller` is whether this side opened the session."""
        self.address = address
        self.key = (number, cookie)
        self._endpoint = endpoint
        self._fragmenter = Fragmenter(caller, number, cookie)
        self._reassembler = Reassembler(not caller, number, cookie)
        self._incoming: asyncio.Queue[bytes | None] = asyncio.Queue(MAX_QUEUED)

    async def write(self, request: pb.LinkRequest) -> None:
        """Send a message. Delivery is not guaranteed."""
        fragments = self._fragmenter.split(request.SerializeToString())
        for position in range(0, len(fragments), BURST):
            if position:
                await asyncio.sleep(BURST_SECONDS)
            self._endpoint.send(self.address, fragments[position : position + BURST])

    async def __aiter__(self) -> AsyncIterator[pb.LinkRequest]:
        """Yield incoming messages until the session is closed."""
        while (message := await self._incoming.get()) is not None:
            yield pb.LinkRequest.FromString(message)

    def handle(self, datagram: Datagram, now: float) -> None:
        """Handle a datagram of this session."""
        if datagram.kind is Kind.DATA:
            self._deliver(self._reassembler.take(datagram, now))
        elif datagram.kind is Kind.NACK:
            self._endpoint.send(self.address, self._fragmenter.retransmit(datagram))

    def _deliver(self, messages: list[bytes]) -> None:
        for message in messages:
            if self._incoming.full():
                self.close()
                return
            self._incoming.put_nowait(message)

    def tick(self, now: float) -> None:
        """Request missing fragments, and skip messages that have timed out."""
        self._endpoint.send(self.address, self._reassembler.missing(now))
        self._deliver(self._reassembler.skip(now))

    def close(self) -> None:
        """Close the session and end its iterator."""
        self._endpoint.forget(self)
        while self._incoming.full():
            self._incoming.get_nowait()
        self._incoming.put_nowait(None)


class UdpEndpoint(asyncio.DatagramProtocol):
    """The UDP socket and its sessions."""

    def __init__(self, key: bytes, clock: Clock, accept: Callable[[UdpSession], None]) -> None:
        """`accept` is called with each incoming session."""
        self._codec = DatagramCodec(key)
        self._clock = clock
        self._accept = accept
        self._transport: asyncio.DatagramTransport
        self._sessions: dict[tuple[int, int], UdpSession] = {}
        self._cookies: OrderedDict[tuple[Address, int], int] = OrderedDict()
        """Issued cookies, by caller address and session ID."""
        self._answers: dict[int, asyncio.Future[tuple[Address, int]]] = {}
        """Futures that await a cookie, by session ID."""

    async def open(self, listen: str) -> int:
        """Bind to `host:port`, and return the bound port."""
        address = parse_address(listen)
        transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(
            lambda: self, local_addr=(address.host, address.port)
        )
        self._transport = transport
        port: int = transport.get_extra_info("sockname")[1]
        return port

    async def call(self, target: str, number: int) -> UdpSession:
        """Open a session with ID `number` to another router. Raises `UnavailableError` if it does not answer."""
        address = await self._resolve(target)
        answer = self._answers[number] = asyncio.get_running_loop().create_future()
        try:
            for _ in range(INIT_ATTEMPTS):
                self.send(address, [Datagram(Kind.INIT, True, number, 0)])
                await asyncio.wait([answer], timeout=INIT_SECONDS)
                if answer.done():
                    source, cookie = answer.result()
                    session = UdpSession(self, source, True, number, cookie)
                    self._sessions[session.key] = session
                    return session
            raise UnavailableError(
                f"{target} does not answer over UDP: check that a router listens there and has the same key"
            )
        finally:
            del self._answers[number]

    async def _resolve(self, target: str) -> Address:
        """Resolve an address for this socket's family. An IPv6 socket needs IPv4 addresses in mapped form."""
        address, family = parse_address(target), self._transport.get_extra_info("socket").family
        mapped = socket.AI_V4MAPPED if family == socket.AF_INET6 else 0
        try:
            found = await asyncio.get_running_loop().getaddrinfo(
                address.host, address.port, family=family, type=socket.SOCK_DGRAM, flags=mapped
            )
        except OSError as error:
            raise UnavailableError(f"cannot resolve {target} ({error.strerror}): check the host name") from error
        return found[0][4]

    def send(self, address: Address, datagrams: list[Datagram]) -> None:
        """Send datagrams."""
        for datagram in datagrams:
            self._transport.sendto(self._codec.encode(datagram), address)

    def datagram_received(self, data: bytes, addr: Address) -> None:
        """Dispatch a datagram, ignoring it if its MAC is wrong."""
        if (datagram := self._codec.decode(data)) is None:
            return
        if datagram.kind is Kind.INIT:
            self._send_cookie(datagram, addr)
        elif datagram.kind is Kind.COOKIE:
            answer = self._answers.get(datagram.session)
            if answer and not answer.done() and not datagram.caller:
                answer.set_result((addr, datagram.cookie))
        elif session := self._session(datagram, addr):
            session.handle(datagram, self._clock.monotonic())

    def error_received(self, exc: Exception) -> None:
        """Ignore socket errors; timeouts detect an unreachable router."""

    def _send_cookie(self, datagram: Datagram, addr: Address) -> None:
        cookie = self._cookies.setdefault((addr, datagram.session), secrets.randbits(63))
        if len(self._cookies) > MAX_COOKIES:
            self._cookies.popitem(last=False)
        self.send(addr, [Datagram(Kind.COOKIE, False, datagram.session, cookie)])

    def _session(self, datagram: Datagram, addr: Address) -> UdpSession | None:
        """Return a datagram's session, opening it when a caller first presents a valid cookie."""
        key = (datagram.session, datagram.cookie)
        session = self._sessions.get(key)
        if session is None and datagram.caller and self._cookies.get((addr, datagram.session)) == datagram.cookie:
            if len(self._sessions) >= MAX_SESSIONS:
                return None
            del self._cookies[addr, datagram.session]
            session = self._sessions[key] = UdpSession(self, addr, False, *key)
            self._accept(session)
        return session

    def forget(self, session: UdpSession) -> None:
        """Remove a closed session."""
        self._sessions.pop(session.key, None)

    async def run(self) -> None:
        """Run the sessions' timers until cancelled."""
        while True:
            await self._clock.sleep(POLL_SECONDS)
            now = self._clock.monotonic()
            for session in list(self._sessions.values()):
                session.tick(now)

    def close(self) -> None:
        """Close all sessions and the socket."""
        for session in list(self._sessions.values()):
            session.close()
        self._transport.close()


async def read_hello(session: UdpSession) -> pb.LinkHello:
    """Return the other router's hello. Raises `UnavailableError` if the session ends or the message is malformed."""
    try:
        async for request in session:
            return request.hello
    except DecodeError as error:
        raise UnavailableError(
            "cannot decode the other router's hello: check that the versions are compatible"
        ) from error
    raise UnavailableError("the other router closed the link")
