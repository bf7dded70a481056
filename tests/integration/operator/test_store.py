"""A Store and its queues, from the manifests to messages that outlive the pod."""

import os
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
import pytest_asyncio
from grpc.aio import AioRpcError

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.config.document import decode
from support.common.eventually import eventually
from support.kube.operator_namespace import OperatorNamespace, resource, secret, store_manifest, storequeue
from support.store.calls import numbered, publish, queues, take

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]
CONFIRMED, REFUSED = pb.OUTCOME_CONFIRMED, pb.OUTCOME_REFUSED


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def deployed(shared_cluster):
    """Deploy a Store with two queues."""
    await shared_cluster.apply(store_manifest(), storequeue("orders"), storequeue("returns", maxPriority=3))
    await shared_cluster.until_ready()
    return shared_cluster


@pytest_asyncio.fixture(loop_scope="module")
async def undisturbed(deployed):
    """Assert that no pod is replaced during the test."""
    pods = await deployed.pods()
    yield deployed
    assert await deployed.pods() == pods


def random_text(size: int) -> str:
    return b64encode(os.urandom(size)).decode()


async def pause(cluster: OperatorNamespace, value: str | None) -> None:
    await cluster.client.patch(
        "Store", cluster.namespace, "shop", {"metadata": {"annotations": {"forebay.dev/paused": value}}}
    )


async def is_paused(cluster: OperatorNamespace) -> bool:
    return (await cluster.condition("Store", "shop", "Paused"))["status"] == "True"


async def taken(cluster: OperatorNamespace, queue: str) -> list[bytes]:
    async with cluster.store("shop") as channel:
        return await take(channel, queue)


async def published(cluster: OperatorNamespace, queue: str, bodies: list[bytes], **fields) -> list[int]:
    async with cluster.store("shop") as channel:
        return await publish(channel, queue, bodies, **fields)


async def status_fields(cluster: OperatorNamespace, kind: str, name: str, *names: str) -> list:
    status = (await cluster.client.get(kind, cluster.namespace, name))["status"]
    return [status.get(each) for each in names]


@asynccontextmanager
async def replaced(cluster: OperatorNamespace) -> AsyncIterator[None]:
    """On exit, wait until the pod has been replaced and is ready."""
    before = (await cluster.pods())["shop-store-0"]
    yield

    async def is_replaced():
        pod = await cluster.client.find("Pod", cluster.namespace, "shop-store-0") or {"metadata": {"uid": before}}
        conditions = pod.get("status", {}).get("conditions", [])
        ready = [each["status"] for each in conditions if each["type"] == "Ready"]
        return pod["metadata"]["uid"] != before and ready == ["True"]

    await eventually(is_replaced, within=120)
    await cluster.until_ready(("Store", "shop"), ("StoreQueue", "orders"))


async def test_published_messages_can_be_consumed_once(undisturbed):
    assert await published(undisturbed, "orders", numbered(10)) == [CONFIRMED] * 10
    assert await taken(undisturbed, "orders") == numbered(10)
    assert await taken(undisturbed, "orders") == []


async def test_store_and_queue_statuses_report_message_counts(undisturbed):
    await published(undisturbed, "returns", numbered(7))
    # Statistics are written once a minute, but an edit forces an immediate status update.
    await undisturbed.edit("StoreQueue", "returns", ttl="1d")
    await undisturbed.edit("Store", "shop", clients=["till"])

    async def reported():
        assert await status_fields(undisturbed, "StoreQueue", "returns", "ready", "unacknowledged", "consumers") == [
            7,
            0,
            0,
        ]
        assert await status_fields(undisturbed, "Store", "shop", "queues", "messages") == ["2/2", 7]
        return True

    await eventually(reported, within=150, every=0.5)
    assert await taken(undisturbed, "returns") == numbered(7)


async def test_storequeue_edit_applies_without_pod_restart(undisturbed):
    await published(undisturbed, "orders", numbered(3))
    await undisturbed.edit("StoreQueue", "orders", maxLength=5, overflow="RejectPublish")
    await undisturbed.until_ready(("StoreQueue", "orders"))
    outcomes = await published(undisturbed, "orders", numbered(4, first=3))
    assert outcomes == [CONFIRMED, CONFIRMED, REFUSED, REFUSED]
    await undisturbed.edit("StoreQueue", "orders", maxLength=None, overflow=None)
    await undisturbed.until_ready(("StoreQueue", "orders"))
    assert await published(undisturbed, "orders", numbered(2, first=5)) == [CONFIRMED, CONFIRMED]
    assert await taken(undisturbed, "orders") == numbered(7)


async def test_refused_storequeue_reports_why_and_other_queues_keep_working(undisturbed):
    await undisturbed.apply(storequeue("wrong", implementation="own"))
    found = await eventually(lambda: undisturbed.is_ready("StoreQueue", "wrong", "False"), within=60)
    assert found["reason"] == "Refused"
    assert "spec.implementation" in found["message"]
    assert await published(undisturbed, "orders", numbered(1)) == [CONFIRMED]
    assert await taken(undisturbed, "orders") == numbered(1)
    store = await undisturbed.is_ready("Store", "shop")
    assert "wrong" in store["message"]
    await undisturbed.client.delete("StoreQueue", undisturbed.namespace, "wrong")


async def test_deleted_and_recreated_queue_starts_empty(undisturbed):
    await undisturbed.apply(storequeue("passing"))
    await undisturbed.until_ready(("StoreQueue", "passing"))
    await published(undisturbed, "passing", numbered(5))
    await undisturbed.client.delete("StoreQueue", undisturbed.namespace, "passing")

    async def gone():
        async with undisturbed.store("shop") as channel:
            return "passing" not in await queues(channel)

    await eventually(gone, within=60)
    await undisturbed.apply(storequeue("passing"))
    await undisturbed.until_ready(("StoreQueue", "passing"))
    assert await taken(undisturbed, "passing") == []
    await undisturbed.client.delete("StoreQueue", undisturbed.namespace, "passing")


async def test_deleting_the_secret_of_a_paused_store_removes_the_password(undisturbed):
    async def revision():
        return (await undisturbed.secret("shop-store-config"))["revision"]

    async def is_published():
        return await revision() != before

    source = {"secretRef": {"name": "login", "key": "password"}}
    user = resource("StoreUser", "app", storeRef={"name": "shop"}, passwordFrom=source)
    await undisturbed.apply(secret("login", password="old"), user)
    await undisturbed.until_ready(("StoreUser", "app"))
    await pause(undisturbed, "true")
    await eventually(lambda: is_paused(undisturbed), within=120)
    before = await revision()
    await undisturbed.client.delete("Secret", undisturbed.namespace, "login")
    await eventually(is_published, within=120)
    assert not decode(1, (await undisturbed.secret("shop-store-config"))["document"]).secrets
    await undisturbed.client.delete("StoreUser", undisturbed.namespace, "app")
    await pause(undisturbed, None)


async def test_messages_survive_pod_replacement(deployed):
    assert await published(deployed, "orders", numbered(100)) == [CONFIRMED] * 100
    async with replaced(deployed):
        await deployed.client.delete("Pod", deployed.namespace, "shop-store-0", gracePeriodSeconds=0)
    assert await taken(deployed, "orders") == numbered(100)


async def test_changing_the_index_type_restarts_the_pod_and_keeps_the_messages(deployed):
    assert await published(deployed, "orders", numbered(10)) == [CONFIRMED] * 10
    async with replaced(deployed):
        await deployed.edit("Store", "shop", index="disk")
    assert await taken(deployed, "orders") == numbered(10)


async def test_client_of_another_store_is_refused_until_it_is_listed(deployed):
    await deployed.apply(store_manifest("other", clients=["reports"]))
    await eventually(
        lambda: deployed.client.find("Secret", deployed.namespace, "other-store-client-reports"), within=120
    )
    certificate = await deployed.client_certificate("other", "reports", "Store")

    async def refusal():
        async with deployed.channel("shop", certificate, "Store") as channel:
            try:
                await queues(channel.get())
            except AioRpcError as error:
                return error.details()
        return ""

    async def is_admitted():
        return not await refusal()

    assert "add reports to its spec.clients" in await refusal()
    await deployed.edit("Store", "shop", clients=["reports"])
    await eventually(is_admitted, within=120, every=0.2)
    await deployed.client.delete("Store", deployed.namespace, "other")
    assert "was revoked" in await eventually(refusal, within=120, every=0.2)


async def test_deleting_a_store_removes_its_objects_but_keeps_its_volume(deployed):
    await deployed.apply(store_manifest("leaving"), storequeue("left", "leaving"))
    await deployed.until_ready(("Store", "leaving"), ("StoreQueue", "left"))
    async with deployed.store("leaving") as channel:
        assert await publish(channel, "left", numbered(3)) == [CONFIRMED] * 3
    await deployed.client.delete("Store", deployed.namespace, "leaving")

    async def gone():
        for kind in ("StatefulSet", "Service", "Secret", "PodDisruptionBudget", "NetworkPolicy", "ServiceAccount"):
            found = await deployed.client.list(kind, deployed.namespace, "app.kubernetes.io/instance=leaving")
            assert not found, [body["metadata"]["name"] for body in found]
        return True

    await eventually(gone, within=120, every=0.2)
    found = await eventually(lambda: deployed.is_ready("StoreQueue", "left", "False"), within=60)
    assert found["reason"] == "ParentMissing"
    await deployed.apply(store_manifest("leaving"))
    await deployed.until_ready(("Store", "leaving"), ("StoreQueue", "left"))
    async with deployed.store("leaving") as channel:
        assert await take(channel, "left") == numbered(3)


async def test_pod_starts_from_a_configuration_of_several_secrets_without_the_operator(deployed):
    """The last test, because it stops the operator."""
    for name in ("ovens", "meters"):
        lines = (f"{name}-{os.urandom(50).hex()}:$6${random_text(12)}${random_text(64)}\n" for _ in range(1000))
        devices = {"passwordsFrom": [{"secretRef": {"name": name, "key": "passwords"}}]}
        user = resource("StoreUser", name, storeRef={"name": "shop"}, devices=devices)
        await deployed.apply(secret(name, passwords="".join(lines)), user)
    await deployed.until_ready(("StoreUser", "ovens"), ("StoreUser", "meters"))
    assert await deployed.secret("shop-store-config-0")
    assert await published(deployed, "orders", numbered(10)) == [CONFIRMED] * 10
    deployed.operator.kill()
    async with replaced(deployed):
        await deployed.client.delete("Pod", deployed.namespace, "shop-store-0", gracePeriodSeconds=0)
    assert await taken(deployed, "orders") == numbered(10)
