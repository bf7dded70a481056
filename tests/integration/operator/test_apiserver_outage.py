"""The operator recovers after the API server is stopped, frozen or overloaded."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from support.common.eventually import eventually
from support.kube.access import in_thread
from support.kube.apiserver import ApiServer
from support.kube.client import TOO_MANY_REQUESTS, Body, KubeClient, path
from support.kube.operator_namespace import OperatorNamespace, outfeed_with_spill, peerfeed

HANDLED_SECONDS = 90
"""The target time to handle an edit after an outage; the deadline is twice that."""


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
    await in_thread(apiserver.admin.apply, no_capacity(), flow_of(user))
    try:
        async with saturated(cluster):
            for number in range(5):
                await cluster.apply(peerfeed(f"meanwhile-{number}"))
            await eventually(lambda: throttled_writes(apiserver, user), within=60, every=1)
    finally:
        await in_thread(apiserver.admin.kubectl, "delete", "flowschema,prioritylevelconfiguration", "forebay-test")
    await edited(cluster)
    await cluster.until_ready()


@asynccontextmanager
async def saturated(cluster: OperatorNamespace) -> AsyncIterator[None]:
    """Saturate the operator's priority level with continuous reads."""

    async def read(client: KubeClient) -> None:
        while True:
            await client.once("GET", path("Secret", cluster.namespace, "hub-outfeed-config"))

    async with KubeClient(cluster.operator.access) as client:
        tasks = [asyncio.create_task(read(client)) for _ in range(8)]
        try:
            yield
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)


def throttled_writes(apiserver: ApiServer, user: str) -> list[str]:
    """Return the operator's write requests that were rejected with 429."""
    refused = [event for event in apiserver.requests_of(user) if code(event) == TOO_MANY_REQUESTS]
    return [event["requestURI"] for event in refused if event["verb"] in ("patch", "create")]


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


def flow_of(user: str) -> dict:
    """All requests of a user, at that level."""
    rule = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": True}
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
                    "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}],
                }
            ],
        },
    }
