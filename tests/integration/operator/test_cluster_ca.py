"""Every client of the API server accepts the CAs of older clusters, and still verifies the chain and the host name."""

import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack
from ipaddress import ip_address
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from cryptography.x509 import IPAddress
from kopf._cogs.clients.auth import APIContext

from forebay.common.errors import LeaseError
from forebay.runtime import KubeApi
from forebay_operator.errors import KubeError
from forebay_operator.kube import KubeClient, connect
from forebay_operator.login import login
from support.common.certificate_authority import CertificateAuthority
from support.kube.access import Access

pytestmark = pytest.mark.slow

Serve = Callable[..., Awaitable[Access]]
FAILURES = (LeaseError, KubeError, aiohttp.ClientError)


async def service_client(access: Access) -> object:
    async with KubeApi(access.url, access.directory) as api:
        return (await api.request("GET", "/version")).body


async def operator_client(access: Access) -> object:
    kube = KubeClient(await connect())
    try:
        return await kube.call("GET", "/version")
    finally:
        await kube.close()


async def kopf_session(access: Access) -> object:
    async with APIContext(await login()).session as session, session.get(f"{access.url}/version") as response:
        return await response.json()


each_client = pytest.mark.parametrize("client", [service_client, operator_client, kopf_session])


@pytest.fixture
async def serve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Serve]:
    """Start a server with a certificate of a legacy CA for `address`; clients trust that CA, or else `trusted`."""

    async def version(request: web.Request) -> web.Response:
        return web.json_response({"major": "1"})

    async def start(address: str = "127.0.0.1", trusted: CertificateAuthority | None = None) -> Access:
        authority = CertificateAuthority("kubernetes", legacy=True)
        directory = authority.write(tmp_path / "server", "kube-apiserver", IPAddress(ip_address(address)))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(directory / "tls.crt", directory / "tls.key")
        application = web.Application()
        application.router.add_get("/version", version)
        server = TestServer(application)
        await server.start_server(ssl=context)
        stack.push_async_callback(server.close)
        (tmp_path / "ca.crt").write_bytes((trusted or authority).pem)
        (tmp_path / "token").write_text("token")
        access = Access(tmp_path, f"https://127.0.0.1:{server.port}", tmp_path / "ca.crt", "user", "token")
        monkeypatch.setenv("KUBECONFIG", str(access.kubeconfig))
        return access

    async with AsyncExitStack() as stack:
        yield start


@each_client
async def test_a_ca_without_key_identifiers_is_accepted(serve: Serve, client):
    assert await client(await serve()) == {"major": "1"}


@each_client
async def test_a_certificate_of_another_ca_is_rejected(serve: Serve, client):
    access = await serve(trusted=CertificateAuthority("kubernetes", legacy=True))
    with pytest.raises(FAILURES, match="certificate verify failed"):
        await client(access)


@each_client
async def test_a_certificate_for_another_host_is_rejected(serve: Serve, client):
    access = await serve(address="192.0.2.1")
    with pytest.raises(FAILURES, match="IP address mismatch"):
        await client(access)
