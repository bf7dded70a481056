"""Runs the sidecar container that terminates TLS for a managed Spill, a Valkey server that the operator runs."""

import asyncio
import signal
from pathlib import Path

from forebay.common.security.certificates import CertificateDirectory
from forebay.runtime.network.tls_proxy import TlsProxy


async def serve_tls(directory: Path, port: int, server_port: int) -> None:
    """Run the proxy that terminates TLS for the Valkey server in the same pod, until SIGTERM.

    Valkey receives that signal at the same time.
    """
    stopped = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopped.set)
    proxy = TlsProxy(CertificateDirectory(directory), server_port)
    listener = await proxy.listen(None, port)
    await stopped.wait()
    listener.close()
