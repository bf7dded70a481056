"""Listeners that change while the Store runs, their certificates, and their limits."""

import asyncio
import socket
import ssl
from contextlib import ExitStack, suppress

import pytest
from pika.exceptions import AMQPConnectionError, AuthenticationError

from integration.store_access.clients import (
    SERVER_NAMES,
    assert_ended,
    connect,
    connect_tls,
    connections,
    refusals,
    secure,
)
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow


def use_secret(server, authority, clients=None):
    chain, key = authority.issue("store", *SERVER_NAMES)
    files = {"tls.crt": chain, "tls.key": key, "ca.crt": (clients or authority).pem}
    server.secrets["tls"] = {name: value.decode() for name, value in files.items()}
    server.spec["listeners"] = {"amqps": {"tls": {"secretRef": {"name": "tls"}}}}
    server.listen("amqps")


async def test_connections_survive_a_new_port_but_not_the_removal_of_the_listener(server):
    await server.start()
    with connect(server) as connection:
        server.listeners["amqp"] = free_port()
        await server.applied()
        connection.channel()
        with connect(server):
            assert (await server.metrics())["forebay_store_connections", "amqp"] == 2
        del server.listeners["amqp"]
        await server.applied()
        assert_ended(connection, "listener was removed")


async def test_port_in_use_is_reported_and_opened_by_a_later_change(server):
    with socket.create_server(("127.0.0.1", server.amqp_port)):
        await server.start()
        assert "ListenerFailed" in [each.reason for each in await server.degradations()]
        assert (await server.apply())["Store/main"].violations[0].field == "spec.listeners.amqp"
    await server.applied()
    connect(server).close()


async def test_shutdown_sends_clients_the_reason(server):
    await server.start()
    with connect(server) as connection, socket.create_connection(("127.0.0.1", server.amqp_port)):
        server.terminate()
        assert_ended(connection, "shutting down")
        assert await server.ended() == 0


async def test_tls_listener_without_a_certificate_stays_closed(server):
    port = server.listen("amqps")
    await server.start()
    assert (await server.apply())["Store/main"].violations[0].field == "spec.listeners.amqps.tls"
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection("127.0.0.1", port)


async def test_certificate_that_names_no_user_is_not_offered_external(server, authority, tmp_path):
    use_secret(server, authority)
    server.user("app", certificateName="app.example")
    await server.start()
    with pytest.raises(AuthenticationError, match="EXTERNAL"):
        connect_tls(server, authority, authority.write(tmp_path / "unknown", "unknown.example"))


async def test_certificate_logs_in_until_its_authority_is_removed(server, authority, tmp_path):
    use_secret(server, authority)
    server.user("app", certificateName="app.example")
    await server.start()
    certificate = authority.write(tmp_path / "app", "app.example")
    with connect_tls(server, authority, certificate) as connection, connect_tls(server, authority) as bystander:
        assert [(each.user, each.tls) for each in await connections(server)] == [("app", True), ("guest", True)]
        use_secret(server, authority, CertificateAuthority("new"))
        await server.applied()
        assert_ended(connection, "no longer trusted")
        bystander.channel()
    with pytest.raises((AMQPConnectionError, OSError)):
        connect_tls(server, authority, certificate)
    await refusals(server, "HANDSHAKE_FAILED")


async def test_expired_certificate_ends_its_connection(server, authority, tmp_path):
    use_secret(server, authority)
    server.user("app", certificateName="app")
    await server.start()
    with connect_tls(server, authority, authority.write(tmp_path / "app", "app", days=8 / 86400)) as connection:
        assert_ended(connection, "expired")


async def test_invalid_secret_keeps_the_previous_certificate(server, authority):
    use_secret(server, authority)
    await server.start()
    server.secrets["tls"]["tls.key"] = "truncated"
    assert not (await server.apply())["Store/main"].applied
    connect_tls(server, authority).close()


async def test_renewed_certificate_of_the_store_is_used_without_a_restart(server, authority):
    secure(server, authority)
    server.listen("amqps")
    await server.start()
    renewed = CertificateAuthority("new")

    def connects():
        with suppress(ssl.SSLError), connect_tls(server, renewed):
            return True

    with connect_tls(server, authority) as connection:
        secure(server, renewed)
        await eventually(connects)
        connection.channel()


async def test_silent_connections_give_way_to_clients_and_time_out(server, authority):
    use_secret(server, authority)
    server.spec["memory"] = {"limit": "128MiB"}
    server._command = True  # The modules that a fork inherits would nearly reach that limit.
    await server.start()
    with ExitStack() as stack:
        ports = [server.amqp_port, server.listen("amqps")] * 75
        silent = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for port in ports]
        connect(server).close()
        await refusals(server, "TOO_MANY_HANDSHAKES")
        await refusals(server, "HANDSHAKE_TIMEOUT")
        assert not any(each.recv(1) for each in silent)
    assert await server.metric("forebay_store_handshakes") == 0
