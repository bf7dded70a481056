"""With `BlockPublishers`, only the common space bounds the backlogs of sessions and shared subscriptions."""

import pytest

from forebay.api.v1alpha1 import BacklogOverflow, MqttSettings
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import DISCONNECT, PUBACK, PUBLISH
from support.store.mqtt_groups import GROUP, QUEUE
from support.store.mqtt_limits import ShopUser, bodies, publish
from unit.store.mqtt.peers import FIRST, QOS_1, configure, connect, subscriber

TRIM = BacklogOverflow.TRIM_OFFLINE


@pytest.fixture
def low_defaults(monkeypatch):
    monkeypatch.setattr(MqttSettings, "qos_0_limits", property(lambda self: (self.max_session_messages or 4, 1 << 20)))


async def abandon(core, **options):
    peer = await subscriber(core, **options)
    peer.send(DISCONNECT)
    await core.until(peer.transport.is_closing)


async def measure(core):
    core.mqtt.sessions.subscriptions.groups.limits.update()
    core.mqtt.space.count_groups()
    await core.mqtt.sessions.dispatcher.trimmer.run(everywhere=True)


def test_default_limits_apply_only_to_qos_0_and_with_trim_offline():
    assert MqttSettings().qos_0_limits == MqttSettings(backlogOverflow=TRIM).session_limits == (100_000, 128 << 20)
    assert min(MqttSettings().session_limits) > 1 << 50


@pytest.mark.usefixtures("low_defaults")
@pytest.mark.parametrize("pattern", ["jobs", GROUP])
@pytest.mark.parametrize(
    ("settings", "kept"), [({}, 9), ({"backlog_overflow": TRIM}, 4), ({"max_session_messages": 3}, 3)]
)
async def test_backlog_loses_messages_only_if_the_manifest_says_so(core, pattern, settings, kept):
    configure(core, **settings)
    await abandon(core, pattern=pattern)
    await measure(core)
    assert await publish(core, "jobs", *bodies(9)) == {pb.OUTCOME_CONFIRMED}
    await measure(core)
    assert await (await connect(core)).payloads(kept) == bodies(9)[-kept:]


@pytest.mark.usefixtures("low_defaults")
async def test_qos_0_keeps_its_bound_beside_an_unlimited_backlog(core):
    busy = await subscriber(core, pattern="jobs")
    busy.transport.protocol.pause_writing()
    sensor = await connect(core, "sensor")
    for body in bodies(3):
        sensor.send(PUBLISH, string("jobs") + body)
    await publish(core, "jobs", *bodies(9))
    await measure(core)
    assert core.mqtt.context.drops["session-limit"] == 3
    busy.transport.protocol.resume_writing()
    assert await busy.payloads(9) == bodies(9)


async def test_full_group_holds_up_only_its_own_publishers_until_it_is_purged(core):
    core.broker.set_hosts(["shop"])
    configure(core, max_backlog_bytes=2000)
    await abandon(core, pattern=GROUP)
    live = await subscriber(core, name="live", pattern="$share/g/news")
    tenant = await subscriber(core, pattern="jobs", user=ShopUser())
    await publish(core, "jobs", *bodies(40))
    await measure(core)
    assert f"the queue '{QUEUE}'" in core.mqtt.space.full["/"]
    assert await publish(core, "jobs", b"refused") == {pb.OUTCOME_REFUSED}
    assert await publish(core, "orders", b"x") == await publish(core, "news", b"x") == {pb.OUTCOME_CONFIRMED}
    assert await publish(core, "jobs", b"x", exchange="shop::amq.topic") == {pb.OUTCOME_CONFIRMED}
    assert await live.payloads(1) == await tenant.payloads(1) == [b"x"]
    camera = await connect(core, "camera")
    camera.send(QOS_1, string("jobs") + FIRST + b"waits")
    assert (await core.contents(QUEUE), camera.transport.unread) == (bodies(40), b"")
    await core.hub.queue(QUEUE).purge()
    await measure(core)
    camera.transport.protocol.tick(0)
    assert (await camera.receive(), await core.contents(QUEUE)) == ((PUBACK, FIRST), [b"waits"])


async def test_group_costs_no_offline_session_its_messages_with_trim_offline(core):
    configure(core, max_backlog_bytes=2000, backlog_overflow=TRIM)
    await abandon(core, pattern=GROUP)
    await abandon(core, name="oven", pattern="commands")
    await publish(core, "jobs", *bodies(40))
    await publish(core, "commands", *bodies(3))
    await measure(core)
    assert await (await connect(core, "oven")).payloads(3) == bodies(3)


async def test_half_used_space_names_the_largest_backlog_until_it_is_delivered(core):
    configure(core, max_backlog_bytes=4000)
    await abandon(core, name="gone", pattern="jobs")
    await publish(core, "jobs", *bodies(10))
    await measure(core)
    assert not core.mqtt.space.filling
    await publish(core, "jobs", *bodies(25))
    await measure(core)
    assert not core.mqtt.space.full
    assert "are half full, and the largest belong to the client 'gone'" in core.mqtt.space.filling["/"]
    await (await connect(core, "gone")).payloads(35, acknowledge=True)
    await core.until(lambda: not core.mqtt.space.filling)
