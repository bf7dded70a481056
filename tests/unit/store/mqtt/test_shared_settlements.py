"""A message of a shared subscription stays with its group until a member has acknowledged it."""

import pytest

from forebay.store.mqtt.connections import delivering
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import DISCONNECT, PUBACK, PUBREC, UNSUBACK, UNSUBSCRIBE
from support.common.fake_clock import settle
from unit.store.mqtt.peers import FIRST, connect, limited_subscriber, subscriber

GROUP, QUEUE = "$share/g/jobs", "amq.share.g/jobs"


@pytest.fixture(autouse=True)
async def offline_member(core):
    """Keep the group alive: its queue goes with its last subscription."""
    (await subscriber(core, name="other", pattern=GROUP)).send(DISCONNECT)
    await settle()


async def packet_id(member):
    _, body = await member.receive()
    return body[2 + body[1] :][:2]


async def unsubscribe(member):
    assert await member.call(UNSUBSCRIBE, FIRST + string(GROUP)) == (UNSUBACK, FIRST)


async def left_for_the_group(core, member):
    """End a member's connection, and return what another member receives."""
    member.transport.close()
    await settle()
    other = await connect(core, "other")
    await core.publish("jobs", b"end")
    received = []
    while (payloads := await other.payloads(1, acknowledge=True)) != [b"end"]:
        received += payloads
    return received


@pytest.mark.quick("PUBREC-False")
@pytest.mark.parametrize("unsubscribed", [False, True])
@pytest.mark.parametrize("answer", [PUBACK, PUBREC, None], ids=["PUBACK", "PUBREC", "none"])
async def test_only_puback_removes_a_sent_message(core, answer, unsubscribed):
    member = await subscriber(core, pattern=GROUP)
    await core.publish("jobs", b"job")
    sent = await packet_id(member)
    if unsubscribed:
        await unsubscribe(member)
    if answer:
        member.send(answer, sent)
    assert await left_for_the_group(core, member) == ([] if answer == PUBACK else [b"job"])


async def test_member_with_qos_0_removes_a_message_by_receiving_it(core):
    member = await subscriber(core, qos=0, pattern=GROUP)
    await core.publish("jobs", b"job")
    assert await member.payloads(1) == [b"job"]
    assert await left_for_the_group(core, member) == []


@pytest.mark.quick("True")
@pytest.mark.parametrize("unsubscribed", [False, True])
async def test_message_that_waits_for_the_window_of_a_leaving_member_goes_to_another(core, monkeypatch, unsubscribed):
    monkeypatch.setattr(delivering, "MAX_WINDOW", 1)
    member = await subscriber(core, pattern=GROUP)
    await member.subscribe(1, "$share/g/news")
    await core.publish("news", b"fills the window")
    sent = await packet_id(member)
    await core.publish("jobs", b"job")
    await core.until(lambda: core.hub.queue(QUEUE).status().unacked == 1)
    if unsubscribed:
        await unsubscribe(member)
        member.send(PUBACK, sent)
        await core.until(lambda: core.hub.queue(QUEUE).status().ready == 1)
    await member.assert_idle()
    assert await left_for_the_group(core, member) == [b"job"]


async def test_message_that_is_too_large_for_its_member_is_counted_and_removed(core):
    member = await limited_subscriber(core, 1, GROUP)
    await core.publish("jobs", bytes(100), b"next")
    assert (await member.receive())[1].endswith(b"next")
    assert await left_for_the_group(core, member) == [b"next"]
    assert core.mqtt.context.drops["too-large"] == 1
