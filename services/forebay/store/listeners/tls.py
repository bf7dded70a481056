"""Loads a TLS listener's certificate from a Kubernetes Secret or from the gRPC server's certificate files."""

import asyncio
import ssl
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from forebay.api.access.series import ClientSeries
from forebay.common.errors import CertificateError, FieldError
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, CertificateDirectory, expiry_of
from forebay.common.security.tls import listener_context, select_by_name, verify_clients
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.grpc.socket_context import certificate_chain
from forebay.runtime.security.peer_certificates import CertificateChecker, der_certificates


class ListenerTls:
    """The TLS context of one listener, built from the newest valid certificate."""

    def __init__(self, path: str, series: Callable[[], ClientSeries] = dict) -> None:
        """Start without a certificate. `path` is the field path of the listener's `tls`, for error messages.

        `series` returns which certificates of the operator are valid for the Store's clients.
        """
        self.context: ssl.SSLContext | None = None
        self.expires: datetime | None = None
        self.checker = CertificateChecker(None, series)
        self.authorities: frozenset[bytes] = frozenset()
        """The CA certificates, in DER, that are configured for this listener to verify client certificates."""
        self.fleets: frozenset[bytes] = frozenset()
        """The CA certificates, in DER, that sign the client certificates of devices.

        Devices are clients that have their own credentials but log in as one shared user. A change takes effect when
        the listener's certificate is next loaded.
        """
        self.requires_certificate = False
        """Whether every client must present a certificate.

        A change applies to TLS handshakes when the listener's certificate is next loaded. It also applies to the
        connections that are already open.
        """
        self._path = path
        self._directory: CertificateDirectory | None = None

    def use_secret(self, document: ConfigDocument, namespace: str, name: str, *, trust_clients: bool = True) -> None:
        """Load the listener's certificate and key from a Kubernetes Secret.

        With `trust_clients`, the Secret's CAs are also used to verify clients. Raises `FieldError`.
        """
        chain, key = (document.referenced(namespace, name, key, self._path).reveal() for key in (CHAIN, KEY))
        stated = document.secrets[f"{namespace}/{name}"].get(AUTHORITIES) if trust_clients else None
        self.checker.restrict_issuers(None)
        self._load(chain.encode(), key.encode(), stated.reveal().strip().encode() if stated else b"")
        self._directory = None

    def use_files(self, directory: Path | None) -> None:
        """Load the listener's certificate from the files in a directory, which `refresh` then watches.

        Raises `FieldError`.
        """
        if directory is None:
            raise FieldError(self._path, "the Store has no certificate: set this field, or start it with --tls")
        try:
            self._directory = self._directory or CertificateDirectory(directory)
            self.checker.restrict_issuers(directory)
        except (CertificateError, OSError, ValueError) as error:
            raise FieldError(self._path, str(error)) from error
        current = self._directory.current
        self._load(current.chain, current.key, current.authorities, self._directory.external)

    def refresh(self) -> None:
        """Reload the listener's certificate if the files in its directory have changed."""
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
                self.expires = min(expiry_of(pem) for pem in (chain, external) if pem)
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
    """Return, in DER, the trusted certificate at the end of the client's verified certificate chain."""
    return certificate_chain(transport.get_extra_info("ssl_object"), verified=True)[-1]


def subject_and_expiry(transport: asyncio.BaseTransport) -> tuple[str, float]:
    """Return the common name of the client's certificate, and its expiry in Unix time."""
    certificate = transport.get_extra_info("peercert")
    names = [value for part in certificate.get("subject", ()) for kind, value in part if kind == "commonName"]
    return names[0] if len(names) == 1 else "", ssl.cert_time_to_seconds(certificate["notAfter"])
