"""examples/archive with its default sizes, the fake Spark operator, and a bucket behind HTTPS with a private CA."""

from collections.abc import Iterator

import pytest

from e2e.archives import READER, RUN_SECONDS, evict_run, reader_pod, table_rows, until_archiving
from e2e.cluster import Body, Cluster, until
from e2e.conftest import NEWS, SCRATCH
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from e2e.s3_pod import BUCKET, s3_pod
from forebay.pb.store.v1.store_pb2 import OUTCOME_CONFIRMED
from support.common.prerequisites import missing
from support.kube.operator_namespace import EXAMPLES, read_manifests, resource
from support.peers import seaweedfs
from support.spark.spark_operator import SparkOperator
from support.store.calls import numbered, publish

NAME = "archive-orders"
STORE = "sales"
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
def shop(
    release: Release, cluster: Cluster, spark_kind: None, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterNamespace]:
    """A Store with the queue `orders`, a bucket with the Secret `lake`, and a pod that reads from it."""
    if reason := seaweedfs.lacking():
        missing(reason)
    shop = ClusterNamespace(cluster, SCRATCH, tmp_path_factory.mktemp("archive"))
    shop.apply(
        resource("Store", STORE, clients=["kubectl"]), resource("StoreQueue", "orders", storeRef={"name": STORE})
    )
    reader = reader_pod(
        release,
        {"secret": {"secretName": "lake"}},
        envFrom=[{"secretRef": {"name": "lake"}}],
        env=[{"name": "SSL_CERT_FILE", "value": "/lake/ca.crt"}],
    )
    with s3_pod(release, shop) as data, SparkOperator(cluster, SCRATCH):
        shop.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "lake"}, "stringData": data}, reader)
        until(lambda: condition(shop.get("storequeue", "orders"), "Ready").get("status") == "True", RUN_SECONDS)
        yield shop
        cluster("delete", "compactions,stores,storequeues", "--all", "-n", SCRATCH, "--timeout=120s")
    cluster("delete", f"pod/{READER}", "secret/lake", f"pvc/data-{STORE}-store-0", "-n", SCRATCH, "--wait=false")
    until(lambda: not cluster.items("pods", SCRATCH, "app.kubernetes.io/name=compaction"))


def example() -> Body:
    [body] = read_manifests(EXAMPLES / "archive")
    body["spec"]["targetRef"]["name"] = STORE
    body["spec"]["archive"]["interval"] = "2s"
    body["spec"]["output"] = TABLE
    return body


async def archive_batch(shop: ClusterNamespace, first: int) -> None:
    """Publish a batch, and wait until the table has it and all earlier ones, once each."""
    async with shop.store(STORE) as channel:
        assert set(await publish(channel, "orders", numbered(BATCH, first))) == {OUTCOME_CONFIRMED}
    expected = sorted(("orders", body.decode()) for body in numbered(first + BATCH))
    until(lambda: sorted(table_rows(shop, TABLE)) == expected, RUN_SECONDS, every=10)


def test_archive_whose_driver_a_quota_refuses_is_not_ready_and_names_the_quota(shop: ClusterNamespace):
    def refused() -> Body:
        ready = condition(shop.get("compaction", NAME), "Ready")
        assert "exceeded quota: full" in ready.get("message", ""), ready
        return ready

    shop.apply(QUOTA)
    try:
        until(lambda: shop.cluster.json("get", "resourcequota", "full", "-n", SCRATCH)["status"].get("used"))
        shop.apply(example())
        ready = until(refused, RUN_SECONDS)
    finally:
        shop.cluster("delete", "resourcequota", "full", "-n", SCRATCH)
    assert (ready["status"], ready["reason"]) == ("False", "NotArchiving")


async def test_evicted_archive_has_not_failed_and_continues_its_table(shop: ClusterNamespace):
    shop.apply(example())
    run = until_archiving(shop, NAME)
    await archive_batch(shop, 0)
    evicted = evict_run(shop, NAME, run)
    # That depends on whether the Spark operator saw the driver's exit before its pod was gone.
    assert evicted["state"] in ("Succeeded", "Cancelled"), evicted
    await archive_batch(shop, BATCH)


async def test_team_archives_its_queue_in_the_store_of_another_namespace(shop: ClusterNamespace, tmp_path):
    owner = ClusterNamespace(shop.cluster, NEWS, tmp_path)
    store = {"name": "shared", "namespace": NEWS}
    table = f"s3://{BUCKET}/invoices"
    archive = {
        "job": "archive",
        "engine": "Job",
        "targetRef": {"kind": "Store", **store},
        "userRef": {"name": "archiver"},
        "archive": {"queues": ["invoices"], "format": "delta"},
        "output": table,
        "objectStorage": {"secretRef": {"name": "lake"}},
    }
    shop.cluster("delete", "compactions", "--all", "-n", SCRATCH)
    owner.apply(
        resource("Store", "shared", clients=["kubectl"], grants=[{"namespace": SCRATCH, "names": ["invoices"]}])
    )
    user = resource("StoreUser", "archiver", storeRef=store, permissions=[{"read": ".*"}])
    shop.apply(user, resource("StoreQueue", "invoices", storeRef=store))
    try:
        until(lambda: owner.pod_ready("shared-store-0"), RUN_SECONDS)
        until(lambda: condition(shop.get("storequeue", "invoices"), "Ready").get("status") == "True")
        async with owner.store("shared") as channel:
            assert set(await publish(channel, "invoices", [b"paid"])) == {OUTCOME_CONFIRMED}
        shop.apply(resource("Compaction", "invoices", **archive))
        succeeded = "--for=jsonpath={.status.lastRun.state}=Succeeded"
        until(lambda: shop.cluster("wait", "compaction/invoices", succeeded, "-n", SCRATCH), RUN_SECONDS)
        assert table_rows(shop, table) == [("invoices", "paid")]
    finally:
        shop.cluster("delete", "storeuser/archiver", "-n", SCRATCH)
        shop.cluster("delete", "store/shared", "pvc/data-shared-store-0", "-n", NEWS, "--wait=false")
