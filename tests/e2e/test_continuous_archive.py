"""examples/archive with its default sizes, the fake Spark operator, and a bucket behind HTTPS with a private CA."""

from collections.abc import Iterator

import pytest

from e2e.archives import RUN_SECONDS, evict_run, reader_pod, table_rows, until_archiving
from e2e.cluster import Body, Cluster, until
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from e2e.s3_pod import BUCKET, s3_pod
from forebay.pb.store.v1.store_pb2 import OUTCOME_CONFIRMED
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.kube.operator_namespace import EXAMPLES, read_manifests
from support.peers import seaweedfs
from support.spark.spark_operator import SparkOperator
from support.store.calls import numbered, publish, queues

pytestmark = pytest.mark.long("a further job beside that of the tour")

NAMESPACE = "forebay-e2e-archive"
NAMESPACES = [NAMESPACE]
NAME = "archive-orders"
STORE = "main"
TABLE = f"s3://{BUCKET}/orders"
BATCH = 1000
# The scope exempts the fake operator's own pod, which has a deadline.
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "full"},
    "spec": {"hard": {"pods": "0"}, "scopes": ["NotTerminating"]},
}


@pytest.fixture(scope="module")
def shop(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterNamespace]:
    """examples/store, a bucket with the Secret `lake`, and a pod that reads from it."""
    if reason := seaweedfs.lacking():
        missing(reason)
    shop = ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("archive"))
    shop.apply_directory(EXAMPLES / "store")
    reader = reader_pod(
        release,
        {"secret": {"secretName": "lake"}},
        envFrom=[{"secretRef": {"name": "lake"}}],
        env=[{"name": "SSL_CERT_FILE", "value": "/lake/ca.crt"}],
    )
    with s3_pod(release, shop) as data, SparkOperator(cluster, NAMESPACE):
        shop.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "lake"}, "stringData": data}, reader)
        shop.until_ready()
        yield shop


def example() -> Body:
    [body] = read_manifests(EXAMPLES / "archive")
    body["spec"]["archive"]["interval"] = "2s"
    body["spec"]["output"] = TABLE
    return body


def has_ready_executor(shop: ClusterNamespace) -> bool:
    executors = shop.cluster.items("pods", NAMESPACE, "app.kubernetes.io/component=executor")
    return any(condition(pod, "Ready", any_generation=True).get("status") == "True" for pod in executors)


def test_archive_whose_driver_a_quota_refuses_is_not_ready_and_names_the_quota(shop: ClusterNamespace):
    def refused() -> Body:
        ready = condition(shop.get("compaction", NAME), "Ready")
        assert "exceeded quota: full" in ready.get("message", ""), ready
        return ready

    shop.apply(QUOTA)
    try:
        until(lambda: shop.cluster.json("get", "resourcequota", "full", "-n", NAMESPACE)["status"].get("used"))
        shop.apply(example())
        ready = until(refused, RUN_SECONDS)
    finally:
        shop.cluster("delete", "resourcequota", "full", "-n", NAMESPACE)
    assert (ready["status"], ready["reason"]) == ("False", "NotArchiving")


async def test_evicted_archive_has_written_its_table_and_has_not_failed(shop: ClusterNamespace):
    shop.apply(example())
    run = until_archiving(shop, NAME)
    async with shop.store(STORE) as channel:
        assert set(await publish(channel, "orders", numbered(BATCH))) == {OUTCOME_CONFIRMED}

        async def is_empty() -> bool:
            return not (await queues(channel))["orders"].ready

        await eventually(is_empty, within=RUN_SECONDS, every=1)
    expected = sorted(("orders", body.decode()) for body in numbered(BATCH))
    until(lambda: sorted(table_rows(shop, TABLE)) == expected, RUN_SECONDS, every=10)
    # Otherwise the operator would report that no executor has registered.
    until(lambda: has_ready_executor(shop))
    evicted = evict_run(shop, NAME, run)
    # That depends on whether the Spark operator saw the driver's exit before its pod was gone.
    assert evicted["state"] in ("Succeeded", "Cancelled"), evicted
