"""The broker under test, on the standard ports of a private network namespace."""

import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from cryptography import x509

from support.common.certificate_authority import CertificateAuthority
from support.peers import rabbitmq
from support.store.server import StoreServer

PORT, TLS_PORT = 5672, 5671
URL = f"amqp://guest:guest@127.0.0.1:{PORT}"
AUTHORITY = CertificateAuthority()


@asynccontextmanager
async def run_store(directory: Path) -> AsyncIterator[None]:
    """Run a Store, and assert that it logs no error and stops cleanly."""
    certificate, key = AUTHORITY.issue("localhost", x509.DNSName("localhost"))
    server = StoreServer(directory, listeners={"amqps": {"port": TLS_PORT, "tls": {"secretRef": {"name": "tls"}}}})
    server.listeners["amqp"] = PORT
    server.spec["messages"] = {"maxSize": "64MiB"}  # aio-pika sends 22 MB, which RabbitMQ 3.10 accepts by default.
    server.enable_amqp()
    server.secrets["tls"] = {"tls.crt": certificate.decode(), "tls.key": key.decode(), "ca.crt": AUTHORITY.pem.decode()}
    await server.start()
    try:
        yield
        assert server.is_running, f"the Store exited:\n{server.running.tail()}"
    finally:
        await server.close()
    errors = [line for line in server.log_text().splitlines() if '"level": "error"' in line]
    assert not errors, f"the Store logged {len(errors)} errors, first: {errors[0]}"


@asynccontextmanager
async def run_rabbitmq(directory: Path) -> AsyncIterator[None]:
    if reason := rabbitmq.DEBIAN.lacking():
        sys.exit(reason)
    tls = AUTHORITY.write(directory / "tls", "localhost", x509.DNSName("localhost"))
    settings = [
        f"listeners.tcp.2 = 127.0.0.1:{PORT}",
        f"listeners.ssl.1 = 127.0.0.1:{TLS_PORT}",
        f"ssl_options.cacertfile = {tls}/ca.crt",
        f"ssl_options.certfile = {tls}/tls.crt",
        f"ssl_options.keyfile = {tls}/tls.key",
        "ssl_options.verify = verify_peer",
        "ssl_options.fail_if_no_peer_cert = false",
    ]
    with rabbitmq.run_rabbitmq(rabbitmq.DEBIAN, parent=directory, settings=settings):
        yield


BROKERS = {"store": run_store, "rabbitmq": run_rabbitmq}
