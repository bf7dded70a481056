"""Wills and presence when the Store, not the client, ends a connection."""

import asyncio
import json
from datetime import timedelta

import pytest

from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import (
    DISCONNECT,
    RETAIN,
)
from unit.store.mqtt.peers import FIRST, QOS_1, configure, connect, subscriber


async def watch_presence(core):
    configure(core, publish_presence=True)
    await core.declare("presence")
    await core.session().bind(pb.Binding(exchange="amq.topic", destination="presence", routing_key="$presence.#"))


async def presence(core, count):
    await core.until(lambda: core.status("presence").ready == count)
    events = map(json.loads, await core.contents("presence"))
    return [each["reason"] or each["event"] for each in events]


def relay(peer, *, works):
    peer.client.relay_works = asyncio.get_running_loop().create_future()
    peer.client.relay_works.set_result(works)


@pytest.mark.parametrize(
    ("works", "reason", "wills"), [(True, "SESSION_TAKEN_OVER", [b"gone"]), (False, "RELAY_LOST", [])]
)
async def test_takeover_publishes_the_will_only_if_the_mirror_still_runs(core, works, reason, wills):
    await watch_presence(core)
    relay(await connect(core, will=b"gone"), works=works)
    await connect(core)
    assert await presence(core, 3) == ["connected", reason, "connected"]
    assert await core.contents("orders") == wills


async def test_will_is_published_if_its_client_does_not_return_from_a_lost_mirror(core):
    configure(core, reconnect_grace_period=timedelta(milliseconds=10))
    peer = await connect(core, will=b"offline", retain=True, clean=True)
    await peer.publish(QOS_1 | RETAIN, b"online")
    relay(peer, works=False)
    peer.transport.close()
    await core.until(lambda: core.status("orders").ready == 2)
    assert await core.contents("orders") == [b"online", b"offline"]


async def test_change_of_a_user_publishes_no_will_of_a_client_that_returns(core):
    (await connect(core, will=b"gone")).transport.protocol.end(UnavailableError("changed", reason="USER_CHANGED"))
    await (await connect(core)).publish(QOS_1, b"back")
    assert await core.contents("orders") == [b"back"]


@pytest.mark.slow
async def test_will_that_waited_through_two_restarts_leaves_a_newer_retained_value(core):
    await connect(core, "old", will=b"offline", retain=True)
    await core.restart(clean=False)
    await (await connect(core, "new")).publish(QOS_1 | RETAIN, b"online")
    await core.restart(clean=False)
    configure(core, reconnect_grace_period=timedelta(milliseconds=10))
    await core.until(lambda: core.mqtt.context.drops["superseded"])
    assert await (await subscriber(core)).payloads(1) == [b"online"]


async def test_every_connection_is_announced_with_its_end_even_after_a_power_loss(core):
    await watch_presence(core)
    (await connect(core)).send(DISCONNECT)
    (await connect(core)).transport.close()
    await presence(core, 4)
    await connect(core, "a/b+")
    await presence(core, 5)
    await core.broker.mqtt_state.flush()
    await core.restart(clean=False)
    assert (await presence(core, 6))[1::2] == ["DISCONNECTED", "CONNECTION_LOST", "STORE_RESTARTED"]
    last = (await core.browse("presence"))[-1].message
    assert (last.address, last.mqtt.client_id) == ("$presence.guest.a%2Fb%2B", "a/b+")


async def test_client_cannot_publish_presence(core):
    configure(core, keep_refused_messages=False)
    await watch_presence(core)
    (await connect(core)).send(QOS_1, string("$presence/guest/other") + FIRST + b"{}")
    assert await presence(core, 2) == ["connected", "ACCESS_DENIED"]


async def test_will_of_a_sleeping_device_waits_for_its_keep_alive_after_a_restart(core, monkeypatch):
    monkeypatch.setattr("forebay.store.mqtt.sessions.wills.DEFAULT_GRACE_SECONDS", 0.01)
    await connect(core, "asleep", will=b"asleep", keep_alive=255)
    await connect(core, "gone", will=b"gone")
    await core.restart(clean=False)
    configure(core, reconnect_grace_period=timedelta(milliseconds=10))
    await core.until(lambda: core.status("orders").ready)
    assert await core.contents("orders") == [b"gone"]
