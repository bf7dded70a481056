"""Limits of virtual hosts, repairs and the audit log, with real clients."""

import json
from contextlib import suppress

import pika
import pytest
from grpc.aio import AioRpcError

from forebay.client import NotFoundError, NotStoredError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from integration.store_access.clients import assert_ended, connect, connections, secure
from support.common.eventually import eventually
from support.peers.amqp_client import connect_amqp

pytestmark = pytest.mark.slow

EVERYTHING = dict.fromkeys(("configure", "write", "read"), ".*")


async def start(server, **limits):
    server.spec["virtualHosts"] = [{"name": "shop", "limits": limits}]
    server.user("shop", "shop", permissions=[{"virtualHost": "shop", **EVERYTHING}])
    await server.start()


def shop(server):
    return connect(server, "shop", "shop", "shop")


async def usage(server, resource):
    async with server.client() as store:
        entries = (await store.status()).usage
    return next((each.used, each.limit) for each in entries if (each.virtual_host, each.resource) == ("shop", resource))


async def test_limits_of_a_virtual_host_name_it_and_spare_the_others(server):
    await start(server, maxConnections=1, maxQueues=1)
    with shop(server) as connection:
        with pytest.raises(pika.exceptions.AMQPConnectionError, match="'shop' has reached its limit of 1 connection:"):
            shop(server)
        connection.channel().queue_declare("first", durable=True)
        with pytest.raises(pika.exceptions.ChannelClosedByBroker, match="maxQueues"):
            connection.channel().queue_declare("second")
        connection.channel().queue_declare("first", durable=True)
        connection.channel().basic_consume("amq.rabbitmq.reply-to", print, auto_ack=True)
        with connect(server) as other:
            other.channel().queue_declare("second")
        assert await usage(server, "connections") == (1, 1)
    await server.kill()
    await server.start()
    assert await usage(server, "queues") == (1, 1)
    with shop(server) as connection:
        connection.channel().queue_delete("first")
        connection.channel().queue_declare("second")


async def test_leaked_streams_leave_the_reserve_of_another_virtual_host(server, authority, tmp_path):
    async def open_streams(channel, count):
        for _ in range(count):
            streams.append(StoreServiceStub(channel).Publish())
            await streams[-1].read()

    streams = []
    secure(server, authority)
    server.spec |= {"virtualHosts": [{"name": "shop"}], "memory": {"limit": "256MiB"}}
    server.user("shop", certificateName="shop", permissions=[{"virtualHost": "shop"}])
    server.user("app", certificateName="app")
    await server.start()
    async with (
        server.open_channel(authority.write(tmp_path / "shop", "shop")) as leaking,
        server.open_channel(authority.write(tmp_path / "app", "app")) as other,
    ):
        with pytest.raises(AioRpcError, match=r"virtual host 'shop' has \d+ gRPC streams"):
            await open_streams(leaking, 5000)
        await open_streams(other, 3)


async def test_delayed_message_counts_until_it_has_left_also_after_a_restart(server):
    async def uses(low, high):
        return low <= (await usage(server, "stored bytes"))[0] <= high

    async def is_parked():
        return (await store.queue("amq.delayed")).status.dead_letter_problem

    await start(server)
    async with server.client() as store:
        await store.declare_queue("shop::one", arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
        await store.publish("one", b"", exchange="shop::")
        await store.publish("one", bytes(50_000), exchange="shop::", delay=0.01)
        await store.publish("orders", bytes(50_000), delay=3600)
        await eventually(is_parked)
    await server.stop()
    await server.start()
    assert await uses(50_000, 51_000)
    async with server.client() as store:
        for _ in range(2):
            await eventually(lambda: store.get("shop::one"))
    await eventually(lambda: uses(0, 0))


async def test_blocked_client_that_gives_up_frees_its_connection(server):
    async def is_blocked():
        client.publish(0, "", "big", bytes(200_000))
        return any(each.blocked for each in await connections(server))

    async def is_gone():
        return not await connections(server)

    await start(server, maxStoredBytes="1MiB")
    async with connect_amqp(server.amqp_port, "shop", "shop") as client:
        await client.call(pika.spec.Queue.Declare(queue="big"))
        await eventually(is_blocked)
    await eventually(is_gone)


async def test_migration_into_a_full_virtual_host_is_refused_until_it_has_room(server):
    async def is_full():
        used, limit = await usage(server, "stored bytes")
        return used >= limit

    async def send(number):
        content = pb.Message(exchange="shop::", address="jobs", body=bytes(1_500_000)).SerializeToString()
        [confirm] = await store.migrate_batch("shop::jobs", [content], pb.Origin(publisher="move", numbers=[number]))
        return confirm

    async def is_stored(number):
        return (await send(number)).outcome == pb.OUTCOME_CONFIRMED

    await start(server, maxStoredBytes="1MiB")
    async with server.client() as store:
        await store.declare_queue("shop::jobs")
        assert await is_stored(1)
        await eventually(is_full)
        refusal = await send(2)
        assert "maxStoredBytes" in refusal.reason
        assert (refusal.code, refusal.too_large) == (0, False)  # Otherwise the migration gives the message up.
        assert await store.purge("shop::jobs") == 1
        await eventually(lambda: is_stored(2))


async def test_dead_letters_without_a_target_do_not_fill_a_virtual_host(server):
    async def publish():
        with suppress(NotStoredError):
            await store.publish("jobs", bytes(50_000), exchange="shop::")
            return True

    await start(server, maxStoredBytes="1MiB")
    async with server.client() as store:
        arguments = {"x-queue-type": "classic", "x-message-ttl": 0, "x-dead-letter-exchange": "missing"}
        await store.declare_queue("shop::jobs", arguments=arguments)
        for _ in range(60):
            await eventually(publish)
        assert 0 < (await store.queue("shop::amq.set-aside")).status.ready < 30


async def test_disk_pressure_erases_a_deleted_queue_but_not_one_that_left_the_configuration(server):
    async def purged():
        return (await server.metrics()).get(("forebay_detached_purged_messages_total", "disk-pressure"))

    await server.start()
    async with server.client() as store:
        await store.declare_queue("mistake")
        await store.publish("mistake", b"x", exchange="")
        await store.publish("orders", b"kept")
        await store.delete_queue("mistake")
        server.forget("orders")
        server.spec["storage"] = {"size": "2TiB", "freeLimit": "1TiB"}
        await server.applied()
        assert await eventually(purged) == 1
        server.queue("orders")
        await server.applied()
        assert [each.message.body for each in await store.get("orders", 5)] == [b"kept"]


async def test_destructive_actions_are_logged_with_their_user(server):
    await start(server)
    connection = shop(server)
    channel = connection.channel()
    channel.queue_declare("jobs")
    channel.exchange_declare("events")
    channel.queue_bind("jobs", "events")
    channel.queue_unbind("jobs", "events")
    channel.queue_purge("jobs")
    channel.queue_delete("jobs")
    channel.exchange_delete("events")
    async with server.client() as store:
        with pytest.raises(NotFoundError):
            await store.close_connections(user="guest")
        assert await store.close_connections(user="shop", reason="it leaks") == 1
    assert_ended(connection, "it leaks")
    await eventually(lambda: "connection closed" in server.log_text())
    entries = [json.loads(line) for line in server.log_text().splitlines() if '"audit"' in line]
    own = dict.fromkeys(("binding deleted", "queue purged", "queue deleted", "exchange deleted"), "shop")
    assert {each["event"]: each["user"] for each in entries} == own | {"connection closed": "anonymous"}
    assert all("127.0.0.1" in each["peer"] for each in entries)
