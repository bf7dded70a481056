"""A real operator with the plugin's `stop` and `resume`, and with CRDs of the last release."""

import pytest

from integration.kubectl.command import Plugin
from support.common.eventually import eventually
from support.common.releases import LAST_RELEASE
from support.kube.access import in_thread
from support.kube.apiserver import CRDS
from support.kube.helm_chart import chart_of
from support.kube.operator_namespace import resource

pytestmark = pytest.mark.slow

CRD = "forwarders.forebay.dev"


async def test_service_has_no_pods_from_stop_until_resume(cluster, apiserver, tmp_path):
    plugin = Plugin(tmp_path, apiserver.kubeconfig)
    await cluster.apply(resource("Router", "east"))
    await cluster.until_ready()

    stopped = await plugin("stop", "router/east", "-n", cluster.namespace, within=240)
    assert (stopped.status, await cluster.pods()) == (0, {}), stopped.err

    assert (await plugin("resume", "router/east", "-n", cluster.namespace)).status == 0
    await eventually(cluster.pods, within=120)


@pytest.mark.long("the check runs every 30 seconds")
async def test_operator_reports_an_older_crd_until_it_is_applied(make_cluster, apiserver, tmp_path):
    def apply(directory):
        apiserver.admin.kubectl("apply", "--server-side", "--force-conflicts", "-f", directory / f"{CRD}.yaml")

    async def has_outdated(count):
        assert f"forebay_operator_outdated_crds {count}.0" in await cluster.operator.page("/metrics")
        return True

    await in_thread(apply, chart_of(LAST_RELEASE, tmp_path) / "files" / "crds")
    try:
        cluster = await make_cluster()
        await cluster.apply(resource("Router", "east"))
        await cluster.until_ready()
        await eventually(lambda: has_outdated(1), within=120)
        assert [CRD] in [each.get("crds") for each in cluster.operator.entries()]
        assert await cluster.operator.page("/readyz")
    finally:
        await in_thread(apply, CRDS)
    await eventually(lambda: has_outdated(0), within=120)
