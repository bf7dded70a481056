"""The operator recovers after the API server is stopped, frozen or overloaded."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from itertools import count

import pytest

from support.common.eventually import eventually
from support.kube.access import in_thread
from support.kube.apiserver import ApiServer
from support.kube.client import MERGE, TOO_MANY_REQUESTS, Body, KubeClient, path
from support.kube.operator_namespace import OperatorNamespace, outfeed_with_spill, peerfeed

pytestmark = pytest.mark.long("outages in real time")

HANDLED_SECONDS = 90
"""The target time to handle an edit after an outage; the deadline is twice that."""
WRITES = ["create", "patch"]


def outage_seconds(scale: int) -> int:
    return 60 if scale == 1 else 120


async def edited(cluster: OperatorNamespace) -> None:
    """Add a peer, and wait until it is served."""
    await cluster.apply(peerfeed("after"))
    await cluster.until_ready(("Peerfeed", "after"), within=2 * HANDLED_SECONDS)
    assert cluster.operator.alive


async def ready_with_a_peer(cluster: OperatorNamespace) -> None:
    await cluster.apply(*outfeed_with_spill(), peerfeed("before"))
    await cluster.until_ready()


async def test_operator_recovers_from_an_api_server_outage_without_restarting_pods(
    cluster: OperatorNamespace, apiserver: ApiServer, scale: int
):
    await ready_with_a_peer(cluster)
    pods = await cluster.pods()
    with apiserver.stopped():
        await asyncio.sleep(outage_seconds(scale))
    await edited(cluster)
    assert await cluster.pods() == pods


async def test_operator_resumes_reconciling_after_its_watches_hang(
    cluster: OperatorNamespace, apiserver: ApiServer, scale: int
):
    await ready_with_a_peer(cluster)
    with apiserver.frozen():
        await asyncio.sleep(outage_seconds(scale))
    await edited(cluster)


async def test_operator_recovers_after_the_api_server_throttles_it(cluster: OperatorNamespace, apiserver: ApiServer):
    """Its own flow control serves one request of the operator's account at a time, and answers 429 to all others."""
    await ready_with_a_peer(cluster)
    user = f"system:serviceaccount:{cluster.system}:forebay"
    windows = count(1)

    async def edit_is_throttled(verbs: list[str]) -> bool:
        await cluster.apply(peerfeed("meanwhile", window=next(windows)))
        return not throttled_verbs(apiserver, user).isdisjoint(verbs)

    try:
        async with saturated(cluster):
            # Writes come first, because a reconcile whose reads are refused may never get to them.
            for limited, awaited in ((WRITES, WRITES), (["*"], ["get", "list"])):
                await in_thread(apiserver.admin.apply, no_capacity(), flow_of(user, limited))
                await eventually(partial(edit_is_throttled, awaited), every=1)
    finally:
        await in_thread(apiserver.admin.kubectl, "delete", "flowschema,prioritylevelconfiguration", "forebay-test")
    await edited(cluster)
    await cluster.until_ready()


@asynccontextmanager
async def saturated(cluster: OperatorNamespace) -> AsyncIterator[None]:
    """Saturate the operator's priority level with continuous writes that change nothing."""

    async def write(client: KubeClient) -> None:
        secret = path("Secret", cluster.namespace, "hub-outfeed-config")
        while True:
            await client.once("PATCH", secret, {}, MERGE, {"dryRun": "All"})

    async with KubeClient(cluster.operator.access) as client:
        tasks = [asyncio.create_task(write(client)) for _ in range(8)]
        try:
            yield
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)


def throttled_verbs(apiserver: ApiServer, user: str) -> set[str]:
    """Return the verbs of the operator's own requests that were rejected with 429."""
    refused = [event for event in apiserver.requests_of(user) if code(event) == TOO_MANY_REQUESTS]
    return {event["verb"] for event in refused if "dryRun" not in event["requestURI"]}


def code(event: Body) -> int:
    return int(event.get("responseStatus", {}).get("code", 0))


def no_capacity() -> dict:
    """A priority level for one request at a time."""
    limited = {"nominalConcurrencyShares": 0, "lendablePercent": 0, "limitResponse": {"type": "Reject"}}
    return {
        "apiVersion": "flowcontrol.apiserver.k8s.io/v1",
        "kind": "PriorityLevelConfiguration",
        "metadata": {"name": "forebay-test"},
        "spec": {"type": "Limited", "limited": {**limited, "borrowingLimitPercent": 0}},
    }


def flow_of(user: str, verbs: list[str]) -> dict:
    """A user's requests with these verbs, at that level."""
    rule = {"verbs": verbs, "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": True}
    return {
        "apiVersion": "flowcontrol.apiserver.k8s.io/v1",
        "kind": "FlowSchema",
        "metadata": {"name": "forebay-test"},
        "spec": {
            "priorityLevelConfiguration": {"name": "forebay-test"},
            "matchingPrecedence": 2,
            "rules": [
                {
                    "subjects": [{"kind": "User", "user": {"name": user}}],
                    "resourceRules": [rule],
                    "nonResourceRules": [{"verbs": verbs, "nonResourceURLs": ["*"]}],
                }
            ],
        },
    }
