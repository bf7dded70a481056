"""The backlog of a wide subscription holds what its client was allowed to read when each message arrived."""

import pytest

from forebay.store.mqtt import server
from forebay.store.mqtt.backlogs.feed import FEED_BYTES
from forebay.store.mqtt.wire.packets import DISCONNECT, RETAIN
from support.store import mqtt_permissions
from support.store.mqtt_permissions import review, user
from unit.store.mqtt.peers import QOS_1, configure, connect, subscriber

users = mqtt_permissions.users


async def go_offline(core, names):
    for name in names:
        (await subscriber(core, name=name, pattern="#")).send(DISCONNECT)


@pytest.mark.parametrize("filters", [("all/#", "news/#"), ("all/+",)])
async def test_new_permissions_do_not_copy_the_backlog_for_each_session(core, users, filters):
    users.append(user("all/#"))
    await go_offline(core, "abc")
    await core.publish("all.x", b"1", b"2")
    await review(core)
    before = core.mqtt.sessions.dispatcher.log.index_bytes
    users.append(user(*filters))
    await review(core)
    assert core.mqtt.sessions.dispatcher.log.index_bytes <= before + FEED_BYTES
    await core.publish("all.x", b"3")
    for name in "abc":
        assert await (await connect(core, name)).payloads(3, acknowledge=True) == [b"1", b"2", b"3"]
    assert core.mqtt.sessions.dispatcher.log.feed_bytes.total() == 0


@pytest.mark.quick("mistake2")
@pytest.mark.parametrize("mistake", [[], ["typo/{clientId}"], ["#"]])
async def test_starts_with_a_missing_or_wrong_user_leave_the_backlogs_unchanged(core, users, mistake):
    users.append(user("to/{clientId}"))
    await go_offline(core, "ab")
    await core.publish("to.b", b"other")
    await core.publish("to.a", b"own")
    await review(core)
    for versions in map(user, mistake), [user("to/{clientId}")]:
        users[:] = versions
        for _ in range(2):
            await core.restart(clean=True)
            await review(core)
    await core.publish("to.a", b"later")
    assert await (await connect(core, "a")).payloads(2) == [b"own", b"later"]


@pytest.mark.quick("restriction0")
@pytest.mark.parametrize("restriction", [{"deny": ["plant/secret"]}, {"read": "open$"}])
async def test_denied_messages_neither_displace_nor_accompany_permitted_ones(core, users, restriction):
    configure(core, max_session_messages=1)
    users.append(user("plant/#", **restriction))
    await (await connect(core)).publish(QOS_1 | RETAIN, b"retained", "plant/secret")
    await go_offline(core, "a")
    await core.publish("plant.open", b"kept")
    await core.publish("plant.secret", b"denied")
    assert await (await connect(core, "a")).payloads(1) == [b"kept"]


@pytest.mark.parametrize("occasion", ["new configuration", "new connection"])
async def test_stored_subscription_follows_changed_permissions(core, users, monkeypatch, occasion):
    monkeypatch.setattr(server, "SAVE_SECONDS", 0.001 if occasion == "new configuration" else 3600)
    await core.restart(clean=True)
    users.append(user("old/#", "kept/#"))
    await go_offline(core, "a")
    users.append(user("new/#", "kept/#"))
    if occasion == "new configuration":
        [session] = core.mqtt.sessions.by_key.values()
        before = session.subscriptions["#"]
        configure(core)
        await core.until(lambda: session.subscriptions["#"] != before)
    else:
        (await connect(core, "a")).send(DISCONNECT)
    for name in ("old", "new", "kept"):
        await core.publish(f"{name}.x", name.encode())
    assert await (await connect(core, "a")).payloads(2) == [b"new", b"kept"]
