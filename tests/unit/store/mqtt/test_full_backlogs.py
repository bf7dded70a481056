"""Who pays when the backlogs or the memory of MQTT are used up."""

from dataclasses import replace

import pytest

from forebay.api.v1alpha1 import BacklogOverflow
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.packets import DISCONNECT, PUBACK, PUBREL, RETAIN
from unit.store.mqtt.peers import FIRST, QOS_1, configure, connect, subscriber

TRIM = BacklogOverflow.TRIM_OFFLINE


def leave_memory(core, size):
    """Shrink the budget so that this many bytes of it are free."""
    memory = core.mqtt.context.quotas.memory
    memory.measure()
    shares = replace(core.broker.shares, clients=core.broker.shares.clients - memory.free + size)
    core.mqtt.context.shares = lambda: shares


def bodies(count):
    return [b"%050d" % number for number in range(count)]


async def publish(core, topic, *contents):
    outcomes = await core.publish(topic, *contents)
    await core.mqtt.sessions.dispatcher.catch_up()
    return set(outcomes)


@pytest.mark.parametrize("resource", ["disk", "memory"])
async def test_largest_offline_backlog_is_trimmed_so_that_live_traffic_continues(core, resource):
    configure(core, backlog_overflow=TRIM)
    (await subscriber(core, name="viewer", pattern="camera")).send(DISCONNECT)
    (await subscriber(core, name="oven", pattern="commands")).send(DISCONNECT)
    live = await subscriber(core, name="live", pattern="camera")
    if resource == "disk":
        configure(core, max_backlog_bytes=3000)
    else:
        leave_memory(core, 3000)
    await publish(core, "commands", b"on", b"off")
    pictures = bodies(100)
    for start in range(0, 100, 10):
        assert await publish(core, "camera", *pictures[start : start + 10]) == {pb.OUTCOME_CONFIRMED}
        assert await live.payloads(10, acknowledge=True) == pictures[start : start + 10]
    dropped = core.mqtt.context.drops["offline-limit"]
    assert 0 < dropped < 90
    await core.restart(clean=True)
    assert await (await connect(core, "oven")).payloads(2) == [b"on", b"off"]
    assert await (await connect(core, "viewer")).payloads(100 - dropped) == pictures[dropped:]


async def test_offline_session_pays_with_its_unacknowledged_messages_too(core):
    configure(core, backlog_overflow=TRIM)
    peer = await subscriber(core, 2, pattern="camera")
    await publish(core, "camera", *bodies(10))
    await peer.payloads(10)
    peer.send(DISCONNECT)
    configure(core, max_backlog_bytes=500)
    await core.mqtt.sessions.dispatcher.trimmer.run()
    await core.mqtt.sessions.dispatcher.trimmer.run()
    assert not core.mqtt.space.full
    assert await (await connect(core)).receive() == (PUBREL, FIRST)


async def test_connected_client_that_fills_the_space_costs_no_offline_session_its_messages(core):
    configure(core, backlog_overflow=TRIM, max_backlog_bytes=2000)
    (await subscriber(core, name="oven", pattern="commands")).send(DISCONNECT)
    (await subscriber(core, name="greedy", pattern="camera")).transport.protocol.pause_writing()
    await publish(core, "commands", *bodies(5))
    await publish(core, "camera", *bodies(30))
    assert await publish(core, "camera", b"x") == {pb.OUTCOME_REFUSED}
    assert await publish(core, "commands", b"x") == {pb.OUTCOME_CONFIRMED}
    assert await (await connect(core, "oven")).payloads(6) == [*bodies(5), b"x"]


async def test_default_drops_nothing_and_names_the_setting(core):
    configure(core, max_backlog_bytes=1000)
    (await subscriber(core, pattern="camera")).send(DISCONNECT)
    await publish(core, "camera", *bodies(20))
    assert "set spec.mqtt.backlogOverflow to TrimOffline" in core.mqtt.space.full["/"]
    assert await (await connect(core)).payloads(20) == bodies(20)


async def test_retained_messages_may_take_the_free_memory_and_return_it(core):
    peer = await connect(core)
    leave_memory(core, 20_000)
    memory = core.mqtt.context.quotas.memory
    before = memory.pool.total_cost
    for payload in b"1", b"2", b"":
        for number in range(60):
            assert await peer.publish(QOS_1 | RETAIN, payload, f"state/{number}") == (PUBACK, FIRST)
        await core.mqtt.sessions.dispatcher.catch_up()
    assert (memory.pool.total_cost, core.mqtt.sessions.dispatcher.log.count) == (before, 0)
