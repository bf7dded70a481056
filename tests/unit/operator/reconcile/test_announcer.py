"""Announcers and their Forwarders. Behavior common to all services is tested with Outfeeds."""

import pytest

from forebay_operator.kube.kinds import ANNOUNCER, FORWARDER, JOB, SERVICE, SPILL, STATEFUL_SET
from forebay_operator.permissions import PERMISSIONS
from forebay_operator.queue import Depth, Key
from support.kube.operator_harness import SWARM, OperatorHarness, announcer, forwarder, outfeed, resource, spill, stored

CONFIG, CLIENTS = "swarm-announcer-config", "swarm-announce"
ON_MAIN = {"spillRef": {"name": "main"}}


@pytest.fixture
async def without_spill(harness):
    """Provide a running Announcer with two Forwarders and no Spill."""
    harness.apply(announcer(), forwarder("east"), forwarder("west"))
    await harness.settle()
    return harness


@pytest.fixture
async def with_spill(harness):
    """Provide an Announcer that persists its jobs on a Spill."""
    harness.apply(spill(), announcer(**ON_MAIN), forwarder("east"))
    await harness.settle()
    return harness


def revision(harness):
    return stored(harness, CONFIG, "Forwarder")[0]


def service(harness):
    return harness.service("swarm", "announcer")


def template(harness):
    return harness.kube.get(STATEFUL_SET, "swarm-announcer")["spec"]["template"]


def users(harness):
    return [(each["kind"], each["name"]) for each in harness.kube.get(SPILL, "main")["status"]["services"]]


async def test_announcer_and_forwarders_become_ready_without_a_spill(without_spill):
    assert without_spill.ready(ANNOUNCER, "swarm") == ("True", "Applied")
    assert without_spill.ready(FORWARDER, "east") == ("True", "Applied")
    assert [each["kind"] for each in service(without_spill).document.manifests] == [
        "Announcer",
        "Forwarder",
        "Forwarder",
    ]
    assert without_spill.kube.get(SERVICE, CLIENTS)["spec"]["type"] == "ClusterIP"


async def test_announcer_becomes_ready_and_is_listed_by_its_spill(with_spill):
    assert with_spill.ready(ANNOUNCER, "swarm") == ("True", "Applied")
    assert [each["kind"] for each in service(with_spill).document.manifests] == ["Spill", "Announcer", "Forwarder"]
    assert users(with_spill) == [("Announcer", "swarm")]
    await with_spill.verify()
    assert with_spill.ready(SPILL, "main") == ("True", "Connected")


async def test_announcer_reconcile_uses_only_declared_rbac_permissions(with_spill):
    with_spill.apply(announcer(**ON_MAIN, listeners={"http": {"enabled": False}, "udp": {"enabled": False}}))
    await with_spill.verify()
    granted = {(verb, permission.resource) for permission in PERMISSIONS for verb in permission.verbs}
    assert ("delete", "services") in with_spill.kube.requests
    assert set(with_spill.kube.requests) <= granted


async def test_reconciling_an_unchanged_announcer_writes_nothing(with_spill):
    await with_spill.verify()
    with_spill.kube.writes.clear()
    await with_spill.verify()
    await with_spill.reconciler.reconcile(SWARM, Depth.OBSERVE)
    assert with_spill.kube.writes == []


async def test_forwarder_edit_is_applied_without_pod_restart(without_spill):
    before, old_template = revision(without_spill), template(without_spill)
    without_spill.apply(forwarder("east", pause=True))
    await without_spill.settle()
    document = service(without_spill).document
    assert document.revision == revision(without_spill) == before + 1
    assert next(each for each in document.manifests if each["metadata"]["name"] == "east")["spec"]["pause"] is True
    assert template(without_spill) == old_template


async def test_forwarder_of_another_announcer_is_excluded_from_the_config(without_spill):
    without_spill.apply(resource("Forwarder", "lost", announcerRef={"name": "other"}, url="udp://a:1"))
    await without_spill.settle()
    assert service(without_spill).children("Forwarder") == {"east", "west"}
    assert without_spill.ready(FORWARDER, "lost") == ("False", "ParentMissing")
    message = without_spill.kube.get(FORWARDER, "lost")["status"]["conditions"][0]["message"]
    assert message == "Announcer other does not exist; create it, or correct spec.announcerRef.name"


async def test_deleted_forwarder_is_removed_from_the_config(without_spill):
    without_spill.delete(FORWARDER, "east")
    await without_spill.settle()
    assert service(without_spill).children("Forwarder") == {"west"}


async def test_edits_to_a_forwarder_paused_by_annotation_are_not_applied(without_spill):
    without_spill.annotate(FORWARDER, "east", **{"forebay.dev/paused": "true"})
    without_spill.apply(forwarder("east", url="udp://other.example:1"))
    await without_spill.settle()
    found = next(each for each in service(without_spill).document.manifests if each["metadata"]["name"] == "east")
    assert found["spec"]["url"] == "udp://tracker.example:1"
    assert without_spill.condition(FORWARDER, "east", "Paused")[0] == "True"


async def test_announcer_is_not_ready_until_its_spill_exists(harness):
    harness.apply(announcer(**ON_MAIN), forwarder("east"))
    await harness.settle()
    assert harness.ready(ANNOUNCER, "swarm") == ("False", "SpillMissing")
    harness.apply(spill())
    await harness.settle()
    assert harness.ready(ANNOUNCER, "swarm") == ("True", "Applied")


async def test_adding_a_spill_to_an_announcer_rolls_its_pod_once(without_spill):
    before = template(without_spill)
    without_spill.apply(spill(), announcer(**ON_MAIN))
    await without_spill.settle()
    after = template(without_spill)
    assert before["metadata"].get("annotations") is None
    assert set(after["metadata"]["annotations"]) == {"forebay.dev/spill"}
    assert users(without_spill) == [("Announcer", "swarm")]
    await without_spill.verify()
    assert template(without_spill) == after


async def test_announcer_is_not_ready_while_its_spills_secret_is_missing(harness):
    harness.apply(spill(urlFrom={"secretRef": {"name": "redis", "key": "url"}}), announcer(**ON_MAIN))
    await harness.settle()
    assert harness.ready(ANNOUNCER, "swarm") == ("False", "SecretMissing")


async def test_spill_data_of_a_deleted_announcer_is_purged(with_spill):
    with_spill.delete_and_purge(ANNOUNCER, "swarm")
    await with_spill.settle()
    [job] = [body for (kind, *_), body in with_spill.kube.objects.items() if kind == JOB.kind]
    uid = with_spill.kube.get(SPILL, "main")["status"]["services"][0]["uid"]
    command = job["spec"]["template"]["spec"]["containers"][0]["command"]
    assert command[:5] == ["forebay", "spill", "purge", "announcer", uid]
    job["status"] = {"conditions": [{"type": "Complete", "status": "True"}]}
    with_spill.deliver_event(job)
    await with_spill.settle()
    assert users(with_spill) == []


@pytest.mark.slow
async def test_a_spill_serves_services_of_two_kinds(with_spill):
    with_spill.apply(outfeed())
    await with_spill.settle()
    assert users(with_spill) == [("Announcer", "swarm"), ("Outfeed", "hub")]
    with_spill.delete(ANNOUNCER, "swarm")
    await with_spill.settle()
    await with_spill.verify()
    assert not [name for kind, _, name in with_spill.kube.objects if kind == STATEFUL_SET.kind and "swarm" in name]
    assert with_spill.ready(SPILL, "main") == ("True", "Connected")


async def test_deleting_an_announcer_removes_its_objects_and_reconciler_state(without_spill):
    without_spill.delete(ANNOUNCER, "swarm")
    await without_spill.settle()
    assert [each for each in without_spill.kube.objects.values() if each["metadata"].get("ownerReferences")] == []
    assert without_spill.ready(FORWARDER, "east") == ("False", "ParentMissing")
    assert without_spill.reconciler.announcers.states == {}


async def test_announce_service_exists_only_while_a_listener_is_enabled(without_spill):
    off = {"enabled": False}
    without_spill.apply(announcer(listeners={"http": off, "udp": off}))
    await without_spill.verify()
    assert (SERVICE.kind, "news", CLIENTS) not in without_spill.kube.objects
    without_spill.apply(announcer(listeners={"http": off, "udp": {"enabled": True}}))
    await without_spill.settle()
    assert [each["name"] for each in without_spill.kube.get(SERVICE, CLIENTS)["spec"]["ports"]] == ["udp"]


async def test_invalid_announcer_edit_is_reported_and_keeps_the_previous_config(without_spill):
    before = revision(without_spill)
    without_spill.apply(announcer(memory="1MiB"))
    await without_spill.settle()
    assert without_spill.ready(ANNOUNCER, "swarm") == ("False", "Invalid")
    assert revision(without_spill) == before


@pytest.mark.slow
async def test_announcer_and_outfeed_with_the_same_name_are_reconciled_separately(harness):
    harness.apply(spill(), outfeed("swarm"), announcer(), forwarder("east"))
    await harness.settle()
    assert service(harness).children("Forwarder") == {"east"}
    assert set(harness.reconciler.announcers.states) == {SWARM}
    assert set(harness.reconciler.outfeeds.states) == {Key("Outfeed", "news", "swarm")}


async def test_a_listener_on_loopback_is_reported_until_it_is_changed():
    harness = OperatorHarness()
    harness.apply(announcer(listeners={"udp": {"address": "127.0.0.1"}}))
    await harness.settle()
    assert harness.condition(ANNOUNCER, "swarm", "Degraded") == ("True", "LoopbackListener")
    assert ("swarm", "LoopbackListener") in harness.kube.events()
    harness.apply(announcer(listeners={"udp": {"address": "::"}}))
    await harness.settle()
    assert harness.condition(ANNOUNCER, "swarm", "Degraded")[0] == "False"


async def test_load_balancer_is_suspended_until_the_manifest_states_a_type():
    harness = OperatorHarness()
    harness.apply(announcer(externalService={}))
    await harness.settle()
    harness.apply(announcer(externalService=None))
    await harness.settle()
    kept = harness.kube.get(SERVICE, CLIENTS)["spec"]
    assert (kept["type"], kept["selector"]["forebay.dev/load-balancer"]) == ("LoadBalancer", "suspended")
    assert harness.condition(ANNOUNCER, "swarm", "Degraded") == ("True", "LoadBalancerSuspended")
    harness.apply(announcer(externalService={"type": "ClusterIP"}))
    await harness.settle()
    assert harness.kube.get(SERVICE, CLIENTS)["spec"]["type"] == "ClusterIP"
    assert harness.condition(ANNOUNCER, "swarm", "Degraded")[0] == "False"
