"""The cache gets only the memory that the MQTT state leaves."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.wire.fields import string, with_length
from forebay.store.mqtt.wire.packets import CONNACK, CONNECT
from support.store.socketless import EVERYTHING, PASSWORD, SocketlessStore

pytestmark = pytest.mark.slow


@pytest.fixture
async def store(tmp_path):
    store = SocketlessStore(tmp_path)
    store.spec = {"memory": {"limit": "128MiB"}, "messages": {"maxSize": "1MiB"}}
    store.user("fleet", EVERYTHING)
    async with store.running():
        socket = store.connect("mqtt")
        body = string("MQTT") + b"\4\xc2\0\0" + string("device") + string("fleet") + string(PASSWORD)
        socket.protocol.data_received(bytes([CONNECT]) + with_length(body))
        assert await socket.read(4) == bytes([CONNACK, 2, 0, 0])
        yield store


def occupy(store):
    """Charge the whole budget to sessions."""
    sessions = store.service._serving.mqtt.context.quotas.sessions
    sessions.add("/", 0, sessions.budget())


async def test_cache_gives_way_and_loses_nothing(store):
    memory = store.service._serving.hub.memory
    await store.session().declare_queue(pb.QueueDeclaration(name="orders", durable=True))
    await store.session().bind(pb.Binding(exchange="amq.topic", destination="orders", routing_key="orders"))
    bodies = [b"%100000d" % number for number in range(40)]
    await store.publish(*(pb.Message(address="orders", body=body) for body in bodies))
    await store.flush()
    assert memory.check() > 4_000_000
    occupy(store)
    memory.check()
    await store.flush()
    assert memory.check() <= memory.shares.deliveries
    assert (await store.bodies("orders"))[0] == bodies[0]
