"""Decides which server certificates Python's TLS clients accept: those that OpenSSL accepts by default.

Python also enforces RFC 5280 strictly. That rejects a CA from a plain `openssl req -x509`, which states no key usage,
and the certificates of older Kubernetes clusters and of some managed Redis servers, which lack key identifiers. The
chain, the validity period and the host name are still verified. See https://github.com/python/cpython/issues/107361.

The rule also applies to the machine's CAs, since `SSL_CERT_FILE` can name a private one. gRPC, py-amqp and botocore
create contexts that are not strict.
"""

import ssl
from pathlib import Path

EXCLUDED_CHECKS = ssl.VERIFY_X509_STRICT
"""The flags to clear in a context from `ssl.create_default_context`."""


def client_context(*, cafile: Path | None = None, cadata: str | None = None) -> ssl.SSLContext:
    """Return a context that verifies servers with the given CAs, or else with the machine's. Raises `OSError`."""
    return accept_private_cas(ssl.create_default_context(cafile=cafile, cadata=cadata))


def accept_private_cas(context: ssl.SSLContext) -> ssl.SSLContext:
    """Clear `EXCLUDED_CHECKS` in a context that a library has created, and return the context."""
    context.verify_flags &= ~EXCLUDED_CHECKS
    return context
