"""Load balancer settings, against a real API server."""

import pytest

from support.common.eventually import eventually
from support.kube.operator_namespace import store_manifest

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
