"""TLS and authentication arguments for redis-py, shared by the asynchronous and the blocking client."""

import ssl
import tempfile
import weakref
from functools import lru_cache
from typing import Any

from forebay.spill.address import Address
from forebay.spill.settings import TlsFiles


def tls_arguments(address: Address, files: TlsFiles) -> dict[str, Any]:
    """Return the certificate arguments of a TLS connection. Options of the URL take precedence over `files`."""
    options = address.options
    certificate, key = files.cert_file, files.key_file
    if options.ssl_cert_data:
        certificate, key = _as_file(f"{options.ssl_cert_data}\n{options.ssl_key_data}"), None
    elif options.ssl_certfile:
        certificate, key = options.ssl_certfile, options.ssl_keyfile or None
    authorities = _as_file(options.ssl_ca_data) if options.ssl_ca_data else options.ssl_ca_certs or files.ca_file
    return {"ssl_ca_certs": authorities, "ssl_certfile": certificate, "ssl_keyfile": key}


def sentinel_arguments(address: Address, files: TlsFiles, timeout: float) -> list[dict[str, Any]]:
    """Return the arguments of the Sentinel clients to try, in order.

    Without credentials of their own, Sentinels either share the master's or require none.
    """
    options = address.options
    common: dict[str, Any] = {"socket_timeout": timeout, "socket_connect_timeout": timeout, "protocol": 2}
    if address.tls and options.sentinel_tls != "false":
        common |= {"ssl": True, **tls_arguments(address, files)}
    logins: list[dict[str, str | None]] = [{}]
    if options.sentinel_password:
        logins = [{"username": options.sentinel_username or None, "password": options.sentinel_password}]
    elif address.password:
        logins.insert(0, {"username": address.username, "password": address.password})
    return [{"host": host, "port": port, **common, **login} for login in logins for host, port in address.endpoints]


def check_authorities(pem: str) -> None:
    """Raise `ssl.SSLError` unless the text holds certificates."""
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(_as_file(pem))


def check_key_pair(certificate: str, key: str) -> None:
    """Raise `ssl.SSLError` unless the key is unencrypted and matches the certificate."""
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_cert_chain(_as_file(f"{certificate}\n{key}"), password="")


def _as_file(pem: str) -> str:
    """Return a path to the text, because `ssl` loads keys only from files."""
    return _cached_file(pem).path


class _UnnamedFile:
    """A file without a directory entry, so that no key is left behind even after SIGKILL."""

    def __init__(self, pem: str) -> None:
        file = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115 closed by the finalizer
        weakref.finalize(self, file.close)
        file.write(pem.replace("\ufeff", "").encode())
        self.path = f"/proc/self/fd/{file.fileno()}"


_cached_file = lru_cache(64)(_UnnamedFile)
