"""Processes attach over Unix and TCP sockets, under the TLS and access rules of gRPC."""

import asyncio
import ipaddress
import socket
from contextlib import AsyncExitStack

import grpc
import pytest
import uvloop
from cryptography import x509

from forebay.api.access.policy import Policy
from forebay.api.v1alpha1 import AccessRule
from forebay.client.channels import open_channel
from forebay.client.router import Process, ProcessSettings, socket_call, stream
from forebay.common.network.address import Address
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from support.common.certificate_authority import CertificateAuthority
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.common.link_model import Link
from support.common.lossy_proxy import TcpProxy
from support.router.routers import FixedService, Router
from support.router.threads import Inbox

pytestmark = pytest.mark.slow

ANY_PORT = Address("", 0)


@pytest.fixture
async def stack():
    async with AsyncExitStack() as stack:
        yield stack


@pytest.fixture
def certificate(tmp_path):
    default, local = CertificateAuthority(), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
    return lambda name, authority=default: authority.write(tmp_path / name, name, x509.DNSName(name), local)


async def start(stack, kind, tls=None):
    router = Router(tls=tls)
    await router.start()
    stack.push_async_callback(router.stop)
    assert not await sockets(router).configure(unix=kind == "unix", tcp=ANY_PORT if kind == "tcp" else None)
    return router


def sockets(router):
    return router.service.servicer.sockets


def transports(router):
    return [each.transport for each in router.node.processes]


async def greet(stack, router, tls=None, **hello):
    """Attach over a socket without asking over gRPC first, and return the stream."""
    channel = open_channel(router.address, tls)
    stack.push_async_callback(channel.close)
    offer = sockets(router).offer()
    call = await socket_call.connect(offer, channel)
    stack.callback(call.cancel)
    await call.write(pb.AttachRequest(hello=pb.Hello(**{"process": "raw", "socket_id": offer.id} | hello)))
    return call


async def final_error(call):
    with pytest.raises(grpc.aio.AioRpcError) as raised:  # noqa: PT012
        async with asyncio.timeout(30):
            while await call.read() is not grpc.aio.EOF:
                pass
    return raised.value


@pytest.mark.parametrize("secure", [False, True], ids=["plain", "tls"])
@pytest.mark.parametrize("kind", ["unix", "tcp", "grpc"])
async def test_a_process_uses_the_offered_transport_and_keeps_its_identity(stack, certificate, kind, secure):
    async def echo(thread, message):
        thread.reply(message, "echo", message.body)

    router = await start(stack, kind, certificate("router") if secure else None)
    tls, body = certificate("shop") if secure else None, bytes(range(256)) * 4096
    async with (
        Process.connect(router.address, "one", tls=tls) as one,
        Process.connect(router.address, "two", tls=tls) as two,
    ):
        await two.thread("bob", echo)
        assert (await (await one.thread("alice")).request("bob", "m", body)).body == body
        assert transports(router) == [kind, kind]
        assert {each.principals for each in router.node.processes} == {("shop",) if secure else ()}
    assert router.switch.alarms.raised() == []


@pytest.mark.parametrize("kind", ["unix", "tcp"])
def test_tls_sockets_work_on_uvloop_which_the_service_uses(certificate, kind):
    async def attach():
        async with AsyncExitStack() as stack:
            router = await start(stack, kind, certificate("router"))
            await final_error(await greet(stack, router))
            async with Process.connect(router.address, "one", tls=certificate("shop")):
                return [(each.transport, each.principals) for each in router.node.processes]

    assert uvloop.run(attach()) == [(kind, ("shop",))]


async def test_process_uses_grpc_when_sockets_are_disabled(stack):
    router = await start(stack, "unix")
    async with Process.connect(router.address, "one", settings=ProcessSettings(sockets=False)):
        assert transports(router) == ["grpc"]


async def test_process_behind_a_proxy_stays_on_grpc(stack):
    router = await start(stack, "unix")
    async with (
        TcpProxy(("127.0.0.1", router.port), forward=Link(), backward=Link()) as proxy,
        Process.connect(proxy.address, "one"),
    ):
        assert transports(router) == ["grpc"]


@pytest.mark.parametrize("listens", [False, True], ids=["refused", "silent"])
async def test_an_unusable_port_falls_back_to_grpc(stack, monkeypatch, listens):
    monkeypatch.setattr(stream, "SOCKET_SECONDS", 0.1)
    router, unusable = await start(stack, "tcp"), stack.enter_context(socket.socket())
    unusable.bind(("127.0.0.1", 0))
    if listens:
        unusable.listen()
    sockets(router).offer = lambda: pb.SocketOffer(grpc_port=router.port, tcp_port=unusable.getsockname()[1])
    async with Process.connect(router.address, "one") as one:
        await one.thread("alice", Inbox())
        assert transports(router) == ["grpc"]


@pytest.mark.parametrize("kind", ["unix", "tcp"])
async def test_access_rules_refuse_and_end_socket_streams(stack, certificate, monkeypatch, kind):
    rules = [AccessRule(principal="shop", methods=["Attach"])]
    monkeypatch.setattr(FixedService, "access", lambda _: Policy(tuple(rules)))
    router = await start(stack, kind, certificate("router"))
    refused = await final_error(await greet(stack, router, certificate("other")))
    assert refused.code() in (grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAVAILABLE)  # a reset may overtake it
    assert (router.host._refusals._counts["ACCESS_DENIED"], transports(router)) == (1, [])
    call = await greet(stack, router, certificate("shop"))
    assert (await call.read()).HasField("welcome")
    rules[0] = AccessRule(principal="other", methods=["Attach"])
    router.host._monitor.check_access()
    assert (await final_error(call)).code() is grpc.StatusCode.PERMISSION_DENIED
    assert transports(router) == []


async def test_removing_a_ca_ends_its_socket_streams_and_refuses_new_ones(stack, certificate):
    own, partner = certificate("router"), CertificateAuthority("partner")
    trusted, client = (own / "ca.crt").read_bytes(), certificate("shop", partner)
    (client / "ca.crt").write_bytes(trusted)
    (own / "ca.crt").write_bytes(trusted + partner.pem)
    router = await start(stack, "tcp", own)
    call = await greet(stack, router, client)
    assert (await call.read()).HasField("welcome")
    (own / "ca.crt").write_bytes(trusted)
    assert "no longer trusted" in (await final_error(call)).details()
    await final_error(await greet(stack, router, client))
    await eventually(lambda: router.host._refusals._counts["HANDSHAKE_FAILED"])
    assert transports(router) == []


async def test_a_socket_with_tls_refuses_plain_text(stack, certificate):
    router = await start(stack, "unix", certificate("router"))
    await final_error(await greet(stack, router))
    assert transports(router) == []


async def test_hello_with_another_routers_socket_id_is_refused(stack):
    router = await start(stack, "tcp")
    assert "socket_id" in (await final_error(await greet(stack, router, socket_id=b"other"))).details()


@pytest.mark.parametrize("data", [b"\x7f\xff\xff\xff", b"\0\0\0\1\xff"], ids=["too large", "unreadable"])
async def test_an_invalid_frame_ends_the_stream_with_an_error(stack, data):
    router = await start(stack, "unix")
    call = await greet(stack, router)
    await call.read()
    call.transport.write(data)
    assert (await final_error(call)).code() is grpc.StatusCode.INVALID_ARGUMENT


async def test_a_process_that_reads_nothing_is_detached_when_it_is_declared_dead(stack):
    router = await start(stack, "unix")
    call = await greet(stack, router)
    await call.read()
    call.transport.pause_reading()
    [attachment] = router.node.processes
    for _ in range(4):
        attachment.output_queue.parcel(pb.Parcel(messages=bytes(1 << 20)))
    await eventually(lambda: attachment.output_queue.nbytes < 4 << 20)
    assert attachment.output_queue.nbytes
    attachment.lost("no heartbeat")
    await eventually(lambda: not transports(router))
    call.cancel()
    await eventually(lambda: not sockets(router)._connections)


async def test_plain_text_is_not_offered_to_other_machines(stack):
    router = await start(stack, "unix")
    assert "without TLS" in await sockets(router).configure(unix=True, tcp=Address("192.0.2.1", 0))
    assert not sockets(router).offer().tcp_port


async def test_a_process_behind_a_port_forward_does_not_dial_other_local_ports(stack):
    router, unrelated = await start(stack, "unix"), stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    # A tunnel that keeps the port number looks like this: the address is local, but the Unix socket is not.
    offer = pb.SocketOffer(id=b"remote", grpc_port=router.port, unix=True, tcp_port=unrelated.getsockname()[1])
    channel = open_channel(router.address)
    stack.push_async_callback(channel.close)
    if call := await socket_call.connect(offer, channel):
        call.cancel()
    assert call is None


async def test_a_process_that_has_verified_a_remote_name_accepts_any_replica(stack, certificate):
    tls, router = certificate("shop"), await start(stack, "tcp", certificate("router"))
    socket_id = socket_call.required_id(pb.SocketOffer(id=b"other"), open_channel("router:7720", tls))
    assert (await (await greet(stack, router, tls, socket_id=socket_id)).read()).HasField("welcome")


async def test_socket_offer_that_reaches_another_local_router_falls_back_to_grpc(stack, certificate):
    own = certificate("router")
    wanted, other = await start(stack, "tcp", own), await start(stack, "tcp", own)
    offer = sockets(wanted).offer()
    offer.tcp_port = sockets(other).offer().tcp_port  # as if that port were forwarded to the other router
    sockets(wanted).offer = lambda: offer
    async with Process.connect(wanted.address, "one", tls=certificate("shop")):
        assert (transports(wanted), transports(other)) == (["grpc"], [])


@pytest.mark.parametrize("kind", ["unix", "grpc"])
async def test_request_with_too_many_births_is_refused_whole(stack, kind):
    router = await start(stack, kind)
    if kind == "unix":
        call = await greet(stack, router)
    else:
        call = RouterServiceStub(await stack.enter_async_context(insecure_channel(router.address))).Attach()
        await call.write(pb.AttachRequest(hello=pb.Hello(process="raw")))
    await call.read()
    await call.write(pb.AttachRequest(births=[pb.Birth(name=f"t{number}") for number in range(10_001)]))
    error = await final_error(call)
    assert error.code() == grpc.StatusCode.INVALID_ARGUMENT
    assert "births has 10001 items: send at most 10000 in one request" in error.details()
