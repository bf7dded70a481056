"""Checks the certificates of connected clients again, because TLS checks them only when a connection opens."""

import time
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from forebay.runtime.errors import UnavailableError

if TYPE_CHECKING:  # only a service with TLS loads cryptography
    from cryptography.x509 import Certificate

CACHED = 4096


class PeerCertificate(NamedTuple):
    """A connected client's certificate chain and expiry time, kept to check later whether it is still valid."""

    expires: float
    """Expiry of the client's own certificate, in Unix time."""
    chain: tuple["Certificate", ...]


@lru_cache(CACHED)
def parse_peer_certificate(pem: bytes) -> PeerCertificate | None:
    """Parse the PEM certificate chain of a client that has passed the TLS handshake.

    Returns None if the chain cannot be parsed here, although the TLS library accepted it.
    """
    try:
        chain = tuple(dict.fromkeys(_load(pem)))
    except ValueError:
        return None
    return PeerCertificate(chain[0].not_valid_after_utc.timestamp(), chain)


class CertificateChecker:
    """Checks whether the certificate of an already connected client is still valid.

    It rejects a certificate that has expired, or whose CA has been removed from the CA file since the service started.
    """

    def __init__(self, authorities: Path | None) -> None:
        self._path = authorities
        self._pem: bytes | None = b""
        self._trusted: set[Certificate] = set()
        self._removed: set[Certificate] = set()
        self._distrusted = lru_cache(CACHED)(self._is_distrusted)
        self.refresh()

    def refresh(self) -> bool:
        """Read the CA file again, and return whether it has changed. An unreadable file is ignored."""
        with suppress(OSError, ValueError):
            if self._path and (pem := self._path.read_bytes()) != self._pem:
                self.trust(pem)
                return True
        return False

    def trust(self, pem: bytes | None) -> None:
        """Replace the trusted CAs; None removes all. Raises `ValueError` unless they are PEM certificates."""
        trusted = set() if pem is None else set(_load(pem))
        self._pem, self._trusted, self._removed = pem, trusted, (self._removed | self._trusted) - trusted
        self._distrusted.cache_clear()

    def check(self, certificate: PeerCertificate) -> None:
        """Raise `UnavailableError` if a client's certificate has expired, or if its CA is no longer trusted.

        This error makes the client retry, which helps if it already has a new certificate to reconnect with.
        """
        if certificate.expires < time.time():
            problem = "the client certificate has expired: reconnect with a renewed one"
            raise UnavailableError(problem, reason="CERTIFICATE_EXPIRED", retry_after=1.0)
        if self._removed and certificate.chain and self._distrusted(certificate.chain):
            problem = "the CA of the client certificate is no longer trusted: reconnect with a new certificate"
            raise UnavailableError(problem, reason="CERTIFICATE_UNTRUSTED", retry_after=1.0)

    def _is_distrusted(self, chain: tuple["Certificate", ...]) -> bool:
        return _issued_by_any(chain, self._removed) and not _issued_by_any(chain, self._trusted)


def _issued_by_any(chain: tuple["Certificate", ...], authorities: set["Certificate"]) -> bool:
    """Return whether a CA signed the client's certificate, directly or through the rest of the chain."""
    for certificate, issuer in zip(chain, (*chain[1:], None), strict=True):
        if any(_issued_by(certificate, authority) for authority in authorities):
            return True
        if issuer is None or not _issued_by(certificate, issuer):
            break
    return False


def _issued_by(certificate: "Certificate", issuer: "Certificate") -> bool:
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


def _load(pem: bytes) -> list["Certificate"]:
    from cryptography import x509

    return x509.load_pem_x509_certificates(pem)
