"""A lone message takes few Python calls and one sync, with every protocol and queue option.

Each limit on a total of calls is about a quarter above the count, so that it catches only a lost fast path. Raise a
limit rather than inline a helper: a call takes some 40 ns, and the benchmarks measure speed.
"""

import asyncio
import sys
from collections import Counter
from contextlib import contextmanager
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from pika.spec import Basic, Confirm, Connection

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.grpc.servicer import StoreServicer
from forebay.store.queueing.commit.schedule import CommitSchedule
from forebay.store.queueing.publishing.messages import read_batch
from support.store.amqp_peer import AmqpPeer
from support.store.broker import BrokerHarness
from support.store.hub import ACK, RecordingConsumer, message, queue
from support.store.socketless import EVERYTHING, SocketlessStore
from unit.store.grpc.streams import Requests
from unit.store.mqtt.peers import QOS_1, connect
from unit.store.permissions.clients import Amqp

OPTIONS = {
    "plain": ({}, 0),
    "ttl": ({"ttl_ms": 3_600_000}, 20),
    "limits": ({"max_length": 1000, "max_bytes": 1 << 20, "overflow": "reject-publish"}, 30),
    "priorities": ({"max_priority": 10}, 60),
    "delivery limit": ({"delivery_limit": 20, "dead_letter_address": "dead"}, 15),
    "single active consumer": ({"single_active_consumer": True}, 0),
}
"""The settings of a queue, and the further calls that they may take."""


@pytest.fixture(autouse=True)
def no_timed_commits(monkeypatch):
    """On a slow machine, acknowledgements would get a commit of their own before the next message arrives."""
    monkeypatch.setattr(CommitSchedule, "_on_timer", lambda schedule: None)


@contextmanager
def counted_calls():
    calls = Counter()

    def count(frame, event, _):
        if event == "call" and frame.f_globals.get("__name__", "").startswith("forebay."):
            calls[frame.f_code.co_qualname] += 1

    sys.setprofile(count)
    try:
        yield calls
    finally:
        sys.setprofile(None)


async def amqp(core):
    peer = await AmqpPeer(core).open()
    await peer.call(Confirm.Select())
    await peer.call(Basic.Consume(0, "orders", "worker"))

    async def round_trip(number):
        headers = {"id": f"task-{number}", "limits": [None, None], **{f"header-{n}": n for n in range(13)}}
        peer.publish(b"x", headers=headers, correlation_id=f"task-{number}", priority=3, expiration="3600000")
        assert {(await peer.receive()).NAME for _ in range(2)} == {"Basic.Ack", "Basic.Deliver"}
        peer.send(Basic.Ack(number))

    return round_trip


class GrpcPeer:
    """A named publisher and a quiet consumer of one queue, on the handlers of the real streams."""

    def __init__(self, servicer, name):
        self._name = name
        start = {"queue": name, "prefetch": 10, "credit": 10, "quiet": True}
        self._published = Requests()
        self._settled = Requests(pb.ConsumeRequest(start=start))
        context = SimpleNamespace(auth_context=dict, peer=lambda: "test")
        self._confirms = servicer.Publish(self._published, context)
        self._deliveries = servicer.Consume(self._settled, context)

    async def round_trip(self, number):
        messages = [message(self._name, b"x", headers={"id": f"task-{number}"}, priority=3)]
        request = pb.PublishRequest(publisher=self._name, first=number, messages=messages)
        if number == 1:
            await anext(self._confirms)
            await anext(self._deliveries)
        self._published.send(read_batch(request.SerializeToString()))
        assert (await anext(self._confirms)).confirms[0].outcome == pb.OUTCOME_CONFIRMED
        assert pb.ConsumeResponse.FromString(await anext(self._deliveries)).deliveries
        self._settled.send(pb.ConsumeRequest(credit=1, settlements=[{"first": number, "count": 1, "disposition": ACK}]))


def grpc_peers(core, names):
    connections = Mock()
    connections.stream_quota.check.return_value = ""
    servicer = StoreServicer(lambda: core.broker, Mock(), lambda _: UNRESTRICTED, connections, list, list)
    return [GrpcPeer(servicer, name) for name in names]


async def grpc(core):
    return grpc_peers(core, ["orders"])[0].round_trip


async def mqtt(core):
    device = await connect(core, clean=True)
    consumer = RecordingConsumer(core.hub, "orders")

    async def round_trip(number):
        await device.publish(QOS_1, b"x")
        await consumer.deliveries(number)
        consumer.settle(number)

    return round_trip


@pytest.mark.quick("mqtt-275-delivery limit")
@pytest.mark.parametrize(("settings", "extra_calls"), OPTIONS.values(), ids=OPTIONS)
@pytest.mark.parametrize(("protocol", "max_calls"), [(amqp, 305), (grpc, 340), (mqtt, 275)])
async def test_lone_message_takes_few_calls_and_one_sync(protocol, max_calls, settings, extra_calls):
    core = BrokerHarness()
    core.checked = False
    hub = await core.open(queue("orders", **settings))
    stats = hub._storage.wal.stats
    call_counts = []
    sync_counts = []
    try:
        round_trip = await protocol(core)
        await round_trip(1)
        for number in range(2, 22):
            syncs_before = stats.syncs
            with counted_calls() as calls:
                await round_trip(number)
            call_counts.append(calls.total())
            sync_counts.append(stats.syncs - syncs_before)
    finally:
        await core.close()
    # Timers add work to some round trips, depending on the machine's speed.
    assert min(sync_counts) == 1
    assert 0 < min(call_counts) <= max_calls + extra_calls, calls


@pytest.mark.slow
async def test_grpc_messages_for_many_queues_share_a_batch():
    names = [f"queue-{number}" for number in range(30)]
    core = BrokerHarness()
    core.checked = False
    await core.open(*map(queue, names))
    call_counts = []
    try:
        peers = grpc_peers(core, names)
        for number in range(1, 7):
            with counted_calls() as calls:
                await asyncio.gather(*(peer.round_trip(number) for peer in peers))
            call_counts.append(calls.total() / len(names))
    finally:
        await core.close()
    assert calls["MessageRouter.publish"] == 1
    assert min(call_counts) <= 265, calls


async def test_short_amqp_connection_asks_the_memory_budget_once_and_encodes_no_table(tmp_path):
    store = SocketlessStore(tmp_path)
    store.user("shop", EVERYTHING)
    async with store.running():
        for _ in range(2):
            with counted_calls() as calls:
                peer = await Amqp(store).login("shop")
                await peer.call(Connection.Close(200, "", 0, 0), 0)
    assert calls["MemoryQuota.check"] == 1
    assert calls["Handshake.start"] == 1
    assert not calls["table"]
