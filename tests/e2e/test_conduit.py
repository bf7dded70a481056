"""A ConduitNode on a real cluster: two pods, and a node outside of it that reaches them by their Services."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest

from e2e.cluster import Cluster, until
from e2e.helper_pod import helper_pod
from e2e.namespace import ClusterNamespace
from e2e.release import Release
from e2e.router_pods import PodProgram, running
from support.conduit.calls import TIMEOUT, AttachedClient, attached
from support.kube.operator_namespace import conduitnode_manifest

pytestmark = pytest.mark.long("further cases of a service that the tour calls")

NAMESPACE = "forebay-e2e-conduit"
FAR_NAMESPACE = "forebay-e2e-conduit-far"
NAMESPACES = [NAMESPACE, FAR_NAMESPACE]
NAME, OUTSIDE = "press", "outside"
PODS = [f"{NAME}-conduitnode-{number}" for number in range(2)]
PROGRAM = Path(__file__).with_name("conduit_program.py")
PORT = 7448
COUNT = 2000


@pytest.fixture(scope="module")
def namespace(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    """Provide a Ready two-pod ConduitNode and a helper pod in another namespace."""
    near = ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("conduit"))
    far = ClusterNamespace(cluster, FAR_NAMESPACE, near.directory)
    near.apply(conduitnode_manifest(NAME, replicas=2, clients=["robot"], allowAnonymous=True))
    far.apply(helper_pod(release, OUTSIDE))
    near.until_ready()
    until(lambda: far.pod_ready(OUTSIDE))
    return near


@pytest.fixture(scope="module")
def external_node(namespace: ClusterNamespace) -> Iterator[PodProgram]:
    """The node in that pod."""
    far = ClusterNamespace(namespace.cluster, FAR_NAMESPACE, namespace.directory)
    locators = ",".join(f"udp/{NAME}-conduit-{number}.{NAMESPACE}.svc:{PORT}" for number in range(2))
    with running(far, OUTSIDE, locators, COUNT, source=PROGRAM) as program:
        program.until("ready")
        yield program


@asynccontextmanager
async def clients(namespace: ClusterNamespace) -> AsyncIterator[list[AttachedClient]]:
    """A client of each pod."""
    async with AsyncExitStack() as stack:
        attached_clients = []
        for pod in PODS:
            channel = await stack.enter_async_context(namespace.conduit(NAME, pod))
            attached_clients.append(await stack.enter_async_context(attached(channel)))
        yield attached_clients


def numbers(program: PodProgram, uri: str) -> list[int]:
    """Return the numbers that the external node has received for a resource."""
    return [number for line in program.events("got") if line["uri"] == uri for number in line["numbers"]]


def test_each_pod_has_its_own_udp_service_for_peers(namespace: ClusterNamespace):
    for number, pod in enumerate(PODS):
        spec = namespace.get("service", f"{NAME}-conduit-{number}")["spec"]
        assert [(each["protocol"], each["port"]) for each in spec["ports"]] == [("UDP", PORT)]
        assert spec["selector"]["statefulset.kubernetes.io/pod-name"] == pod


async def test_pods_and_external_node_establish_sessions_with_each_other(
    namespace: ClusterNamespace, external_node: PodProgram
):
    own = external_node.events("ready")[0]["peer"]
    async with clients(namespace) as (one, two):
        await one.met(own, two.peer_id.hex())
        await two.met(own, one.peer_id.hex())
    connected = {line["peer"] for line in external_node.events("peer") if line["change"] == "CONNECTED"}
    assert connected == {one.peer_id.hex(), two.peer_id.hex()}


async def test_external_node_samples_reach_both_pods_once_and_in_order(
    namespace: ClusterNamespace, external_node: PodProgram
):
    async with (
        clients(namespace) as (one, two),
        one.subscribed("/outside/*") as first,
        two.subscribed("/outside/*") as second,
    ):
        # It writes once it knows that both subscribe.
        found = await asyncio.gather(first.take(COUNT), second.take(COUNT))
    for samples in found:
        assert [int(each) for each in samples] == list(range(COUNT))


async def test_pod_samples_reach_the_other_pod_and_the_external_node(
    namespace: ClusterNamespace, external_node: PodProgram
):
    own = external_node.events("ready")[0]["peer"]
    wanted = [b"%d" % number for number in range(COUNT)]
    async with clients(namespace) as (one, two):
        for client, other, uri in ((one, two, "/pod/first"), (two, one, "/pod/second")):
            async with other.subscribed(uri) as reading:
                await client.heard(own, "/pod/*")
                await client.heard(other.peer_id.hex(), uri)
                await client.publish(uri, wanted)
                assert await reading.take(COUNT) == wanted
    for uri in ("/pod/first", "/pod/second"):
        until(lambda uri=uri: len(numbers(external_node, uri)) >= COUNT, TIMEOUT)
        assert numbers(external_node, uri) == list(range(COUNT))


async def test_killed_pod_reconnects_with_the_same_peer_id_and_resumes_publishing(
    namespace: ClusterNamespace, external_node: PodProgram
):
    own = external_node.events("ready")[0]["peer"]
    async with clients(namespace) as (one, _):
        peer_id = one.peer_id
    event_count = len(external_node.events("peer"))
    namespace.replace_pod(PODS[0], force=True)
    namespace.until_ready()
    async with clients(namespace) as (again, other):
        assert again.peer_id == peer_id
        await again.met(own, other.peer_id.hex())
        await again.heard(own, "/pod/*")
        await again.publish("/pod/again", [b"%d" % number for number in range(COUNT)])
    until(lambda: len(numbers(external_node, "/pod/again")) >= COUNT, TIMEOUT)
    assert numbers(external_node, "/pod/again") == list(range(COUNT))
    changes = [line["change"] for line in external_node.events("peer")[event_count:] if line["peer"] == peer_id.hex()]
    assert changes[-1] in ("CONNECTED", "RECONNECTED")


def test_scaling_down_deletes_the_service_of_the_removed_pod(namespace: ClusterNamespace):
    namespace.edit("conduitnode", NAME, replicas=1)
    until(lambda: PODS[1] not in namespace.pods())
    until(lambda: not namespace.cluster.exists("service", f"{NAME}-conduit-1", "-n", NAMESPACE))
    namespace.until_ready()
