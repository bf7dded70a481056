"""ConduitNodes, from the manifest to samples between two pods and a node of this process."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager

import pytest
import pytest_asyncio

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.common.grpc.channel import ChannelSettings, ClientChannel
from forebay.common.security.certificates import CertificateDirectory
from support.common.certificate_authority import mount
from support.common.eventually import eventually
from support.conduit.calls import attached
from support.kube.operator_namespace import OperatorNamespace, conduitnode_manifest, resource, secret

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]
PODS = [f"press-conduitnode-{number}" for number in range(2)]
PORT, GRPC = 7448, 7449
COUNT = 1000
NUMBERS = [b"%d" % number for number in range(COUNT)]
KEYED = {"keys": [{"id": 1, "keyFrom": {"secretRef": {"name": "seal", "key": "key"}}}]}


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def deployed(shared_cluster):
    """Deploy a two-pod ConduitNode with a Spill."""
    await shared_cluster.apply(
        resource("Spill", "main", managed={"storage": "1GiB"}),
        conduitnode_manifest(replicas=2, spillRef={"name": "main"}, clients=["robot"]),
    )
    await shared_cluster.until_ready(within=240)
    return shared_cluster


async def address(cluster: OperatorNamespace, pod: str) -> str:
    return str((await cluster.client.get("Pod", cluster.namespace, pod))["status"]["podIP"])


@asynccontextmanager
async def clients(cluster: OperatorNamespace):
    """A client of each pod."""
    directory = mount(cluster.directory / "robot", await cluster.secret("press-conduitnode-client-robot"))
    settings = ChannelSettings(server_name=f"press-conduitnode.{cluster.namespace}.svc")
    async with AsyncExitStack() as stack:
        attached_clients = []
        for pod in PODS:
            target = f"ipv4:{await address(cluster, pod)}:{GRPC}"
            channel = ClientChannel(target, CertificateDirectory(directory), settings)
            stack.push_async_callback(channel.close)
            attached_clients.append(await stack.enter_async_context(attached(channel.get())))
        yield attached_clients


async def external_node(cluster: OperatorNamespace, *, has_key: bool = True) -> Node:
    """Create an in-process node that has both pods as peers, and by default the namespace's generated key."""
    locators = [f"udp/{await address(cluster, pod)}:{PORT}" for pod in PODS]
    keys = {0: (await cluster.secret("forebay-conduit-key"))["key"]} if has_key else {}
    return Node(ConduitNodeSettings(peers=tuple(locators), scout_interval=0.5, keys=keys))


async def edit_and_restart(cluster: OperatorNamespace, **changes) -> None:
    uids = await cluster.pods()
    await cluster.edit("ConduitNode", "press", **changes)

    async def are_replaced():
        pods = await cluster.pods()
        assert all(pods.get(pod, uids[pod]) != uids[pod] for pod in PODS)
        return True

    await eventually(are_replaced, within=180)
    await cluster.until_ready(within=240)


async def collected(subscription) -> list[bytes]:
    found: list[bytes] = []
    async with asyncio.timeout(60):
        async for delivery in subscription:
            found += delivery.payloads
            if len(found) >= COUNT:
                break
    return found


async def status(cluster: OperatorNamespace) -> dict:
    return dict((await cluster.client.get("ConduitNode", cluster.namespace, "press"))["status"])


async def test_pods_find_each_other_and_exchange_samples(deployed):
    async with clients(deployed) as (one, two):
        await one.met(two.peer_id.hex())
        async with two.subscribed("/plant/*") as reading:
            await one.heard(two.peer_id.hex(), "/plant/*")
            await one.publish("/plant/oven", NUMBERS)
            assert await reading.take(COUNT) == NUMBERS


async def test_external_node_exchanges_samples_with_both_pods(deployed):
    async with clients(deployed) as (one, two), await external_node(deployed) as node:
        own = node.peer_id.hex()
        await asyncio.gather(one.met(own), two.met(own))
        async with one.subscribed("/lab/lamp") as first, two.subscribed("/lab/lamp") as second:
            directory = node.participant.node.declarations.routing
            await node.until(lambda: len(directory.targets_for_uri("/lab/lamp").peers) == 2)
            await node.publisher("/lab/lamp").write(NUMBERS)
            assert await asyncio.gather(first.take(COUNT), second.take(COUNT)) == [NUMBERS, NUMBERS]
        for client, uri in ((one, "/plant/a"), (two, "/plant/b")):
            subscription = node.subscribe(uri)
            await client.heard(own, uri)
            await client.publish(uri, NUMBERS)
            assert await collected(subscription) == NUMBERS


async def test_conduitnode_status_counts_only_external_peers(deployed):
    async with clients(deployed) as (one, two), await external_node(deployed) as node:
        await asyncio.gather(one.met(node.peer_id.hex()), two.met(node.peer_id.hex()))
        # Statistics are written once a minute, but an edit forces an immediate status update.
        await deployed.edit("ConduitNode", "press", clients=["robot", "panel"])

        async def shown():
            await deployed.is_ready("ConduitNode", "press")
            assert (await status(deployed))["peers"] == 1
            return True

        await eventually(shown, within=120)


async def test_added_conduit_resources_are_declared_without_pod_restart(deployed):
    pods = await deployed.pods()
    await deployed.edit("ConduitNode", "press", resources=[{"uri": "/ahead", "id": 77, "reliable": True}])
    await deployed.until_ready()
    async with clients(deployed) as (one, _):
        await eventually(lambda: knows(one, "/ahead", 77), within=60)
    assert await deployed.pods() == pods


async def knows(client, uri: str, rid: int) -> bool:
    return (uri, rid) in await client.resources()


async def test_replaced_pod_keeps_its_peer_id_and_receives_samples(deployed):
    async with clients(deployed) as (one, two):
        before = one.peer_id, two.peer_id
    uids = await deployed.pods()
    await deployed.client.delete("Pod", deployed.namespace, PODS[0], gracePeriodSeconds=0)

    async def is_replaced():
        body = await deployed.client.find("Pod", deployed.namespace, PODS[0]) or {"metadata": {"uid": uids[PODS[0]]}}
        conditions = body.get("status", {}).get("conditions", [])
        is_ready = any(each["type"] == "Ready" and each["status"] == "True" for each in conditions)
        return is_ready and body["metadata"]["uid"] != uids[PODS[0]]

    await eventually(is_replaced, within=120)
    await deployed.until_ready(within=240)
    async with clients(deployed) as (one, two):
        assert (one.peer_id, two.peer_id) == before
        await two.met(one.peer_id.hex())
        async with one.subscribed("/after") as reading:
            await two.heard(one.peer_id.hex(), "/after")
            await two.publish("/after", NUMBERS)
            assert await reading.take(COUNT) == NUMBERS


async def test_node_without_a_key_is_reported_and_admitted_once_anonymous_peers_are_allowed(deployed):
    async with await external_node(deployed, has_key=False) as node:

        async def is_reported():
            [degraded] = (each for each in (await status(deployed))["conditions"] if each["type"] == "Degraded")
            return degraded["reason"] == "PeersRefused" and "spec.allowAnonymous" in degraded["message"]

        await eventually(is_reported, within=120, every=0.2)
        assert node.peers == {}
    await edit_and_restart(deployed, allowAnonymous=True)
    async with clients(deployed) as (one, _), await external_node(deployed, has_key=False) as node:
        await one.met(node.peer_id.hex())


async def test_authenticated_pods_exchange_samples_and_reject_a_node_without_the_key(deployed):
    await deployed.apply(secret("seal", key="sixteen octets, or more of them"))
    await edit_and_restart(deployed, authentication=KEYED, allowAnonymous=None)
    async with clients(deployed) as (one, two), await external_node(deployed) as node:
        await one.met(two.peer_id.hex())
        async with two.subscribed("/sealed") as reading:
            await one.heard(two.peer_id.hex(), "/sealed")
            await one.publish("/sealed", NUMBERS)
            assert await reading.take(COUNT) == NUMBERS

        async def refused():
            return (await one.node()).refused_datagrams > 0

        await eventually(refused, within=60)
        assert node.peers == {}


async def test_deleting_a_conduitnode_removes_its_objects_and_purges_its_spill_data(deployed):
    await deployed.edit("Spill", "main", detachedRetention="0s")
    body = await deployed.client.get("ConduitNode", deployed.namespace, "press")
    await deployed.client.delete("ConduitNode", deployed.namespace, "press")

    async def gone():
        for kind in ("StatefulSet", "Service", "Secret", "PodDisruptionBudget", "NetworkPolicy", "ServiceAccount"):
            found = await deployed.client.list(kind, deployed.namespace, "app.kubernetes.io/instance=press")
            assert not found, [body["metadata"]["name"] for body in found]
        return True

    async def purged():
        services = (await deployed.client.get("Spill", deployed.namespace, "main"))["status"].get("services", [])
        return body["metadata"]["uid"] not in [each["uid"] for each in services]

    await eventually(gone, within=120, every=0.2)
    await eventually(purged, within=120, every=0.2)
