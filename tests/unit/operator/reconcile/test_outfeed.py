import pytest

from forebay_operator.errors import ForbiddenError
from forebay_operator.kube.kinds import (
    NETWORK_POLICY,
    OUTFEED,
    PEERFEED,
    POD,
    SECRET,
    SERVICE,
    SERVICE_MONITOR,
    SPILL,
    STATEFUL_SET,
)
from forebay_operator.permissions import PERMISSIONS
from forebay_operator.queue import Depth
from support.kube.operator_harness import HUB, OperatorHarness, auth, outfeed, peerfeed, resource, secret, spill, stored
from support.kube.operator_objects import settings


async def test_outfeed_and_peerfeeds_become_ready(running):
    assert running.ready(OUTFEED, "hub")[0] == "True"
    assert running.ready(PEERFEED, "east")[0] == "True"
    assert running.service().peers() == {"east", "west"}


async def test_outfeed_reconcile_uses_only_declared_rbac_permissions(running):
    granted = {(verb, permission.resource) for permission in PERMISSIONS for verb in permission.verbs}
    assert set(running.kube.requests) <= granted


async def test_reconciling_an_unchanged_outfeed_writes_nothing(running):
    await running.verify()
    running.kube.writes.clear()
    await running.verify()
    for key in running.known:
        await running.reconciler.reconcile(key, Depth.OBSERVE)
    assert running.kube.writes == []


async def test_a_restarted_operator_writes_nothing(running):
    await running.verify()
    running.kube.writes.clear()
    running.restart()
    await running.settle()
    assert running.kube.writes == []


async def test_peerfeed_edit_increments_the_revision_and_reaches_the_pod(running):
    before, _ = stored(running)
    running.apply(peerfeed("east", window=7))
    await running.settle()
    after, _ = stored(running)
    assert after == before + 1
    assert running.service().document.revision == after


@pytest.mark.slow
async def test_burst_of_edits_produces_one_config_revision(running):
    before, _ = stored(running)
    running.apply(*(peerfeed(f"peer-{number}") for number in range(50)))
    await running.settle()
    assert stored(running)[0] == before + 1
    assert len(running.service().peers()) == 52


@pytest.mark.slow
async def test_burst_of_edits_costs_at_most_four_api_requests_each(running):
    running.kube.requests.clear()
    running.apply(*(peerfeed(f"peer-{number}") for number in range(50)))
    await running.settle()
    assert sum(running.kube.requests.values()) <= 4 * 50


async def test_deleted_peerfeed_is_removed_from_the_config(running):
    running.delete(PEERFEED, "east")
    await running.settle()
    assert stored(running)[1] == {"west"}
    assert running.service().peers() == {"west"}


async def test_terminating_peerfeed_stays_in_the_config(running):
    body = running.kube.get(PEERFEED, "east")
    body["metadata"]["deletionTimestamp"] = "2026-11-27T12:00:00Z"
    running.deliver_event(body)
    await running.settle()
    assert running.service().peers() == {"east", "west"}


async def test_peerfeed_moved_to_another_outfeed_is_removed_from_the_config(running):
    running.apply({**peerfeed("east"), "spec": {"outfeedRef": {"name": "other"}, "hosts": ["peer.example"]}})
    await running.settle()
    assert running.service().peers() == {"west"}
    assert running.ready(PEERFEED, "east") == ("False", "ParentMissing")


async def test_a_pod_with_an_older_configuration_gets_the_stored_one(running):
    revision, _ = stored(running)
    running.pods.services.clear()
    await running.verify()
    assert running.service().applied == [revision]


async def test_a_pod_with_a_newer_configuration_raises_the_revision(running):
    document = running.service().document
    running.service().document = type(document)(99, document.manifests, document.secrets)
    await running.verify()
    assert stored(running)[0] == 100
    assert running.service().document.revision == 100


async def test_status_poll_detects_a_stale_pod_revision_and_resends_the_config(running):
    running.pods.services.clear()
    running.world.pods.service("hub-outfeed-0")
    state = running.reconciler.outfeeds.states[HUB]
    state.clients = [running.service()]
    running.queue.put(HUB, Depth.OBSERVE)
    await running.settle()
    assert running.service().peers() == {"east", "west"}


async def test_refused_peerfeed_is_not_ready_while_the_others_stay_ready(running):
    running.service().refused["east"] = "is wrong; give another"
    running.apply(peerfeed("east", window=7))
    await running.settle()
    assert running.ready(PEERFEED, "east")[0] == "False"
    assert running.ready(PEERFEED, "west")[0] == "True"


async def test_outfeed_and_peerfeeds_report_a_missing_spill(harness):
    harness.apply(outfeed(), peerfeed("east"))
    await harness.settle()
    assert harness.ready(OUTFEED, "hub") == ("False", "SpillMissing")
    assert harness.ready(PEERFEED, "east") == ("False", "SpillMissing")


async def test_outfeed_becomes_ready_once_its_spill_is_created(harness):
    harness.apply(outfeed(), peerfeed("east"))
    await harness.settle()
    harness.apply(spill())
    await harness.settle()
    assert harness.ready(OUTFEED, "hub")[0] == "True"


async def test_outfeed_pods_keep_running_after_the_spill_is_deleted(running):
    running.delete(SPILL, "main")
    await running.settle()
    assert running.ready(OUTFEED, "hub") == ("False", "SpillMissing")
    assert running.ready(PEERFEED, "east")[0] == "True"
    assert running.service().peers() == {"east", "west"}


async def test_outfeed_is_recorded_in_the_spill_status_before_its_statefulset_exists(harness):
    harness.apply(spill(), outfeed())
    await harness.settle()
    uid = harness.kube.get(OUTFEED, "hub")["metadata"]["uid"]
    recorded = next(n for n, write in enumerate(harness.kube.writes) if write == "patch Spill/news/main")
    started = next(n for n, write in enumerate(harness.kube.writes) if write == "patch StatefulSet/news/hub-outfeed")
    assert recorded < started
    assert harness.kube.get(SPILL, "main")["status"]["services"] == [{"kind": "Outfeed", "name": "hub", "uid": uid}]


async def test_peerfeed_with_a_missing_secret_is_reported_and_stays_in_the_config(running):
    running.apply(peerfeed("east", auth=auth("login")))
    await running.settle()
    assert running.ready(PEERFEED, "east") == ("False", "SecretMissing")
    assert running.service().peers() == {"east", "west"}


async def test_peerfeed_becomes_ready_once_its_secret_is_created(running):
    running.apply(peerfeed("east", auth=auth("login")))
    await running.settle()
    running.kube.put(secret("login", password=""))
    await running.verify()
    assert running.ready(PEERFEED, "east")[0] == "True"
    assert "news/login" in running.service().document.secrets


async def test_the_secrets_of_the_nntp_listener_reach_the_service(running):
    running.kube.put(secret("feeder", password=""))
    running.apply(outfeed(listeners={"nntp": {"users": [auth("feeder")]}}))
    await running.settle()
    assert "news/feeder" in running.service().document.secrets


async def test_outfeed_is_not_deployed_while_its_spills_secret_is_missing(harness):
    source = {"secretRef": {"name": "redis", "key": "url"}}
    harness.apply(spill(urlFrom=source), outfeed())
    await harness.settle()
    assert harness.ready(OUTFEED, "hub") == ("False", "SecretMissing")
    assert ("StatefulSet", "news", "hub-outfeed") not in harness.kube.objects


async def test_resources_in_an_unlisted_namespace_report_namespace_not_allowed():
    harness = OperatorHarness(namespaces=["other"], clusterWide=True)
    harness.apply(spill(), outfeed(), peerfeed("east"))
    await harness.settle()
    for kind, name in ((OUTFEED, "hub"), (PEERFEED, "east"), (SPILL, "main")):
        assert harness.ready(kind, name) == ("False", "NamespaceNotAllowed")
    assert not [write for write in harness.kube.writes if "StatefulSet" in write]


async def test_deleted_managed_object_is_recreated(running):
    running.delete(SERVICE, "hub-outfeed")
    await running.settle()
    assert running.kube.get(SERVICE, "hub-outfeed")


async def test_edited_managed_object_is_reverted(running):
    body = running.kube.get(SERVICE, "hub-outfeed")
    wanted = body["spec"]["ports"]
    running.kube.put({**body, "spec": {**body["spec"], "ports": []}})
    await running.settle()
    assert running.kube.get(SERVICE, "hub-outfeed")["spec"]["ports"] == wanted


async def test_corrupt_tls_secret_is_reissued_by_periodic_verification(running):
    body = running.kube.get(SECRET, "hub-outfeed-tls")
    wanted = body["data"]["tls.key"]
    running.kube.put({**body, "data": {**body["data"], "tls.key": "AA=="}})
    await running.verify()
    assert running.kube.get(SECRET, "hub-outfeed-tls")["data"]["tls.key"] not in ("AA==", wanted)


async def test_terminating_outfeed_causes_no_writes(running):
    await running.verify()
    body = running.kube.get(OUTFEED, "hub")
    body["metadata"]["deletionTimestamp"] = "2026-11-27T12:00:00Z"
    running.kube.writes.clear()
    running.deliver_event(body)
    await running.settle()
    assert running.kube.writes == []


async def test_peerfeeds_of_a_deleted_outfeed_report_parent_missing(running):
    running.delete(OUTFEED, "hub")
    await running.settle()
    assert running.ready(PEERFEED, "west") == ("False", "ParentMissing")
    assert running.pods.trusted == {}


@pytest.mark.slow
async def test_a_changed_target_reaches_the_outfeed_that_feeds_it(running):
    running.apply(outfeed("far", listeners={"nntp": {"port": 1119}}))
    running.apply(resource("Peerfeed", "far", outfeedRef={"name": "hub"}, target={"name": "far"}))
    await running.settle()
    running.apply(outfeed("far", listeners={"nntp": {"port": 2119}}))
    await running.settle()
    target = next(each for each in running.service().document.manifests if each["metadata"]["name"] == "far")
    assert target["spec"]["listeners"]["nntp"]["port"] == 2119


@pytest.mark.slow
async def test_forbidden_write_is_reported_and_retried(running):
    running.kube.fail("patch", STATEFUL_SET, ForbiddenError, 403)
    running.apply(outfeed(listeners={"grpc": {"port": 7777}}))
    with pytest.raises(ForbiddenError):
        await running.settle()
    assert running.ready(OUTFEED, "hub") == ("False", "ClusterRefused")
    await running.settle()
    assert running.ready(OUTFEED, "hub")[0] == "True"


async def test_an_event_is_posted_once_for_a_transition(running):
    await running.verify()
    assert [name for name, reason in running.kube.events()].count("east") == 1


async def test_outfeed_clients_get_certificate_secrets(running):
    running.apply(outfeed(clients=["reader"]))
    await running.settle()
    assert running.kube.get(SECRET, "hub-outfeed-client-kubectl")["data"]["tls.crt"]
    assert running.kube.get(SECRET, "hub-outfeed-client-reader")["data"]["tls.crt"]


async def test_changing_the_spill_url_rolls_the_outfeed_pods(running):
    def annotations():
        return running.kube.get(STATEFUL_SET, "hub-outfeed")["spec"]["template"]["metadata"]["annotations"]

    before = annotations()
    running.apply(spill(url="redis://other.example:6379/0"))
    await running.settle()
    assert annotations() != before


async def test_a_pod_without_an_address_is_not_called(running):
    running.kube.get(POD, "hub-outfeed-0")["status"]["podIP"] = ""
    await running.verify()
    assert running.reconciler.outfeeds.states[HUB].clients == []


async def test_service_monitor_is_deleted_when_monitoring_is_disabled(harness):
    harness.kube.served.add(SERVICE_MONITOR.kind)
    harness.world.monitoring = True
    harness.apply(spill(), outfeed())
    await harness.settle()
    assert harness.kube.get(SERVICE_MONITOR, "hub-outfeed")
    harness.settings = settings(namespaces=["news"], monitoring={"serviceMonitor": False})
    harness.restart()
    harness.world.monitoring = True
    await harness.settle()
    await harness.verify()
    assert (SERVICE_MONITOR.kind, "news", "hub-outfeed") not in harness.kube.objects


async def test_a_moved_operator_is_admitted_although_it_cannot_reach_the_pod(running):
    running.apply(outfeed(listeners={"nntp": {"allow": ["192.0.2.0/24"]}}))
    await running.settle()
    running.service().reachable = False
    moved = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "elsewhere"}}}
    running.settings = settings(namespaces=["news"], networkPolicy={"clients": [], "operator": [moved]})
    running.restart()
    await running.settle()
    assert moved in running.kube.get(NETWORK_POLICY, "hub-outfeed")["spec"]["ingress"][0]["from"]


@pytest.mark.slow
async def test_a_new_grpc_port_is_admitted_although_the_pod_is_unreachable(running):
    nntp = {"allow": ["192.0.2.0/24"]}
    running.apply(outfeed(listeners={"nntp": nntp}))
    await running.settle()
    running.service().reachable = False
    running.apply(outfeed(listeners={"nntp": nntp, "grpc": {"port": 7000}}))
    await running.settle()
    assert running.kube.get(NETWORK_POLICY, "hub-outfeed")["spec"]["ingress"][0]["ports"][0]["port"] == 7000
