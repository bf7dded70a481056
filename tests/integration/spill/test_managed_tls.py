"""The proxy that terminates the TLS of a managed Spill, in front of a real Valkey."""

import os

import pytest
from redis.asyncio import Redis
from redis.exceptions import ConnectionError

from forebay.spill import SpillSettings
from forebay.spill.redis.address import parse_url
from forebay.spill.redis.connection import new_connection
from support.common.eventually import eventually
from support.common.ports import free_port
from support.spill.managed_tls import managed_tls

pytestmark = pytest.mark.slow


async def connected(url):
    address = parse_url(url)
    connection = new_connection(address, address.endpoints[0], SpillSettings(url=url, connect_timeout=30))
    await connection.connect()
    return connection


async def test_large_value_passes_and_the_client_takes_its_server_connection_along(valkey, tmp_path):
    value = os.urandom(8 << 20)
    async with managed_tls(valkey.port, tmp_path / "tls") as url, Redis(port=valkey.port) as direct:
        connection = await connected(url)
        await connection.send_command("ECHO", value)
        assert await connection.read_response() == value
        await connection.send_command("ECHO", value)
        await connection.disconnect(nowait=True)

        async def is_closed():
            return "echo" not in [each["cmd"] for each in await direct.client_list()]

        await eventually(is_closed, within=60)


async def test_client_sees_that_the_server_has_closed(valkey, tmp_path):
    async with managed_tls(valkey.port, tmp_path / "tls") as url:
        connection = await connected(url)
        await connection.send_command("QUIT")
        assert await connection.read_response() == b"OK"
        with pytest.raises(ConnectionError):
            await connection.read_response()


async def test_client_sees_that_the_server_is_down(tmp_path):
    async with managed_tls(free_port(), tmp_path / "tls") as url:
        with pytest.raises(ConnectionError):
            await connected(url)
