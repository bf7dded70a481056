"""A mirrored Store and its continuous archive are upgraded from version 0.3.0 under gRPC, AMQP and MQTT traffic."""

import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from e2e.archives import RUN_SECONDS, evict_run, reader_pod, table_rows, until_archiving
from e2e.cluster import Body, Cluster, until
from e2e.conftest import TEST_TIMEOUT_SECONDS
from e2e.helper_pod import copy_package
from e2e.mirrored_store import (
    CLIENT,
    NAME,
    PORT,
    check_nothing_lost,
    client_pod,
    manifests,
    until_in_sync,
    until_rolled,
)
from e2e.namespace import ClusterNamespace, condition
from e2e.release import SPARK_IMAGE, Release, installed
from e2e.store_client import StoreClient, client_in
from support.kube.helm_chart import THIRD_RELEASE
from support.kube.operator_namespace import resource

BROKER = "forebay-e2e-broker"
SERVICE = f"{NAME}-store.{BROKER}.svc"
LOAD = Path(__file__).with_name("broker_load.py")
TABLE = "/lake/audit"
CLIENTS = {
    "orders": [f"{SERVICE}:{PORT}"],
    "jobs": [f"amqp://load:sluice@{SERVICE}", LOAD],
    "readings": [f"mqtt://load:sluice@{SERVICE}", LOAD],
}
"""The arguments of each client, by the address that it publishes to."""


def broker_manifests() -> list[Body]:
    store = {"name": NAME}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return [
        *manifests(mirrors=2, minInSyncReplicas=2, listeners={"amqp": {}, "mqtt": {}}),
        resource("StoreQueue", "jobs", storeRef=store),
        resource("StoreQueue", "audit", storeRef=store, bindings=list(CLIENTS)),
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "load"}, "stringData": {"password": "sluice"}},
        resource(
            "StoreUser",
            "load",
            storeRef=store,
            passwordFrom={"secretRef": {"name": "load", "key": "password"}},
            permissions=[{"configure": ".*", "write": ".*", "read": ".*"}],
        ),
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "lake"}, "spec": claim},
        resource(
            "Compaction",
            "audit",
            job="archive",
            targetRef={"kind": "Store", **store},
            archive={"queues": ["audit"], "format": "delta", "interval": "10s"},
            engine="Job",
            volumes=[{"claim": "lake", "path": "/lake"}],
            output=TABLE,
        ),
    ]


@pytest.fixture
def old(cluster: Cluster) -> Iterator[Release]:
    with installed(cluster, [BROKER], THIRD_RELEASE) as old:
        yield old


@pytest.fixture
def broker(old: Release, tmp_path: Path) -> ClusterNamespace:
    """The Store and the archive of version 0.3.0, and the pods for the clients and for reading the table."""
    broker = ClusterNamespace(old.cluster, BROKER, tmp_path)
    reader = reader_pod(old, {"persistentVolumeClaim": {"claimName": "lake"}})
    broker.apply(*broker_manifests(), client_pod(old, pause=0.2), reader)
    until(lambda: broker.pod_ready(CLIENT), RUN_SECONDS)
    for package in ("pika", "paho-mqtt"):
        copy_package(broker, CLIENT, package)
    until(lambda: condition(broker.get("storeuser", "load"), "Ready").get("status") == "True", RUN_SECONDS)
    until_in_sync(broker)
    return broker


def wait_for_traffic(clients: dict[str, StoreClient]) -> None:
    begun = time.time()
    for client in clients.values():
        client.until("confirmed", 5, begun)
        client.until("settled", 5, begun)


def until_archived(broker: ClusterNamespace, clients: dict[str, StoreClient]) -> Counter:
    """Wait until the table has all messages that are confirmed by now, and count the rows of each."""
    confirmed = {(address, str(number)) for address in clients for number in clients[address].numbers("confirmed")}

    def check() -> Counter:
        rows = Counter(table_rows(broker, TABLE))
        assert not confirmed - rows.keys()
        return rows

    return until(check, RUN_SECONDS, every=10)


@pytest.mark.timeout(2 * TEST_TIMEOUT_SECONDS)
async def test_upgrade_under_traffic_delivers_and_archives_every_confirmed_message(
    broker: ClusterNamespace, old: Release
):
    run = until_archiving(broker, "audit")
    before = broker.pods()
    with ExitStack() as stack:
        clients = {address: stack.enter_context(client_in(broker, CLIENT, *CLIENTS[address])) for address in CLIENTS}
        wait_for_traffic(clients)
        until_archived(broker, clients)

        old.install(wait=False)
        until_rolled(broker, before)
        until_in_sync(broker)
        wait_for_traffic(clients)
        until_archived(broker, clients)
        assert until_archiving(broker, "audit") == run, "the old job continues with the new Store"

        broker.delete(f"job/{run}")
        run = until_archiving(broker, "audit", other_than=run)
        wait_for_traffic(clients)
        for client in clients.values():
            client.end()

    assert broker.get("job", run)["spec"]["template"]["spec"]["containers"][0]["image"] == SPARK_IMAGE
    rows = until_archived(broker, clients)
    # With QoS 1, an MQTT client sends a message again if its acknowledgement was lost.
    assert {address for (address, _), copies in rows.items() if copies > 1} <= {"readings"}
    await check_nothing_lost(broker, clients["orders"])
    for address in ("jobs", "readings"):
        assert not set(clients[address].numbers("confirmed")) - set(clients[address].numbers("settled")), address
    for address, client in clients.items():
        print(f"{address}: {len(client.numbers('confirmed'))} confirms, paused for {client.pause():.1f} s")  # noqa: T201
    assert evict_run(broker, "audit", run)["state"] == "Succeeded"
