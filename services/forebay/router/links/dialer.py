"""Calling other routers, and calling again."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import aclosing, contextmanager
from random import Random
from typing import Any

import grpc
import structlog
from google.protobuf.message import DecodeError
from grpc.aio import AioRpcError

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.links.linkstream import LinkStream
from forebay.router.links.neighbours import ITSELF, LinkState, Neighbour, NeighbourTable
from forebay.router.links.settings import LinkSettings
from forebay.router.links.udp import UDP_MAX_FRAMES, UdpEndpoint, UdpSession, read_hello
from forebay.router.links.window import MAX_FRAMES
from forebay.runtime.address import parse_address
from forebay.runtime.backoff import Backoff
from forebay.runtime.cancellation import cut_off, failed
from forebay.runtime.certificates import CertificateFolder
from forebay.runtime.channel import ChannelSettings, ClientChannel
from forebay.runtime.clock import Clock
from forebay.runtime.errors import AlreadyExistsError, ServiceError, UnavailableError
from forebay.runtime.grpcserver import LARGE_MESSAGE_LIMIT
from forebay.runtime.status import from_rpc_error
from forebay.runtime.tasks import Supervisor

HELLO_SECONDS = 5.0
"""How long a router may take to introduce itself over UDP, or when it is only asked who it is."""
POLL_SECONDS = 0.2
"""How often is looked whether a router that has called us is still there, and whether any link is in doubt."""

LINK = f"/{pb.DESCRIPTOR.services_by_name['RouterService'].full_name}/Link"

Call = grpc.aio.StreamStreamCall[Any, pb.LinkRequest]


log = structlog.stdlib.get_logger(__name__)


class LinkDialer:
    """One link that this router makes, to one of several addresses."""

    def __init__(
        self, neighbours: NeighbourTable, settings: LinkSettings, clock: Clock, udp: UdpEndpoint | None = None
    ) -> None:
        """udp: what links over UDP go out by. Raises `AddressError` or `CertificateError`."""
        self.settings = settings
        self.problem = ""
        """What keeps the link from being up; empty: it is, or was not tried yet, or there is nothing to link."""
        self.is_self = False
        """Its address is this router's own, as that of one of its domain's routers may be."""
        self.neighbour: Neighbour | None = None
        """The router that it was linked to last."""
        self.task: asyncio.Task[None] | None = None
        """Which calls; None before it does."""
        self._neighbours = neighbours
        self._clock = clock
        self._attempt = 0
        tls = neighbours.settings.tls
        self._certificates = CertificateFolder(tls) if tls else None
        self._options = ChannelSettings(
            receive_limit=LARGE_MESSAGE_LIMIT,
            send_limit=LARGE_MESSAGE_LIMIT,
            server_name=settings.server_name,
            longest_backoff=neighbours.settings.backoff.longest,
        )
        self._channels = [self._channel(address) for address in settings.addresses]
        self._stream: LinkStream | None = None
        """Which it has made, and is in use."""
        self._udp = udp
        self._backoff = Backoff(neighbours.settings.backoff, clock, Random())  # noqa: S311 spreads routers
        self.probe_backoff = Backoff(neighbours.settings.backoff, clock, Random())  # noqa: S311 spreads routers
        """When to look again whether it has gone astray."""

    def _channel(self, address: str) -> ClientChannel:
        return ClientChannel(f"dns:///{parse_address(address)}", self._certificates, self._options)

    @property
    def up(self) -> bool:
        """Whether the router at the other end is linked, whoever has called."""
        return self.neighbour is not None and self.neighbour.state is LinkState.UP

    @property
    def owns_stream(self) -> bool:
        """Whether it has made the stream in use."""
        return self._stream is not None

    @property
    def failed(self) -> bool:
        """Whether it was tried in vain."""
        return not self.up and bool(self.problem)

    def leads_to(self, other: Neighbour) -> bool:
        """Whether it was linked last to that router."""
        neighbour = self.neighbour
        return neighbour is not None and (neighbour.domain, neighbour.router) == (other.domain, other.router)

    async def run(self) -> None:
        """Call, and call again, for ever."""
        while True:
            await self._until_wanted()
            turn = self._attempt % len(self._channels)
            self._attempt += 1
            try:
                with translate_cancellation():
                    if self.settings.udp:
                        await self._call_udp(self.settings.addresses[turn])
                    else:
                        await self._call(self._channels[turn])
            except AioRpcError as error:
                self._refused(from_rpc_error(error), self._channels[turn])
            except ServiceError as error:
                self.problem = error.message
            await self._clock.sleep(self._backoff.fail())

    def _refused(self, refusal: ServiceError, channel: ClientChannel) -> None:
        self.problem = refusal.message
        if refusal.reason != ITSELF:
            return
        if self.settings.peer:
            self.problem, self.is_self = "", True
        else:
            channel.renew()

    async def _until_wanted(self) -> None:
        """Wait while the router at the other end is reached already: it may have called us, or be this one."""
        while self.is_self or self._reached():
            self.problem = ""
            await self._clock.sleep(POLL_SECONDS)

    def _reached(self) -> bool:
        """Whether it is; after the other router was given up, or has begun anew, it is known as another."""
        other = self.neighbour
        if other is None:
            return False
        self.neighbour = other = self._neighbours.find(other.domain, other.router) or other
        return other.state is LinkState.UP

    async def _call(self, channel: ClientChannel) -> None:
        with open_call(channel) as call:
            if self.settings.peer and (there := self._known(await self._exchange_hello(call, channel))):
                # By whichever link: another stream would only end that.
                self.neighbour, self.problem = there, ""
                self._backoff.reset()
                return
            number = self._number()
            self._stream = stream = self._linked(await self._exchange_hello(call, channel, number), number)
            try:
                async with aclosing(stream.run(incoming(call))) as outgoing:
                    async for request in outgoing:
                        await call.write(request)
            finally:
                self._stream = None
            self.problem = "the link was ended"

    async def _exchange_hello(self, call: Call, channel: ClientChannel, number: int = 0) -> pb.LinkHello:
        """Introduce ourselves, and have the other router do so; without a number there is no link yet."""
        await call.write(pb.LinkRequest(hello=self._neighbours.hello(number, self.settings.cost)))
        hello = (await read(call)).hello
        try:
            self._check(hello)
        except UnavailableError:
            # Its name may lead to the right one by now, but the connection stays where it is.
            channel.renew()
            raise
        return hello

    async def is_misdirected(self) -> bool:
        """Whether a link to a peer is better called again: its address, looked up anew, leads to where there is none.

        One that carries a link is left alone as long as there is nobody else to be linked instead.
        """
        hello = await self._probe()
        if hello is None:
            return not (self.is_self or self.owns_stream)
        if self.is_self:
            return True
        linked = self._known(hello)
        return linked is None if self.owns_stream else linked is not self.neighbour

    async def _probe(self) -> pb.LinkHello | None:
        """Who is at the address of a peer by now; None when nobody answers, or this router itself."""
        channel = self._channel(self.settings.addresses[0])
        try:
            with translate_cancellation(), open_call(channel) as call:
                async with asyncio.timeout(HELLO_SECONDS):
                    return await self._exchange_hello(call, channel)
        except (AioRpcError, ServiceError, TimeoutError):
            return None
        finally:
            await channel.close()

    def redial(self) -> None:
        """Call anew, over another connection."""
        self._channels[0].renew()
        self.neighbour, self.is_self = None, False
        if self._stream:
            self._stream.end()

    async def _call_udp(self, address: str) -> None:
        if self._udp is None:
            raise UnavailableError("this router has no address for UDP: give the Router listeners.udp with a key")
        number = self._number()
        session = await self._udp.call(address, number)
        try:
            await session.write(pb.LinkRequest(hello=self._neighbours.hello(number, self.settings.cost)))
            async with asyncio.timeout(HELLO_SECONDS):
                hello = await read_hello(session)
            self._check(hello)
            stream = self._linked(hello, number)
            async with aclosing(stream.run(aiter(session))) as outgoing:
                async for request in outgoing:
                    await session.write(request)
            self.problem = "the link was ended"
        except TimeoutError:
            raise UnavailableError(f"{address} has not introduced itself over UDP: it may not let us in") from None
        finally:
            session.close()

    def _number(self) -> int:
        return int(self._clock.wall() * 1_000_000)

    def _known(self, hello: pb.LinkHello) -> Neighbour | None:
        """The router that has introduced itself, if there is a link to it already."""
        known = self._neighbours.find(hello.domain, hello.router)
        return known if known and known.state is LinkState.UP and known.incarnation == hello.incarnation else None

    def _check(self, hello: pb.LinkHello) -> None:
        """Whether a router is of the domain that is wanted. Raises `UnavailableError`."""
        settings = self.settings
        if settings.domain and hello.domain != settings.domain:
            raise UnavailableError(
                f"{', '.join(settings.addresses)}: its router is of domain {hello.domain}, not {settings.domain}: "
                "give the address of another, or the domain as it is"
            )

    def _linked(self, hello: pb.LinkHello, number: int) -> LinkStream:
        """The other router has introduced itself, and is the right one."""
        settings = self.settings
        hello.link, hello.cost = number, settings.cost
        neighbour = self.neighbour = self._neighbours.open(hello, None, settings.retry)
        neighbour.window.limit = UDP_MAX_FRAMES if settings.udp else MAX_FRAMES
        self.problem = ""
        self._backoff.reset()
        log.info("linked", link=settings.name, router=hello.router, domain=hello.domain)
        return LinkStream(self._neighbours, neighbour, self._clock)

    async def close(self) -> None:
        """Call no more, and end all connections."""
        if self.task:
            self.task.cancel()
            await asyncio.wait([self.task])
        for channel in self._channels:
            await channel.close()


async def accept_udp(session: UdpSession, neighbours: NeighbourTable, clock: Clock) -> None:
    """A link that another router has made over UDP, to its end."""
    try:
        async with asyncio.timeout(HELLO_SECONDS):
            hello = await read_hello(session)
        # Whoever has the key has no certificate.
        neighbour = neighbours.open(hello, ())
        neighbour.window.limit = UDP_MAX_FRAMES
        stream = LinkStream(neighbours, neighbour, clock)
        await session.write(pb.LinkRequest(hello=neighbours.hello(hello.link, 0)))
        async for request in stream.run(aiter(session)):
            await session.write(request)
    except (ServiceError, TimeoutError, DecodeError) as error:
        log.warning("a link over UDP has ended", peer=str(session.address), problem=str(error))
    finally:
        session.close()


class DialerSet:
    """By name. Those whose settings stay the same are left alone when others change."""

    def __init__(self, neighbours: NeighbourTable, clock: Clock, tasks: Supervisor) -> None:
        self._neighbours = neighbours
        self._clock = clock
        self._tasks = tasks
        self._dialers: dict[str, LinkDialer] = {}
        self._suspended: list[LinkSettings] = []

    def __iter__(self) -> Iterator[LinkDialer]:
        return iter(list(self._dialers.values()))

    @property
    def suspended(self) -> Sequence[LinkSettings]:
        """Links that are not to be made."""
        return self._suspended

    async def configure(
        self, wanted: Sequence[LinkSettings], udp: UdpEndpoint | None, *, rebound: bool = False
    ) -> None:
        """Make what is new, end what is not wanted any more. anew: links over UDP are made again, by another endpoint.

        Raises `AddressError` or `CertificateError`.
        """
        self._suspended = [link for link in wanted if link.suspended]
        active = {link.name: link for link in wanted if not link.suspended}
        for name, dialer in list(self._dialers.items()):
            settings = active.get(name)
            if settings != dialer.settings or (rebound and dialer.settings.udp):
                del self._dialers[name]
                await self._stop(dialer, active.values())
        for name, settings in active.items():
            if name not in self._dialers:
                self._start(settings, udp)

    def _start(self, settings: LinkSettings, udp: UdpEndpoint | None) -> None:
        dialer = self._dialers[settings.name] = LinkDialer(self._neighbours, settings, self._clock, udp)
        dialer.task = self._tasks.spawn(f"link {settings.name}", dialer.run, self._neighbours.settings.backoff)

    async def _stop(self, dialer: LinkDialer, wanted: Iterable[LinkSettings]) -> None:
        """End a link. What waits for a router that another link leads to, or will when it is made anew, waits on."""
        await dialer.close()
        other, ended = dialer.neighbour, dialer.settings
        is_recreated = any(each.name == ended.name or {*each.addresses} & {*ended.addresses} for each in wanted)
        if other and not is_recreated and not any(each.leads_to(other) for each in self):
            self._neighbours.dismiss(other)

    async def probe_loop(self) -> None:
        """Have links to peers that may have gone astray look where their names lead by now, for ever.

        A name may lead for a while to an address that another router has by now, and a connection stays where it is.
        """
        while True:
            await self._clock.sleep(POLL_SECONDS)
            # One after the other: when the first has gone elsewhere, the second is in no doubt. Those that carry
            # nothing come first: nothing is cut when they go.
            for dialer in sorted(self, key=lambda each: each.owns_stream):
                if not self._is_redundant(dialer):
                    dialer.probe_backoff.reset()
                elif not dialer.probe_backoff.remaining():
                    dialer.probe_backoff.fail()
                    if await dialer.is_misdirected() and dialer in self:
                        dialer.redial()

    def _is_redundant(self, dialer: LinkDialer) -> bool:
        """Whether it leads to where no link is needed: to this router itself, or to where another to a peer leads."""
        if dialer.is_self:
            return True
        other = dialer.neighbour if dialer.settings.peer and dialer.up else None
        rivals = [each for each in self if each.settings.peer and each is not dialer]
        return other is not None and any(each.leads_to(other) for each in rivals)

    async def close(self) -> None:
        """End all links."""
        for name in list(self._dialers):
            await self._dialers.pop(name).close()


@contextmanager
def open_call(channel: ClientChannel) -> Iterator[Call]:
    """A stream to whoever is there, which ends with this."""
    make = channel.get().stream_stream(LINK, pb.LinkRequest.SerializeToString, pb.LinkRequest.FromString)
    call: Call = make()
    try:
        yield call
    finally:
        call.cancel()


async def incoming(call: Call) -> AsyncIterator[pb.LinkRequest]:
    """What comes. Raises `AioRpcError` at its end."""
    while True:
        yield await read(call)


async def read(call: Call) -> pb.LinkRequest:
    """What comes next. Raises `AioRpcError` when nothing does."""
    message: Any = await call.read()
    if message is grpc.aio.EOF:
        raise failed("the other router has ended the link")
    request: pb.LinkRequest = message
    return request


@contextmanager
def translate_cancellation() -> Iterator[None]:
    """A stream that was cancelled on our side has failed; for gRPC, and its caller, it would be cancelled."""
    try:
        with cut_off(lambda: AlreadyExistsError("another link to the same router is in use")):
            yield
    except asyncio.InvalidStateError:
        raise failed("the link has ended") from None
