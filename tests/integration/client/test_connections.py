"""Clients that outlive an event loop or a certificate, and the errors of connections that fail."""

import asyncio
import pickle
import sys
from contextlib import closing, suppress
from types import SimpleNamespace

import pytest
from cryptography import x509

from forebay.client import (
    AnnouncerClient,
    BackoffSettings,
    ClientError,
    ClosedError,
    ConsumeSettings,
    DeadlineExceededError,
    NotStoredError,
    OfferSettings,
    OutfeedClient,
    PermissionDeniedError,
    ResourceExhaustedError,
    Store,
    UnavailableError,
    make_message,
)
from forebay.client.channels import CurrentStub
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Process, ProcessSettings, RouterClient
from forebay.client.sync import SyncOutfeedClient, SyncStore
from forebay.common.grpc.channel import ChannelSettings, ClientChannel
from forebay.common.security.certificates import CertificateDirectory
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.client.fake_store import FakeStore, first_delivery
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow

LOCALHOST = x509.DNSName("localhost")
QUICK = ConsumeSettings(backoff=BackoffSettings(0.01, 0.05))


def test_client_created_outside_a_loop_works_on_successive_event_loops(shared_store, broker):
    store = Store.connect(shared_store.address)
    for body in (b"first", b"second"):
        asyncio.run(store.publish("jobs", body))
    asyncio.run(store.close())
    assert [each.message.body for each in broker.get("jobs", 10)] == [b"first", b"second"]
    with pytest.raises(ClosedError, match=f"{shared_store.address} is closed"):
        asyncio.run(store.queues())


async def test_a_client_refuses_a_second_running_loop(shared_store, broker):
    async with Store.connect(shared_store.address) as store:
        await store.publish("jobs", b"")
        with pytest.raises(ClientError, match="in use on another event loop"):
            await asyncio.to_thread(asyncio.run, store.publish("jobs", b""))
        await store.publish("jobs", b"")


def test_a_blocking_client_can_be_pickled_after_use(broker):
    broker.queues()
    with pickle.loads(pickle.dumps(broker)) as copy:  # noqa: S301
        assert copy.queue("jobs").status.name == "jobs"


def refused_calls(address):
    """Create a call of each asyncio client. No event loop is running yet."""

    async def enter(client, context):
        async with client, context:
            pass

    async def call(client, method):
        async with client:
            await method(client)

    conduit = ConduitClient.connect(address)
    process = Process.connect(address, "alice", settings=ProcessSettings(retry_timeout=0))
    offer = OfferSettings(retry_timeout=0)
    return [
        call(Store.connect(address), Store.queues),
        call(Store.connect(address, retry_timeout=0), lambda store: store.publish("jobs", b"")),
        call(Store.connect(address, retry_timeout=0), first_delivery),
        call(OutfeedClient.connect(address), lambda client: anext(aiter(client.offer([b"article"], offer)))),
        call(AnnouncerClient.connect(address), AnnouncerClient.forwarders),
        call(RouterClient.connect(address), RouterClient.router),
        enter(conduit, conduit.attach()),
        process.__aenter__(),
    ]


def test_every_client_names_a_refused_connection():
    address = f"127.0.0.1:{free_port()}"
    for call in refused_calls(address):
        with pytest.raises(UnavailableError, match=f"^cannot connect to {address}: connection refused"):
            asyncio.run(call)


async def test_port_of_an_http_server_is_recognized():
    async def answer(reader, writer):
        with closing(writer), suppress(ConnectionError):
            writer.write(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            await reader.read()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        async with Store.connect(address) as store:
            with pytest.raises(UnavailableError, match="the port answers in HTTP/1"):
                await store.queues()


@pytest.mark.parametrize(
    ("kind", "call"),
    [(SyncStore, lambda store: store.publish("jobs", b"")), (SyncOutfeedClient, lambda client: client.offer([b"a"]))],
)
async def test_the_timeout_of_a_blocking_call_names_the_cause(kind, call):
    address = f"127.0.0.1:{free_port()}"

    def names_the_cause():
        with pytest.raises(DeadlineExceededError, match=address) as caught:
            call(client)
        return "connection refused" in str(caught.value)

    with kind(address, timeout=0.1) as client:
        await eventually(names_the_cause)


async def test_the_timeout_of_a_blocked_publish_names_the_alarm():
    def names_the_alarm():
        with pytest.raises(DeadlineExceededError) as caught:
            store.publish("jobs", b"")
        return f"publishing is blocked: the disk is full (service at 127.0.0.1:{port})" in str(caught.value)

    async with FakeStore().serving() as port:
        with SyncStore(f"127.0.0.1:{port}", timeout=0.1) as store:
            await eventually(lambda: asyncio.to_thread(names_the_alarm))


def test_the_blocking_clients_take_retry_settings():
    address = f"127.0.0.1:{free_port()}"
    with SyncStore(address, timeout=None, retry_timeout=0) as store, pytest.raises(UnavailableError):
        store.publish("jobs", b"")
    settings = ConsumeSettings(retry_timeout=0)
    with SyncStore(address) as store, store.consume("jobs", settings=settings) as jobs, pytest.raises(UnavailableError):
        jobs.receive()
    with SyncOutfeedClient(address, timeout=None) as client, pytest.raises(UnavailableError):
        client.offer([b"article"], OfferSettings(retry_timeout=0))


def test_unrouted_message_error_includes_the_address(broker):
    with pytest.raises(NotStoredError, match="no queue is bound to its address 'jbos'"):
        broker.publish("jbos", b"")
    with pytest.raises(NotStoredError, match=r"message 2 .* its address 'jbos'"):
        broker.publish_many(make_message(address, b"") for address in ("jobs", "jbos", "bjos"))


@pytest.mark.parametrize(
    ("server", "client", "host", "cause"),
    [
        ("server", None, "localhost", "if it requires TLS"),
        (None, "client", "localhost", "does not use TLS"),
        ("server", "stranger", "localhost", "was not issued by ca.crt"),
        ("server", "untrusted", "localhost", "that the service trusts its CA"),
        ("server", "client", "127.0.0.1", "is for another host name"),
    ],
)
async def test_tls_connection_error_explains_the_certificate_problem(tmp_path, server, client, host, cause):
    authority, other = CertificateAuthority(), CertificateAuthority("other")
    for name, issuer in {"server": authority, "client": authority, "stranger": other, "untrusted": other}.items():
        issuer.write(tmp_path / name, name, LOCALHOST)
    (tmp_path / "untrusted" / "ca.crt").write_bytes(authority.pem)
    async with (
        FakeStore().serving(server and tmp_path / server) as port,
        Store.connect(f"{host}@127.0.0.1:{port}", client and str(tmp_path / client)) as store,
    ):
        with pytest.raises(UnavailableError, match=f"cannot connect to 127.0.0.1:{port}: .*{cause}"):
            await store.queues()


async def test_stream_limit_error_is_retried_or_raised_at_the_retry_timeout():
    full = ResourceExhaustedError("the store has 10 streams", reason="TOO_MANY_STREAMS", retry_after=0.01)
    async with FakeStore(full, full, full).serving() as port:
        async with Store.connect(f"127.0.0.1:{port}", retry_timeout=0) as store:
            with pytest.raises(ResourceExhaustedError, match=rf"has 10 streams \(service at 127.0.0.1:{port}\)"):
                await first_delivery(store)
        async with Store.connect(f"127.0.0.1:{port}", consume_settings=QUICK) as store:
            assert (await first_delivery(store)).raw.number == 1


async def test_a_call_under_eventlet_is_refused_with_the_remedy(monkeypatch):
    fake_patcher = SimpleNamespace(is_monkey_patched=lambda module: module == "thread")
    monkeypatch.setitem(sys.modules, "eventlet.patcher", fake_patcher)
    async with Store.connect(f"127.0.0.1:{free_port()}") as store:
        with pytest.raises(ClientError, match=r"eventlet has patched them.*gthread"):
            await store.status()


async def test_revoked_access_is_not_retried():
    async with (
        FakeStore(PermissionDeniedError("revoked")).serving() as port,
        Store.connect(f"127.0.0.1:{port}") as store,
    ):
        with pytest.raises(PermissionDeniedError):
            await first_delivery(store)


async def test_a_consumer_reconnects_with_its_renewed_certificate(tmp_path):
    authority = CertificateAuthority()
    directory = authority.write(tmp_path / "client", "old")
    fake = FakeStore(*[UnavailableError("expired", reason="CERTIFICATE_EXPIRED")] * 100_000)
    async with (
        fake.serving(authority.write(tmp_path / "server", "server", LOCALHOST)) as port,
        Store.connect(f"localhost@127.0.0.1:{port}", directory, consume_settings=QUICK) as store,
    ):
        receiving = asyncio.ensure_future(first_delivery(store))
        await eventually(lambda: b"old" in fake.callers)
        authority.write(directory, "new")
        await eventually(lambda: b"new" in fake.callers)
        fake.errors.clear()
        await receiving


async def test_a_renewed_certificate_ends_no_stream_and_the_old_channel_closes_when_idle(tmp_path):
    authority, fake = CertificateAuthority(), FakeStore()
    directory = authority.write(tmp_path / "client", "old")
    settings = ChannelSettings(retire=0.01, idle_timeout=1, server_name="localhost")
    async with fake.serving(authority.write(tmp_path / "server", "server", LOCALHOST)) as port:
        channel = ClientChannel(f"127.0.0.1:{port}", CertificateDirectory(directory), settings)
        stub, calls = CurrentStub(channel, StoreServiceStub), []
        for name in ("old", "new"):
            authority.write(directory, name)
            calls.append(stub.Consume())
            await calls[-1].write(pb.ConsumeRequest())
            await calls[-1].read()
        assert fake.callers == [b"old", b"new"]
        await asyncio.sleep(2 * settings.idle_timeout + 0.5)  # Nothing must happen in this time.
        await calls[0].write(pb.ConsumeRequest())
        assert (await calls[0].read()).active
        calls[0].cancel()
        await eventually(lambda: not channel._retiring)
        await channel.close()
