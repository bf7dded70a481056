"""The retained messages that new subscriptions are owed."""

from dataclasses import replace

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.retained import retained_lists
from forebay.store.mqtt.retained.retained import RetainedMessages
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import DISCONNECT, PUBLISH, RETAIN
from unit.store.mqtt.peers import FIRST, QOS_1, configure, connect, subscriber

VALUES = [b"%d" % number for number in range(10)]


@pytest.fixture(autouse=True)
async def sender(core, monkeypatch):
    """It has retained each value in the topic `state/VALUE`."""
    monkeypatch.setattr(retained_lists, "PAGE_MESSAGES", 3)
    peer = await connect(core, "sender", clean=True)
    for value in VALUES:
        peer.send(QOS_1 | RETAIN, string(f"state/{value.decode()}") + FIRST + value)
    for _ in VALUES:
        await peer.receive()
    return peer


async def stalled_subscriber(core, name="device", pattern="state/#"):
    peer = await connect(core, name)
    peer.transport.protocol.pause_writing()
    await peer.subscribe(1, pattern)
    return peer


async def assert_receives(peer, payloads):
    peer.transport.protocol.resume_writing()
    assert await peer.payloads(len(payloads), acknowledge=True) == payloads
    await peer.assert_idle()


async def test_many_subscribers_share_one_search_and_hold_no_message(core, sender, monkeypatch):
    searches = []
    matching = RetainedMessages.matching
    monkeypatch.setattr(RetainedMessages, "matching", lambda *args: searches.append(args) or matching(*args))
    peers = []
    for number in range(5):
        peers.append(await stalled_subscriber(core, str(number)))
        await sender.publish(QOS_1 | RETAIN, b"changing", "other")
    await sender.assert_idle()
    assert (len(searches), core.mqtt.sessions.dispatcher.log.entry_bytes()) == (1, 0)
    for peer in peers:
        await assert_receives(peer, VALUES)
    assert len(searches) == 2


async def test_subscribers_get_everything_without_memory_for_their_lists(core):
    peers = [await connect(core, str(number)) for number in range(3)]
    shares = replace(core.broker.shares, deliveries=0, budget=0)
    for peer, pattern in zip(peers, ("state/#", "state/+", "#"), strict=True):
        peer.transport.protocol.pause_writing()
        await peer.subscribe(1, pattern)
    dispatcher = core.mqtt.sessions.dispatcher
    core.broker.memory.shares = lambda: shares
    dispatcher.trimmer.limit_memory()
    for _ in range(2):
        dispatcher.retained_lists.sweep()
    assert dispatcher.retained_lists.size_bytes == 0
    for peer in peers:
        await assert_receives(peer, VALUES)
    assert dispatcher.retained_lists.size_bytes == retained_lists.ITEM_BYTES * len(VALUES)
    assert not +core.mqtt.context.drops


async def test_lists_give_way_when_their_memory_is_needed(core):
    for number, pattern in enumerate(("state/#", "state/+", "#")):
        await stalled_subscriber(core, str(number), pattern)
    shares = replace(core.broker.shares, deliveries=0, budget=0)
    core.broker.memory.shares = lambda: shares
    dispatcher = core.mqtt.sessions.dispatcher
    dispatcher.save_all()
    assert dispatcher.retained_lists.size_bytes == retained_lists.ITEM_BYTES * len(VALUES)


async def test_offline_session_keeps_only_its_place(core):
    (await stalled_subscriber(core)).send(DISCONNECT)
    session = next(each for each in core.mqtt.sessions.by_key.values() if each.id)
    await core.until(lambda: not session.connection)
    assert session.outbox.snapshots["state/#"]._page is None


async def test_later_subscriber_gets_the_changes_that_a_shared_list_lacks(core, sender):
    await assert_receives(await stalled_subscriber(core, "first"), VALUES)
    for topic, payload in ("state/0", b"new"), ("state/1", b""), ("state/x", b"added"):
        await sender.publish(QOS_1 | RETAIN, payload, topic)
    await assert_receives(await stalled_subscriber(core), [*VALUES[2:], b"new", b"added"])


async def test_value_that_is_replaced_before_its_turn_arrives_once_in_its_new_form(core, sender):
    peer = await stalled_subscriber(core)
    await sender.publish(QOS_1 | RETAIN, b"new", "state/5")
    await sender.assert_idle()
    await assert_receives(peer, [*VALUES[:5], *VALUES[6:], b"new"])


@pytest.mark.quick("True")
@pytest.mark.parametrize("restarts", [False, True])
async def test_returning_client_gets_the_rest_with_a_replacement_that_had_qos_0(core, sender, restarts):
    configure(core, max_inflight_messages=2)
    peer = await subscriber(core, pattern="state/#")
    assert await peer.payloads(2) == VALUES[:2]
    peer.send(DISCONNECT)
    sender.send(PUBLISH | RETAIN, string("state/5") + b"missed")
    await sender.publish(QOS_1 | RETAIN, b"queued", "state/6")
    if restarts:
        await core.restart(clean=True)
    await assert_receives(await connect(core), [*VALUES[:5], *VALUES[7:], b"missed", b"queued"])


async def test_each_filter_gets_its_values_and_counts_them_as_pending(core):
    peer = await stalled_subscriber(core)
    await peer.subscribe(1, "state/3")
    session = next(each for each in core.mqtt.sessions.by_key.values() if each.id)
    assert session.outbox.unsent == len(VALUES) + 1
    assert await core.publish("state.live", b"live") == [pb.OUTCOME_CONFIRMED]
    await assert_receives(peer, [*VALUES, b"3", b"live"])
