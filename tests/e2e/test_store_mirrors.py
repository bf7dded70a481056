"""Stores with mirrors on a real cluster: rollouts and failures lose nothing that was confirmed."""

import asyncio
import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import grpc
import pytest

from e2e.cluster import Cluster, until
from e2e.fault_injection import crash, partitioned
from e2e.guide import follow_guide
from e2e.helper_pod import copy_package
from e2e.mirrored_store import (
    CLIENT,
    HEALTH_PORT,
    MESSAGE_COUNT,
    NAME,
    PODS,
    PORT,
    check_nothing_lost,
    client_pod,
    compare_replicas,
    drained,
    manifests,
    put,
    until_in_sync,
    until_rolled,
)
from e2e.namespace import ClusterNamespace, condition
from e2e.plugin import plugin
from e2e.release import Release
from e2e.store_client import StoreClient, client_in
from support.common.direct import insecure_channel
from support.kube.access import KubectlError
from support.kube.operator_namespace import resource
from support.store.calls import numbered, queues, take

NAMESPACE = "forebay-e2e-mirrors"
NAMESPACES = [NAMESPACE]
SERVICE = f"{NAME}-store.{NAMESPACE}.svc"
EVERYBODY = {"principal": "*", "methods": ["StoreService/*"]}
"""Replication has to work although no rule allows it."""
CELERY = Path(__file__).with_name("celery_program.py")


@pytest.fixture(scope="module")
def mirrored(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    """A Store with two mirrors and the queue `orders`, and the pod for its load."""
    trio = ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("trio"))
    client = client_pod(release)
    trio.apply(*manifests(mirrors=2, minInSyncReplicas=2, access=[EVERYBODY], listeners={"amqp": {}}), client)
    until(lambda: trio.pod_ready(CLIENT))
    return trio


@pytest.fixture
def primary(mirrored: ClusterNamespace) -> str:
    """The primary, once all pods are in sync."""
    return until_in_sync(mirrored)


@pytest.fixture(autouse=True)
def equal_replicas(mirrored: ClusterNamespace) -> Iterator[None]:
    yield
    asyncio.run(compare_replicas(mirrored))


def until_failed_over(mirrored: ClusterNamespace, former: str) -> None:
    until(lambda: mirrored.get("store", NAME)["status"].get("primary", former) != former)


@contextmanager
def cordoned(mirrored: ClusterNamespace) -> Iterator[None]:
    """Cordon all nodes, so that deleted pods are not rescheduled. The new pods of other test files wait too."""
    nodes = [item["metadata"]["name"] for item in mirrored.cluster.json("get", "nodes")["items"]]
    mirrored.cluster("cordon", *nodes)
    try:
        yield
    finally:
        mirrored.cluster("uncordon", *nodes)


def kill_primary(mirrored: ClusterNamespace, primary: str) -> None:
    """Kill the primary, and keep it down until a mirror has taken over."""
    with cordoned(mirrored):
        crash(mirrored.pods()[primary])
        mirrored.delete(f"pod/{primary}", options=["--grace-period=0", "--force"])
        until_failed_over(mirrored, primary)


def wait_for_traffic(*clients: StoreClient) -> None:
    """Wait until messages go in and out, from now on."""
    begun = time.time()
    for client in clients:
        client.until("confirmed", 30, begun)
        client.until("settled", 30, begun)


def may_evict(mirrored: ClusterNamespace, pod: str) -> bool:
    """Whether the disruption budget allows it, by a dry run."""
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
    path = f"/api/v1/namespaces/{mirrored.namespace}/pods/{pod}/eviction?dryRun=All"
    try:
        mirrored.cluster("create", "--raw", path, "-f", "-", stdin=json.dumps(eviction))
    except KubectlError as error:
        if "disruption budget" not in str(error):
            raise
        return False
    return True


def test_the_status_names_the_primary_and_the_pods_in_sync(mirrored: ClusterNamespace, primary: str):
    until(lambda: condition(mirrored.get("store", NAME), "Degraded")["status"] == "False")
    assert set(mirrored.get("store", NAME)["status"]["members"]) == set(PODS)
    head, row = mirrored.cluster("get", "store", NAME, "-n", NAMESPACE, "-o", "wide").splitlines()
    assert "IN SYNC" in head
    assert {"3/3", primary} <= set(row.split())


async def test_a_plain_grpc_client_works_through_a_port_forward_to_a_mirror(mirrored: ClusterNamespace, primary: str):
    first, second = (pod for pod in PODS if pod != primary)
    await put(mirrored, first)
    async with mirrored.store(NAME, second) as channel:
        assert await take(channel, "orders") == numbered(MESSAGE_COUNT)


async def test_client_without_tls_cannot_connect(mirrored: ClusterNamespace, primary: str):
    with mirrored.cluster.forwarded(f"pod/{primary}", NAMESPACE, "grpc") as port:
        async with insecure_channel(f"127.0.0.1:{port}") as channel:
            with pytest.raises(grpc.RpcError, match="failed to connect"):
                await queues(channel)


@pytest.mark.long("a further rollout beside that of the upgrade")
async def test_a_rolling_restart_under_load_keeps_two_copies_and_ends_with_the_primary(
    mirrored: ClusterNamespace, primary: str
):
    with client_in(mirrored, CLIENT, f"{SERVICE}:{PORT}") as client:
        wait_for_traffic(client)
        before = mirrored.pods()
        mirrored.cluster("rollout", "restart", f"statefulset/{NAME}-store", "-n", NAMESPACE)
        order, fewest = until_rolled(mirrored, before)
        wait_for_traffic(client)
        client.end()
    print(f"rolling restart: confirms paused for {client.pause():.1f} s")  # noqa: T201 - the goal is 1 s
    until_in_sync(mirrored)
    await check_nothing_lost(mirrored, client)
    assert order[-1] == primary
    assert fewest >= 2


def test_failover_guide_loses_and_repeats_no_message(mirrored: ClusterNamespace, primary: str):
    assert "received once and in order: True" in follow_guide(mirrored, "store/replication", "Remove the primary")
    until_failed_over(mirrored, primary)
    until(lambda: mirrored.pod_ready(primary))


@pytest.mark.long("a further failover")
async def test_grpc_client_and_celery_lose_nothing_confirmed_when_the_primary_is_killed(mirrored: ClusterNamespace):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "celery"}, "stringData": {"password": "stalk"}}
    user = resource(
        "StoreUser",
        "celery",
        storeRef={"name": NAME},
        passwordFrom={"secretRef": {"name": "celery", "key": "password"}},
        permissions=[{"configure": ".*", "write": ".*", "read": ".*"}],
    )
    mirrored.apply(secret, user)
    copy_package(mirrored, CLIENT, "celery")
    primary = until_in_sync(mirrored)
    until(lambda: condition(mirrored.get("storeuser", "celery"), "Ready").get("status") == "True")
    with (
        client_in(mirrored, CLIENT, f"amqp://celery:stalk@{SERVICE}", CELERY) as celery,
        client_in(mirrored, CLIENT, f"{SERVICE}:{PORT}") as client,
    ):
        wait_for_traffic(celery, client)
        kill_primary(mirrored, primary)
        wait_for_traffic(celery, client)
        client.end()
        celery.end()

    print(f"crash: confirms paused for {client.pause():.1f} s")  # noqa: T201 - the goal is 8 s
    print(f"Celery: confirms paused for {celery.pause():.1f} s")  # noqa: T201
    await check_nothing_lost(mirrored, client)
    assert set(celery.numbers("confirmed")) <= set(celery.numbers("settled")), celery.log[-20:]


@pytest.mark.long("a further failover")
async def test_partitioned_primary_loses_no_messages_and_blocks_evictions(mirrored: ClusterNamespace, primary: str):
    """Its client is in the same pod. Its health port stays reachable, so that only /readyz can make it unready."""
    others = [pod for pod in PODS if pod != primary]
    until(lambda: may_evict(mirrored, others[0]))
    with client_in(mirrored, primary, f"{SERVICE}@127.0.0.1:{PORT}") as client:
        wait_for_traffic(client)
        with partitioned(mirrored.pods()[primary], open_port=HEALTH_PORT):
            until_failed_over(mirrored, primary)
            until(lambda: not any(may_evict(mirrored, pod) for pod in others))
            store = mirrored.get("store", NAME)
            assert (condition(store, "Ready")["status"], condition(store, "Degraded")["status"]) == ("True", "True")
            mirrored.cluster("delete", "pod", primary, "-n", NAMESPACE, "--grace-period=1", "--wait=false")
            client.join()
    await check_nothing_lost(mirrored, client)


@pytest.mark.long("a further failover")
async def test_messages_survive_loss_of_the_lease_and_the_first_pods_volume(mirrored: ClusterNamespace, primary: str):
    await put(mirrored, primary)
    # No pod may run meanwhile: a primary would create the Lease again.
    with cordoned(mirrored):
        uids = mirrored.pods()
        for pod in sorted(PODS, key=lambda pod: pod != primary):
            crash(uids[pod])
        mirrored.delete(*(f"pod/{pod}" for pod in PODS), options=["--grace-period=1"])
        mirrored.delete(f"lease/{NAME}-store", f"pvc/data-{PODS[0]}")
        # The StatefulSet controller replaces a missing claim at its next sync, which a pod's deletion triggers.
        mirrored.delete(f"pod/{PODS[0]}", options=["--ignore-not-found"])
    until(lambda: all(mirrored.pod_ready(pod) for pod in PODS))
    until_in_sync(mirrored)
    assert await drained(mirrored) == numbered(MESSAGE_COUNT)


@pytest.mark.long("repeats on a cluster what integration tests cover")
async def test_mirrors_are_added_and_removed_and_a_deleted_store_starts_again(mirrored: ClusterNamespace):
    """One test, since each step starts from the pods of the previous one."""
    mirrored.apply(*manifests("grown", "jobs"))
    mirrored.cluster(
        "wait", "--for=condition=Ready", "store/grown", "storequeue/jobs", "-n", NAMESPACE, "--timeout=170s"
    )
    await put(mirrored, "grown-store-0", "grown", "jobs")

    def resize(mirrors: int) -> dict[str, str]:
        mirrored.edit("store", "grown", mirrors=mirrors)
        until_in_sync(mirrored, "grown")
        return {pod: uid for pod, uid in mirrored.pods().items() if pod in ("grown-store-0", "grown-store-1")}

    assert resize(2) == resize(1), "the pods that stay are not restarted"
    with pytest.raises(KubectlError, match=r"mirrors.*cannot be reduced to 0"):
        mirrored.edit("store", "grown", mirrors=0)
    refused = await plugin(mirrored, "promote", "store/grown", "grown-store-1", "--accept-data-loss", status=1)
    assert "the Store has a primary" in refused.err + refused.out
    assert await drained(mirrored, "grown", "jobs") == numbered(MESSAGE_COUNT)
    await compare_replicas(mirrored, "grown")

    claims = (f"pvc/data-grown-store-{ordinal}" for ordinal in range(3))
    mirrored.cluster("delete", "store/grown", *claims, "-n", NAMESPACE, "--timeout=120s")
    mirrored.apply(*manifests("grown", "jobs", mirrors=1))
    await put(mirrored, until_in_sync(mirrored, "grown"), "grown", "jobs")
    assert await drained(mirrored, "grown", "jobs") == numbered(MESSAGE_COUNT)
