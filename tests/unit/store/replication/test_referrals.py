"""Which streams a mirror refers to the primary, and what it tells the clients that watch a pod."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from forebay.api.v1alpha1.store import GrpcsListener, StoreListeners, StoreSpec, VirtualHost, VirtualHostLimits
from forebay.protocols.referrals import ABOUT_POD, ACCEPTS, ADDRESS, ITSELF, MIRROR, POD
from forebay.runtime.grpc.login_metadata import login_metadata
from forebay.runtime.grpc.open_calls import OpenCall
from forebay.runtime.security.access import Caller
from forebay.store.replication.mirror.referrals import Referrals

PEER = "ipv4:192.0.2.1:1000"
CALL = OpenCall("Publish", Caller(("app",), True, False), PEER, origin=PEER, metadata={ACCEPTS: "except"})


@pytest.fixture(autouse=True)
def short_probe(monkeypatch):
    monkeypatch.setattr("forebay.store.replication.mirror.referrals.PROBE_SECONDS", 0)


def pod(name, primary="main-0", cluster="cluster"):
    referrals = Referrals(name, lambda name: f"main.svc@{name}.pods.svc:7672", lambda: cluster)
    hosts = [VirtualHost(name="limited", limits=VirtualHostLimits(max_connections=5)), VirtualHost(name="free")]
    referrals.configure(StoreSpec(listeners=StoreListeners(grpcs=GrpcsListener(port=7674)), virtual_hosts=hosts))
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
