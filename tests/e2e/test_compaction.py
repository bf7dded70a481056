"""Compactions run drivers and executors, by a stand-in for the Spark operator and as Jobs.

test_continuous_archive.py and test_telemetry.py cover the archive job.
"""

import time
from collections.abc import Iterator
from datetime import datetime

import pytest

from e2e.cluster import Body, Cluster, until
from e2e.conftest import SCRATCH
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from support.common.eventually import eventually
from support.kube.operator_namespace import outfeed_with_spill, peerfeed, resource
from support.spark.spark_operator import SparkOperator

ARTICLES = 400
MEGABYTE = 1_000_000
MAX_ID_BYTES = 250
"""The maximum message-id length in bytes."""
SMALL = {"driver": {"memory": "512MiB"}, "executor": {"memory": "512MiB"}}
ON_SPILL = {"job": "compact-spill", "targetRef": {"kind": "Spill", "name": "main"}}
ON_OUTFEED = {"targetRef": {"kind": "Outfeed", "name": "hub"}}
PODS = "app.kubernetes.io/name=compaction"
FINAL = {"Succeeded", "Failed", "DeadlineExceeded", "Cancelled"}
RUN_SECONDS = 420
"""A run takes half a minute on an idle machine."""


@pytest.fixture(scope="module")
def spilled(
    release: Release, cluster: Cluster, spark_kind: None, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterNamespace]:
    """Provide an Outfeed with a reachable peer, and an unreachable one whose backlog is many small streams on a
    managed Spill.
    """
    namespace = ClusterNamespace(cluster, SCRATCH, tmp_path_factory.mktemp("spilled"))
    with SparkOperator(cluster, SCRATCH):
        small_streams = {"rotateBytes": "4KB", "rotateAge": "1s"}
        near = outfeed_with_spill(
            "near", listeners={"grpc": {"port": 7119}, "nntp": {"port": 7120}, "health": {"port": 7121}}
        )
        loop = resource("Peerfeed", "near", outfeedRef={"name": "hub"}, target={"name": "near"})
        namespace.apply(*outfeed_with_spill(), *near[1:], loop, peerfeed("away", backlog=small_streams))
        namespace.until_ready()
        # Its scheduled times pass while the other tests run.
        start(namespace, "often", schedule="* * * * *", suspend=True, engine="Job", **ON_SPILL)
        for _ in range(3):
            with namespace.feeding("hub", ARTICLES // 3 + 1, pod="hub-outfeed-0") as feeding:
                feeding.finish()
            time.sleep(1.5)  # so that a stream is old enough to be closed by the next article
        yield namespace
        cluster(
            "delete",
            "compactions,peerfeeds,outfeeds,spills",
            "--all",
            "-n",
            SCRATCH,
            "--timeout=120s",
        )
    cluster("delete", "jobs,pvc", "--all", "-n", SCRATCH, "--wait=false")


async def backlog(namespace: ClusterNamespace) -> tuple[int, int]:
    """Entries and streams that wait for the peer."""
    async with namespace.outfeed("hub") as client:
        (peer,) = await client.peers("away")
    return peer.backlog.entries, peer.backlog.segments


def start(namespace: ClusterNamespace, name: str, **spec) -> None:
    namespace.apply(resource("Compaction", name, **{**SMALL, **spec}))


def status(namespace: ClusterNamespace, name: str) -> Body:
    return dict(namespace.get("compaction", name).get("status", {}))


def last_run(namespace: ClusterNamespace, name: str) -> Body:
    return dict(status(namespace, name).get("lastRun", {}))


def until_state(namespace: ClusterNamespace, name: str, state: str, within: float = RUN_SECONDS) -> Body:
    """Wait until the latest run reaches `state`, and return it."""

    def check() -> Body:
        run = last_run(namespace, name)
        if run.get("state") in FINAL - {state}:
            pytest.fail(f"{name}: {status(namespace, name)}")
        assert run.get("state") == state, status(namespace, name)
        return run

    return until(check, within)


def pods(namespace: ClusterNamespace, component: str = "") -> list[Body]:
    more = f",app.kubernetes.io/component={component}" if component else ""
    return namespace.cluster.items("pods", namespace.namespace, PODS + more)


def is_degraded(namespace: ClusterNamespace, name: str) -> tuple[str, str]:
    found = condition(namespace.get("compaction", name), "Degraded")
    return found["status"], found["reason"]


async def test_spill_compaction_merges_streams_and_reports_stats_in_status(spilled: ClusterNamespace):
    entries, streams = await backlog(spilled)
    start(spilled, "once", **ON_SPILL)
    until(lambda: pods(spilled, "executor"), RUN_SECONDS)
    run = until_state(spilled, "once", "Succeeded")
    stats = run["figures"]
    assert stats["entriesIn"] > 0
    assert stats["entriesIn"] == stats["entriesOut"] + sum(stats["dropped"].values())

    async def fewer() -> bool:
        now = await backlog(spilled)
        return now[0] == entries and now[1] < streams

    # The service learns of it within seconds.
    await eventually(fewer, within=90, every=1)
    assert is_degraded(spilled, "once") == ("False", "AsExpected")


def test_run_stats_remain_after_the_spark_application_is_deleted(spilled: ClusterNamespace):
    before = last_run(spilled, "once")
    spilled.cluster("delete", "sparkapplications.sparkoperator.k8s.io", before["name"], "-n", SCRATCH)
    until(lambda: not pods(spilled), 120)
    assert last_run(spilled, "once") == before


def test_verify_messages_job_succeeds_on_an_outfeed_volume(spilled: ClusterNamespace):
    start(spilled, "verify", job="verify-messages", engine="Job", **ON_OUTFEED)
    run = until_state(spilled, "verify", "Succeeded")
    assert run["figures"]
    spilled.cluster("delete", "compaction", "verify", "-n", SCRATCH)


def test_outcomes_are_compacted_and_rendered_as_an_html_report(spilled: ClusterNamespace):
    # The outcome log closes its files when the service stops.
    before = spilled.pods()["hub-outfeed-0"]
    spilled.cluster("delete", "pod", "hub-outfeed-0", "-n", SCRATCH)
    until(lambda: spilled.pod_ready("hub-outfeed-0", other_than=before))
    start(spilled, "outcomes", job="compact-outcomes", **ON_OUTFEED)
    stats = until_state(spilled, "outcomes", "Succeeded")["figures"]
    assert stats["entriesOut"] >= ARTICLES
    assert stats["entriesIn"] == stats["entriesOut"] + sum(stats["dropped"].values())
    start(spilled, "report", job="feed-report", engine="Job", **ON_OUTFEED)
    report_stats = until_state(spilled, "report", "Succeeded")["figures"]
    assert report_stats["outcomes"]["accepted"] >= ARTICLES
    page = spilled.cluster("exec", "hub-outfeed-0", "-n", SCRATCH, "--", "cat", "/var/lib/forebay/reports/hub.html")
    assert len(page.encode()) == report_stats["bytesOut"]
    assert "near" in page
    assert "<svg" in page
    spilled.cluster("delete", "compactions", "outcomes", "report", "-n", SCRATCH)
    until(lambda: not pods(spilled), 120)


async def test_backlog_over_threshold_starts_a_run_with_the_job_engine(spilled: ClusterNamespace):
    entries, _ = await backlog(spilled)
    start(spilled, "full", threshold={"size": "1MB"}, engine="Job", **ON_SPILL)
    until(lambda: condition(spilled.get("compaction", "full"), "Ready").get("reason") == "Watching")
    assert not last_run(spilled, "full")
    with spilled.feeding("hub", MEGABYTE // MAX_ID_BYTES, pod="hub-outfeed-0", id_length=MAX_ID_BYTES) as feeding:
        feeding.finish()
    run = until_state(spilled, "full", "Succeeded")
    assert (await backlog(spilled))[0] >= entries
    assert run["figures"]["entriesOut"] == run["figures"]["entriesIn"]
    assert (run["trigger"], run["figures"]["ownersFailed"]) == ("Threshold", 0)
    assert run["figures"]["entriesIn"] > ARTICLES
    spilled.cluster("delete", "compaction", "full", "-n", SCRATCH)
    until(lambda: not pods(spilled), 120)


def test_failing_run_is_retried_and_then_reported_as_degraded(spilled: ClusterNamespace):
    # The job fails before its first task, so the driver need not wait for an executor.
    quick = {"spark.scheduler.minRegisteredResourcesRatio": "0"}
    start(spilled, "failing", job="compact-outcomes", output="/proc/nowhere", retries=1, sparkConf=quick, **ON_OUTFEED)
    run = until_state(spilled, "failing", "Failed", within=2 * RUN_SECONDS)
    assert run["attempts"] == 2
    assert is_degraded(spilled, "failing") == ("True", "RunFailed")
    message = condition(spilled.get("compaction", "failing"), "Degraded")["message"]
    assert "exit code 1" in message
    assert "/proc/nowhere" in message
    spilled.cluster("delete", "compaction", "failing", "-n", SCRATCH)
    until(lambda: not pods(spilled), 120)


async def test_deleting_a_running_compaction_removes_its_pods_and_keeps_the_backlog(spilled: ClusterNamespace):
    entries, _ = await backlog(spilled)
    start(spilled, "deleted", **ON_SPILL)
    until_state(spilled, "deleted", "Running")
    spilled.cluster("delete", "compaction", "deleted", "-n", SCRATCH, "--timeout=60s")
    until(lambda: not pods(spilled), 120)
    assert not spilled.cluster.items("sparkapplications.sparkoperator.k8s.io", SCRATCH, PODS)
    assert (await backlog(spilled))[0] == entries


def test_suspended_compaction_starts_no_run_until_resumed(spilled: ClusterNamespace):
    until(lambda: condition(spilled.get("compaction", "often"), "Ready").get("reason") == "Suspended")
    created = datetime.fromisoformat(spilled.get("compaction", "often")["metadata"]["creationTimestamp"])
    time.sleep(max(0, created.timestamp() + 70 - time.time()))
    assert not last_run(spilled, "often")
    spilled.edit("compaction", "often", suspend=False)
    until(lambda: last_run(spilled, "often"), 120)
    spilled.cluster("delete", "compaction", "often", "-n", SCRATCH)
    until(lambda: not pods(spilled), 120)
