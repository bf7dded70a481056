"""ConduitNodes, which have no child resources. Behavior common to all services is tested with Outfeeds."""

import pytest

from forebay_operator.configuration import secret_texts
from forebay_operator.kube.kinds import CONDUIT_NODE, JOB, POD, SECRET, SERVICE, SPILL, STATEFUL_SET
from forebay_operator.permissions import PERMISSIONS
from forebay_operator.queue import Depth
from support.kube.operator_harness import PRESS, conduitnode, secret, spill, stored

CONFIG = "press-conduitnode-config"
ON_MAIN = {"spillRef": {"name": "main"}}
KEYED = {"authentication": {"keys": [{"id": 1, "keyFrom": {"secretRef": {"name": "keys", "key": "key"}}}]}}


@pytest.fixture
async def without_spill(harness):
    """A ConduitNode that runs, without a Spill."""
    harness.apply(conduitnode())
    await harness.settle()
    return harness


@pytest.fixture
async def with_spill(harness):
    """Provide a running ConduitNode with a Spill."""
    harness.apply(spill(), conduitnode(**ON_MAIN))
    await harness.settle()
    return harness


def revision(harness):
    return stored(harness, CONFIG, "ConduitNode")[0]


def service(harness):
    return harness.service("press", "conduitnode")


def template(harness):
    return harness.kube.get(STATEFUL_SET, "press-conduitnode")["spec"]["template"]


def users(harness):
    return [(each["kind"], each["name"]) for each in harness.kube.get(SPILL, "main")["status"]["services"]]


def services(harness):
    return {name for kind, _, name in harness.kube.objects if kind == SERVICE.kind}


async def test_conduitnode_becomes_ready_without_a_spill(without_spill):
    assert without_spill.ready(CONDUIT_NODE, "press") == ("True", "Applied")
    assert [each["kind"] for each in service(without_spill).document.manifests] == ["ConduitNode"]


async def test_conduitnode_becomes_ready_and_is_listed_by_its_spill(with_spill):
    assert with_spill.ready(CONDUIT_NODE, "press") == ("True", "Applied")
    assert [each["kind"] for each in service(with_spill).document.manifests] == ["Spill", "ConduitNode"]
    assert users(with_spill) == [("ConduitNode", "press")]
    await with_spill.verify()
    assert with_spill.ready(SPILL, "main") == ("True", "Connected")


@pytest.mark.slow
async def test_conduitnode_reconcile_uses_only_declared_rbac_permissions(with_spill):
    with_spill.apply(secret("keys", key="x"), conduitnode(**ON_MAIN, **KEYED, replicas=3))
    await with_spill.settle()
    with_spill.apply(conduitnode(**ON_MAIN, replicas=2))
    await with_spill.verify()
    granted = {(verb, permission.resource) for permission in PERMISSIONS for verb in permission.verbs}
    assert set(with_spill.kube.requests) <= granted


async def test_reconciling_an_unchanged_conduitnode_writes_nothing(with_spill):
    await with_spill.verify()
    with_spill.kube.writes.clear()
    await with_spill.verify()
    await with_spill.reconciler.reconcile(PRESS, Depth.OBSERVE)
    assert with_spill.kube.writes == []


async def test_adding_a_conduit_peer_is_applied_without_pod_restart(without_spill):
    before, old_template = revision(without_spill), template(without_spill)
    without_spill.apply(conduitnode(peers=["udp/lab.example:7448"]))
    await without_spill.settle()
    document = service(without_spill).document
    assert document.revision == revision(without_spill) == before + 1
    assert document.manifests[0]["spec"]["peers"] == ["udp/lab.example:7448"]
    assert template(without_spill) == old_template


async def test_changing_the_conduit_lease_restarts_the_pods(without_spill):
    old_template = template(without_spill)
    without_spill.apply(conduitnode(lease="10s"))
    await without_spill.settle()
    assert service(without_spill).document.manifests[0]["spec"]["lease"] == "10s"
    assert template(without_spill)["metadata"]["annotations"] != old_template["metadata"]["annotations"]


@pytest.mark.slow
async def test_lease_change_is_reported_as_restarting_until_pods_are_replaced(without_spill):
    service(without_spill).refused["press"] = "stays as it was until the service is started again: restart it"
    without_spill.apply(conduitnode(lease="10s"))
    for depth in (Depth.RECONCILE, Depth.OBSERVE):
        await without_spill.reconciler.reconcile(PRESS, depth)
        assert without_spill.ready(CONDUIT_NODE, "press") == ("Unknown", "Restarting")
        assert without_spill.condition(CONDUIT_NODE, "press", "Progressing") == ("True", "Rolling")
    without_spill.delete(POD, "press-conduitnode-0")
    without_spill.queue.put(PRESS)
    await without_spill.settle()
    assert without_spill.ready(CONDUIT_NODE, "press") == ("True", "Applied")
    assert without_spill.condition(CONDUIT_NODE, "press", "Progressing") == ("False", "UpToDate")


async def test_refusal_by_an_up_to_date_pod_is_reported_as_refused(without_spill):
    service(without_spill).refused["press"] = "give another port, or end who has it"
    without_spill.apply(conduitnode(peers=["udp/lab.example:7448"]))
    await without_spill.settle()
    assert without_spill.ready(CONDUIT_NODE, "press") == ("False", "Refused")


@pytest.mark.slow
async def test_per_pod_services_follow_the_replica_count_and_host_network_setting(without_spill):
    own = {"press-conduitnode", "press-conduitnode-pods"}
    without_spill.apply(conduitnode(replicas=2))
    await without_spill.settle()
    assert services(without_spill) == own | {"press-conduit-0", "press-conduit-1"}
    without_spill.apply(conduitnode(replicas=1))
    await without_spill.verify()
    assert services(without_spill) == own | {"press-conduit-0"}
    without_spill.apply(conduitnode(hostNetwork=True))
    await without_spill.verify()
    assert services(without_spill) == own


async def test_authentication_keys_are_sent_with_the_conduitnode_config(harness):
    harness.apply(secret("keys", key="x"), conduitnode(**KEYED))
    await harness.settle()
    assert service(harness).document.secrets["news/keys"]["key"].reveal() == "pass"


async def test_conduitnode_config_is_sent_even_if_its_key_secret_is_missing(harness):
    harness.apply(conduitnode(**KEYED))
    await harness.settle()
    assert [each["kind"] for each in service(harness).document.manifests] == ["ConduitNode"]


async def test_conduitnode_is_not_ready_until_its_spill_exists(harness):
    harness.apply(conduitnode(**ON_MAIN))
    await harness.settle()
    assert harness.ready(CONDUIT_NODE, "press") == ("False", "SpillMissing")
    harness.apply(spill())
    await harness.settle()
    assert harness.ready(CONDUIT_NODE, "press") == ("True", "Applied")


async def test_spill_data_of_a_deleted_conduitnode_is_purged(with_spill):
    with_spill.delete_and_purge(CONDUIT_NODE, "press")
    await with_spill.settle()
    [job] = [body for (kind, *_), body in with_spill.kube.objects.items() if kind == JOB.kind]
    uid = with_spill.kube.get(SPILL, "main")["status"]["services"][0]["uid"]
    command = job["spec"]["template"]["spec"]["containers"][0]["command"]
    assert command[:5] == ["forebay", "spill", "purge", "conduitnode", uid]
    job["status"] = {"conditions": [{"type": "Complete", "status": "True"}]}
    with_spill.deliver_event(job)
    await with_spill.settle()
    assert users(with_spill) == []


async def test_deleting_a_conduitnode_removes_its_objects_and_reconciler_state(without_spill):
    without_spill.delete(CONDUIT_NODE, "press")
    await without_spill.settle()
    assert [each for each in without_spill.kube.objects.values() if each["metadata"].get("ownerReferences")] == []
    assert without_spill.reconciler.conduitnodes.states == {}


async def test_invalid_conduitnode_edit_is_reported_and_keeps_the_previous_config(without_spill):
    before = revision(without_spill)
    without_spill.apply(conduitnode(conduits=[]))
    await without_spill.settle()
    assert without_spill.ready(CONDUIT_NODE, "press") == ("False", "Invalid")
    assert revision(without_spill) == before


async def test_conduitnode_gets_server_and_client_certificates(without_spill):
    without_spill.apply(conduitnode(clients=["robot"]))
    await without_spill.settle()
    for name in ("press-conduitnode-tls", "press-conduitnode-client-kubectl", "press-conduitnode-client-robot"):
        assert without_spill.kube.get(SECRET, name)["type"] == "kubernetes.io/tls"


async def test_client_secret_keeps_its_address_and_follows_the_pods(without_spill):
    without_spill.apply(conduitnode(replicas=2))
    await without_spill.settle()
    texts = secret_texts(without_spill.kube.get(SECRET, "press-conduitnode-client-kubectl"))
    domain = f"{PRESS.namespace}.svc"
    assert texts["FOREBAY_ADDRESS"] == f"press-conduitnode.{domain}:7449"
    assert texts["FOREBAY_PODS"].split(",") == [
        f"press-conduitnode.{domain}@press-conduitnode-{pod}.press-conduitnode-pods.{domain}:7449" for pod in (0, 1)
    ]
