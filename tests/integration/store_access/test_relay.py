"""AMQP connections to a mirror. pika runs in threads, because the test's event loop serves the Lease."""

import asyncio

import pika
import pytest

from forebay.store.listeners import relay
from integration.store_access.clients import connect, connect_tls, connections, refusals, secure
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

BODY = bytes(range(256)) * 16_000


def publish(connection):
    channel = connection.channel()
    channel.confirm_delivery()
    channel.basic_publish("", "orders", BODY, pika.BasicProperties(delivery_mode=2))


def receive(connection):
    with connection:
        return connection.channel().basic_get("orders", auto_ack=True)[2]


async def test_primary_sees_the_certificate_and_address_of_a_relayed_client(pods, authority, tmp_path):
    for server in pods.pods.values():
        secure(server, authority)
        server.listen("amqps")
    pods.user("app", certificateName="app")
    await pods.start()
    await pods.wait_in_sync()
    [mirror] = pods.mirrors()
    connection = await asyncio.to_thread(connect_tls, mirror, authority, authority.write(tmp_path / "app", "app"))
    [status] = await connections(mirror)
    assert (status.user, status.peer) == ("app", "{}:{}".format(*connection._impl._transport._sock.getsockname()))
    await asyncio.to_thread(publish, connection)
    assert await asyncio.to_thread(receive, connection) == BODY

    async def all_closed():
        return not any([(await each.metrics())["forebay_store_connections", "amqps"] for each in pods.pods.values()])

    await eventually(all_closed)


async def test_failover_closes_relayed_connections_and_serves_new_ones(pods):
    await pods.start()
    await pods.wait_in_sync()
    [mirror], former = pods.mirrors(), pods.holder
    connection = await asyncio.to_thread(connect, mirror)
    await asyncio.to_thread(publish, connection)
    await pods.primary.kill()
    with pytest.raises(pika.exceptions.StreamLostError):
        await asyncio.to_thread(connection.sleep, 60)
    held, _ = await asyncio.gather(asyncio.to_thread(connect, mirror), pods.wait_for_failover(former))
    assert await asyncio.to_thread(receive, held) == BODY


async def test_unsigned_client_address_is_refused(pods):
    await pods.start()
    reader, writer = await asyncio.open_connection("127.0.0.1", pods.primary.listeners["relay"])
    await reader.readexactly(relay.NONCE_BYTES)
    writer.write(relay.CLAIM.pack(b"amqp", b"127.0.0.1", b"", 1) + bytes(relay.SIGNATURE_BYTES))
    assert await reader.read() == b""
    writer.close()
    await refusals(pods.primary, "RELAY_DENIED")
