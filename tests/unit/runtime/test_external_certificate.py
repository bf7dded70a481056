"""Listeners on plain sockets present a second certificate for its names, and do not trust its CA."""

import ssl
from contextlib import suppress

import pytest
from cryptography.x509 import DNSName

from forebay.common.security.certificates import EXTERNAL, CertificateDirectory
from forebay.common.security.tls import SocketTls
from forebay.runtime import ConfigDocument, Secret
from forebay.store.listeners.tls import ListenerTls
from support.common.certificate_authority import CertificateAuthority

OURS, COMPANY = CertificateAuthority("ours"), CertificateAuthority("company")
INSIDE, OUTSIDE = "shop-store.news.svc", "mq.example.com"


def write_external(directory, days=1):
    pair = COMPANY.issue("mq", DNSName("*.example.com"), DNSName(INSIDE), days=days)
    (directory / EXTERNAL).write_bytes(b"".join(pair))


@pytest.fixture
def directory(tmp_path):
    directory = OURS.write(tmp_path / "server", "server", DNSName(INSIDE), days=9)
    write_external(directory)
    return directory


def handshake(server, host, trusted, identity):
    """Return the client's certificate as the server has verified it."""
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.load_verify_locations(cadata=trusted.pem.decode())
    client.load_cert_chain(identity / "tls.crt", identity / "tls.key")
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = client.wrap_bio(down, up, server_hostname=host), server.wrap_bio(up, down, server_side=True)
    for end in ends * 3:
        with suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return ends[1].getpeercert()


def router_context(directory):
    return SocketTls(CertificateDirectory(directory), server=True).context()


def store_context(directory):
    tls = ListenerTls("tls")
    tls.use_files(directory)
    return tls.context


@pytest.mark.quick("shop-store.news.svc-issuer0-store_context", "mq.example.com-issuer1-router_context")
@pytest.mark.parametrize("context", [router_context, store_context])
@pytest.mark.parametrize(("host", "issuer"), [(INSIDE, OURS), (OUTSIDE, COMPANY)])
def test_each_name_gets_its_certificate_and_only_our_clients_pass(directory, tmp_path, context, host, issuer):
    assert handshake(context(directory), host, issuer, OURS.write(tmp_path / "till", "till"))
    with pytest.raises(ssl.SSLCertVerificationError):
        handshake(context(directory), host, issuer, COMPANY.write(tmp_path / "web", "web"))


@pytest.mark.parametrize("trust_clients", [True, False])
def test_listener_with_its_own_secret_can_ignore_the_ca_in_it(tmp_path, trust_clients):
    files = COMPANY.write(tmp_path / "mq", "mq", DNSName(OUTSIDE))
    secret = {name: Secret((files / name).read_text()) for name in ("tls.crt", "tls.key", "ca.crt")}
    tls = ListenerTls("tls")
    tls.use_secret(ConfigDocument(1, (), {"news/mq": secret}), "news", "mq", trust_clients=trust_clients)
    assert bool(handshake(tls.context, OUTSIDE, COMPANY, files)) is trust_clients


def test_renewed_external_certificate_is_loaded_and_a_damaged_one_is_not(directory):
    certificates = CertificateDirectory(directory)
    before = certificates.expires
    (directory / EXTERNAL).write_bytes(b"damaged")
    assert not certificates.refresh()
    assert EXTERNAL in certificates.problem
    write_external(directory, days=2)
    assert certificates.refresh()
    assert before < certificates.expires < certificates.current.expires
