"""The stored records of the messages that wait for MQTT sessions."""

from support.peers.mqtt_client import PUBACK, connect_mqtt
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
