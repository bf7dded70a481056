"""The certificate of a TLS listener, from a Secret or from the files of the gRPC server."""

import asyncio
import ssl
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.errors import CertificateError, FieldError
from forebay.runtime.grpc.socket_context import certificate_chain
from forebay.runtime.security.certificates import AUTHORITIES, CHAIN, KEY, CertificateDirectory, expiry_of
from forebay.runtime.security.peer_certificates import CertificateChecker, der_certificates
from forebay.runtime.security.tls import listener_context, select_by_name, verify_clients

if TYPE_CHECKING:
    from datetime import datetime


class ListenerTls:
    """Keeps the newest valid certificate."""

    def __init__(self, path: str) -> None:
        """`path` is the listener's `tls` field."""
        self.context: ssl.SSLContext | None = None
        self.expires: datetime | None = None
        self.checker = CertificateChecker(None)
        self.authorities: frozenset[bytes] = frozenset()
        """The listener's own CAs for client certificates, in DER."""
        self.fleets: frozenset[bytes] = frozenset()
        """Further CAs, which apply from the next load."""
        self.requires_certificate = False
        """Whether every client needs a certificate, from the next load."""
        self._path = path
        self._directory: CertificateDirectory | None = None

    def use_secret(self, document: ConfigDocument, namespace: str, name: str, *, trust_clients: bool = True) -> None:
        """Load a Secret. Raises `FieldError`."""
        chain, key = (document.referenced(namespace, name, key, self._path).reveal() for key in (CHAIN, KEY))
        stated = document.secrets[f"{namespace}/{name}"].get(AUTHORITIES) if trust_clients else None
        self._load(chain.encode(), key.encode(), stated.reveal().strip().encode() if stated else b"")
        self._directory = None

    def use_files(self, directory: Path | None) -> None:
        """Follow the files in a directory. Raises `FieldError`."""
        if directory is None:
            raise FieldError(self._path, "the Store has no certificate: set this field, or start it with --tls")
        try:
            self._directory = self._directory or CertificateDirectory(directory)
        except CertificateError as error:
            raise FieldError(self._path, str(error)) from error
        current = self._directory.current
        self._load(current.chain, current.key, current.authorities, self._directory.external)

    def refresh(self) -> None:
        """Load renewed files."""
        if self._directory and self._directory.refresh():
            with suppress(FieldError):
                self.use_files(self._directory.path)

    def _load(self, chain: bytes, key: bytes, authorities: bytes, external: bytes = b"") -> None:
        try:
            self.checker.trust(authorities or None)  # First, so that a CA is revoked even if the key is invalid.
            self.authorities = der_certificates(authorities) if authorities else frozenset()
            context = self._new_context(chain + b"\n" + key, authorities)
            if external:
                select_by_name(context, chain, self._new_context(external, authorities), external)
            self.context = context
            with suppress(ValueError, IndexError):  # OpenSSL also accepts other PEM labels.
                self.expires = min(expiry_of(each) for each in (chain, external) if each)
        except (OSError, ValueError) as error:
            problem = f"expected PEM certificates in {CHAIN} and {AUTHORITIES}, and the unencrypted key in {KEY}"
            raise FieldError(self._path, problem) from error
        if self.requires_certificate and not (authorities or self.fleets):
            remedy = f"add {AUTHORITIES} to the Secret, and leave trustClients true"
            raise FieldError(self._path, f"requireClientCertificate refuses all clients: {remedy}")

    def _new_context(self, pem: bytes, authorities: bytes) -> ssl.SSLContext:
        context = listener_context(pem, authorities)
        if self.fleets or self.requires_certificate:
            verify_clients(context, required=self.requires_certificate)
        for authority in self.fleets:
            context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # A fleet's CA need not be a root.
            with suppress(ssl.SSLError):  # Only its own devices fail.
                context.load_verify_locations(cadata=authority)
        return context


def trust_anchor(transport: asyncio.BaseTransport) -> bytes:
    """Return the trusted certificate, in DER, with which the client's was verified."""
    return certificate_chain(transport.get_extra_info("ssl_object"), verified=True)[-1]


def subject_and_expiry(transport: asyncio.BaseTransport) -> tuple[str, float]:
    """Return the common name of the client's certificate, and its expiry in Unix time."""
    certificate = transport.get_extra_info("peercert")
    names = [value for part in certificate.get("subject", ()) for kind, value in part if kind == "commonName"]
    return names[0] if len(names) == 1 else "", ssl.cert_time_to_seconds(certificate["notAfter"])
