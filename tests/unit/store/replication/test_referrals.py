"""Which streams a mirror refers to the primary, and what it tells the clients that watch a pod."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from forebay.protocols.referrals import ABOUT_POD, ACCEPTS, ITSELF, MIRROR
from forebay.store.replication.mirror.referrals import Referrals

REMOTE, LOCAL = "ipv4:192.0.2.1:1000", "ipv4:127.0.0.1:1000"
TLS = {"transport_security_type": [b"ssl"]}


@pytest.fixture
def referrals():
    referrals = Referrals("main-1", lambda name: f"main.svc@{name}.pods.svc:7672", lambda: "cluster")
    referrals.login_port = 7674
    referrals.set_primary("main-0")
    return referrals


@pytest.mark.parametrize(
    ("accepts", "peer", "auth", "address"),
    [
        ("except", REMOTE, {}, "main-0.pods.svc:7672"),
        ("except cluster/main-2", REMOTE, TLS | {"peer_dns": [b"app"]}, "main-0.pods.svc:7672"),
        ("except", REMOTE, TLS, "main-0.pods.svc:7674"),
        ("except cluster/main-2 cluster/main-0", REMOTE, {}, None),
        ("except", LOCAL, {}, None),
        (None, REMOTE, {}, None),
    ],
)
def test_only_a_client_that_may_reach_the_primary_is_referred_to_its_port(referrals, accepts, peer, auth, address):
    metadata = ((ACCEPTS, accepts),) if accepts else ()
    context = SimpleNamespace(invocation_metadata=lambda: metadata, peer=lambda: peer, auth_context=lambda: auth)
    referral = referrals.offer(context)
    assert (referral and referral.facts["address"]) == address


@pytest.mark.parametrize(
    ("pod", "role"),
    [("cluster/main-1", ITSELF), ("cluster/main-0", MIRROR), ("other/main-0", ""), ("other/main-1", "")],
)
async def test_watch_names_the_role_of_a_known_pod_and_ends_with_its_primary(referrals, pod, role, monkeypatch):
    monkeypatch.setattr("forebay.store.replication.mirror.referrals.PROBE_SECONDS", 0)
    context = AsyncMock()
    async for _ in referrals.watch(pod, b"", context):
        asyncio.get_running_loop().call_soon(referrals.set_primary, "main-2")
    headers = [each.args[0] for each in context.send_initial_metadata.await_args_list]
    assert headers == ([((ABOUT_POD, role),)] if role else [])
