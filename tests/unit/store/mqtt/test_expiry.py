"""A message is not sent after its expiry, unless its exchange with QoS 2 has begun."""

import pytest

from forebay.store.mqtt.context import Context
from forebay.store.mqtt.wire.packets import DUP, PUBACK, PUBREC, PUBREL
from unit.store.mqtt.peers import FIRST, QOS_2, configure, connect, subscriber

HOUR_MS = 3_600_000


@pytest.fixture
def pass_two_hours(monkeypatch):
    now_ms = Context.now_ms.fget
    return lambda: monkeypatch.setattr(Context, "now_ms", property(lambda context: now_ms(context) + 2 * HOUR_MS))


async def publish(core, body, hours, address="commands"):
    await core.publish(address, body, exchange="amq.topic", ttl_ms=hours * HOUR_MS)


@pytest.mark.quick("True")
@pytest.mark.parametrize("restarts", [False, True])
async def test_expired_qos_1_message_is_not_repeated(core, pass_two_hours, restarts):
    device = await subscriber(core, pattern="commands")
    await publish(core, b"stale", 1)
    await publish(core, b"valid", 3)
    assert await device.payloads(2) == [b"stale", b"valid"]
    if restarts:
        await core.restart(clean=True)
    pass_two_hours()
    device = await connect(core)
    assert await device.payloads(1) == [b"valid"]
    assert core.mqtt.context.drops["expired"] == 1


async def test_expired_qos_2_message_completes_its_exchange(core, pass_two_hours):
    device = await subscriber(core, qos=2, pattern="commands")
    await publish(core, b"stale", 1)
    await device.payloads(1)
    pass_two_hours()
    device = await connect(core)
    assert (await device.receive())[0] == QOS_2 | DUP
    assert await device.call(PUBREC, FIRST) == (PUBREL, FIRST)


async def test_shared_message_that_expires_behind_a_full_window_is_not_sent(core, pass_two_hours):
    configure(core, max_inflight_messages=1)
    device = await subscriber(core, pattern="commands")
    await device.subscribe(1, "$share/g/jobs")
    await publish(core, b"first", 3)
    await device.payloads(1)
    await publish(core, b"stale", 1, "jobs")
    await core.until(lambda: device.transport.protocol.buffered_bytes > 0)
    pass_two_hours()
    device.send(PUBACK, FIRST)
    await device.assert_idle()
    assert core.mqtt.context.drops["expired"] == 1
