"""Loads and reloads TLS certificates from a directory laid out like a mounted cert-manager Secret."""

import ssl
from base64 import b64decode
from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path
from threading import Lock
from typing import NamedTuple

from forebay.common.errors import CertificateError
from forebay.common.library_log import LibraryLogger

CHAIN, KEY, AUTHORITIES = "tls.crt", "tls.key", "ca.crt"
EXTERNAL = "external.pem"
"""Name of an optional file with a second certificate chain and its key.

A server presents that chain to clients that ask for one of its names.
"""
CLIENT_AUTHORITIES = "client-ca.crt"
"""Name of an optional file with those CAs of `ca.crt` that may issue the certificates of a server's clients."""
CLIENT_IDENTITY = "client.pem"
"""Name of an optional file with the certificate and key with which a server calls others, instead of `tls.crt`."""
KEY_MISMATCH = {"KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED"}
"""The OpenSSL error reasons which mean that a private key does not match its certificate."""
DER_SEQUENCE, DER_UTC_TIME = 0x30, 0x17
DER_EXTENSIONS, DER_DNS_NAME = 0xA3, 0x82
SUBJECT_ALT_NAME = bytes.fromhex("551d11")

log = LibraryLogger(__name__)


class Certificates(NamedTuple):
    """The PEM data that either side of a mutual TLS connection needs."""

    chain: bytes
    """Our certificate, followed by any intermediates."""
    key: bytes
    authorities: bytes
    """Trusted CA certificates."""
    expires: datetime
    """Expiry time of our certificate, in UTC."""

    def __repr__(self) -> str:
        return f"Certificates(expires={self.expires:%Y-%m-%dT%H:%M:%SZ})"


def load(directory: Path) -> Certificates:
    """Read and validate the three files in a directory.

    Raises `CertificateError` if one is missing or not valid PEM, or if the key does not match the certificate.
    """
    files = chain, key, authorities = _read(directory)
    try:
        _validate(directory, authorities)
        expires = expiry_of(chain)
    except (ValueError, IndexError, OSError) as error:
        if getattr(error, "reason", "") in KEY_MISMATCH:
            problem = f"{KEY} does not match {CHAIN}; both must come from the same Secret"
        else:
            problem = f"invalid PEM file, or the key is encrypted: {error}"
        raise CertificateError(f"{directory}: {problem}") from error
    # OpenSSL reads the files itself, so it may have validated newer ones.
    return Certificates(chain, key, authorities, expires) if _read(directory) == files else load(directory)


def _load_pair(path: Path) -> bytes:
    """Read and validate an optional file that has a certificate chain and its key."""
    try:
        pem = path.read_bytes()
        expiry_of(pem)
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(path, password="")
    except FileNotFoundError:
        return b""
    except (ValueError, IndexError, OSError) as error:
        raise CertificateError(f"{path}: expected a PEM certificate and its unencrypted key: {error}") from error
    return pem


def _read(directory: Path) -> list[bytes]:
    try:
        return [(directory / name).read_bytes() for name in (CHAIN, KEY, AUTHORITIES)]
    except OSError as error:
        raise CertificateError(
            f"{error.filename}: {error.strerror}; the directory must contain {CHAIN}, {KEY} and {AUTHORITIES}"
        ) from error


def _validate(directory: Path, authorities: bytes) -> None:
    """Check that the certificate chain, its key and the CA certificates can be loaded.

    This uses Python's `ssl` module, so that clients need no other cryptography package.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_ciphers("DEFAULT:@SECLEVEL=0")  # This context never connects; gRPC applies its own policy.
    context.load_cert_chain(directory / CHAIN, directory / KEY, password="")
    context.load_verify_locations(cadata=authorities.decode("ascii", "ignore"))


def expiry_of(chain: bytes) -> datetime:
    """Return `notAfter` of the first certificate (RFC 5280, section 4.1)."""
    fields = _certificate_fields(chain)
    validity = [content for tag, content in fields if tag == DER_SEQUENCE][2]  # after the algorithm and the issuer
    tag, time = _der_values(validity)[1]
    century = "" if tag != DER_UTC_TIME else "19" if time >= b"50" else "20"
    return datetime.strptime(century + time.decode(), "%Y%m%d%H%M%S%z")


def dns_names(chain: bytes) -> list[str]:
    """Return the DNS names of the first certificate (RFC 5280, section 4.2.1.6)."""
    extensions = dict(_certificate_fields(chain)).get(DER_EXTENSIONS)
    for _, extension in _der_members(extensions) if extensions else ():
        identifier, *_, value = (content for _, content in _der_values(extension))
        if identifier == SUBJECT_ALT_NAME:
            return [name.decode("ascii", "replace") for tag, name in _der_members(value) if tag == DER_DNS_NAME]
    return []


def covers(names: Iterable[str], host: str) -> bool:
    """Return whether a certificate's names match a host. A wildcard matches only the first label (RFC 6125)."""
    host = host.lower()
    wildcard = f"*.{host.partition('.')[2]}"
    return any(name.lower() in (host, wildcard) for name in names)


def _certificate_fields(chain: bytes) -> list[tuple[int, bytes]]:
    encoded = chain.partition(b"-----BEGIN CERTIFICATE-----")[2].partition(b"-----END")[0]
    _, signed = _der_members(b64decode(encoded))[0]
    return _der_values(signed)


def _der_members(sequence: bytes) -> list[tuple[int, bytes]]:
    _, content = _der_values(sequence)[0]
    return _der_values(content)


def _der_values(data: bytes) -> list[tuple[int, bytes]]:
    """Split DER data into the tags and contents of its values."""
    values = []
    while data:
        start, length = 2, data[1]
        if length > 0x7F:
            start += length & 0x7F
            length = int.from_bytes(data[2:start])
        values.append((data[0], data[start : start + length]))
        data = data[start + length :]
    return values


class CertificateDirectory:
    """Reloads certificates when their files change, and keeps the last valid ones. Thread-safe.

    Mount the whole directory: Kubernetes never updates a file that is mounted with subPath.
    """

    def __init__(self, directory: Path) -> None:
        """Load the certificates from `directory`. Raises `CertificateError` if they are invalid."""
        self.path = directory
        self._lock = Lock()
        self._stamp = self._fingerprint()
        self.current = self._load()
        self.external = _load_pair(directory / EXTERNAL)
        """The contents of the optional file `external.pem`: a second server certificate chain and its key.

        When the file changes, `current` is also replaced with a new object, so that code which watches `current`
        notices.
        """
        self._identity = _load_pair(directory / CLIENT_IDENTITY)
        self.problem = ""
        """The reason why the latest certificate files could not be loaded; empty if they were loaded."""

    @property
    def expires(self) -> datetime:
        """The earliest expiry time of the server's certificates: its main one, and the one in `external.pem` if any."""
        return min(self.current.expires, expiry_of(self.external)) if self.external else self.current.expires

    def refresh(self) -> bool:
        """Reload the files if they have changed, and return whether their content changed."""
        with self._lock:
            stamp = self._fingerprint()
            if stamp == self._stamp:
                return False
            return self._reload(stamp)

    def _load(self) -> Certificates:
        return load(self.path)

    def _fingerprint(self) -> tuple[object, ...]:
        """Return a value that changes whenever one of the files does."""
        return tuple(self._stat(name) for name in (CHAIN, KEY, AUTHORITIES, EXTERNAL, CLIENT_IDENTITY))

    def _stat(self, name: str) -> tuple[int, int, int] | None:
        try:
            found = (self.path / name).stat()
        except OSError:
            return None
        return found.st_ino, found.st_mtime_ns, found.st_size

    def _reload(self, stamp: tuple[object, ...]) -> bool:
        try:
            fresh = self._load()
            external = _load_pair(self.path / EXTERNAL)
            identity = _load_pair(self.path / CLIENT_IDENTITY)
        except CertificateError as error:
            # Keep the old stamp, so that files caught in the middle of an update are read again.
            if str(error) != self.problem:
                log.error("new certificates are invalid; keeping the previous ones", problem=str(error))
            self.problem = str(error)
            return False
        changed = (fresh, external, identity) != (self.current, self.external, self._identity)
        self.external, self._identity = external, identity
        self.current, self._stamp, self.problem = fresh, stamp, ""
        if changed:
            log.info("certificates reloaded", directory=str(self.path), expires=fresh.expires.isoformat())
        return changed


class ServerAsClient(CertificateDirectory):
    """A server's certificate directory, as the server uses it to call other servers."""

    def _load(self) -> Certificates:
        served = load(self.path)
        pem = _load_pair(self.path / CLIENT_IDENTITY)
        return Certificates(pem, pem, served.authorities, expiry_of(pem)) if pem else served


class AuthorityDirectory(CertificateDirectory):
    """A certificate directory that needs to contain only the trusted CAs (`ca.crt`).

    This is enough for a client that logs in with a password, because it needs no certificate of its own.
    """

    def _load(self) -> Certificates:
        if (self.path / CHAIN).exists():
            return load(self.path)
        try:
            authorities = (self.path / AUTHORITIES).read_bytes()
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=authorities.decode("ascii", "ignore"))
        except (OSError, ValueError) as error:
            raise CertificateError(f"{self.path}: expected PEM certificates in {AUTHORITIES}: {error}") from error
        return Certificates(b"", b"", authorities, datetime.max.replace(tzinfo=UTC))
