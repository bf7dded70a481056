"""Creates a Store with mirrors, waits for its rollouts, and checks its messages."""

import time

from grpc.aio import Channel

from e2e.cluster import Body, until
from e2e.helper_pod import helper_pod
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from e2e.store_client import StoreClient
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.eventually import eventually
from support.kube.operator_namespace import resource
from support.store.calls import numbered, publish, queues, take

NAME = "trio"
PODS = [f"{NAME}-store-{ordinal}" for ordinal in range(3)]
CLIENT = "trio-client"
"""A pod for the load, which outlives the Store's pods."""
PORT, HEALTH_PORT = 7672, 9672
MESSAGE_COUNT = 100


def manifests(name: str = NAME, queue: str = "orders", **spec: object) -> list[Body]:
    return [
        resource("Store", name, clients=["kubectl"], **spec),
        resource("StoreQueue", queue, storeRef={"name": name}),
    ]


def client_pod(release: Release, pause: float = 0.1) -> Body:
    pod = helper_pod(release, CLIENT)
    pod["spec"]["volumes"] = [{"name": "tls", "secret": {"secretName": f"{NAME}-store-client-kubectl"}}]
    [container] = pod["spec"]["containers"]
    container["volumeMounts"] = [{"name": "tls", "mountPath": "/etc/forebay/tls"}]
    container["env"].append({"name": "PAUSE_SECONDS", "value": str(pause)})
    return pod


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


async def compare_replicas(namespace: ClusterNamespace, name: str = NAME) -> None:
    """Wait until the primary has compared all mirrors again, and assert that it never had to repair one."""
    began_ms = time.time() * 1000
    async with namespace.store(name, until_in_sync(namespace, name)) as channel:

        async def compared() -> list[pb.MirrorComparison]:
            status = await StoreServiceStub(channel).GetStore(pb.GetStoreRequest())
            recent = [each for each in status.comparisons if each.time.ToMilliseconds() >= began_ms]
            assert len(recent) == len(status.members) - 1, status
            return recent

        comparisons = await eventually(compared, every=0.5)
    assert not any(each.repairs for each in comparisons), comparisons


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

    new = sorted(until(replaced, 600, every=0.5), key=lambda metadata: metadata["creationTimestamp"])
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
