"""Logins, permissions and revocation, as pika sees them."""

import pytest
from pika.exceptions import AMQPConnectionError, ChannelClosedByBroker

from integration.store_access.clients import assert_ended, connect, refusals

pytestmark = pytest.mark.slow


async def test_wrong_password_is_refused_counted_and_logged_without_the_password(server):
    await server.start()
    with pytest.raises(AMQPConnectionError, match="403"):
        connect(server, password="mistyped")
    assert await refusals(server, "LOGIN_FAILED") == 1
    assert "wrong password for 'guest'" in server.log_text()
    assert "mistyped" not in server.log_text()


async def test_permissions_restrict_queues_and_virtual_hosts(server):
    server.spec["virtualHosts"] = [{"name": "other"}]
    server.user("guest", "guest", permissions=[{"configure": "^mine$"}])
    await server.start()
    with connect(server) as connection:
        connection.channel().queue_declare("mine")
        with pytest.raises(ChannelClosedByBroker, match="403"):
            connection.channel().basic_get("orders")
    for host in ("other", "missing"):
        with pytest.raises(AMQPConnectionError, match="530"):
            connect(server, host=host)


REVOCATIONS = {
    "removed": lambda server: server.users.pop("app"),
    "secret gone": lambda server: server.secrets.pop("app"),
    "new password": lambda server: server.user("app", "new"),
    "no permissions": lambda server: server.user("app", "old", permissions=[]),
    "invalid": lambda server: server.user("app", "old", permissions=[{"read": "("}]),
}


@pytest.mark.parametrize("change", REVOCATIONS)
async def test_revocation_ends_only_that_user_even_if_the_store_is_invalid(server, change):
    server.user("app", "old")
    await server.start()
    with connect(server) as bystander, connect(server, "app", "old") as connection:
        REVOCATIONS[change](server)
        server.spec["mirrors"] = -1
        assert not (await server.apply())["Store/main"].applied
        assert_ended(connection, "changed or removed")
        bystander.channel()
    with pytest.raises(AMQPConnectionError):
        connect(server, "app", "old")


async def test_removed_virtual_host_ends_its_connections_even_if_the_store_is_invalid(server):
    server.spec["virtualHosts"] = [{"name": "shop"}]
    server.user("guest", "guest")
    await server.start()
    with connect(server, host="shop") as connection:
        server.spec |= {"virtualHosts": [], "mirrors": -1}
        await server.apply()
        assert_ended(connection, "'shop' was removed")
