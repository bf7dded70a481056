"""Load balancer settings, against a real API server."""

import pytest

from forebay_operator.reconcile.load_balancers import NO_POD
from support.common.eventually import eventually
from support.kube.operator_namespace import announcer_manifest, store_manifest

pytestmark = pytest.mark.slow


async def test_load_balancer_class_can_be_changed_and_removed(cluster):
    async def until_class(name):
        options = {"loadBalancerSourceRanges": ["192.0.2.7/24"], **({"loadBalancerClass": name} if name else {})}
        await cluster.apply(store_manifest(externalService=options))

        async def applied():
            services = await cluster.client.list("Service", cluster.namespace)
            specs = (each["spec"] for each in services if each["spec"]["type"] == "LoadBalancer")
            return next((spec for spec in specs if spec.get("loadBalancerClass") == name), None)

        return await eventually(applied)

    specs = [await until_class(name) for name in ("example.com/internal", "example.com/public", None)]
    assert [spec["loadBalancerSourceRanges"] for spec in specs] == [["192.0.2.0/24"]] * 3
    assert len({spec["clusterIP"] for spec in specs}) == 1


async def test_load_balancer_keeps_its_address_without_endpoints_until_the_manifest_states_a_type(cluster):
    async def until(kind, *, is_suspended):
        async def reached():
            service = await cluster.client.find("Service", cluster.namespace, "swarm-announce")
            announcer = await cluster.client.find("Announcer", cluster.namespace, "swarm")
            is_reported = "LoadBalancerSuspended" in str(announcer.get("status"))
            if service and service["spec"]["type"] == kind and is_reported == is_suspended:
                return service
            return None

        return await eventually(reached)

    options = {"loadBalancerClass": "example.com/internal", "annotations": {"example.com/pool": "office"}}
    await cluster.apply(announcer_manifest(externalService=options))
    exposed = await until("LoadBalancer", is_suspended=False)

    await cluster.apply(announcer_manifest())
    kept = await until("LoadBalancer", is_suspended=True)
    assert kept["spec"] == exposed["spec"] | {"selector": exposed["spec"]["selector"] | NO_POD}
    assert kept["metadata"]["annotations"] == options["annotations"]

    await cluster.apply(announcer_manifest(externalService=options))
    assert (await until("LoadBalancer", is_suspended=False))["spec"] == exposed["spec"]

    await cluster.apply(announcer_manifest())
    await until("LoadBalancer", is_suspended=True)
    await cluster.apply(announcer_manifest(externalService={"type": "ClusterIP"}))
    released = await until("ClusterIP", is_suspended=False)
    assert released["spec"]["selector"] == exposed["spec"]["selector"]
    assert released["metadata"]["uid"] == exposed["metadata"]["uid"]
