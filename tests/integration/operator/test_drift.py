"""The operator reverts manual changes to its objects."""

import asyncio

import pytest
import pytest_asyncio

from support.common.eventually import eventually
from support.kube.operator_namespace import OperatorNamespace, outfeed_with_spill

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]
OWNED = (
    ("StatefulSet", "hub-outfeed"),
    ("StatefulSet", "main-valkey"),
    ("Service", "hub-outfeed"),
    ("Service", "hub-outfeed-pods"),
    ("Service", "main-valkey"),
    ("ServiceAccount", "hub-outfeed"),
    ("PodDisruptionBudget", "hub-outfeed"),
    ("NetworkPolicy", "hub-outfeed"),
    ("NetworkPolicy", "main-valkey"),
    ("Secret", "hub-outfeed-config"),
    ("Secret", "hub-outfeed-tls"),
    ("Secret", "hub-outfeed-client-kubectl"),
    ("Secret", "main-valkey"),
)
each_owned = pytest.mark.parametrize(("kind", "name"), OWNED, ids=lambda part: part)
RESYNC_TIMEOUT_SECONDS = 90
"""Some kinds are checked only by the periodic resync."""


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def running(shared_cluster):
    await shared_cluster.apply(*outfeed_with_spill())
    await shared_cluster.until_ready()
    return shared_cluster


@each_owned
async def test_managed_object_has_a_controller_owner_reference(running: OperatorNamespace, kind, name):
    body = await running.client.get(kind, running.namespace, name)
    (owner,) = body["metadata"]["ownerReferences"]
    assert (owner["kind"], owner["controller"]) in {("Outfeed", True), ("Spill", True)}


@each_owned
async def test_managed_object_has_no_finalizer(running: OperatorNamespace, kind, name):
    body = await running.client.get(kind, running.namespace, name)
    assert "finalizers" not in body["metadata"]


async def test_operator_adds_no_finalizers_or_annotations_to_resources(running: OperatorNamespace):
    for kind, name in await running.resources():
        metadata = (await running.client.get(kind, running.namespace, name))["metadata"]
        assert metadata.keys().isdisjoint({"finalizers", "annotations"})


async def test_deleted_managed_objects_are_recreated(running: OperatorNamespace):
    before = {}
    for kind, name in OWNED:
        before[kind, name] = (await running.client.get(kind, running.namespace, name))["metadata"]["uid"]
        await running.client.delete(kind, running.namespace, name)

    async def back():
        for (kind, name), uid in before.items():
            body = await running.client.find(kind, running.namespace, name)
            assert body, f"{kind} {name}"
            assert body["metadata"]["uid"] != uid, f"{kind} {name}"
        return True

    await eventually(back, within=RESYNC_TIMEOUT_SECONDS, every=0.5)
    await running.until_ready()


EDITS = {
    ("StatefulSet", "hub-outfeed"): {"spec": {"replicas": 0}},
    ("StatefulSet", "main-valkey"): {"spec": {"replicas": 0}},
    ("Service", "hub-outfeed"): {"spec": {"selector": {"app": "mine"}}},
    ("PodDisruptionBudget", "hub-outfeed"): {"spec": {"maxUnavailable": 0}},
    ("NetworkPolicy", "hub-outfeed"): {"spec": {"ingress": [{}]}},
    ("ServiceAccount", "hub-outfeed"): {"automountServiceAccountToken": True},
    ("Service", "hub-outfeed-pods"): {"metadata": {"ownerReferences": None}},
    ("NetworkPolicy", "main-valkey"): {"metadata": {"labels": {"app.kubernetes.io/managed-by": None}}},
    ("Secret", "hub-outfeed-config"): {"data": {"document": "AA==", "mine": "AA=="}},
    ("Secret", "hub-outfeed-client-kubectl"): {"metadata": {"labels": {"forebay.dev/uid": None}}},
    ("Secret", "hub-outfeed-tls"): {"data": {"tls.crt": "AA=="}},
    ("Secret", "main-valkey"): {"data": {"valkey.conf": "AA=="}},
}


def differs(body, edit) -> bool:
    """Whether nothing is left of an edit."""
    return all(
        differs(body.get(key), value) if isinstance(value, dict) else body.get(key) != value
        for key, value in edit.items()
    )


async def edit_until_restored(cluster: OperatorNamespace, edits) -> None:
    for (kind, name), edit in edits.items():
        await cluster.client.patch(kind, cluster.namespace, name, edit)

    async def restored():
        for (kind, name), edit in edits.items():
            assert differs(await cluster.client.get(kind, cluster.namespace, name), edit), f"{kind} {name}"
        return True

    await eventually(restored, within=RESYNC_TIMEOUT_SECONDS, every=0.5)


async def test_manual_edits_to_managed_objects_are_reverted(running: OperatorNamespace):
    # Scaling restarts the pods, so it comes last: a Valkey that starts on the damaged Secret keeps that configuration.
    await edit_until_restored(running, {key: edit for key, edit in EDITS.items() if key[0] != "StatefulSet"})
    await edit_until_restored(running, {key: edit for key, edit in EDITS.items() if key[0] == "StatefulSet"})
    await running.until_ready()


async def test_manually_added_service_selector_key_is_removed(running: OperatorNamespace):
    """A merge would keep the added key, and the Service would select no pods."""
    service = await running.client.get("Service", running.namespace, "hub-outfeed")
    assert "app" not in service["spec"]["selector"]


async def test_paused_resource_is_not_reconciled_until_resumed(running: OperatorNamespace):
    budget = ("PodDisruptionBudget", running.namespace, "hub-outfeed")
    await annotate(running, "true")

    async def paused():
        return (await running.condition("Outfeed", "hub", "Paused"))["status"] == "True"

    await eventually(paused)
    await running.client.delete(*budget)
    await asyncio.sleep(3)
    assert await running.client.find(*budget) is None
    await annotate(running, None)
    await eventually(lambda: running.client.find(*budget), within=60)


async def annotate(cluster: OperatorNamespace, value):
    annotations = {"forebay.dev/paused": value}
    await cluster.client.patch("Outfeed", cluster.namespace, "hub", {"metadata": {"annotations": annotations}})
