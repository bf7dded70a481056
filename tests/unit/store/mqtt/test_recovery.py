"""A start finds the backlogs in the records of the feeds, and reads only the messages that those do not list."""

from random import Random

import pytest

from forebay.store.backing.positions import get_levels
from forebay.store.backing.protocol import get_damage
from forebay.store.mqtt.backlogs import feed_records, message_log, recovery
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.messages import Publication
from forebay.store.mqtt.wire.packets import DISCONNECT, RETAIN, SUBACK, SUBSCRIBE
from support.store.hub import restart_quickly
from support.store.mqtt_permissions import review, user, users  # noqa: F401 - a fixture
from unit.store.mqtt.peers import FIRST, QOS_1, configure, connect, limited_subscriber, subscriber

NO_LOCAL = 4
BODIES = [b"%d" % number for number in range(8)]


@pytest.fixture(autouse=True)
def small_records(monkeypatch, users):  # noqa: F811
    users.append(user("#"))
    monkeypatch.setattr(feed_records, "RECORD_EFFORT", 1)
    monkeypatch.setattr(feed_records, "MIN_EFFORT", 1)
    for module in feed_records, recovery:
        monkeypatch.setattr(module, "MAX_ROWS", 4)


async def save(core):
    await core.mqtt.open()
    dispatcher = core.mqtt.sessions.dispatcher
    await dispatcher.catch_up()
    dispatcher.save_all()
    await core.broker.mqtt_state.flush()


async def restart(core, *, clean=False):
    """Return the payloads that the recovery has read."""
    read = []

    def parse(content):
        read.append((message := Publication(content)).payload)
        return message

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(message_log, "Publication", parse)
        await core.restart(clean=clean)
        await core.mqtt.open()
    return read


def records(core):
    return feed_records.recorded_spans(core.mqtt.context)


async def forget_records(core, spans):
    for span in spans:
        core.mqtt.sessions.dispatcher._records.delete(span)
    await core.broker.mqtt_state.flush()


async def assert_receives(core, name, payloads):
    peer = await connect(core, name)
    assert await peer.payloads(len(payloads), acknowledge=True) == payloads
    await peer.assert_idle()
    peer.send(DISCONNECT)


async def assert_nothing_is_left(core):
    log = core.mqtt.sessions.dispatcher.log
    log.flush()
    await core.until(lambda: not core.broker.mqtt_log.process.inspect().messages)
    while records(core):
        await save(core)
    assert (log.count, log.size_bytes, log.index_bytes, log.in_flight) == (0, 0, 0, 0)
    assert core.broker.mqtt_log.process.live.core.backing.unacked_octets == 0


@pytest.mark.slow
@pytest.mark.parametrize("clean", [True, False])
async def test_start_reads_no_recorded_message(core, clean):
    for name, pattern in ("a", "a"), ("all", "#"):
        (await subscriber(core, name=name, pattern=pattern)).send(DISCONNECT)
    await core.publish("a", *BODIES)
    await core.publish("b", b"other")
    await save(core)
    assert await restart(core, clean=clean) == []
    await assert_receives(core, "a", BODIES)
    await assert_receives(core, "all", [*BODIES, b"other"])
    await assert_nothing_is_left(core)


@pytest.mark.slow
async def test_log_without_records_is_read_once(core):
    (await subscriber(core, pattern="a")).send(DISCONNECT)
    await core.publish("a", *BODIES)
    await save(core)
    await forget_records(core, records(core))
    assert await restart(core) == BODIES
    await save(core)
    assert await restart(core) == []
    await assert_receives(core, "device", BODIES)


async def test_messages_of_a_lost_record_are_read_and_keep_their_place(core):
    (await subscriber(core, pattern="a")).send(DISCONNECT)
    await core.publish("a", *BODIES)
    await save(core)
    await forget_records(core, records(core)[:1])
    assert await restart(core) == BODIES[:4]
    await assert_receives(core, "device", BODIES)


async def test_retained_message_between_recorded_ones_keeps_its_place_and_its_topic(core):
    (await subscriber(core, pattern="a")).send(DISCONNECT)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(feed_records, "RECORD_EFFORT", 100)
        await core.publish("a", b"before")
        await (await connect(core, "sender")).publish(QOS_1 | RETAIN, b"state", "a")
        await core.publish("a", b"after")
    await save(core)
    assert await restart(core) == [b"state"]
    await assert_receives(core, "device", [b"before", b"state", b"after"])
    assert await (await subscriber(core, name="new", pattern="a")).payloads(1) == [b"state"]


@pytest.mark.slow
async def test_unacknowledged_messages_are_repeated_once_whether_or_not_a_record_lists_them(core):
    (await subscriber(core, name="offline", pattern="a")).send(DISCONNECT)
    peer = await subscriber(core, pattern="#")
    await core.publish("a", b"listed")
    await core.publish("b", b"unlisted")
    await peer.payloads(2)
    await save(core)
    assert await restart(core) == [b"unlisted"]
    await assert_receives(core, "device", [b"listed", b"unlisted"])
    await assert_receives(core, "offline", [b"listed"])
    await assert_nothing_is_left(core)


@pytest.mark.parametrize("has_records", [True, False])
async def test_session_that_excludes_its_own_messages_gets_none_from_the_record_of_another(core, has_records):
    (await subscriber(core, name="viewer", pattern="a")).send(DISCONNECT)
    bridge = await limited_subscriber(core, 1, "a")
    bridge.transport.protocol.pause_writing()
    await core.publish("a", b"before the option")
    assert (await bridge.call(SUBSCRIBE, FIRST + b"\0" + string("a") + bytes([1 | NO_LOCAL])))[0] == SUBACK
    await bridge.publish(QOS_1, b"\0own", "a")
    await core.publish("a", b"foreign")
    await save(core)
    if not has_records:
        await forget_records(core, records(core))
        await restart(core)
        await save(core)
    assert await restart(core) == []
    await assert_receives(core, "device", [b"before the option", b"foreign"])
    await assert_receives(core, "viewer", [b"before the option", b"own", b"foreign"])


@pytest.mark.slow
async def test_recorded_backlog_outlasts_the_permission_that_admitted_it(core, users):  # noqa: F811
    users.append(user("old/#"))
    for name in "ab":
        (await subscriber(core, name=name, pattern="#")).send(DISCONNECT)
    await core.publish("old.x", b"kept")
    users.append(user("new/#"))
    await review(core)
    await core.publish("old.x", b"denied")
    await core.publish("new.x", b"later")
    await save(core)
    assert await restart(core) == []
    for name in "ab":
        await assert_receives(core, name, [b"kept", b"later"])
    await assert_nothing_is_left(core)


async def test_dropping_messages_that_were_never_read_frees_their_bodies(core, monkeypatch):
    (await subscriber(core, pattern="a")).send(DISCONNECT)
    await core.publish("a", *(each * 5000 for each in BODIES))
    await save(core)
    assert await restart(core) == []
    [backing] = get_levels(core.broker.mqtt_log.process.live.core.backing)
    stored = [id for id, _ in backing.references()]
    released = []
    monkeypatch.setattr(type(backing._bodies), "remove", lambda _, ids: released.extend(ids))
    await connect(core, clean=True)
    await assert_nothing_is_left(core)
    await core.until(lambda: len(released) >= len(BODIES))
    assert sorted(released) == sorted(stored)


@pytest.mark.parametrize("has_records", [True, False])
async def test_unreadable_body_is_reported_and_costs_no_other_message(core, monkeypatch, has_records):
    (await subscriber(core, pattern="a")).send(DISCONNECT)
    await core.publish("a", b"before", b"damaged" * 1000, b"after")
    await save(core)
    if not has_records:
        await forget_records(core, records(core))

    async def fetch_nothing(_, ids):
        return [None] * len(ids)

    [backing] = get_levels(core.broker.mqtt_log.process.live.core.backing)
    monkeypatch.setattr(type(backing._bodies), "fetch", fetch_nothing)
    await restart(core)
    await assert_receives(core, "device", [b"before", b"after"])
    await assert_nothing_is_left(core)
    queue = core.broker.mqtt_log.process.live.core
    assert queue.counters.lost + get_damage(queue.backing).messages == 1


async def test_record_shrinks_with_its_backlog(core):
    (await subscriber(core, pattern="a")).send(DISCONNECT)
    await core.publish("a", *BODIES[:4])
    await save(core)
    configure(core, max_session_messages=1)
    await core.mqtt.sessions.dispatcher.trimmer.run(everywhere=True)
    await save(core)
    [span] = records(core)
    assert len([*core.mqtt.sessions.dispatcher._records.read(span).rows()]) == 1
    assert await restart(core) == []
    await assert_receives(core, "device", [BODIES[3]])


@pytest.mark.slow
async def test_recorded_backlog_survives_a_crash_of_the_log(core, monkeypatch):
    restart_quickly(monkeypatch)
    (await subscriber(core, pattern="a")).send(DISCONNECT)
    witness = await connect(core, "witness")
    await core.publish("a", *BODIES)
    await save(core)
    core.broker.mqtt_log.process.live.crash(RuntimeError("injected"))
    await core.until(witness.transport.is_closing)
    await assert_receives(core, "device", BODIES)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
async def test_sessions_get_what_they_are_owed_whichever_records_exist(core, seed):
    random = Random(seed)
    matches = {"a/x": ["a/x", "a/+", "+/x", "#"], "a/y": ["a/+", "#"], "b/x": ["+/x", "#"], "orders": ["orders", "#"]}
    filters = {name: set() for name in "pqrs"}
    owed = {name: [] for name in filters}

    async def catch_up(name):
        await assert_receives(core, name, owed[name])
        owed[name] = []

    for step in range(80):
        name = random.choice("pqrs")
        if step < 6 or random.random() < 0.1:
            await catch_up(name)
            pattern = random.choice(random.choice(list(matches.values())))
            (await subscriber(core, name=name, pattern=pattern)).send(DISCONNECT)
            filters[name].add(pattern)
        topic = random.choice(list(matches))
        bodies = [b"%d-%d" % (step, each) for each in range(random.randint(1, 3))]
        await core.publish(topic.replace("/", "."), *bodies)
        for name, patterns in filters.items():
            owed[name] += bodies * bool(patterns.intersection(matches[topic]))
        if random.random() < 0.3:
            await save(core)
        if random.random() < 0.1:
            await core.broker.mqtt_state.flush()
            await forget_records(core, [span for span in records(core) if random.random() < 0.2])
            await restart(core)
            for key, session in core.mqtt.sessions.by_key.items():
                assert session.outbox.unsent == len(owed[key.client_id])
    for name in filters:
        await catch_up(name)
    await assert_nothing_is_left(core)
