"""The stored records of the messages that wait for MQTT sessions."""

import asyncio
from contextlib import closing

import pytest

from compat import released_code
from compat.upgraded_server import UpgradedServer
from integration.store_mqtt.clients import Raw
from support.peers.mqtt_client import PUBACK, connect_mqtt
from support.store.pods import StorePods
from support.store.recorded_data import extract
from support.store.server import StoreServer

TOPICS = ["plant/a", "plant/b"] * 1100
"""The message with each index has that number as its payload."""


async def test_recorded_feeds_give_each_session_its_messages(tmp_path):
    """Never record the file again. `all` has subscribed to `plant/#`, and `a` to `plant/a`."""
    server = StoreServer(tmp_path)
    server.enable_mqtt(reconnectGracePeriod="1h")  # The sessions are past their expiry.
    extract("feed-records-v1.tar.xz", server.data)
    try:
        await server.start()
        for session, step in ("a", 2), ("all", 1):
            async with connect_mqtt(server.mqtt_port, session) as client:
                for number in range(0, len(TOPICS), step):
                    message = await client.read()
                    assert message.payload == b"%d" % number
                    client.acknowledge(PUBACK, message.id)
    finally:
        await server.close()


def subscribe(port, name, pattern):
    with closing(Raw(port, name)) as client:
        client.subscribe(pattern).leave()


def publish(port, topic, count):
    payloads = [b"%s %d" % (topic.encode(), number) for number in range(count)]
    with closing(Raw(port)) as client:
        client.publish_all(topic, payloads)
    return payloads


def drain(port, name, payloads):
    with closing(Raw(port, name)) as client:
        for payload in payloads:
            message = client.receive()
            assert message.payload == payload
            client.send(PUBACK, message.packet_id)
        client.assert_idle()
        client.leave()


@pytest.mark.slow
@pytest.mark.extended
async def test_records_stay_true_while_a_pod_of_an_earlier_release_is_the_primary(tmp_path):
    released = released_code.extract("0.4.0", tmp_path / "released", "services", "tests/support")
    pods = StorePods(tmp_path, mirrors=1, server=UpgradedServer)
    pods.enable_mqtt()
    for server in pods.pods.values():
        server.code = released

    async def call(function, *arguments):
        return await asyncio.to_thread(function, pods.primary.mqtt_port, *arguments)

    async def hand_over(code):
        """Replace the primary's pod, so that the other becomes the primary."""
        server, name = pods.primary, pods.holder
        await server.stop()
        await pods.wait_for_failover(name)
        await pods.wait_out_of_sync(name)
        server.code = code
        await pods.ensure_running(server)
        await pods.wait_in_sync()

    await pods.start()
    try:
        await pods.wait_in_sync()
        await hand_over(None)
        await hand_over(released)
        await call(subscribe, "all", "plant/#")
        await call(subscribe, "a", "plant/a")
        recorded = await call(publish, "plant/a", 1100)
        await hand_over(None)
        assert pods.primary.code == released
        await call(drain, "a", recorded)
        await call(subscribe, "late", "plant/+")
        unrecorded = await call(publish, "plant/b", 10)
        await hand_over(None)
        for name, payloads in ("a", []), ("late", unrecorded), ("all", recorded + unrecorded):
            await call(drain, name, payloads)
    finally:
        await pods.close()
