"""The services and messages that tests on a cluster back up."""

from e2e.cluster import Body
from e2e.namespace import ClusterNamespace
from support.kube.operator_namespace import outfeed_with_spill, resource
from support.outfeed.corpus import synthetic
from support.store.calls import numbered

MESSAGES = [body * (1 + number % 2 * 1000) for number, body in enumerate(numbered(200))]
ARTICLES = [article.content for article in synthetic(200, 2000)]
VOLUME = {"size": "1GiB"}


def manifests(store: str = "main", mirrors: int = 0, **peer: object) -> list[Body]:
    return [
        resource("Store", store, storage=VOLUME, mirrors=mirrors),
        resource("StoreQueue", "orders", storeRef={"name": store}),
        *outfeed_with_spill(),
        resource("Peerfeed", "west", outfeedRef={"name": "hub"}, reconnect={"initial": "1s", "maximum": "1s"}, **peer),
    ]


async def offer(namespace: ClusterNamespace) -> set[int]:
    async with namespace.outfeed("hub") as client:
        return {verdict.outcome async for verdict in client.offer(ARTICLES)}
