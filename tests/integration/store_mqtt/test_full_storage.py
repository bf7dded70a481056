"""Abandoned sessions and refused messages in a Store whose volume, quota or backlog space is used up."""

import asyncio
import os
from contextlib import AsyncExitStack, closing

import pytest

from integration.store_mqtt.calls import call, configure
from integration.store_mqtt.clients import Paho, Raw
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.peers.process import run
from support.store.pods import StorePods
from support.store.server import StoreServer
from support.store.tenant import SHOP, add_shop

pytestmark = pytest.mark.slow


def pictures(count, size):
    return [b"%*d" % (size, number) for number in range(count)]


def assert_live_traffic_continues(port, sent, login=None):
    """Publish beside an abandoned session, which then has only the newest messages."""

    def connect(name, persistent=True):
        return closing(Paho(port, name, login=login, persistent=persistent))

    for name, topic in ("viewer", "camera"), ("oven", "commands"):
        with connect(name) as client:
            client.subscribe(topic)
    with connect("camera", False) as camera, connect("live", False) as live:
        live.subscribe("camera")
        camera.publish("commands", b"on")
        for picture in sent:
            assert (camera.publish("camera", picture), live.receive().payload) == (0, picture)
    with connect("oven") as oven, connect("viewer") as viewer:
        assert oven.payloads(1) == [b"on"]
        first = int(viewer.receive().payload)
        assert 0 < first < len(sent) - 1
        assert viewer.payloads(len(sent) - first - 1) == sent[first + 1 :]


async def test_abandoned_session_gives_way_at_the_limit_of_its_virtual_host(server, port):
    await configure(server, backlogOverflow="TrimOffline")
    await add_shop(server, maxStoredBytes="1MiB")
    await asyncio.to_thread(assert_live_traffic_continues, port, pictures(200, 50_000), SHOP)


async def test_abandoned_session_gives_way_on_a_small_volume(tmp_path):
    if os.geteuid():
        missing("needs root, to mount a file system")
    server = StoreServer(tmp_path, storage={"freeLimit": "64MiB"})
    server.enable_mqtt(backlogOverflow="TrimOffline")
    server.data.mkdir()
    async with AsyncExitStack() as stack:
        await run("mount", "-t", "tmpfs", "-o", "size=192m", "tmpfs", server.data)
        stack.push_async_callback(run, "umount", server.data)
        stack.push_async_callback(server.close)
        await server.start()
        await asyncio.to_thread(assert_live_traffic_continues, server.mqtt_port, pictures(400, 500_000))


@pytest.mark.parametrize(("topic", "size"), [("a/" * 40, 50_000), ("a" * 50_000, 1)], ids=["bodies", "topics"])
async def test_refused_messages_give_way_at_the_limit_of_their_virtual_host(server, paho, topic, size):
    async def has_given_way():
        return 0 < (await call(server, "GetQueue", queue="shop::amq.mqtt.refused")).status.ready < 21

    await configure(server, keepRefusedMessages=True)
    await add_shop(server, maxStoredBytes="1MiB")
    device = paho("device", version=4, login=SHOP)
    for picture in pictures(30, size):
        device.publish(topic, picture)
    await eventually(has_given_way)
    assert device.publish("plant") == 0


async def test_failover_of_a_full_store_costs_a_slow_subscriber_nothing(tmp_path):
    def fill():
        slow = Raw(port, "slow").subscribe("camera")
        with closing(Raw(port)) as camera:
            camera.publish_all("camera", sent)
        return slow

    def read():
        with closing(Paho(port, "slow", persistent=True)) as slow:
            assert slow.payloads(1) == sent[:1]
            assert slow.payloads(len(sent) - 1) == sent[1:]

    sent = pictures(11, 100_000)
    pods = StorePods(tmp_path, mirrors=1)
    pods.enable_mqtt(backlogOverflow="TrimOffline", maxBacklogBytes="1MiB", reconnectGracePeriod="1h")
    await pods.start()
    try:
        await pods.wait_in_sync()
        port = pods.mirrors()[0].mqtt_port
        with closing(await asyncio.to_thread(fill)):
            await pods.primary.kill()
        await pods.wait_for_failover(pods.holder)
        await asyncio.to_thread(read)
    finally:
        await pods.close()
