"""Limits of a virtual host, the deletion of retained messages, and a password rotation, as MQTT clients see them."""

import asyncio

import pytest

from support.common.eventually import eventually
from support.store.tenant import SHOP, add_shop

pytestmark = pytest.mark.slow

QUOTA_EXCEEDED = 0x97


async def test_session_limit_refuses_new_sessions_of_that_virtual_host_only(server, paho):
    await add_shop(server, maxSessions=1)
    paho("a", login=SHOP, persistent=True).close()
    assert paho("b", login=SHOP).code == QUOTA_EXCEEDED
    assert paho("a", login=SHOP, persistent=True).present
    assert paho("b").code == 0


async def test_deleting_retained_messages_durably_frees_the_limit_and_reaches_no_queue(server, paho):
    await add_shop(server, maxRetainedMessages=1)
    shop = paho(login=SHOP)
    assert [shop.publish(f"plant/{name}", retain=True) == QUOTA_EXCEEDED for name in "aab"] == [False, False, True]
    paho().publish("plant/a", retain=True)
    async with server.client() as store:
        assert await store.delete_retained("plant/#", virtual_host="shop") == 1
        assert shop.publish("plant/b", retain=True) != QUOTA_EXCEEDED
        assert await store.delete_retained("plant/+") == 1
    await server.kill()
    await server.start()
    async with server.client() as store:
        assert [(each.virtual_host, each.topic) async for each in store.retained()] == [("shop", "plant/b")]
        assert (await store.queue("readings")).status.ready == 1


async def test_backlog_of_a_session_blocks_only_the_publishers_of_its_virtual_host(server, paho):
    async def is_full():
        return any(each.reason == "VirtualHostFull" for each in (await server.status()).degradations)

    async def is_blocked():
        return [each async for each in store.connections() if "maxStoredBytes" in each.blocked]

    await add_shop(server, maxStoredBytes="1MiB")
    absent = paho("absent", login=SHOP, persistent=True)
    absent.subscribe("news")
    absent.close()
    shop = paho(login=SHOP)
    shop.publish("news", bytes(1_100_000))
    await eventually(is_full)
    waiting = asyncio.create_task(asyncio.to_thread(shop.publish, "news"))
    async with server.client() as store:
        await eventually(is_blocked)
    assert paho().publish("plant/a") == 0
    assert list(map(len, paho("absent", login=SHOP, persistent=True).payloads(2))) == [1_100_000, 1]
    assert await waiting == 0


async def test_session_keeps_its_messages_through_a_password_rotation(server, paho):
    await add_shop(server)
    collector = paho("collector", login=SHOP, persistent=True)
    server.secrets["shop"] = {"password": "new", "old": "shop"}
    server.users["shop"]["secondPasswordFrom"] = {"secretRef": {"name": "shop", "key": "old"}}
    await server.applied()
    assert collector.subscribe("meters") == 1
    collector.close()
    meter = paho(login=("shop", "new"))
    meter.publish("meters", b"during")
    del server.users["shop"]["secondPasswordFrom"]
    await server.applied()
    meter.publish("meters", b"after")
    assert paho("collector", login=("shop", "new"), persistent=True).payloads(2) == [b"during", b"after"]
