"""The cases in which the MQTT server must not drop, trim or delete, although it does so in a similar case."""

from unittest.mock import Mock

import pytest

from forebay.api.v1alpha1 import BacklogOverflow
from forebay.common.errors import FailedPreconditionError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.mqtt.administration import MqttAdministration
from forebay.store.mqtt.backlogs.offline_backlogs import OfflineBacklogs
from forebay.store.mqtt.backlogs.trimmer import Trimmer
from forebay.store.mqtt.wire.fields import string, with_length
from forebay.store.mqtt.wire.packets import DISCONNECT, PUBACK, RETAIN
from support.common.fake_clock import settle
from support.store.broker import FakeUser
from support.store.mqtt_groups import GROUP, QUEUE, unsubscribe
from support.store.mqtt_limits import Device, ShopUser, bind_small_queue, bodies, publish, trim
from unit.store.mqtt.peers import FIRST, QOS_1, TOPIC, configure, connect, subscriber


async def assert_not_acknowledged(core, peer):
    """An MQTT 3 client would take any answer for a confirm."""
    await core.until(lambda: peer.transport.unread or peer.transport.is_closing())
    assert not peer.transport.unread


@pytest.mark.parametrize("topic", ["forbidden", "a/#"])
async def test_unacceptable_message_is_not_acknowledged_if_keeping_is_off(core, topic):
    configure(core, keep_refused_messages=False)
    peer = await connect(core, user=Device())
    peer.send(QOS_1, string(topic) + FIRST)
    await assert_not_acknowledged(core, peer)


async def test_oversized_packet_is_not_acknowledged_if_keeping_is_off(core, monkeypatch):
    configure(core, keep_refused_messages=False)
    monkeypatch.setattr(core.broker, "size_problem", lambda size: "too large" * (size > 1000))
    peer = await connect(core)
    packet = bytes([QOS_1]) + with_length(TOPIC + FIRST + bytes(2000))
    peer.transport.protocol.data_received(packet[:100])
    await settle()
    assert (peer.transport.is_closing(), peer.transport.unread) == (True, b"")


async def test_message_that_can_never_fit_one_queue_is_not_acknowledged_if_keeping_is_off(core):
    configure(core, keep_refused_messages=False)
    await bind_small_queue(core, max_length_bytes=10, overflow="reject-publish")
    peer = await connect(core)
    peer.send(QOS_1, TOPIC + FIRST + bytes(50))
    await assert_not_acknowledged(core, peer)
    assert await core.contents("orders") == []


async def test_message_that_can_be_retained_later_is_not_dropped(core):
    configure(core, drop_refused_messages=True, max_retained_bytes=1000)
    peer = await connect(core)
    assert await peer.publish(QOS_1 | RETAIN, bytes(600), "first") == (PUBACK, FIRST)
    await core.mqtt.sessions.dispatcher.catch_up()
    peer.send(QOS_1 | RETAIN, string("second") + FIRST + bytes(600))
    await assert_not_acknowledged(core, peer)


async def test_offline_backlog_far_above_the_limit_is_not_trimmed_by_default(core):
    (await subscriber(core, name="viewer", pattern="camera")).send(DISCONNECT)
    (await subscriber(core, name="oven", pattern="commands")).send(DISCONNECT)
    await publish(core, "commands", b"on")
    await publish(core, "camera", *bodies(100))
    configure(core, max_backlog_bytes=1000)
    assert await trim(core) == 0
    assert not OfflineBacklogs(core.mqtt).may_drop("/")
    assert await (await connect(core, "viewer")).payloads(100) == bodies(100)


async def test_trimming_takes_no_more_unacknowledged_messages_than_it_needs(core):
    configure(core, backlog_overflow=BacklogOverflow.TRIM_OFFLINE)
    peer = await subscriber(core, pattern="camera")
    await publish(core, "camera", *bodies(20))
    await peer.payloads(20)
    peer.send(DISCONNECT)
    await core.until(peer.transport.is_closing)
    await OfflineBacklogs(core.mqtt).free("/", lambda: 1)
    assert 0 < await trim(core) <= 4


async def test_queue_of_a_shared_subscription_is_not_erased_while_the_store_stops(core):
    member = await subscriber(core, pattern=GROUP)
    core.mqtt.context.stopping = True
    await unsubscribe(member)
    await core.broker.queues.idle(QUEUE)
    assert QUEUE in core.broker.queues.by_name


class Colleague(FakeUser):
    name = "colleague"


async def test_session_of_another_user_with_the_same_client_id_is_not_deleted(core):
    for user in FakeUser(), Colleague():
        await connect(core, user=user)
    administration = MqttAdministration(core.mqtt, list, Mock())
    with pytest.raises(FailedPreconditionError, match="name the user"):
        await administration.delete_sessions(UNRESTRICTED, pb.DeleteSessionRequest(client_id="device"))
    await administration.delete_sessions(UNRESTRICTED, pb.DeleteSessionRequest(client_id="device", user="colleague"))
    await core.restart(clean=True)
    assert [key.user for key in core.mqtt.sessions.by_key] == ["guest"]


async def test_retained_message_is_not_deleted_because_of_another_virtual_host(core):
    core.broker.set_hosts(["shop"])
    for user, topic in (FakeUser(), "ours"), (ShopUser(), "theirs"):
        await (await connect(core, user=user)).publish(QOS_1 | RETAIN, b"on", topic)
    await core.mqtt.sessions.dispatcher.catch_up()
    administration = MqttAdministration(core.mqtt, lambda: ["/", "shop"], Mock())
    request = pb.DeleteRetainedRequest(filter="#", virtual_host="/")
    assert await administration.delete_retained(core.session(), request) == 1
    assert core.mqtt.sessions.dispatcher.retained.count == 1


async def test_shortage_of_memory_spares_a_short_queue_of_messages_with_qos_0(core):
    long, short = Mock(), Mock()
    for session, weight in (long, 10**12), (short, 100):
        session.outbox.weight = weight
    log = Mock(entry_bytes=lambda: 0 if long.outbox.shed.called else 10**12)
    Trimmer(core.mqtt.context, log, Mock(), Mock(), [long, short], Mock()).limit_memory()
    assert (long.outbox.shed.called, short.outbox.shed.called) == (True, False)


async def test_full_virtual_host_costs_no_client_of_another_its_messages_with_qos_0(core):
    ours, theirs = Mock(), Mock()
    ours.key.host, theirs.key.host = "/", "shop"
    space = Mock(measure=Mock(side_effect=[{"shop": [Mock()]}, {}]))
    space.half_full.return_value = space.group_bytes = {}
    await Trimmer(core.mqtt.context, Mock(count=0, size_bytes=0), Mock(grown=()), space, [ours, theirs], Mock()).run()
    assert (ours.outbox.drop_transient.called, theirs.outbox.drop_transient.called) == (False, True)
