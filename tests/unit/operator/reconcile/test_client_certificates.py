import pytest

from forebay_operator.errors import ConflictError
from forebay_operator.kube.kinds import OUTFEED, SECRET
from forebay_operator.resources import recorded_clients
from support.kube.operator_harness import OperatorHarness, outfeed, spill


@pytest.fixture
async def env():
    """An Outfeed with two clients."""
    world = OperatorHarness()
    world.apply(spill(), outfeed(clients=["inn", "reports"]))
    await world.settle()
    return world


def clients(harness):
    """Return the clients that have a certificate."""
    prefix = "hub-outfeed-client-"
    return {name.removeprefix(prefix) for kind, _, name in harness.kube.objects if kind == "Secret" and prefix in name}


def recorded(harness):
    return recorded_clients(harness.kube.get(SECRET, "hub-outfeed-tls"))


async def test_each_client_gets_a_certificate_and_is_recorded(env):
    assert clients(env) == {"kubectl", "inn", "reports"}
    assert recorded(env) == {"inn", "reports"}


async def test_certificate_secret_of_a_removed_client_is_deleted(env):
    env.apply(outfeed(clients=["reports"]))
    await env.settle()
    assert clients(env) == {"kubectl", "reports"}
    assert recorded(env) == {"reports"}


async def test_kubectl_client_certificate_is_never_deleted(env):
    for names in (["kubectl"], []):
        env.apply(outfeed(clients=names))
        await env.settle()
    assert clients(env) == {"kubectl"}


@pytest.mark.slow
async def test_interrupted_certificate_issuance_leaves_no_orphaned_secrets(env):
    env.kube.fail("create", SECRET)
    env.apply(outfeed(clients=["late", "later"]))
    with pytest.raises(ConflictError):
        await env.settle()
    env.restart()
    env.apply(outfeed(clients=[]))
    await env.settle()
    assert clients(env) == {"kubectl"}


async def test_interrupted_client_secret_deletion_is_completed_after_restart(env):
    env.kube.fail("delete", SECRET)
    env.apply(outfeed(clients=["reports"]))
    with pytest.raises(ConflictError):
        await env.settle()
    assert "inn" in recorded(env)
    env.restart()
    await env.settle()
    assert clients(env) == {"kubectl", "reports"}


async def test_client_secret_not_owned_by_the_service_is_not_deleted(env):
    body = env.kube.get(SECRET, "hub-outfeed-client-inn")
    body["metadata"]["ownerReferences"] = []
    env.apply(outfeed(clients=["reports"]))
    await env.settle()
    assert "inn" in clients(env)


async def test_verifying_unchanged_certificates_writes_nothing(env):
    await env.verify()
    env.kube.writes.clear()
    await env.verify()
    assert env.kube.writes == []


async def test_operator_managed_tls_secret_is_rejected_as_a_user_secret(env):
    """Otherwise its CA bundle would be appended to itself on every reconcile."""
    env.apply(outfeed(tls={"secretRef": {"name": "hub-outfeed-tls"}}))
    await env.settle()
    before = env.kube.get(SECRET, "hub-outfeed-tls")
    await env.verify()
    assert env.kube.get(SECRET, "hub-outfeed-tls") == before
    assert env.ready(OUTFEED, "hub") == ("False", "CertificateUnusable")
