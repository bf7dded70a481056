"""Disaster recovery from a bucket, with the manifests that installed the services."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from e2e.cluster import Body, Cluster, until
from e2e.mirrored_store import compare_replicas
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from e2e.s3_pod import BUCKET, s3_pod
from forebay.pb.outfeed.v1.outfeed_pb2 import OUTCOME_ACCEPTED, OUTCOME_DUPLICATE
from forebay.pb.store.v1.store_pb2 import OUTCOME_CONFIRMED
from support.backup.cluster_data import ARTICLES, MESSAGES, manifests, offer
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.kube.operator_namespace import resource
from support.peers import seaweedfs
from support.store.calls import publish, take

pytestmark = pytest.mark.long("repeats on a cluster what integration tests cover")

NAMESPACE = "forebay-e2e-recovery"
NAMESPACES = [NAMESPACE]
READY_SECONDS = 400


@pytest.fixture
def bucket_secret(release: Release, cluster: Cluster, tmp_path: Path) -> Iterator[Body]:
    if reason := seaweedfs.lacking():
        missing(reason)
    with s3_pod(release, ClusterNamespace(cluster, release.name, tmp_path)) as data:
        yield {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bucket"}, "stringData": data}


@pytest.fixture
def team(release: Release, cluster: Cluster, tmp_path: Path) -> ClusterNamespace:
    return ClusterNamespace(cluster, NAMESPACE, tmp_path)


def protect(service: Body) -> Body:
    """Make a service start from its backups, and return the resource that takes them."""
    name = service["metadata"]["name"]
    storage = {"location": f"s3://{BUCKET}/{name}", "objectStorage": {"secretRef": {"name": "bucket"}}}
    service["spec"]["restoreFrom"] = {**storage, "allowEmpty": True}
    target = {"kind": service["kind"], "name": name}
    return resource(
        "ScheduledBackup", name, targetRef=target, schedule="0 0 29 2 *", retention={"keepLast": 1}, **storage
    )


def previous_owner(team: ClusterNamespace, name: str) -> str:
    """Wait until a ScheduledBackup is refused, and return the UID that its Ready condition names."""

    def named() -> list[str]:
        conditions = team.get("scheduledbackup", name).get("status", {}).get("conditions", ())
        messages = " ".join(entry["message"] for entry in conditions if entry["type"] == "Ready")
        return re.findall(r"takeOverFrom.*?([0-9a-f]{8}-[0-9a-f-]{27})", messages)

    return until(named, within=READY_SECONDS)[0]


async def test_deleted_namespace_returns_from_its_bucket_with_one_apply(
    release: Release, bucket_secret: Body, team: ClusterNamespace
):
    services = manifests(mirrors=1, hosts=["127.0.0.1"], port=9)
    schedules = [protect(each) for each in services if each["kind"] in ("Store", "Outfeed")]
    team.apply(bucket_secret, *services)
    team.until_ready(READY_SECONDS)
    async with team.store("main", "main-store-0") as channel:
        assert set(await publish(channel, "orders", MESSAGES)) == {OUTCOME_CONFIRMED}
    assert await offer(team) == {OUTCOME_ACCEPTED}
    team.apply(*schedules)
    team.until_ready(READY_SECONDS)

    team.cluster("delete", "namespace", NAMESPACE, "--timeout=300s", within=330)
    # The cluster administrator's part: an empty namespace with the operator's Role.
    release.create_namespaces()
    release.install()
    team.apply(bucket_secret, *services, *schedules)
    # The restored services have new UIDs, so their backups are refused until they take the locations over.
    for schedule in schedules:
        schedule["spec"]["takeOverFrom"] = previous_owner(team, schedule["metadata"]["name"])
    team.apply(*schedules)
    team.until_ready(READY_SECONDS)

    until(lambda: team.get("store", "main")["status"].get("inSync") == "2/2")
    async with team.store("main", "main-store-1") as channel:
        assert await take(channel, "orders") == MESSAGES
    await compare_replicas(team, "main")
    assert await offer(team) == {OUTCOME_DUPLICATE}
    async with team.outfeed("hub") as client:

        async def has_backlog() -> bool:
            [west] = await client.peers()
            return west.backlog.entries == len(ARTICLES)

        await eventually(has_backlog, within=120, every=0.5)
    for name in ("main", "hub"):
        status = team.get("scheduledbackup", name)["status"]
        assert status["lastRun"]["figures"]["deleted"] == 0
        assert status["lastBackup"]["location"] == f"s3://{BUCKET}/{name}"
    assert "Restored" in str(condition(team.get("store", "main"), "Degraded"))
