"""A `grpcs://` URL without a certificate directory, to a proxy that terminates TLS."""

import asyncio
import pickle
import shutil
from contextlib import asynccontextmanager

import pytest
from cryptography.x509 import DNSName

from forebay.client import Store, UnavailableError
from forebay.client.sync import SyncStore
from forebay.common.errors import CertificateError
from forebay.common.security.tls import listener_context
from forebay.pb.store.v1 import store_pb2, store_pb2_grpc
from forebay_spark.runtime.endpoint import ServiceEndpoint
from integration.client.five_services import APPLICATIONS, run_service
from support.common.certificate_authority import CertificateAuthority
from support.common.commands import run_command
from support.common.forwarder import forwarder

pytestmark = pytest.mark.slow
AUTHORITY = CertificateAuthority()


@pytest.fixture(autouse=True)
def bundle(tmp_path, monkeypatch):
    bundle = tmp_path / "bundle.pem"
    bundle.write_bytes(AUTHORITY.pem)
    monkeypatch.setenv("SSL_CERT_FILE", str(bundle))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path))
    monkeypatch.delenv("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", raising=False)
    return bundle


@asynccontextmanager
async def ingress(target, authority=AUTHORITY, name="localhost"):
    context = listener_context(b"".join(authority.issue(name, DNSName(name))))
    context.set_alpn_protocols(["h2"])
    async with forwarder(target, context) as proxy:
        yield proxy.address.replace("127.0.0.1", "grpcs://localhost")


@pytest.mark.parametrize("name", APPLICATIONS)
async def test_client_trusts_the_cas_of_the_machine(name, tmp_path):
    async with run_service(name, tmp_path) as server, ingress(server.address) as url, APPLICATIONS[name](url) as use:
        await use()


async def test_blocking_client_command_and_spark_trust_them_too(shared_store, bundle):
    def call(url):
        with pickle.loads(pickle.dumps(SyncStore(url))) as store:  # noqa: S301
            store.status()
        with ServiceEndpoint(url).channel() as channel:
            store_pb2_grpc.StoreServiceStub(channel).GetStore(store_pb2.GetStoreRequest())

    async with ingress(shared_store.address) as url:
        await asyncio.to_thread(call, url)
        environment = {"SSL_CERT_FILE": str(bundle), "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH": ""}
        environment |= {"FOREBAY_USERNAME": "guest", "FOREBAY_PASSWORD": "guest"}
        result = await run_command(["forebay", "store", "queues", "--address", url], environment)
    assert result.status == 0, result.err


async def test_directory_of_cas_counts_as_well(shared_store, bundle, tmp_path):
    bundle.rename(tmp_path / "0123abcd.0")
    (tmp_path / "4567abcd.0").symlink_to("removed.pem")
    async with ingress(shared_store.address) as url, Store.connect(url) as store:
        assert await store.status()


@pytest.mark.quick
@pytest.mark.parametrize(
    ("certificate", "cause"),
    [({"authority": CertificateAuthority("other")}, "does not trust its CA"), ({"name": "other"}, "another host name")],
)
async def test_wrong_certificate_is_refused(certificate, cause):
    async with ingress("", **certificate) as url, Store.connect(url) as store:
        with pytest.raises(UnavailableError, match=cause):
            await store.status()


async def test_url_never_falls_back_to_plain_text(shared_store):
    async with Store.connect(f"grpcs://{shared_store.address}") as store:
        with pytest.raises(UnavailableError, match="TLS"):
            await store.status()


@pytest.mark.quick
async def test_named_directory_or_secret_does_not_fall_back_to_the_machine(tmp_path):
    directory = CertificateAuthority("other").write(tmp_path / "tls", "client")
    async with ingress("") as url, Store.connect(url, directory) as store:
        with pytest.raises(UnavailableError, match=r"not issued by ca\.crt"):
            await store.status()
    shutil.rmtree(directory)
    directory.mkdir()
    (directory / "FOREBAY_ADDRESS").write_text(url)
    with pytest.raises(CertificateError, match=r"ca\.crt"):
        Store.connect(url, directory, username="app", password="secret")
    with pytest.raises(CertificateError, match=r"ca\.crt"):
        Store.from_secret(directory)
