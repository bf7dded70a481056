"""Removals that a primary of 0.5.0 does not replicate, each beside something that stays.

The fixture `drift.tar.xz` has the volumes of a primary and of its in-sync mirror after `create_and_remove`.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path

from pika.exceptions import ChannelClosedByBroker

from compat.channels import amqp_channel, bodies, publish, wait_for_messages
from integration.store_mqtt.clients import PUBACK, Paho, Raw
from support.store.pods import StorePods
from support.store.server import StoreServer

IMAGE = bytes(1_000_000)
IMAGES = 20
"""A little more than one file of message bodies."""
NAMES = "kept", "removed"
EXPECTED = {
    "exchanges": ["kept"],
    "bindings": [b"kept"],
    "sessions": ["kept"],
    "retained": [b"kept"],
    "backlog": [b"waiting", b"kept"],
}
"""What `_inspect` finds on a correct replica."""


def configure(pods: StorePods) -> None:
    pods.enable_amqp()
    pods.enable_mqtt(reconnectGracePeriod="1s")


def create_and_remove(server: StoreServer) -> None:
    _change_topology(server)
    _change_devices(server.mqtt_port)
    _deliver_images(server.mqtt_port)


def _change_topology(server: StoreServer) -> None:
    with amqp_channel(server) as channel:
        channel.queue_declare("wills", durable=True)
        channel.queue_bind("wills", "amq.topic", "wills")
        channel.queue_declare("orders", durable=True)
        for name in NAMES:
            channel.exchange_declare(name, durable=True)
            channel.queue_bind("orders", "amq.direct", name)
        channel.exchange_delete("removed")
        channel.queue_unbind("orders", "amq.direct", "removed")


def _change_devices(port: int) -> None:
    with closing(Paho(port, "disconnected", will="wills")) as device:
        for name in NAMES:
            device.publish(f"status/{name}", name, retain=True)
        device.publish("status/removed", b"", retain=True)
    for name in NAMES:
        with closing(Raw(port, name)) as session:
            session.subscribe("commands").leave()
    Paho(port, "removed").close()  # A clean start ends the session.
    with closing(Paho(port, "viewer", version=4, persistent=True)) as viewer:
        for name in NAMES:
            viewer.subscribe(f"images/{name}")
        viewer.unsubscribe("images/removed")


def _deliver_images(port: int) -> None:
    with closing(Raw(port)) as camera, closing(Raw(port, "viewer")) as viewer:
        for _ in range(IMAGES):
            camera.publish_all("images/kept", [IMAGE])
            viewer.send(PUBACK, viewer.receive().packet_id)
        viewer.leave()
        camera.publish_all("images/kept", [b"waiting"])


def has_freed_images(volume: Path) -> bool:
    with suppress(FileNotFoundError):
        return sum(file.stat().st_size for file in volume.rglob("*.messages")) < IMAGES * len(IMAGE) / 2
    return False


@asynccontextmanager
async def checked_handover(pods: StorePods) -> AsyncIterator[None]:
    """Assert that the pod that takes over during the block has what was kept, and nothing that was removed."""
    former = pods.primary
    # This device does not reconnect. Once its will has arrived, a will that was wrongly kept is due too.
    with closing(await asyncio.to_thread(Paho, former.mqtt_port, "silent", will="wills")):
        yield
    assert pods.primary is not former
    with amqp_channel(pods.primary) as channel:
        wills = await wait_for_messages(channel, "wills", 1)
        assert await asyncio.to_thread(_inspect, pods.primary) == EXPECTED
        assert wills + bodies(channel, "wills") == [b"silent"]


def _inspect(server: StoreServer) -> dict[str, list]:
    """Return what clients find. That changes it, so call this once."""
    port = server.mqtt_port
    with amqp_channel(server) as channel, closing(Paho(port)) as client:
        for name in NAMES:
            publish(channel, name, name.encode(), exchange="amq.direct")
            client.publish(f"images/{name}", name)
        client.subscribe("status/#")
        return {
            "exchanges": [name for name in NAMES if _has_exchange(channel.connection, name)],
            "bindings": bodies(channel, "orders"),
            "sessions": [name for name in NAMES if _has_session(port, name)],
            "retained": [message.payload for message in client.drain()],
            "backlog": _backlog(port, "viewer"),
        }


def _has_exchange(connection, name: str) -> bool:
    with suppress(ChannelClosedByBroker):
        connection.channel().exchange_declare(name, passive=True)
        return True
    return False


def _has_session(port: int, name: str) -> bool:
    with closing(Raw(port, name)) as session:
        return bool(session.present)


def _backlog(port: int, name: str) -> list[bytes]:
    with closing(Paho(port, name, version=4, persistent=True)) as session:
        return [message.payload[:10] for message in session.drain()]
