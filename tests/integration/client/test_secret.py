"""Clients connect from a Secret, mounted or in the environment."""

import asyncio
import pickle
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from cryptography import x509

from forebay.client import AddressError, CertificateError, Endpoint, Store, read_secret, run_worker, secret
from forebay.client.router import Process, RouterClient
from forebay.client.sync import SyncStore
from support.client.fake_store import FakeStore, first_delivery
from support.common.certificate_authority import CertificateAuthority, mount
from support.router.server import RouterServer
from support.store.server import run_store

pytestmark = pytest.mark.slow

AUTHORITY = CertificateAuthority()


def secret_data(address):
    chain, key = AUTHORITY.issue("app")
    files = {"tls.crt": chain, "tls.key": key, "ca.crt": AUTHORITY.pem}
    variables = {"FOREBAY_TLS_CRT": chain, "FOREBAY_TLS_KEY": key, "FOREBAY_CA_CRT": AUTHORITY.pem}
    return files | variables | {"FOREBAY_ADDRESS": address.encode(), "FOREBAY_URI": f"grpcs://{address}".encode()}


@pytest.fixture(params=["mount", "envFrom"])
def provide(request, tmp_path, monkeypatch):
    """Give a Secret to this process, and return the argument of `from_secret`."""
    monkeypatch.setattr(secret, "SHARED_MEMORY", tmp_path)

    def provide(data):
        if request.param == "mount":
            return mount(tmp_path / "secret", data)
        for key, value in data.items():
            monkeypatch.setenv(key, value.decode())
        return None

    return provide


async def test_store_clients_present_the_certificate_of_the_secret(provide, tmp_path):
    def receive():
        copy = pickle.loads(pickle.dumps(SyncStore.from_secret(directory, timeout=None)))  # noqa: S301
        with copy, copy.consume("jobs") as jobs:
            jobs.receive()

    server = FakeStore()
    async with server.serving(AUTHORITY.write(tmp_path / "server", "store", x509.DNSName("localhost"))) as port:
        directory = provide(secret_data(f"localhost:{port}"))
        async with Store.from_secret(directory, retry_timeout=120) as store:
            await first_delivery(store)
        await asyncio.to_thread(receive)
    assert server.callers == [b"app", b"app"]


async def test_plain_names_are_in_the_virtual_host_of_the_secret_and_responses_stay_qualified(provide, tmp_path):
    def publish():
        with pickle.loads(pickle.dumps(SyncStore.from_secret(directory))) as store:  # noqa: S301
            store.publish("jobs", b"plain", exchange="")

    async with run_store({}, tmp_path, virtualHosts=[{"name": "billing"}]) as server:
        address = server.address.encode()
        keys = {"FOREBAY_ADDRESS": address, "FOREBAY_URI": b"grpc://" + address}
        directory = provide(keys | {"FOREBAY_DEFAULT_VIRTUAL_HOST": b"billing", "FOREBAY_VIRTUAL_HOST": b"other"})
        assert read_secret(directory) == (server.address, None)
        async with Store.from_secret(directory) as store, Store.from_secret(directory, virtual_host="/") as other:
            await store.declare_queue("jobs")
            await other.declare_queue("jobs")
            await asyncio.to_thread(publish)
            assert {each.name: each.ready for each in await store.queues()} == {"billing::jobs": 1, "jobs": 0}
            assert [each.message.body for each in await store.get("billing::jobs")] == [b"plain"]


async def test_router_clients_connect_without_tls_if_the_uri_says_so(provide, tmp_path):
    router = RouterServer(tmp_path, "east")
    await router.start()
    try:
        address = router.address.encode()
        directory = provide({"FOREBAY_ADDRESS": address + b"\n", "FOREBAY_URI": b"grpc://" + address})
        async with Process.from_secret(directory, name="app") as process, RouterClient.from_secret(directory) as client:
            assert process.attached
            assert (await client.router()).domain == "local"
    finally:
        await router.close()


def test_secret_without_a_certificate_does_not_fall_back_to_plain_text(provide):
    with pytest.raises(CertificateError, match=r"has no (tls\.crt|FOREBAY_TLS_CRT), "):
        read_secret(provide({"FOREBAY_ADDRESS": b"store:1"}))


def test_secret_without_an_address_is_refused(provide):
    with pytest.raises(AddressError, match="has no FOREBAY_ADDRESS"):
        read_secret(provide({}))


@pytest.mark.parametrize("provide", ["envFrom"], indirect=True)
def test_concurrent_readers_of_the_environment_share_one_private_directory(provide, tmp_path):
    provide(secret_data("store:1"))
    with ThreadPoolExecutor(8) as pool:
        [endpoint] = set(pool.map(read_secret, [None] * 8))
    assert list(tmp_path.iterdir()) == [endpoint.tls]
    assert endpoint.tls.stat().st_mode & 0o777 == 0o700
    provide(secret_data("store:1"))
    assert read_secret().tls != endpoint.tls


def test_worker_loads_the_certificate_of_its_endpoint(tmp_path):
    with pytest.raises(CertificateError, match=f"{tmp_path}/tls.crt"):
        run_worker(Endpoint(f"unix:{tmp_path}/socket", tmp_path), "jobs", print, retry_timeout=0)


@pytest.mark.parametrize("provide", ["envFrom"], indirect=True)
@pytest.mark.parametrize(("days", "warnings"), [(0, 0), (100_000, 1)])
def test_certificate_from_the_environment_warns_before_it_expires(provide, monkeypatch, caplog, days, warnings):
    monkeypatch.setattr(secret, "WARNING_PERIOD", timedelta(days=days))
    provide(secret_data("store:1"))
    for _ in range(2):
        read_secret()
    assert caplog.text.count("restart this process") == warnings
