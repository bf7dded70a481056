"""Who pays when the backlogs or the memory of MQTT are used up."""

from collections import Counter
from dataclasses import replace
from types import SimpleNamespace

import pytest

from forebay.api.v1alpha1 import BacklogOverflow, StoreSpec
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.mqtt.backlogs.offline_backlogs import OfflineBacklogs
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.packets import DISCONNECT, PUBACK, PUBREL, RETAIN
from support.store.broker import FakeUser
from support.store.mqtt_limits import ShopUser, bodies, leave_memory, publish, trim
from unit.store.mqtt.peers import FIRST, QOS_1, configure, connect, subscriber

TRIM = BacklogOverflow.TRIM_OFFLINE
BLOCK = BacklogOverflow.BLOCK_PUBLISHERS


@pytest.mark.slow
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


@pytest.mark.slow
async def test_retained_messages_may_take_the_free_memory_and_return_it(core):
    peer = await connect(core)
    leave_memory(core, 20_000)
    retained = core.mqtt.context.quotas.retained
    before = retained.total_cost
    for payload in b"1", b"2", b"":
        for number in range(60):
            assert await peer.publish(QOS_1 | RETAIN, payload, f"state/{number}") == (PUBACK, FIRST)
        await core.mqtt.sessions.dispatcher.catch_up()
    assert (retained.total_cost, core.mqtt.sessions.dispatcher.log.count) == (before, 0)


def session_of(core, name):
    (session,) = (each for key, each in core.mqtt.sessions.by_key.items() if key.client_id == name)
    return session


@pytest.mark.quick("restarts0")
@pytest.mark.parametrize("restarts", [[True], [False], [False, True]])
async def test_restart_trims_a_connected_client_only_after_the_grace_period(core, restarts):
    (await subscriber(core, name="slow", pattern="camera")).transport.protocol.pause_writing()
    await publish(core, "camera", *bodies(30))
    for clean in restarts:
        await core.restart(clean=clean)
        await core.mqtt.open()
        configure(core, backlog_overflow=TRIM, max_backlog_bytes=2000)
        assert await trim(core) == 0
    session_of(core, "slow").expected_until_ms = core.mqtt.context.now_ms
    assert await trim(core) > 0


async def test_client_that_the_store_has_disconnected_is_not_trimmed(core):
    configure(core, backlog_overflow=TRIM, max_backlog_bytes=2000)
    await subscriber(core, name="slow", pattern="camera")
    await publish(core, "camera", *bodies(30))
    session_of(core, "slow").connection.fail(MqttError(Reason.ADMINISTRATIVE_ACTION, "changed", "USER_CHANGED"))
    assert await trim(core) == 0
    peer = await connect(core, "slow")
    assert await peer.payloads(30) == bodies(30)
    peer.send(DISCONNECT)
    assert await trim(core) > 0


async def test_offline_backlog_above_the_average_does_not_pay_for_a_larger_connected_one(core):
    configure(core, backlog_overflow=TRIM, max_backlog_bytes=3000)
    for number in range(8):
        (await subscriber(core, name=f"oven-{number}", pattern="commands")).send(DISCONNECT)
    (await subscriber(core, name="collector", pattern="readings")).send(DISCONNECT)
    (await subscriber(core, name="greedy", pattern="camera")).transport.protocol.pause_writing()
    await publish(core, "commands", b"on")
    await publish(core, "readings", *bodies(10))
    await publish(core, "camera", *bodies(40))
    assert await trim(core) == 0
    assert await publish(core, "camera", b"x") == {pb.OUTCOME_REFUSED}


@pytest.mark.parametrize("overflow", [TRIM, BLOCK])
@pytest.mark.parametrize(("mqtt_share", "other_share"), [(0.18, 0.88), (0.195, 2), (0.47, 0.5), (0.9, 0.1)])
async def test_backlog_keeps_its_room_beside_uses_other_than_mqtt(core, overflow, mqtt_share, other_share):
    configure(core, backlog_overflow=overflow)
    (await subscriber(core, name="oven", pattern="commands")).send(DISCONNECT)
    await publish(core, "commands", *bodies(300))
    await trim(core)
    memory = core.broker.memory
    memory.kinds = list(core.mqtt.context.quotas.kinds)
    size = int(sum(kind.total_cost for kind in memory.kinds) / mqtt_share)
    shares = replace(core.broker.shares, budget=size, mqtt_weight=1)
    memory.shares = lambda: shares
    memory.other_uses = [lambda: int(size * other_share)]
    assert [await trim(core), await trim(core)] == [0, 0]
    assert bool(core.mqtt.space.full) == (other_share > 1)


@pytest.mark.parametrize("program_mib", [0, 90, 150])
@pytest.mark.parametrize(("mqtt_share", "other_share"), [(0.94, 0), (0.44, 0.6)])
async def test_larger_program_trims_no_backlog_that_fitted(core, monkeypatch, program_mib, mqtt_share, other_share):
    configure(core, backlog_overflow=TRIM)
    (await subscriber(core, name="oven", pattern="commands")).send(DISCONNECT)
    await publish(core, "commands", *bodies(300))
    await trim(core)
    spec = StoreSpec.model_validate({"memory": {"limit": "256MiB"}})
    before = MemoryShares.of(spec)
    monkeypatch.setattr("forebay.runtime.memory._program_bytes", program_mib << 20)
    after = MemoryShares.of(spec)
    memory = core.broker.memory
    memory.kinds = list(core.mqtt.context.quotas.kinds)
    # Both budgets are scaled down, so that these few messages nearly fill the former one.
    scale = sum(kind.total_cost for kind in memory.kinds) * before.mqtt_weight / mqtt_share / before.budget
    memory.shares = lambda: replace(after, budget=int(after.budget * scale), shortfall=int(after.shortfall * scale))
    memory.other_uses = [lambda: int(before.budget * scale * other_share)]
    assert await trim(core) == 0


async def test_few_commands_survive_when_other_state_overdraws_the_memory(core):
    configure(core, backlog_overflow=TRIM)
    (await subscriber(core, name="oven", pattern="commands")).send(DISCONNECT)
    await publish(core, "commands", *bodies(5))
    core.mqtt.context.quotas.sessions.add("/", 0, core.broker.shares.budget)
    assert (await trim(core), core.mqtt.space.full) == (0, {})


async def test_index_is_charged_by_the_number_of_messages_and_not_their_size(core):
    await connect(core)
    sizes = Counter(small=1000, large=1_000_000)
    log = SimpleNamespace(sizes=sizes, feed_bytes=Counter(small=3200, large=32), index_bytes=2 * 3232)
    core.mqtt.space.count_memory(log)
    assert core.mqtt.context.quotas.backlogs.costs == {"small": 6400, "large": 64}


@pytest.mark.parametrize(("overflow", "is_offline"), [(TRIM, True), (TRIM, False), (BLOCK, True)])
async def test_only_offline_backlogs_that_may_be_trimmed_give_way_on_a_full_disk(core, overflow, is_offline):
    configure(core, backlog_overflow=overflow)
    viewer = await subscriber(core, name="viewer", pattern="camera")
    if is_offline:
        viewer.send(DISCONNECT)
    await publish(core, "camera", *bodies(100))
    backlogs = OfflineBacklogs(core.mqtt)
    assert backlogs.may_drop("/") == (overflow == TRIM and is_offline)
    if backlogs.may_drop("/"):
        await backlogs.free("/", lambda: backlogs.sizes()["/"] * 15 // 100)
        assert 15 <= await trim(core) <= 25


async def test_trimming_spares_the_larger_offline_backlog_of_another_tenant(core):
    core.broker.set_hosts(["shop"])
    configure(core, backlog_overflow=TRIM)
    for user, count in (FakeUser(), 20), (ShopUser(), 40):
        (await subscriber(core, name="viewer", user=user)).send(DISCONNECT)
        camera = await connect(core, "camera", user=user)
        for body in bodies(count):
            assert await camera.publish(QOS_1, body) == (PUBACK, FIRST)
    await core.mqtt.sessions.dispatcher.catch_up()
    await OfflineBacklogs(core.mqtt).free("/", lambda: 1)
    assert await trim(core) > 0
    assert core.mqtt.context.limit_drops["shop"] == 0
    assert await (await connect(core, "viewer", user=ShopUser())).payloads(40) == bodies(40)
