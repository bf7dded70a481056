"""Stores with mirrors on a real cluster: rollouts, failures and an upgrade lose nothing that was confirmed."""

import asyncio
import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import pytest
from grpc.aio import Channel

from e2e.cluster import Body, Cluster, until
from e2e.conftest import BUSY, SCRATCH, UPGRADED
from e2e.fault_injection import crash, partitioned
from e2e.guide import follow_guide
from e2e.helper_pod import copy_package, helper_pod
from e2e.namespace import ClusterNamespace, condition
from e2e.plugin import plugin
from e2e.release import FIRST_RELEASE, SECOND_RELEASE, Release, chart_of
from e2e.store_client import StoreClient, client_in
from forebay.pb.store.v1 import store_pb2 as pb
from support.common.eventually import eventually
from support.kube.access import KubectlError
from support.kube.operator_namespace import resource
from support.store.calls import numbered, publish, queues, take

NAME = "trio"
PODS = [f"{NAME}-store-{ordinal}" for ordinal in range(3)]
CLIENT = "trio-client"
"""A pod for the load, which outlives the Store's pods."""
PORT, HEALTH_PORT = 7672, 9672
SERVICE = f"{NAME}-store.{SCRATCH}.svc"
EVERYBODY = {"principal": "*", "methods": ["StoreService/*"]}
"""Replication has to work although no rule allows it."""
MESSAGE_COUNT = 100
CELERY = Path(__file__).with_name("celery_program.py")


class Upgrade(NamedTuple):
    """An upgrade that is under way, with the primary and the pods' uids from before it."""

    namespace: ClusterNamespace
    primary: str
    pods: dict[str, str]


def manifests(name: str = NAME, queue: str = "orders", **spec: object) -> list[Body]:
    return [
        resource("Store", name, clients=["kubectl"], **spec),
        resource("StoreQueue", queue, storeRef={"name": name}),
    ]


def client_pod(release: Release, pause: float = 0.0) -> Body:
    pod = helper_pod(release, CLIENT)
    pod["spec"]["volumes"] = [{"name": "tls", "secret": {"secretName": f"{NAME}-store-client-kubectl"}}]
    [container] = pod["spec"]["containers"]
    container["volumeMounts"] = [{"name": "tls", "mountPath": "/etc/forebay/tls"}]
    container["env"].append({"name": "PAUSE_SECONDS", "value": str(pause)})
    return pod


@contextmanager
def installed(commit: str, namespace: str, current: Release, directory: Path) -> Iterator[Release]:
    """Run the operator of an earlier release in a namespace of its own."""
    cluster, image = current.cluster, current.values["image"]
    old = Release(cluster, namespace, [namespace], f"{image['repository']}:{image['tag']}-{commit}")
    old.values["crds"] = {"enabled": False}
    spark = current.values["spark"]["image"]
    old.values["spark"] = {"image": {**spark, "tag": f"{spark['tag']}-{commit}"}}
    cluster("delete", "namespace", namespace, "--ignore-not-found", "--timeout=120s")
    old.create_namespaces()
    old.install(chart_of(commit, directory), wait=False)
    yield old
    cluster("delete", "namespace", namespace, "--wait=false")


@pytest.fixture(scope="module")
def released(release: Release, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Release]:
    """Version 0.1.0, with a Store that is starting."""
    with installed(FIRST_RELEASE, UPGRADED, release, tmp_path_factory.mktemp("released")) as old:
        old.cluster.apply(*manifests(mirrors=2), namespace=UPGRADED)
        yield old


@pytest.fixture(scope="module")
def second_release(release: Release, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Release]:
    """Version 0.2.0, with a Store that is starting and a pod for a client of that version."""
    with installed(SECOND_RELEASE, BUSY, release, tmp_path_factory.mktemp("released")) as old:
        old.cluster.apply(*manifests(mirrors=1), client_pod(old, pause=0.2), namespace=BUSY)
        yield old


@pytest.fixture(scope="module")
def busy_upgrade(
    second_release: Release, release: Release, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[tuple[Upgrade, StoreClient]]:
    """Starts the client of version 0.2.0 and upgrades its operator; does not wait for the rollout."""
    namespace = ClusterNamespace(release.cluster, BUSY, tmp_path_factory.mktemp("busy"))
    until(lambda: namespace.pod_ready(CLIENT))
    before = Upgrade(namespace, until_in_sync(namespace), namespace.pods())
    with client_in(namespace, CLIENT, f"{NAME}-store.{BUSY}.svc:{PORT}") as client:
        client.until("settled", 1)
        second_release.values["image"] = release.values["image"]
        second_release.install(wait=False)
        yield before, client


@pytest.fixture(scope="module")
def mirrored(
    release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest
) -> Iterator[ClusterNamespace]:
    """A Store with two mirrors and the queue `orders`, and the pod for its load."""
    trio = ClusterNamespace(cluster, SCRATCH, tmp_path_factory.mktemp("trio"))
    client = client_pod(release)
    trio.apply(*manifests(mirrors=2, minInSyncReplicas=2, access=[EVERYBODY], listeners={"amqp": {}}), client)
    request.getfixturevalue("released")  # saves time: the Stores start together
    request.getfixturevalue("second_release")
    until(lambda: trio.pod_ready(CLIENT))
    yield trio
    cluster("delete", "pod", CLIENT, "-n", SCRATCH, "--wait=false")
    cluster("delete", "stores,storequeues,storeusers,pvc", "--all", "-n", SCRATCH, "--timeout=120s")


@pytest.fixture
def primary(mirrored: ClusterNamespace) -> str:
    """The primary, once all pods are in sync."""
    return until_in_sync(mirrored)


@pytest.fixture(scope="module")
def upgrade(released: Release, release: Release, tmp_path_factory: pytest.TempPathFactory) -> Upgrade:
    """Fills the Store of version 0.1.0 and upgrades its operator; does not wait for the rollout."""
    namespace = ClusterNamespace(released.cluster, UPGRADED, tmp_path_factory.mktemp("upgraded"))
    primary = until_in_sync(namespace)
    asyncio.run(put(namespace, primary))
    before = namespace.pods()
    released.values["image"] = release.values["image"]
    released.install(wait=False)
    return Upgrade(namespace, primary, before)


def until_in_sync(namespace: ClusterNamespace, name: str = NAME) -> str:
    """Wait until all pods of a Store are up to date, ready and in sync; returns the primary."""

    def settled() -> str:
        store = namespace.get("store", name)
        status, pods = store.get("status", {}), 1 + store["spec"]["mirrors"]
        assert condition(store, "Ready").get("status") == "True", status
        assert condition(store, "Progressing").get("reason") == "UpToDate", status
        assert status.get("inSync") == f"{pods}/{pods}", status
        return str(status["primary"])

    return until(settled, 240)


def until_failed_over(mirrored: ClusterNamespace, former: str) -> None:
    until(lambda: mirrored.get("store", NAME)["status"].get("primary", former) != former)


def until_rolled(namespace: ClusterNamespace, before: dict[str, str]) -> tuple[list[str], int]:
    """Wait until all pods are ready, with other uids than `before`.

    Returns the pods in the order of their replacement, and the lowest number of pods that were seen in sync.
    """
    fewest = len(PODS)

    def replaced() -> list[Body]:
        nonlocal fewest
        bodies = namespace.cluster.items("stores,pods", namespace.namespace)
        [store] = (body for body in bodies if body["kind"] == "Store")
        pods = [body for body in bodies if body["metadata"]["name"] in PODS]
        ready = [
            pod["metadata"]
            for pod in pods
            if "deletionTimestamp" not in pod["metadata"]
            and condition(pod, "Ready", any_generation=True).get("status") == "True"
        ]
        # The status names no members during a handover.
        fewest = min(fewest, len(ready), len(store["status"].get("members", PODS)))
        new = [metadata for metadata in ready if metadata["uid"] != before[metadata["name"]]]
        assert len(new) == len(PODS), condition(store, "Progressing")
        return new

    new = sorted(until(replaced, 480), key=lambda metadata: metadata["creationTimestamp"])
    return [metadata["name"] for metadata in new], fewest


async def put(namespace: ClusterNamespace, pod: str, name: str = NAME, queue: str = "orders") -> None:
    async with namespace.store(name, pod) as channel:
        assert set(await publish(channel, queue, numbered(MESSAGE_COUNT))) == {pb.OUTCOME_CONFIRMED}


async def drained(namespace: ClusterNamespace, name: str = NAME, queue: str = "orders") -> list[bytes]:
    """Take everything from a queue, once no consumer holds any of it."""
    pod = until(lambda: namespace.get("store", name)["status"].get("primary"))
    async with namespace.store(name, pod) as channel:
        await eventually(lambda: has_no_consumer(channel, queue))
        found: list[bytes] = []
        while bodies := await take(channel, queue):
            found += bodies
        return found


async def has_no_consumer(channel: Channel, queue: str) -> bool:
    return not (await queues(channel))[queue].consumers


async def check_nothing_lost(mirrored: ClusterNamespace, client: StoreClient) -> None:
    client.assert_no_loss([int(body) for body in await drained(mirrored)])


@contextmanager
def cordoned(mirrored: ClusterNamespace) -> Iterator[None]:
    """Cordon all nodes, so that deleted pods are not rescheduled."""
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
        mirrored.cluster("delete", "pod", primary, "-n", SCRATCH, "--grace-period=0", "--force")
        until_failed_over(mirrored, primary)


def wait_for_traffic(client: StoreClient) -> None:
    """Wait until messages go in and out, from now on."""
    begun = time.time()
    client.until("confirmed", MESSAGE_COUNT, begun)
    client.until("settled", MESSAGE_COUNT, begun)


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
    head, row = mirrored.cluster("get", "store", NAME, "-n", SCRATCH, "-o", "wide").splitlines()
    assert "IN SYNC" in head
    assert {"3/3", primary} <= set(row.split())


async def test_a_plain_grpc_client_works_through_a_port_forward_to_a_mirror(mirrored: ClusterNamespace, primary: str):
    first, second = (pod for pod in PODS if pod != primary)
    await put(mirrored, first)
    async with mirrored.store(NAME, second) as channel:
        assert await take(channel, "orders") == numbered(MESSAGE_COUNT)


async def test_a_rolling_restart_under_load_keeps_two_copies_and_ends_with_the_primary(
    mirrored: ClusterNamespace, primary: str
):
    with client_in(mirrored, CLIENT, f"{SERVICE}:{PORT}") as client:
        wait_for_traffic(client)
        before = mirrored.pods()
        mirrored.cluster("rollout", "restart", f"statefulset/{NAME}-store", "-n", SCRATCH)
        order, fewest = until_rolled(mirrored, before)
        wait_for_traffic(client)
        client.end()
    print(f"rolling restart: confirms paused for {client.pause():.1f} s")  # noqa: T201 - the goal is 1 s
    until_in_sync(mirrored)
    await check_nothing_lost(mirrored, client)
    assert order[-1] == primary
    assert fewest >= 2


def test_failover_guide_loses_and_repeats_no_message(mirrored: ClusterNamespace, primary: str):
    assert "received once and in order: True" in follow_guide(mirrored, "guides/failover", "Remove the primary")
    until_failed_over(mirrored, primary)
    until(lambda: mirrored.pod_ready(primary))


async def test_a_mirror_takes_over_from_a_primary_that_crashes(mirrored: ClusterNamespace, primary: str):
    with client_in(mirrored, CLIENT, f"{SERVICE}:{PORT}") as client:
        wait_for_traffic(client)
        kill_primary(mirrored, primary)
        wait_for_traffic(client)
        client.end()
    print(f"crash: confirms paused for {client.pause():.1f} s")  # noqa: T201 - the goal is 8 s
    await check_nothing_lost(mirrored, client)


def test_celery_application_loses_no_confirmed_task_when_the_primary_is_killed(mirrored: ClusterNamespace):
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
    with client_in(mirrored, CLIENT, f"amqp://celery:stalk@{SERVICE}", CELERY) as client:
        wait_for_traffic(client)
        kill_primary(mirrored, primary)
        wait_for_traffic(client)
        client.end()
    confirmed = set(client.numbers("confirmed"))
    print(f"Celery: {len(confirmed)} tasks, confirms paused for {client.pause():.1f} s")  # noqa: T201
    assert confirmed <= set(client.numbers("settled")), client.log[-20:]


@pytest.mark.usefixtures("upgrade", "busy_upgrade")  # saves time: their rollouts run during the following tests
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
            mirrored.cluster("delete", "pod", primary, "-n", SCRATCH, "--grace-period=1", "--wait=false")
            client.join()
    await check_nothing_lost(mirrored, client)


async def test_messages_survive_loss_of_the_lease_and_the_first_pods_volume(mirrored: ClusterNamespace, primary: str):
    await put(mirrored, primary)
    # No pod may run meanwhile: a primary would create the Lease again.
    with cordoned(mirrored):
        uids = mirrored.pods()
        for pod in sorted(PODS, key=lambda pod: pod != primary):
            crash(uids[pod])
        mirrored.cluster("delete", "pods", *PODS, "-n", SCRATCH, "--grace-period=1")
        mirrored.cluster("delete", f"lease/{NAME}-store", f"pvc/data-{PODS[0]}", "-n", SCRATCH)
        # The StatefulSet controller creates the new claim together with a pod.
        mirrored.cluster("delete", "pod", PODS[0], "-n", SCRATCH, "--ignore-not-found")
    until(lambda: all(mirrored.pod_ready(pod) for pod in PODS))
    until_in_sync(mirrored)
    assert await drained(mirrored) == numbered(MESSAGE_COUNT)


async def test_mirrors_are_added_and_removed_and_a_deleted_store_starts_again(mirrored: ClusterNamespace):
    """One test, since each step starts from the pods of the previous one."""
    mirrored.apply(*manifests("grown", "jobs"))
    mirrored.cluster("wait", "--for=condition=Ready", "store/grown", "storequeue/jobs", "-n", SCRATCH, "--timeout=170s")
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

    claims = (f"pvc/data-grown-store-{ordinal}" for ordinal in range(3))
    mirrored.cluster("delete", "store/grown", *claims, "-n", SCRATCH, "--timeout=120s")
    mirrored.apply(*manifests("grown", "jobs", mirrors=1))
    await put(mirrored, until_in_sync(mirrored, "grown"), "grown", "jobs")
    assert await drained(mirrored, "grown", "jobs") == numbered(MESSAGE_COUNT)


async def test_an_upgrade_from_the_first_release_keeps_the_messages(upgrade: Upgrade, released: Release):
    order, _ = until_rolled(upgrade.namespace, upgrade.pods)
    until_in_sync(upgrade.namespace)
    assert order[-1] == upgrade.primary
    assert await drained(upgrade.namespace) == numbered(MESSAGE_COUNT)
    assert not released.logged_errors()


async def test_an_upgrade_from_the_second_release_under_traffic_loses_no_message(
    busy_upgrade: tuple[Upgrade, StoreClient], second_release: Release
):
    (namespace, _, before), client = busy_upgrade
    until(lambda: all(namespace.pod_ready(pod, other_than=before[pod]) for pod in PODS[:2]), 480)
    until_in_sync(namespace)
    client.until("settled", 5, time.time())
    client.end()
    print(f"upgrade: confirms paused for {client.pause():.1f} s")  # noqa: T201
    await check_nothing_lost(namespace, client)
    assert not second_release.logged_errors()
