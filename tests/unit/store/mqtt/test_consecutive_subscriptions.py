"""Consecutive SUBSCRIBE or UNSUBSCRIBE packets of a persistent session share one commit."""

from unittest.mock import patch

from forebay.store.mqtt.backlogs.dispatcher import Dispatcher
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import RETAIN, SUBACK, SUBSCRIBE, UNSUBACK, UNSUBSCRIBE
from unit.store.mqtt.peers import FIRST, QOS_1, connect

NUMBERS = range(1, 51)


async def test_packets_share_a_commit_and_are_durable_when_answered(core):
    device = await connect(core)
    # The table also writes in the background, as often as the disk's speed allows. Only a commit makes a packet wait.
    with patch.object(Dispatcher, "commit", autospec=True, side_effect=Dispatcher.commit) as commit:
        for number in NUMBERS:
            device.send(SUBSCRIBE, number.to_bytes(2) + string(f"t/{number}") + b"\1")
        assert [await device.receive() for _ in NUMBERS] == [(SUBACK, each.to_bytes(2) + b"\1") for each in NUMBERS]
        for number in NUMBERS[:20]:
            device.send(UNSUBSCRIBE, number.to_bytes(2) + string(f"t/{number}"))
        assert [await device.receive() for _ in range(20)] == [(UNSUBACK, each.to_bytes(2)) for each in NUMBERS[:20]]
    assert commit.call_count <= 4
    await core.restart(clean=False)
    assert core.mqtt.sessions.subscriptions.count == 30


async def test_repeated_filter_gets_its_retained_message_after_each_answer(core):
    device = await connect(core)
    await device.publish(QOS_1 | RETAIN, b"value", "state")
    for _ in range(2):
        device.send(SUBSCRIBE, FIRST + string("state") + b"\1")
    assert [(await device.receive())[0] for _ in range(4)] == [SUBACK, QOS_1 | RETAIN] * 2


async def test_packets_before_a_malformed_one_are_answered(core):
    device = await connect(core)
    device.send(SUBSCRIBE, FIRST + string("state") + b"\1")
    device.send(SUBSCRIBE, FIRST)
    assert await device.receive() == (SUBACK, FIRST + b"\1")
    await core.until(device.transport.is_closing)
