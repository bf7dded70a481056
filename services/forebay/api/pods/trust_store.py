"""A script that merges the system's CA certificates with private ones, as a PEM file and a Java trust store.

Its arguments are the output directory, followed by the files with the private CAs.
"""

# Pods get this file as text, so that it works with any release's image. It must import nothing of Forebay.
import re
import ssl
import sys
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

lazy from cryptography.hazmat.primitives.serialization import NoEncryption, pkcs12
lazy from cryptography.x509 import load_pem_x509_certificate

PEM_FILE = "bundle.pem"
JAVA_FILE = "bundle.p12"


def read_certificates(file: Path) -> list[bytes]:
    """Return the PEM certificates in a file, without indentation, blank lines or other text."""
    found = re.findall(rb"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----", file.read_bytes())
    return [re.sub(rb"\s*\n\s*", b"\n", pem) + b"\n" for pem in found]


def system_certificates() -> list[bytes]:
    """Return the CAs in OpenSSL's default file or, on systems without one, in its default directory."""
    paths = ssl.get_default_verify_paths()
    if paths.cafile:
        return read_certificates(Path(paths.cafile))
    files = sorted(Path(paths.capath).glob("*.[0-9]")) if paths.capath else []
    return [pem for file in files if file.is_file() for pem in read_certificates(file)]


def trusted_certificates(files: Iterable[Path]) -> list[bytes]:
    """Return the system's CAs and those in the files. Raises `ValueError`."""
    certificates = system_certificates()
    for file in files:
        try:
            own = read_certificates(file)
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=b"".join(own).decode())
        except OSError, ValueError:
            problem = "does not hold valid PEM certificates" if file.exists() else "does not exist"
            raise ValueError(f"{file.parent.name}/{file.name} {problem}; put the CA's certificate there") from None
        certificates += own
    return list(dict.fromkeys(certificates))


def java_trust_store(certificates: Iterable[bytes]) -> bytes:
    """Return a PKCS #12 trust store without a password."""
    entries = []
    for number, pem in enumerate(certificates):
        with suppress(ValueError):  # some old public roots break rules that this library enforces
            entries.append(pkcs12.PKCS12Certificate(load_pem_x509_certificate(pem), b"ca-%d" % number))
    return pkcs12.serialize_java_truststore(entries, NoEncryption())


def main(directory: Path, *files: Path) -> None:
    """Write the trusted CAs to a directory, as a PEM file and as a Java trust store.

    Exit with an error if one of `files` is invalid.
    """
    try:
        certificates = trusted_certificates(files)
    except ValueError as error:
        sys.exit(f"Error: {error}")
    (directory / PEM_FILE).write_bytes(b"".join(certificates))
    (directory / JAVA_FILE).write_bytes(java_trust_store(certificates))


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
