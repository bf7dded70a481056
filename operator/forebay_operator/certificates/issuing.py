"""Creation of X.509 CA and leaf certificates (RFC 5280) with ECDSA P-256 keys."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, EllipticCurvePrivateKey, generate_private_key
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from forebay.runtime.security.peer_certificates import ORGANIZATION

AUTHORITY_LIFETIME = timedelta(days=3650)
LEAF_LIFETIME = timedelta(days=90)
CLOCK_SKEW = timedelta(minutes=5)
"""Time by which certificates are backdated, to tolerate clock differences."""


class Signer(NamedTuple):
    """A CA certificate and its private key."""

    certificate: x509.Certificate
    key: EllipticCurvePrivateKey

    @property
    def pem(self) -> bytes:
        """The certificate as PEM."""
        return self.certificate.public_bytes(Encoding.PEM)

    @property
    def key_pem(self) -> bytes:
        """The key as PEM, PKCS 8."""
        return private_pem(self.key)


def new_signer(namespace: str, now: datetime) -> Signer:
    """Create a self-signed CA.

    Its subject has the namespace and the creation time, so that a chain resolves to exactly one CA. A long namespace is
    shortened, because the name can have only 64 characters.
    """
    key = generate_private_key(SECP256R1())
    created = f" {now:%Y-%m-%d %H:%M}"
    name = _subject(f"{ORGANIZATION} {namespace}"[: 64 - len(created)] + created)
    certificate = (
        _builder(name, name, key, now, now + AUTHORITY_LIFETIME)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(signs_certificates=True), critical=True)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key()), critical=False)
        .sign(key, SHA256())
    )
    return Signer(certificate, key)


def new_leaf(
    signer: Signer, names: Sequence[str], now: datetime, *, server_only: bool = False, series: str = ""
) -> tuple[bytes, bytes]:
    """Return a PEM certificate and key for DNS names, for server use and, unless `server_only`, client use.

    The certificate never outlives its signer. Its subject is marked with `series`; see `forebay.api.access.series`.
    """
    key = generate_private_key(SECP256R1())
    end = min(now + LEAF_LIFETIME, signer.certificate.not_valid_after_utc)
    usages = [ExtendedKeyUsageOID.SERVER_AUTH]
    if not server_only:
        usages.append(ExtendedKeyUsageOID.CLIENT_AUTH)
    certificate = (
        _builder(_subject(ORGANIZATION, series), signer.certificate.subject, key, now, end)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(signs_certificates=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(name) for name in names]), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.key.public_key()), critical=False)
        .sign(signer.key, SHA256())
    )
    return certificate.public_bytes(Encoding.PEM), private_pem(key)


def private_pem(key: EllipticCurvePrivateKey) -> bytes:
    """Encode a key as unencrypted PKCS 8 PEM, for storage in a Secret."""
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def _subject(organization: str, series: str = "") -> x509.Name:
    # No common name: it would be taken as the principal of a certificate that has no other name.
    parts = {NameOID.ORGANIZATION_NAME: organization, NameOID.SERIAL_NUMBER: series}
    return x509.Name([x509.NameAttribute(kind, value) for kind, value in parts.items() if value])


def _builder(
    subject: x509.Name, issuer: x509.Name, key: EllipticCurvePrivateKey, now: datetime, end: datetime
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - CLOCK_SKEW)
        .not_valid_after(end)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )
