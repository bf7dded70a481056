"""A large message is copied no more often than the memory control allows for."""

import asyncio
import tracemalloc

import pytest
from pika.spec import Basic, Confirm

from forebay.runtime.memory import COPIES
from forebay.store.mqtt.wire.packets import PUBACK
from support.peers.mqtt_client import encode
from support.store.amqp_peer import AmqpPeer, publish_frames
from support.store.broker import BrokerHarness
from support.store.hub import queue
from unit.store.mqtt.peers import FIRST, QOS_1, TOPIC, connect

SIZE = 5 << 20
READ_BYTES = 64 << 10


async def amqp(core):
    peer = await AmqpPeer(core).open()
    await peer.call(Confirm.Select())
    return peer, b"".join(publish_frames(bytes(SIZE))), Basic.Ack(1)


async def mqtt(core):
    peer = await connect(core, clean=True)
    return peer, encode(QOS_1, TOPIC + FIRST + bytes(SIZE)), (PUBACK, FIRST)


@pytest.mark.parametrize("protocol", [amqp, mqtt])
async def test_receiving_a_large_message_stays_within_the_expected_copies(protocol):
    core = BrokerHarness()
    core.checked = False
    await core.open(queue("orders"))
    peer, data, confirm = await protocol(core)
    tracemalloc.start()
    try:
        for start in range(0, len(data), READ_BYTES):
            await asyncio.sleep(0)
            peer.transport.protocol.data_received(data[start : start + READ_BYTES])
        _, peak = tracemalloc.get_traced_memory()
        assert await peer.receive() == confirm
    finally:
        tracemalloc.stop()
        await core.close()
    assert 1 < peak / SIZE < COPIES + 0.5
