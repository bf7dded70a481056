"""Deletion completes with or without the operator."""

import pytest

from support.common.eventually import eventually
from support.kube.operator_namespace import OperatorNamespace, outfeed_with_spill, peerfeed, resource

pytestmark = pytest.mark.slow

DELETE_TIMEOUT_SECONDS = 120
"""The goal is 60."""


@pytest.mark.long("the tour also deletes its namespace without the operator")
async def test_namespace_deletion_completes_without_the_operator(cluster: OperatorNamespace):
    await cluster.apply(*outfeed_with_spill(), peerfeed("one"))
    await cluster.until_ready()
    cluster.operator.kill()
    await cluster.client.delete("Namespace", "", cluster.namespace)

    async def gone():
        return await cluster.client.find("Namespace", "", cluster.namespace) is None

    await eventually(gone, within=DELETE_TIMEOUT_SECONDS, every=0.5)


async def test_deleting_an_outfeed_removes_its_objects_but_keeps_and_reports_its_volume(cluster: OperatorNamespace):
    await cluster.apply(*outfeed_with_spill(), peerfeed("one"))
    await cluster.until_ready()

    async def sync_options():
        claim = await cluster.client.get("PersistentVolumeClaim", cluster.namespace, "data-hub-outfeed-0")
        return claim["metadata"].get("annotations", {}).get("argocd.argoproj.io/sync-options")

    assert await eventually(sync_options, every=0.2) == "Prune=false,Delete=false"
    await cluster.client.delete("Outfeed", cluster.namespace, "hub")

    async def gone():
        for kind in ("StatefulSet", "Service", "Secret", "PodDisruptionBudget", "NetworkPolicy", "ServiceAccount"):
            found = await cluster.client.list(kind, cluster.namespace, "app.kubernetes.io/instance=hub")
            assert not found, [body["metadata"]["name"] for body in found]
        return True

    await eventually(gone, within=DELETE_TIMEOUT_SECONDS, every=0.2)
    claims = {
        body["metadata"]["name"] for body in await cluster.client.list("PersistentVolumeClaim", cluster.namespace)
    }
    assert "data-hub-outfeed-0" in claims
    found = await eventually(lambda: cluster.is_ready("Peerfeed", "one", "False"), within=60)
    assert found["reason"] == "ParentMissing"

    async def unused():
        status = (await cluster.client.get("Outfeed", cluster.namespace, "renamed"))["status"]
        return [each["message"] for each in status.get("conditions", ()) if each["type"] == "UnusedVolume"]

    await cluster.apply(resource("Outfeed", "renamed", spillRef={"name": "main"}))
    (message,) = await eventually(unused, within=60, every=0.2)
    assert "data-hub-outfeed-0" in message


async def test_the_keys_of_a_deleted_outfeed_are_purged_by_a_job(cluster: OperatorNamespace):
    await cluster.apply(*outfeed_with_spill(), peerfeed("one"))
    await cluster.until_ready()
    uid = (await cluster.client.get("Outfeed", cluster.namespace, "hub"))["metadata"]["uid"]
    assert uid in await services(cluster)
    await cluster.client.delete("Outfeed", cluster.namespace, "hub")

    async def detached():
        return "detachedAt" in (await cluster.client.get("Spill", cluster.namespace, "main"))["status"]["services"][0]

    await eventually(detached, every=0.2)
    assert not await cluster.client.list("Job", cluster.namespace)
    await cluster.client.patch(
        "Spill", cluster.namespace, "main", {"metadata": {"annotations": {"forebay.dev/purge": uid}}}
    )

    async def purged():
        return uid not in await services(cluster)

    await eventually(purged, within=DELETE_TIMEOUT_SECONDS, every=0.2)
    jobs = await cluster.client.list("Job", cluster.namespace)
    assert [job["status"].get("succeeded") for job in jobs] == [1]


async def services(cluster: OperatorNamespace) -> set[str]:
    """The uids that the Spill knows."""
    spill = await cluster.client.get("Spill", cluster.namespace, "main")
    return {service["uid"] for service in spill["status"].get("services", [])}
