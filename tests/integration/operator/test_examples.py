"""The router and conduit examples in a cluster, and changes to volumes and Services."""

import pytest
import pytest_asyncio

from forebay.client.conduitservice import ConduitClient
from support.common.eventually import eventually
from support.kube.operator_namespace import EXAMPLES, OperatorNamespace, read_manifests, resource
from support.kube.operator_objects import POD_OPTIONS

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]
FIXED = {"metadata": {"name": "without-expansion"}, "provisioner": "kubernetes.io/no-provisioner"}


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def deployed(shared_cluster):
    """Only the four pods that are each other's peers: more would add to the start-up time."""
    manifests = [body for name in ("router", "conduit") for body in read_manifests(EXAMPLES / name)]
    for body in (each for each in manifests if each["metadata"]["name"] in ("east-0", "east-1", "press", "oven")):
        spec = {name: value for name, value in body["spec"].items() if name != "spillRef"}
        await shared_cluster.apply(body | {"spec": spec})
    await shared_cluster.until_ready(within=300)
    return shared_cluster


async def has_reason(deployed: OperatorNamespace, kind: str, name: str, type_: str, reason: str) -> bool:
    found = await deployed.condition(kind, name, type_)
    assert found["reason"] == reason, found
    return True


async def test_the_routers_of_a_domain_link_to_each_other(deployed):
    async def linked() -> bool:
        async with deployed.router("east-0") as client:
            links = (await client.router()).links
        assert any(link.router.startswith("east-1-router-0") for link in links), links
        return await has_reason(deployed, "Router", "east-0", "Degraded", "AsExpected")

    await eventually(linked, within=120, every=0.2)


async def test_the_conduit_nodes_find_each_other(deployed):
    async def has_peer() -> bool:
        # Status changes that affect only statistics are written once a minute.
        async with deployed.channel(
            "oven", await deployed.client_certificate("oven", kind="ConduitNode"), "ConduitNode"
        ) as channel:
            return bool((await ConduitClient(channel).node()).peers)

    await eventually(has_peer, within=120, every=0.2)


async def test_rejected_volume_expansion_does_not_block_other_edits_and_can_be_undone(deployed):
    await deployed.client.create("StorageClass", "", FIXED)
    await deployed.apply(
        resource("Spill", "fixed", managed={"storage": "1GiB", "storageClassName": "without-expansion"})
    )
    await deployed.until_ready(("Spill", "fixed"))
    before = await deployed.pods()
    await deployed.edit("Spill", "fixed", managed={"storage": "2GiB", "storageClassName": "standard"})
    await eventually(lambda: has_reason(deployed, "Spill", "fixed", "Degraded", "StorageNotResizable"), within=120)
    await deployed.until_ready(("Spill", "fixed"))
    assert await deployed.pods() == before

    await deployed.edit("Spill", "fixed", managed={"pod": POD_OPTIONS})

    async def changed() -> bool:
        spec = (await deployed.client.get("StatefulSet", deployed.namespace, "fixed-valkey"))["spec"]
        assert spec["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "standard"
        return spec["template"]["spec"].get("affinity") == POD_OPTIONS["affinity"]

    await eventually(changed, within=120)
    await deployed.edit("Spill", "fixed", managed={"storage": "1GiB"})
    await eventually(lambda: has_reason(deployed, "Spill", "fixed", "Degraded", "AsExpected"), within=120)


async def test_the_type_of_a_service_can_be_changed(deployed):
    await deployed.edit("ConduitNode", "press", service={"type": "NodePort"}, externalService={"type": "ClusterIP"})

    async def changed() -> bool:
        services = [
            await deployed.client.get("Service", deployed.namespace, name)
            for name in ("press-conduitnode", "press-conduit-0")
        ]
        return [each["spec"]["type"] for each in services] == ["NodePort", "ClusterIP"]

    await eventually(changed, within=120)
