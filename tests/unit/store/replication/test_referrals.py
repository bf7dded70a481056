"""Which streams a mirror refers to the primary, and what it tells the clients that watch a pod."""

import asyncio
from contextlib import aclosing
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from forebay.api.v1alpha1.store import GrpcsListener, StoreListeners, StoreSpec, VirtualHost, VirtualHostLimits
from forebay.common.grpc import heartbeats
from forebay.common.grpc.login_metadata import login_metadata
from forebay.protocols.store.referrals import (
    ABOUT_POD,
    ACCEPTS,
    ADDRESS,
    EPOCH,
    ITSELF,
    MIRROR,
    MIRRORS,
    POD,
    REPLACED,
    ROLE,
    for_any_caller,
)
from forebay.runtime.grpc.handlers import HEARTBEATS
from forebay.runtime.grpc.open_calls import OpenCall
from forebay.runtime.security.access import Caller
from forebay.store.replication.mirror.referrals import SERVING, Referrals

PEER = "ipv4:192.0.2.1:1000"
CALL = OpenCall("Publish", Caller(("app",), True, False), PEER, origin=PEER, metadata={ACCEPTS: "except"})


@pytest.fixture(autouse=True)
def short_probe(monkeypatch):
    monkeypatch.setattr("forebay.store.replication.mirror.referrals.PROBE_SECONDS", 0)


def pod(name, primary="main-0", cluster="cluster", epoch=5):
    referrals = Referrals(name, lambda name: f"main.svc@{name}.pods.svc:7672", lambda: cluster, lambda: epoch)
    hosts = [VirtualHost(name="limited", limits=VirtualHostLimits(max_connections=5)), VirtualHost(name="free")]
    spec = StoreSpec(listeners=StoreListeners(grpcs=GrpcsListener(port=7674)), virtual_hosts=hosts)
    referrals.configure(spec, sorted({"main-0", "main-1", "main-2"} - {name}))
    referrals.set_primary(primary)
    return referrals


async def role(referrals, call=CALL):
    """Return what a pod answers to a watch of the primary that main-1 has named to `CALL`."""
    context = AsyncMock()
    async for _ in referrals.watch(pod("main-1").offer(CALL).facts[POD], call, context):
        asyncio.get_running_loop().call_soon(referrals.set_primary, "main-2")
    sent = context.send_initial_metadata.await_args
    return sent and dict(sent.args[0])[ABOUT_POD]


@pytest.mark.parametrize(
    ("changes", "port"),
    [
        ({}, 7672),
        ({"caller": Caller((), False, False)}, 7672),
        ({"caller": Caller((), True, False)}, 7674),
        ({"caller": Caller((), False, True)}, None),
        ({"metadata": {}}, None),
        ({"tenant": "free"}, 7672),
        ({"tenant": "limited"}, None),
        ({"has_connection_limit": True}, None),
    ],
)
def test_only_a_client_that_may_use_the_primary_is_referred_to_its_port(changes, port):
    referral = pod("main-1").offer(replace(CALL, **changes))
    assert (referral and referral.facts[ADDRESS]) == (port and f"main-0.pods.svc:{port}")


def test_client_is_not_referred_to_a_pod_that_it_has_declined():
    declining = replace(CALL, metadata={ACCEPTS: f"except other {pod('main-1').offer(CALL).facts[POD]}"})
    assert pod("main-1").offer(declining) is None
    assert pod("main-1", primary="main-2").offer(declining)


@pytest.mark.parametrize(
    ("name", "cluster", "expected"),
    [
        ("main-0", "cluster", ITSELF),
        ("main-1", "cluster", MIRROR),
        ("main-0", "other", None),
        ("main-1", "other", None),
    ],
)
async def test_watch_names_the_role_of_a_known_pod_and_ends_with_its_primary(name, cluster, expected):
    assert await role(pod(name, cluster=cluster)) == expected


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"origin": "ipv4:192.0.2.1:2000"}, ITSELF),
        ({"origin": "ipv4:192.0.2.2:1000"}, None),
        ({"caller": Caller(("other",), True, False)}, None),
        ({"metadata": dict(login_metadata("app", "secret", None))}, None),
        ({"metadata": dict(login_metadata(None, None, "free"))}, None),
    ],
)
async def test_primary_confirms_a_referral_only_to_the_caller_that_the_mirror_saw(changes, expected):
    assert await role(pod("main-0"), replace(CALL, **changes)) == expected


def description(name="main-0", call=CALL):
    return dict(pod(name).describe_primary(call))


async def reports(referrals, *changes, identity=None, call=CALL):
    """Return what a watch for the successor of main-0 gets, while the pod learns of these primaries and then stops."""
    names, received = iter(changes), []
    call = replace(call, metadata=description())
    async for response in referrals.watch(identity or description()[ABOUT_POD], call, AsyncMock()):
        received.append(response)
        referrals.set_primary(next(names, ""))
    return received


def test_each_pod_describes_the_same_primary():
    assert description("main-1") == description() | {ROLE: MIRROR}
    assert (description()[EPOCH], description()[MIRRORS]) == ("5", "main-1.pods.svc:7672 main-2.pods.svc:7672")
    assert not description(call=replace(CALL, caller=Caller((), False, True)))[MIRRORS]


@pytest.mark.parametrize(
    ("state", "changes", "expected"),
    [
        pytest.param({}, ["main-2"], [SERVING, REPLACED], id="another is promoted"),
        pytest.param({}, ["main-1"], [SERVING, REPLACED], id="it is promoted"),
        pytest.param({}, [], [SERVING], id="it stops"),
        pytest.param({"epoch": 6}, [], [SERVING], id="unfinished election"),
        pytest.param({"primary": "main-2", "epoch": 6}, [], [REPLACED], id="late watch"),
        pytest.param({"primary": "main-2"}, ["main-0"], [SERVING, SERVING], id="it knows only a predecessor"),
        pytest.param({"cluster": "other"}, ["main-2"], [], id="another Store"),
    ],
)
async def test_mirror_reports_only_a_successor(state, changes, expected):
    assert await reports(pod("main-1", **state), *changes) == expected


async def test_watch_that_may_bypass_a_proxy_needs_the_same_caller():
    other = replace(CALL, origin="ipv4:192.0.2.2:1000")
    assert not await reports(pod("main-1"), call=other)
    assert await reports(pod("main-1"), call=other, identity=for_any_caller(description()[ABOUT_POD]))


@pytest.mark.parametrize(("setting", "expected"), [("on", SERVING), ("off", REPLACED)])
async def test_watch_has_heartbeats_unless_the_client_turns_them_off(monkeypatch, setting, expected):
    monkeypatch.setattr(heartbeats, "HEARTBEAT_SECONDS", 0)
    mirror, call = pod("main-1"), replace(CALL, metadata=description() | {HEARTBEATS: setting})
    async with aclosing(mirror.watch(description()[ABOUT_POD], call, AsyncMock())) as watch:
        await anext(watch)
        following = asyncio.ensure_future(anext(watch))
        for _ in range(10):
            await asyncio.sleep(0)
        mirror.set_primary("main-2")
        assert await following == expected
