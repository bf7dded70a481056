"""The API server's audit log shows that the operator uses every RBAC permission that it has."""

import asyncio

import pytest
import yaml

from forebay_operator.permissions import PERMISSIONS
from support.common.eventually import eventually
from support.kube.apiserver import ApiServer
from support.kube.operator_namespace import (
    OperatorNamespace,
    announcer_manifest,
    conduitnode_manifest,
    forwarder,
    outfeed_with_spill,
    peerfeed,
    resource,
    router_manifest,
    routerlink,
    store_manifest,
    storequeue,
)

pytestmark = pytest.mark.slow

RbacPermission = tuple[str, str, str]
"""Group, resource and verb."""
SPARK = ("compactions", "scheduledbackups", "sparkapplications")
ENDED_RUN = ("batch", "jobs", "delete")
"""Permissions for Compactions and ScheduledBackups, which have their own tests."""
GROUP, PLURAL = "monitoring.coreos.com", "servicemonitors"


def used(cluster: OperatorNamespace) -> set[RbacPermission]:
    """Return the permissions used so far. A patch that created an object also counts as a create."""
    found = set()
    user = f"system:serviceaccount:{cluster.system}:forebay"
    for event in cluster.server.requests_of(user):
        status = event["responseStatus"]["code"]
        if status == 403 or "resource" not in event.get("objectRef", {}):
            continue
        object_ref = event["objectRef"]
        plural = "/".join(part for part in (object_ref["resource"], object_ref.get("subresource")) if part)
        group = object_ref.get("apiGroup", "")
        found.add((group, plural, event["verb"]))
        if event["verb"] == "patch" and status == 201:
            found.add((group, plural, "create"))
    return found


@pytest.fixture
def service_monitors(apiserver: ApiServer):
    """Install a minimal ServiceMonitor CRD."""
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    names = {"plural": PLURAL, "kind": "ServiceMonitor"}
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{PLURAL}.{GROUP}"},
        "spec": {"group": GROUP, "scope": "Namespaced", "names": names, "versions": [version]},
    }
    apiserver.admin.apply(definition)
    apiserver.admin.kubectl("wait", "--for=condition=Established", "crd", definition["metadata"]["name"])
    yield
    apiserver.admin.kubectl("delete", "crd", definition["metadata"]["name"])


async def test_operator_uses_every_granted_rbac_permission(service_monitors, make_cluster):
    cluster = await make_cluster({"leaderElection": {"enabled": True}})
    await cluster.apply(
        *outfeed_with_spill(clients=["reader"]), peerfeed("one"), store_manifest(), storequeue("orders")
    )
    await cluster.apply(
        resource("StoreExchange", "events", storeRef={"name": "shop"}),
        resource("StorePolicy", "limits", storeRef={"name": "shop"}, pattern="^jobs"),
        resource("StoreImport", "queues", storeRef={"name": "shop"}),
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "app"}, "stringData": {"key": "password"}},
        resource(
            "StoreUser", "app", storeRef={"name": "shop"}, passwordFrom={"secretRef": {"name": "app", "key": "key"}}
        ),
    )
    await cluster.apply(announcer_manifest(), forwarder("one", "udp://127.0.0.1:9"))
    await cluster.apply(router_manifest(), routerlink("far", "far", "127.0.0.1:9"), conduitnode_manifest())
    await cluster.until_ready()
    await cluster.edit("Announcer", "swarm", listeners={"http": {"enabled": False}, "udp": {"enabled": False}})
    await cluster.edit("Outfeed", "hub", storage={"size": "2GiB"}, clients=[])
    await eventually(lambda: has_grown(cluster), within=90)
    await cluster.until_ready()
    await eventually(lambda: cluster.client.find("ServiceMonitor", cluster.namespace, "hub-outfeed"), within=90)
    await without_monitoring(cluster)
    await cluster.apply(resource("Store", "refused", pod={"priorityClassName": "absent"}))
    await cluster.edit("Spill", "main", detachedRetention="0s")
    await cluster.client.delete("Outfeed", cluster.namespace, "hub")
    await eventually(lambda: cluster.client.list("Job", cluster.namespace), within=90)
    await cluster.edit("Store", "shop", mirrors=1)  # its pods may keep a Lease, and the operator replaces the first
    ends = {"source": {"store": {"name": "shop", "queue": "orders"}}, "destination": {"store": {"name": "absent"}}}
    await cluster.apply(resource("Shovel", "mover", **ends))
    permissions = {(each.group, each.resource, verb) for each in PERMISSIONS for verb in each.verbs}
    permissions -= {
        permission for permission in permissions if permission[1].startswith(SPARK) or permission == ENDED_RUN
    }
    await eventually(lambda: are_used(cluster, permissions), within=90, every=1)

    async def names_the_refusal() -> bool:
        return "no PriorityClass" in str((await cluster.client.get("Store", cluster.namespace, "refused"))["status"])

    await eventually(names_the_refusal, within=90, every=1)


async def without_monitoring(cluster: OperatorNamespace) -> None:
    """Start the operator again with another setting."""
    await asyncio.to_thread(cluster.operator.stop)
    cluster.operator.settings.write_text(yaml.safe_dump({**cluster.settings, "monitoring": {"serviceMonitor": False}}))
    cluster.operator.start()

    async def gone() -> bool:
        return await cluster.client.find("ServiceMonitor", cluster.namespace, "hub-outfeed") is None

    await eventually(gone, within=120, every=1)


def are_used(cluster: OperatorNamespace, permissions: set[RbacPermission]) -> bool:
    unused = permissions - used(cluster)
    assert not unused
    return True


async def has_grown(cluster: OperatorNamespace) -> bool:
    claim = await cluster.client.get("PersistentVolumeClaim", cluster.namespace, "data-hub-outfeed-0")
    return bool(claim["status"].get("capacity", {}).get("storage") == "2Gi")
