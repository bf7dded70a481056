"""Compactions run drivers and executors, by a stand-in for the Spark operator and as Jobs.

test_tour.py covers compact-spill, and test_continuous_archive.py and test_telemetry.py cover the archive job.
"""

from collections.abc import Iterator

import pytest

from e2e.cluster import Body, Cluster, until
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from support.kube.operator_namespace import outfeed_with_spill, peerfeed, resource
from support.spark.spark_operator import SparkOperator

pytestmark = pytest.mark.long("further jobs beside that of the tour")

NAMESPACE = "forebay-e2e-compaction"
NAMESPACES = [NAMESPACE]
ARTICLES = 400
SMALL = {"driver": {"memory": "512MiB"}, "executor": {"memory": "512MiB"}}
ON_SPILL = {"job": "compact-spill", "targetRef": {"kind": "Spill", "name": "main"}}
ON_OUTFEED = {"targetRef": {"kind": "Outfeed", "name": "hub"}}
PODS = "app.kubernetes.io/name=compaction"
FINAL = {"Succeeded", "Failed", "DeadlineExceeded", "Cancelled"}
RUN_SECONDS = 900
"""A run takes half a minute on an idle machine."""


@pytest.fixture(scope="module")
def spilled(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterNamespace]:
    """Provide an Outfeed with a reachable peer, and an unreachable one whose backlog is many small streams on a
    managed Spill.
    """
    namespace = ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("spilled"))
    with SparkOperator(cluster, NAMESPACE):
        small_streams = {"rotateBytes": "4KB", "rotateAge": "1s"}
        near = outfeed_with_spill(
            "near", listeners={"grpc": {"port": 7119}, "nntp": {"port": 7120}, "health": {"port": 7121}}
        )
        loop = resource("Peerfeed", "near", outfeedRef={"name": "hub"}, target={"name": "near"})
        namespace.apply(*outfeed_with_spill(), *near[1:], loop, peerfeed("away", backlog=small_streams))
        namespace.until_ready()
        with namespace.feeding("hub", "hub-outfeed-0", ARTICLES) as feeding:
            feeding.finish()
        yield namespace


async def backlog(namespace: ClusterNamespace) -> int:
    """Return the number of entries that wait for the peer."""
    async with namespace.outfeed("hub") as client:
        (peer,) = await client.peers("away")
    return peer.backlog.entries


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


def test_verify_messages_job_succeeds_on_an_outfeed_volume(spilled: ClusterNamespace):
    start(spilled, "verify", job="verify-messages", engine="Job", **ON_OUTFEED)
    run = until_state(spilled, "verify", "Succeeded")
    assert run["figures"]
    spilled.cluster("delete", "compaction", "verify", "-n", NAMESPACE)


def test_outcomes_are_compacted_and_rendered_as_an_html_report(spilled: ClusterNamespace):
    # The outcome log closes its files when the service stops.
    spilled.replace_pod("hub-outfeed-0")
    start(spilled, "outcomes", job="compact-outcomes", **ON_OUTFEED)
    until(lambda: pods(spilled, "executor"), RUN_SECONDS)
    run = until_state(spilled, "outcomes", "Succeeded")
    stats = run["figures"]
    assert stats["entriesOut"] >= ARTICLES
    assert stats["entriesIn"] == stats["entriesOut"] + sum(stats["dropped"].values())
    spilled.cluster("delete", "sparkapplications.sparkoperator.k8s.io", run["name"], "-n", NAMESPACE)
    until(lambda: not pods(spilled))
    assert last_run(spilled, "outcomes")["figures"] == stats

    start(spilled, "report", job="feed-report", engine="Job", **ON_OUTFEED)
    report_stats = until_state(spilled, "report", "Succeeded")["figures"]
    assert report_stats["outcomes"]["accepted"] >= ARTICLES
    page = spilled.cluster("exec", "hub-outfeed-0", "-n", NAMESPACE, "--", "cat", "/var/lib/forebay/reports/hub.html")
    assert len(page.encode()) == report_stats["bytesOut"]
    assert "near" in page
    assert "<svg" in page
    spilled.cluster("delete", "compactions", "outcomes", "report", "-n", NAMESPACE)
    until(lambda: not pods(spilled), 120)


async def test_deleting_a_running_compaction_removes_its_pods_and_keeps_the_backlog(spilled: ClusterNamespace):
    entries = await backlog(spilled)
    start(spilled, "deleted", **ON_SPILL)
    until_state(spilled, "deleted", "Running")
    spilled.cluster("delete", "compaction", "deleted", "-n", NAMESPACE)
    until(lambda: not pods(spilled), 120)
    assert not spilled.cluster.items("sparkapplications.sparkoperator.k8s.io", NAMESPACE, PODS)
    assert await backlog(spilled) == entries


def test_failed_run_is_reported_with_the_error_of_its_driver(spilled: ClusterNamespace):
    # The job fails before its first task, so the driver need not wait for an executor.
    quick = {"spark.scheduler.minRegisteredResourcesRatio": "0"}
    start(spilled, "failing", job="compact-outcomes", output="/proc/nowhere", retries=0, sparkConf=quick, **ON_OUTFEED)
    until_state(spilled, "failing", "Failed")
    assert is_degraded(spilled, "failing") == ("True", "RunFailed")
    message = condition(spilled.get("compaction", "failing"), "Degraded")["message"]
    assert "exit code 1" in message
    assert "/proc/nowhere" in message
