"""The backlogs of sessions and shared subscriptions: their contents, memory and limits."""

from dataclasses import replace
from random import Random
from unittest.mock import Mock

import pytest
from paho.mqtt.client import topic_matches_sub

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import DISCONNECT, PUBLISH, UNSUBACK, UNSUBSCRIBE
from support.store.hub import RecordingPublisher, message
from unit.store.mqtt.peers import FIRST, QOS_1, TOPIC, configure, connect, subscriber

GROUP = "$share/g/jobs"
GROUP_QUEUE = "amq.share.g/jobs"


def numbered(count):
    return [b"%d" % number for number in range(count)]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
async def test_sessions_with_overlapping_filters_get_their_newest_messages_once_and_in_order(core, seed):
    random = Random(seed)
    limit = 12
    filters = {name: random.sample(["a/x", "a/+", "+/x", "b/#", "#", "orders"], 3) for name in "pqrs"}
    expected = {name: [] for name in filters}

    async def catch_up(name):
        peer = await connect(core, name)
        wanted = expected[name][-limit:]
        assert await peer.payloads(len(wanted), acknowledge=True) == wanted
        await peer.assert_idle()
        peer.send(DISCONNECT)
        expected[name] = []

    for name, patterns in filters.items():
        peer = await connect(core, name)
        for pattern in patterns:
            await peer.subscribe(1, pattern)
        peer.send(DISCONNECT)
    for step in range(60):
        if random.random() < 0.05:
            await core.restart(clean=True)
            await core.mqtt.open()
        configure(core, max_session_messages=limit)
        topic = random.choice(["a/x", "a/y", "b/x", "b", "orders"])
        bodies = [b"%d-%d" % (step, each) for each in range(random.randint(1, 4))]
        await core.publish(topic.replace("/", "."), *bodies)
        await core.mqtt.sessions.dispatcher.catch_up()
        for name, patterns in filters.items():
            expected[name] += bodies * any(topic_matches_sub(each, topic) for each in patterns)
        if random.random() < 0.3:
            await catch_up(random.choice("pqrs"))
    for name in filters:
        await catch_up(name)
    log = core.mqtt.sessions.dispatcher.log
    log.flush()
    await core.until(lambda: not log.record_bytes and not core.broker.mqtt_log.process.inspect().messages)
    assert (log.size_bytes, log.index_bytes, log.entry_bytes(), log.in_flight) == (0, 0, 0, 0)


@pytest.mark.slow
async def test_broadcasts_are_read_back_from_disk_and_need_no_memory_per_session(core):
    shares = replace(core.broker.shares, deliveries=0)
    core.broker.memory.shares = lambda: shares
    for number in range(20):
        (await subscriber(core, name=f"d{number}", pattern="tariff")).send(DISCONNECT)
    core.broker.memory.other_uses.clear()
    shares = replace(shares, budget=shares.budget - core.broker.memory.free + 20_000)
    await core.publish("tariff", *numbered(300))
    assert await core.publish("tariff", b"last") == [pb.OUTCOME_CONFIRMED]
    assert await (await connect(core, "d7")).payloads(301, acknowledge=True) == [*numbered(300), b"last"]
    assert not core.mqtt.context.drops.total()


async def test_messages_from_before_an_unsubscribe_are_still_delivered(core):
    peer = await subscriber(core)
    peer.transport.protocol.pause_writing()
    await core.publish("orders", b"before")
    assert await peer.call(UNSUBSCRIBE, FIRST + TOPIC) == (UNSUBACK, FIRST)
    await core.publish("orders", b"after")
    peer.transport.protocol.resume_writing()
    assert await peer.payloads(1, acknowledge=True) == [b"before"]
    await peer.assert_idle()
    assert core.mqtt.sessions.dispatcher.log.feed_bytes.total() == 0


async def test_full_backlogs_refuse_grpc_but_still_serve_subscribers_that_keep_up(core):
    configure(core, max_backlog_bytes=100)
    (await subscriber(core, pattern="a")).send(DISCONNECT)
    live = await subscriber(core, name="live", pattern="b")
    await core.publish("a", bytes(100))
    await core.until(lambda: core.mqtt.space.full)
    assert await core.publish("a", b"x") + await core.publish("b", b"y") == [pb.OUTCOME_REFUSED, pb.OUTCOME_CONFIRMED]
    assert await live.payloads(1) == [b"y"]
    assert await (await connect(core)).payloads(1) == [bytes(100)]


async def test_qos_0_keeps_its_order_without_entering_the_log(core):
    reader = await subscriber(core, pattern="a", clean=True)
    sender = await connect(core, "sender")
    before = core.mqtt.sessions.dispatcher.end
    for head, rest in (PUBLISH, b"0"), (QOS_1, FIRST + b"1"), (PUBLISH, b"2"), (QOS_1, FIRST + b"3"):
        sender.send(head, string("a") + rest)
    assert await reader.payloads(4) == numbered(4)
    assert core.mqtt.sessions.dispatcher.end == before + 2


@pytest.mark.parametrize("cause", ["session-limit", "backlog-limit"])
async def test_qos_0_is_dropped_before_an_older_acknowledged_message(core, cause):
    reader = await subscriber(core, pattern="a")
    sender = await connect(core, "sender")
    if cause == "session-limit":
        configure(core, max_session_messages=3)
    else:
        shares = replace(core.broker.shares, cache=core.broker.shares.budget, deliveries=5000)
        core.broker.memory.shares = lambda: shares
    reader.transport.protocol.pause_writing()
    await sender.publish(QOS_1, b"command", "a")
    for payload in numbered(20):
        sender.send(PUBLISH, string("a") + payload)
    await core.until(lambda: core.mqtt.context.drops[cause])
    reader.transport.protocol.resume_writing()
    assert await reader.payloads(1) == [b"command"]


async def test_abandoned_shared_subscription_keeps_only_its_newest_acknowledged_messages(core):
    configure(core, max_session_messages=2)
    (await subscriber(core, pattern=GROUP)).send(DISCONNECT)
    await core.until(lambda: core.hub.queue(GROUP_QUEUE).spec.max_length == 2)
    await core.publish("jobs", *numbered(5))
    (await connect(core, "sender")).send(PUBLISH, string("jobs") + b"unacknowledged")
    await core.until(lambda: +core.mqtt.context.drops == {"session-limit": 3, "offline": 1})
    assert await core.contents(GROUP_QUEUE) == [b"3", b"4"]


async def test_shared_backlog_of_a_release_without_limits_stays_whole(core):
    await core.broker.queues.create(pb.QueueDeclaration(name=GROUP_QUEUE, durable=True))
    await core.publish(GROUP_QUEUE, *numbered(5), exchange="")
    configure(core, max_session_messages=2)
    (await subscriber(core, pattern=GROUP)).send(DISCONNECT)
    core.mqtt.sessions.subscriptions.groups.limits.update()
    assert await core.contents(GROUP_QUEUE) == numbered(5)


async def test_connected_group_gets_a_burst_above_the_session_limit(core):
    configure(core, max_session_messages=2)
    member = await subscriber(core, pattern=GROUP)
    member.transport.protocol.pause_writing()
    sender = await connect(core, "sender")
    for payload in numbered(10):
        sender.send(PUBLISH, string("jobs") + payload)
        await sender.assert_idle()
    member.transport.protocol.resume_writing()
    assert await member.payloads(10) == numbered(10)


async def test_burst_of_a_group_outlasts_the_reconnect_of_its_member(core):
    configure(core, max_session_messages=2)
    member = await subscriber(core, pattern=GROUP)
    await core.publish(GROUP_QUEUE, *numbered(10), exchange="")
    member.send(DISCONNECT)
    await core.until(lambda: core.hub.queue(GROUP_QUEUE).ready_messages)
    core.mqtt.sessions.subscriptions.groups.limits.update()
    await core.publish(GROUP_QUEUE, b"meanwhile", exchange="")
    assert await core.contents(GROUP_QUEUE) == [*numbered(10), b"meanwhile"]


async def test_short_backlogs_get_a_margin_when_another_has_filled_the_space(core):
    configure(core, max_backlog_bytes=1000)
    for name in "abc":
        (await subscriber(core, name=name, pattern=name)).send(DISCONNECT)
    await core.publish("a", bytes(1000))
    await core.until(lambda: "the client 'a'" in str(core.mqtt.space.full))
    assert await core.publish("b", bytes(100)) == [pb.OUTCOME_CONFIRMED]
    await core.mqtt.sessions.dispatcher.catch_up()
    assert await core.publish("c", b"x") == [pb.OUTCOME_REFUSED]


async def test_nothing_is_delivered_until_the_primary_knows_that_it_leads(core):
    peer = await subscriber(core)
    peer.transport.protocol.pause_writing()
    await core.publish("orders", b"x")
    leads = core.mqtt.sessions.dispatcher.may_deliver = Mock(return_value=False)
    peer.transport.protocol.resume_writing()
    await peer.assert_idle()
    leads.return_value = True
    [resume] = leads.call_args.args
    resume()
    assert await peer.payloads(1) == [b"x"]


@pytest.mark.quick("True-1-2")
@pytest.mark.parametrize(
    ("clean", "qos", "outcome"),
    [(True, 1, pb.OUTCOME_UNROUTED), (False, 0, pb.OUTCOME_UNROUTED), (False, 1, pb.OUTCOME_CONFIRMED)],
)
async def test_grpc_message_is_confirmed_only_if_a_queue_or_persistent_session_keeps_it(core, clean, qos, outcome):
    peer = await subscriber(core, qos, pattern="#", clean=clean)
    assert await core.publish("typo", b"1") + await core.publish("orders", b"2") == [outcome, pb.OUTCOME_CONFIRMED]
    assert await peer.payloads(2) == [b"1", b"2"]


async def test_message_that_was_only_watched_is_no_duplicate_when_it_is_published_again(core):
    for clean, outcome in (True, pb.OUTCOME_UNROUTED), (False, pb.OUTCOME_CONFIRMED):
        await subscriber(core, pattern="a", clean=clean)
        source = RecordingPublisher(core.hub, "named")
        source.send([message("a", b"x")])
        assert await source.outcomes(1) == [outcome]
        source.session.close()


async def leave_group(core, member):
    member.send(DISCONNECT)
    await core.until(lambda: not len(core.hub.queue(GROUP_QUEUE).live.dispatcher.consumers))
    core.mqtt.routes.groups.limits.update()


@pytest.mark.slow
@pytest.mark.parametrize("limit", [{"max_session_messages": 10}, {"max_session_bytes": 1000}])
async def test_nearly_full_group_has_room_for_what_arrives_during_a_reconnect(core, limit):
    configure(core, **limit)
    bodies = [each * 100 for each in numbered(9)]
    member = await subscriber(core, pattern=GROUP)
    await core.publish("jobs", *bodies)
    await leave_group(core, member)
    await core.publish("jobs", *bodies)
    assert await (await connect(core, "device")).payloads(18) == bodies * 2


async def test_burst_of_a_connected_group_follows_a_changed_session_limit(core):
    await subscriber(core, pattern=GROUP)
    assert core.hub.queue(GROUP_QUEUE).spec.max_length is None
    configure(core, max_session_messages=5)
    await core.until(lambda: core.hub.queue(GROUP_QUEUE).spec.max_length == 50)


async def test_messages_in_flight_beyond_the_burst_return_to_their_group(core):
    configure(core, max_session_messages=1)
    member = await subscriber(core, pattern=GROUP)
    for _ in range(3):
        await core.publish("jobs", *numbered(5))
        await member.payloads(5)
    await leave_group(core, member)
    assert await core.contents(GROUP_QUEUE) == numbered(5) * 3


async def test_member_that_keeps_reconnecting_cannot_lift_the_limit_of_its_group(core, monkeypatch):
    monkeypatch.setattr("forebay.store.mqtt.connections.delivering.MAX_WINDOW", 2)
    configure(core, max_session_messages=1)
    for _ in range(4):
        member = await connect(core, "device")
        if not core.mqtt.routes.groups.names:
            await member.subscribe(1, GROUP)
        await core.publish("jobs", *numbered(8))
        await leave_group(core, member)
    assert len(await core.contents(GROUP_QUEUE)) == 10 + 2 + 1  # a burst, the window and one session
