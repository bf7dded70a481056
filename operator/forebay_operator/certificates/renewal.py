"""Certificate renewal: decides when a certificate must be reissued, and reissues it."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from secrets import token_hex

from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, Certificates
from forebay.runtime.security.peer_certificates import parse_peer_certificate
from forebay_operator.certificates.authority import Authority, in_renewal_window


def certificates_in(data: Mapping[str, bytes]) -> Certificates | None:
    """Return the certificates in a Secret's data, or None if they are incomplete or damaged."""
    try:
        chain, key, authorities = data[CHAIN], data[KEY], data[AUTHORITIES]
        certificate = x509.load_pem_x509_certificate(chain)
        belongs = load_pem_private_key(key, None).public_key() == certificate.public_key()
    except KeyError, ValueError, TypeError:
        return None
    return Certificates(chain, key, authorities, certificate.not_valid_after_utc) if belongs else None


def renewed(
    current: Certificates | None,
    authority: Authority,
    names: Sequence[str],
    now: datetime,
    trusted: bytes = b"",
    *,
    server_only: bool = False,
    series: str = "",
) -> Certificates:
    """Return valid certificates for the DNS `names`, issuing new ones if `current` is missing or due for renewal.

    If nothing has to change, `current` itself is returned. `trusted` is the PEM bundle of the CAs to trust. It defaults
    to the bundle of `authority`. A new certificate is marked with `series`.
    """
    bundle = trusted or authority.bundle
    if current is None or needs_renewal(current.chain, authority, names, now):
        return authority.issue(names, now, server_only=server_only, series=series)._replace(authorities=bundle)
    return current if current.authorities == bundle else current._replace(authorities=bundle)


def series_of(chain: bytes) -> str | None:
    """Return the series ID of a client's PEM certificate, or None if it is damaged or not from the operator."""
    issue = parse_peer_certificate(chain).issue
    return issue.series if issue else None


def continued_series(current: Certificates | None) -> str:
    """Return the ID of the series that a renewal of `current` continues. Without a certificate, a new one begins."""
    series = series_of(current.chain) if current else None
    return series or token_hex(8)


def needs_renewal(chain: bytes, authority: Authority, names: Sequence[str], now: datetime) -> bool:
    """Return whether a PEM certificate must be reissued.

    It must if it is unreadable, has different names, is not valid yet (after a clock error), is past two thirds of its
    lifetime, or comes from a CA that is no longer trusted.
    """
    try:
        certificate = x509.load_pem_x509_certificate(chain)
        alternative = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    except ValueError, x509.ExtensionNotFound:
        return True
    if alternative.value.get_values_for_type(x509.DNSName) != list(names):
        return True
    is_early = now < certificate.not_valid_before_utc
    return is_early or in_renewal_window(certificate, now) or not authority.has_issued(certificate)
