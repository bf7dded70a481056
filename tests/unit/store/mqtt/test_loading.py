"""Messages that are loaded from another broker, across crashes."""

import pytest

from forebay.api.v1alpha1 import BacklogOverflow
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.backlogs import feed_records
from forebay.store.mqtt.loading.ledger import Ledger
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import DISCONNECT, DUP
from support.store import mqtt_loading
from support.store.mqtt_limits import bodies, leave_memory
from support.store.mqtt_loading import LOADED, REFUSED
from unit.store.mqtt.peers import QOS_1, configure, connect, subscriber

load = mqtt_loading.load


@pytest.mark.quick("False")
@pytest.mark.parametrize("clean", [True, False])
async def test_loaded_messages_survive_a_restart_and_reach_only_their_session(core, load, clean):
    (await subscriber(core, name="other")).send(DISCONNECT)
    assert await load(b"1", b"2") == [pb.LOAD_OUTCOME_LOADED] * 2
    await core.restart(clean=clean)
    await (await connect(core, "other")).assert_idle()
    assert await (await connect(core)).payloads(2, acknowledge=True) == [b"1", b"2"]
    await core.restart(clean=True)
    assert await load(b"1", b"2") == [pb.LOAD_OUTCOME_LOADED_BEFORE] * 2
    await (await connect(core)).assert_idle()
    assert core.mqtt.sessions.dispatcher.log.count == 0


async def test_crash_between_the_messages_and_their_record_repeats_nothing(core, load, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(Ledger, "add", lambda *_: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            await load(b"1", b"2")
    await core.restart(clean=False)
    assert await load(b"1", b"2") == [pb.LOAD_OUTCOME_LOADED] * 2
    peer = await connect(core)
    assert await peer.payloads(2) == [b"1", b"2"]
    await peer.assert_idle()


async def test_loaded_message_with_a_packet_identifier_stays_behind_older_ones_through_restarts(core, load):
    (await subscriber(core)).send(DISCONNECT)
    await core.publish("orders", b"older")
    await load(b"loaded", packet_id=7)
    await core.restart(clean=True)
    assert await (await connect(core)).payloads(2) == [b"older", b"loaded"]


async def test_loaded_message_keeps_its_packet_identifier_between_recorded_ones(core, load, monkeypatch):
    monkeypatch.setattr(feed_records, "MIN_EFFORT", 1)
    (await subscriber(core)).send(DISCONNECT)
    (await subscriber(core, name="other", pattern="other")).send(DISCONNECT)
    await core.publish("other", b"before")
    await load(b"loaded", packet_id=7)
    await core.publish("orders", b"after")
    await core.mqtt.sessions.dispatcher.catch_up()
    monkeypatch.setattr(feed_records, "RECORD_EFFORT", 1)
    await core.restart(clean=True)
    assert feed_records.recorded_spans(core.mqtt.context)
    peer = await connect(core)
    assert await peer.receive() == (QOS_1 | DUP, string("orders") + b"\0\7loaded")
    assert await peer.payloads(1) == [b"after"]


@pytest.mark.slow
@pytest.mark.parametrize("limit", ["disk", "memory", "session"])
async def test_load_refuses_what_would_be_trimmed_and_a_rerun_adds_it(core, load, limit):
    names = ["device", *"abcde"]
    for name in names[1:]:
        (await connect(core, name)).send(DISCONNECT)
    configure(core, backlog_overflow=BacklogOverflow.TRIM_OFFLINE)
    settings, shares = core.mqtt.context.settings, core.broker.memory.shares
    if limit == "memory":
        leave_memory(core, 20_000)
    else:
        configure(core, **{"max_backlog_bytes" if limit == "disk" else "max_session_bytes": 8000})
    outcomes = await load(*bodies(80), names=names)
    await core.mqtt.sessions.dispatcher.trimmer.run(everywhere=True)
    assert not +core.mqtt.context.drops
    assert set(outcomes) == {LOADED, REFUSED}
    core.mqtt.reconfigure(settings)
    core.broker.memory.shares = shares
    assert REFUSED not in await load(*bodies(80), names=names)
    peer = await connect(core)
    assert await peer.payloads(80) == bodies(80)
    await peer.assert_idle()


async def test_small_message_does_not_overtake_a_refused_one(core, load):
    configure(core, max_session_bytes=1024)
    assert await load(b"small", bytes(2000), b"later") == [LOADED, REFUSED, REFUSED]


async def test_messages_that_were_stored_before_a_crash_do_not_count_against_themselves(core, load, monkeypatch):
    configure(core, max_session_messages=2)
    with monkeypatch.context() as patch:
        patch.setattr(Ledger, "add", lambda *_: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            await load(b"1", b"2", b"3")
    await core.restart(clean=False)
    configure(core, max_session_messages=2)
    assert await load(b"1", b"2", b"3") == [LOADED, LOADED, REFUSED]
    configure(core, max_session_messages=3)
    await load(b"1", b"2", b"3")
    peer = await connect(core)
    assert await peer.payloads(3) == [b"1", b"2", b"3"]
    await peer.assert_idle()


async def test_records_of_a_load_count_against_the_memory_budget(core, load):
    uses = core.broker.memory.other_uses
    known = len(uses)
    await load(*bodies(100))
    assert sum(use() for use in uses[known:]) > 800
