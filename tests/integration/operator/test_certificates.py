"""The operator's certificates in real handshakes between the runtime's server and its clients."""

from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

import grpc
import pytest

from forebay.common.grpc.channel import ChannelSettings, ClientChannel
from forebay.common.security.certificates import CertificateDirectory
from forebay.runtime import GrpcSettings, HostSettings
from forebay_operator.certificates import Authority, renewed
from forebay_operator.pods.pod_clients import write_certificates
from forebay_operator.principals import OPERATOR, server_name, server_names
from integration.runtime.echo import EchoService, hosted

pytestmark = pytest.mark.slow

DAY = timedelta(days=1)
SERVER = server_names("hub-outfeed", "news")


@pytest.fixture
def now():
    return datetime.now(UTC)


@asynccontextmanager
async def calling(port, directory, name=SERVER[0]):
    """A call as the operator makes it: by address, checking the name of the Service."""
    channel = ClientChannel(
        f"ipv4:127.0.0.1:{port}", CertificateDirectory(directory), ChannelSettings(server_name=name)
    )
    try:
        yield channel.get().unary_unary("/test.v1.EchoService/Unary")
    finally:
        await channel.close()


@asynccontextmanager
async def served(directory):
    async with hosted(EchoService(), HostSettings(grpc=GrpcSettings(tls=directory))) as host:
        yield host.grpc_port


def issue(authority, directory, names, now):
    certificates = authority.issue(names, now)
    write_certificates(directory, certificates)
    return certificates


async def test_server_and_operator_complete_a_mutual_tls_handshake(tmp_path, now):
    authority = Authority.make("news", now)
    issue(authority, tmp_path / "server", SERVER, now)
    issue(authority, tmp_path / "client", [OPERATOR], now)
    async with served(tmp_path / "server") as port, calling(port, tmp_path / "client") as call:
        assert await call(b"hello", timeout=10) == b"hello"


async def test_server_certificate_for_another_name_is_rejected(tmp_path, now):
    authority = Authority.make("news", now)
    issue(authority, tmp_path / "server", SERVER, now)
    issue(authority, tmp_path / "client", [OPERATOR], now)
    other = server_name("other-outfeed", "news")
    async with served(tmp_path / "server") as port, calling(port, tmp_path / "client", other) as call:
        with pytest.raises(grpc.aio.AioRpcError) as caught:
            await call(b"hello", timeout=10)
    assert caught.value.code() is grpc.StatusCode.UNAVAILABLE


async def test_old_and_new_certificates_interoperate_during_ca_rotation(tmp_path, now):
    begun = now - 2500 * DAY
    old = Authority.make("news", begun)
    introduced = old.advance(now - DAY)
    promoted = introduced.advance(now)
    assert promoted.signer == introduced.upcoming
    server = issue(introduced, tmp_path / "server", SERVER, now - DAY)
    client = issue(introduced, tmp_path / "client", [OPERATOR], now - DAY)
    async with served(tmp_path / "server") as port:
        # The client certificate is from the new CA, the server certificate from the old one.
        issue(promoted, tmp_path / "client", [OPERATOR], now)
        async with calling(port, tmp_path / "client") as call:
            assert await call(b"new client", timeout=10) == b"new client"
        # And the other way round.
        issue(promoted, tmp_path / "server", SERVER, now)
        write_certificates(tmp_path / "client", client)
        async with calling(port, tmp_path / "client") as call:
            assert await call(b"new server", timeout=10) == b"new server"
    assert renewed(server, promoted, SERVER, now).chain == server.chain
