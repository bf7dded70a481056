"""Shovels between Stores: content, order, back-pressure, dead letters, deduplication and configuration."""

import shutil
from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import Mock

import pika
import pytest
from cryptography import x509

from forebay.cli.options import Output
from forebay.cli.shovel.views import show_status
from forebay.client import Message, Store, make_message
from forebay.common.errors import InvalidArgumentError
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.pb.store.v1.store_pb2 import MqttOrigin, Origin
from forebay.shovel import reporting
from forebay.shovel.store_source import PREFETCH, QueueReader
from integration.shovel.conftest import (
    BODIES,
    DEAD_LETTER,
    LocalStore,
    bodies,
    depth,
    messages,
    numbered,
    publish,
    until_depth,
)
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.peers.mqtt_client import connect_mqtt

pytestmark = pytest.mark.slow
SMALL = {"messages": {"maxSize": "1KB"}}


async def reasons(shovel):
    return {each.reason: each.message for each in await shovel.degradations()}


async def test_amqp_properties_are_copied_but_neither_route_nor_delay_the_copy(deployment, source):
    target = await deployment.store("target", {"out": {"bindings": ["in"]}})
    amqp = b"".join(pika.BasicProperties(message_id="7", headers={"x-forebay-delay": 3_600_000}).encode())
    async with Store.connect(source.address) as store:
        await store.publish_message(Message(exchange="", address="in", delay_ms=1, amqp_properties=amqp))
    await deployment.shovel(destination={"store": {"name": "target"}})
    [moved] = await messages(target, "out", 1)
    copied = pika.BasicProperties(message_id="7", headers={"x-forebay-delay": 3_600_000, "x-shovel-hops": "1"})
    assert (moved.amqp_properties, moved.headers["x-shovel-hops"]) == (b"".join(copied.encode()), "1")


async def test_mqtt_sender_and_properties_are_forwarded_but_not_retained(deployment, source, target):
    source.enable_mqtt()
    await source.applied()
    async with connect_mqtt(source.mqtt_port, "oven") as device:
        device.publish(1, "in", b"180", 1, headers={"a": "b"}, retain=True)
        await device.read()
    await deployment.shovel()
    [moved] = await messages(target, "out", 1)
    assert moved.mqtt == MqttOrigin(client_id="oven", user="guest", qos=1, properties=b"&\0\1a\0\1b", forwarded=True)


@pytest.mark.quick
async def test_bodies_and_properties_arrive_unchanged(deployment, source, capsys):
    target = await deployment.store("target", {"out": {"bindings": ["in.*"]}})
    await publish(source, BODIES, "in.eu", headers={"k": "ü\n"}, priority=2, ttl=3600)
    shovel = await deployment.shovel(destination={"store": {"name": "target"}})
    moved = await messages(target, "out", len(BODIES))
    assert [each.body for each in moved] == BODIES
    assert {(each.address, each.headers["k"], each.priority) for each in moved} == {("in.eu", "ü\n", 2)}
    assert all(3_000_000 < each.ttl_ms <= 3_600_000 for each in moved)
    await until_depth(source, "in", 0)
    await shovel.until(lambda view: view.state == pb.SHOVEL_STATE_RUNNING)
    assert await shovel.metric("forebay_shovel_delivered_total") == len(BODIES)
    await show_status(shovel.address, None, Output.TABLE)
    assert "delivered 5 (0 duplicates), dead-lettered 0" in capsys.readouterr().out


async def test_a_full_destination_holds_messages_in_the_source_and_keeps_their_order(deployment, source):
    target = await deployment.store("target", {"out": {"maxLength": 40, "overflow": "RejectPublish"}})
    await publish(source, numbered(0, 200))
    shovel = await deployment.shovel(maxLag="1s")
    view = await shovel.until(lambda view: view.destination.problem and view.lagging)
    assert (view.state, view.backlog, await depth(target, "out")) == (pb.SHOVEL_STATE_RETRYING, 200, 40)
    received = []
    async with target.client() as store, store.consume("out", prefetch=25) as consumer:
        while len(received) < 200:
            for delivery in await consumer.read():
                received.append(delivery.body)
                delivery.ack()
    assert received == numbered(0, 200)
    await shovel.until(lambda view: not (view.backlog or view.lagging or view.destination.problem))


@pytest.mark.parametrize(("pause", "expected"), [(False, ["Behind"]), (True, [])])
def test_a_running_shovel_that_lags_warns_but_is_not_degraded(pause, expected):
    spec = SimpleNamespace(pause=pause, max_lag=timedelta(minutes=1), endpoints=dict)
    healthy = SimpleNamespace(problem="")
    progress = Mock(
        lag=61.0, health={}, destination=healthy, dead_letter=healthy, dead_lettered_at=None, expired_at=None
    )
    shovel = SimpleNamespace(spec=spec, metadata=SimpleNamespace(name="shovel"))
    assert [each.reason for each in reporting.warnings(shovel, progress)] == expected
    assert not list(reporting.degradations(shovel, progress, 0.0, None))


async def test_large_messages_are_not_read_far_ahead(deployment, source, monkeypatch):
    read, original = [], QueueReader.read

    async def counting(self):
        read.extend(batch := await original(self))
        return batch

    monkeypatch.setattr(QueueReader, "read", counting)
    target = await deployment.store("target", {})
    await publish(source, [bytes([number]) * (1 << 20) for number in range(30)])
    shovel = await deployment.shovel()
    await shovel.until(lambda view: view.destination.failures >= 3)
    assert len(read) <= 3
    target.queue("out")
    await target.applied()
    await until_depth(target, "out", 30)


async def test_undeliverable_messages_are_dead_lettered_with_their_reasons(deployment, source):
    target = await deployment.store("target", {"out": {"bindings": ["in"]}}, **SMALL)
    await publish(source, [b"first", b"x" * 2000], headers={"k": "v"}, ttl=3600)
    await publish(source, [b"unbound"], "in.other")
    await publish(source, [b"last"])
    shovel = await deployment.shovel(destination={"store": {"name": "target"}}, deadLetter=DEAD_LETTER)
    large, unbound = await messages(source, "dead", 2)
    await until_depth(source, "in", 0)
    assert await bodies(target, "out", 2) == [b"first", b"last"]
    assert (large.body, large.headers["k"], large.HasField("ttl_ms")) == (b"x" * 2000, "v", False)
    assert "maxSize" in large.headers["x-shovel-reason"]
    assert "no queue is bound" in unbound.headers["x-shovel-reason"]
    assert (unbound.headers["x-shovel-address"], unbound.headers["x-shovel-name"]) == ("in.other", "mover")
    assert list(await reasons(shovel)) == ["MessagesDeadLettered"]


async def test_undeliverable_message_blocks_a_shovel_without_a_dead_letter_target(deployment, source):
    target = await deployment.store("target", {"out": {}}, **SMALL)
    await publish(source, [b"first", b"x" * 2000, b"last"])
    shovel = await deployment.shovel()
    assert "spec.deadLetter" in (await eventually(lambda: reasons(shovel)))["MessageUndeliverable"]
    assert await depth(source, "in") == 3
    target.spec["messages"] = {"maxSize": "1MB"}
    await target.applied()
    await until_depth(source, "in", 0)
    assert sorted(await bodies(target, "out", 3)) == [b"first", b"last", b"x" * 2000]


@pytest.mark.parametrize("role", ["destination", "deadLetter"])
async def test_a_message_that_comes_back_to_the_source_queue_does_not_circulate(deployment, role):
    source = await deployment.store("source", {"in": {"bindings": ["in.#"]}, "safe": {}})
    await deployment.store("target", {})

    def spec(address):
        back = {"name": "source", "address": address}
        if role == "destination":
            return {"destination": {"store": back}}
        return {"destination": {"store": {"name": "target"}}, "deadLetter": back}

    await publish(source, [b"one"])
    shovel = await deployment.shovel(**spec("in.again"))

    async def stopped():
        return (await reasons(shovel)).get("MessageUndeliverable")

    assert "the source queue is bound to the routing key 'in.again'" in await eventually(stopped)
    view = await shovel.view()
    assert view.delivered + view.dead_lettered == 1
    shovel.spec |= spec("safe")
    await shovel.applied()
    assert await bodies(source, "safe", 1) == [b"one"]


async def test_full_prefetch_window_of_redelivered_messages_is_deduplicated(deployment, source, target, monkeypatch):
    """Messages that arrived at different times have scattered sequence numbers; a queue tracks only a limited count."""
    read = QueueReader.read

    async def scattered(self):
        return [each._replace(number=2 * each.number) for each in await read(self)]

    async def drop_ack(self, batch):
        """Lose the acknowledgement, as a source that is cut off does."""

    monkeypatch.setattr(QueueReader, "read", scattered)
    await publish(source, numbered(0, PREFETCH + 10))
    with monkeypatch.context() as patch:
        patch.setattr(QueueReader, "ack", drop_ack)
        shovel = await deployment.shovel()
        await until_depth(target, "out", PREFETCH)
        await shovel.stop()
    await shovel.start()
    await until_depth(source, "in", 0)
    assert await depth(target, "out") == PREFETCH + 10


async def test_a_missing_source_is_reported_until_it_exists(deployment, target, monkeypatch):
    monkeypatch.setattr(reporting, "GRACE_SECONDS", 0)
    source = await deployment.store("source", {})
    shovel = await deployment.shovel()
    assert "source Store source, queue in" in (await eventually(lambda: reasons(shovel)))["SourceFailing"]
    source.queue("in")
    await source.applied()
    await publish(source, [b"late"])
    assert await bodies(target, "out", 1) == [b"late"]
    await shovel.until(lambda view: not view.source.problem)


async def test_redelivered_messages_are_stored_once_whatever_their_priorities(deployment, source, target, monkeypatch):
    async def drop_ack(self, batch):
        """Lose the acknowledgement, as a crash after the confirm does."""

    for priority in (0, 2, 0, 1):
        await publish(source, [b"old %d" % priority], priority=priority)
    with monkeypatch.context() as patch:
        patch.setattr(QueueReader, "ack", drop_ack)
        shovel = await deployment.shovel()
        await until_depth(target, "out", 4)
        await shovel.stop()
    for priority in (3, 1, 0):
        await publish(source, [b"new %d" % priority], priority=priority)
    await shovel.start()
    await until_depth(source, "in", 0)
    assert await bodies(target, "out", 7) == [b"old 2", b"old 1", b"old 0", b"old 0", b"new 3", b"new 1", b"new 0"]
    assert (await shovel.view()).duplicates == 4


@pytest.mark.parametrize("event", ["recreated", "restored", "not durable", "restored with an earlier clock"])
async def test_reused_source_positions_are_not_treated_as_duplicates(deployment, target, event, monkeypatch):
    source = await deployment.store("source", {"in": {"durable": event != "not durable"}})
    await source.stop()
    backup = shutil.copytree(source.data, deployment.directory() / "backup")
    await source.start()
    await deployment.shovel()
    await publish(source, numbered(0, 5))
    await until_depth(target, "out", 5)
    await until_depth(source, "in", 0)
    await source.stop()
    if event != "not durable":
        shutil.rmtree(source.data)
    if event == "recreated":
        source.uids.clear()
    elif event.startswith("restored"):
        shutil.copytree(backup, source.data)
    if event.endswith("clock"):
        monkeypatch.setattr("forebay.store.queueing.hub.QueueHub._now_ms", 1_000_000_000_000)
    await source.start()
    await publish(source, numbered(5, 10))
    assert await bodies(target, "out", 10) == numbered(0, 10)


async def test_shovel_applies_pause_and_redirect_but_rejects_an_invalid_spec(deployment, source, capsys):
    target = await deployment.store("target", {"out": {}, "other": {}})
    shovel = await deployment.shovel(pause=True)
    await publish(source, [b"one"])
    await show_status(shovel.address, None, Output.TABLE)
    assert "is paused: backlog unknown" in capsys.readouterr().out
    shovel.spec |= {"pause": False, "destination": {"store": {"name": "target", "address": "other"}}}
    await shovel.applied()
    assert await bodies(target, "other", 1) == [b"one"]
    shovel.spec["destination"] = {"store": {"name": "source"}}
    assert "leads back to the source" in (await shovel.apply())["Shovel/mover"].violations[0].description
    await publish(source, [b"two"])
    assert await bodies(target, "other", 2) == [b"one", b"two"]
    assert await depth(target, "out") == 0


async def test_remote_store_is_called_with_the_client_certificate_from_a_secret(deployment, source):
    authority = CertificateAuthority()
    served = authority.write(deployment.directory(), "office", x509.DNSName("office.example"))
    issued = authority.write(deployment.directory(), "branch", x509.DNSName("branch.example"))

    class SecureStore(LocalStore):
        def _settings(self):
            settings = super()._settings()
            return replace(settings, grpc=replace(settings.grpc, tls=served))

    remote = await deployment.store("", {"out": {}}, SecureStore, access=[{"principal": "branch.example"}])
    remote_spec = {"endpoint": remote.address, "serverName": "office.example", "secretRef": {"name": "office"}}
    shovel = await deployment.shovel(destination={"store": {"remote": remote_spec, "address": "out"}})
    assert list(await reasons(shovel)) == ["NotConfigured"]
    shovel.secrets["office"] = {name: (issued / name).read_text() for name in ("tls.crt", "tls.key", "ca.crt")}
    await shovel.applied()
    await publish(source, [b"far"])
    await until_depth(source, "in", 0)
    async with Store.connect(f"office.example@{remote.address}", issued) as store:
        assert [each.message.body for each in await store.get("out")] == [b"far"]
    await shovel.stop()
    assert not list(shovel.data.rglob("tls.key"))


@pytest.mark.parametrize(
    ("origin", "field"),
    [
        ({"publisher": "", "numbers": [1, 2]}, "origin.publisher"),
        ({"publisher": "p", "numbers": [1]}, "origin.numbers"),
        ({"publisher": "p", "numbers": [2, 2]}, "origin.numbers"),
    ],
)
async def test_a_store_refuses_an_invalid_origin(target, origin, field):
    async with target.client() as store:
        with pytest.raises(InvalidArgumentError, match=field):
            await store.publish_batch([make_message("out", b"")] * 2, Origin(**origin))
    assert await depth(target, "out") == 0


async def test_queue_with_an_ordering_key_is_moved_whole_and_in_the_order_of_each_key(deployment, target):
    source = await deployment.store("source", {"in": {"orderingKey": "header:account"}})
    accounts = "aaaabacbbaac"
    async with Store.connect(source.address) as store:
        for number, account in enumerate(accounts):
            await store.publish("in", b"%d" % number, headers={"account": account})
    await deployment.shovel()
    moved = [(each.headers["account"], int(each.body)) for each in await messages(target, "out", len(accounts))]
    assert sorted(moved, key=lambda each: each[0]) == sorted(zip(accounts, range(len(accounts)), strict=True))
