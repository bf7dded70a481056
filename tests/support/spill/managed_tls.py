"""The TLS container of a managed Spill in front of a local Valkey, with the operator's certificate and URL."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path

from forebay.common.security.certificates import CertificateDirectory
from forebay.runtime.network.tls_proxy import TlsProxy
from forebay_operator.certificates import Authority
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.resources import valkey_secret
from forebay_operator.valkey_secret import Transport
from support.common.certificate_authority import mount
from support.kube.operator_objects import managed_spill


@asynccontextmanager
async def managed_tls(server_port: int, directory: Path) -> AsyncIterator[str]:
    """Yield the URL, for a server without a password."""
    now = datetime.now(UTC)
    certificates = Authority.make("news", now).issue(["localhost"], now, server_only=True)
    files = secret_bytes(valkey_secret(managed_spill(), "", Transport.TLS, certificates))
    proxy = TlsProxy(CertificateDirectory(mount(directory, files)), server_port)
    listener = await proxy.listen("127.0.0.1", 0)
    _, port = listener.sockets[0].getsockname()
    try:
        yield files["url"].decode().replace("main-valkey.news.svc:6380", f"localhost:{port}")
    finally:
        listener.close()
