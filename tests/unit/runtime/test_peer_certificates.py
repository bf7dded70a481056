"""Which connected clients lose their access when the trusted CAs change."""

from contextlib import nullcontext

import pytest

from forebay.runtime.errors import UnavailableError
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
