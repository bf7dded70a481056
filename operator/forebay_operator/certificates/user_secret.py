"""Validation of user-provided TLS Secrets."""

from codecs import BOM_UTF8
from collections.abc import Mapping
from datetime import datetime

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, Certificates, covers, dns_names
from forebay_operator.certificates.authority import Authority


def secret_problem(data: Mapping[str, bytes], name: str, now: datetime) -> str:
    """Return why a user-provided TLS Secret is unusable for the DNS name `name`, or an empty string.

    Pass an empty `name` for a certificate that is served to clients outside the cluster. Such a certificate may have
    any DNS name, and its CA need not be known.
    """
    if missing := [key for key in (CHAIN, KEY) if not data.get(key)]:
        return f"{missing[0]} is missing; provide {CHAIN} and {KEY}, as `kubectl create secret tls` does"
    try:
        chain = x509.load_pem_x509_certificates(data[CHAIN])
        if authorities := _authorities(data):
            x509.load_pem_x509_certificates(authorities)
        elif name:
            return f"its CA is unknown; name the Secret that has it in spec.tls.caSecretRef, or add {AUTHORITIES}"
    except ValueError:
        return f"{CHAIN} or {AUTHORITIES} is not a PEM certificate"
    return _key_problem(data[KEY], chain[0]) or _use_problem(chain[0], name, now)


def with_operator_ca(data: Mapping[str, bytes], authority: Authority) -> Certificates:
    """Return the certificate, key and CA bundle of a user's TLS Secret, with the operator's CAs added.

    The Secret must already have been validated.
    """
    trusted = _authorities(data).rstrip() + b"\n" + authority.bundle
    end = x509.load_pem_x509_certificate(data[CHAIN]).not_valid_after_utc
    return Certificates(data[CHAIN], data[KEY], trusted, end)


def external_pem(data: Mapping[str, bytes]) -> bytes:
    """Return the certificate chain and private key of a validated TLS Secret, joined into one PEM file."""
    return (data[CHAIN].rstrip() + b"\n" + data[KEY]).replace(BOM_UTF8, b"")


def _authorities(data: Mapping[str, bytes]) -> bytes:
    """Return the CA certificates to trust for a TLS Secret that the user provided.

    That is the Secret's CA bundle. If there is none, it is the Secret's own certificate, provided that it is
    self-signed. An issuer that merely appears in the certificate chain is not trusted, because with `trustClients` the
    service would then accept every client certificate from that issuer.
    """
    if data.get(AUTHORITIES, b"").strip():
        return data[AUTHORITIES]
    certificate = x509.load_pem_x509_certificate(data[CHAIN])
    return certificate.public_bytes(Encoding.PEM) if certificate.issuer == certificate.subject else b""


def _key_problem(pem: bytes, certificate: x509.Certificate) -> str:
    # Never quote unparsable input: it may be part of a key.
    try:
        key = load_pem_private_key(pem, None)
    except ValueError, TypeError:
        return f"{KEY} is not a PEM key, or is encrypted: provide an unencrypted key"
    matches = key.public_key() == certificate.public_key()
    return "" if matches else f"{KEY} does not match {CHAIN}: both must come from the same request"


def _use_problem(certificate: x509.Certificate, name: str, now: datetime) -> str:
    if now >= certificate.not_valid_after_utc:
        return f"the certificate expired on {certificate.not_valid_after_utc:%Y-%m-%d %H:%M} UTC: renew it"
    if now < certificate.not_valid_before_utc:
        return f"the certificate is valid only from {certificate.not_valid_before_utc:%Y-%m-%d %H:%M} UTC: replace it"
    names = dns_names(certificate.public_bytes(Encoding.PEM))
    if not (name or names):
        return "the certificate has no DNS name for which a client could ask: add one to its dnsNames"
    if name and not covers(names, name):
        return f"the certificate is valid for {', '.join(names) or 'no DNS name'}: add {name} to its dnsNames"
    return ""
