"""`spec.minInSyncReplicas` holds back the confirms of every protocol."""

import asyncio

import pytest
from pika.spec import Basic, Confirm, Tx

from forebay.store.mqtt.wire.packets import PUBACK, PUBREC
from forebay.store.replication.minimum_replicas import MinimumReplicas
from support.common.fake_clock import settle
from support.store.amqp_peer import AmqpPeer
from support.store.broker import BrokerHarness
from support.store.hub import CONFIRMED, RecordingPublisher, message, queue
from unit.store.mqtt.peers import FIRST, QOS_1, QOS_2, connect


async def grpc(core):
    publisher = RecordingPublisher(core.hub)
    publisher.send([message("orders", b"x")])
    assert await publisher.outcomes(1) == [CONFIRMED]


async def amqp_confirm(core):
    peer = await AmqpPeer(core).open()
    await peer.call(Confirm.Select())
    peer.publish(b"x")
    assert isinstance(await peer.receive(), Basic.Ack)


async def amqp_transaction(core):
    peer = await AmqpPeer(core).open()
    await peer.call(Tx.Select())
    peer.publish(b"x")
    assert isinstance(await peer.call(Tx.Commit()), Tx.CommitOk)


async def mqtt_qos_1(core):
    assert await (await connect(core, clean=True)).publish(QOS_1, b"x") == (PUBACK, FIRST)


async def mqtt_qos_2(core):
    assert await (await connect(core, clean=True)).publish(QOS_2, b"x") == (PUBREC, FIRST)


@pytest.fixture
async def core():
    """A broker that has the two replicas that it requires."""
    harness = BrokerHarness()
    harness.minimum = MinimumReplicas(harness.clock, lambda: harness.hub.minimum_changed())
    harness.minimum.require(2)
    harness.minimum.count(2)
    await harness.open(queue("orders"))
    yield harness
    await harness.close()


@pytest.mark.quick("grpc", "amqp_confirm")
@pytest.mark.parametrize("publish", [grpc, amqp_confirm, amqp_transaction, mqtt_qos_1, mqtt_qos_2])
async def test_message_in_flight_is_confirmed_only_once_enough_replicas_are_in_sync_again(core, monkeypatch, publish):
    def admit_and_lose_the_mirror(*arguments):
        core.minimum.count(1)
        return admit(*arguments)

    live = core.hub.queue("orders").live
    admit = live.admit
    monkeypatch.setattr(live, "admit", admit_and_lose_the_mirror)
    publishing = asyncio.ensure_future(publish(core))
    await core.until(lambda: core.status("orders").ready or publishing.done())
    await core.hub.flush()
    await settle()
    assert not publishing.done()
    core.minimum.count(2)
    await asyncio.wait_for(publishing, 10)
