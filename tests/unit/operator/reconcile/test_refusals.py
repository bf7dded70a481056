"""The API server's reason for refusing a pod appears in the status."""

import pytest

from forebay_operator.kube.kinds import COMPACTION, JOB, POD, STATEFUL_SET, STORE
from support.kube.operator_harness import NAMESPACE, store
from unit.operator.reconcile.test_compaction import CompactionHarness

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


async def test_driver_that_gives_up_on_its_executors_names_them_in_the_status():
    harness = CompactionHarness()
    await harness.begin()
    harness.compact()
    await harness.settle()
    await harness.finish("FAILED", "Error: Spark context stopped while waiting for backend", 11)
    assert "a quota or an admission policy refused" in harness.status["lastRun"]["message"]
