"""A certificate authority for tests."""

import os
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, EllipticCurvePrivateKey, generate_private_key
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

SIGNING = x509.KeyUsage(
    digital_signature=True,
    key_cert_sign=True,
    crl_sign=True,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    encipher_only=False,
    decipher_only=False,
)


class CertificateAuthority:
    """Issues certificates that expire after `days`."""

    def __init__(self, name: str = "test authority", *, legacy: bool = False) -> None:
        """With `legacy`, certificates have no key identifiers, like those of older Kubernetes clusters."""
        self.legacy = legacy
        self.key = generate_private_key(SECP256R1())
        self.certificate = self._signed(name, name, self.key, [], authority=True)

    @property
    def pem(self) -> bytes:
        return self.certificate.public_bytes(Encoding.PEM)

    def issue(self, common_name: str, *names: x509.GeneralName, days: int = 1) -> tuple[bytes, bytes]:
        """Return a certificate with subject alternative names, and its key, as PEM."""
        key = generate_private_key(SECP256R1())
        subject = self.certificate.subject.rfc4514_string().removeprefix("CN=")
        certificate = self._signed(common_name, subject, key, list(names), days=days)
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        return certificate.public_bytes(Encoding.PEM), private

    def self_signed(self, *names: x509.GeneralName) -> tuple[bytes, bytes]:
        """Return a server certificate that is signed with its own key, and that key."""
        certificate = self._signed("server", "server", self.key, list(names))
        return certificate.public_bytes(Encoding.PEM), self.key.private_bytes(
            Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()
        )

    def write(self, directory: Path, common_name: str, *names: x509.GeneralName, days: int = 1) -> Path:
        """Write a new certificate to a directory atomically, as Kubernetes mounts a Secret."""
        chain, key = self.issue(common_name, *names, days=days)
        return mount(directory, {"tls.crt": chain, "tls.key": key, "ca.crt": self.pem})

    def _signed(
        self,
        subject: str,
        issuer: str,
        key: EllipticCurvePrivateKey,
        names: list[x509.GeneralName],
        authority: bool = False,
        days: int = 1,
    ) -> x509.Certificate:
        now = datetime.now(UTC)
        builder = (
            x509.CertificateBuilder()
            .subject_name(distinguished_name(subject))
            .issuer_name(distinguished_name(issuer))
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - timedelta(hours=1))
            .not_valid_after(now + timedelta(days=days))
            .add_extension(x509.BasicConstraints(authority, None), critical=True)
        )
        # Python 3.13 requires the key identifiers, and the key usage of a CA.
        if not self.legacy:
            own = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
            issuers = x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key())
            builder = builder.add_extension(own, critical=False).add_extension(issuers, critical=False)
        if authority:
            builder = builder.add_extension(SIGNING, critical=True)
        if names:
            builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
        return builder.sign(self.key, hashes.SHA256())


def distinguished_name(common_name: str) -> x509.Name:
    """Return a name that has only a common name, or an empty name if that is empty."""
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)] if common_name else [])


def mount(directory: Path, files: dict[str, bytes]) -> Path:
    """Replace a directory's files as the kubelet does: a new hidden directory, and one rename of the link to it."""
    directory.mkdir(exist_ok=True)
    version = directory / f"..{os.urandom(4).hex()}"
    version.mkdir()
    for name, content in files.items():
        (version / name).write_bytes(content)
        if not (directory / name).is_symlink():
            (directory / name).symlink_to(Path("..data") / name)
    link = directory / "..new"
    link.symlink_to(version.name)
    link.rename(directory / "..data")
    return directory
