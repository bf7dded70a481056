"""An Announcer and its forwarders, from the manifests to swarms that outlive the pod."""

import asyncio

import pytest
import pytest_asyncio

from support.announcer.announce_client import announce, scrape
from support.common.eventually import eventually
from support.kube.operator_namespace import OperatorNamespace, announcer_manifest, forwarder, resource

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]
HASH, OTHER = bytes(range(20)), bytes(range(20, 40))
PORT = 6969
POD = "swarm-announcer-0"
OWN_JOBS = {"spillRef": {"name": "main"}}


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def tracking(shared_cluster):
    """Deploy an Announcer that forwards to a second one without a Spill and to a closed port."""
    host = f"upstream-announce.{shared_cluster.namespace}.svc"
    await shared_cluster.apply(
        resource("Spill", "main", managed={"storage": "1GiB"}),
        announcer_manifest("upstream"),
        announcer_manifest(**OWN_JOBS),
    )
    await shared_cluster.until_ready()
    await shared_cluster.apply(
        forwarder("upstream", f"http://{host}:{PORT}/announce"), forwarder("gone", f"http://{host}:{PORT + 1}/announce")
    )
    await shared_cluster.until_ready()
    return shared_cluster


@pytest_asyncio.fixture(loop_scope="module")
async def undisturbed(tracking):
    """Assert that no pod is replaced during the test."""
    pods = await tracking.pods()
    yield tracking
    assert await tracking.pods() == pods


async def announce_url(cluster: OperatorNamespace, scheme: str, name: str = "swarm", port: int = PORT) -> str:
    """The announce URL of an Announcer's pod."""
    pod = await cluster.client.get("Pod", cluster.namespace, f"{name}-announcer-0")
    return f"{scheme}://{pod['status']['podIP']}:{port}/announce"


async def send_announce(
    cluster: OperatorNamespace, scheme: str, peer_id: str, port: int, info_hash: bytes = HASH, name: str = "swarm"
) -> dict:
    """Announce and return the response."""
    return await asyncio.to_thread(announce, await announce_url(cluster, scheme, name), info_hash, peer_id, port)


async def status(cluster: OperatorNamespace, kind: str, name: str) -> dict:
    return dict((await cluster.client.get(kind, cluster.namespace, name))["status"])


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_announce_returns_other_clients_with_their_source_addresses(undisturbed, scheme):
    info_hash = scheme.encode().ljust(20)
    first = await send_announce(undisturbed, scheme, "first", 1001, info_hash)
    assert (first["peers"], first["incomplete"]) == ([], 1)
    second = await send_announce(undisturbed, scheme, "second", 1002, info_hash)
    assert second["peers"] == [f"{await undisturbed.gateway()}:1001"]
    sizes = await asyncio.to_thread(scrape, await announce_url(undisturbed, scheme), info_hash)
    assert sizes == {"complete": 0, "downloaded": 0, "incomplete": 2}


async def test_announces_are_forwarded_to_the_upstream_tracker(undisturbed):
    await send_announce(undisturbed, "udp", "near", 2001, OTHER)

    async def known():
        async with undisturbed.announcer("upstream") as client:
            return OTHER in [swarm.info_hash async for swarm in client.swarms()]

    await eventually(known, within=60)


async def test_announcer_status_reports_torrent_peer_and_forwarder_counts(undisturbed):
    # Statistics are written once a minute, but an edit forces an immediate status update.
    await undisturbed.edit("Announcer", "swarm", clients=["panel"])
    await undisturbed.until_ready(("Announcer", "swarm"))
    found = await status(undisturbed, "Announcer", "swarm")
    assert (found["torrents"], found["peers"], found["forwarders"]) == (3, 5, "1/2")
    assert (found["queued"], found["fill"]) == (0, 0)


async def test_forwarder_is_suspended_when_its_tracker_refuses_connections(undisturbed):
    async def suspended():
        return (await undisturbed.condition("Forwarder", "gone", "Suspended"))["status"] == "True"

    await send_announce(undisturbed, "http", "trying", 3001)
    await eventually(suspended, within=60)
    found = await undisturbed.condition("Forwarder", "gone", "Suspended")
    assert found["reason"] == "ConnectionRefused"
    assert (await undisturbed.condition("Forwarder", "gone"))["status"] == "True"
    assert (await undisturbed.condition("Forwarder", "gone", "Disabled"))["status"] == "False"
    degraded = await undisturbed.condition("Announcer", "swarm", "Degraded")
    assert (degraded["status"], degraded["reason"]) == ("True", "ForwarderUnavailable")
    assert "gone: " in degraded["message"]


async def test_forwarder_edit_applies_without_pod_restart(undisturbed):
    await undisturbed.edit("Forwarder", "gone", pause=True)
    await undisturbed.until_ready(("Forwarder", "gone"))

    async def paused():
        return (await status(undisturbed, "Forwarder", "gone"))["state"] == "Paused"

    await eventually(paused, within=60)


async def test_announce_interval_edit_applies_without_pod_restart(undisturbed):
    await undisturbed.edit("Announcer", "swarm", announces={"interval": "20m", "minInterval": "1m"})
    await undisturbed.until_ready(("Announcer", "swarm"))
    await send_announce(
        undisturbed, "http", "asking", 4001
    )  # a first answer without upstream peers has a short interval
    assert (await send_announce(undisturbed, "http", "asking", 4001))["interval"] == 1200


async def test_swarms_survive_pod_replacement(tracking):
    before = (await tracking.pods())[POD]
    known = await asyncio.to_thread(scrape, await announce_url(tracking, "http"), HASH)
    assert known["incomplete"] > 0
    await tracking.client.delete("Pod", tracking.namespace, POD, gracePeriodSeconds=30)

    async def is_replaced():
        pod = await tracking.client.find("Pod", tracking.namespace, POD) or {"metadata": {"uid": before}}
        conditions = pod.get("status", {}).get("conditions", [])
        ready = [each["status"] for each in conditions if each["type"] == "Ready"]
        return pod["metadata"]["uid"] != before and ready == ["True"]

    await eventually(is_replaced, within=120)
    await tracking.until_ready()
    assert await asyncio.to_thread(scrape, await announce_url(tracking, "http"), HASH) == known


@pytest.mark.long("three rollouts in real time")
async def test_disabling_a_protocol_removes_its_service_port(tracking):
    await tracking.edit("Announcer", "upstream", listeners={"udp": {"enabled": False}})

    async def changed():
        service = await tracking.client.find("Service", tracking.namespace, "upstream-announce")
        return service and [each["name"] for each in service["spec"]["ports"]] == ["http"]

    await eventually(changed, within=60)
    await tracking.edit("Announcer", "upstream", listeners={"http": {"enabled": False}})

    async def gone():
        return await tracking.client.find("Service", tracking.namespace, "upstream-announce") is None

    await eventually(gone, within=90)
    await tracking.edit("Announcer", "upstream", listeners={"http": {"enabled": True}})
    await eventually(changed, within=60)
    await tracking.until_ready()


@pytest.mark.long("the deletion of a further kind of service")
async def test_deleting_an_announcer_removes_its_objects_and_purges_its_spill_data(tracking):
    await tracking.edit("Spill", "main", detachedRetention="0s")
    body = await tracking.client.get("Announcer", tracking.namespace, "swarm")
    await tracking.client.delete("Announcer", tracking.namespace, "swarm")

    async def gone():
        for kind in ("StatefulSet", "Service", "Secret", "PodDisruptionBudget", "NetworkPolicy", "ServiceAccount"):
            found = await tracking.client.list(kind, tracking.namespace, "app.kubernetes.io/instance=swarm")
            assert not found, [body["metadata"]["name"] for body in found]
        return True

    async def purged():
        services = (await status(tracking, "Spill", "main"))["services"]
        return body["metadata"]["uid"] not in [each["uid"] for each in services]

    await eventually(gone, within=120, every=0.2)
    await eventually(purged, within=120, every=0.2)
    found = await eventually(lambda: tracking.is_ready("Forwarder", "upstream", "False"), within=60)
    assert found["reason"] == "ParentMissing"
