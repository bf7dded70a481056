"""Every kind that has pods names a node that does not respond, and leaves its pods alone."""

from datetime import timedelta

import pytest

from forebay_operator.compactions.run import format_time
from forebay_operator.conditions.lost_nodes import lost_node_issue
from forebay_operator.kube.kinds import JOB, POD, SCHEDULED_BACKUP, kind_of
from support.kube.backup_harness import BackupHarness
from support.kube.compaction_harness import CompactionHarness
from support.kube.compaction_objects import NOW, pod
from support.kube.operator_harness import (
    announcer,
    conduitnode,
    outfeed,
    resource,
    router,
    secret,
    spill,
    store,
)

NODE = "worker-7"
REMEDY = f"`kubectl taint nodes {NODE} node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`"
SHOVEL = resource(
    "Shovel", "mover", source={"router": {"name": "chat", "thread": "desk"}}, destination={"store": {"name": "shop"}}
)
SERVERS = {
    "main-valkey-0": spill(managed={}),
    "hub-outfeed-0": outfeed(),
    "shop-store-0": store(),
    "swarm-announcer-0": announcer(),
    "chat-router-0": router(),
    "press-conduitnode-0": conduitnode(),
    "mover-shovel-0": SHOVEL,
}


def on_node(body, ready="False", containers_ready="True"):
    """Return a pod as the node controller leaves it, or with the given conditions."""
    states = {"Ready": ready, "ContainersReady": containers_ready}
    conditions = [{"type": key, "status": states[key], "lastTransitionTime": format_time(NOW)} for key in states]
    return body | {"spec": {"nodeName": NODE}, "status": body["status"] | {"conditions": conditions}}


def naming_the_node(harness, kind, name):
    """Return the status and reason of each condition that gives the remedy."""
    conditions = harness.kube.get(kind, name)["status"]["conditions"]
    return {each["type"]: (each["status"], each["reason"]) for each in conditions if REMEDY in each["message"]}


@pytest.mark.slow
async def test_each_service_and_spill_names_its_lost_node_until_it_returns(harness):
    harness.apply(*SERVERS.values())
    await harness.settle()
    uids = [harness.kube.get(POD, name)["metadata"]["uid"] for name in SERVERS]
    owners = [(kind_of(body), body["metadata"]["name"]) for body in SERVERS.values()]
    harness.apply(*(on_node(harness.kube.get(POD, name)) for name in SERVERS))
    await harness.settle()
    assert [naming_the_node(harness, *owner)["Ready"] for owner in owners] == [("False", "NodeLost")] * len(owners)
    assert [harness.kube.get(POD, name)["metadata"]["uid"] for name in SERVERS] == uids
    harness.apply(*(on_node(harness.kube.get(POD, name), ready="True") for name in SERVERS))
    await harness.settle()
    assert not any(naming_the_node(harness, *owner) for owner in owners)


async def test_lost_node_degrades_a_service_whose_ready_condition_has_another_reason(harness):
    harness.apply(router())
    await harness.settle()
    harness.apply(on_node(harness.kube.get(POD, "chat-router-0")), router(spillRef={"name": "absent"}))
    await harness.settle()
    assert naming_the_node(harness, kind_of(router()), "chat") == {"Degraded": ("True", "NodeLost")}


def test_pod_that_was_already_unready_is_reported_once_it_outlasts_its_deletion():
    unready = on_node(pod("run"), containers_ready="False")
    assert lost_node_issue([unready], NOW + timedelta(days=1)) is None
    unready["metadata"]["deletionTimestamp"] = format_time(NOW)
    assert lost_node_issue([unready], NOW + timedelta(seconds=29)) is None
    assert REMEDY in lost_node_issue([unready], NOW + timedelta(seconds=30)).message


def test_pod_that_only_fails_to_stop_is_no_proof_that_its_node_is_silent():
    stuck, silent = on_node(pod("run"), containers_ready="False"), on_node(pod("run"))
    for each in (stuck, silent):
        each["metadata"]["deletionTimestamp"] = format_time(NOW)
    later = NOW + timedelta(minutes=1)
    assert "the node does not respond or cannot stop the pod," in lost_node_issue([stuck], later).message
    assert "the node does not respond," in lost_node_issue([silent], later).message


def test_finished_pod_that_a_finalizer_keeps_is_not_reported():
    finished = on_node(pod("run", phase="Succeeded"), containers_ready="False")
    finished["metadata"]["deletionTimestamp"] = format_time(NOW)
    assert lost_node_issue([finished], NOW + timedelta(days=1)) is None


@pytest.mark.quick("executor-AsExpected")
@pytest.mark.parametrize(("component", "reason"), [("driver", "NodeLost"), ("executor", "AsExpected")])
async def test_compaction_names_the_lost_node_of_its_driver_only(component, reason):
    harness = CompactionHarness()
    await harness.begin()
    harness.compact()
    await harness.settle()
    [run] = harness.runs()
    await harness.set_driver_status(run, component=component)
    harness.apply(on_node(harness.kube.get(POD, f"{run}-{component}-0")))
    await harness.settle()
    assert harness.conditions()["Degraded"][1] == reason


async def test_compaction_names_the_lost_node_of_an_ended_run_that_blocks_the_next():
    harness = CompactionHarness()
    await harness.begin()
    harness.compact(deadline="10m")
    await harness.settle()
    [run] = harness.runs()
    await harness.set_driver_status(run)
    harness.apply(on_node(harness.kube.get(POD, f"{run}-driver-0")))
    await harness.wait(900)
    assert harness.status["lastRun"]["state"] == "DeadlineExceeded"
    assert harness.conditions()["Degraded"] == ("True", "NodeLost")


async def test_backup_names_the_lost_node_of_its_active_run():
    harness = BackupHarness()
    harness.apply(store(), secret("bucket", AWS_ACCESS_KEY_ID=1, AWS_SECRET_ACCESS_KEY=1))
    await harness.settle()
    await harness.schedule()
    job = harness.kube.get(JOB, harness.status["lastRun"]["name"])
    lost = on_node(pod(job["metadata"]["name"]))
    lost["metadata"]["labels"] = job["spec"]["template"]["metadata"]["labels"]
    harness.apply(lost)
    await harness.settle()
    assert naming_the_node(harness, SCHEDULED_BACKUP, "nightly")["Ready"] == ("False", "NodeLost")
    harness.delete(JOB, job["metadata"]["name"])
    await harness.settle()
    assert not naming_the_node(harness, SCHEDULED_BACKUP, "nightly")
