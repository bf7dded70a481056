"""TLS settings for outgoing connections: implicit TLS (RFC 8143) or STARTTLS (RFC 4642)."""

import ssl
from dataclasses import dataclass, replace
from functools import lru_cache
from pathlib import Path

from forebay.common.security.verification import client_context


@dataclass(frozen=True, slots=True)
class TlsSettings:
    """TLS mode and certificate verification for a peer."""

    starttls: bool = False
    """Whether to upgrade with STARTTLS instead of starting with TLS."""
    server_name: str = ""
    """Name expected in the peer's certificate; empty means the host name."""
    ca_bundle: str = ""
    """Trusted CA certificates in PEM format; empty means the system trust store."""
    verify: bool = True
    """If false, any certificate is accepted, which protects only against passive eavesdropping."""
    ca_file: Path | None = None
    """A file that replaces `ca_bundle`. It is read for each connection, because its CAs are rotated."""
    is_optional: bool = False
    """Whether to continue in plain text if the peer answers STARTTLS with 502, as it does without a certificate."""


def ssl_context(settings: TlsSettings) -> ssl.SSLContext:
    """Return a cached SSL context. Raises `ValueError` if the CA bundle is invalid, and `OSError`."""
    if settings.ca_file:
        settings = replace(settings, ca_bundle=settings.ca_file.read_text("ascii", "ignore"))
    return _context(settings)


@lru_cache(64)
def _context(settings: TlsSettings) -> ssl.SSLContext:
    try:
        context = client_context(cadata=settings.ca_bundle or None)
    except (ssl.SSLError, ValueError) as error:
        raise ValueError("is not a PEM certificate") from error
    if not settings.verify:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context
