"""A Store admits queues, definitions, streams, connections and MQTT state against one memory budget."""

from dataclasses import replace

import pytest
from pika import spec

from forebay.api.v1alpha1 import StoreSpec
from forebay.common.errors import ResourceExhaustedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime import memory
from forebay.runtime.grpc.connections import TLS_CONNECTION_BYTES
from forebay.runtime.memory import BASE_BYTES, Pressure, ProcessMemory, headroom
from forebay.store.budgets.fractions import ALLOWANCE_SHARE, CONNECTIONS_SHARE, FLOOR_SHARE
from forebay.store.budgets.memory_budget import MemoryBudget, MemoryQuota, Owner
from forebay.store.budgets.memory_shares import LEVEL_BYTES, QUEUE_BYTES, STREAM_BYTES, MemoryShares
from forebay.store.budgets.quotas import Tenants
from forebay.store.listeners.client import CHANNEL_BYTES, CONSUMER_BYTES
from forebay.store.listeners.connections import PLAIN_BYTES, TLS_BYTES
from forebay.store.mqtt.wire.fields import string, with_length
from forebay.store.mqtt.wire.packets import CONNACK, CONNECT
from forebay.store.queueing.accounting import memory_usage
from support.store.hub import CONFIRMED, RecordingConsumer
from support.store.socketless import EVERYTHING, PASSWORD, SocketlessStore
from unit.store.permissions.clients import Amqp, Mqtt, RefusedError

FLEET = Owner("/", "fleet", "")
MIB = 1 << 20


@pytest.fixture
def store(tmp_path):
    store = SocketlessStore(tmp_path)
    store.spec = {"memory": {"limit": "128MiB"}, "messages": {"maxSize": "1MiB"}}
    store.user("fleet", EVERYTHING)
    store.user("other", EVERYTHING)
    return store


def leave_sessions(store, share):
    sessions = store.service._serving.mqtt.context.quotas.sessions
    sessions.charge(FLEET, 0, int(sessions.budget() * share))


async def declare(store, name):
    await store.session().declare_queue(pb.QueueDeclaration(name=name, durable=True))


async def assert_other_user_is_served(store):
    await Amqp(store).login("other")
    socket = store.connect("mqtt")
    body = string("MQTT") + b"\4\xc2\0\0" + string("dashboard") + string("other") + string(PASSWORD)
    socket.protocol.data_received(bytes([CONNECT]) + with_length(body))
    assert await socket.read(4) == bytes([CONNACK, 2, 0, 0])
    await store.session().bind(pb.Binding(exchange="amq.topic", destination="0", routing_key="0"))
    assert await store.publish(pb.Message(address="0"), user="other") == [CONFIRMED]


@pytest.mark.slow
async def test_queues_are_refused_when_sessions_have_used_up_the_budget(store):
    async def declare_many():
        for number in range(20):
            await declare(store, str(number))

    async with store.running():
        leave_sessions(store, 0.97)
        with pytest.raises(ResourceExhaustedError, match="queues, and the rest of the memory budget is used up"):
            await declare_many()
        assert store.service._connections.memory.free > 0
        await assert_other_user_is_served(store)


@pytest.mark.slow
async def test_store_above_its_budget_starts_whole_and_serves_clients(store, monkeypatch):
    async with store.running():
        for name in "012":
            await declare(store, name)
    shares = replace(MemoryShares.of(StoreSpec()), budget=QUEUE_BYTES)
    monkeypatch.setattr(MemoryShares, "of", lambda _: shares)
    async with store.running():
        assert store.session().broker.queue_names() == list("012")
        with pytest.raises(ResourceExhaustedError):
            await declare(store, "3")
        await assert_other_user_is_served(store)


async def test_channels_and_consumers_are_charged_until_they_end(store):
    async with store.running():
        await declare(store, "0")
        quota = store.service._connections.memory_quota
        peer = await Amqp(store).login("fleet")
        idle = quota.total_cost
        for number in range(2, 12):
            await peer.call(spec.Channel.Open(), number)
        with_channels = quota.total_cost
        for number in range(2, 6):
            await peer.call(spec.Basic.Consume(queue="0", consumer_tag="tag"), number)
        assert quota.total_cost == with_channels + 4 * CONSUMER_BYTES > idle
        await peer.call(spec.Basic.Cancel("tag"), 2)
        await peer.call(spec.Channel.Close(200, "", 0, 0), 3)
        with pytest.raises(RefusedError, match="403"):
            await peer.call(spec.Basic.Consume(queue="0", exclusive=True), 4)
        assert quota.total_cost == with_channels + CONSUMER_BYTES - 2 * CHANNEL_BYTES
        await peer.call(spec.Queue.Delete(queue="0"))
        assert quota.total_cost == with_channels - 2 * CHANNEL_BYTES
        peer.transport.protocol.connection_lost(None)
        assert quota.total_cost == 0


@pytest.mark.quick("channel")
@pytest.mark.parametrize("kind", ["channel", "consumer"])
async def test_full_budget_refuses_further_channels_and_consumers(store, kind):
    async def add_many(peer):
        for number in range(2, 100):
            await (peer.call(spec.Channel.Open(), number) if kind == "channel" else peer.call(consume))

    consume = spec.Basic.Consume(queue="0")
    async with store.running():
        await declare(store, "0")
        quota = store.service._connections.memory_quota
        quota.charge(Owner("/", "crowd", ""), 0, quota.budget())
        with pytest.raises(RefusedError, match=r"530 .*no room for another channel or consumer"):
            await add_many(await Amqp(store).login("fleet"))
        other = await Amqp(store).login("other")
        assert isinstance(await other.call(consume), spec.Basic.ConsumeOk)


async def test_device_with_a_will_resumes_its_session_above_the_budget(store):
    async with store.running():
        await Mqtt(store).login("fleet")
        leave_sessions(store, 1.1)
        await Mqtt(store).login("fleet", will_topic="status")


async def test_server_leaves_the_last_streams_to_the_budget(store, monkeypatch):
    async with store.running():
        service = store.service
        quota = service._connections.stream_quota
        streams = int(quota.budget() * 0.97 / (STREAM_BYTES + TLS_CONNECTION_BYTES))
        quota.charge(FLEET, streams, streams * STREAM_BYTES)
        connections = streams * TLS_CONNECTION_BYTES
        monkeypatch.setattr(service._connections.memory, "other_uses", [lambda: connections])
        quota.charge(FLEET, 0, quota.free)
        allowance = int(quota.budget() * ALLOWANCE_SHARE / 2)
        assert service.stream_limit() == (quota.total_cost + allowance) // STREAM_BYTES


@pytest.mark.slow
async def test_store_queues_count_against_the_budget(store):
    store.add("StoreQueue", "jobs", maxPriority=2)
    async with store.running():
        await store.apply()
        budget = store.service._connections.memory
        assert budget.size - budget.free == QUEUE_BYTES + 2 * LEVEL_BYTES


@pytest.mark.slow
async def test_pressure_begins_later_when_the_budget_is_full(store, monkeypatch):
    limit = 128 * MIB
    monkeypatch.setattr(memory, "resident_bytes", lambda: BASE_BYTES + headroom(limit) * 0.78)
    async with store.running():
        control = store.service._serving.hub.memory
        control.process = process = ProcessMemory()
        process.limit = limit
        control.check_process()
        assert process.pressure() is Pressure.HIGH
        leave_sessions(store, 0.95)
        control.check_process()
        assert process.pressure() is Pressure.NORMAL


@pytest.mark.parametrize("program_mib", [50, 90, 150])
async def test_full_budget_causes_no_pressure_with_a_program_of_any_size(store, monkeypatch, program_mib):
    store.spec = {"memory": {"limit": "256MiB"}}
    monkeypatch.setattr(memory, "_program_bytes", program_mib * MIB)
    async with store.running():
        hub = store.service._serving.hub
        control, shares = hub.memory, hub.memory.shares
        monkeypatch.setattr(memory, "resident_bytes", lambda: program_mib * MIB + shares.budget + shares.publishers)
        control.process = ProcessMemory()
        control.process.limit = 256 * MIB
        leave_sessions(store, 1)
        control.check_process()
        assert control.process.pressure() is Pressure.NORMAL
        assert hub.max_message_bytes == 16 * MIB


@pytest.mark.parametrize("limit", ["1GiB", "4GiB"])
def test_large_stores_keep_their_capacities_with_a_program_of_100_mib(monkeypatch, limit):
    spec = StoreSpec.model_validate({"memory": {"limit": limit}})
    documented = MemoryShares.of(spec)
    monkeypatch.setattr(memory, "_program_bytes", 100 * MIB)
    assert MemoryShares.of(spec) == documented


def test_larger_program_leaves_the_same_room_for_ids_and_mqtt_state(monkeypatch):
    spec = StoreSpec.model_validate({"memory": {"limit": "256MiB"}})
    before = MemoryShares.of(spec)
    monkeypatch.setattr(memory, "_program_bytes", 90 * MIB)
    after = MemoryShares.of(spec)
    assert after.budget < before.budget
    assert after.publishers == before.publishers
    assert after.budget / after.mqtt_weight == pytest.approx(before.budget / before.mqtt_weight)


async def test_traffic_gives_way_to_a_full_budget_and_returns(store):
    async with store.running():
        hub = store.service._serving.hub
        shares = hub.memory.shares
        for share, unsaved in (0.95, int(shares.budget * FLOOR_SHARE)), (-0.95, shares.unsaved):
            leave_sessions(store, share)
            hub._check_resources()
            assert hub._storage.indexes.memory_budget == unsaved
            hub.intake.pin(shares.intake // 2)
            assert hub.intake.exhausted == (share > 0)
            hub.intake.pin(-shares.intake // 2)


@pytest.mark.parametrize(("resident", "is_limited"), [(0.74, False), (0.76, True)])
async def test_full_budget_limits_deliveries_only_near_the_alarm(store, monkeypatch, resident, is_limited):
    limit = 128 * MIB
    monkeypatch.setattr(memory, "resident_bytes", lambda: BASE_BYTES + headroom(limit) * resident)
    monkeypatch.setattr(memory_usage, "HELD_RUN_OVERHEAD", 2 * MIB)
    async with store.running():
        await declare(store, "0")
        hub = store.service._serving.hub
        await store.publish(pb.Message(exchange="", address="0"))
        await RecordingConsumer(hub, "0").deliveries(1)
        hub.memory.process = ProcessMemory()
        hub.memory.process.limit = limit
        leave_sessions(store, 1)
        hub.memory.check()
        assert hub.queue("0").live.dispatcher.limited == is_limited


@pytest.mark.parametrize(
    ("limit", "queues", "streams", "plain", "tls", "definitions_mib", "mqtt_mib"),
    [
        ("256MiB", 2457, 3276, 4915, 2048, 19, 86),
        ("1GiB", 12_288, 16_384, 24_576, 10_240, 96, 624),
        ("4GiB", 51_609, 68_812, 103_219, 43_008, 403, 2620),
    ],
)
def test_released_capacities_hold_by_themselves(limit, queues, streams, plain, tls, definitions_mib, mqtt_mib):
    shares = MemoryShares.of(StoreSpec.model_validate({"memory": {"limit": limit}}))
    sizes = queues * QUEUE_BYTES, streams * STREAM_BYTES, plain * PLAIN_BYTES, tls * (PLAIN_BYTES + TLS_BYTES)
    for size in (*sizes, definitions_mib * MIB):
        quota = MemoryQuota(MemoryBudget(Tenants(frozenset("/")), lambda: shares), "items")
        quota.charge(FLEET, 1, size - 1)
        assert not quota.check(FLEET, 1, 1)
    assert shares.budget * CONNECTIONS_SHARE >= plain // 5 * PLAIN_BYTES
    assert shares.budget / shares.mqtt_weight >= mqtt_mib * MIB
