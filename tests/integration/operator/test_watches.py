"""The operator's watches recover from deleted CRDs and namespaces, and from a restore of etcd."""

import shutil

import pytest

from support.common.eventually import eventually
from support.kube import etcd
from support.kube.access import in_thread
from support.kube.apiserver import ApiServer
from support.kube.operator_namespace import OperatorNamespace, outfeed_with_spill, peerfeed, resource

pytestmark = pytest.mark.slow


async def test_watch_resumes_after_a_crd_is_deleted_and_reinstalled(cluster: OperatorNamespace, apiserver: ApiServer):
    await cluster.apply(*outfeed_with_spill(), peerfeed("before"))
    await cluster.until_ready()
    await in_thread(apiserver.admin.kubectl, "delete", "crd", "peerfeeds.forebay.dev")
    try:
        await eventually(lambda: "cannot watch the API server yet" in cluster.operator.log.read_text(), within=90)
    finally:
        await in_thread(apiserver.install_resources, "peerfeeds.forebay.dev")
    await cluster.apply(peerfeed("after"))
    await cluster.until_ready(("Peerfeed", "after"))
    assert cluster.operator.alive


@pytest.mark.long("an outage in real time")
async def test_operator_waits_for_missing_crds_at_startup(cluster: OperatorNamespace, apiserver: ApiServer):
    cluster.operator.kill()
    await in_thread(apiserver.admin.kubectl, "delete", "crd", "spills.forebay.dev")
    try:
        cluster.operator.start()
        await eventually(lambda: "cannot watch the API server yet" in cluster.operator.log.read_text(), within=90)
    finally:
        await in_thread(apiserver.install_resources, "spills.forebay.dev")
    await cluster.apply(*outfeed_with_spill())
    await cluster.until_ready()


@pytest.mark.long("two outages in real time")
async def test_operator_sees_new_resources_after_etcd_is_restored(cluster: OperatorNamespace, apiserver, tmp_path):
    async def is_reconciled(name: str) -> None:
        spill = resource("Spill", name, url="redis://redis.example")
        await in_thread(apiserver.admin.apply, spill, namespace=cluster.namespace)

        async def has_status() -> bool:
            return "conditions" in (await cluster.client.get("Spill", cluster.namespace, name)).get("status", {})

        await eventually(has_status, within=60, every=0.2)

    await is_reconciled("first")
    with apiserver.etcd_files() as files:
        shutil.copytree(files, tmp_path / "backup")
    await in_thread(etcd.write_entries, apiserver.etcd_urls[0], [{"key": "eA==", "value": "eA=="}] * 1000)
    await is_reconciled("lost")
    # A starting API server refuses requests for a moment, which would restart the watches by chance.
    cluster.operator.running.freeze()
    with apiserver.etcd_files() as files:
        shutil.rmtree(files)
        shutil.copytree(tmp_path / "backup", files)
    cluster.operator.running.thaw()
    await is_reconciled("late")
    assert cluster.operator.alive


async def test_health_endpoint_reports_api_server_and_watch_state(cluster: OperatorNamespace):
    async def healthy():
        text = await cluster.operator.page("/healthz")
        return "API server: " in text and "watches: " in text

    await cluster.apply(*outfeed_with_spill())
    await cluster.until_ready()
    assert await healthy()
    assert "forebay_operator_reconciles_total" in await cluster.operator.page("/metrics")


@pytest.mark.long("an outage in real time")
async def test_a_deleted_namespace_is_reported_once_and_reconciled_again_when_it_returns(make_cluster, apiserver):
    admin, other = apiserver.admin, apiserver.namespace("other")
    cluster = await make_cluster()
    cluster.operator.kill()
    cluster.values = {"namespaces": [cluster.namespace, other]}
    cluster.install()
    cluster.operator.start()

    async def is_reconciled(namespace: str, name: str) -> None:
        await in_thread(admin.apply, resource("Spill", name, url="redis://redis.example"), namespace=namespace)

        async def has_status() -> bool:
            return "conditions" in (await cluster.client.get("Spill", namespace, name)).get("status", {})

        await eventually(has_status, within=90, every=0.1)

    def warnings() -> list[str]:
        return [entry.get("namespace", entry) for entry in cluster.operator.entries() if entry["level"] != "info"]

    await is_reconciled(other, "before")
    rbac_objects = admin.get("roles,rolebindings", "-n", other)["items"]
    await in_thread(admin.kubectl, "delete", "namespace", other, within=120)
    await eventually(warnings, within=90)
    await is_reconciled(cluster.namespace, "meanwhile")
    assert f'forebay_operator_namespace_denied{{watched_namespace="{other}"}} 1' in await cluster.operator.page(
        "/metrics"
    )
    await in_thread(admin.kubectl, "create", "namespace", other)
    await in_thread(admin.apply, *rbac_objects)
    await is_reconciled(other, "after")
    assert warnings() == [other]
