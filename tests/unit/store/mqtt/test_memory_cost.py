"""The memory that each kind of MQTT state is charged, compared with what it allocates."""

import asyncio
import gc
import tracemalloc

import pytest

from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import DISCONNECT, RETAIN
from unit.store.mqtt.peers import FIRST, QOS_1, connect

COUNT = 300
STATE_FILES = (
    "store/mqtt/",
    "store/broker/table.py",
    "store/broker/internal_queue.py",
    "protocols/store/topics.py",
    "<string>",
)
CACHE_FILES = ("store/mqtt/connections/routes.py", "store/mqtt/backlogs/message_log.py")


def is_state(filename):
    """Other files allocate bounded caches and buffers, and the fake disk."""
    return any(name in filename for name in STATE_FILES) and not filename.endswith(CACHE_FILES)


async def add_sessions(core):
    async def register(number):
        peer = await connect(core, f"meter-{number:06}")
        await peer.subscribe(1, f"commands/meter-{number:06}")
        peer.send(DISCONNECT)

    await asyncio.gather(*map(register, range(COUNT)))


async def add_retained(core):
    peer = await connect(core, clean=True)
    for number in range(COUNT):
        peer.send(QOS_1 | RETAIN, string(f"meters/meter-{number:06}/value-1") + FIRST + b"12")
    for _ in range(COUNT):
        await peer.receive()
    peer.send(DISCONNECT)


@pytest.mark.slow
@pytest.mark.parametrize(("add", "most"), [(add_sessions, 3900), (add_retained, 270)])
async def test_state_is_charged_about_what_it_allocates(core, add, most):
    (await connect(core, "first", clean=True)).send(DISCONNECT)
    quotas = core.mqtt.context.quotas
    before = quotas.sessions.total_cost + quotas.retained.total_cost
    tracemalloc.start()
    try:
        await add(core)
        await core.mqtt.sessions.dispatcher.catch_up()
        await core.broker.mqtt_state.flush()
        core.mqtt.sessions.dispatcher.log._cache.clear()
        gc.collect()
        found = tracemalloc.take_snapshot().statistics("filename")
    finally:
        tracemalloc.stop()
    allocated = sum(each.size for each in found if is_state(each.traceback[0].filename))
    charged = quotas.sessions.total_cost + quotas.retained.total_cost - before
    assert 0.6 * charged < allocated < 1.1 * charged
    assert charged < most * COUNT, "the fleet of the benchmark `mqtt-capacity` no longer fits in a default Store"
