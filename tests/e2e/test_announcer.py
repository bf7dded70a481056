"""An Announcer and its Forwarders on a real cluster: announced to from pods over HTTP and UDP, through its Service."""

import json
from pathlib import Path
from typing import Any

import pytest

from e2e.cluster import Cluster, until
from e2e.helper_pod import helper_pod
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from support.common.eventually import eventually
from support.kube.operator_namespace import announcer_manifest, forwarder

pytestmark = pytest.mark.long("further cases of a service that the tour calls")

NAMESPACE = "forebay-e2e-announcer"
NAMESPACES = [NAMESPACE]
CLIENT = Path(__file__).parents[1] / "support" / "announcer" / "announce_client.py"
POD = "swarm-announcer-0"
PORT = 6969
NEAR, FAR = "near", "far"
"""Pods of clients."""


@pytest.fixture(scope="module")
def swarm(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    """Provide a Ready Announcer that forwards to another Announcer and to a missing one."""
    namespace = ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("swarm"))
    pods = [helper_pod(release, name) for name in (NEAR, FAR)]
    namespace.apply(*pods, announcer_manifest("upstream"), announcer_manifest(externalService={"type": "LoadBalancer"}))
    namespace.until_ready()
    until(lambda: all(namespace.pod_ready(name) for name in (NEAR, FAR)))
    # A Service routes to a pod only shortly after it is ready.
    until(
        lambda: all(
            run_client(namespace, NEAR, url("http", name), torrent("probe").hex(), NEAR, 1)
            for name in ("swarm", "upstream")
        )
    )
    namespace.apply(
        forwarder("upstream", url("udp", "upstream")),
        forwarder("absent", f"http://absent.{NAMESPACE}.svc.cluster.local:{PORT}/announce"),
    )
    namespace.until_ready()
    return namespace


def torrent(name: str) -> bytes:
    """Derive an info hash from a name."""
    return name.encode().ljust(20, b".")


def run_client(swarm: ClusterNamespace, pod: str, *arguments: object) -> Any:
    """Run the announce client in a pod and return its output."""
    command = ["python3", "-c", CLIENT.read_text(), *map(str, arguments)]
    return json.loads(swarm.cluster("exec", "-n", swarm.namespace, pod, "--", *command))


def url(scheme: str, name: str = "swarm") -> str:
    """Where clients announce: the Service."""
    return f"{scheme}://{name}-announce.{NAMESPACE}.svc:{PORT}/announce"


def announced(swarm: ClusterNamespace, pod: str, scheme: str, info_hash: bytes, port: int) -> Any:
    """Announce from a pod; the answer."""
    answer = run_client(swarm, pod, url(scheme), info_hash.hex(), f"{pod}-{port}", port)
    assert "failure" not in answer, answer
    return answer


def leecher_count(swarm: ClusterNamespace, scheme: str, info_hash: bytes) -> int:
    """Scrape a torrent and return the number of leechers."""
    return int(run_client(swarm, NEAR, url(scheme), info_hash.hex())["incomplete"])


def address(swarm: ClusterNamespace, pod: str) -> str:
    return str(swarm.get("pod", pod)["status"]["podIP"])


async def hashes(swarm: ClusterNamespace, name: str) -> set[bytes]:
    """The torrents that an Announcer tracks."""
    async with swarm.announcer(name) as client:
        return {each.info_hash async for each in client.swarms()}


def test_announce_service_is_a_load_balancer_that_preserves_client_addresses(swarm: ClusterNamespace):
    spec = swarm.get("service", "swarm-announce")["spec"]
    assert (spec["type"], spec["externalTrafficPolicy"]) == ("LoadBalancer", "Local")
    assert {(each["protocol"], each["port"]) for each in spec["ports"]} == {("TCP", PORT), ("UDP", PORT)}
    assert all(each["nodePort"] for each in spec["ports"])


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_clients_in_pods_find_each_other_by_their_own_addresses(swarm: ClusterNamespace, scheme: str):
    info_hash = torrent(f"found-{scheme}")
    assert announced(swarm, NEAR, scheme, info_hash, 1001)["peers"] == []
    answer = announced(swarm, FAR, scheme, info_hash, 1002)
    assert answer["peers"] == [f"{address(swarm, NEAR)}:1001"]
    assert leecher_count(swarm, scheme, info_hash) == 2
    assert info_hash in await hashes(swarm, "swarm")


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_announces_are_forwarded_to_upstream_trackers(swarm: ClusterNamespace, scheme: str):
    info_hash = torrent(f"passed-on-{scheme}")
    announced(swarm, NEAR, scheme, info_hash, 2001)

    async def arrived() -> bool:
        return info_hash in await hashes(swarm, "upstream")

    await eventually(arrived, within=60, every=1)


def test_forwarder_whose_name_the_cluster_dns_lacks_is_suspended(swarm: ClusterNamespace):
    announced(swarm, NEAR, "http", torrent("in-vain"), 3001)

    def suspended() -> bool:
        found = condition(swarm.get("forwarder", "absent"), "Suspended")
        assert (found["status"], found["reason"]) == ("True", "NameUnknown"), found
        degraded = condition(swarm.get("announcer", "swarm"), "Degraded")
        assert (degraded["status"], degraded["reason"]) == ("True", "ForwarderUnavailable")
        return "absent: " in degraded["message"]

    until(suspended)


def test_swarms_survive_pod_replacement(swarm: ClusterNamespace):
    info_hash = torrent("lasting")
    announced(swarm, NEAR, "udp", info_hash, 5001)

    swarm.replace_pod(POD)

    # The Service routes to the new pod shortly after it is ready; until then, connections are refused.
    assert until(lambda: [leecher_count(swarm, "http", info_hash)]) == [1]
