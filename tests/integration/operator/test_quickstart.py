"""The example of the README, on a cluster."""

import pytest

from support.common.eventually import eventually
from support.kube.operator_namespace import QUICKSTART, OperatorNamespace, read_manifests
from support.outfeed.examples import example_articles

pytestmark = pytest.mark.slow

LIMIT = 500_000
"""Largest article that west wants."""


async def delivered(cluster: OperatorNamespace, counts: dict[str, int]) -> bool:
    async with cluster.outfeed("hub") as client:
        peers = {peer.name: peer.counters.accepted for peer in await client.peers()}
    assert peers == counts
    return True


async def warnings(cluster: OperatorNamespace) -> list[str]:
    """Return the operator's warnings, except those about peers whose pods had not started yet."""
    events = await cluster.client.list("Event", cluster.namespace)
    return [
        f"{event['involvedObject']['name']}: {event['message']}"
        for event in events
        if event["type"] == "Warning" and event["source"].get("component") == "forebay-operator"
        if event["reason"] != "NotReached"
    ]


async def test_the_quick_start_gets_ready_and_feeds_its_peers(cluster: OperatorNamespace):
    # An Outfeed that starts before its Valkey server reports that outage, so the server has to start first.
    await cluster.apply(*(body for body in read_manifests(QUICKSTART) if body["kind"] == "Spill"))
    await cluster.until_ready()
    await cluster.apply_quickstart()
    await cluster.until_ready()
    assert await warnings(cluster) == []
    articles = example_articles()
    verdicts = await cluster.offer("hub", [article.content for article in articles])
    assert {verdict.outcome for verdict in verdicts} == {1}, verdicts
    small = sum(len(article.wire) <= LIMIT for article in articles)
    await eventually(lambda: delivered(cluster, {"east": len(articles), "west": small}), within=120)
    assert not cluster.operator.logged_errors()
