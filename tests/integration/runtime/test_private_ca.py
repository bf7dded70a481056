"""Every TLS client accepts a CA that fails Python's strict checks, and still verifies the chain and the host name.

`operator/test_cluster_ca.py` has the clients of the Kubernetes API.
"""

import asyncio
import socket
from contextlib import closing, suppress
from ipaddress import ip_address
from pathlib import Path

import aiohttp
import pytest
from amqp.transport import SSLTransport
from botocore.awsrequest import AWSRequest
from botocore.httpsession import URLLib3Session
from cryptography.x509 import DNSName, IPAddress

from forebay.announcer.upstream.http_pool import Origin
from forebay.announcer.upstream.http_upstream import HttpUpstream
from forebay.common.clock import SystemClock
from forebay.common.security.tls import listener_context
from forebay.migration.rabbitmq.connection import _tls_options
from forebay.migration.rabbitmq.endpoint import Endpoint, Listener
from forebay.outfeed.sending.peer_tls import TlsSettings, ssl_context
from forebay.spill.redis.address import parse_url
from forebay.spill.redis.blocking import BlockingClient
from forebay.spill.redis.connection import new_connection, sentinel_arguments
from forebay.spill.redis.sentinels import _new_client
from forebay.spill.settings import SpillSettings, TlsFiles
from support.common.certificate_authority import CertificateAuthority

pytestmark = pytest.mark.slow

HOST = "127.0.0.1"


async def redis(port: int, ca: Path) -> None:
    url = f"rediss://{HOST}:{port}?ssl_ca_certs={ca}"
    address = parse_url(url)
    await new_connection(address, address.endpoints[0], SpillSettings(url)).connect()


async def sentinel(port: int, ca: Path) -> None:
    address = parse_url(f"rediss+sentinel://{HOST}:{port}/main?ssl_ca_certs={ca}")
    async with _new_client(sentinel_arguments(address, address.endpoints[0], TlsFiles(), 30)[0]) as client:
        await client.ping()


async def redis_cluster_of_a_job(port: int, ca: Path) -> None:
    await asyncio.to_thread(BlockingClient(f"rediss+cluster://{HOST}:{port}?ssl_ca_certs={ca}", TlsFiles())._connect)


async def nntp_peer(port: int, ca: Path) -> None:
    settings = TlsSettings(ca_bundle=await asyncio.to_thread(ca.read_text))
    _, writer = await asyncio.open_connection(HOST, port, ssl=ssl_context(settings))
    writer.close()
    await writer.wait_closed()


async def tracker(port: int, ca: Path) -> None:
    upstream = HttpUpstream(SystemClock())
    try:
        await upstream._pool.request(Origin(host=HOST, port=port, secure=True), b"GET / HTTP/1.1\r\n\r\n")
    finally:
        await upstream.close()


async def rabbitmq_api(port: int, ca: Path) -> None:
    endpoint = Endpoint(f"https://{HOST}:{port}", "guest", "guest", ca)
    async with aiohttp.ClientSession() as session:
        await session.get(endpoint.api, ssl=endpoint.tls_context())


async def rabbitmq(port: int, ca: Path) -> None:
    options = _tls_options(Endpoint("", "guest", "guest", ca), Listener(host=HOST, port=port, uses_tls=True))
    with closing(SSLTransport(f"{HOST}:{port}", 30, options)) as transport:
        await asyncio.to_thread(transport.connect)
        transport.write(b"AMQP")


async def aws_token_service(port: int, ca: Path) -> None:
    request = AWSRequest("GET", f"https://{HOST}:{port}").prepare()
    await asyncio.to_thread(URLLib3Session(verify=str(ca)).send, request)


@pytest.mark.parametrize("server", ["trusted", "of another CA", "for another host"])
@pytest.mark.parametrize(
    "client", [redis, sentinel, redis_cluster_of_a_job, nntp_peer, tracker, rabbitmq_api, rabbitmq, aws_token_service]
)
async def test_only_a_server_with_a_valid_chain_and_name_is_accepted(tmp_path, monkeypatch, client, server):
    authority = CertificateAuthority(legacy=True)
    (ca := tmp_path / "ca.crt").write_bytes(authority.pem)
    if client is tracker:
        monkeypatch.setenv("SSL_CERT_FILE", str(ca))
    issuer = CertificateAuthority(legacy=True) if server == "of another CA" else authority
    name = DNSName("other.invalid") if server == "for another host" else IPAddress(ip_address(HOST))
    context = listener_context(b"".join(issuer.issue("server", name)))
    is_accepted = False

    def shake_hands(listener: socket.socket) -> None:
        nonlocal is_accepted
        with listener, suppress(OSError), context.wrap_socket(listener.accept()[0], server_side=True) as connection:
            is_accepted = bool(connection.recv(1)) or client is nntp_peer

    listener = socket.create_server((HOST, 0))
    listener.settimeout(30)
    port = listener.getsockname()[1]
    _, outcome = await asyncio.gather(
        asyncio.to_thread(shake_hands, listener), client(port, ca), return_exceptions=True
    )
    assert is_accepted == (server == "trusted"), outcome
