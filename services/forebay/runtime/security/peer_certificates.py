"""Checks the certificates of connected clients.

TLS checks them only when a connection opens, knows of no revocation, and cannot tell a client why it is refused.
"""

import time
from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from forebay.api.access.series import ClientSeries
from forebay.common.errors import PermissionDeniedError, UnavailableError
from forebay.common.security.certificates import AUTHORITIES, CLIENT_AUTHORITIES, dns_names

if TYPE_CHECKING:  # only a service with TLS loads cryptography
    from cryptography.x509 import Certificate

CACHED = 4096
ORGANIZATION = "Forebay"
"""The organization in the certificates that the operator issues. That of its CAs has further words."""


class Issue(NamedTuple):
    """The facts by which a certificate of the operator is revoked. See `forebay.api.access.series`."""

    principal: str
    series: str
    """The ID that the certificate is marked with. Releases up to 0.11.0 wrote none, so it is then the serial number."""

    def is_revoked(self, valid: ClientSeries) -> bool:
        """Return whether the service checks this principal, and none of its valid series has the certificate."""
        return self.principal in valid and self.series not in valid[self.principal]


class PeerCertificate(NamedTuple):
    """A connected client's certificate chain and expiry time, kept to check later whether it is still valid."""

    expires: float
    """Expiry of the client's own certificate, in Unix time."""
    chain: tuple[Certificate, ...]
    name: str = ""
    """Its first DNS name, or else its subject."""
    issue: Issue | None = None
    """None unless the operator has issued it."""
    is_device: bool = False
    """Whether a StoreUser names its CA for devices, so that the service's own CAs do not matter."""


@lru_cache(CACHED)
def parse_peer_certificate(pem: bytes) -> PeerCertificate:
    """Parse the PEM certificate chain of a client that has passed the TLS handshake.

    If it cannot be parsed here, although the TLS library has accepted it, the result has no chain and never expires.
    """
    try:
        chain = tuple(dict.fromkeys(_load(pem)))
    except ValueError:
        return PeerCertificate(inf, ())
    certificate = PeerCertificate(chain[0].not_valid_after_utc.timestamp(), chain)
    with suppress(ValueError, IndexError):  # Names are parsed only now, and more strictly than TLS does.
        name = next(iter(dns_names(pem)), "") or chain[0].subject.rfc4514_string()
        return certificate._replace(name=name, issue=_issue(chain[0], name))
    return certificate


def _issue(certificate: Certificate, principal: str) -> Issue | None:
    from cryptography.x509.oid import NameOID

    issuers = certificate.issuer.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)
    if not any(str(issuer.value).startswith(f"{ORGANIZATION} ") for issuer in issuers):
        return None
    for mark in certificate.subject.get_attributes_for_oid(NameOID.SERIAL_NUMBER):
        return Issue(principal, str(mark.value))
    return Issue(principal, f"{certificate.serial_number:x}")


def revoked_error(name: str) -> UnavailableError:
    """Return the error for a revoked certificate. The client retries, since its Secret may get a new one soon."""
    problem = f"this certificate of {name} was revoked when its Secret was deleted: reconnect with the new Secret"
    return UnavailableError(problem, reason="CERTIFICATE_REVOKED", retry_after=1.0)


class CertificateChecker:
    """Checks whether the certificate of a connected client is valid.

    It rejects a certificate that has expired or is revoked, whose CA has been removed from the CA file since the
    service started, or whose CA is trusted only for servers.
    """

    def __init__(self, directory: Path | None, series: Callable[[], ClientSeries] = dict) -> None:
        """Check against the CAs in a certificate `directory`, and against the valid `series` of the clients."""
        self._directory = directory
        self._series = series
        self._pem: bytes | None = b""
        self._trusted: set[Certificate] = set()
        self._removed: set[Certificate] = set()
        self._distrusted = lru_cache(CACHED)(self._is_distrusted)
        self._issuers: set[Certificate] = set()
        """The only CAs that may issue client certificates. If empty, all trusted ones may."""
        self._issuers_pem = b""
        self._foreign = lru_cache(CACHED)(self._is_foreign)
        self.refresh()

    def refresh(self) -> bool:
        """Read the CA files again, and return whether they have changed. An unreadable file is ignored."""
        before = self._pem, self._issuers_pem
        with suppress(OSError, ValueError):
            if self._directory:
                self.restrict_issuers(self._directory)
                if (pem := (self._directory / AUTHORITIES).read_bytes()) != self._pem:
                    self.trust(pem)
        return before != (self._pem, self._issuers_pem)

    def restrict_issuers(self, directory: Path | None) -> None:
        """Read which CAs of a directory may issue client certificates. Raises `OSError` or `ValueError`."""
        pem = b""
        if directory and (directory / CLIENT_AUTHORITIES).exists():
            pem = (directory / CLIENT_AUTHORITIES).read_bytes()
        if pem != self._issuers_pem:
            self._issuers, self._issuers_pem = set(_load(pem)) if pem else set(), pem
            self._foreign.cache_clear()

    def trust(self, pem: bytes | None) -> None:
        """Replace the trusted CAs; None removes all. Raises `ValueError` unless they are PEM certificates."""
        trusted = set() if pem is None else set(_load(pem))
        self._pem, self._trusted, self._removed = pem, trusted, (self._removed | self._trusted) - trusted
        self._distrusted.cache_clear()

    def check(self, certificate: PeerCertificate) -> None:
        """Raise `UnavailableError` if a client's certificate has expired, is revoked, or has lost the trust in its CA.

        This error makes the client retry, which helps if it already has a new certificate to reconnect with. Raises
        `PermissionDeniedError` if its CA may not issue client certificates.
        """
        if certificate.expires < time.time():
            problem = "the client certificate has expired: reconnect with a renewed one"
            raise UnavailableError(problem, reason="CERTIFICATE_EXPIRED", retry_after=1.0)
        if self._removed and certificate.chain and self._distrusted(certificate.chain):
            problem = "the CA of the client certificate is no longer trusted: reconnect with a new certificate"
            raise UnavailableError(problem, reason="CERTIFICATE_UNTRUSTED", retry_after=1.0)
        if self._issuers and not certificate.is_device and self._foreign(certificate.chain):
            problem = (
                f"the CA of the client certificate {certificate.name!r:.200} is trusted only for servers: "
                "use a certificate of the operator, or set spec.tls.trustClients to true and add a rule to spec.access"
            )
            raise PermissionDeniedError(problem, reason="CLIENT_CA_UNTRUSTED")
        if certificate.issue and certificate.issue.is_revoked(self._series()):
            raise revoked_error(certificate.name)

    def _is_foreign(self, chain: tuple[Certificate, ...]) -> bool:
        # The operator signs directly. The rest of a chain is whatever the client has chosen to send.
        return not (chain and _issued_by_any(chain[:1], self._issuers))

    def _is_distrusted(self, chain: tuple[Certificate, ...]) -> bool:
        return _issued_by_any(chain, self._removed) and not _issued_by_any(chain, self._trusted)


def _issued_by_any(chain: tuple[Certificate, ...], authorities: set[Certificate]) -> bool:
    """Return whether a CA signed the client's certificate, directly or through the rest of the chain."""
    for certificate, issuer in zip(chain, (*chain[1:], None), strict=True):
        if any(_issued_by(certificate, authority) for authority in authorities):
            return True
        if issuer is None or not _issued_by(certificate, issuer):
            break
    return False


def _issued_by(certificate: Certificate, issuer: Certificate) -> bool:
    from cryptography.exceptions import InvalidSignature

    try:
        certificate.verify_directly_issued_by(issuer)
    except ValueError, TypeError, InvalidSignature:
        return False
    return True


def der_certificates(pem: bytes) -> frozenset[bytes]:
    """Convert PEM certificates to DER. Raises `ValueError`."""
    from cryptography.hazmat.primitives.serialization import Encoding

    return frozenset(cert.public_bytes(Encoding.DER) for cert in _load(pem))


def _load(pem: bytes) -> list[Certificate]:
    from cryptography import x509

    return x509.load_pem_x509_certificates(pem)
