"""Limits on long-lived streams, and the conditions that end them."""

import asyncio
import threading
from contextlib import ExitStack

import grpc
import pytest
from cryptography import x509
from grpc.aio import AioRpcError
from grpc_health.v1.health_pb2 import HealthCheckRequest
from grpc_health.v1.health_pb2_grpc import HealthStub

from forebay.api.v1alpha1 import AccessRule
from forebay.common.errors import UnavailableError
from forebay.common.grpc.status import from_rpc_error
from forebay.common.security.certificates import CertificateDirectory
from forebay.runtime import ConfigDocument, GrpcSettings, HostSettings, host
from forebay.runtime.grpc import open_calls, stream_monitor
from forebay.runtime.grpc.connections import close_connections
from forebay.runtime.grpc.interceptor import to_service_error
from forebay.runtime.memory import PROCESS, Pressure
from integration.runtime.echo import NAME, connected, hosted
from support.common.certificate_authority import CertificateAuthority, mount
from support.common.direct import blocking_channel
from support.common.eventually import eventually

pytestmark = pytest.mark.slow
LOCALHOST = x509.DNSName("localhost")


@pytest.fixture(autouse=True)
def _check_often(monkeypatch):
    monkeypatch.setattr(stream_monitor, "CHECK_SECONDS", 0.02)


async def echo(chat):
    await chat.write(b"hello")
    return await chat.read()


async def open_chat(client):
    chat = client.chat()()
    assert await echo(chat) == b"hello"
    return chat


async def failure(call):
    with pytest.raises(AioRpcError) as caught:
        await call
    return from_rpc_error(caught.value)


def reasons(running):
    return [each.reason for each in running.state.degradations()]


async def test_a_stream_outlives_the_maximum_age_of_its_connection(service):
    settings = HostSettings(grpc=GrpcSettings(connection_age=0.3))
    assert dict(settings.grpc.options())["grpc.max_connection_age_grace_ms"] == 2**31 - 1  # infinite
    async with hosted(service, settings) as running, connected(running) as client:
        chat = await open_chat(client)
        (first,) = running._calls.streams

        async def new_calls_use_another_connection():
            probe = await open_chat(client)
            peers = {call.peer for call in running._calls.streams}
            probe.cancel()
            return peers != {first.peer}

        await eventually(new_calls_use_another_connection)
        assert await echo(chat) == b"hello"
        chat.cancel()


async def test_at_the_stream_limit_other_calls_work_and_the_refusal_is_visible(service):
    settings = HostSettings(grpc=GrpcSettings(concurrent_calls=2))
    async with hosted(service, settings) as running, connected(running) as client:
        chats = [await open_chat(client) for _ in range(2)]
        error = await failure(client.chat()().read())
        assert (error.code, error.reason) == (grpc.StatusCode.RESOURCE_EXHAUSTED, "TOO_MANY_STREAMS")
        assert "limit of 2 streams" in error.message
        assert await client.call(b"unary") == b"unary"
        watch = HealthStub(client.channel.get()).Watch(HealthCheckRequest())
        assert (await watch.read()).status == 1
        assert reasons(running) == ["StreamLimit"]
        counted = [sample for metric in running._collect() for sample in metric.samples if sample.value == 1]
        assert {"reason": "TOO_MANY_STREAMS"} in [sample.labels for sample in counted]
        for call in (*chats, watch):
            call.cancel()
        await eventually(lambda: not running._calls.streams)
        (await open_chat(client)).cancel()


async def test_client_of_localhost_uses_one_connection(service):
    async with hosted(service) as running, connected(running) as client:
        chats = [await open_chat(client) for _ in range(20)]
        assert len({call.peer for call in running._calls.streams}) == 1
        for chat in chats:
            chat.cancel()


async def test_only_tenant_gets_half_of_the_streams_under_memory_pressure(service, monkeypatch):
    service.stream_limit, service.memory_limit = lambda: 6, lambda: 128 << 20
    monkeypatch.setattr(PROCESS, "pressure", lambda: Pressure.HIGH)
    async with hosted(service) as running, connected(running) as client:
        chats = [await open_chat(client) for _ in range(3)]
        assert (await failure(client.chat()().read())).reason == "TOO_MANY_STREAMS"
        monkeypatch.setattr(PROCESS, "pressure", lambda: Pressure.NORMAL)
        chats.append(await open_chat(client))
        for chat in chats:
            chat.cancel()


async def test_calls_that_wait_for_a_busy_service_are_limited_by_its_memory(service):
    settings = GrpcSettings(memory_limit=128 << 20)
    ended = threading.Event()
    async with hosted(service, HostSettings(grpc=settings)) as running:
        # The synchronous client blocks the service's event loop, so that it accepts no call.
        with blocking_channel(f"127.0.0.1:{running.grpc_port}") as channel:
            calls = [channel.unary_unary(f"/{NAME}/Chat").future(b"") for _ in range(settings.pending_calls + 100)]
            for call in calls:
                call.add_done_callback(lambda _: ended.set())
            assert ended.wait(30)
            codes = [call.code() for call in calls if call.done()]
    assert set(codes) == {grpc.StatusCode.CANCELLED}
    assert len(codes) <= 100


@pytest.mark.parametrize("is_registered", [True, False], ids=["registered method", "generic handler"])
async def test_flood_over_several_connections_is_refused_and_reported(service, is_registered):
    if is_registered:
        register = service.register

        def register_methods(server):
            handlers = {"Unary": grpc.unary_unary_rpc_method_handler(service.unary)}
            server.add_registered_method_handlers(NAME, handlers)
            return register(server)

        service.register = register_methods
    settings = GrpcSettings(memory_limit=65 << 20, limits_each_connection=True)
    ended = threading.Semaphore(0)
    async with hosted(service, HostSettings(grpc=settings)) as running, connected(running) as client:
        with ExitStack() as stack:
            calls = []
            # The synchronous clients block the service's event loop, so that it accepts no call.
            for _ in range(2):
                channel = blocking_channel(f"127.0.0.1:{running.grpc_port}", [("grpc.use_local_subchannel_pool", 1)])
                method = stack.enter_context(channel).unary_unary(f"/{NAME}/Unary")
                calls += [method.future(b"hello") for _ in range(settings.pending_calls)]
            for call in calls:
                call.add_done_callback(lambda _: ended.release())
            assert all(ended.acquire(timeout=30) for _ in range(settings.pending_calls // 2))
            details = await asyncio.to_thread(lambda: {call.code(): call.details() for call in calls})
        assert "calls wait for the service" in details[grpc.StatusCode.RESOURCE_EXHAUSTED]
        assert "CallLimit" in {each.reason for each in running.state.runtime_degradations()}
        await client.call(b"afterwards")


async def test_unary_call_limit_does_not_apply_to_health_checks(service):
    settings = HostSettings(grpc=GrpcSettings(concurrent_calls=1))
    async with hosted(service, settings) as running, connected(running) as client:
        slow = client.unary()(b"sleep")
        await eventually(lambda: "sleeping" in service.events)
        assert (await failure(client.call(b"second"))).reason == "TOO_MANY_CALLS"
        assert (await HealthStub(client.channel.get()).Check(HealthCheckRequest())).status == 1
        slow.cancel()


async def test_health_streams_do_not_use_up_the_administrative_calls(service, monkeypatch):
    monkeypatch.setattr(open_calls, "MAX_ADMINISTRATIVE_CALLS", 1)
    async with hosted(service) as running, connected(running) as client:
        health = HealthStub(client.channel.get())
        watch = health.Watch(HealthCheckRequest())
        await watch.read()
        assert (await health.Check(HealthCheckRequest())).status == 1
        watch.cancel()


async def test_stream_connection_limit_allows_unary_calls_and_drops_refused_clients(service, monkeypatch):
    monkeypatch.setattr(host, "connection_limit", lambda: 1000)
    monkeypatch.setattr(open_calls, "STREAM_CONNECTIONS", 0.001)
    async with hosted(service) as running, connected(running) as first, connected(running) as second:
        chats = [await open_chat(first) for _ in range(3)]
        assert "connections with streams" in (await failure(second.chat()().read())).message
        assert await second.call(b"unary") == b"unary"
        running._calls.too_many_refused.set()
        async with asyncio.timeout(60):
            await second.channel.get().wait_for_state_change(grpc.ChannelConnectivity.READY)
        for chat in chats:
            assert await echo(chat) == b"hello"
            chat.cancel()


@pytest.mark.parametrize("address", ["127.0.0.1", "0.0.0.0"])
async def test_closing_a_connection_leaves_the_others_open(service, address):
    settings = HostSettings(grpc=GrpcSettings(listen=f"{address}:0", insecure=True))
    async with hosted(service, settings) as running, connected(running) as first, connected(running) as second:
        closed = await open_chat(first)
        (call,) = running._calls.streams
        other = await open_chat(second)
        close_connections(running.grpc_port, [call.peer])
        assert (await failure(closed.read())).code is grpc.StatusCode.UNAVAILABLE
        assert await echo(other) == b"hello"
        other.cancel()


async def test_critical_memory_pressure_closes_only_the_connection_that_does_not_read(service, monkeypatch):
    monkeypatch.setattr(stream_monitor, "UNREAD_SECONDS", 0.0)
    for name, value in (("set_limit", lambda _: None), ("limit", 128 << 20), ("resident", 127 << 20)):
        monkeypatch.setattr(PROCESS, name, value)
    monkeypatch.setattr(PROCESS, "pressure", lambda: Pressure.CRITICAL)
    async with hosted(service) as running, connected(running) as stuck, connected(running) as reading:
        healthy = await open_chat(reading)
        unread = stuck.stream()(b" ".join([bytes(5_000_000)] * 3))
        await eventually(lambda: any(call.sending == 5_000_000 for call in running._calls.streams))
        monitor = asyncio.create_task(running._monitor.watch_memory(running.grpc_port))
        await eventually(lambda: len(running._calls.streams) == 1)
        assert reasons(running) == ["ClientsNotReading", "MemoryNearLimit"]
        assert await echo(healthy) == b"hello"
        for each in (monitor, healthy, unread):
            each.cancel()


@pytest.mark.parametrize("method", ["Chat", "Write"])
async def test_a_stream_that_is_ended_during_its_first_write_gets_the_error(service, method):
    async with hosted(service) as running, connected(running) as client:

        async def end_the_stream(request):
            (call,) = running._calls.streams
            call.end(UnavailableError("ended", reason="ENDED"))
            return request

        service.act = end_the_stream
        chat = client.chat(method)(timeout=30)
        assert await echo(chat) == b"hello"
        assert (await failure(chat.read())).reason == "ENDED"


def test_a_write_to_a_closed_connection_is_not_an_internal_error():
    assert to_service_error(grpc.aio.InternalError("execute_batch failed")).code is grpc.StatusCode.UNAVAILABLE


@pytest.fixture
def authority():
    return CertificateAuthority()


@pytest.fixture
async def secured(service, authority, tmp_path):
    settings = HostSettings(grpc=GrpcSettings(tls=authority.write(tmp_path / "server", "server", LOCALHOST)))
    async with hosted(service, settings) as running:
        yield running


@pytest.mark.quick
async def test_a_configuration_change_ends_the_streams_that_it_revokes(secured, service, authority, tmp_path):
    allowed, revoked = (CertificateDirectory(authority.write(tmp_path / name, name)) for name in ("kept", "revoked"))
    async with connected(secured, allowed) as first, connected(secured, revoked) as second:
        chats = await open_chat(first), await open_chat(second)
        service.rules = (AccessRule(principal="kept"),)
        await secured.configuration.apply(ConfigDocument(1))
        assert (await failure(chats[1].read())).reason == "ACCESS_DENIED"
        assert await echo(chats[0]) == b"hello"
        chats[0].cancel()


@pytest.mark.quick
async def test_an_expired_certificate_ends_its_streams_and_later_calls(secured, authority, tmp_path, monkeypatch):
    async with connected(secured, CertificateDirectory(authority.write(tmp_path / "client", "client"))) as client:
        chat = await open_chat(client)
        now = stream_monitor.time.time
        monkeypatch.setattr("time.time", lambda: now() + 2 * 86400)
        error = await failure(chat.read())
        assert (error.code, error.reason) == (grpc.StatusCode.UNAVAILABLE, "CERTIFICATE_EXPIRED")
        assert (await failure(client.unary()(b"hello"))).reason == "CERTIFICATE_EXPIRED"


@pytest.mark.quick
async def test_removing_a_ca_ends_the_streams_of_its_clients_only(service, authority, tmp_path):
    removed = CertificateAuthority("removed")

    def install(name, issuer, trusted, *names):
        chain, key = issuer.issue(name, *names)
        return mount(tmp_path / name, {"tls.crt": chain, "tls.key": key, "ca.crt": trusted})

    server = install("server", authority, authority.pem + removed.pem, LOCALHOST)
    async with (
        hosted(service, HostSettings(grpc=GrpcSettings(tls=server))) as running,
        connected(running, CertificateDirectory(install("first", authority, authority.pem))) as first,
        connected(running, CertificateDirectory(install("second", removed, authority.pem))) as second,
    ):
        chats = await open_chat(first), await open_chat(second)
        install("server", authority, authority.pem, LOCALHOST)
        error = await failure(chats[1].read())
        assert (error.code, error.reason) == (grpc.StatusCode.UNAVAILABLE, "CERTIFICATE_UNTRUSTED")
        assert (await failure(second.call(b"hello"))).reason == "CERTIFICATE_UNTRUSTED"
        assert await echo(chats[0]) == b"hello"
        chats[0].cancel()
