"""Backups are restored into another namespace, with new UIDs and an empty Valkey."""

import asyncio
from pathlib import Path

import pytest

from e2e.cluster import Body, Cluster
from e2e.mirrored_store import compare_replicas
from e2e.namespace import ClusterNamespace
from e2e.plugin import plugin
from e2e.release import Release
from forebay.pb.outfeed.v1.outfeed_pb2 import OUTCOME_ACCEPTED, OUTCOME_DUPLICATE
from forebay.pb.store.v1.store_pb2 import OUTCOME_CONFIRMED
from support.backup.cluster_data import ARTICLES, MESSAGES, manifests, offer
from support.common.eventually import eventually
from support.kube.operator_namespace import outfeed_with_spill, resource
from support.store.calls import numbered, publish, take

pytestmark = pytest.mark.long("repeats on a cluster what integration tests cover")

SOURCE = "forebay-e2e-backup"
RESTORED = "forebay-e2e-restored"
NAMESPACES = [SOURCE, RESTORED]


@pytest.fixture(scope="module")
def source(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    """A Store with messages, and an Outfeed with a backlog for a peer that is down."""
    namespace = ClusterNamespace(cluster, SOURCE, tmp_path_factory.mktemp("source"))
    namespace.apply(*manifests(hosts=["127.0.0.1"], port=9))
    namespace.until_ready()

    async def fill() -> None:
        async with namespace.store("main") as channel:
            assert set(await publish(channel, "orders", MESSAGES)) == {OUTCOME_CONFIRMED}
        assert await offer(namespace) == {OUTCOME_ACCEPTED}

    asyncio.run(fill())
    return namespace


@pytest.fixture
def target(release: Release, cluster: Cluster, tmp_path: Path) -> ClusterNamespace:
    """Another namespace, with a new Valkey and the Outfeed `sink` to deliver to."""
    namespace = ClusterNamespace(cluster, RESTORED, tmp_path)
    namespace.apply(*outfeed_with_spill("sink", listeners={"nntp": {"port": 7120}}))
    return namespace


async def start_and_check(target: ClusterNamespace, store: str, mirrors: int) -> None:
    target.apply(*manifests(store, mirrors, target={"name": "sink"}))
    target.until_ready()
    async with target.store(store, f"{store}-store-0") as channel:
        assert await take(channel, "orders") == MESSAGES
    async with target.outfeed("hub") as client:

        async def delivered() -> bool:
            [west] = await client.peers()
            return west.counters.accepted == len(ARTICLES)

        await eventually(delivered, within=120, every=0.5)
    assert await offer(target) == {OUTCOME_DUPLICATE}


async def test_backups_are_restored_onto_new_volumes(
    source: ClusterNamespace, target: ClusterNamespace, tmp_path: Path
):
    store, outfeed = tmp_path / "store.tar", tmp_path / "outfeed.tar"
    await asyncio.gather(plugin(source, "backup", "store/main", store), plugin(source, "backup", "hub", outfeed))
    assert "never overwrites" in (await plugin(source, "restore", store, status=1)).err
    await asyncio.gather(plugin(target, "restore", store, "--name", "copy"), plugin(target, "restore", outfeed))
    await start_and_check(target, "copy", mirrors=1)
    await compare_replicas(target, "copy")
    assert (await plugin(target, "backup", "store/copy", tmp_path / "copy.tar")).json()["name"] == "copy"


async def test_deleted_queues_are_listed_then_reattached_or_purged(source: ClusterNamespace):
    def queue(name: str) -> Body:
        return resource("StoreQueue", name, storeRef={"name": "main"}, bindings=["both"])

    async def detached() -> dict[str, int]:
        listed = (await plugin(source, "detached", "list", "store/main")).json()
        return {each["name"]: int(each["messages"]) for each in listed}

    source.apply(queue("wanted"), queue("unwanted"))
    source.until_ready()
    async with source.store("main") as channel:
        await publish(channel, "both", numbered(5))
        source.cluster("delete", "storequeues", "wanted", "unwanted", "-n", SOURCE)
        source.apply(queue("renamed"))
        source.until_ready()
        assert await detached() == {"wanted": 5, "unwanted": 5}
        await plugin(source, "detached", "reattach", "store/main", "wanted", "--to", "renamed")
        await plugin(source, "detached", "purge", "store/main", "unwanted", "--yes")
        assert await detached() == {}
        assert await take(channel, "renamed") == numbered(5)
