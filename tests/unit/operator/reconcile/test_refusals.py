"""The API server's reason for refusing a pod appears in the status."""

import pytest

from forebay_operator.kube.kinds import COMPACTION, JOB, POD, STATEFUL_SET, STORE, STORE_QUEUE
from forebay_operator.queue import Depth
from forebay_operator.reconcile.refusals import LASTING_COUNT, lasting_delay
from support.kube.compaction_harness import CompactionHarness
from support.kube.operator_harness import NAMESPACE, SHOP, store, storequeue

pytestmark = pytest.mark.slow

QUOTA = 'pods "a" is forbidden: exceeded quota: team'


def event(owner, reason, message, second=0):
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": reason, "namespace": NAMESPACE},
        "involvedObject": owner["metadata"],
        "reason": reason,
        "message": message,
        "lastTimestamp": f"2026-11-27T00:00:0{second}Z",
    }


@pytest.mark.parametrize("later", [("SuccessfulCreate", "created"), ("FailedCreate", "pvc is being deleted")])
async def test_refused_pod_stalls_its_store_until_a_later_event(harness, later):
    harness.run_pods = lambda: None
    harness.apply(store())
    await harness.settle()
    owner = harness.kube.get(STATEFUL_SET, "shop-store")
    harness.apply(event(owner, "FailedCreate", QUOTA))
    await harness.verify()
    assert harness.condition(STORE, "shop", "Stalled") == ("True", "PodRefused")
    assert QUOTA in harness.kube.get(STORE, "shop")["status"]["conditions"][0]["message"]
    harness.apply(event(owner, *later, second=1))
    await harness.verify()
    assert harness.condition(STORE, "shop", "Stalled") == ("", "")
    assert harness.condition(STORE, "shop", "Reconciling") == ("True", "PodMissing")


async def test_refused_spark_pod_degrades_its_compaction():
    harness = CompactionHarness()
    await harness.begin()
    harness.compact(engine="Job")
    await harness.settle()
    [job] = await harness.kube.list_all(JOB, NAMESPACE)
    harness.apply(event(job, "FailedCreate", QUOTA))
    await harness.verify()
    assert harness.condition(COMPACTION, "nightly", "Degraded") == ("True", "PodRefused")


@pytest.mark.parametrize(("dynamic", "reason"), [("false", "ExecutorsMissing"), ("true", "AsExpected")])
async def test_driver_that_needs_executors_and_gets_none_degrades_its_compaction(dynamic, reason):
    async def degraded_after(seconds):
        harness.clock.advance(seconds)
        await harness.verify()
        return harness.condition(COMPACTION, "nightly", "Degraded")[1]

    harness = CompactionHarness()
    await harness.begin()
    harness.compact(sparkConf={"spark.dynamicAllocation.enabled": dynamic})
    await harness.settle()
    [run] = harness.runs()
    await harness.set_spark_state(run, "RUNNING")
    await harness.set_driver_status(run, podIP="192.0.2.9")
    assert [await degraded_after(100), await degraded_after(30)] == ["AsExpected", reason]
    await harness.set_driver_status(run, component="executor")
    assert await degraded_after(600) == "AsExpected"
    harness.delete(POD, f"{run}-executor-0")  # as at the end of every run
    assert await degraded_after(1) == "AsExpected"


async def test_run_whose_executors_never_register_says_so_and_goes_on():
    async def executor(state, *, ready=False):
        container = {"name": "spark-kubernetes-executor", "ready": ready, "state": {state: {}}}
        await harness.set_driver_status(run, component="executor", containerStatuses=[container])

    async def degraded_after(seconds):
        harness.clock.advance(seconds)
        await harness.verify()
        return harness.condition(COMPACTION, "nightly", "Degraded")[1]

    harness = CompactionHarness()
    await harness.begin()
    harness.compact()
    await harness.settle()
    [run] = harness.runs()
    await harness.set_spark_state(run, "RUNNING")
    await harness.set_driver_status(run, podIP="192.0.2.9")
    await executor("waiting")
    assert await degraded_after(600) == "AsExpected"  # a slow image pull
    await executor("running")
    assert await degraded_after(100) == "AsExpected"
    harness.delete(POD, f"{run}-executor-0")  # it gave up, and the driver replaces it
    await harness.settle()
    await executor("waiting")
    assert await degraded_after(30) == "ExecutorsNotRegistered"
    assert (harness.runs(), harness.status["lastRun"]["state"]) == ([run], "Running")
    await executor("running", ready=True)
    assert await degraded_after(1) == "AsExpected"


async def test_driver_that_gives_up_on_its_executors_names_them_in_the_status():
    harness = CompactionHarness()
    await harness.begin()
    harness.compact()
    await harness.settle()
    await harness.finish("FAILED", "Error: Spark context stopped while waiting for backend", 11)
    assert "a quota or an admission policy refused" in harness.status["lastRun"]["message"]


CREATING = {"phase": "Pending", "containerStatuses": [{"state": {"waiting": {"reason": "ContainerCreating"}}}]}
UNSCHEDULED = {"conditions": [{"type": "PodScheduled", "status": "False", "message": "0/3 nodes are available"}]}


async def waiting_pod(harness, status):
    """Create a Store with a queue, whose pod never gets further than this status."""
    harness.apply(store(), storequeue("jobs"))
    harness.clock.advance(harness.queue.wait())
    await harness.reconcile(*harness.queue.take())
    harness.run_pods()
    pod = harness.kube.get(POD, "shop-store-0")
    pod["status"] = status
    await harness.settle()
    return pod


def ready_message(harness, kind, name):
    return next(
        each["message"] for each in harness.kube.get(kind, name)["status"]["conditions"] if each["type"] == "Ready"
    )


async def test_queue_says_why_the_pod_of_its_store_does_not_run(harness):
    await waiting_pod(harness, UNSCHEDULED)
    assert harness.ready(STORE_QUEUE, "jobs") == ("Unknown", "ServiceNotReady")
    assert "0/3 nodes are available" in ready_message(harness, STORE_QUEUE, "jobs")


async def test_volume_that_cannot_be_attached_is_named_after_the_next_poll(harness):
    harness.apply(event(await waiting_pod(harness, CREATING), "FailedAttachVolume", "Multi-Attach error"))
    await harness.reconciler.reconcile(SHOP, Depth.OBSERVE)
    await harness.settle()
    assert harness.ready(STORE, "shop") == ("False", "Starting")
    assert all(
        "Multi-Attach error" in ready_message(harness, *each) for each in ((STORE, "shop"), (STORE_QUEUE, "jobs"))
    )


@pytest.mark.parametrize(("count", "is_reported"), [(1, False), (LASTING_COUNT, True)])
async def test_only_a_repeated_delay_degrades_a_run(harness, count, is_reported):
    pod = await waiting_pod(harness, CREATING)
    harness.apply(event(pod, "FailedMount", "secret not found") | {"count": count})
    assert bool(await lasting_delay(harness.kube, [pod])) == is_reported
