"""Which connected clients lose their access when the trusted CAs change."""

import ssl
from contextlib import nullcontext, suppress

import pytest

from forebay.common.errors import UnavailableError
from forebay.runtime.grpc.socket_context import certificate_chain
from forebay.runtime.security.peer_certificates import CertificateChecker, parse_peer_certificate
from support.common.certificate_authority import CertificateAuthority

KEPT, REMOVED = CertificateAuthority("kept"), CertificateAuthority("removed")


@pytest.mark.parametrize(
    ("issuers", "trusted"),
    [([KEPT], True), ([REMOVED], False), ([REMOVED, KEPT], False)],
    ids=["kept", "removed", "removed, with an unrelated certificate in its chain"],
)
def test_client_stays_trusted_only_if_a_remaining_authority_issued_its_certificate(issuers, trusted):
    checker = CertificateChecker(None)
    checker.trust(KEPT.pem + REMOVED.pem)
    checker.trust(KEPT.pem)
    certificate = parse_peer_certificate(b"".join(each.issue("client")[0] for each in issuers))
    with nullcontext() if trusted else pytest.raises(UnavailableError, match="no longer trusted"):
        checker.check(certificate)


def test_verified_chain_adds_the_authority_to_the_certificate_that_was_sent(tmp_path):
    secret = KEPT.write(tmp_path / "tls", "server")
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    server.load_cert_chain(secret / "tls.crt", secret / "tls.key")
    client.load_verify_locations(secret / "ca.crt")
    client.check_hostname = False
    requests, replies = ssl.MemoryBIO(), ssl.MemoryBIO()
    connection = client.wrap_bio(replies, requests)
    for end in connection, server.wrap_bio(requests, replies, server_side=True), connection:
        with suppress(ssl.SSLWantReadError):
            end.do_handshake()
    sent, authority = (ssl.PEM_cert_to_DER_cert((secret / name).read_text()) for name in ("tls.crt", "ca.crt"))
    assert certificate_chain(connection, verified=False) == [sent]
    assert certificate_chain(connection, verified=True) == [sent, authority]
