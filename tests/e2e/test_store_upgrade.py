"""The CRDs, the operator, a mirrored Store and a team's archive are upgraded from the last release under traffic."""

import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from e2e.archives import RUN_SECONDS, evict_run, reader_pod, table_rows, until_archiving
from e2e.cluster import Body, Cluster, until
from e2e.conftest import TEST_TIMEOUT_SECONDS
from e2e.fleet import LOAD, PASSWORD, check_fleet, fleet_manifests, install_libraries, load_manifests, running_fleet
from e2e.mirrored_store import (
    CLIENT,
    NAME,
    PORT,
    check_nothing_lost,
    client_pod,
    compare_replicas,
    drained,
    manifests,
    until_in_sync,
    until_rolled,
)
from e2e.namespace import ClusterNamespace
from e2e.release import SPARK_IMAGE, Release, installed
from e2e.store_client import StoreClient, client_in
from forebay.pb.store.v1.store_pb2 import DeleteQueueRequest
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.releases import COMMITS, LAST_RELEASE
from support.kube.apiserver import install_crds
from support.kube.helm_chart import chart_of
from support.kube.operator_namespace import resource
from support.store.calls import queues

BROKER = "forebay-e2e-broker"
TEAM = "forebay-e2e-auditors"
SERVICE = f"{NAME}-store.{BROKER}.svc"
TABLE = "/lake/audit"
ADDRESSES = ["orders", "jobs", "readings"]
"""Those to which the gRPC, AMQP and MQTT clients publish."""
RECENT = 5
"""The number of copies of jobs that a policy leaves in the queue `recent`. It moves the others to `older`."""


def broker_manifests() -> list[Body]:
    store = {"name": NAME}
    grant = {"namespace": TEAM, "names": ["audit"], "read": ADDRESSES}
    imported = [
        {"name": "jobs", "arguments": '{"x-queue-type": "quorum"}'},
        *({"name": name} for name in ("recent", "older", "retired")),
    ]
    bindings = [{"source": "amq.topic", "destination": name, "routingKey": "jobs"} for name in ("jobs", "recent")]
    overflow = {"maxLength": RECENT, "overflow": "DropHead", "deadLetter": {"exchange": "", "address": "older"}}
    return [
        *manifests(mirrors=2, minInSyncReplicas=2, listeners={"amqp": {}, "mqtt": {}}, grants=[grant]),
        *fleet_manifests(),
        *load_manifests(),
        resource("StoreImport", "rabbitmq", storeRef=store, queues=imported, bindings=bindings),
        resource("StorePolicy", "recent", storeRef=store, pattern="^recent$", applyTo="Queues", **overflow),
        resource("StorePolicy", "cap", storeRef=store, pattern=".*", applyTo="Queues", operator=True, maxLength=10**5),
    ]


def team_manifests() -> list[Body]:
    store = {"name": NAME, "namespace": BROKER}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return [
        resource("StoreQueue", "audit", storeRef=store, bindings=ADDRESSES),
        resource("StoreUser", "archiver", storeRef=store, permissions=[{"read": ".*"}]),
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "lake"}, "spec": claim},
        resource(
            "Compaction",
            "audit",
            job="archive",
            targetRef={"kind": "Store", **store},
            userRef={"name": "archiver"},
            archive={"queues": ["audit"], "format": "delta", "interval": "10s"},
            engine="Job",
            volumes=[{"claim": "lake", "path": "/lake"}],
            output=TABLE,
        ),
    ]


@pytest.fixture
def old(cluster: Cluster, tmp_path: Path) -> Iterator[Release]:
    try:
        install_crds(cluster.kubeconfig, chart_of(COMMITS[LAST_RELEASE], tmp_path) / "files" / "crds")
        with installed(cluster, [BROKER, TEAM], COMMITS[LAST_RELEASE]) as old:
            yield old
    finally:
        install_crds(cluster.kubeconfig)  # The other tests share them.


@pytest.fixture
def broker(old: Release, tmp_path: Path) -> ClusterNamespace:
    """The Store of the old release, and the pod for its clients."""
    broker = ClusterNamespace(old.cluster, BROKER, tmp_path)
    broker.apply(*broker_manifests(), client_pod(old, pause=0.2))
    install_libraries(broker)
    broker.until_ready()
    return broker


@pytest.fixture
def team(old: Release, broker: ClusterNamespace, tmp_path: Path) -> ClusterNamespace:
    """The archive of the old release, and the pod for reading its table."""
    team = ClusterNamespace(old.cluster, TEAM, tmp_path)
    team.apply(*team_manifests(), reader_pod(old, {"persistentVolumeClaim": {"claimName": "lake"}}))
    return team


def start_clients(broker: ClusterNamespace, stack: ExitStack) -> dict[str, StoreClient]:
    """Return the clients by the address that they publish to."""
    return {
        "orders": stack.enter_context(client_in(broker, CLIENT, f"{SERVICE}:{PORT}")),
        "jobs": stack.enter_context(client_in(broker, CLIENT, f"amqp://load:{PASSWORD}@{SERVICE}", LOAD)),
        "readings": stack.enter_context(running_fleet(broker)),
    }


def wait_for_traffic(clients: dict[str, StoreClient]) -> None:
    begun = time.time()
    for client in clients.values():
        client.until("confirmed", 5, begun)
        client.until("settled", 5, begun)


def until_archived(team: ClusterNamespace, clients: dict[str, StoreClient]) -> Counter:
    """Wait until the table has all messages that are confirmed by now, and count the rows of each."""
    confirmed = {(address, str(number)) for address in clients for number in clients[address].numbers("confirmed")}

    def check() -> Counter:
        rows = Counter(table_rows(team, TABLE))
        assert not confirmed - rows.keys()
        return rows

    return until(check, RUN_SECONDS, every=10)


async def check_imports_and_policies(broker: ClusterNamespace, jobs: StoreClient) -> None:
    confirmed = set(jobs.numbers("confirmed"))
    assert not confirmed - set(jobs.numbers("settled"))
    async with broker.store(NAME) as channel:
        found = await queues(channel)
    assert "retired" not in found, "the import was applied again"
    assert (found["recent"].policy, found["recent"].operator_policy) == ("recent", "cap")
    recent = await drained(broker, queue="recent")
    older = await drained(broker, queue="older")
    assert len(recent) == RECENT
    assert not confirmed - set(map(int, recent + older))


@pytest.mark.timeout(2 * TEST_TIMEOUT_SECONDS)
async def test_upgrade_under_traffic_loses_no_confirmed_message_and_publishes_no_will(
    old: Release, broker: ClusterNamespace, team: ClusterNamespace
):
    primary = until_in_sync(broker)
    async with broker.store(NAME) as channel:
        await StoreServiceStub(channel).DeleteQueue(DeleteQueueRequest(queue="retired", must_exist=True))
    run = until_archiving(team, "audit")
    before = broker.pods()
    with ExitStack() as stack:
        clients = start_clients(broker, stack)
        wait_for_traffic(clients)
        until_archived(team, clients)

        install_crds(old.cluster.kubeconfig)
        # The Spark image follows later, so that the start of a JVM takes no CPU time from the rollout.
        old.install(wait=False, spark_image=f"{SPARK_IMAGE}-{COMMITS[LAST_RELEASE]}")
        order, fewest = until_rolled(broker, before)
        until_in_sync(broker)
        wait_for_traffic(clients)
        until_archived(team, clients)
        assert until_archiving(team, "audit") == run, "the old job continues with the new Store"
        old.assert_no_logged_errors()

        old.install(wait=False)
        run = until_archiving(team, "audit", other_than=run)  # The operator has replaced the old image.
        wait_for_traffic(clients)
        for client in clients.values():
            client.end()

    for address, client in clients.items():
        print(f"{address}: {len(client.numbers('confirmed'))} confirms, paused for {client.pause():.1f} s")  # noqa: T201
    assert order[-1] == primary
    assert fewest >= 2
    broker.until_ready()
    await check_nothing_lost(broker, clients["orders"])
    await check_imports_and_policies(broker, clients["jobs"])
    await check_fleet(broker, clients["readings"])
    rows = until_archived(team, clients)
    # With QoS 1, an MQTT client sends a message again if its acknowledgement was lost.
    assert {address for (address, _), copies in rows.items() if copies > 1} <= {"readings"}
    assert team.get("job", run)["spec"]["template"]["spec"]["containers"][0]["image"] == SPARK_IMAGE
    assert evict_run(team, "audit", run)["state"] == "Succeeded"
    await compare_replicas(broker)
