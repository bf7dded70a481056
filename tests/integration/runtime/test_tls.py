"""Mutual TLS and authorization, with generated certificates."""

import grpc
import pytest
from cryptography import x509
from grpc.aio import AioRpcError

from forebay.api.v1alpha1 import AccessRule
from forebay.common.errors import InsecureBindError, PermissionDeniedError, UnauthenticatedError
from forebay.common.grpc.status import from_rpc_error
from forebay.common.security.certificates import CertificateDirectory
from forebay.pb.config.v1.config_pb2 import ApplyRequest, GetStatusRequest
from forebay.pb.config.v1.config_pb2_grpc import ConfigServiceStub
from forebay.runtime import ConfigDocument, GrpcSettings, HostSettings
from forebay.runtime.config.document import encode
from integration.runtime.echo import connected, hosted
from support.common.certificate_authority import CertificateAuthority
from support.common.direct import secure_channel

pytestmark = pytest.mark.slow
LOCALHOST = x509.DNSName("localhost")


@pytest.fixture
def authority():
    return CertificateAuthority()


@pytest.fixture
def server_directory(authority, tmp_path):
    return authority.write(tmp_path / "server", "server", LOCALHOST)


@pytest.fixture
async def host(service, server_directory):
    settings = HostSettings(grpc=GrpcSettings(tls=server_directory), operator="operator.forebay")
    async with hosted(service, settings) as host:
        yield host


@pytest.fixture
def as_client(authority, host, tmp_path):
    """Return a function that connects with a certificate for the given names."""

    def connect(*names, common_name="client"):
        directory = authority.write(tmp_path / "client", common_name, *names)
        return connected(host, CertificateDirectory(directory))

    return connect


async def failure(call):
    with pytest.raises(AioRpcError) as caught:
        await call
    return from_rpc_error(caught.value)


async def test_client_certificate_from_the_trusted_ca_is_accepted(as_client):
    async with as_client(x509.DNSName("news.example")) as client:
        assert await client.call(b"hello") == b"hello"


@pytest.mark.quick
async def test_client_certificate_from_another_ca_is_rejected(host, tmp_path):
    other_ca = CertificateAuthority("stranger")
    directory = other_ca.write(tmp_path / "client", "client", x509.DNSName("news.example"))
    (directory / "ca.crt").unlink()
    (directory / "ca.crt").write_bytes((host.settings.grpc.tls / "ca.crt").read_bytes())
    async with connected(host, CertificateDirectory(directory)) as client:
        assert (await failure(client.call(b"hello"))).code is grpc.StatusCode.UNAVAILABLE


@pytest.mark.quick
async def test_client_without_a_certificate_is_rejected(host, authority):
    credentials = grpc.ssl_channel_credentials(authority.pem)
    async with secure_channel(f"localhost:{host.grpc_port}", credentials) as channel:
        assert (await failure(channel.unary_unary("/test.v1.EchoService/Unary")(b""))).code.name == "UNAVAILABLE"


@pytest.mark.parametrize(
    "names",
    [
        pytest.param([x509.DNSName("inn.news.example")], id="dns"),
        pytest.param([x509.UniformResourceIdentifier("spiffe://news/inn")], id="uri"),
        pytest.param([x509.DNSName("other.example"), x509.DNSName("inn.news.example")], id="second-name"),
    ],
)
async def test_access_rule_admits_a_matching_dns_or_uri_principal(as_client, service, names):
    service.rules = (
        AccessRule(principal="*.news.example", methods=("Unary",)),
        AccessRule(principal="spiffe://news/*", methods=("EchoService/Unary",)),
    )
    async with as_client(*names) as client:
        assert await client.call(b"hello") == b"hello"


async def test_common_name_is_the_principal_only_without_alternative_names(as_client, service):
    service.rules = (AccessRule(principal="inn.news.example"),)
    async with as_client(common_name="inn.news.example") as client:
        assert await client.call(b"hello") == b"hello"
    async with as_client(x509.DNSName("other.example"), common_name="inn.news.example") as client:
        assert isinstance(await failure(client.call(b"hello")), PermissionDeniedError)


@pytest.mark.quick
async def test_unmatched_principal_is_denied_with_advice_to_add_a_rule(as_client, service):
    service.rules = (AccessRule(principal="*.news.example"),)
    async with as_client(x509.DNSName("stranger.example")) as client:
        error = await failure(client.call(b"hello"))
    assert isinstance(error, PermissionDeniedError)
    assert error.reason == "ACCESS_DENIED"
    assert "stranger.example may not call test.v1.EchoService/Unary: add a rule" in error.message


async def test_method_not_listed_in_the_access_rule_is_denied(as_client, service):
    service.rules = (AccessRule(principal="*.news.example", methods=("Stream",)),)
    async with as_client(x509.DNSName("inn.news.example")) as client:
        assert isinstance(await failure(client.call(b"hello")), PermissionDeniedError)
        assert await client.stream()(b"hello").read() == b"hello"


async def test_certificate_without_a_principal_is_unauthenticated(as_client):
    async with as_client(x509.RFC822Name("a@example"), common_name="") as client:
        assert isinstance(await failure(client.call(b"hello")), UnauthenticatedError)


async def test_only_the_operator_applies_configuration(as_client):
    request = ApplyRequest(revision=1, document=encode(ConfigDocument(1)))
    async with as_client(x509.DNSName("news.example")) as client:
        stub = ConfigServiceStub(client.channel.get())
        assert isinstance(await failure(stub.Apply(request)), PermissionDeniedError)
        assert (await stub.GetStatus(GetStatusRequest())).ready
    async with as_client(x509.DNSName("operator.forebay")) as client:
        assert (await ConfigServiceStub(client.channel.get()).Apply(request)).revision == 1


async def test_new_server_certificates_are_used_without_a_restart(as_client, authority, server_directory, host):
    async with as_client(x509.DNSName("news.example")) as client:
        assert await client.call(b"before") == b"before"
        authority.write(server_directory, "server", x509.DNSName("renewed.example"))
        assert await client.call(b"open connections stay") == b"open connections stay"
    async with as_client(x509.DNSName("news.example")) as client:
        assert (await failure(client.call(b"the old name is gone"))).code is grpc.StatusCode.UNAVAILABLE
    assert not host.state.degradations()


async def test_replaced_ca_is_trusted_without_a_restart(host, service, server_directory, tmp_path, authority):
    new_ca = CertificateAuthority("newcomer")
    directory = new_ca.write(tmp_path / "client", "client", x509.DNSName("news.example"))
    new_ca.write(server_directory, "server", LOCALHOST)
    async with connected(host, CertificateDirectory(directory)) as client:
        assert await client.call(b"hello") == b"hello"


async def test_unreadable_certificates_degrade_the_service_but_it_keeps_serving(as_client, server_directory, host):
    (server_directory / "tls.key").unlink()
    async with as_client(x509.DNSName("news.example")) as client:
        assert await client.call(b"hello") == b"hello"
    [degradation] = host.state.degradations()
    assert degradation.reason == "CertificatesUnreadable"
    assert host.state.ready


async def test_client_uses_its_renewed_certificate_for_new_calls(authority, host, service, tmp_path):
    service.rules = (AccessRule(principal="new.example"),)
    directory = authority.write(tmp_path / "client", "client", x509.DNSName("old.example"))
    async with connected(host, CertificateDirectory(directory)) as client:
        assert isinstance(await failure(client.call(b"hello")), PermissionDeniedError)
        authority.write(directory, "client", x509.DNSName("new.example"))
        assert await client.call(b"hello") == b"hello"


async def test_open_streams_survive_renewal_of_the_client_certificate(authority, host, tmp_path):
    directory = authority.write(tmp_path / "client", "client", x509.DNSName("a.example"))
    async with connected(host, CertificateDirectory(directory)) as client:
        chat = client.chat()()
        await chat.write(b"one")
        assert await chat.read() == b"one"
        authority.write(directory, "client", x509.DNSName("b.example"))
        assert await client.call(b"new channel") == b"new channel"
        await chat.write(b"two")
        assert await chat.read() == b"two"
        await chat.done_writing()


async def test_plaintext_listener_on_a_non_loopback_address_is_refused(service):
    with pytest.raises(InsecureBindError, match="open to other machines"):
        async with hosted(service, HostSettings(grpc=GrpcSettings(listen="0.0.0.0:0"))):
            pass


async def test_insecure_option_allows_plaintext_on_a_non_loopback_address(service):
    settings = HostSettings(grpc=GrpcSettings(listen="0.0.0.0:0", insecure=True))
    async with hosted(service, settings) as host, connected(host) as client:
        assert await client.call(b"hello") == b"hello"
