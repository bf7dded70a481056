"""A mirrored Store is upgraded from versions 0.1.0 to 0.3.0."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from e2e.cluster import Cluster, until
from e2e.fleet import check_fleet, install_libraries, load_manifests, running_fleet
from e2e.mirrored_store import (
    CLIENT,
    MESSAGE_COUNT,
    NAME,
    PODS,
    PORT,
    check_nothing_lost,
    client_pod,
    compare_replicas,
    drained,
    manifests,
    put,
    until_in_sync,
    until_rolled,
)
from e2e.namespace import ClusterNamespace
from e2e.release import Release, installed
from e2e.store_client import client_in
from support.common.releases import COMMITS
from support.store.calls import numbered

pytestmark = pytest.mark.extended


@pytest.fixture
def old(cluster: Cluster, commit: str) -> Iterator[Release]:
    with installed(cluster, [f"forebay-e2e-{commit}"], commit) as release:
        yield release


@pytest.fixture
def namespace(old: Release, tmp_path: Path) -> ClusterNamespace:
    return ClusterNamespace(old.cluster, old.namespaces[0], tmp_path)


@pytest.mark.parametrize("commit", [COMMITS["0.1.0"]])
async def test_upgrade_keeps_the_messages_and_ends_with_the_primary(old: Release, namespace: ClusterNamespace):
    namespace.apply(*manifests(mirrors=2))
    namespace.until_ready()
    primary = until_in_sync(namespace)
    await put(namespace, primary)
    before = namespace.pods()

    old.install(wait=False)
    order, _ = until_rolled(namespace, before)
    until_in_sync(namespace)

    assert order[-1] == primary
    assert await drained(namespace) == numbered(MESSAGE_COUNT)
    await compare_replicas(namespace)


@pytest.mark.parametrize("commit", [COMMITS["0.2.0"]])
async def test_upgrade_under_the_traffic_of_an_old_client_loses_no_message(old: Release, namespace: ClusterNamespace):
    namespace.apply(*manifests(mirrors=1), client_pod(old, pause=0.2))
    namespace.until_ready()
    until(lambda: namespace.pod_ready(CLIENT))
    until_in_sync(namespace)
    before = namespace.pods()

    with client_in(namespace, CLIENT, f"{NAME}-store.{namespace.namespace}.svc:{PORT}") as client:
        client.until("settled", 1)
        old.install(wait=False)
        until(lambda: all(namespace.pod_ready(pod, other_than=before[pod]) for pod in PODS[:2]), 480)
        until_in_sync(namespace)
        client.until("settled", 5, time.time())
        client.end()

    print(f"upgrade: confirms paused for {client.pause():.1f} s")  # noqa: T201
    await check_nothing_lost(namespace, client)
    await compare_replicas(namespace)


@pytest.mark.parametrize("commit", [COMMITS["0.3.0"]])
async def test_upgrade_publishes_no_will_and_keeps_shared_subscriptions(old: Release, namespace: ClusterNamespace):
    namespace.apply(*manifests(mirrors=2, listeners={"mqtt": {}}), *load_manifests(), client_pod(old))
    install_libraries(namespace)
    namespace.until_ready()
    until_in_sync(namespace)
    before = namespace.pods()

    with running_fleet(namespace, "load") as fleet:
        fleet.until("settled", 1)
        old.install(wait=False)
        until_rolled(namespace, before)
        until_in_sync(namespace)
        fleet.until("settled", 15, time.time())
        fleet.end()

    await check_fleet(namespace, fleet)
    await compare_replicas(namespace)
